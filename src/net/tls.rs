//! TLS between nodes: version 1.3 only, with certificates on both sides. The peer's id comes from the key
//! that signed the handshake.
//!
//! There is no certificate authority and there are no host names. A certificate only carries a key, the
//! handshake signature proves its possession, and the id is the hash of the key. What an id may do is
//! decided elsewhere.

use std::io;
use std::sync::Arc;

use kith_mesh::NodeId;
use kith_store::certificate::{self, BadCertificate};
use kith_store::identity::Identity;
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs::{self, cipher_suite, kx_group};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{
    CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, ClientConfig, CommonState, ConnectionCommon, DigitallySignedStruct,
    DistinguishedName, OtherError, ServerConfig, SignatureScheme,
};

/// The protocol name that both ends must negotiate (ALPN). It has the protocol's only version.
pub const ALPN: &[u8] = b"kith/2";
/// The protocol of kith 0.6 and older. It is never spoken. The handshake only proves which device
/// needs an upgrade.
pub const OUTDATED_ALPN: &[u8] = b"kith/1";
/// The protocol of a recovery from an encrypted replica. Such a connection never becomes a link.
pub const RECOVERY_ALPN: &[u8] = b"kith-replica/1";
/// What a caller may ask for, in the order of preference.
const ACCEPTED: [&[u8]; 3] = [ALPN, RECOVERY_ALPN, OUTDATED_ALPN];
/// Exporter label for the proof of the network's secret (RFC 5705).
const EXPORTER_LABEL: &[u8] = b"EXPORTER-kith-network";

