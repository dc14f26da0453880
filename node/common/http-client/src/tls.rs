//! The client side of TLS, for the daemon and `radioctl`. Connections between nodes use the cluster's keyring instead.

use std::{io, sync::Arc};

use rustls::{
    ClientConfig, RootCertStore,
    crypto::ring,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName},
};
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};

/// A client's certificate chain and its key.
pub type Identity = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

/// Why TLS cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// There is no CA certificate to verify servers with.
    #[error("no trusted CA certificates found; install the package ca-certificates")]
    NoRoots,
    /// A certificate or the key is invalid.
    #[error("invalid certificate or key: {0}")]
    Invalid(#[from] rustls::Error),
    /// The thread that loads the certificates failed.
    #[error("cannot load the trusted CA certificates: {0}")]
    Load(#[from] tokio::task::JoinError),
}

/// Loads the system's CA certificates, and skips unreadable files. Blocks on disk IO.
#[must_use]
pub fn system_roots() -> Vec<CertificateDer<'static>> {
    rustls_native_certs::load_native_certs().certs
}

/// Builds a configuration that trusts `roots`. Invalid roots are skipped, because CA bundles often contain some.
///
/// # Errors
/// No root is valid, or the identity is invalid.
pub fn client_config(
    roots: Vec<CertificateDer<'static>>,
    identity: Option<Identity>,
) -> Result<ClientConfig, TlsError> {
    let mut store = RootCertStore::empty();
    let mut invalid: Vec<_> = roots.into_iter().filter_map(|root| store.add(root).err()).collect();
    if store.is_empty() {
        return Err(invalid.pop().map_or(TlsError::NoRoots, TlsError::Invalid));
    }
    #[expect(deprecated, reason = "ring has no post-quantum key exchange, but it is the project's only provider")]
    let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions()?.with_root_certificates(store);
    Ok(match identity {
        None => builder.with_no_client_auth(),
        Some((chain, key)) => builder.with_client_auth_cert(chain, key)?,
    })
}

/// Performs the TLS handshake. An IPv6 address may be in brackets.
///
/// # Errors
/// The handshake failed, or the server's certificate is not valid for `host`.
pub async fn handshake(connector: &TlsConnector, host: &str, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).map_err(io::Error::other)?;
    connector.connect(name, stream).await
}
