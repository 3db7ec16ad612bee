//! The private form of an announcement: `v=2`, `r=<nonce>`, `e=<masked id>`, `m=<tag>`, all in hex.
//!
//! Only nodes that know the network's key can read or forge it. To others, two announcements of one node look
//! unrelated.

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit, Mac};
use kith_members::ListId;
use kith_mesh::NodeId;
use sha2::Sha256;
use subtle::ConstantTimeEq;

pub(super) const VERSION: &str = "2";

/// A random number for one announcement.
pub(super) type Nonce = [u8; 16];

/// The key with which members recognize each other's announcements.
#[derive(Clone, PartialEq, Eq, derive_more::Debug)]
#[debug("DiscoveryKey")]
pub struct DiscoveryKey([u8; 32]);

fn mac(key: &[u8], parts: &[&[u8]]) -> [u8; 32] {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    parts.iter().for_each(|part| mac.update(part));
    mac.finalize().into_bytes().into()
}

impl DiscoveryKey {
    /// The key of a network. The list counts only if there is no secret, so that a member that has missed a reset of
    /// the list still finds the others.
    pub fn new(secret: &[u8], list: ListId) -> DiscoveryKey {
        DiscoveryKey(mac(if secret.is_empty() { &list.0 } else { secret }, &[b"kith mDNS 2"]))
    }

    /// Hides an id, or reveals a hidden one.
    fn mask(&self, nonce: &[u8], id: [u8; 32]) -> [u8; 32] {
        let mask = mac(&self.0, &[b"e", nonce]);
        std::array::from_fn(|at| id[at] ^ mask[at])
    }

    fn tag(&self, nonce: &[u8], masked: &[u8]) -> String {
        HEXLOWER.encode(&mac(&self.0, &[b"m", nonce, masked])[..16])
    }

    /// The TXT record of a node.
    pub(super) fn txt(&self, id: NodeId, nonce: &Nonce) -> Vec<(&'static str, String)> {
        let masked = self.mask(nonce, id.0);
        vec![
            ("v", VERSION.into()),
            ("r", HEXLOWER.encode(nonce)),
            ("e", HEXLOWER.encode(&masked)),
            ("m", self.tag(nonce, &masked)),
        ]
    }

    /// The node that a TXT record announces; none if the record is malformed or of another network.
    pub(super) fn read<'a>(&self, text: impl Fn(&str) -> Option<&'a str>) -> Option<NodeId> {
        let bytes = |key| HEXLOWER.decode(text(key)?.as_bytes()).ok();
        let nonce: Nonce = bytes("r")?.try_into().ok()?;
        let masked: [u8; 32] = bytes("e")?.try_into().ok()?;
        let fits = self.tag(&nonce, &masked).as_bytes().ct_eq(text("m")?.as_bytes());
        bool::from(fits).then(|| NodeId(self.mask(&nonce, masked)))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ID: NodeId = NodeId([7; 32]);

    fn key(secret: &str, list: u8) -> DiscoveryKey {
        DiscoveryKey::new(secret.as_bytes(), ListId([list; 16]))
    }

    fn read(key: &DiscoveryKey, txt: &[(&str, String)]) -> Option<NodeId> {
        key.read(|wanted| txt.iter().find(|(key, _)| *key == wanted).map(|(_, value)| &**value))
    }

    #[test]
    fn only_members_read_an_announcement_and_two_have_nothing_in_common() {
        let first = key("hush", 1).txt(ID, &[1; 16]);
        assert_eq!(read(&key("hush", 2), &first), Some(ID), "the list was reset");
        assert_eq!(read(&key("other", 1), &first), None);
        assert_eq!(read(&key("", 2), &key("", 1).txt(ID, &[1; 16])), None);
        let second = key("hush", 1).txt(ID, &[2; 16]);
        for (one, other) in first.iter().zip(&second).skip(1) {
            assert!(one.1[..8] != other.1[..8] && !one.1.contains(&ID.short()));
        }
    }

    proptest! {
        #[test]
        fn an_altered_announcement_names_nobody(field in 1..4usize, value in "[0-9a-f]{32}|[0-9a-f]{64}|.*") {
            let mut txt = key("hush", 1).txt(ID, &[1; 16]);
            prop_assume!(txt[field].1 != value);
            txt[field].1 = value;
            prop_assert_eq!(read(&key("hush", 1), &txt), None);
        }
    }
}
