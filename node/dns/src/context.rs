//! What the name server needs of the node.

use std::{net::SocketAddr, sync::Arc};

use autoradio_policy::ClusterView;
use tokio::sync::watch;

use crate::Metrics;

/// What the name server needs of the node. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Context {
    /// The cluster as this node sees it: its domain, and who is fit to be named.
    pub view: watch::Receiver<Arc<ClusterView>>,
    /// Where it is asked, over UDP and TCP; empty for nowhere.
    pub listen: Vec<SocketAddr>,
    /// Connections over TCP at a time, of all addresses together.
    pub connections: usize,
    /// Answers a second over UDP for each network of clients; 0 for no limit.
    pub rate_limit_per_s: u32,
    /// What it counts.
    pub metrics: Metrics,
}
