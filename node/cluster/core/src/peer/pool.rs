//! Pooled connections to the other nodes.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};

use autoradio_machine::{Catalog, ClusterId, NodeId};
use autoradio_placement::nodes::link::{self, Link};
use autoradio_proto::peer::peer_client::PeerClient;
use autoradio_runtime::watched::WatchExt;
use autoradio_store::Identity;
use autoradio_text::InvalidValue;
use tokio::sync::watch;
use tonic::{service::interceptor::InterceptedService, transport::Channel};
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use super::{Envelope, MESSAGE_MAX_BYTES, PeerUrl, Reachability, addresses::Addresses, call_stream::CallStreamSlot};
use crate::trust::{Keyring, PeerName, TlsMode};

/// Round trips allowed for a write or a linearizable read: one to the leader, one for the append already in flight, one
/// for the request's own append, and one for a lost packet.
const CONSENSUS_ROUND_TRIPS: u32 = 4;

/// A client of another node's peer service.
pub type Client = PeerClient<InterceptedService<Channel, Envelope>>;

/// Selects one of the two pooled connections to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lane {
    /// Small, latency-sensitive messages: heartbeats, votes, proposals, keep-alives, load reports and short tails.
    Control,
    /// Large or long transfers, such as snapshot chunks. A full window here must not delay a heartbeat.
    Data,
}

/// Pooled connections to the peer URL of every other member, opened on first use. Cheap to clone.
#[derive(Clone)]
pub struct Peers {
    inner: Arc<Inner>,
}

struct Inner {
    me: Identity,
    keyring: Keyring,
    /// The peer URLs to use until the catalog has been replicated to this node.
    initial_urls: BTreeMap<NodeId, String>,
    catalog: watch::Receiver<Catalog>,
    lanes: Mutex<BTreeMap<NodeId, Arc<Lanes>>>,
    reachability: Reachability,
    addresses: Addresses,
    /// Whether a member has reported that this node was removed.
    removed: watch::Sender<bool>,
}

/// The two connections to one node, and the call stream on the control connection.
pub(crate) struct Lanes {
    url: String,
    at: PeerUrl,
    /// The TLS mode when the channels were created. They are replaced when the mode changes.
    wire: TlsMode,
    pub(crate) control: Channel,
    data: Channel,
    pub(crate) call_stream: CallStreamSlot,
}

/// Why no client can be created for a node.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// The node is not in the catalog.
    #[error("{0:x} is not a member of this cluster")]
    Unknown(NodeId),
    /// The node's peer URL is invalid.
    #[error("{node:x} has an unusable peer URL {url:?}: {reason}")]
    Url {
        /// The node's id.
        node: NodeId,
        /// The invalid URL.
        url: String,
        /// What is wrong with the URL.
        reason: InvalidValue,
    },
}

impl Peers {
    /// Creates the pool of the node `me`. It uses the URLs in `initial_urls` until `catalog` has members.
    #[must_use]
    pub fn new(
        me: Identity,
        keyring: Keyring,
        initial_urls: BTreeMap<NodeId, String>,
        catalog: watch::Receiver<Catalog>,
    ) -> Self {
        let (lanes, reachability, removed) = (Mutex::default(), Reachability::default(), watch::Sender::new(false));
        let addresses = Addresses::default();
        Self { inner: Arc::new(Inner { me, keyring, initial_urls, catalog, lanes, reachability, addresses, removed }) }
    }

    pub(super) fn addresses(&self) -> &Addresses {
        &self.inner.addresses
    }

    pub(super) fn cluster_id(&self) -> ClusterId {
        self.inner.me.cluster_id
    }

    /// This node's certificates and keys.
    #[must_use]
    pub fn keyring(&self) -> &Keyring {
        &self.inner.keyring
    }

    /// Which other nodes this node can reach.
    #[must_use]
    pub fn reachability(&self) -> &Reachability {
        &self.inner.reachability
    }

