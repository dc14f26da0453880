//! [`Authority`]: the cluster's own CA.

use std::time::Duration;

use autoradio_machine::{ClusterId, hex_id};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PublicKeyData, SanType, SignatureAlgorithm, date_time_ymd,
};
use rustls_pki_types::CertificateDer;
use sha2::{Digest, Sha256};

use super::{PeerName, SealingKey, TrustError, Validity};

/// How long a node's certificate lasts: 90 days.
pub const CERTIFICATE_LIFETIME: Duration = Duration::from_secs(90 * 24 * 3_600);

/// The CA of a cluster, with its key.
pub struct Authority {
    cluster_id: ClusterId,
    certificate: CertificateDer<'static>,
    issuer: Issuer<'static, KeyPair>,
}

/// An issued certificate and its validity period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IssuedCertificate {
    /// The certificate in DER format.
    pub certificate: CertificateDer<'static>,
    /// The certificate's validity period.
    pub validity: Validity,
}

/// A raw public key: an uncompressed P-256 point.
struct PublicKey<'a>(&'a [u8]);

impl PublicKeyData for PublicKey<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &rcgen::PKCS_ECDSA_P256_SHA256
    }
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Omit the private key.
        f.debug_struct("Authority").field("cluster_id", &hex_id(self.cluster_id)).finish_non_exhaustive()
    }
}

impl Authority {
    /// Creates a CA for a cluster. Its certificate is valid at all times, because the clock of the machine that creates
    /// a cluster may not be set yet.
    /// The CA needs no expiry, because nodes identify it by its key's hash and replace it by creating a new CA.
    ///
    /// # Errors
    /// Fails if generating the key or signing fails.
    pub fn create(cluster_id: ClusterId) -> Result<Self, TrustError> {
        let key = super::generate_key().map_err(TrustError::crypto("generating the CA key"))?;
        let params = without_expiry(subject(cluster_id));
        let certificate = params.self_signed(&key).map_err(TrustError::crypto("creating the CA certificate"))?;
        Ok(Self { cluster_id, certificate: certificate.der().clone(), issuer: Issuer::new(params, key) })
    }

    /// Loads the CA from its key (PEM, PKCS#8) and certificate.
    ///
    /// # Errors
    /// Fails if the key is malformed or does not match the certificate.
    pub fn from_key(
        cluster_id: ClusterId,
        key_pem: &str,
        certificate: CertificateDer<'static>,
    ) -> Result<Self, TrustError> {
        let key = KeyPair::from_pem(key_pem).map_err(TrustError::crypto("reading the CA key"))?;
        if key.subject_public_key_info() != spki(&certificate)? {
            let reason = "the key does not match the CA certificate".into();
            return Err(TrustError::Crypto { what: "reading the CA key", reason });
        }
        Ok(Self { cluster_id, certificate, issuer: Issuer::new(subject(cluster_id), key) })
    }

    /// The CA's self-signed certificate.
    #[must_use]
    pub fn certificate(&self) -> &CertificateDer<'static> {
        &self.certificate
    }

    /// The CA's private key (PEM, PKCS#8). Write it only to a private file, and send it only to voters.
    #[must_use]
    pub fn key_pem(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// The key that encrypts secrets in the store.
    #[must_use]
    pub fn sealing_key(&self) -> SealingKey {
        SealingKey::derived_from(self.issuer.key().serialized_der())
    }

    /// Issues a node certificate for `public_key`. `now_s` must be the cluster time.
    ///
    /// # Errors
    /// Fails if the node belongs to another cluster or signing fails.
    pub fn issue(
        &self,
        name: PeerName,
        public_key: &[u8],
        now_s: u64,
        lifetime: Duration,
    ) -> Result<IssuedCertificate, TrustError> {
        if name.cluster_id != self.cluster_id {
            let reason = format!("this is the CA of cluster {}", hex_id(self.cluster_id));
            return Err(TrustError::Crypto { what: "certifying a node of another cluster", reason });
        }
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, format!("autoradio node {}", hex_id(name.node_id)));
        let uri = name.to_string().try_into().map_err(TrustError::crypto("encoding the node name"))?;
        params.subject_alt_names = vec![SanType::URI(uri)];
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        self.sign(params, public_key, Validity::from(now_s, lifetime))
    }

    /// Issues a client-port server certificate for these host names and addresses. The certificate names no node, so it
    /// cannot be used on the peer port.
    ///
    /// # Errors
    /// Fails if a host name is invalid or signing fails.
    pub fn issue_server(
        &self,
        hosts: &[String],
        public_key: &[u8],
        now_s: u64,
        lifetime: Duration,
    ) -> Result<IssuedCertificate, TrustError> {
        let mut params = CertificateParams::new(hosts).map_err(TrustError::crypto("encoding the host names"))?;
        params.distinguished_name.push(DnType::CommonName, "autoradio server");
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        self.sign(params, public_key, Validity::from(now_s, lifetime))
    }

    fn sign(
        &self,
        mut params: CertificateParams,
        public_key: &[u8],
        validity: Validity,
    ) -> Result<IssuedCertificate, TrustError> {
        let at = |seconds| date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds);
        (params.not_before, params.not_after) = (at(validity.not_before_s), at(validity.not_after_s));
        params.use_authority_key_identifier_extension = true;
        let signed = params.signed_by(&PublicKey(public_key), &self.issuer);
        let certificate = signed.map_err(TrustError::crypto("signing a certificate"))?.der().clone();
        Ok(IssuedCertificate { certificate, validity })
    }
}

