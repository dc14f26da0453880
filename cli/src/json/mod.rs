//! The output of `-o json`. Programs depend on this format, so its types are separate from the API messages, which can
//! change independently.
//!
//! Field names are snake_case and end in their unit. Numbers are JSON numbers, and absent values are `null`.

mod convert;
mod library;
mod members_and_backups;

pub(crate) use library::{folders, items, playlist, queue, track, tracks, upload};
pub(crate) use members_and_backups::{NodeRemoval, Nodes, Recovery, RestoreResult, Transfer, backup_runs};

use autoradio_proto::admin as wire;
use serde::Serialize;

use crate::sanitize;

/// JSON output of `status`.
#[derive(Debug, Serialize)]
pub(crate) struct Status {
    /// `healthy`, `degraded` or `unavailable`.
    pub(crate) health: String,
    /// Whether a majority of the voters is reachable.
    pub(crate) quorum: bool,
    /// Number of voters.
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
    /// The cluster's domain.
    pub(crate) domain: Option<String>,
    /// The name of the node that responded.
    pub(crate) answered_by: String,
    /// The store's revision on the node that responded.
    pub(crate) revision: i64,
    /// All nodes.
    pub(crate) nodes: Vec<Node>,
    /// All mounts, sorted by name.
    pub(crate) mounts: Vec<Mount>,
}

/// A node.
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
    /// The number of connected listeners.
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
    /// The daemon's version.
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

/// A mount.
#[derive(Debug, Serialize)]
pub(crate) struct Mount {
    /// The mount's path.
    name: String,
    /// The username with which sources log in.
    username: String,
    /// The name of the node that the source is connected to. `null` without a source.
    origin: Option<String>,
    /// Whether no audio arrives from the origin, so that the mount is waiting for its encoder.
    waiting: bool,
    /// The epoch of the current claim.
    epoch: u64,
    /// The codec detected in the stream.
    codec: Option<String>,
    /// The content type that the source declared.
    content_type: Option<String>,
    /// The measured bit rate.
    bitrate_bits_per_s: u64,
    /// Listeners in the whole cluster.
    listeners: u32,
    /// The current song title.
    title: Option<String>,
    /// The source's address.
    source: Option<String>,
    /// The source's `User-Agent`.
    user_agent: Option<String>,
    /// The DJ who is sending. `null` for the mount's own user.
    dj: Option<String>,
    /// The fallback that is playing.
    fallback: Option<String>,
    /// What listeners hear, since when, and why.
    playing: Playing,
    /// The configured settings. `null` means that the default applies.
    settings: autoradio_settings::Json,
    /// Names of the nodes that hold a copy of the mount's stream.
    followers: Vec<String>,
    /// The stream URLs for listeners.
    listen_urls: Vec<String>,
    /// The M3U playlist for each stream URL.
    playlist_urls: Vec<String>,
    /// The URL for encoders.
    source_url: Option<String>,
    /// The server URLs for RTMP encoders. Empty if RTMP is off.
    rtmp_urls: Vec<String>,
    /// One sentence for each problem of the mount or its source.
    warnings: Vec<String>,
}

/// What a mount's listeners hear.
#[derive(Debug, Serialize)]
pub(crate) struct Playing {
    /// `source`, `dj`, `relay`, `playout`, `fallback`, `transcoder` or `nothing`.
    kind: String,
    /// The DJ, the fallback, or the mount that is transcoded.
    name: Option<String>,
    /// When this state began, in milliseconds since the Unix epoch.
    since_ms: Option<u64>,
    for_s: Option<u64>,
    reason: Option<String>,
    /// The underlying error message for `reason`, if there is one.
    detail: Option<String>,
    /// Whether a fallback plays, the relay fails, or the mount is claimed and has no audio.
    impaired: bool,
    /// Names of the nodes where another source is connected and waiting to take over the mount.
    waiting_sources: Vec<String>,
}

/// JSON output of `list-mounts`.
#[derive(Debug, Serialize)]
pub(crate) struct Mounts {
    /// All mounts, sorted by name.
    pub(crate) mounts: Vec<Mount>,
}

/// JSON output of `show-mount`, `edit-mount`, `create-mount` and `reset-password`. The last two include a password.
#[derive(Debug, Serialize)]
pub(crate) struct OneMount {
    /// The mount.
    pub(crate) mount: Mount,
    /// The source password. Present only when it has just been generated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) password: Option<String>,
}

/// JSON output of `delete-mount`, `dj delete`, `listener delete`, `playlist delete` and `user delete`.
#[derive(Debug, Serialize)]
pub(crate) struct Deletion {
    /// The mount's path, or the name of the DJ, listener, playlist or user.
    pub(crate) deleted: String,
}

/// JSON output of `drain` and `undrain`.
#[derive(Debug, Serialize)]
pub(crate) struct DrainState {
    /// The node's name or id, as given on the command line.
    pub(crate) node: String,
    /// Whether the node is now drained.
    pub(crate) drained: bool,
}

/// JSON output of `version`.
#[derive(Debug, Serialize)]
pub(crate) struct Version {
    /// radioctl's version.
    pub(crate) version: &'static str,
    /// The commit that radioctl was built from.
    pub(crate) commit: Option<&'static str>,
}

/// An error, printed on standard error.
#[derive(Debug, Serialize)]
pub(crate) struct Failure {
    /// The error's code and message.
    pub(crate) error: ErrorDetails,
}

/// The details of an error.
#[derive(Debug, Serialize)]
pub(crate) struct ErrorDetails {
    /// The exit code's name.
    pub(crate) code: &'static str,
    /// The human-readable message.
    pub(crate) message: String,
    /// The rejected field, if one is to blame.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) field: Option<String>,
    /// The command that the message suggests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) command: Option<String>,
}

/// Serializes a value, either indented or on one line.
pub(crate) fn text(value: &impl Serialize, one_line: bool) -> String {
    let serialized = if one_line { serde_json::to_string(value) } else { serde_json::to_string_pretty(value) };
    sanitize::json(&serialized.expect("these structs have string keys and no fallible parts"))
}

/// The URL of the M3U playlist for each of the mount's stream URLs.
pub(crate) fn playlist_urls(mount: &wire::MountInfo) -> Vec<String> {
    mount.listen_urls.iter().map(|url| format!("{url}.m3u")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::example;

    /// Programs depend on this output: fields may be added, but never renamed or removed.
    #[test]
    fn the_contract() {
        let status =
            wire::StatusReply { nodes: example::healthy().nodes.into_iter().take(1).collect(), ..example::healthy() };
        insta::assert_snapshot!(text(&Status::from(status), false));
    }
}
