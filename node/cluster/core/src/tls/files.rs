//! The paths of the TLS files for one port.

use std::path::PathBuf;

/// The TLS files for one port, as given by etcd's `--cert-file`, `--key-file` and `--trusted-ca-file`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The server certificate and any intermediate certificates, in PEM format.
    pub cert: PathBuf,
    /// The unencrypted private key, in PEM format.
    pub key: PathBuf,
    /// The CAs for client certificates. If set, every client must present a certificate.
    pub trusted_ca: Option<PathBuf>,
}
