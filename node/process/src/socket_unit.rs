//! `autoradio-node.socket`, which opens the ports below 1024 for a service that may not.

use std::net::SocketAddr;

use crate::inherited;

/// Its ports: it opens all of them, or none.
pub const PORTS: [u16; 3] = [53, 80, 443];

/// Its `FileDescriptorName=`.
const NAME: &str = "ports";

/// What it listens at for this process, each address once.
#[must_use]
pub fn addresses() -> Vec<SocketAddr> {
    let mut all = inherited::addresses(NAME);
    all.sort();
    all.dedup();
    all
}

/// Whether this process is the service, whose unit says so.
#[must_use]
pub fn is_expected() -> bool {
    std::env::var_os("AUTORADIO_SOCKET_UNIT").is_some()
}

/// Whether this process is the service, and got no ports.
#[must_use]
pub fn has_failed() -> bool {
    is_expected() && addresses().is_empty()
}
