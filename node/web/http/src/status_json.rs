//! Renders `/status.json`. The page is public, so it leaves out hidden and protected mounts, the addresses of sources,
//! and all text that may quote an error.

use autoradio_description::StreamDescription;
use autoradio_machine::{Catalog, Mount, MountName, NodeId, hex_id};
use autoradio_placement::{
    ClusterView,
    label::{compare_names, node_label, sorted_labels},
    mounts::visibility::{is_listed, is_protected, is_public},
    nodes::{
        eligibility::{eligibility, is_alive},
        reach::{BlockedPort, find_blocked},
    },
    replication::log_holders::LogHolders,
    status::{
        health::{Health, HealthStatus, public_health, without_majority},
        playing::{Playing, playing},
    },
};
use autoradio_text::Title;
use serde::Serialize;

/// The body of `/status.json`. Field names are stable within an `apiVersion`, but new fields may be added.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Status {
    /// The format version, currently `v1`.
    #[serde(rename = "apiVersion")]
    pub api_version: &'static str,
    /// Cluster-wide health and totals.
    pub cluster: ClusterStatus,
    /// Nodes in order of name.
    pub nodes: Vec<NodeStatus>,
    /// Mounts in order of name.
    pub mounts: Vec<MountStatus>,
}

/// The health and totals of the whole cluster.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ClusterStatus {
    /// `healthy`, `degraded` or `unavailable`.
    pub health: HealthStatus,
    /// Fixed sentences about the current problems.
    pub problems: Vec<String>,
    /// The store's revision.
    pub revision: i64,
    /// The leader's name, if known.
    pub leader: Option<String>,
    /// Whether a majority of voters is reachable.
    pub has_quorum: bool,
    /// The number of voters.
    pub voters: usize,
    /// The number of voters that form a majority.
    pub quorum: usize,
    /// How many more nodes can fail before the majority or any data is lost.
    pub can_lose: usize,
    /// Describes what keeps working, and what does not, if the majority is lost.
    pub without_majority: String,
    /// Total listeners on all nodes that are alive.
    pub listeners: u64,
    /// Total rate sent to listeners by all nodes that are alive, in bits per second.
    pub sent_bits_per_s: u64,
}

/// The status of one node.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NodeStatus {
    /// The node's id in hex.
    pub id: String,
    /// The node's name, or its id if it has no name yet.
    pub name: String,
    /// `leader`, `voter` or `learner`.
    pub role: &'static str,
    /// `ok`, or the reason why the node gets no new listeners.
    pub state: String,
    /// Whether a load report arrived from the node recently.
    pub is_alive: bool,
    /// Milliseconds since the node's last load report, or `null` if none has arrived.
    pub heard_age_ms: Option<u64>,
    /// The node's autoradio version.
    pub version: String,
    /// The node's uptime in seconds.
    pub uptime_s: u64,
    /// The number of listeners on the node.
    pub listeners: u32,
    /// The node's listener limit, or 0 for no limit.
    pub max_clients: u32,
    /// The rate sent to listeners, in bits per second.
    pub sent_bits_per_s: u64,
    /// The node's bandwidth limit in bits per second, or 0 if unknown.
    pub bandwidth_bits_per_s: u64,
    /// The state of the node's local Icecast.
    pub icecast: String,
    /// The nodes that cannot reach this node's peer port.
    pub unreached_by: Vec<String>,
}

/// The status of one mount.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct MountStatus {
    /// The mount's name.
    pub name: String,
    /// `on_air` (frames are arriving), `held` (a source is connected, or listeners are waiting for one) or `silent`.
    pub state: &'static str,
    /// What listeners hear, since when, and why.
    pub playing: Playing,
    /// The node that has the source.
    pub origin: Option<String>,
    /// The epoch of the claim.
    pub epoch: Option<u64>,
    /// Always `null`, because the source's address is not public.
    pub source: Option<String>,
    /// The stream's MIME type.
    pub content_type: Option<String>,
    /// The audio format that the parser detected.
    pub codec: StreamDescription,
    /// Measured bit rate, in bits per second.
    pub bitrate_bits_per_s: u64,
    /// Listeners on all nodes.
    pub listeners: u64,
    /// The current title.
    pub title: Title,
    /// Present if a source was refused recently.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// The nodes that hold the mount's log.
    pub holders: Vec<String>,
    /// Whether the mount is offered to stream directories.
    pub public: bool,
    /// Whether listeners need an account, a signed link or the approval of an authentication URL.
    pub protected: bool,
}

impl MountStatus {
    /// Removes what may name or describe something private.
    pub(crate) fn into_public(mut self, catalog: &Catalog) -> Self {
        self.playing.name.take_if(|name| !MountName::parse(name).is_ok_and(|name| is_listed(catalog, &name)));
        self.refused = self.refused.map(|_| "the last source was rejected".into());
        if self.protected {
            self.title = Title::default();
        }
        self
    }
}

