//! The systemd unit `autoradio-node.socket`, which binds the ports below 1024 for the unprivileged service.

use std::net::SocketAddr;

use crate::inherited;

/// The unit's ports. systemd binds either all of them or none.
pub const PORTS: [u16; 3] = [53, 80, 443];

/// The unit's `FileDescriptorName=`.
const NAME: &str = "ports";

/// Returns the addresses of the sockets inherited from the unit, without duplicates.
#[must_use]
pub fn addresses() -> Vec<SocketAddr> {
    let mut all = inherited::addresses(NAME);
    all.sort();
    all.dedup();
    all
}

/// Whether this process runs as the systemd service, whose unit sets `AUTORADIO_SOCKET_UNIT`.
#[must_use]
pub fn is_expected() -> bool {
    std::env::var_os("AUTORADIO_SOCKET_UNIT").is_some()
}

/// Whether this process runs as the systemd service but inherited no sockets.
#[must_use]
pub fn has_failed() -> bool {
    is_expected() && addresses().is_empty()
}
