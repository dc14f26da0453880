//! Whether this node's ports for HTTPS are open.

use std::{collections::BTreeMap, net::SocketAddr};

use autoradio_watched::Watched;
use tokio::sync::watch;

/// For each address that was tried: its port, or why it is closed. Clones are one.
#[derive(Clone, Debug, Default)]
pub struct HttpsPorts(watch::Sender<BTreeMap<SocketAddr, Result<u16, String>>>);

impl HttpsPorts {
    /// Whether that is news.
    pub(crate) fn set(&self, address: SocketAddr, state: Result<u16, String>) -> bool {
        self.0.send_if_modified(|all| all.insert(address, state.clone()) != Some(state))
    }

    /// One that is open.
    #[must_use]
    pub fn open(&self) -> Option<u16> {
        self.0.value().into_values().find_map(Result::ok)
    }

    /// Why one is closed.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        self.0.value().into_values().find_map(Result::err)
    }
}