    /// The round-trip time to `node`. Stalls and CPU load do not affect this estimate. It is zero until the first
    /// connection to that node.
    #[must_use]
    pub fn round_trip(&self, node: NodeId) -> Duration {
        self.inner.reachability.meters.round_trip(node)
    }

    /// The round-trip time to the most distant peer.
    #[must_use]
    pub fn longest_round_trip(&self) -> Duration {
        self.inner.reachability.meters.longest_round_trip()
    }

    /// The timeout for one request to `node`: the LAN timeout `base`, extended for the round trip to that node.
    #[must_use]
    pub fn request_timeout(&self, node: NodeId, base: Duration) -> Duration {
        link::timeout(base, self.round_trip(node), link::REQUEST_ROUND_TRIPS)
    }

    /// The timeout for a write or a linearizable read: the LAN timeout `base`, extended for the round trips to the
    /// leader and to a majority.
    #[must_use]
    pub fn consensus_timeout(&self, base: Duration) -> Duration {
        link::timeout(base, self.longest_round_trip(), CONSENSUS_ROUND_TRIPS)
    }

    /// The links to the peers, for the load report.
    #[must_use]
    pub fn links(&self) -> BTreeMap<NodeId, Link> {
        self.inner.reachability.meters.links()
    }

    /// The peer URL of each member but this node.
    #[must_use]
    pub fn urls(&self) -> BTreeMap<NodeId, String> {
        let members = self.inner.catalog.value().members;
        let mut urls: BTreeMap<NodeId, String> = if members.is_empty() {
            self.inner.initial_urls.clone()
        } else {
            members.values().filter_map(|member| Some((member.id, member.peer_urls.first()?.clone()))).collect()
        };
        urls.remove(&self.inner.me.node_id);
        urls
    }

    /// The peer URL of `node`, if it is another member.
    fn url(&self, node: NodeId) -> Option<String> {
        if node == self.inner.me.node_id {
            return None;
        }
        let catalog = self.inner.catalog.value();
        if catalog.members.is_empty() {
            return self.inner.initial_urls.get(&node).cloned();
        }
        catalog.members.get(&node)?.peer_urls.first().cloned()
    }

    /// A client for `node` on the data connection. It connects lazily, so connection errors surface in the request.
    ///
    /// # Errors
    /// Fails if the node is not a member or its peer URL is invalid.
    pub fn client(&self, node: NodeId) -> Result<Client, PeerError> {
        self.client_on(node, Lane::Data)
    }

    /// A client for `node` on the connection that `lane` selects.
    pub fn client_on(&self, node: NodeId, lane: Lane) -> Result<Client, PeerError> {
        let lanes = self.lanes(node)?;
        let channel = if lane == Lane::Control { &lanes.control } else { &lanes.data };
        Ok(self.client_over(channel.clone(), node))
    }

    /// A client for `node` on a TCP connection of its own. The first call opens the connection. It closes when the last clone
    /// of the client is dropped and its calls have ended.
    pub fn new_audio_connection(&self, node: NodeId) -> Result<Client, PeerError> {
        Ok(self.new_connection(node, &self.lanes(node)?.at))
    }

    /// Like [`Peers::new_audio_connection`], with a flow control window that suits video.
    pub fn new_video_connection(&self, node: NodeId) -> Result<Client, PeerError> {
        Ok(self.new_connection(node, &self.lanes(node)?.at.for_video()))
    }

    fn new_connection(&self, node: NodeId, at: &PeerUrl) -> Client {
        let expected = PeerName { cluster_id: self.inner.me.cluster_id, node_id: node };
        self.client_over(at.channel(&self.inner.keyring, expected, &self.inner.reachability), node)
    }

    pub(crate) fn client_over(&self, channel: Channel, node: NodeId) -> Client {
        let client = PeerClient::with_interceptor(channel, Envelope::new(&self.inner.me, node));
        client.max_decoding_message_size(MESSAGE_MAX_BYTES).max_encoding_message_size(MESSAGE_MAX_BYTES)
    }

