//! Signing keys, and the grants with which storage keys reach members that never meet.

use std::sync::Arc;

use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use curve25519_dalek::edwards::CompressedEdwardsY;
use hpke::aead::ChaCha20Poly1305;
use hpke::kdf::HkdfSha256;
use hpke::kem::X25519HkdfSha256;
use hpke::{Deserializable, OpModeR, OpModeS, PskBundle, Serializable};
use kith_base::wire::bounded::Blob;
use kith_mesh::access::ReplicaKeys;
use kith_mesh::record::domain_separated;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha512};
use zeroize::Zeroizing;

use super::cipher::{Sealer, StorageKey, derive};
use crate::{FolderId, FolderKey};

/// An Ed25519 public key.
pub type PublicKey = [u8; 32];
/// An Ed25519 signature.
pub type Signature = Blob<64>;

/// An Ed25519 key, and the X25519 key that corresponds to it.
#[derive(Clone, derive_more::Debug)]
#[debug("SecretKey")]
pub struct SecretKey {
    pair: Arc<Ed25519KeyPair>,
    exchange: Zeroizing<[u8; 32]>,
}

impl SecretKey {
    /// The key with this seed (RFC 8032).
    pub fn from_seed(seed: &[u8; 32]) -> SecretKey {
        let pair = Ed25519KeyPair::from_seed_unchecked(seed).expect("any 32 bytes are a seed");
        let exchange = *Sha512::digest(seed).first_chunk().expect("64 bytes");
        SecretKey { pair: Arc::new(pair), exchange: Zeroizing::new(exchange) }
    }

    /// The key that all holders of this folder key share. It proves that to a replica, which never sees a folder key.
    pub fn of_folder(key: &FolderKey) -> SecretKey {
        let (FolderKey::Write(secret) | FolderKey::Read(secret)) = key;
        SecretKey::from_seed(&derive(secret, "replica-signing"))
    }

    pub fn public(&self) -> PublicKey {
        self.pair.public_key().as_ref().try_into().expect("an Ed25519 key has 32 bytes")
    }

    /// The X25519 shared secret of this key and another; none if the other key is invalid.
    pub fn agree(&self, other: &PublicKey) -> Option<[u8; 32]> {
        let point = CompressedEdwardsY(*other).decompress().filter(|one| !one.is_small_order())?;
        Some(point.to_montgomery().mul_clamped(*self.exchange).0)
    }

    pub(super) fn sign(&self, purpose: &str, bytes: &[u8]) -> Signature {
        let signature = self.pair.sign(&domain_separated(purpose, bytes));
        Blob::new(signature.as_ref().to_vec()).expect("an Ed25519 signature has 64 bytes")
    }
}

pub(super) fn is_signed(key: &PublicKey, purpose: &str, bytes: &[u8], signature: &[u8]) -> bool {
    UnparsedPublicKey::new(&ED25519, key)
        .verify(&domain_separated(purpose, bytes), signature)
        .is_ok()
}

/// What the member list says about a replica of the folder with this `Write` key.
pub fn public_keys(key: &FolderKey, recovery: PublicKey) -> ReplicaKeys {
    let writers = SecretKey::of_folder(key).public();
    ReplicaKeys { writers, readers: SecretKey::of_folder(&key.reader()).public(), recovery }
}

/// The pre-shared key of a device's grant. With it, a grant is useless to a device that lacks the folder's ticket.
pub(super) fn shared_secret(key: &FolderKey) -> [u8; 32] {
    let (FolderKey::Write(secret) | FolderKey::Read(secret)) = key.reader();
    derive(&secret, "replica-grant")
}

/// Whether a grant can be sealed to a key.
pub fn can_be_granted(recipient: &PublicKey) -> bool {
    CompressedEdwardsY(*recipient).decompress().is_some_and(|point| !point.is_small_order())
}

/// A storage key, sealed to one recipient with HPKE (RFC 9180).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyGrant {
    /// The key of a device, or of the recovery code.
    pub recipient: PublicKey,
    encapsulated: [u8; 32],
    sealed: Blob<48>,
}

impl KeyGrant {
    /// None if the recipient is not a valid key.
    pub(super) fn seal(
        key: &StorageKey,
        folder: &FolderId,
        recipient: PublicKey,
        shared: Option<&[u8; 32]>,
        sealer: &mut Sealer,
    ) -> Option<KeyGrant> {
        let point = CompressedEdwardsY(recipient).decompress()?.to_montgomery();
        let (encapsulated, sealed) =
            hpke::single_shot_seal_with_rng::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
                &shared.map_or(OpModeS::Base, |shared| OpModeS::Psk(bundle(shared, folder))),
                &Deserializable::from_bytes(point.as_bytes()).ok()?,
                &info(folder),
                &key.0,
                &[],
                &mut sealer.rng,
            )
            .ok()?;
        let encapsulated = encapsulated.to_bytes().into();
        Some(KeyGrant { recipient, encapsulated, sealed: Blob::new(sealed).ok()? })
    }

    pub(super) fn open(
        &self,
        folder: &FolderId,
        secret: &SecretKey,
        shared: Option<&[u8; 32]>,
    ) -> Option<StorageKey> {
        let key = hpke::single_shot_open::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
            &shared.map_or(OpModeR::Base, |shared| OpModeR::Psk(bundle(shared, folder))),
            &Deserializable::from_bytes(&*secret.exchange).ok()?,
            &Deserializable::from_bytes(&self.encapsulated).ok()?,
            &info(folder),
            &self.sealed,
            &[],
        );
        key.ok()?.try_into().ok().map(StorageKey)
    }
}

fn bundle<'a>(shared: &'a [u8; 32], folder: &'a FolderId) -> PskBundle<'a> {
    PskBundle::new(shared, &folder.0).expect("neither is empty")
}

fn info(folder: &FolderId) -> Vec<u8> {
    domain_separated("replica-grant", &folder.0)
}
