//! Parses certificates and keys in PEM format.

use std::path::Path;

use autoradio_text::file::pem::{mistake, normalize};
use rustls::pki_types::{
    CertificateDer, PrivateKeyDer,
    pem::{Error, PemObject},
};

use super::TlsError;

/// Parses all certificates in a file. Fails if there are none.
pub(super) fn certificates(pem: &[u8], path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let unusable = |otherwise: String| {
        let reason = mistake(pem).map_or(otherwise, |mistake| mistake.to_string());
        TlsError::InvalidContent { path: path.into(), wanted: "certificate", reason }
    };
    let all = CertificateDer::pem_slice_iter(&normalize(pem)).collect::<Result<Vec<_>, _>>();
    let all = all.map_err(|error| unusable(error.to_string()))?;
    if all.is_empty() { Err(unusable("expected PEM with a line -----BEGIN CERTIFICATE-----".into())) } else { Ok(all) }
}

/// Parses the first private key in a file.
pub(super) fn key(pem: &[u8], path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    let normal = normalize(pem);
    PrivateKeyDer::from_pem_slice(&normal).map_err(|error| {
        let reason = match (mistake(pem), error) {
            _ if is_encrypted(&normal) => {
                "the key is encrypted; store it without a passphrase, readable only by the daemon".into()
            }
            (Some(mistake), _) => mistake.to_string(),
            (None, Error::NoItemsFound) => "expected PEM with a line -----BEGIN PRIVATE KEY-----".into(),
            (None, other) => other.to_string(),
        };
        TlsError::InvalidContent { path: path.into(), wanted: "private key", reason }
    })
}

/// Whether the file contains a passphrase-protected key.
fn is_encrypted(pem: &[u8]) -> bool {
    let text = String::from_utf8_lossy(pem);
    text.contains("BEGIN ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key_error(text: &str) -> String {
        key(text.as_bytes(), Path::new("/k")).unwrap_err().to_string()
    }

    #[test]
    fn key_errors_name_the_expected_format() {
        assert_eq!(key_error(""), "/k has no private key: expected PEM with a line -----BEGIN PRIVATE KEY-----");
        let encrypted = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n";
        assert!(key_error(encrypted).contains("without a passphrase"), "{}", key_error(encrypted));
    }

    #[test]
    fn chain_joined_from_files_with_byte_order_marks_is_complete() {
        let one = "\u{feff}-----BEGIN CERTIFICATE-----\r\nAAAA\r\n-----END CERTIFICATE-----";
        assert_eq!(certificates(one.repeat(2).as_bytes(), Path::new("/c")).unwrap().len(), 2);
    }

    #[test]
    fn a_file_without_a_certificate_is_named() {
        let none = certificates(b"hello", Path::new("/c")).unwrap_err().to_string();
        assert!(none.starts_with("/c has no certificate: expected PEM"), "{none}");
        let cut = certificates(b"-----BEGIN CERTIFICATE-----\n!!\n", Path::new("/c")).unwrap_err().to_string();
        assert!(cut.starts_with("/c has no certificate: line 2: "), "{cut}");
    }
}
