//! The owner key of a member list, and its text form, the recovery code.

use std::str::FromStr;

use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};
use data_encoding::BASE32_NOPAD;
use kith_base::text::typed::joined;
use kith_mesh::record::Crypto;
use serde::{Deserialize, Serialize};
use zeroize::Zeroize;

use super::statement::{ListId, hash};

/// The beginning of a recovery code. Base32 of the seed and of a 4-byte checksum follows.
const PREFIX: &str = "kithrecover1";

/// An Ed25519 key, kept as its seed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, derive_more::Debug)]
#[debug("OwnerKey")]
pub struct OwnerKey([u8; 32]);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadRecoveryCode {
    #[error("a recovery code starts with {PREFIX}")]
    Other,
    /// The text is damaged.
    #[error("a character of the recovery code is wrong or missing")]
    Checksum,
}

impl OwnerKey {
    pub fn from_seed(seed: [u8; 32]) -> OwnerKey {
        OwnerKey(seed)
    }

    /// The list that this key owns.
    pub fn list(&self) -> ListId {
        ListId::of_key(&self.key())
    }

    /// The recovery code.
    pub fn code(&self) -> String {
        let bytes = [&self.0[..], &hash::<4>(&[&self.0])].concat();
        format!("{PREFIX}{}", BASE32_NOPAD.encode(&bytes).to_ascii_lowercase())
    }

    fn pair(&self) -> Ed25519KeyPair {
        Ed25519KeyPair::from_seed_unchecked(&self.0).expect("any 32 bytes are a seed")
    }
}

impl FromStr for OwnerKey {
    type Err = BadRecoveryCode;

    fn from_str(text: &str) -> Result<OwnerKey, BadRecoveryCode> {
        let text = joined(text).to_ascii_lowercase();
        let body = text.strip_prefix(PREFIX).ok_or(BadRecoveryCode::Other)?;
        let bytes = BASE32_NOPAD.decode(body.to_ascii_uppercase().as_bytes());
        let bytes = bytes.map_err(|_| BadRecoveryCode::Checksum)?;
        match bytes.split_first_chunk::<32>() {
            Some((seed, check)) if check == hash::<4>(&[seed]) => Ok(OwnerKey(*seed)),
            _ => Err(BadRecoveryCode::Checksum),
        }
    }
}

impl Crypto for OwnerKey {
    fn key(&self) -> [u8; 32] {
        self.pair().public_key().as_ref().try_into().expect("an Ed25519 key has 32 bytes")
    }

    fn sign(&self, message: &[u8]) -> [u8; 64] {
        self.pair().sign(message).as_ref().try_into().expect("an Ed25519 signature has 64 bytes")
    }

    fn verify(&self, key: &[u8; 32], message: &[u8], sig: &[u8]) -> bool {
        UnparsedPublicKey::new(&ED25519, key).verify(message, sig).is_ok()
    }
}

impl Drop for OwnerKey {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}
