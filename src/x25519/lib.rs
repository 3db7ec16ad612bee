//! The part of the interface of `x25519-dalek` that `sphinx-packet` and `hpke` use, on aws-lc.
//!
//! A message over three relays takes 19 key agreements, and neither library lets its caller choose
//! who computes them. aws-lc, which TLS uses too, needs less than half the time. The results are
//! the same, so the `[patch]` can be removed without any other change.

use std::sync::Arc;

use aws_lc_rs::agreement::{PrivateKey, UnparsedPublicKey, X25519, agree};
use curve25519_dalek::montgomery::MontgomeryPoint;
use zeroize::Zeroizing;

#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::AsRef, derive_more::From)]
pub struct PublicKey(#[as_ref([u8])] [u8; 32]);

impl PublicKey {
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    pub fn to_bytes(&self) -> [u8; 32] {
        self.0
    }
}

impl From<&StaticSecret> for PublicKey {
    fn from(secret: &StaticSecret) -> PublicKey {
        let public = secret.key.compute_public_key().expect("aws-lc has computed it already");
        PublicKey(public.as_ref().try_into().expect("32 bytes"))
    }
}

/// A secret key; wiped from memory when dropped.
#[derive(Clone)]
pub struct StaticSecret {
    bytes: Zeroizing<[u8; 32]>,
    /// Kept, because making it takes a third of the time of an agreement.
    key: Arc<PrivateKey>,
}

impl StaticSecret {
    pub fn random() -> StaticSecret {
        let mut bytes = Zeroizing::new([0; 32]);
        aws_lc_rs::rand::fill(&mut *bytes).expect("aws-lc aborts if it has no random numbers");
        StaticSecret::from(*bytes)
    }

    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.bytes
    }

    pub fn diffie_hellman(&self, theirs: &PublicKey) -> SharedSecret {
        let point = UnparsedPublicKey::new(&X25519, theirs.0);
        let product = agree(&self.key, point, (), |product| product.try_into().map_err(drop));
        // aws-lc refuses a point of small order. The callers expect its product, which is zero.
        let refused = |()| MontgomeryPoint(theirs.0).mul_clamped(*self.bytes).to_bytes();
        SharedSecret(Zeroizing::new(product.unwrap_or_else(refused)))
    }
}

impl From<[u8; 32]> for StaticSecret {
    fn from(bytes: [u8; 32]) -> StaticSecret {
        let key = PrivateKey::from_private_key(&X25519, &bytes).expect("any 32 bytes are a key");
        StaticSecret { bytes: Zeroizing::new(bytes), key: Arc::new(key) }
    }
}

/// The result of a key agreement; wiped from memory when dropped.
pub struct SharedSecret(Zeroizing<[u8; 32]>);

impl SharedSecret {
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    pub fn to_bytes(&self) -> [u8; 32] {
        *self.0
    }
}
