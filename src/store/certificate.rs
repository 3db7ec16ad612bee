//! Requirements for a node's certificate: small, well-formed, self-signed, Ed25519.
//!
//! The same checks apply to this node's certificate and to those of peers. Only the key matters; names, extensions and
//! dates are ignored. Dates would protect nobody, since the owner of the key can sign another certificate. Also, a
//! machine without a battery starts with a wrong clock.

use aws_lc_rs::signature::{ED25519, UnparsedPublicKey};
use kith_mesh::NodeId;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

/// Maximum size of an accepted certificate in bytes (DER). Certificates of kith have about 300 bytes.
pub const CERTIFICATE_BYTES_MAX: usize = 4096;

/// DER bytes between the signed part and the 64 signature bytes: the algorithm Ed25519 (RFC 8410,
/// section 3) and the header of a bit string of 64 whole bytes.
const SIGNATURE_PREFIX: [u8; 10] = [0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x41, 0x00];

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadCertificate {
    /// The certificate is larger than [`CERTIFICATE_BYTES_MAX`].
    #[error("the certificate has {0} bytes; the limit is {CERTIFICATE_BYTES_MAX}")]
    TooLarge(usize),
    /// The certificate came with others. A kith node presents exactly one.
    #[error("the certificate came with {0} others, but a node must present exactly one")]
    Chain(usize),
    /// The certificate is not X.509 in DER, or has trailing bytes.
    #[error("the certificate is not well-formed X.509")]
    Malformed,
    #[error("the certificate's key is not Ed25519")]
    NotEd25519,
    /// The certificate is not signed with its own key.
    #[error("the certificate is not signed by its own key")]
    NotSelfSigned,
}

/// Checks a certificate (DER) and returns its Ed25519 public key. The TLS handshake proves that the peer has the
/// private key.
pub fn key_of(der: &[u8]) -> Result<[u8; 32], BadCertificate> {
    let (cert, key) = parse(der)?;
    // The signature does not cover `SIGNATURE_PREFIX`. The parser accepts variants of these bytes; DER allows only one.
    let signed = cert.tbs_certificate.as_ref();
    let tail = der.len().saturating_sub(SIGNATURE_PREFIX.len() + 64);
    let signature = der[tail..].strip_prefix(&SIGNATURE_PREFIX);
    let signature = signature.filter(|_| der[..tail].ends_with(signed));
    UnparsedPublicKey::new(&ED25519, key)
        .verify(signed, signature.ok_or(BadCertificate::NotSelfSigned)?)
        .map_err(|_| BadCertificate::NotSelfSigned)?;
    Ok(key)
}

/// The Ed25519 public key of a certificate (DER) that [`key_of`] has checked before. Does not verify its signature
/// again, which would take most of the time.
pub fn checked_key(der: &[u8]) -> Result<[u8; 32], BadCertificate> {
    parse(der).map(|(_, key)| key)
}

/// A certificate and its Ed25519 public key. The signature is not verified.
fn parse(der: &[u8]) -> Result<(X509Certificate<'_>, [u8; 32]), BadCertificate> {
    if der.len() > CERTIFICATE_BYTES_MAX {
        return Err(BadCertificate::TooLarge(der.len()));
    }
    let Ok((&[], cert)) = X509Certificate::from_der(der) else {
        return Err(BadCertificate::Malformed);
    };
    let spki = cert.public_key();
    let key: [u8; 32] = match spki.subject_public_key.data.as_ref().try_into() {
        Ok(key) => key,
        Err(_) => return Err(BadCertificate::NotEd25519),
    };
    // Comparing the whole SPKI also refuses other encodings of the same key.
    if spki.raw != NodeId::spki(&key) {
        return Err(BadCertificate::NotEd25519);
    }
    Ok((cert, key))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rcgen::{CertificateParams, KeyPair, PKCS_ED25519, date_time_ymd};

    use super::*;

    fn sample() -> (Vec<u8>, [u8; 32]) {
        let key = KeyPair::generate_for(&PKCS_ED25519).unwrap();
        let cert = CertificateParams::default().self_signed(&key).unwrap();
        (cert.der().to_vec(), key.public_key_raw().try_into().unwrap())
    }

    #[test]
    fn a_good_certificate_gives_its_key() {
        let (der, key) = sample();
        assert_eq!(key_of(&der), Ok(key));
    }

    #[test]
    fn a_key_counts_whatever_the_dates_say() {
        let key = KeyPair::generate_for(&PKCS_ED25519).unwrap();
        let mut params = CertificateParams::default();
        (params.not_before, params.not_after) =
            (date_time_ymd(2020, 1, 1), date_time_ymd(2021, 1, 1));
        let der = params.self_signed(&key).unwrap().der().to_vec();
        assert!(key_of(&der).is_ok());
    }

    #[test]
    fn another_algorithm_another_signer_and_too_many_bytes_are_refused() {
        let ec = KeyPair::generate().unwrap();
        let der = CertificateParams::default().self_signed(&ec).unwrap().der().to_vec();
        assert_eq!(key_of(&der), Err(BadCertificate::NotEd25519));

        let (ours, other) = (sample().0, KeyPair::generate_for(&PKCS_ED25519).unwrap());
        let issuer = rcgen::Issuer::new(CertificateParams::default(), other);
        let key = KeyPair::generate_for(&PKCS_ED25519).unwrap();
        let issued = CertificateParams::default().signed_by(&key, &issuer).unwrap();
        assert_eq!(key_of(issued.der()), Err(BadCertificate::NotSelfSigned));

        assert_eq!(key_of(&[ours.clone(), vec![0]].concat()), Err(BadCertificate::Malformed));
        assert_eq!(key_of(&[]), Err(BadCertificate::Malformed));
        let large = [ours, vec![0; CERTIFICATE_BYTES_MAX]].concat();
        assert_eq!(key_of(&large), Err(BadCertificate::TooLarge(large.len())));
    }

    #[test]
    fn a_certificate_with_any_one_byte_changed_is_refused() {
        let (der, _) = sample();
        for at in 0..der.len() {
            let mut bad = der.clone();
            bad[at] ^= 1;
            assert!(key_of(&bad).is_err(), "byte {at}");
        }
    }

    proptest! {
        #[test]
        fn no_bytes_make_it_panic(bytes in proptest::collection::vec(any::<u8>(), 0..600)) {
            let _ = key_of(&bytes);
        }

        #[test]
        fn no_damage_makes_it_panic(at in 0usize..300, byte: u8, cut in 0usize..300) {
            let (mut der, _) = sample();
            let at = at % der.len();
            der[at] = byte;
            der.truncate(der.len().max(cut) - cut);
            let _ = key_of(&der);
        }
    }
}
