//! How a device that has just joined finds its inviter again. Until the two have had a connection,
//! neither has the other's card, and so they cannot use their keys.

use std::str::FromStr;

use data_encoding::HEXLOWER;
use kith_mesh::NodeId;

use crate::finder::Target;
use crate::record::{Pairing, derive};

/// What a newcomer keeps of its invitation. It admits nobody.
#[derive(Clone, Copy, PartialEq, Eq, derive_more::Debug, derive_more::Display)]
#[debug("FirstContact({inviter})")]
#[display("{inviter}.{}", HEXLOWER.encode_display(secret))]
pub struct FirstContact {
    pub inviter: NodeId,
    secret: [u8; 16],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected the text that joining has written: a device id, a dot and 32 hex digits")]
pub struct BadFirstContact;

impl FirstContact {
    /// `token`: the secret of the invitation that the newcomer has used.
    pub fn new(token: &[u8], inviter: NodeId, newcomer: NodeId) -> FirstContact {
        FirstContact { inviter, secret: derive(token, "discovery-first-contact", &newcomer.0) }
    }

    /// The other of the two devices.
    pub(crate) fn target(&self, peer: NodeId) -> Target {
        let pairing = Pairing::of_invitation(&self.secret, peer != self.inviter);
        Target { pairing, peer: Some(peer) }
    }
}

impl FromStr for FirstContact {
    type Err = BadFirstContact;

    fn from_str(text: &str) -> Result<FirstContact, BadFirstContact> {
        let (inviter, secret) = text.split_once('.').ok_or(BadFirstContact)?;
        let secret = HEXLOWER.decode(secret.as_bytes()).map_err(|_| BadFirstContact)?;
        Ok(FirstContact {
            inviter: inviter.parse().map_err(|_| BadFirstContact)?,
            secret: secret.try_into().map_err(|_| BadFirstContact)?,
        })
    }
}
