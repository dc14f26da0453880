//! The connections on which this node receives audio from other nodes. [`audio_budget`] decides how many there are.
//! Video never shares a connection with audio, whose frames would wait behind its frames.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use autoradio_cluster::peer::{Client, PeerError, Peers};
use autoradio_machine::NodeId;
use autoradio_placement::{ClusterView, nodes::link, replication::audio_budget};
use tracing_mutex::stdsync::Mutex;

/// The pool of audio connections, by peer. A connection closes when its last stream ends. Clones share the pool.
#[derive(Clone, Debug, Default)]
pub struct AudioConnections(Arc<Mutex<Pool>>);

#[derive(Default)]
struct Pool {
    used: BTreeMap<(NodeId, Traffic), Vec<Weak<Connection>>>,
    /// Open connections without a stream.
    spares: BTreeMap<NodeId, Client>,
}

impl std::fmt::Debug for Pool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pool").field("used", &self.used).finish_non_exhaustive()
    }
}

/// The kind of streams that a connection carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Traffic {
    Audio,
    /// One video mount, unless the peer has reached the limit on connections.
    Video,
}

struct Connection {
    client: Client,
    bits_per_s: AtomicU64,
    /// Set when the connection has failed or stalled. A retired connection gets no new streams.
    is_retired: AtomicBool,
}

/// Guard for the bandwidth that one stream uses on a connection.
pub(crate) struct ConnectionShare {
    node: NodeId,
    traffic: Traffic,
    connection: Arc<Connection>,
    bits_per_s: u64,
}

/// The bit rate that one connection from `node` may carry. It depends on the packet loss from `node` to this node, as
/// measured by `node`. Video has no budget to share, so each mount gets a new connection.
fn budget(view: &ClusterView, node: NodeId, traffic: Traffic) -> u64 {
    if traffic == Traffic::Video {
        return 0;
    }
    let loss_ppm = link::reported(view, node, view.me).map_or(0, |link| link.loss_ppm);
    audio_budget::budget_bits_per_s(link::round_trip(view, node), loss_ppm)
}

fn loads(connections: &[Arc<Connection>]) -> Vec<u64> {
    connections.iter().map(|connection| connection.bits_per_s.load(Ordering::Relaxed)).collect()
}

impl AudioConnections {
    fn with_pool<R>(&self, f: impl FnOnce(&mut Pool) -> R) -> R {
        f(&mut self.0.lock().expect("the connection pool lock is not poisoned"))
    }

    fn usable(&self, node: NodeId, traffic: Traffic) -> Vec<Arc<Connection>> {
        let mut usable = self.with_pool(|pool| {
            pool.used.get(&(node, traffic)).into_iter().flatten().filter_map(Weak::upgrade).collect::<Vec<_>>()
        });
        usable.retain(|connection| !connection.is_retired.load(Ordering::Relaxed));
        usable
    }

    /// A client on an open connection to `node`. Uses the spare connection if there is one, or else the least loaded
    /// connection.
    pub(crate) fn open_client(&self, node: NodeId) -> Option<Client> {
        let least_loaded =
            || self.usable(node, Traffic::Audio).into_iter().min_by_key(|it| it.bits_per_s.load(Ordering::Relaxed));
        self.with_pool(|pool| pool.spares.get(&node).cloned()).or_else(|| Some(least_loaded()?.client.clone()))
    }

    /// Keeps one spare connection to each of `nodes` and drops all other spares. A new connection opens on its first
    /// request.
    pub(crate) fn spares(&self, peers: &Peers, nodes: &[NodeId]) -> BTreeMap<NodeId, Client> {
        let new: Vec<_> =
            nodes.iter().filter_map(|node| Some((*node, peers.new_audio_connection(*node).ok()?))).collect();
        self.with_pool(|pool| {
            pool.spares = new.into_iter().map(|(node, new)| (node, pool.spares.remove(&node).unwrap_or(new))).collect();
            pool.spares.clone()
        })
    }

    pub(crate) fn take_spare(&self, node: NodeId) -> Option<Client> {
        self.with_pool(|pool| pool.spares.remove(&node))
    }

    /// Reserves bandwidth for a stream from `node`. Opens a new connection if the existing ones are full.
    pub(crate) fn reserve(
        &self,
        peers: &Peers,
        view: &ClusterView,
        node: NodeId,
        traffic: Traffic,
        bits_per_s: u64,
    ) -> Result<ConnectionShare, PeerError> {
        let mut usable = self.usable(node, traffic);
        let connection = match audio_budget::place(&loads(&usable), bits_per_s, budget(view, node, traffic)) {
            Some(index) => usable.swap_remove(index),
            None => {
                let client = match traffic {
                    Traffic::Audio => self.take_spare(node).map_or_else(|| peers.new_audio_connection(node), Ok)?,
                    Traffic::Video => peers.new_video_connection(node)?,
                };
                let new =
                    Arc::new(Connection { client, bits_per_s: AtomicU64::new(0), is_retired: AtomicBool::new(false) });
                self.with_pool(|pool| {
                    pool.used.retain(|_, connections| connections.iter().any(|it| it.strong_count() > 0));
                    pool.used.insert((node, traffic), usable.iter().chain([&new]).map(Arc::downgrade).collect());
                });
                new
            }
        };
        connection.bits_per_s.fetch_add(bits_per_s, Ordering::Relaxed);
        Ok(ConnectionShare { node, traffic, connection, bits_per_s })
    }

    /// Updates a stream's bit rate. Returns whether the stream should move to another connection.
    pub(crate) fn should_move(&self, view: &ClusterView, share: &mut ConnectionShare, bits_per_s: u64) -> bool {
        let load = &share.connection.bits_per_s;
        load.fetch_add(bits_per_s, Ordering::Relaxed);
        load.fetch_sub(std::mem::replace(&mut share.bits_per_s, bits_per_s), Ordering::Relaxed);
        let (load, budget) = (load.load(Ordering::Relaxed), budget(view, share.node, share.traffic));
        load > budget
            && audio_budget::should_move(&loads(&self.usable(share.node, share.traffic)), load, bits_per_s, budget)
    }
}

impl ConnectionShare {
    pub(crate) fn traffic(&self) -> Traffic {
        self.traffic
    }

    pub(crate) fn client(&self) -> Client {
        self.connection.client.clone()
    }

    /// Stops new streams from using the connection. Existing streams continue.
    pub(crate) fn retire(&self) {
        self.connection.is_retired.store(true, Ordering::Relaxed);
    }
}

impl Drop for ConnectionShare {
    fn drop(&mut self) {
        self.connection.bits_per_s.fetch_sub(self.bits_per_s, Ordering::Relaxed);
    }
}
