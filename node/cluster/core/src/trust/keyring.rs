//! [`Keyring`]: this node's current keys and certificates, and whether it uses TLS with its peers.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use arc_swap::ArcSwapOption;
use autoradio_runtime::watched::WatchExt;
use autoradio_store::Identity;
use rcgen::KeyPair;
use rustls::{
    ClientConfig, ConfigBuilder, ServerConfig,
    client::{ResolvesClientCert, Resumption, WantsClientCert, danger::ServerCertVerifier},
    server::{ClientHello, NoServerSessionStorage, ResolvesServerCert},
    sign::CertifiedKey,
    version::TLS13,
};
use tokio::sync::watch;

use super::{
    Authority, ClusterTime, Credentials, PeerName, TrustError, files,
    verify::{CallerVerifier, MemberVerifier},
};
use crate::tls::provider;

/// Connections between nodes use HTTP/2.
const ALPN: &[u8] = b"h2";

/// Whether connections between nodes use TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TlsMode {
    /// Plaintext only, until the leader has created the CA.
    Plain,
    /// TLS where the peer supports it, while the cluster migrates to TLS.
    Both,
    /// TLS only.
    Tls,
}

/// A node's keys and certificates. Clones share them. New handshakes use the most recently installed ones.
#[derive(Clone)]
pub struct Keyring {
    inner: Arc<Inner>,
}

struct Inner {
    name: PeerName,
    folder: PathBuf,
    credentials: ArcSwapOption<Credentials>,
    authority: ArcSwapOption<Authority>,
    tls_mode: watch::Sender<TlsMode>,
    time: ClusterTime,
}

impl std::fmt::Debug for Keyring {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Keyring").field("name", &self.inner.name.to_string()).field("wire", &self.tls_mode()).finish()
    }
}

