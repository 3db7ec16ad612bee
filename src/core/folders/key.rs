//! The keys of a folder. One key is for members that may change the folder, the other for members that may only read
//! it. Each node that has one of them can take part.

use std::fmt;

use hmac::{Hmac, KeyInit, Mac};
use kith_mesh::NodeId;
use kith_mesh::record::domain_separated;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The id of a folder on the wire. It is a hash of the key, so it tells nothing to nodes that have no ticket.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, derive_more::Debug,
)]
#[debug("FolderId({:02x}{:02x})", _0[0], _0[1])]
pub struct FolderId(pub [u8; 16]);

/// The secret of a folder.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FolderKey {
    /// Lets a member change the folder.
    Write([u8; 32]),
    /// Lets a member read the folder. This key is a hash of the `Write` key, so it does not reveal the `Write` key.
    Read([u8; 32]),
}

impl fmt::Debug for FolderKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FolderKey")
    }
}

impl FolderKey {
    pub fn id(&self) -> FolderId {
        let hash = Sha256::digest(domain_separated("folder", &self.common()));
        FolderId(*hash.first_chunk().expect("32 bytes"))
    }

    /// The key that lets others only read the folder.
    pub fn reader(&self) -> FolderKey {
        FolderKey::Read(self.common())
    }

    /// Whether this key lets a member change the folder.
    pub fn writes(&self) -> bool {
        matches!(self, FolderKey::Write(_))
    }

    /// A secret for one purpose that all members derive, readers too. It reveals no key.
    pub fn derive(&self, purpose: &str) -> [u8; 32] {
        let mac = Hmac::<Sha256>::new_from_slice(&self.common()).expect("HMAC takes any key");
        let message = domain_separated("folder-derived", purpose.as_bytes());
        mac.chain_update(message).finalize().into_bytes().into()
    }

    /// The secret that all members have.
    fn common(&self) -> [u8; 32] {
        match self {
            FolderKey::Write(key) => Sha256::digest(domain_separated("folder-reader", key)).into(),
            FolderKey::Read(key) => *key,
        }
    }

    /// Proves to the node `to` that the node `from` has the key. Nobody else can use the proof, because the link
    /// authenticates the sender.
    pub fn proof(&self, from: &NodeId, to: &NodeId) -> [u8; 32] {
        mac(&self.common(), "folder-member", from, to).finalize().into_bytes().into()
    }

    /// Proves to the node `to` that the node `from` has the `Write` key. `to` needs that key to check the proof. None
    /// if this is a `Read` key.
    pub fn writer_proof(&self, from: &NodeId, to: &NodeId) -> Option<[u8; 32]> {
        let FolderKey::Write(key) = self else { return None };
        Some(mac(key, "folder-writer", from, to).finalize().into_bytes().into())
    }

    /// Checks a proof that [`FolderKey::proof`] has made.
    pub fn is_proved_by(&self, proof: &[u8; 32], from: &NodeId, to: &NodeId) -> bool {
        mac(&self.common(), "folder-member", from, to).verify_slice(proof).is_ok()
    }

    /// Checks a proof that [`FolderKey::writer_proof`] has made. Always false with a `Read` key, which cannot check
    /// such proofs.
    pub fn is_writer_proved_by(&self, proof: &[u8; 32], from: &NodeId, to: &NodeId) -> bool {
        let FolderKey::Write(key) = self else { return false };
        mac(key, "folder-writer", from, to).verify_slice(proof).is_ok()
    }
}

fn mac(key: &[u8; 32], domain: &str, from: &NodeId, to: &NodeId) -> Hmac<Sha256> {
    let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.chain_update(domain_separated(domain, &[from.0, to.0].concat()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_members_derive_the_same_secret_for_a_purpose() {
        let key = FolderKey::Write([1; 32]);
        assert_eq!(key.derive("health"), key.reader().derive("health"));
        assert_ne!(key.derive("health"), key.derive("other"));
        assert_ne!(key.derive("health"), FolderKey::Write([2; 32]).derive("health"));
    }

    #[test]
    fn who_can_only_read_proves_no_more() {
        let (key, a, b) = (FolderKey::Write([1; 32]), NodeId([1; 32]), NodeId([2; 32]));
        let reader = key.reader();
        assert_eq!((reader.id(), reader.reader()), (key.id(), reader));
        assert!(key.is_proved_by(&reader.proof(&a, &b), &a, &b));
        assert_eq!(reader.writer_proof(&a, &b), None);
        let proof = key.writer_proof(&a, &b).expect("it writes");
        assert!(key.is_writer_proved_by(&proof, &a, &b));
        assert!(!key.is_writer_proved_by(&reader.proof(&a, &b), &a, &b));
    }

    #[test]
    fn a_proof_holds_for_one_key_and_one_direction() {
        let (key, a, b) = (FolderKey::Write([1; 32]), NodeId([1; 32]), NodeId([2; 32]));
        let proof = key.proof(&a, &b);
        assert!(key.is_proved_by(&proof, &a, &b));
        assert!(!key.is_proved_by(&proof, &b, &a));
        assert!(!FolderKey::Write([2; 32]).is_proved_by(&proof, &a, &b));
        assert_ne!(key.id(), FolderKey::Write([2; 32]).id());
    }
}
