//! The certificate that the public is shown: on port 443, and on 2379 under the names that it has.

use std::{path::Path, sync::Arc};

use autoradio_watched::{News, Watched};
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
use tokio::sync::watch;

use super::{Facts, TlsError, TlsFiles, facts, file_contents::Contents, pem, provider, server::ALPN, tickets::Tickets};

/// Chosen where the client has them: each byte of each listener is encrypted by itself, and these take least.
const CHEAPEST: [CipherSuite; 3] = [
    CipherSuite::TLS13_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
];

/// A certificate with its chain and its key.
#[derive(Clone, Debug)]
pub struct Certified {
    key: Arc<CertifiedKey>,
    /// What the keys of session tickets follow from.
    pub(super) ticket_secret: Arc<Prk>,
    /// What it says of itself.
    pub facts: Facts,
}

impl Certified {
    /// Reads the files. Blocks, for as long as a disk takes.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn read(files: &TlsFiles) -> Result<Self, TlsError> {
        let contents = Contents::read(files)?;
        Self::from_pem((&contents.cert, &files.cert), (&contents.key, &files.key))
    }

    /// Of a chain and a key, each with where it is from.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn from_pem(chain: (&[u8], &Path), key: (&[u8], &Path)) -> Result<Self, TlsError> {
        let unfit = |reason: String| TlsError::Unfit { cert: chain.1.into(), key: key.1.into(), reason };
        let certificates = pem::certificates(chain.0, chain.1)?;
        let facts = certificates.first().and_then(facts).ok_or_else(|| unfit("the certificate is damaged".into()))?;
        let key = pem::key(key.0, key.1)?;
        let ticket_secret = Salt::new(HKDF_SHA256, b"autoradio session tickets 1").extract(key.secret_der()).into();
        let key = CertifiedKey::from_der(certificates, key, &provider()).map_err(|error| unfit(error.to_string()))?;
        Ok(Self { key: key.into(), ticket_secret, facts })
    }

    /// Whether it is good for this name or address.
    #[must_use]
    pub fn covers(&self, host: &str) -> bool {
        let own = self.key.cert.first().and_then(|own| ParsedCertificate::try_from(own).ok());
        own.zip(ServerName::try_from(host).ok()).is_some_and(|(own, name)| verify_server_name(&own, &name).is_ok())
    }
}

/// The one in use: a handshake gets what was set last, and no connection notices a change. Clones are one.
#[derive(Clone, Debug, Default)]
pub struct PublicCertificate(watch::Sender<Option<Certified>>);

impl PublicCertificate {
    /// Takes one into use; whether it is another than before.
    pub fn set(&self, certified: Certified) -> bool {
        let key = certified.key.clone();
        self.0.send_replace(Some(certified)).is_none_or(|before| before.key.cert != key.cert)
    }

    /// The one in use.
    #[must_use]
    pub fn get(&self) -> Option<Certified> {
        self.0.value()
    }

    /// Returns when there is one.
    pub async fn is_there(&self) {
        // Its sender is `self`.
        let _never_closed = self.0.subscribe().until(Option::is_some).await;
    }

    /// TLS 1.2 and 1.3 for everybody, whatever name is asked for: a client that wanted another one says so itself.
    #[must_use]
    pub fn server_config(&self) -> Arc<ServerConfig> {
        let mut provider = CryptoProvider::clone(&provider());
        provider.cipher_suites.sort_by_key(|suite| !CHEAPEST.contains(&suite.suite()));
        let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[&TLS13, &TLS12])
            .expect("ring has suites for both")
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(self.clone()));
        config.ignore_client_order = true;
        config.ticketer = Arc::new(Tickets(self.clone()));
        // Who offers nothing that is listed is refused, and small radios speak HTTP/1.0.
        config.alpn_protocols = ALPN.into_iter().chain([&b"http/1.0"[..]]).map(<[u8]>::to_vec).collect();
        Arc::new(config)
    }

    /// Lets another server show this certificate to who asks for one of its names.
    pub fn lend_to(&self, config: &mut ServerConfig) {
        config.cert_resolver = Arc::new(ByName { public: self.clone(), otherwise: config.cert_resolver.clone() });
    }
}

impl ResolvesServerCert for PublicCertificate {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.get().map(|certified| certified.key)
    }
}

#[derive(Debug)]
struct ByName {
    public: PublicCertificate,
    otherwise: Arc<dyn ResolvesServerCert>,
}

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let public = self.public.get().filter(|public| hello.server_name().is_some_and(|name| public.covers(name)));
        public.map(|public| public.key).or_else(|| self.otherwise.resolve(hello))
    }
}
