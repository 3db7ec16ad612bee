//! The ids of letters.

use std::str::FromStr;

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// Identifies a letter among all letters of its sender, 16 bytes. The id stays the same however often the letter is
/// sent.
///
/// Shown as 32 hex digits, or as the first 8 in tables and logs.
#[derive(
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    derive_more::Debug,
    derive_more::Display,
)]
#[debug("LetterId({})", self.short())]
#[display("{}", HEXLOWER.encode_display(_0))]
pub struct LetterId(pub [u8; 16]);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a message id is 32 hex digits; this has {0} characters or contains a non-hex character")]
pub struct ParseLetterIdError(usize);

impl LetterId {
    /// Derives the id of a letter from `key`, the sender's name for the letter. Two requests with the same key and
    /// reader have the same id, so they mean one letter. The same key for another reader gives another id.
    pub fn of_key(sender: &NodeId, reader: &NodeId, key: &str) -> LetterId {
        let mut hash = Sha256::new();
        // The length of each part is hashed before the part. Otherwise "ab" and "c" would give the same hash as "a" and
        // "bc".
        for part in [b"kith1/letter-id".as_slice(), &sender.0, &reader.0, key.as_bytes()] {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part);
        }
        let hash: [u8; 32] = hash.finalize().into();
        LetterId(*hash.first_chunk().expect("16 of 32 bytes"))
    }

    /// The first 8 hex digits, for tables and logs.
    pub fn short(&self) -> String {
        HEXLOWER.encode(&self.0[..4])
    }
}

impl FromStr for LetterId {
    type Err = ParseLetterIdError;

    /// Reads 32 hex digits.
    fn from_str(text: &str) -> Result<LetterId, ParseLetterIdError> {
        let bytes = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok();
        let id = bytes.and_then(|bytes| bytes.try_into().ok());
        id.map(LetterId).ok_or_else(|| ParseLetterIdError(text.chars().count()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_reads_as_it_is_shown() {
        let id = LetterId([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 255]);
        assert_eq!(id.to_string(), "000102030405060708090a0b0c0d0eff");
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!(id.to_string().to_uppercase().parse(), Ok(id));
        assert_eq!(
            (id.short().as_str(), format!("{id:?}").as_str()),
            ("00010203", "LetterId(00010203)")
        );
        for wrong in
            ["", "0001", "000102030405060708090a0b0c0d0e0g", "+00102030405060708090a0b0c0d0eff"]
        {
            assert!(wrong.parse::<LetterId>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_key_names_one_letter_between_two_nodes() {
        let (a, b) = (NodeId([1; 32]), NodeId([2; 32]));
        let id = LetterId::of_key(&a, &b, "backup of May");
        assert_eq!(id, LetterId::of_key(&a, &b, "backup of May"));
        assert_ne!(id, LetterId::of_key(&b, &a, "backup of May"));
        assert_ne!(id, LetterId::of_key(&a, &b, "backup of june"));
        // This id must never change: a person may send a letter with the same key again after an upgrade.
        assert_eq!(id.to_string(), "eb9453a141477eaaaca34b8547e1cc85");
    }
}
