//! The inputs of the DNS server.

use std::{net::SocketAddr, sync::Arc};

use autoradio_placement::ClusterView;
use tokio::sync::watch;

use crate::Metrics;

/// The configuration and shared state of the DNS server. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Context {
    /// This node's view of the cluster, which has the domain and the healthy nodes.
    pub view: watch::Receiver<Arc<ClusterView>>,
    /// The addresses to listen on, over UDP and TCP. Empty disables DNS.
    pub listen: watch::Receiver<Vec<SocketAddr>>,
    /// The number of file descriptors for TCP connections, across all addresses.
    pub connections: usize,
    /// Maximum UDP responses per second to each client network; 0 for no limit.
    pub rate_limit_per_s: u32,
    /// The server's counters and status.
    pub metrics: Metrics,
}
