//! JSON output of the cluster's commands.

mod members_and_backups;

pub(crate) use members_and_backups::{NodeRemoval, Nodes, Recovery, RestoreResult, Transfer, backup_runs};

use autoradio_proto::admin as wire;
use serde::Serialize;

use crate::{base::output::json::non_empty, streams::json::Mount};

/// JSON output of `status`.
#[derive(Debug, Serialize)]
pub(crate) struct Status {
    /// `healthy`, `degraded` or `unavailable`.
    pub(crate) health: String,
    /// Whether a majority of the voters is reachable.
    pub(crate) quorum: bool,
    pub(crate) voters: u32,
    /// How many more nodes can fail without losing the majority or any data.
    pub(crate) can_lose: u32,
    /// How many more voters can fail without losing the majority.
    pub(crate) voters_spare: u32,
    /// The copies of the history and of the recordings.
    pub(crate) data: Vec<autoradio_proto::admin::DataInfo>,
    /// The last complete backup.
    pub(crate) last_backup: Option<autoradio_proto::admin::BackupInfo>,
    /// Each problem with its fix, most severe first.
    pub(crate) problems: Vec<String>,
    /// A sentence on what still works without a majority.
    pub(crate) without_majority: Option<String>,
    /// One sentence for each recently rejected source, newest first.
    pub(crate) rejected_sources: Vec<String>,
    /// The cluster's id, in hexadecimal.
    pub(crate) cluster_id: String,
    pub(crate) domain: Option<String>,
    /// The name of the node that responded.
    pub(crate) answered_by: String,
    /// The store's revision on the node that responded.
    pub(crate) revision: i64,
    pub(crate) nodes: Vec<Node>,
    /// All mounts, sorted by name.
    pub(crate) mounts: Vec<Mount>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Node {
    /// The node's id, in hexadecimal.
    id: String,
    /// The node's name, or its id while it has no name.
    name: String,
    /// `leader`, `voter`, `learner` or `joining`.
    role: String,
    /// `ok`, `drained` or `silent` (unreachable).
    state: String,
    listeners: u32,
    /// The current outgoing traffic.
    sent_bytes_per_s: u64,
    /// The node's bandwidth limit.
    bwlimit_mbit_per_s: Option<u32>,
    /// The node's listener limit.
    max_clients: Option<u32>,
    /// The state of the local Icecast: `running`, `off` or an error message.
    icecast: Option<String>,
    /// The state of the DNS server: `serving`, `idle` (no domain is set), `off` or an error message.
    dns: Option<String>,
    /// The name and version of the transcoding program.
    transcoder: Option<String>,
    /// The codecs that the transcoder can encode.
    encodes: Vec<String>,
    version: Option<String>,
    /// The commit that the daemon was built from.
    commit: Option<String>,
    /// The time since the daemon started.
    uptime_s: u64,
    /// The URLs at which other nodes connect.
    peer_urls: Vec<String>,
    /// The addresses at which listeners connect.
    public_ips: Vec<String>,
    /// The time since the node was last seen.
    heard_ms: Option<u64>,
    /// The URL of the node's HTTP server.
    url: String,
    /// The names of the nodes that cannot reach this node's peer port.
    unreached_by: Vec<String>,
    /// The round-trip time between this node and the node that responded.
    rtt_ms: Option<u32>,
    /// Packets lost per million between this node and the node that responded, in the direction with more loss.
    loss_ppm: Option<u32>,
    /// How far the node's slowest copy of a mount lags behind the origin.
    replication_lag_ms: Option<u32>,
    /// How many Raft log entries the node lags behind the most advanced node.
    log_lag_entries: Option<u64>,
    /// Describes each network link to this node that is too slow for the streams that it must carry.
    link_problems: Vec<String>,
}

/// JSON output of `drain` and `undrain`.
#[derive(Debug, Serialize)]
pub(crate) struct DrainState {
    /// The node's name or id, as given on the command line.
    pub(crate) node: String,
    pub(crate) drained: bool,
}

fn non_zero(number: u32) -> Option<u32> {
    (number > 0).then_some(number)
}

impl From<wire::StatusReply> for Status {
    fn from(it: wire::StatusReply) -> Self {
        Self {
            health: it.health,
            quorum: it.quorum,
            voters: it.voters,
            can_lose: it.can_lose,
            voters_spare: it.voters_spare,
            data: it.data,
            last_backup: it.last_backup,
            problems: it.problems,
            without_majority: non_empty(it.without_majority),
            rejected_sources: it.rejected_sources,
            cluster_id: it.cluster_id,
            domain: non_empty(it.domain),
            answered_by: it.answered_by,
            revision: it.revision,
            nodes: it.nodes.into_iter().map(Into::into).collect(),
            mounts: it.mounts.into_iter().map(Into::into).collect(),
        }
    }
}

impl From<wire::NodeInfo> for Node {
    fn from(it: wire::NodeInfo) -> Self {
        Self {
            id: it.id,
            name: it.name,
            role: it.role,
            state: it.state,
            listeners: it.listeners,
            sent_bytes_per_s: it.sent_bytes_per_s,
            bwlimit_mbit_per_s: non_zero(it.bwlimit_mbit_per_s),
            max_clients: non_zero(it.max_clients),
            icecast: non_empty(it.icecast),
            dns: non_empty(it.dns),
            transcoder: non_empty(it.transcoder),
            encodes: it.encodes,
            version: non_empty(it.version),
            commit: non_empty(it.commit),
            uptime_s: it.uptime_s,
            peer_urls: it.peer_urls,
            public_ips: it.public_ips,
            heard_ms: it.heard_ms,
            url: it.url,
            unreached_by: it.unreached_by,
            rtt_ms: it.rtt_ms,
            loss_ppm: it.loss_ppm,
            replication_lag_ms: it.replication_lag_ms,
            log_lag_entries: it.log_lag_entries,
            link_problems: it.link_problems,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{example, output::json::json_text};

    /// Programs depend on this output: fields may be added, but never renamed or removed.
    #[test]
    fn the_contract() {
        let status =
            wire::StatusReply { nodes: example::healthy().nodes.into_iter().take(1).collect(), ..example::healthy() };
        insta::assert_snapshot!(json_text(&Status::from(status), false));
    }
}
