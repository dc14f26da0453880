//! An immutable snapshot of the cluster, which is the input of every decision.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use autoradio_description::StreamDescription;
use autoradio_machine::{Catalog, MountName, NodeId};
use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use crate::{
    failover::{claims::ClaimReports, transcode::TranscoderLoad},
    nodes::{
        eligibility::alive_loads,
        link::Link,
        reach::{ConnectFailure, ReachabilityReport},
        restart::RestartLoad,
    },
    replication::lag::LogPosition,
    reports::{history::HistoryLoad, ledger::Ledger, listener_keys::ListenerKeys, silence::Silence, song::Song},
    settings::ClusterSettings,
    status::{https::HttpsLoad, playing::ChangeTimes, rejected_sources::RejectedSource},
};

/// Mounts, members, origins and loads at one moment, as this node sees them.
#[derive(Clone, Debug, Default)]
pub struct ClusterView {
    /// This node.
    pub me: NodeId,
    /// The mounts, members and claims in the store.
    pub catalog: Catalog,
    /// The cluster-wide settings in force on this node.
    pub settings: Arc<ClusterSettings>,
    /// The Raft leader, if known.
    pub leader: Option<NodeId>,
    /// The Raft voters.
    pub voters: Vec<NodeId>,
    /// The voter sets that must each have a majority. There are several during a change of voters. Empty means the
    /// single set `voters`.
    pub voter_sets: Vec<Vec<NodeId>>,
    /// Whether a majority of voters is reachable. A follower infers this from having a live leader.
    pub quorum: bool,
    /// Each node's latest load report. Nodes that have never reported are absent.
    pub loads: BTreeMap<NodeId, LoadReport>,
    /// Each node's latest list of unreachable peers, including this node's.
    pub reachability: BTreeMap<NodeId, ReachabilityReport>,
}

impl ClusterView {
    /// The cluster time of this node's last report.
    pub(crate) fn now_ms(&self) -> Option<u64> {
        let own = &self.loads.get(&self.me)?.load;
        Some(own.cluster_time.map_or(own.clock_ms, |time| time.now_ms))
    }

    /// A node's log of a mount, as of that node's last report.
    #[must_use]
    pub fn log(&self, node: NodeId, mount: &MountName) -> Option<&MountLoad> {
        self.loads.get(&node)?.load.mounts.get(mount)
    }

    /// Each node's log of a mount, as of that node's last report, in id order. Includes unreachable nodes.
    pub(crate) fn logs(&self, mount: &MountName) -> impl Iterator<Item = (NodeId, &MountLoad)> {
        self.loads.iter().filter_map(|(node, report)| Some((*node, report.load.mounts.get(mount)?)))
    }

    /// The description of a mount's format, from the newest log that has one.
    #[must_use]
    pub fn codec(&self, mount: &MountName) -> Option<&StreamDescription> {
        let logs = self.logs(mount).map(|(_, log)| log);
        logs.filter(|log| !log.codec.is_empty()).max_by_key(|log| log.position()).map(|log| &log.codec)
    }

    /// Why the mount's last source was refused, if that happened recently.
    #[must_use]
    pub fn refused(&self, mount: &MountName) -> Option<&String> {
        alive_loads(self).find_map(|(_, load)| load.refused.get(mount))
    }

    /// The size of the tracks and episodes in the bin.
    #[must_use]
    pub fn bin_bytes(&self) -> u64 {
        self.loads.get(&self.me).map_or(0, |own| own.load.bin_bytes)
    }

    /// Whether the source that holds the mount's claim has been silent or frozen for longer than the mount allows.
    #[must_use]
    pub fn has_silent_source(&self, mount: &MountName) -> bool {
        let claim = self.catalog.origins.get(mount).filter(|claim| !claim.origin.is_stand_in());
        claim.and_then(|claim| self.loads.get(&claim.origin.node)).is_some_and(|it| it.load.dead_air.contains(mount))
    }

    /// The voter sets that must each have a majority.
    pub fn voters_by_set(&self) -> impl Iterator<Item = &[NodeId]> {
        let one = self.voter_sets.is_empty().then_some(self.voters.as_slice());
        one.into_iter().chain(self.voter_sets.iter().map(Vec::as_slice))
    }
}

/// A node's load and the age of that information.
#[derive(Clone, Debug, Default)]
pub struct LoadReport {
    /// The time since the report arrived, in milliseconds; 0 for this node's own report.
    pub age_ms: u64,
    /// The reported load.
    pub load: Arc<Load>,
}

