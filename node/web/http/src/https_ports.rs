//! Tracks whether this node's HTTPS ports are open.

use std::{collections::BTreeMap, net::SocketAddr};

use autoradio_runtime::watched::WatchExt;
use tokio::sync::watch;

/// For each HTTPS listen address, the bound port or the reason why binding failed. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct HttpsPorts(watch::Sender<BTreeMap<SocketAddr, Result<u16, String>>>);

impl HttpsPorts {
    /// Records the state of an address. Returns whether it changed.
    pub(crate) fn set(&self, address: SocketAddr, state: Result<u16, String>) -> bool {
        self.0.send_if_modified(|all| all.insert(address, state.clone()) != Some(state))
    }

    /// The first open HTTPS port, if any.
    #[must_use]
    pub fn open(&self) -> Option<u16> {
        self.0.value().into_values().find_map(Result::ok)
    }

    /// The error of the first address that could not be bound, if any.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        self.0.value().into_values().find_map(Result::err)
    }
}