/// Why TLS cannot be set up, or why a finished handshake is not acceptable. The connection must be closed.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The library refused this node's key or the configuration.
    #[error("TLS cannot be set up with this identity")]
    Setup(#[source] rustls::Error),
    /// The private key could not be passed to the library.
    #[error("TLS cannot use the private key")]
    Key,
    /// The handshake is not finished, or the peer sent no certificate.
    #[error("the peer has not identified itself")]
    NoCertificate,
    #[error(transparent)]
    Certificate(#[from] BadCertificate),
    /// The peer did not negotiate [`ALPN`].
    #[error("the peer did not negotiate kith/2")]
    Protocol,
    /// The library could not export keying material.
    #[error("the TLS session has no exporter")]
    Exporter(#[source] rustls::Error),
}

/// The node that answered is not the expected node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected node {expected}, but found {found}")]
pub struct IdentityMismatch {
    pub expected: NodeId,
    /// The node named by the certificate. This id is not proven, because the handshake ended before the proof.
    pub found: NodeId,
}

#[derive(Clone, Debug)]
pub struct Tls {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Tls {
    /// Builds both configurations. Fails if the library refuses the key.
    pub fn new(identity: &Identity) -> Result<Tls, TlsError> {
        let provider = Arc::new(provider());
        let algorithms = provider.signature_verification_algorithms;
        let ours = Arc::new(OwnCertificate(Arc::new(certified_key(identity)?)));
        let anyone = Arc::new(Verifier { expect: None, algorithms });

        let mut client = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(TlsError::Setup)?
            .dangerous()
            .with_custom_certificate_verifier(anyone.clone())
            .with_client_cert_resolver(ours.clone());
        client.alpn_protocols = [ALPN, OUTDATED_ALPN].map(Vec::from).into();
        client.resumption = Resumption::disabled();
        client.enable_early_data = false;
        client.enable_sni = false;

        let mut server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(TlsError::Setup)?
            .with_client_cert_verifier(anyone)
            .with_cert_resolver(ours);
        server.alpn_protocols = ACCEPTED.map(Vec::from).into();
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        server.max_early_data_size = 0;

        Ok(Tls { client: Arc::new(client), server: Arc::new(server), algorithms })
    }

    /// Configuration for dialling. With `expect`, the handshake with any other node fails before this node identifies
    /// itself; [`identity_mismatch`] recognises the error.
    pub fn client(&self, expect: Option<NodeId>) -> Arc<ClientConfig> {
        if expect.is_none() {
            return self.client.clone();
        }
        let mut config = ClientConfig::clone(&self.client);
        let verifier = Verifier { expect, algorithms: self.algorithms };
        config.dangerous().set_certificate_verifier(Arc::new(verifier));
        Arc::new(config)
    }

    /// Configuration for dialling a replica with a recovery code.
    pub fn recovery_client(&self) -> Arc<ClientConfig> {
        let mut config = ClientConfig::clone(&self.client);
        config.alpn_protocols = vec![RECOVERY_ALPN.to_vec()];
        Arc::new(config)
    }

    pub fn server(&self) -> Arc<ServerConfig> {
        self.server.clone()
    }
}

/// The server name that rustls requires for dialling. It is neither sent nor checked.
pub fn server_name() -> ServerName<'static> {
    ServerName::try_from("kith").expect("a constant that is a valid name")
}

/// The id and Ed25519 key (32 bytes) that the peer has proven, after the handshake.
///
/// Also checks that both ends negotiated a protocol. On `Err` the connection must be closed.
pub fn peer_id(connection: &CommonState) -> Result<(NodeId, [u8; 32]), TlsError> {
    // rustls accepts a peer that negotiates no protocol.
    if connection.alpn_protocol().is_none() {
        return Err(TlsError::Protocol);
    }
    let Some([end_entity]) = connection.peer_certificates() else {
        return Err(TlsError::NoCertificate);
    };
    // The handshake has called `Verifier::certificate` already.
    let key = certificate::checked_key(end_entity)?;
    Ok((NodeId::of_key(&key), key))
}

/// 32 bytes that only the two ends of this connection can compute, for [`super::proof::Binding`].
pub fn exporter<Side>(connection: &ConnectionCommon<Side>) -> Result<[u8; 32], TlsError> {
    connection.export_keying_material([0; 32], EXPORTER_LABEL, None).map_err(TlsError::Exporter)
}

/// The ids `(expected, found)` if the handshake failed because another node answered.
pub fn identity_mismatch(error: &io::Error) -> Option<(NodeId, NodeId)> {
    let rustls_error = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    let rustls::Error::InvalidCertificate(CertificateError::Other(OtherError(inner))) =
        rustls_error
    else {
        return None;
    };
    let mismatch = inner.downcast_ref::<IdentityMismatch>()?;
    Some((mismatch.expected, mismatch.found))
}

fn provider() -> CryptoProvider {
    CryptoProvider {
        cipher_suites: vec![
            cipher_suite::TLS13_AES_128_GCM_SHA256,
            cipher_suite::TLS13_AES_256_GCM_SHA384,
            cipher_suite::TLS13_CHACHA20_POLY1305_SHA256,
        ],
        kx_groups: vec![kx_group::X25519MLKEM768, kx_group::X25519],
        ..aws_lc_rs::default_provider()
    }
}

fn certified_key(identity: &Identity) -> Result<CertifiedKey, TlsError> {
    let pkcs8 = identity.pkcs8().map_err(|_| TlsError::Key)?;
    let key = aws_lc_rs::sign::any_eddsa_type(&PrivatePkcs8KeyDer::from(pkcs8.as_ref()))
        .map_err(TlsError::Setup)?;
    let certificate = CertificateDer::from(identity.certificate().to_vec());
    let certified = CertifiedKey::new(vec![certificate], key);
    certified.keys_match().map_err(TlsError::Setup)?;
    Ok(certified)
}

/// Presents this node's certificate.
#[derive(Debug)]
struct OwnCertificate(Arc<CertifiedKey>);

impl ResolvesServerCert for OwnCertificate {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        // Only clients that offer our protocol see our certificate. For others the handshake ends here.
        hello.alpn()?.any(|name| ACCEPTED.contains(&name)).then(|| self.0.clone())
    }
}

impl rustls::client::ResolvesClientCert for OwnCertificate {
    fn resolve(&self, _: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        schemes.contains(&SignatureScheme::ED25519).then(|| self.0.clone())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// Verifies the certificate and handshake signature of a peer.
#[derive(Debug)]
struct Verifier {
    expect: Option<NodeId>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    fn certificate(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
    ) -> Result<(), rustls::Error> {
        if !intermediates.is_empty() {
            return Err(refusal(BadCertificate::Chain(intermediates.len())));
        }
        let key = certificate::key_of(end_entity).map_err(refusal)?;
        let found = NodeId::of_key(&key);
        match self.expect {
            Some(expected) if expected != found => {
                let mismatch = OtherError(Arc::new(IdentityMismatch { expected, found }));
                Err(CertificateError::Other(mismatch).into())
            }
            _ => Ok(()),
        }
    }

    /// Verifies the signature with the same key bytes that the id is computed from. A second certificate
    /// parser could read another key from the same certificate.
    fn signature(
        &self,
        message: &[u8],
        end_entity: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        if signed.scheme != SignatureScheme::ED25519 {
            return Err(rustls::PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme.into());
        }
        // rustls calls `Verifier::certificate` first.
        let key = certificate::checked_key(end_entity).map_err(refusal)?;
        let spki = NodeId::spki(&key);
        let spki = SubjectPublicKeyInfoDer::from(spki.as_slice());
        verify_tls13_signature_with_raw_key(message, &spki, signed, &self.algorithms)
    }
}

fn refusal(bad: BadCertificate) -> rustls::Error {
    match bad {
        BadCertificate::Malformed => CertificateError::BadEncoding,
        other => CertificateError::Other(OtherError(Arc::new(other))),
    }
    .into()
}

fn no_tls12() -> rustls::Error {
    rustls::PeerIncompatible::ServerDoesNotSupportTls12Or13.into()
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.certificate(end_entity, intermediates)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(no_tls12())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.signature(message, cert, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        self.certificate(end_entity, intermediates)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(no_tls12())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.signature(message, cert, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }
}

#[cfg(test)]
mod tests;
