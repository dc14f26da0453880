//! Builds rustls server configurations.

use std::sync::Arc;

use rustls::{
    RootCertStore, ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer},
    server::{WebPkiClientVerifier, danger::ClientCertVerifier},
    version::{TLS12, TLS13},
};

use super::{CertificateInfo, TlsError, TlsFiles, certificate_info, file_contents::Contents, pem, provider};

/// HTTP/2 for gRPC, and HTTP/1.1 for everything else.
pub(super) const ALPN: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// Builds the configuration from the files' contents. Also returns the leaf certificate's details.
pub(super) fn configuration(
    contents: &Contents,
    files: &TlsFiles,
) -> Result<(ServerConfig, CertificateInfo), TlsError> {
    let chain = pem::certificates(&contents.cert, &files.cert)?;
    let key = pem::key(&contents.key, &files.key)?;
    let info = certificate_info(&chain[0]).ok_or_else(|| TlsError::InvalidContent {
        path: files.cert.clone(),
        wanted: "certificate",
        reason: "the first certificate in the file is malformed".into(),
    })?;
    let invalid = |error: rustls::Error| TlsError::InvalidKeyPair {
        cert: files.cert.clone(),
        key: files.key.clone(),
        reason: error.to_string(),
    };
    let builder = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13, &TLS12])
        .map_err(invalid)?
        .with_client_cert_verifier(verifier(contents, files)?);
    let mut config = builder.with_single_cert(chain, key).map_err(invalid)?;
    config.alpn_protocols = ALPN.map(<[u8]>::to_vec).to_vec();
    Ok((config, info))
}

/// A configuration that requires every client to present a certificate from `ca`.
///
/// # Errors
/// Fails if the CA certificate is invalid or the key does not match the chain.
pub fn mutual_tls_config(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    ca: CertificateDer<'static>,
) -> Result<ServerConfig, rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add(ca)?;
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider()).build();
    let verifier = verifier.map_err(|error| rustls::Error::General(error.to_string()))?;
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13, &TLS12])?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain, key)?;
    config.alpn_protocols = ALPN.map(<[u8]>::to_vec).to_vec();
    Ok(config)
}

/// As in etcd, configuring a client CA makes client certificates mandatory.
fn verifier(contents: &Contents, files: &TlsFiles) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let (Some(ca), Some(path)) = (&contents.trusted_ca, &files.trusted_ca) else {
        return Ok(WebPkiClientVerifier::no_client_auth());
    };
    let unusable = |reason: String| TlsError::InvalidContent { path: path.clone(), wanted: "CA certificate", reason };
    let mut roots = RootCertStore::empty();
    for certificate in pem::certificates(ca, path)? {
        roots.add(certificate).map_err(|error| unusable(error.to_string()))?;
    }
    let built = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider()).build();
    built.map_err(|error| unusable(error.to_string()))
}
