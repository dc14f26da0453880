//! The addresses that are newer than the member list: this node's own, and those at which it has found other nodes.

use std::collections::BTreeMap;

use autoradio_machine::{NodeId, PublicFace};
use tokio::sync::watch;
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use super::{PeerUrl, Peers};
use crate::trust::PeerName;

/// The values that a node publishes about itself in the member list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberEntry {
    /// The node's name.
    pub name: String,
    /// The URLs at which other nodes reach this node.
    pub peer_urls: Vec<String>,
    /// The URLs at which etcd clients reach this node.
    pub client_urls: Vec<String>,
    /// The addresses for listeners, and the node's capacity.
    pub public: PublicFace,
}

#[derive(Default)]
pub(super) struct Addresses {
    own: watch::Sender<MemberEntry>,
    others: Mutex<Others>,
}

#[derive(Default)]
struct Others {
    moved: BTreeMap<NodeId, String>,
    given: Vec<String>,
}

impl Peers {
    fn others(&self) -> MutexGuard<'_, Others> {
        self.addresses().others.lock().expect("the address lock is not poisoned")
    }

    /// What this node publishes about itself.
    #[must_use]
    pub fn own_entry(&self) -> &watch::Sender<MemberEntry> {
        &self.addresses().own
    }

    /// The peer URLs at which nodes were found. They replace the stored ones for all connections.
    #[must_use]
    pub fn moved(&self) -> BTreeMap<NodeId, String> {
        self.others().moved.clone()
    }

    pub(super) fn moved_url(&self, node: NodeId) -> Option<String> {
        self.others().moved.get(&node).cloned()
    }

    pub(crate) fn set_moved(&self, node: NodeId, url: String) {
        self.others().moved.insert(node, url);
    }

    pub(crate) fn retain_moved(&self, keep: impl Fn(NodeId, &String) -> bool) {
        self.others().moved.retain(|node, url| keep(*node, url));
    }

    /// The addresses that an administrator has named.
    pub(crate) fn given_addresses(&self) -> Vec<String> {
        self.others().given.clone()
    }

    pub(crate) fn set_given_addresses(&self, addresses: Vec<String>) {
        self.others().given = addresses;
    }

    /// Whether the server at `url` has the certificate of `node`.
    pub(crate) async fn is_at(&self, node: NodeId, url: &str) -> bool {
        let expected = PeerName { cluster_id: self.cluster_id(), node_id: node };
        let (Some(config), Ok(url)) = (self.keyring().client_config(expected), url.parse::<PeerUrl>()) else {
            return false;
        };
        url.connect_tls(config).await.is_ok()
    }
}
