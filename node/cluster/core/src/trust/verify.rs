//! Certificate verifiers for connections between nodes. They identify a node by its id and ignore DNS names.

use std::{
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{verify_tls12_signature, verify_tls13_signature},
    server::danger::{ClientCertVerified, ClientCertVerifier},
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use webpki::{EndEntityCert, KeyUsage, anchor_from_trusted_cert};

use super::{
    Keyring, PeerName,
    ca::spki_hash,
    keyring::{client_builder, finish_client_config},
    token::CA_HASH_BYTES,
};
use crate::tls::provider;

/// Why a peer's certificate was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VerifyError {
    /// Another CA issued the certificate.
    #[error("its certificate was not issued by this cluster's CA")]
    WrongCa,
    /// The certificate is valid but belongs to another node.
    #[error("its certificate belongs to {found}, but {expected} was expected")]
    WrongNode {
        /// The node that the certificate names.
        found: String,
        /// The expected node.
        expected: String,
    },
    /// The cluster's CA issued the certificate, but it is not a node certificate.
    #[error("its certificate contains no node id")]
    NoName,
    /// The certificate has expired.
    #[error("its certificate has expired; check the clocks of both machines")]
    Expired,
    /// Any other verification error.
    #[error("its certificate is invalid: {0}")]
    Invalid(String),
    /// The server's CA does not match the hash in the join token.
    #[error("the join token belongs to another cluster")]
    TokenCaMismatch,
}

impl From<VerifyError> for Error {
    fn from(verify_error: VerifyError) -> Self {
        Self::InvalidCertificate(CertificateError::Other(OtherError(Arc::new(verify_error))))
    }
}

/// A readable message for a failed handshake.
#[must_use]
pub fn explain(error: &std::io::Error) -> String {
    match verify_error(error) {
        Some(verify_error) => verify_error.to_string(),
        None => error.to_string(),
    }
}

/// The certificate error that caused a handshake to fail, if any.
#[must_use]
pub fn verify_error(error: &std::io::Error) -> Option<&VerifyError> {
    match error.get_ref()?.downcast_ref::<Error>()? {
        Error::InvalidCertificate(CertificateError::Other(OtherError(other))) => other.downcast_ref(),
        _ => None,
    }
}

/// Checks that `ca` issued the certificate, and that the certificate is valid according to the local clock or the
/// cluster time. Returns the node that the certificate names.
///
/// A certificate that is not valid yet is accepted. It only shows that the issuer's clock was wrong, so rejecting it
/// would add no security.
fn verify_node_certificate(
    certificate: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    ca: &CertificateDer<'_>,
    [own, agreed]: [UnixTime; 2],
    usage: KeyUsage,
) -> Result<PeerName, VerifyError> {
    let convert = |error: webpki::Error| match error {
        webpki::Error::UnknownIssuer | webpki::Error::InvalidSignatureForPublicKey => VerifyError::WrongCa,
        webpki::Error::CertExpired { .. } => VerifyError::Expired,
        other => VerifyError::Invalid(other.to_string()),
    };
    let anchors = [anchor_from_trusted_cert(ca).map_err(convert)?];
    let algorithms = provider().signature_verification_algorithms;
    let parsed = EndEntityCert::try_from(certificate).map_err(convert)?;
    let check =
        |now| parsed.verify_for_usage(algorithms.all, &anchors, intermediates, now, usage, None, None).map(drop);
    let is_valid = |now| match check(now) {
        Err(webpki::Error::CertNotValidYet { not_before, .. }) => check(not_before),
        checked => checked,
    };
    is_valid(own).or_else(|_| is_valid(agreed)).map_err(convert)?;
    PeerName::of(certificate).ok_or(VerifyError::NoName)
}

fn tls13_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    verify_tls13_signature(message, certificate, signed, &provider().signature_verification_algorithms)
}

fn tls12_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    verify_tls12_signature(message, certificate, signed, &provider().signature_verification_algorithms)
}

fn schemes() -> Vec<SignatureScheme> {
    provider().signature_verification_algorithms.supported_schemes()
}

/// Accepts only the certificate of the expected node.
#[derive(Debug)]
pub(super) struct MemberVerifier {
    keyring: Keyring,
    expected: PeerName,
    /// Whether an expired certificate is accepted.
    ignoring_expiry: bool,
}