impl Keyring {
    /// Loads this node's keyring from a data folder. Without credentials, the node uses plaintext.
    ///
    /// # Errors
    /// Fails if the files are unreadable, are damaged or belong to another node.
    pub fn open(data_dir: &Path, identity: &Identity) -> Result<Self, TrustError> {
        let folder = data_dir.join("tls");
        let name = PeerName::from(identity);
        let credentials = Credentials::load(&folder.join("node.json"))?;
        if let Some(found) = credentials.as_ref().map(Credentials::name).filter(|found| *found != name) {
            let path = folder.join("node.json");
            return Err(TrustError::WrongNode { path, found: found.to_string(), own: name.to_string() });
        }
        let key_path = folder.join("ca.key");
        let authority = match (&credentials, files::read(&key_path)?) {
            (Some(credentials), Some(key)) => {
                // Ignore the key of a CA that was replaced while this node was down.
                let authority = Authority::from_key(name.cluster_id, &key, credentials.ca().clone());
                authority
                    .inspect_err(
                        |error| tracing::warn!(path = %key_path.display(), %error, "ignoring an unusable CA key"),
                    )
                    .ok()
            }
            _ => None,
        };
        let both = files::read(&folder.join("plain-too"))?.is_some();
        let tls_mode = match &credentials {
            None => TlsMode::Plain,
            Some(_) if both => TlsMode::Both,
            Some(_) => TlsMode::Tls,
        };
        let inner = Inner {
            name,
            folder,
            credentials: ArcSwapOption::new(credentials.map(Arc::new)),
            authority: ArcSwapOption::new(authority.map(Arc::new)),
            tls_mode: watch::Sender::new(tls_mode),
            time: ClusterTime::default(),
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// This node's cluster id and node id.
    #[must_use]
    pub fn name(&self) -> PeerName {
        self.inner.name
    }

    /// The time on which a majority of voters agree.
    #[must_use]
    pub fn time(&self) -> &ClusterTime {
        &self.inner.time
    }

    /// The current TLS mode.
    #[must_use]
    pub fn tls_mode(&self) -> TlsMode {
        self.inner.tls_mode.value()
    }

    /// Subscribes to the TLS mode. Receivers are also notified of a new certificate and of the CA's key.
    #[must_use]
    pub fn watch_tls_mode(&self) -> watch::Receiver<TlsMode> {
        self.inner.tls_mode.subscribe()
    }

    /// This node's key and certificate. `None` in a plaintext cluster.
    #[must_use]
    pub fn credentials(&self) -> Option<Arc<Credentials>> {
        self.inner.credentials.load_full()
    }

    /// The cluster's CA, if this node has its key.
    #[must_use]
    pub fn authority(&self) -> Option<Arc<Authority>> {
        self.inner.authority.load_full()
    }

    /// Runs a change that writes to disk on a blocking thread, so that a slow disk does not stall the runtime.
    pub async fn run_blocking<T: Send + 'static>(
        &self,
        change: impl FnOnce(&Self) -> Result<T, TrustError> + Send + 'static,
    ) -> Result<T, TrustError> {
        let keyring = self.clone();
        let done = tokio::task::spawn_blocking(move || change(&keyring)).await;
        let path = &self.inner.folder;
        done.unwrap_or_else(|error| Err(TrustError::File { path: path.clone(), source: std::io::Error::other(error) }))
    }

    /// Stores and then activates credentials. When a plaintext node installs its first credentials, it enters
    /// `TlsMode::Both` and still accepts plaintext connections.
    pub fn install(&self, credentials: Credentials) -> Result<(), TrustError> {
        let inner = &*self.inner;
        let wire = match self.tls_mode() {
            TlsMode::Plain => {
                // Write the `plain-too` marker before the certificate, so that plaintext peers can still connect after
                // a crash between the two writes.
                files::write(&inner.folder.join("plain-too"), "")?;
                TlsMode::Both
            }
            wire => wire,
        };
        credentials.store(&inner.folder.join("node.json"))?;
        if self.authority().is_some_and(|authority| authority.certificate() != credentials.ca()) {
            inner.authority.store(None);
        }
        inner.credentials.store(Some(Arc::new(credentials)));
        inner.tls_mode.send_replace(wire);
        files::remove(&inner.folder.join("joining.key"))
    }

    /// Writes the credentials of a new node into its data folder.
    pub fn initialise(
        data_dir: &Path,
        credentials: &Credentials,
        authority: Option<&Authority>,
    ) -> Result<(), TrustError> {
        let folder = data_dir.join("tls");
        files::remove(&folder.join("plain-too"))?;
        match authority {
            Some(authority) => files::write(&folder.join("ca.key"), &authority.key_pem())?,
            None => files::remove(&folder.join("ca.key"))?,
        }
        credentials.store(&folder.join("node.json"))?;
        files::remove(&folder.join("joining.key"))
    }

    /// Removes a previous node's keys and certificates from a data folder.
    pub fn clear(data_dir: &Path) -> Result<(), TrustError> {
        let folder = data_dir.join("tls");
        ["node.json", "ca.key", "plain-too"].iter().try_for_each(|name| files::remove(&folder.join(name)))
    }

    /// Replaces the keys and certificates in `data_dir` with those in the data folder `by`. Idempotent.
    pub fn replace(data_dir: &Path, by: &Path) -> Result<(), TrustError> {
        ["plain-too", "ca.key", "node.json"].iter().try_for_each(|name| {
            let [own, new] = [data_dir, by].map(|dir| dir.join("tls").join(name));
            match files::read(&new)? {
                Some(text) => files::write(&own, &text),
                None => files::remove(&own),
            }
        })
    }

    /// The key of a joining node. It is generated once and kept on disk until the node has its certificate.
    pub fn joining_key(data_dir: &Path) -> Result<KeyPair, TrustError> {
        let path = &data_dir.join("tls/joining.key");
        if let Some(key) = files::read(path)?
            && let Ok(key) = KeyPair::from_pem(&key)
        {
            return Ok(key);
        }
        let key = super::generate_key().map_err(TrustError::crypto("generating this node's key"))?;
        files::write(path, &key.serialize_pem())?;
        Ok(key)
    }

    /// Stores and then activates the CA key.
    pub fn install_authority(&self, authority: Authority) -> Result<(), TrustError> {
        files::write(&self.inner.folder.join("ca.key"), &authority.key_pem())?;
        self.inner.authority.store(Some(Arc::new(authority)));
        self.inner.tls_mode.send_modify(|_| {});
        Ok(())
    }

    /// Ends the migration to TLS, so that plaintext connections are rejected. Does nothing in a plaintext cluster.
    pub fn refuse_plain(&self) -> Result<(), TrustError> {
        if self.tls_mode() == TlsMode::Both {
            files::remove(&self.inner.folder.join("plain-too"))?;
            self.inner.tls_mode.send_replace(TlsMode::Tls);
        }
        Ok(())
    }

    /// The TLS configuration for incoming peer connections. `None` in a plaintext cluster.
    #[must_use]
    pub fn server_config(&self) -> Option<Arc<ServerConfig>> {
        self.credentials()?;
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .expect("ring supports TLS 1.3")
            .with_client_cert_verifier(Arc::new(CallerVerifier::new(self.clone())))
            .with_cert_resolver(Arc::new(CertificateResolver(self.clone())));
        config.alpn_protocols = vec![ALPN.into()];
        // Disable resumption, so that every connection presents its certificate.
        config.send_tls13_tickets = 0;
        config.session_storage = Arc::new(NoServerSessionStorage {});
        Some(Arc::new(config))
    }

    /// The TLS configuration for connecting to the node `expected`. `None` in a plaintext cluster.
    #[must_use]
    pub fn client_config(&self, expected: PeerName) -> Option<Arc<ClientConfig>> {
        self.credentials()?;
        let verifier = MemberVerifier::new(self.clone(), expected);
        let builder = client_builder(Arc::new(verifier));
        Some(finish_client_config(builder.with_client_cert_resolver(Arc::new(CertificateResolver(self.clone())))))
    }

    /// The TLS configuration for reading the clock of the node `expected`. `None` in a plaintext cluster.
    ///
    /// It accepts expired certificates, because expiry cannot be judged while the time is unknown. It presents no
    /// client certificate, so the connection is useless for peer RPCs.
    #[must_use]
    pub fn clock_config(&self, expected: PeerName) -> Option<Arc<ClientConfig>> {
        self.credentials()?;
        Some(finish_client_config(
            client_builder(Arc::new(MemberVerifier::ignoring_expiry(self.clone(), expected))).with_no_client_auth(),
        ))
    }
}

/// Starts a TLS 1.3 client configuration that uses `verifier`.
pub(super) fn client_builder(verifier: Arc<dyn ServerCertVerifier>) -> ConfigBuilder<ClientConfig, WantsClientCert> {
    ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .expect("ring supports TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(verifier)
}

/// Applies the options that all connections to other nodes share.
pub(super) fn finish_client_config(mut config: ClientConfig) -> Arc<ClientConfig> {
    config.alpn_protocols = vec![ALPN.into()];
    config.enable_sni = false;
    config.resumption = Resumption::disabled();
    Arc::new(config)
}

/// Presents the certificate that is installed at the time of the handshake.
#[derive(Debug)]
struct CertificateResolver(Keyring);

impl CertificateResolver {
    fn current(&self) -> Option<Arc<CertifiedKey>> {
        self.0.credentials().map(|credentials| credentials.certified())
    }
}

impl ResolvesServerCert for CertificateResolver {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.current()
    }
}

impl ResolvesClientCert for CertificateResolver {
    fn resolve(&self, _roots: &[&[u8]], _schemes: &[rustls::SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.current()
    }

    fn has_certs(&self) -> bool {
        self.current().is_some()
    }
}
