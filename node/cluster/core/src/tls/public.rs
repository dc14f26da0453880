//! The certificate for public HTTPS. It is served on port 443, and on port 2379 to clients that request one of its host
//! names by SNI.

use std::{path::Path, sync::Arc};

use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use ring::hkdf::{HKDF_SHA256, Prk, Salt};
use rustls::{
    CipherSuite, ServerConfig,
    client::verify_server_name,
    crypto::CryptoProvider,
    pki_types::ServerName,
    server::{ClientHello, ParsedCertificate, ResolvesServerCert},
    sign::CertifiedKey,
    version::{TLS12, TLS13},
};
use sha2::{Digest, Sha256};
use tokio::sync::watch;

use super::{
    CertificateInfo, TlsError, TlsFiles, certificate_info, file_contents::Contents, pem, provider, server::ALPN,
    tickets::Ticketer,
};

/// Preferred cipher suites. They use the least CPU, which matters because the audio is encrypted separately for each
/// listener.
const PREFERRED_SUITES: [CipherSuite; 3] = [
    CipherSuite::TLS13_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
];

/// A certificate with its chain and its key.
#[derive(Clone, Debug)]
pub struct CertificateBundle {
    key: Arc<CertifiedKey>,
    /// The secret from which session ticket keys are derived.
    pub(super) ticket_secret: Arc<Prk>,
    /// The leaf certificate's name and validity.
    pub info: CertificateInfo,
}

impl CertificateBundle {
    /// Reads the files. Blocks on disk IO.
    pub fn read(files: &TlsFiles) -> Result<Self, TlsError> {
        let contents = Contents::read(files)?;
        Self::from_pem((&contents.cert, &files.cert), (&contents.key, &files.key))
    }

    /// Parses a PEM chain and key. The paths are used only in error messages.
    pub fn from_pem(chain: (&[u8], &Path), key: (&[u8], &Path)) -> Result<Self, TlsError> {
        let invalid = |reason: String| TlsError::InvalidKeyPair { cert: chain.1.into(), key: key.1.into(), reason };
        let certificates = pem::certificates(chain.0, chain.1)?;
        let facts = certificates
            .first()
            .and_then(certificate_info)
            .ok_or_else(|| invalid("the certificate is damaged".into()))?;
        let key = pem::key(key.0, key.1)?;
        let ticket_secret = Salt::new(HKDF_SHA256, b"autoradio session tickets 1").extract(key.secret_der()).into();
        let key = CertifiedKey::from_der(certificates, key, &provider()).map_err(|error| invalid(error.to_string()))?;
        Ok(Self { key: key.into(), ticket_secret, info: facts })
    }

    /// The leaf certificate in DER form.
    #[must_use]
    pub fn leaf(&self) -> &[u8] {
        self.key.cert.first().map_or(&[], |leaf| leaf.as_ref())
    }

    /// The leaf certificate's SHA-256 hash in hexadecimal, which browsers show as its fingerprint.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        data_encoding::HEXLOWER.encode(&Sha256::digest(self.leaf()))
    }

    /// Whether the certificate is valid for this host name or IP address.
    #[must_use]
    pub fn covers(&self, host: &str) -> bool {
        let own = self.key.cert.first().and_then(|own| ParsedCertificate::try_from(own).ok());
        own.zip(ServerName::try_from(host).ok()).is_some_and(|(own, name)| verify_server_name(&own, &name).is_ok())
    }
}

#[derive(Clone, Debug)]
struct Installed {
    bundle: CertificateBundle,
    /// Whether this is the node's own certificate, which no client trusts.
    is_self_signed: bool,
}

/// The current public certificate, shared by all clones. When it is replaced, new handshakes use the new certificate,
/// and existing connections are not affected.
#[derive(Clone, Debug, Default)]
pub struct PublicCertificate(watch::Sender<Option<Installed>>);

impl PublicCertificate {
    /// Installs a certificate. Returns whether it differs from the previous one.
    pub fn set(&self, bundle: CertificateBundle) -> bool {
        let key = bundle.key.clone();
        let before = self.0.send_replace(Some(Installed { bundle, is_self_signed: false }));
        before.is_none_or(|before| before.bundle.key.cert != key.cert)
    }

    /// Installs the node's self-signed certificate.
    pub fn set_self_signed(&self, bundle: CertificateBundle) {
        self.0.send_replace(Some(Installed { bundle, is_self_signed: true }));
    }

    /// The installed certificate, unless it is the self-signed one.
    #[must_use]
    pub fn get(&self) -> Option<CertificateBundle> {
        self.0.value().filter(|installed| !installed.is_self_signed).map(|installed| installed.bundle)
    }

    /// The self-signed certificate, while it is the one that is served.
    #[must_use]
    pub fn self_signed(&self) -> Option<CertificateBundle> {
        self.0.value().filter(|installed| installed.is_self_signed).map(|installed| installed.bundle)
    }

    /// Waits until a certificate of either kind is installed.
    pub async fn wait_until_set(&self) {
        // Ignore the result: the channel cannot close, because `self` is its sender.
        let _never_closed = self.0.subscribe().until(Option::is_some).await;
    }

    /// A TLS 1.2 and 1.3 configuration that serves this certificate for any SNI name. The client reports a name
    /// mismatch itself.
    #[must_use]
    pub fn server_config(&self) -> Arc<ServerConfig> {
        let mut provider = CryptoProvider::clone(&provider());
        provider.cipher_suites.sort_by_key(|suite| !PREFERRED_SUITES.contains(&suite.suite()));
        let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[&TLS13, &TLS12])
            .expect("ring supports TLS 1.2 and 1.3")
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(self.clone()));
        config.ignore_client_order = true;
        config.ticketer = Arc::new(Ticketer(self.clone()));
        // Also offer HTTP/1.0, which small hardware radios use. rustls rejects a client whose ALPN offer has no match.
        config.alpn_protocols = ALPN.into_iter().chain([&b"http/1.0"[..]]).map(<[u8]>::to_vec).collect();
        Arc::new(config)
    }

    /// Makes `config` serve this certificate when a client's SNI name matches it.
    pub fn serve_by_sni(&self, config: &mut ServerConfig) {
        config.cert_resolver = Arc::new(SniResolver { public: self.clone(), fallback: config.cert_resolver.clone() });
    }
}

impl ResolvesServerCert for PublicCertificate {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.0.value().map(|installed| installed.bundle.key)
    }
}

#[derive(Debug)]
struct SniResolver {
    public: PublicCertificate,
    fallback: Arc<dyn ResolvesServerCert>,
}

impl ResolvesServerCert for SniResolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let public = self.public.get().filter(|public| hello.server_name().is_some_and(|name| public.covers(name)));
        public.map(|public| public.key).or_else(|| self.fallback.resolve(hello))
    }
}
