//! TLS by rustls, with ring as its only provider: files in, configurations out, read again when the files change.
//!
//! Used by the clients' port and the front; what is not about one port is here once.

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
