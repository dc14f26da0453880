//! Tracks which extra ports this node has open.

use std::{collections::BTreeSet, net::SocketAddr};

use autoradio_runtime::watched::WatchExt;
use tokio::sync::watch;

/// The addresses at which the node serves an extra port. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct OpenPorts(watch::Sender<BTreeSet<SocketAddr>>);

/// Guard that lists an address as open until it is dropped.
pub(crate) struct OpenPort {
    all: OpenPorts,
    address: SocketAddr,
}

impl OpenPorts {
    pub(crate) fn add(&self, address: SocketAddr) -> OpenPort {
        self.0.send_if_modified(|all| all.insert(address));
        OpenPort { all: self.clone(), address }
    }

    /// The ports that are open on at least one address, in ascending order.
    #[must_use]
    pub fn ports(&self) -> Vec<u16> {
        Vec::from_iter(self.0.with_value(|all| all.iter().map(SocketAddr::port).collect::<BTreeSet<_>>()))
    }
}

impl Drop for OpenPort {
    fn drop(&mut self) {
        self.all.0.send_if_modified(|all| all.remove(&self.address));
    }
}
