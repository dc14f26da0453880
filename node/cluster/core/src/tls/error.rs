//! Errors in the TLS files that an operator provides.

use std::path::PathBuf;

/// Why a certificate, key or CA file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file is missing or unreadable.
    #[error("{path} cannot be read: {source}")]
    Unreadable {
        /// The file's path.
        path: PathBuf,
        /// The IO error.
        source: std::io::Error,
    },
    /// A file does not have the expected content.
    #[error("{path} has no {wanted}: {reason}")]
    InvalidContent {
        /// The file's path.
        path: PathBuf,
        /// The expected content, such as "private key".
        wanted: &'static str,
        /// What is wrong with the content.
        reason: String,
    },
    /// The certificate and key do not match, or use an unsupported algorithm.
    #[error("certificate {cert} and key {key} cannot be used: {reason}")]
    InvalidKeyPair {
        /// The certificate's file.
        cert: PathBuf,
        /// The key's file.
        key: PathBuf,
        /// Why the certificate and key were rejected.
        reason: String,
    },
}
