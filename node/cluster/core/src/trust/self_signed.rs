//! The certificate that protects console logins until a node has one that browsers trust.

use std::path::Path;

use rcgen::{CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose};

use super::{TrustError, ca::without_expiry, files};
use crate::tls::CertificateBundle;

/// Loads the certificate and key in `path`. Creates them if the file is missing or damaged. Blocks on disk IO.
///
/// The certificate never expires, because a browser remembers its user's exception only for the same certificate.
///
/// # Errors
/// The file cannot be read or written.
pub fn self_signed_certificate(path: &Path, node: &str) -> Result<CertificateBundle, TrustError> {
    let parse = |pem: &str| CertificateBundle::from_pem((pem.as_bytes(), path), (pem.as_bytes(), path));
    match files::read(path)?.as_deref().map(parse) {
        Some(Ok(bundle)) => return Ok(bundle),
        Some(Err(error)) => tracing::warn!(%error, "replacing the self-signed certificate"),
        None => {}
    }
    let key = super::generate_key().map_err(TrustError::crypto("generating a key for HTTPS"))?;
    let mut params = without_expiry(CertificateParams::default());
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, format!("autoradio node {node}"));
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let certificate = params.self_signed(&key).map_err(TrustError::crypto("creating a certificate for HTTPS"))?;
    let pem = certificate.pem() + &key.serialize_pem();
    files::write(path, &pem)?;
    parse(&pem).map_err(|error| TrustError::Crypto { what: "loading the new certificate", reason: error.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_is_kept_until_its_file_is_damaged() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("self-signed.pem");
        let fingerprint = || self_signed_certificate(&path, "host1").unwrap().fingerprint();
        let first = fingerprint();
        assert_eq!(fingerprint(), first);
        std::fs::write(&path, "-----BEGIN CERTIFICATE-----\nAAAA").unwrap();
        let second = fingerprint();
        assert_ne!(second, first);
        assert_eq!(fingerprint(), second);
    }
}
