//! The cluster as one immutable picture, for every decision.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_machine::{Catalog, MountName, NodeId};
use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use crate::{
    claims::ClaimReports,
    https::HttpsLoad,
    link::Link,
    playing::ChangeTimes,
    reach::{Told, Unreached},
    settings::ClusterSettings,
    transcode::TranscoderLoad,
};

/// Mounts, members, origins and loads at one moment, as this node sees them.
#[derive(Clone, Debug, Default)]
pub struct ClusterView {
    /// This node.
    pub me: NodeId,
    /// What the store says.
    pub catalog: Catalog,
    /// What all nodes share, as it is in force here.
    pub settings: Arc<ClusterSettings>,
    /// Who leads, where known.
    pub leader: Option<NodeId>,
    /// Who votes.
    pub voters: Vec<NodeId>,
    /// The sets of voters of which each must have a majority: more than one while a change of voters is unfinished. Empty: one,
    /// of all who vote.
    pub voter_sets: Vec<Vec<NodeId>>,
    /// Whether a majority of voters is in reach (from the leader's point of view, or by having a live leader).
    pub quorum: bool,
    /// What each node said of itself last, with its age; without those that were never heard.
    pub loads: BTreeMap<NodeId, Heard>,
    /// What each node told last of whose ports it reaches, this node included.
    pub told: BTreeMap<NodeId, Told>,
}

impl ClusterView {
    /// Why the mount's last source was refused, if that was lately.
    #[must_use]
    pub fn refused(&self, mount: &MountName) -> Option<&String> {
        self.loads
            .iter()
            .find_map(|(id, heard)| heard.load.refused.get(mount).filter(|_| crate::fitness::is_alive(self, *id)))
    }

    /// The sets of voters of which each must have a majority.
    pub fn voters_by_set(&self) -> impl Iterator<Item = &[NodeId]> {
        let one = self.voter_sets.is_empty().then_some(self.voters.as_slice());
        one.into_iter().chain(self.voter_sets.iter().map(Vec::as_slice))
    }
}

/// A load report and when it came.
#[derive(Clone, Debug, Default)]
pub struct Heard {
    /// How long ago it came, in milliseconds; 0 for this node itself.
    pub age_ms: u64,
    /// The report.
    pub load: Arc<Load>,
}

impl Heard {
    /// The report's age at the node `me`, less the delay that the link explains. Compare it with the limits of a LAN.
    #[must_use]
    pub fn net_age_ms(&self, me: NodeId) -> u64 {
        self.age_ms.saturating_sub(self.load.links.get(&me).map_or(0, Link::grace_ms))
    }

    /// Whether [`Heard::net_age_ms`] is below `limit_ms`. It runs for each node in each DNS query, and rarely needs the link.
    #[must_use]
    pub fn is_within(&self, limit_ms: u64, me: NodeId) -> bool {
        self.age_ms < limit_ms || self.net_age_ms(me) < limit_ms
    }
}

/// What a node says of itself once a second. Never goes through the log. Versions meet here: fields may be added, and who does
/// not know one passes over it; what an earlier version does not say has its default.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Load {
    /// Grows by one with each report; from 1 anew when the process starts.
    pub sequence: u64,
    /// Program version.
    pub version: String,
    /// How long the process has run, in seconds.
    pub uptime_s: u64,
    /// Listeners now.
    pub listeners: u32,
    /// Sent by its network device, or to listeners where that is more, in bytes a second, over the last few seconds.
    pub sent_bytes_per_s: u64,
    /// What its listeners and its replication need, see [`crate::bandwidth`]. An earlier version does not report it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed_bytes_per_s: Option<u64>,
    /// Whether its `--bwlimit` is a guess.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub bwlimit_is_guess: bool,
    /// Applied log index.
    pub applied_index: u64,
    /// State of the local Icecast: `off`, `running`, or why it is not.
    pub icecast: String,
    /// Whether it answers DNS: `serving`, `off`, or why it does not; empty: an earlier version, which does not tell.
    pub dns: String,
    /// Whether it serves HTTPS.
    pub https: HttpsLoad,
    /// Whether the node is ready for listeners (fronts bound, caught up, not stopping).
    pub ready: bool,
    /// Whether it takes no changes for want of room on its disk.
    pub disk_full: bool,
    /// What keeps it from being what it should (what its machine denies it, a version that is too old), and what to do, in words;
    /// empty for nothing.
    pub complaint: String,
    /// What its clock showed when it said so, in milliseconds since 1970; 0: an older version, which does not tell.
    pub clock_ms: u64,
    /// The nodes whose port for other nodes this one does not reach.
    pub unreached: BTreeMap<NodeId, Unreached>,
    /// Its link to each peer that has responded to it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub links: BTreeMap<NodeId, Link>,
    /// For each node that it copies audio from, how far the slowest of those copies is behind. Absent below 500 ms.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub replication_lag_ms: BTreeMap<NodeId, u32>,
    /// What is wrong with mounts there (dead air, a file that cannot be made ready), a sentence each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mount_problems: Vec<String>,
    /// Whether its Icecast takes sources: proxying is off there.
    pub icecast_takes_sources: bool,
    /// Whether it counts listeners of HLS; an earlier version does not.
    pub counts_hls: bool,
    /// Why it lately refused what sources of these mounts sent.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub refused: BTreeMap<MountName, String>,
    /// Why its last attempts to fetch these relayed mounts failed. Secrets are redacted.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub relay_failures: BTreeMap<MountName, String>,
    /// The first few mounts for which it has no audio while it is isolated. See [`crate::isolation`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub starved: Vec<MountName>,
    /// Whether the cluster's feature level is too low for claims without a majority. Not sent to other nodes.
    #[serde(skip)]
    pub claims_need_majority: bool,
    /// When this node last saw each mount change what it plays. Not sent to other nodes.
    #[serde(skip)]
    pub playing_changed_ms: ChangeTimes,
    /// What it can do for transcoding mounts.
    pub transcoder: TranscoderLoad,
    /// Each mount that this node holds a log of.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub mounts: BTreeMap<MountName, MountLoad>,
    /// The claims that this node holds or has just released.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub claims: Arc<ClaimReports>,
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
    /// Listeners here.
    pub listeners: u32,
    /// Bit rate measured over the log, in bits a second.
    pub bitrate_bits_per_s: u64,
    /// What the parser found: `mp3 44100 Hz stereo`, `ogg vorbis`, …
    pub codec: String,
    /// The MIME type of what comes, which may be another than the source announced; empty: an earlier version.
    pub content_type: String,
    /// The title now, without its URL.
    pub title: Title,
    /// Whether a source is connected to this node and waits for the mount.
    pub has_waiting_source: bool,
    /// Whether the node no longer needs the log, and is about to stop copying it. It is then no parent in the mount's tree.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_leftover: bool,
}
