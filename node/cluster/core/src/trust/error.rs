//! The error type for keys and certificates.

use std::path::PathBuf;

/// A problem with a key, a certificate or the file that holds it.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    /// A file cannot be read or written.
    #[error("{path}: {source}; keys and certificates are kept in the data folder, which this user must own")]
    File {
        /// The file's path.
        path: PathBuf,
        /// The IO error.
        source: std::io::Error,
    },
    /// A file cannot be parsed.
    #[error("{path}: {reason}; restore the file from a copy, or remove the node and let it join again")]
    Damaged {
        /// The file's path.
        path: PathBuf,
        /// The parse error.
        reason: String,
    },
    /// The certificate belongs to another node, because files from two nodes' data folders were mixed.
    #[error(
        "{path} is the certificate of {found}, but this node is {own}; do not mix files from different nodes' data folders"
    )]
    WrongNode {
        /// The file's path.
        path: PathBuf,
        /// The node that the certificate names.
        found: String,
        /// This node's name.
        own: String,
    },
    /// A cryptographic operation failed.
    #[error("{what}: {reason}")]
    Crypto {
        /// The operation.
        what: &'static str,
        /// Why it failed.
        reason: String,
    },
    /// The system's random number generator failed.
    #[error("cannot get random numbers from the system: {0}")]
    Random(String),
}

impl TrustError {
    pub(crate) fn crypto(what: &'static str) -> impl FnOnce(rcgen::Error) -> Self {
        move |error| Self::Crypto { what, reason: error.to_string() }
    }
}
