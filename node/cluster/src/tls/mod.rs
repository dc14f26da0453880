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

pub use certificate::{Facts, facts};
pub use error::TlsError;
pub use file_watching_server::{Follower, LiveServer};
pub use files::TlsFiles;
pub use handshake::{Refused, accept};
pub use peer::{PeerAddress, PeerCommonName};
pub use provider::{install_provider, provider};
pub use public::{Certified, PublicCertificate};
pub use server::for_clients;