impl LoadReport {
    /// The report's age as seen from the node `me`, minus the delay that the network link may add. The result can be
    /// compared with LAN timeouts.
    #[must_use]
    pub fn net_age_ms(&self, me: NodeId) -> u64 {
        self.age_ms.saturating_sub(self.load.links.get(&me).map_or(0, Link::grace_ms))
    }

    /// Whether [`LoadReport::net_age_ms`] is below `limit_ms`. This runs for each node in each DNS query, so it looks
    /// up the link only if needed.
    #[must_use]
    pub fn is_within(&self, limit_ms: u64, me: NodeId) -> bool {
        self.age_ms < limit_ms || self.net_age_ms(me) < limit_ms
    }
}

/// The state that a node reports to its peers every second. It never goes through the Raft log.
///
/// Nodes of different releases exchange it, so fields may be added but never renamed. Unknown fields are ignored, and
/// missing fields have their defaults.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Load {
    /// Increases by one with each report, and restarts at 1 with the process.
    pub sequence: u64,
    /// Program version.
    pub version: String,
    /// The commit that the program was built from. Empty if unknown.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub commit: String,
    /// How long the process has run, in seconds.
    pub uptime_s: u64,
    /// When the node started, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_ms: Option<u64>,
    /// The number of connected listeners.
    pub listeners: u32,
    /// The bytes per second sent in the last few seconds: the network device's rate or the rate to listeners, whichever
    /// is higher.
    pub sent_bytes_per_s: u64,
    /// The bandwidth that the node's listeners and replication need (see [`crate::nodes::bandwidth`]).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed_bytes_per_s: Option<u64>,
    /// Whether the node's `--bwlimit` is an estimate.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub bwlimit_is_guess: bool,
    /// Applied log index.
    pub applied_index: u64,
    /// The state of the local Icecast: `off`, `running`, or the reason why it is not running.
    pub icecast: String,
    /// The state of the DNS server: `serving`, `idle`, `off`, or an error.
    pub dns: String,
    /// The state of the node's HTTPS server.
    pub https: HttpsLoad,
    /// The state of the node's listener history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub history: Option<HistoryLoad>,
    /// For each kind of file that the node knows of, such as `recordings`, the copies of its own files.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, crate::status::data_copies::FileCopies>,
    /// Whether the node is ready for listeners: its HTTP ports are bound, it has caught up, and it is not stopping.
    pub ready: bool,
    /// Whether the node lacks log entries that it should have by now, such as after a rollback of its disk.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_behind: bool,
    /// Whether the node does not vote, because its disk was rolled back.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_rolled_back: bool,
    /// What keeps the node from restarting.
    #[serde(skip_serializing_if = "RestartLoad::is_clear")]
    pub restart: RestartLoad,
    /// The node's public addresses, if the member list has others.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub public_ips: Vec<IpAddr>,
    /// The peer URLs, of the node itself and of others, that the member list does not have yet.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub moved: BTreeMap<NodeId, String>,
    /// Whether the node refuses changes because its disk is full.
    pub disk_full: bool,
    /// The space on the node's disk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskLoad>,
    /// A message that describes a problem with the node itself (such as a resource limit or an outdated version) and
    /// how to fix it. Empty if there is no problem.
    pub complaint: String,
    /// The node's clock at the time of the report, in milliseconds since 1970.
    pub clock_ms: u64,
    /// The node's cluster time at the time of the report.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_time: Option<crate::nodes::running_time::RunningTime>,
    /// The peers whose peer port the node cannot reach.
    pub unreached: BTreeMap<NodeId, ConnectFailure>,
    /// The node's link to each peer that has responded to it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub links: BTreeMap<NodeId, Link>,
    /// For each upstream node, the largest lag among the logs that are copied from that node. Lags below 500 ms are
    /// omitted.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub replication_lag_ms: BTreeMap<NodeId, u32>,
    /// Problems of the node, one sentence each.
    #[serde(rename = "mount_problems", skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
    /// Problems of mounts on the node, one sentence each, such as dead air or a fallback file that cannot be prepared.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mount_warnings: Vec<(MountName, String)>,
    /// Mistakes in the node's configuration, one sentence each. Not for public pages.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub config_mistakes: Vec<String>,
    /// Always true. Version 1.1.0 sends no source to the Icecast of a node that omits it.
    pub icecast_takes_sources: bool,
    /// The [extra ports](crate::routing::extra_ports) that the node has open.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub extra_ports: Vec<u16>,
    /// The port on which the node accepts RTMP sources.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rtmp_port: Option<u16>,
    /// Always true. Version 1.1.0 lets no node that omits it count HLS listeners.
    pub counts_hls: bool,
    /// For each mount whose source sent data that the node recently rejected, the reason for the rejection.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub refused: BTreeMap<MountName, String>,
    /// The sources that the node has recently rejected, newest first. Not for public pages.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rejected_sources: Vec<RejectedSource>,
    /// The secret keys with which the node hashes listeners.
    pub listener_keys: ListenerKeys,
    /// Why the node's last attempts to fetch these relayed mounts failed. Secrets are redacted.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub relay_failures: BTreeMap<MountName, String>,
    /// The first few mounts for which the node has no audio while it is isolated. See [`crate::failover::isolation`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub starved: Vec<MountName>,
    /// For each mount, when this node last saw a change in what the mount is playing. Not sent to other nodes.
    #[serde(skip)]
    pub playing_changed_ms: ChangeTimes,
    /// The node's transcoding capabilities.
    pub transcoder: TranscoderLoad,
    /// Each mount that this node holds a log of.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub mounts: BTreeMap<MountName, MountLoad>,
    /// The claims that this node holds or has just released.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub claims: Arc<ClaimReports>,
    /// The mounts whose source on this node has been silent or frozen for longer than the mount allows.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub dead_air: BTreeSet<MountName>,
    /// The silences that this node has just detected, or that have just ended.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub silences: BTreeMap<MountName, Silence>,
    /// The first few mounts whose music is late on this node, or that it could not take over.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub music: BTreeMap<MountName, crate::failover::music::MusicShortfall>,
    /// Set by the node that compares the library with the stored files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_audio: Option<crate::status::missing_audio::MissingAudio>,
    /// The size of the audio that only the bin keeps. This field is not sent to other nodes.
    #[serde(skip)]
    pub bin_bytes: u64,
    /// The node's copy of the record of deliveries.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ledger: Option<Arc<Ledger>>,
    /// The ids of the alerts for which the node has a message in flight.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub sending_alerts: BTreeSet<u64>,
}