/// Builds the status from a cluster view.
#[must_use]
pub fn status(view: &ClusterView) -> Status {
    let (health, logs, closed) = (public_health(view), LogHolders::of(view), find_blocked(view));
    let mut nodes: Vec<NodeStatus> = view.catalog.members.keys().map(|id| node_status(view, &closed, *id)).collect();
    nodes.sort_by(|a, b| compare_names(&a.name, &b.name).then_with(|| a.id.cmp(&b.id)));
    let alive_nodes = || nodes.iter().filter(|n| n.is_alive);
    let cluster = ClusterStatus {
        health: health.status,
        problems: public_problems(&health, &nodes),
        revision: view.catalog.revision,
        leader: view.leader.map(|id| node_label(view, id)),
        has_quorum: view.quorum,
        voters: view.voters.len(),
        quorum: health.fault_tolerance.quorum,
        can_lose: health.can_lose(),
        without_majority: without_majority(view),
        listeners: alive_nodes().map(|n| u64::from(n.listeners)).sum(),
        sent_bits_per_s: alive_nodes().fold(0, |sum, n| sum.saturating_add(n.sent_bits_per_s)),
    };
    let shown = view.catalog.mounts.iter().filter(|(name, _)| is_listed(&view.catalog, name));
    let mounts = shown.map(|(name, mount)| mount_status(view, &logs, name, mount).into_public(&view.catalog)).collect();
    Status { api_version: "v1", cluster, nodes, mounts }
}

/// The real texts quote URLs, paths and the errors of other programs.
fn public_problems(health: &Health, nodes: &[NodeStatus]) -> Vec<String> {
    let no_majority = (health.status == HealthStatus::Unavailable).then(|| "The cluster has no majority.".to_owned());
    let unreachable = nodes.iter().filter(|node| !node.is_alive).map(|node| format!("{} is unreachable.", node.name));
    let others =
        (!health.messages().is_empty()).then(|| "There are problems; radioctl status describes them.".to_owned());
    no_majority.into_iter().chain(unreachable).chain(others).collect()
}

/// Renders `/status.json`, with a trailing newline.
#[must_use]
pub fn status_json(view: &ClusterView) -> String {
    let mut text = serde_json::to_string_pretty(&status(view)).expect("the status always serializes to JSON");
    text.push('\n');
    text
}

fn node_status(view: &ClusterView, closed: &[BlockedPort], id: NodeId) -> NodeStatus {
    let public = view.catalog.members.get(&id).map(|m| m.public.clone()).unwrap_or_default();
    let report = view.loads.get(&id).cloned().unwrap_or_default();
    let role = match (view.leader == Some(id), view.voters.contains(&id)) {
        (true, _) => "leader",
        (false, true) => "voter",
        (false, false) => "learner",
    };
    NodeStatus {
        id: hex_id(id),
        name: node_label(view, id),
        role,
        state: eligibility(view, id).map_or_else(|reason| reason.to_string(), |()| "ok".to_owned()),
        is_alive: is_alive(view, id),
        heard_age_ms: view.loads.get(&id).map(|h| h.age_ms),
        version: if report.load.version.is_empty() { public.version } else { report.load.version.clone() },
        uptime_s: report.load.uptime_s,
        listeners: report.load.listeners,
        max_clients: public.max_clients,
        sent_bits_per_s: report.load.sent_bytes_per_s.saturating_mul(8),
        bandwidth_bits_per_s: u64::from(public.bwlimit_mbit_per_s) * 1_000_000,
        icecast: match report.load.icecast.as_str() {
            state @ ("" | "off" | "running") => state.into(),
            _ => "not running".into(),
        },
        unreached_by: unreached_by(view, closed, id),
    }
}

/// The names of the nodes that cannot reach the peer port of node `id`.
#[must_use]
pub fn unreached_by(view: &ClusterView, closed: &[BlockedPort], id: NodeId) -> Vec<String> {
    let to = closed.iter().find(|closed| closed.node == id).map_or(&[][..], |closed| &closed.to);
    sorted_labels(view, to.iter().copied())
}

pub(crate) fn mount_status(
    view: &ClusterView,
    logs: &LogHolders<'_>,
    mount: &MountName,
    settings: &Mount,
) -> MountStatus {
    let claim = view.catalog.origins.get(mount);
    let held = || logs.of_mount(mount).iter().copied();
    // Prefer the origin's log, or else the longest one.
    let at_origin = claim.and_then(|c| logs.on(mount, c.origin.node));
    let best = at_origin.or_else(|| held().map(|(_, log)| log).max_by_key(|log| (log.epoch, log.seq)));
    let state = match (claim, best) {
        (Some(_), Some(log)) if log.live => "on_air",
        (None, _) if held().all(|(_, log)| log.listeners == 0) => "silent",
        _ => "held",
    };
    let best = best.filter(|_| state != "silent");
    MountStatus {
        name: mount.to_string(),
        state,
        playing: playing(view, logs, mount, settings),
        origin: claim.map(|c| node_label(view, c.origin.node)),
        epoch: claim.map(|c| c.epoch),
        source: None,
        content_type: claim.map(|claim| logs.content_type(mount, claim).to_owned()),
        codec: best.map(|l| l.codec.clone()).unwrap_or_default(),
        bitrate_bits_per_s: best.map(|l| l.bitrate_bits_per_s).unwrap_or_default(),
        listeners: held().map(|(_, log)| u64::from(log.listeners)).sum(),
        title: best.map(|l| l.title.clone()).unwrap_or_default(),
        refused: view.refused(mount).cloned(),
        holders: sorted_labels(view, held().map(|(id, _)| id)),
        public: is_public(&view.catalog, mount),
        protected: is_protected(&view.catalog, mount),
    }
}

#[cfg(test)]
mod tests;
