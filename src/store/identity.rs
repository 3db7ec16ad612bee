//! The identity of this node: an Ed25519 key and its certificate.

use std::path::Path;
use std::sync::Arc;

use aws_lc_rs::encoding::{AsBigEndian, Curve25519SeedBin};
use aws_lc_rs::pkcs8::Document;
use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};
use kith_folders::replica::keys::SecretKey;
use kith_mesh::NodeId;
use kith_mesh::record::Crypto;
use rcgen::{
    CertificateParams, DnType, PKCS_ED25519, PublicKeyData, SignatureAlgorithm, date_time_ymd,
};
use zeroize::Zeroizing;

use super::certificate::{self, BadCertificate};
pub use super::key_file::IdentityError;
use super::key_file::{FileAccess, read_certificate, read_key};
use super::private_key::{NodeKey, OriginalKey};
use super::state_dir::{Durability, StateDir};

/// The private key in the state directory: PKCS#8 in PEM, mode 0600.
pub const KEY_FILE: &str = "identity.key";
/// The certificate in the state directory: PEM.
pub const CERTIFICATE_FILE: &str = "identity.crt";

/// A node's key and certificate. Clones share the key.
#[derive(Clone, derive_more::Debug)]
#[debug("Identity({})", self.id().short())] // never the key
pub struct Identity {
    pair: Arc<Ed25519KeyPair>,
    key: [u8; 32],
    /// The certificate in DER.
    certificate: Arc<[u8]>,
}

impl Identity {
    /// A new identity, in memory only.
    pub fn generate() -> Result<Identity, IdentityError> {
        Identity::of(Ed25519KeyPair::generate().map_err(|_| IdentityError::Crypto)?)
    }

    /// Reads a key from a PEM file that only its owner may read. Reads the certificate from its
    /// file, or creates one if there is none. `Err` names the file, the problem and the remedy.
    pub fn from_pem(key: &Path, certificate: Option<&Path>) -> Result<Identity, IdentityError> {
        let NodeKey { pair, original } = read_key(key, FileAccess::OwnerOnly)?;
        let identity = Identity::of(pair)?;
        match (certificate, original) {
            (Some(cert), Some(original)) => check_original(&original, key, cert).map(|()| identity),
            (Some(cert), None) => identity.with_certificate(key, cert),
            (None, _) => Ok(identity),
        }
    }

    /// The identity in the state directory ([`KEY_FILE`], [`CERTIFICATE_FILE`]). Creates the missing files,
    /// but never a new key for an existing certificate.
    pub fn load_or_create(dir: &StateDir) -> Result<Identity, IdentityError> {
        Identity::load_with(dir, || dir.keeps_modes())
    }

    fn load_with(
        dir: &StateDir,
        keeps_modes: impl Fn() -> bool,
    ) -> Result<Identity, IdentityError> {
        let (key, cert) = (dir.path().join(KEY_FILE), dir.path().join(CERTIFICATE_FILE));
        let identity = match Identity::from_pem(&key, None) {
            Ok(identity) => identity,
            Err(IdentityError::Missing(_)) if cert.exists() => {
                return Err(IdentityError::KeyLost { cert, key });
            }
            Err(IdentityError::Missing(_)) => {
                let identity = Identity::generate()?;
                identity.save_key(dir)?;
                identity
            }
            // This disk reports the same mode for all files, so the owner cannot protect the key by changing its mode.
            Err(IdentityError::Exposed { mode, .. }) if !keeps_modes() => {
                log::warn!(
                    "{} is on a file system without permissions (all files have mode {:04o}): anyone who can \
                     read it can impersonate this node; mount it for its owner only (umask=077), or choose \
                     another state directory",
                    key.display(),
                    mode & 0o777
                );
                Identity::of(read_key(&key, FileAccess::Anyone)?.pair)?
            }
            Err(other) => return Err(other),
        };
        if cert.exists() {
            return identity.with_certificate(&key, &cert);
        }
        let pem = pem_text("CERTIFICATE", identity.certificate());
        match dir.write_atomic(CERTIFICATE_FILE, pem.as_bytes(), 0o644, Durability::Synced) {
            // The certificate is made from the key, so the next start can make it again.
            Err(error) if error.takes_no_writes() => log::warn!("{error}"),
            written => written?,
        }
        Ok(identity)
    }

