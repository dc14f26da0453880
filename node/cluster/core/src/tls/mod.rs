//! Builds rustls server configurations from files, and reloads them when the files change. ring is the only crypto
//! provider.
//!
//! The client port and the HTTP server share this code.

mod certificate;
mod error;
mod file_contents;
mod file_watching_server;
mod files;
mod handshake;
mod peer;
mod pem;
mod provider;
mod public;
mod server;
mod tickets;

pub use certificate::{CertificateInfo, certificate_info};
pub use error::TlsError;
pub use file_watching_server::{ReloadableTls, TlsFileWatcher};
pub use files::TlsFiles;
pub use handshake::{HandshakeError, accept};
pub use peer::{PeerAddress, PeerCommonName};
pub use provider::{install_provider, provider};
pub use public::{CertificateBundle, PublicCertificate};
pub use server::mutual_tls_config;
