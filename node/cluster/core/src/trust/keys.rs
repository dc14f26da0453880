//! Generates the keys of all certificates.

use rcgen::{CertificateParams, DistinguishedName, KeyPair, PKCS_ECDSA_P256_SHA256};
use rustls_pki_types::CertificateSigningRequestDer;

use super::TrustError;

/// Generates a P-256 key. Nodes exchange public keys without naming the curve, so they must agree on it. For HTTPS,
/// P-256 also signs a handshake many times faster than P-384, which is rcgen's default.
///
/// # Errors
/// The system has no source of random numbers.
pub fn generate_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

/// A request to a public CA, and the new key that it is for.
pub struct CertificateRequest {
    /// The request to send.
    pub request: CertificateSigningRequestDer<'static>,
    /// The private key (PEM, PKCS#8).
    pub key_pem: String,
}

impl CertificateRequest {
    /// Creates a key, and a request for these host names and addresses.
    ///
    /// # Errors
    /// A name is invalid, or generating the key fails.
    pub fn new(names: Vec<String>) -> Result<Self, TrustError> {
        let key = generate_key().map_err(TrustError::crypto("generating a key for HTTPS"))?;
        let mut params = CertificateParams::new(names).map_err(TrustError::crypto("encoding the host names"))?;
        params.distinguished_name = DistinguishedName::new();
        let request = params.serialize_request(&key).map_err(TrustError::crypto("creating a certificate request"))?;
        Ok(Self { request: request.der().clone(), key_pem: key.serialize_pem() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_for_a_public_certificate_is_p256() {
        let made = CertificateRequest::new(vec!["*.radio.test".into(), "192.0.2.1".into()]).unwrap();
        assert_eq!(KeyPair::from_pem(&made.key_pem).unwrap().algorithm(), &PKCS_ECDSA_P256_SHA256);
    }
}
