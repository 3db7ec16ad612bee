//! The part of the interface of `x25519-dalek` that `sphinx-packet` and `hpke` use, on aws-lc.
//!
//! A message over three relays takes 19 key agreements, and neither library lets its caller choose who computes them.
//! aws-lc, which TLS uses too, needs a third of the time. The results are the same, so the `[patch]` can be removed
//! without any other change.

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
        PublicKey(MontgomeryPoint::mul_base_clamped(*secret.0).to_bytes())
    }
}

/// A secret key; wiped from memory when dropped.
#[derive(Clone)]
pub struct StaticSecret(Zeroizing<[u8; 32]>);

impl StaticSecret {
    pub fn random() -> StaticSecret {
        let mut secret = StaticSecret::from([0; 32]);
        aws_lc_rs::rand::fill(&mut *secret.0).expect("aws-lc aborts if it has no random numbers");
        secret
    }

    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    pub fn diffie_hellman(&self, theirs: &PublicKey) -> SharedSecret {
        // aws-lc refuses a point of small order. The callers expect its product, which is zero.
        let refused = || MontgomeryPoint(theirs.0).mul_clamped(*self.0).to_bytes();
        SharedSecret(Zeroizing::new(self.agree(theirs).unwrap_or_else(refused)))
    }

    fn agree(&self, theirs: &PublicKey) -> Option<[u8; 32]> {
        let ours = PrivateKey::from_private_key(&X25519, &*self.0).ok()?;
        let theirs = UnparsedPublicKey::new(&X25519, theirs.0);
        agree(&ours, theirs, (), |product| product.try_into().map_err(drop)).ok()
    }
}

impl From<[u8; 32]> for StaticSecret {
    fn from(bytes: [u8; 32]) -> StaticSecret {
        StaticSecret(Zeroizing::new(bytes))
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