    /// Writes the key to the state directory, and syncs it.
    pub fn save_key(&self, dir: &StateDir) -> Result<(), IdentityError> {
        Ok(dir.write_atomic(KEY_FILE, self.key_pem()?.as_bytes(), 0o600, Durability::Synced)?)
    }

    /// The id that peers will compute from the certificate.
    pub fn id(&self) -> NodeId {
        NodeId::of_key(&self.key)
    }

    /// This node's certificate in DER.
    pub fn certificate(&self) -> &[u8] {
        &self.certificate
    }

    /// The private key in PKCS#8 version 1, which all tools can read. Zeroed when dropped.
    pub fn pkcs8(&self) -> Result<Document, IdentityError> {
        self.pair.to_pkcs8v1().map_err(|_| IdentityError::Crypto)
    }

    fn of(pair: Ed25519KeyPair) -> Result<Identity, IdentityError> {
        let key: [u8; 32] =
            pair.public_key().as_ref().try_into().map_err(|_| IdentityError::Crypto)?;
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, "kith");
        // Nodes ignore the dates. For other programs, they hold whatever the clock says.
        params.not_before = date_time_ymd(1970, 1, 1);
        let signer = Signer { pair: &pair, key: &key };
        let certificate = params.self_signed(&signer).map_err(|_| IdentityError::Crypto)?;
        let certificate = certificate.der().as_ref().into();
        Ok(Identity { pair: Arc::new(pair), key, certificate })
    }

    /// Replaces the certificate with the one in the file `cert`. Fails if peers would refuse that certificate for this
    /// key.
    fn with_certificate(mut self, key: &Path, cert: &Path) -> Result<Identity, IdentityError> {
        let der = read_certificate(cert)?;
        match certificate::key_of(&der) {
            Ok(found) if found == self.key => {
                self.certificate = der.into();
                Ok(self)
            }
            Ok(_) => Err(IdentityError::Foreign { key: key.to_owned(), cert: cert.to_owned() }),
            Err(bad) => Err(IdentityError::Certificate { path: cert.to_owned(), bad }),
        }
    }

    fn key_pem(&self) -> Result<Zeroizing<String>, IdentityError> {
        Ok(Zeroizing::new(pem_text("PRIVATE KEY", self.pkcs8()?.as_ref())))
    }
}

/// Checks the certificate of a key from which the node's key is derived. Peers never see it, but a mismatch suggests that
/// the wrong key was given.
fn check_original(original: &OriginalKey, key: &Path, cert: &Path) -> Result<(), IdentityError> {
    match x509_parser::parse_x509_certificate(&read_certificate(cert)?) {
        Ok((_, parsed)) if original.matches(parsed.public_key().raw) => Ok(()),
        Ok(_) => Err(IdentityError::Foreign { key: key.to_owned(), cert: cert.to_owned() }),
        Err(_) => Err(IdentityError::Certificate {
            path: cert.to_owned(),
            bad: BadCertificate::Malformed,
        }),
    }
}

fn pem_text(tag: &str, der: &[u8]) -> String {
    let section = pem::Pem::new(tag, der);
    let text =
        pem::encode_config(&section, pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF));
    // The section is a copy that may contain a private key, so it is zeroed.
    drop(Zeroizing::new(section.into_contents()));
    text
}

impl Identity {
    /// The same key for encrypted replicas, which also open grants with it.
    pub fn replica_key(&self) -> SecretKey {
        let seed: Curve25519SeedBin =
            self.pair.seed().and_then(|seed| seed.as_be_bytes()).expect("a private key has a seed");
        SecretKey::from_seed(seed.as_ref().try_into().expect("a seed has 32 bytes"))
    }
}

impl Crypto for Identity {
    fn key(&self) -> [u8; 32] {
        self.key
    }

    fn sign(&self, message: &[u8]) -> [u8; 64] {
        let signature = self.pair.sign(message);
        signature.as_ref().try_into().expect("an Ed25519 signature has 64 bytes")
    }

    fn verify(&self, key: &[u8; 32], message: &[u8], sig: &[u8]) -> bool {
        UnparsedPublicKey::new(&ED25519, key).verify(message, sig).is_ok()
    }
}

/// Lets rcgen sign with the key without copying it.
struct Signer<'a> {
    pair: &'a Ed25519KeyPair,
    key: &'a [u8; 32],
}

impl PublicKeyData for Signer<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.key
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ED25519
    }
}

impl rcgen::SigningKey for Signer<'_> {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        Ok(self.pair.sign(message).as_ref().to_vec())
    }
}

#[cfg(test)]
mod tests;
