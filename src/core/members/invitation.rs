//! Invitations to a network with a member list. Only the admin that made one redeems it, so single use and expiry need
//! no agreement between nodes.

use std::fmt;
use std::str::FromStr;

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit, Mac};
use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use kith_mesh::invitation::{self, BadInvitation, DialAddress, PLACES_MAX};
use kith_mesh::record::domain_separated;
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use super::Succession;
use super::frame::{Redemption, Rejection};
use super::statement::{ListId, Name, hash};

/// The character after `kithjoin` in these invitations.
pub const VERSION: char = '2';
/// A clock that is further than this before the creation of an invitation has gone back, by an unknown amount.
const CLOCK_STEP_MAX_MS: u64 = 60 * 1000;

/// The secret of an invitation: 128 random bits.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, derive_more::Debug)]
#[debug("Token({})", self.id())]
pub struct InvitationToken(pub [u8; 16]);

impl InvitationToken {
    /// The public name of the invitation, for listing and revoking it.
    pub fn id(&self) -> String {
        HEXLOWER.encode(&hash::<4>(&[&domain_separated("invitation-id", &self.0)]))
    }

    fn mac(&self, newcomer: &NodeId, name: &str) -> Hmac<Sha256> {
        let mac = Hmac::<Sha256>::new_from_slice(&self.0).expect("HMAC takes keys of any length");
        mac.chain_update(domain_separated("invitation", &newcomer.0)).chain_update(name)
    }
}

/// The line that `kith invite` prints. It does not contain the network's secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberInvitation {
    pub network: Text<64>,
    pub list: ListId,
    /// The admin that redeems it.
    pub inviter: NodeId,
    pub token: InvitationToken,
    /// Where the inviter, or members that reach it, can be dialled.
    pub places: List<DialAddress, PLACES_MAX>,
    /// Whether the inviter can be found through global discovery. The text has it only if so, after
    /// the other fields.
    #[serde(skip)]
    pub global_discovery: bool,
}

impl MemberInvitation {
    /// The request with which a key uses this invitation.
    pub fn redemption(&self, newcomer: &NodeId, name: Name, commit: bool) -> Redemption {
        let proof = self.token.mac(newcomer, &name).finalize().into_bytes().into();
        Redemption { list: self.list, inviter: self.inviter, name, proof, commit }
    }
}

impl fmt::Display for MemberInvitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match self.global_discovery {
            true => invitation::encode(VERSION, &(self, true)),
            false => invitation::encode(VERSION, self),
        })
    }
}

impl FromStr for MemberInvitation {
    type Err = BadInvitation;

    fn from_str(text: &str) -> Result<MemberInvitation, BadInvitation> {
        match invitation::decode(VERSION, text) {
            Ok((line, global_discovery)) => Ok(MemberInvitation { global_discovery, ..line }),
            Err(_) => invitation::decode(VERSION, text),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// How many machines may join with it; none for any number.
    pub uses: Option<u32>,
    /// How long it is valid, in milliseconds; none for ever.
    pub lifetime_ms: Option<u64>,
    /// The newcomer's name, in place of the one that it asks for.
    pub name: Option<Name>,
    pub replaces: Option<NodeId>,
}

/// An invitation, as its inviter stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issued {
    pub token: InvitationToken,
    pub terms: Terms,
    /// When it was made, in Unix milliseconds.
    pub created_ms: u64,
    /// The keys that have used it. A use is saved before the key is admitted.
    pub used_by: Vec<NodeId>,
    pub revoked: bool,
    /// Whether it was made after the current hold began, so that no removal that this node has missed concerns it.
    #[serde(skip)]
    pub fresh: bool,
    /// Whether it is known to have expired, whatever the clock says now. A mark on the list stores this.
    #[serde(skip)]
    pub expired: bool,
    /// What it does to the device that it replaces.
    #[serde(skip)]
    pub succession: Succession,
}

impl Issued {
    /// When it expires, in Unix milliseconds.
    pub fn expires_ms(&self) -> Option<u64> {
        self.terms.lifetime_ms.map(|lifetime| self.created_ms.saturating_add(lifetime))
    }

    /// Whether it admits a key now. A key that has used it may repeat an interrupted join.
    pub fn check(&self, newcomer: Option<&NodeId>, now_ms: u64) -> Result<(), Rejection> {
        let earliest_ms = self.created_ms.saturating_sub(CLOCK_STEP_MAX_MS);
        let is_in_time = self.expires_ms().is_none_or(|end| (earliest_ms..end).contains(&now_ms));
        if self.is_exhausted() && newcomer.is_none_or(|id| !self.used_by.contains(id)) {
            Err(Rejection::Used)
        } else if self.revoked {
            Err(Rejection::Revoked)
        } else if self.expired || !is_in_time {
            Err(Rejection::Expired)
        } else {
            Ok(())
        }
    }

    /// What a restart leaves of it. Without its owner key, it could not do what it has promised.
    pub(super) fn to_save(&self) -> Issued {
        let revoked = self.revoked || self.succession.key.is_some();
        Issued { revoked, succession: Succession::default(), ..self.clone() }
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.terms.uses.is_some_and(|uses| self.used_by.len() >= uses as usize)
    }

    pub(super) fn is_proved_by(&self, newcomer: &NodeId, request: &Redemption) -> bool {
        self.token.mac(newcomer, &request.name).verify_slice(&request.proof).is_ok()
    }
}