impl MemberVerifier {
    pub(super) fn new(keyring: Keyring, expected: PeerName) -> Self {
        Self { keyring, expected, ignoring_expiry: false }
    }

    /// A verifier that also accepts expired certificates.
    pub(super) fn ignoring_expiry(keyring: Keyring, expected: PeerName) -> Self {
        Self { ignoring_expiry: true, ..Self::new(keyring, expected) }
    }
}

/// Accepts members and clients without a certificate. Such clients may only send join requests.
#[derive(Debug)]
pub(super) struct CallerVerifier {
    keyring: Keyring,
}

impl CallerVerifier {
    pub(super) fn new(keyring: Keyring) -> Self {
        Self { keyring }
    }
}

/// Verifies the server's CA against the hash in a join token, before any request is sent.
pub struct JoinVerifier {
    /// `None` trusts the CA that the server presents.
    ca_hash: Option<[u8; CA_HASH_BYTES]>,
    found: Mutex<Option<(PeerName, CertificateDer<'static>)>>,
}

impl fmt::Debug for JoinVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JoinVerifier").finish_non_exhaustive()
    }
}

impl JoinVerifier {
    /// A verifier for the CA hash from a join token.
    #[must_use]
    pub fn new(ca_hash: [u8; CA_HASH_BYTES]) -> Arc<Self> {
        Arc::new(Self { ca_hash: Some(ca_hash), found: Mutex::default() })
    }

    /// A verifier for a node that has no token, and knows its cluster only by address.
    #[must_use]
    pub fn for_any_ca() -> Arc<Self> {
        Arc::new(Self { ca_hash: None, found: Mutex::default() })
    }

    /// The TLS configuration for connecting to a member in order to join.
    #[must_use]
    pub fn client_config(self: &Arc<Self>) -> Arc<ClientConfig> {
        finish_client_config(client_builder(self.clone()).with_no_client_auth())
    }

    /// The verified server's name and CA certificate, available after the handshake.
    #[must_use]
    pub fn found(&self) -> Option<(PeerName, CertificateDer<'static>)> {
        self.found.lock().expect("the lock is not poisoned").clone()
    }
}

macro_rules! signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            tls12_signature(message, certificate, signed)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            tls13_signature(message, certificate, signed)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            schemes()
        }
    };
}

impl ServerCertVerifier for MemberVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let own = self.keyring.credentials().ok_or(VerifyError::WrongCa)?;
        // To ignore expiry, verify at the Unix epoch, when no certificate had expired.
        let beginning = [UnixTime::since_unix_epoch(Duration::ZERO); 2];
        let times = if self.ignoring_expiry { beginning } else { self.keyring.time().times() };
        let found = verify_node_certificate(certificate, intermediates, own.ca(), times, KeyUsage::server_auth())?;
        if found != self.expected {
            return Err(VerifyError::WrongNode { found: found.to_string(), expected: self.expected.to_string() }.into());
        }
        Ok(ServerCertVerified::assertion())
    }

    signatures!();
}

impl ServerCertVerifier for JoinVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let is_pinned = |ca: &&CertificateDer<'_>| {
            spki_hash(ca).is_ok_and(|hash| self.ca_hash.is_none_or(|pin| hash.starts_with(&pin)))
        };
        let ca = intermediates.iter().find(is_pinned).ok_or(VerifyError::TokenCaMismatch)?;
        let name = verify_node_certificate(certificate, intermediates, ca, [now; 2], KeyUsage::server_auth())?;
        *self.found.lock().expect("the lock is not poisoned") = Some((name, ca.clone().into_owned()));
        Ok(ServerCertVerified::assertion())
    }

    signatures!();
}

impl ClientCertVerifier for CallerVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let own = self.keyring.credentials().ok_or(VerifyError::WrongCa)?;
        let found = verify_node_certificate(
            certificate,
            intermediates,
            own.ca(),
            self.keyring.time().times(),
            KeyUsage::client_auth(),
        )?;
        if found.cluster_id != own.name().cluster_id {
            let expected = format!("a node of cluster {:x}", own.name().cluster_id);
            return Err(VerifyError::WrongNode { found: found.to_string(), expected }.into());
        }
        Ok(ClientCertVerified::assertion())
    }

    signatures!();
}