/// The space on the disk that holds a node's data folder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskLoad {
    /// The free space.
    pub available_bytes: u64,
    /// The free space below which the node refuses changes.
    pub needed_bytes: u64,
    /// The size of the disk.
    pub total_bytes: u64,
}

/// A mount's log on one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MountLoad {
    /// Epoch of the newest frame.
    pub epoch: u64,
    /// Sequence of the newest frame.
    pub seq: u64,
    /// Whether frames came in within the last two seconds.
    pub live: bool,
    /// The mount's listeners on this node.
    pub listeners: u32,
    /// The mount's peak listener count, summed over all nodes, since the encoder of this epoch first connected. Earlier
    /// releases report 0.
    pub listener_peak: u32,
    /// Bit rate measured over the log, in bits a second.
    pub bitrate_bits_per_s: u64,
    /// The detected format, such as `mp3 44100 Hz stereo` or `ogg vorbis`.
    pub codec: StreamDescription,
    /// The detected MIME type, which may differ from the one that the source announced.
    pub content_type: String,
    /// The current title, without its URL.
    pub title: Title,
    /// The fallback file that this node is playing, as `file:NAME`; otherwise empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub file: String,
    /// Whether a source is connected to this node and waits for the mount.
    pub has_waiting_source: bool,
    /// The DJs among the waiting sources.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub waiting_djs: BTreeSet<String>,
    /// If all waiting sources are early for their slots, the cluster time at which the first slot starts; otherwise 0.
    #[serde(skip_serializing_if = "is_zero")]
    pub waits_until_ms: u64,
    /// Whether the node no longer needs the log, and is about to stop copying it. Other nodes do not choose such a node
    /// as their upstream for this mount.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_leftover: bool,
    /// Whether the node has served HLS of the mount within the last minute.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_hls_players: bool,
    /// The current song. Only the origin of a publicly listed mount reports it.
    #[serde(skip_serializing_if = "Song::is_none")]
    pub song: Song,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl MountLoad {
    /// The position of the newest frame.
    #[must_use]
    pub fn position(&self) -> LogPosition {
        (self.epoch, self.seq)
    }
}
