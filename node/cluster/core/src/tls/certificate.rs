//! Extracts the fields of a certificate that are needed for logging and for identifying clients.

use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{FromDer, X509Certificate};

/// Selected fields of an X.509 certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CertificateInfo {
    /// The subject's common name, or empty if there is none.
    pub common_name: String,
    /// Start of the validity period, in seconds since 1970.
    pub not_before_s: i64,
    /// End of the validity period, in seconds since 1970.
    pub not_after_s: i64,
    /// Whether a server may use the certificate: its extended key usage is absent, or includes `any` or `serverAuth`.
    pub for_servers: bool,
}

/// Parses a certificate. `None` if it is malformed.
#[must_use]
pub fn certificate_info(certificate: &CertificateDer<'_>) -> Option<CertificateInfo> {
    let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
    let common_name = parsed.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
    let validity = parsed.validity();
    let usage = parsed.extended_key_usage().ok()?;
    Some(CertificateInfo {
        common_name: common_name.unwrap_or_default().to_owned(),
        not_before_s: validity.not_before.timestamp(),
        not_after_s: validity.not_after.timestamp(),
        for_servers: usage.is_none_or(|usage| usage.value.any || usage.value.server_auth),
    })
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose};

    use super::*;

    #[test]
    fn name_and_purpose_are_read() {
        let mut params = CertificateParams::new(vec!["host1".into()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, "root");
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        let own = crate::trust::generate_key().unwrap();
        let found = certificate_info(params.self_signed(&own).unwrap().der()).unwrap();
        assert_eq!((found.common_name.as_str(), found.for_servers), ("root", false));
        assert!(found.not_before_s < found.not_after_s);
        params.extended_key_usages.clear();
        assert!(certificate_info(params.self_signed(&own).unwrap().der()).unwrap().for_servers);
        assert_eq!(certificate_info(&CertificateDer::from(vec![1, 2, 3])), None);
    }
}
