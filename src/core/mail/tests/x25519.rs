//! The key agreement that the libraries get is X25519, for any bytes.

use curve25519_dalek::constants::EIGHT_TORSION;
use curve25519_dalek::montgomery::MontgomeryPoint;
use proptest::prelude::*;
use x25519_dalek::{PublicKey, StaticSecret};

use super::unhex;

fn product(secret: [u8; 32], point: [u8; 32]) -> [u8; 32] {
    StaticSecret::from(secret).diffie_hellman(&point.into()).to_bytes()
}

/// RFC 7748, section 6.1.
#[test]
fn the_example_of_the_standard_is_reproduced() {
    let [alice, alice_public, bob_public, shared]: [[u8; 32]; 4] = [
        "77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a",
        "8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a",
        "de9edb7d7b7dc1b4d35b61c2ece435373f8343c85b78674dadfc7e146f882b4f",
        "4a5d9d5ba4ce2de1728e3bf480350f25e07e21c947d19e3376f09b3c1e161742",
    ]
    .map(|hex| unhex(hex).try_into().unwrap());
    assert_eq!(PublicKey::from(&StaticSecret::from(alice)).to_bytes(), alice_public);
    assert_eq!(product(alice, bob_public), shared);
}

#[test]
fn a_point_of_small_order_gives_zero() {
    for point in EIGHT_TORSION {
        assert_eq!(product([7; 32], point.to_montgomery().to_bytes()), [0; 32]);
    }
}

#[test]
fn random_secrets_differ() {
    assert_ne!(StaticSecret::random().as_bytes(), StaticSecret::random().as_bytes());
}

proptest! {
    /// Half of these points lie on the twist, and half have the highest bit set.
    #[test]
    fn any_product_is_that_of_the_ladder(secret: [u8; 32], point: [u8; 32]) {
        let expected = MontgomeryPoint(point).mul_clamped(secret).to_bytes();
        prop_assert_eq!(product(secret, point), expected);
    }
}