/// The SHA-256 of a certificate's public key (SPKI). Join tokens use it to pin the CA.
///
/// # Errors
/// Fails if the certificate is malformed.
pub(super) fn spki_hash(certificate: &CertificateDer<'_>) -> Result<[u8; 32], TrustError> {
    let spki = spki(certificate)?;
    Ok(Sha256::digest(spki).into())
}

fn spki(certificate: &CertificateDer<'_>) -> Result<Vec<u8>, TrustError> {
    let parsed = webpki::EndEntityCert::try_from(certificate)
        .map_err(|error| TrustError::Crypto { what: "reading a certificate", reason: error.to_string() })?;
    Ok(parsed.subject_public_key_info().to_vec())
}

/// Makes a certificate valid from 1970 to 9999-12-31 23:59:59, which RFC 5280 (4.1.2.5) defines as "no expiry".
pub(super) fn without_expiry(mut params: CertificateParams) -> CertificateParams {
    let end = date_time_ymd(9999, 12, 31) + Duration::from_secs(24 * 3_600 - 1);
    (params.not_before, params.not_after) = (date_time_ymd(1970, 1, 1), end);
    params
}

fn subject(cluster_id: ClusterId) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, format!("autoradio cluster {}", hex_id(cluster_id)));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000;

    #[test]
    fn the_ca_is_valid_whatever_the_clock_shows() {
        let ca = Authority::create(0xc1).unwrap();
        let facts = crate::tls::certificate_info(ca.certificate()).unwrap();
        assert_eq!((facts.not_before_s, facts.not_after_s), (0, 253_402_300_799), "from 1970 to 9999");
    }

    #[test]
    fn certificate_names_its_node_and_key_must_match_the_ca() {
        let ca = Authority::create(0xc1).unwrap();
        let node = crate::trust::generate_key().unwrap();
        let name = PeerName { cluster_id: 0xc1, node_id: 7 };
        let issued = ca.issue(name, node.public_key_raw(), NOW, CERTIFICATE_LIFETIME).unwrap();
        assert_eq!(PeerName::of(&issued.certificate), Some(name));
        assert_eq!(PeerName::of(ca.certificate()), None);
        assert_eq!(issued.validity, Validity { not_before_s: NOW - 24 * 3_600, not_after_s: NOW + 90 * 24 * 3_600 });
        let again = Authority::from_key(0xc1, &ca.key_pem(), ca.certificate().clone()).unwrap();
        assert_eq!(spki_hash(again.certificate()).unwrap(), spki_hash(ca.certificate()).unwrap());
        let other = Authority::create(0xc1).unwrap();
        assert!(Authority::from_key(0xc1, &other.key_pem(), ca.certificate().clone()).is_err());
        assert!(
            ca.issue(PeerName { cluster_id: 1, node_id: 7 }, node.public_key_raw(), NOW, CERTIFICATE_LIFETIME).is_err()
        );
        assert!(!format!("{ca:?}").contains("KeyPair"), "the debug output omits the key");
    }
}
