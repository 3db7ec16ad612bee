//! Values that the whole program uses: node ids, versions and times.

use std::cmp::Ordering;
use std::str::FromStr;
use std::time::Duration;

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// A node's identity: SHA-256 of its public key in SPKI DER form, 32 bytes.
///
/// Shown as 64 hex digits. The short form, for people, is the first 8 digits.
#[derive(
    Clone,
    Copy,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    derive_more::Debug,
    derive_more::Display,
)]
#[debug("{}", self.short())]
#[display("{}", HEXLOWER.encode_display(_0))]
pub struct NodeId(pub [u8; 32]);

/// Orders ids by their bytes. Ids are hashes, so the first 8 bytes nearly always decide. Comparing these 8 bytes as one
/// number is several times faster than comparing slices, and the graph compares ids very often.
impl Ord for NodeId {
    #[inline]
    fn cmp(&self, other: &NodeId) -> Ordering {
        self.head().cmp(&other.head()).then_with(|| self.0.cmp(&other.0))
    }
}

impl PartialOrd for NodeId {
    fn partial_cmp(&self, other: &NodeId) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("a device id is 64 hex digits; this has {0} characters or contains a non-hex character")]
pub struct ParseIdError(usize);

/// DER bytes before the 32 key bytes in the SPKI of every Ed25519 key (RFC 8410, section 4).
const ED25519_SPKI_PREFIX: [u8; 12] =
    [0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00];

impl NodeId {
    /// The id of the node with this Ed25519 public key (32 bytes): SHA-256 of the key's SPKI DER form.
    pub fn of_key(key: &[u8; 32]) -> NodeId {
        NodeId(Sha256::digest(NodeId::spki(key)).into())
    }

    /// The SPKI DER form (44 bytes) of an Ed25519 public key (32 bytes). Ids are computed from this form.
    pub fn spki(key: &[u8; 32]) -> [u8; 44] {
        let mut spki = [0; 44];
        spki[..12].copy_from_slice(&ED25519_SPKI_PREFIX);
        spki[12..].copy_from_slice(key);
        spki
    }

    /// The first 8 bytes of the id as a number. These numbers are evenly distributed, unless somebody tried many keys
    /// to get ids that are alike.
    #[inline]
    pub fn head(&self) -> u64 {
        let [a, b, c, d, e, f, g, h, ..] = self.0;
        u64::from_be_bytes([a, b, c, d, e, f, g, h])
    }

    /// The first 8 bytes of the id. They stand for the id in messages and lists with many ids.
    pub fn prefix(&self) -> [u8; 8] {
        self.head().to_be_bytes()
    }

    /// The first 8 hex digits, for tables and logs.
    pub fn short(&self) -> String {
        HEXLOWER.encode(&self.0[..4])
    }
}

impl FromStr for NodeId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bytes = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok();
        let id = bytes.and_then(|bytes| bytes.try_into().ok());
        id.map(NodeId).ok_or_else(|| ParseIdError(text.chars().count()))
    }
}

/// The id of a connection, unique within one run of the process.
pub type ConnId = u64;

/// The version of a record. Newer records have greater versions.
///
/// `epoch` is max(unix milliseconds at boot, stored epoch + 1), so versions made after a restart are always greater.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Ver {
    /// Rises with each boot of the node.
    pub epoch: u64,
    /// Rises with each new version within one epoch.
    pub seq: u64,
}

/// Microseconds since the daemon (or the simulation) began. Monotonic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time(pub u64);

impl Time {
    /// The first multiple of `period` after this time. Timers that are set to such times share their wake-ups.
    pub fn next_multiple_of(self, period: Duration) -> Time {
        let period = u64::try_from(period.as_micros()).unwrap_or(u64::MAX).max(1);
        Time((self.0 - self.0 % period).saturating_add(period))
    }

    pub const fn from_ms(ms: u64) -> Time {
        Time(ms * 1000)
    }

    /// Whole milliseconds since the start.
    pub const fn as_ms(self) -> u64 {
        self.0 / 1000
    }

    /// The time since `earlier`; zero if `earlier` is after this time.
    pub fn since(self, earlier: Time) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }
}

impl std::ops::Add<Duration> for Time {
    type Output = Time;
    fn add(self, rhs: Duration) -> Time {
        Time(self.0.saturating_add(u64::try_from(rhs.as_micros()).unwrap_or(u64::MAX)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_survives_its_text_form() {
        let id = NodeId::of_key(&[7; 32]);
        assert_eq!(id.to_string().parse(), Ok(id));
        assert!(id.to_string().starts_with(&id.short()));
    }

    #[test]
    fn ids_are_ordered_as_their_bytes_are() {
        let ids: Vec<NodeId> = (0..200).map(|i| NodeId::of_key(&[i; 32])).collect();
        let mut near = ids[0];
        near.0[31] ^= 1;
        for a in ids.iter().chain([&near]) {
            for b in ids.iter().chain([&near]) {
                assert_eq!(a.cmp(b), a.0.cmp(&b.0));
            }
        }
    }

    #[test]
    fn texts_that_are_not_ids_are_refused() {
        for text in ["", "abc", &"g".repeat(64), &"é".repeat(32), &"a".repeat(65)] {
            assert!(text.parse::<NodeId>().is_err(), "{text}");
        }
    }
}
