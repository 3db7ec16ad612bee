//! The recovery code, which opens a replica after every member is lost.

use std::fmt;
use std::str::FromStr;

use data_encoding::BASE32_NOPAD;
use sha2::{Digest, Sha256};

use super::cipher::derive;
use super::keys::{PublicKey, SecretKey};
use crate::FolderKey;

const PREFIX: &str = "kithreplica1";
const CHECK_BYTES: usize = 3;
/// Number of characters after the prefix, and of those between two hyphens.
pub const CHARACTERS: usize = 56;
const GROUP: usize = 7;

/// Identifies the key that signs a folder's records.
pub(super) type Anchor = [u8; 16];

pub(super) fn anchor_of(writers: &PublicKey) -> Anchor {
    *Sha256::digest(writers).first_chunk().expect("32 bytes")
}

#[derive(Clone, Copy, PartialEq, Eq, derive_more::Debug)]
#[debug("RecoveryCode")]
pub struct RecoveryCode {
    /// A random secret, then the anchor of the folder for which it was made.
    bytes: [u8; 32],
    /// The anchor of the folder for which it is used. On a disk, one code serves several.
    anchor: Anchor,
}

/// Why a text is not a recovery code. The text is secret, so it is not repeated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadCode {
    /// It is something else.
    #[error("a recovery code begins with {PREFIX}")]
    Prefix,
    /// It is too short or too long.
    #[error(
        "the recovery code is mistyped: it has {0} letters and digits after {PREFIX}, and needs {CHARACTERS}"
    )]
    Length(usize),
    /// Its checksum does not match.
    #[error("the recovery code is mistyped: at least one character is wrong")]
    Mistyped,
}

impl RecoveryCode {
    /// A code for the folder with this `Write` key.
    pub fn new(key: &FolderKey, mut random: [u8; 32]) -> RecoveryCode {
        random[16..].copy_from_slice(&anchor_of(&SecretKey::of_folder(key).public()));
        RecoveryCode::from_bytes(random)
    }

    fn from_bytes(bytes: [u8; 32]) -> RecoveryCode {
        RecoveryCode { bytes, anchor: *bytes.last_chunk().expect("32 bytes") }
    }

    /// The code for the folder with these writers. The caller must know that they are genuine.
    pub(super) fn anchored(self, writers: &PublicKey) -> RecoveryCode {
        RecoveryCode { anchor: anchor_of(writers), ..self }
    }

    /// The key with which it vouches for the folders on a disk.
    pub(super) fn vouching_key(&self) -> [u8; 32] {
        derive(&self.bytes, "replica-vouching")
    }

    /// The key to which members seal the storage keys.
    pub fn key(&self) -> SecretKey {
        SecretKey::from_seed(&derive(&self.bytes, "replica-recovery"))
    }

    /// Whether both are codes of one folder.
    pub fn is_sibling(&self, other: &RecoveryCode) -> bool {
        self.anchor() == other.anchor()
    }

    pub(super) fn anchor(&self) -> Anchor {
        self.anchor
    }

    fn with_checksum(&self) -> Vec<u8> {
        [&self.bytes, &Sha256::digest(self.bytes)[..CHECK_BYTES]].concat()
    }
}

impl fmt::Display for RecoveryCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = BASE32_NOPAD.encode(&self.with_checksum()).to_ascii_lowercase();
        f.write_str(PREFIX)?;
        (0..CHARACTERS).step_by(GROUP).try_for_each(|at| write!(f, "-{}", &text[at..at + GROUP]))
    }
}

impl FromStr for RecoveryCode {
    type Err = BadCode;

    /// A code is copied from paper, so only letters and digits count, in either case. Digits that base32 lacks are read as
    /// the letters that they resemble.
    fn from_str(text: &str) -> Result<RecoveryCode, BadCode> {
        let text: String = text.to_lowercase().chars().filter(|c| c.is_alphanumeric()).collect();
        let rest = text.strip_prefix(PREFIX).ok_or(BadCode::Prefix)?;
        if rest.chars().count() != CHARACTERS {
            return Err(BadCode::Length(rest.chars().count()));
        }
        let rest = rest.replace('0', "o").replace('1', "l").to_ascii_uppercase();
        let bytes = BASE32_NOPAD.decode(rest.as_bytes()).map_err(|_| BadCode::Mistyped)?;
        let code = bytes.first_chunk().copied().map(RecoveryCode::from_bytes);
        code.filter(|code| code.with_checksum() == bytes).ok_or(BadCode::Mistyped)
    }
}