    /// A client for `node` on the data connection, at `url` instead of the URL in the catalog.
    pub fn client_at(&self, node: NodeId, url: &str) -> Result<Client, PeerError> {
        Ok(self.client_over(self.lanes_at(node, url)?.data.clone(), node))
    }

    pub(crate) fn lanes(&self, node: NodeId) -> Result<Arc<Lanes>, PeerError> {
        let listed = self.url(node);
        // A joining node has no catalog yet. Fall back to the URL of the existing connection, which Raft took from its
        // membership.
        let known = || self.lock().get(&node).map(|lanes| lanes.url.clone());
        let url = listed.or_else(known).ok_or(PeerError::Unknown(node))?;
        self.lanes_at(node, &url)
    }

    pub(crate) fn lanes_at(&self, node: NodeId, url: &str) -> Result<Arc<Lanes>, PeerError> {
        let moved = self.moved_url(node);
        let url = moved.as_deref().unwrap_or(url);
        let mut pool = self.lock();
        let wire = self.inner.keyring.tls_mode();
        if let Some(lanes) = pool.get(&node).filter(|lanes| lanes.url == url && lanes.wire == wire) {
            return Ok(lanes.clone());
        }
        let unusable = |reason| PeerError::Url { node, url: url.into(), reason };
        let at: PeerUrl = url.parse().map_err(unusable)?;
        let expected = PeerName { cluster_id: self.inner.me.cluster_id, node_id: node };
        let (keyring, reachability) = (&self.inner.keyring, &self.inner.reachability);
        let (control, data) =
            (at.control_channel(keyring, expected, reachability), at.channel(keyring, expected, reachability));
        let lanes =
            Arc::new(Lanes { url: url.into(), at, wire, control, data, call_stream: CallStreamSlot::default() });
        pool.insert(node, lanes.clone());
        Ok(lanes)
    }

    /// Whether a connection from `ip` may use plaintext, in a cluster that does not require TLS yet.
    ///
    /// That is so for the members that have no certificate. An upgraded cluster has accepted any address so far, and a
    /// member may connect from one that is not in its URL. So it goes on until its running members have certificates.
    pub(crate) async fn admits_plaintext(&self, ip: IpAddr) -> bool {
        let is_plain = self.inner.keyring.tls_mode() == TlsMode::Plain;
        let mut urls = self.urls();
        urls.retain(|_, url| is_plain || url.starts_with("http://"));
        let is_new = !self.inner.initial_urls.is_empty();
        if !is_new && !urls.is_empty() && (is_plain || urls.keys().any(|node| self.inner.reachability.responds(*node)))
        {
            return true;
        }
        let checks = urls.iter().filter_map(|(node, url)| self.lanes_at(*node, url).ok());
        let checks = Vec::from_iter(checks.map(|lanes| async move { lanes.at.has_address(ip).await }));
        futures_util::future::join_all(checks).await.contains(&true)
    }

    /// Records that a member has reported this node as removed.
    pub(crate) fn mark_removed(&self) {
        self.inner.removed.send_if_modified(|removed| !std::mem::replace(removed, true));
    }

    /// Becomes true when a member reports that this node was removed from the cluster.
    #[must_use]
    pub fn watch_removed(&self) -> watch::Receiver<bool> {
        self.inner.removed.subscribe()
    }

    /// Drops the connections to nodes that are no longer members. Requests in flight can finish.
    pub fn retain_members(&self) {
        let members = self.inner.catalog.value().members;
        if !members.is_empty() {
            self.lock().retain(|node, _| members.contains_key(node));
            self.inner.reachability.retain(|node| members.contains_key(&node));
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Arc<Lanes>>> {
        self.inner.lanes.lock().expect("the pool lock is not poisoned")
    }
}
