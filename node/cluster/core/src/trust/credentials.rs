//! [`Credentials`]: a node's key and certificate. They are stored in one file, so that they always match.

use std::{path::Path, sync::Arc};

use rcgen::KeyPair;
use rustls::sign::CertifiedKey;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, pem::PemObject};
use serde::{Deserialize, Serialize};

use super::{IssuedCertificate, PeerName, TrustError, Validity, files};

/// A node's private key, its certificate, and the issuing CA's certificate.
pub struct Credentials {
    name: PeerName,
    certificate: CertificateDer<'static>,
    ca: CertificateDer<'static>,
    key_pem: String,
    certified: Arc<CertifiedKey>,
    validity: Validity,
}

/// The file format: PEM inside JSON. Inspect it with `jq -r .certificate | openssl x509 -text`.
#[derive(Serialize, Deserialize)]
struct CredentialsFile {
    certificate: String,
    ca: String,
    key: String,
    #[serde(flatten)]
    validity: Validity,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Omit the private key.
        f.debug_struct("Credentials")
            .field("name", &self.name.to_string())
            .field("validity", &self.validity)
            .finish_non_exhaustive()
    }
}

impl Credentials {
    /// Combines this node's key with the certificate that `ca` issued for it.
    ///
    /// # Errors
    /// Fails if the certificate names no node or does not match the key.
    pub fn new(key: &KeyPair, issued: IssuedCertificate, ca: CertificateDer<'static>) -> Result<Self, TrustError> {
        Self::assemble(key.serialize_pem(), issued, ca)
    }

    fn assemble(key_pem: String, issued: IssuedCertificate, ca: CertificateDer<'static>) -> Result<Self, TrustError> {
        let wrong = |reason: String| TrustError::Crypto { what: "reading this node's certificate", reason };
        let IssuedCertificate { certificate, validity } = issued;
        let name = PeerName::of(&certificate).ok_or_else(|| wrong("the certificate contains no node id".into()))?;
        let der = PrivatePkcs8KeyDer::from_pem_slice(key_pem.as_bytes()).map_err(|error| wrong(error.to_string()))?;
        let signer = rustls::crypto::ring::sign::any_ecdsa_type(&PrivateKeyDer::Pkcs8(der))
            .map_err(|error| wrong(error.to_string()))?;
        // Include the CA certificate in the chain, because a joining node knows only its hash.
        let certified = CertifiedKey::new(vec![certificate.clone(), ca.clone()], signer);
        certified.keys_match().map_err(|error| wrong(error.to_string()))?;
        let certified = Arc::new(certified);
        Ok(Self { name, certificate, ca, key_pem, certified, validity })
    }

    /// The node that the certificate names.
    #[must_use]
    pub fn name(&self) -> PeerName {
        self.name
    }

    /// The CA's certificate.
    #[must_use]
    pub fn ca(&self) -> &CertificateDer<'static> {
        &self.ca
    }

    /// The certificate's validity period.
    #[must_use]
    pub fn validity(&self) -> Validity {
        self.validity
    }

    pub(super) fn certified(&self) -> Arc<CertifiedKey> {
        self.certified.clone()
    }

    pub(super) fn load(path: &Path) -> Result<Option<Self>, TrustError> {
        let Some(text) = files::read(path)? else { return Ok(None) };
        let damaged = |reason: String| TrustError::Damaged { path: path.into(), reason };
        let stored: CredentialsFile = serde_json::from_str(&text).map_err(|error| damaged(error.to_string()))?;
        let der =
            |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|error| damaged(error.to_string()));
        let issued = IssuedCertificate { certificate: der(&stored.certificate)?, validity: stored.validity };
        let ca = der(&stored.ca)?;
        Self::assemble(stored.key, issued, ca).map(Some).map_err(|error| damaged(error.to_string()))
    }

    pub(super) fn store(&self, path: &Path) -> Result<(), TrustError> {
        let stored = CredentialsFile {
            certificate: files::pem("CERTIFICATE", &self.certificate),
            ca: files::pem("CERTIFICATE", &self.ca),
            key: self.key_pem.clone(),
            validity: self.validity,
        };
        files::write(path, &serde_json::to_string_pretty(&stored).expect("strings and numbers always serialize"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::{Authority, CERTIFICATE_LIFETIME};

    fn new_credentials(ca: &Authority, now_s: u64) -> Credentials {
        let key = crate::trust::generate_key().unwrap();
        let name = PeerName { cluster_id: 0xc1, node_id: 7 };
        let issued = ca.issue(name, key.public_key_raw(), now_s, CERTIFICATE_LIFETIME).unwrap();
        Credentials::new(&key, issued, ca.certificate().clone()).unwrap()
    }

    #[test]
    fn credentials_round_trip_and_reject_another_key() {
        let ca = Authority::create(0xc1).unwrap();
        let credentials = new_credentials(&ca, 1_800_000_000);
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.json");
        assert!(Credentials::load(&path).unwrap().is_none());
        credentials.store(&path).unwrap();
        let back = Credentials::load(&path).unwrap().unwrap();
        assert_eq!((back.name, back.validity), (credentials.name, credentials.validity));
        let issued = IssuedCertificate { certificate: credentials.certificate.clone(), validity: credentials.validity };
        let other = crate::trust::generate_key().unwrap();
        assert!(Credentials::new(&other, issued, ca.certificate().clone()).is_err());
        std::fs::write(&path, "{}").unwrap();
        assert!(Credentials::load(&path).unwrap_err().to_string().contains("join again"));
    }
}
