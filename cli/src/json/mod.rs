//! The JSON that `-o json` prints: a contract with programs, apart from the wire so that each may change alone.
//!
//! Names are snake_case with the unit last, numbers are numbers, and what is not there is `null`.

mod convert;
mod members_and_backups;

pub(crate) use members_and_backups::{Nodes, Recovery, Removed, Restored};

use autoradio_proto::admin as wire;
use serde::Serialize;

use crate::sanitize;

/// `status`.
#[derive(Debug, Serialize)]
pub(crate) struct Status {
    /// `healthy`, `degraded` or `unavailable`.
    pub(crate) health: String,
    /// Whether a majority of the voters is in reach.
    pub(crate) quorum: bool,
    /// Number of voters.
    pub(crate) voters: u32,
    /// How many more voters can fail without losing the majority.
    pub(crate) can_lose: u32,
    /// What is wrong and what to do, the gravest first.
    pub(crate) problems: Vec<String>,
    /// What works, and what does not, while there is no majority.
    pub(crate) without_majority: Option<String>,
    /// Hexadecimal.
    pub(crate) cluster_id: String,
    /// The cluster's domain.
    pub(crate) domain: Option<String>,
    /// Name of the node that answered.
    pub(crate) answered_by: String,
    /// The store's revision there.
    pub(crate) revision: i64,
    /// All nodes.
    pub(crate) nodes: Vec<Node>,
    /// All mounts, by name.
    pub(crate) mounts: Vec<Mount>,
}

/// A node.
#[derive(Debug, Serialize)]
pub(crate) struct Node {
    /// Hexadecimal.
    id: String,
    /// Its name, or its id while it has none.
    name: String,
    /// `leader`, `voter`, `learner` or `joining`.
    role: String,
    /// `ok`, `drained` or `silent`.
    state: String,
    /// Listeners that it serves.
    listeners: u32,
    /// What it sends now.
    sent_bytes_per_s: u64,
    /// The most it may send.
    bwlimit_mbit_per_s: Option<u32>,
    /// The most listeners that it serves.
    max_clients: Option<u32>,
    /// `running`, `off` or what is wrong with its Icecast.
    icecast: Option<String>,
    /// `serving`, `idle` (there is no domain), `off`, or why it does not answer DNS.
    dns: Option<String>,
    /// The program that makes transcoding mounts, with its version.
    transcoder: Option<String>,
    /// The codecs that it encodes.
    encodes: Vec<String>,
    /// The daemon's version.
    version: Option<String>,
    /// Since the daemon started.
    uptime_s: u64,
    /// Where other nodes reach it.
    peer_urls: Vec<String>,
    /// Where listeners reach it.
    public_ips: Vec<String>,
    /// Since it was last heard.
    heard_ms: Option<u64>,
    /// Its front.
    url: String,
    /// Names of the nodes that do not reach its port for other nodes.
    unreached_by: Vec<String>,
    /// Round-trip time between it and the node that responded.
    rtt_ms: Option<u32>,
    /// Packets lost per million between the two, in the worse direction.
    loss_ppm: Option<u32>,
    /// How far its slowest copy of a mount is behind.
    replication_lag_ms: Option<u32>,
    /// How many Raft log entries fewer than the most advanced node it has applied.
    log_lag_entries: Option<u64>,
    /// The links to it that cannot carry their streams.
    link_problems: Vec<String>,
}

/// A mount.
#[derive(Debug, Serialize)]
pub(crate) struct Mount {
    /// Its path.
    name: String,
    /// The source's user.
    username: String,
    /// Name of the node that the source is connected to; `null` while it is silent.
    origin: Option<String>,
    /// Whether nothing comes in from there: its encoder is waited for.
    waiting: bool,
    /// Number of the source's lease.
    epoch: u64,
    /// The codec.
    codec: Option<String>,
    /// As the source said.
    content_type: Option<String>,
    /// As measured.
    bitrate_bits_per_s: u64,
    /// Listeners in the whole cluster.
    listeners: u32,
    /// What is on air now.
    title: Option<String>,
    /// The source's address.
    source: Option<String>,
    /// The source's program.
    user_agent: Option<String>,
    /// The dj that sends; `null`: the mount's own user.
    dj: Option<String>,
    /// What is heard in place of a source.
    fallback: Option<String>,
    /// What listeners hear, since when, and why.
    playing: Playing,
    /// As set; what is `null` is at its default.
    settings: Settings,
    /// Names of the nodes that hold a copy.
    followers: Vec<String>,
    /// Where to listen.
    listen_urls: Vec<String>,
    /// The same as playlists.
    playlist_urls: Vec<String>,
    /// Where the encoder sends to.
    source_url: Option<String>,
}

/// What a mount's listeners hear.
#[derive(Debug, Serialize)]
pub(crate) struct Playing {
    /// `source`, `dj`, `relay`, `fallback`, `transcoder` or `nothing`.
    kind: String,
    /// The DJ, the fallback, or the mount that is transcoded.
    name: Option<String>,
    /// Milliseconds since 1970.
    since_ms: Option<u64>,
    for_s: Option<u64>,
    reason: Option<String>,
    /// The error behind the reason.
    detail: Option<String>,
    /// Whether a fallback plays, the relay fails, or the mount is claimed and has no audio.
    impaired: bool,
    /// Names of the nodes at which a source waits for the mount.
    waiting_sources: Vec<String>,
}

/// A mount's settings.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Settings {
    /// Audio that a new listener gets at once.
    burst_ms: Option<u32>,
    /// How long listeners are kept without a source.
    hold_ms: Option<u32>,
    /// The most listeners.
    max_listeners: Option<u32>,
    /// Whether directories may list it.
    public: bool,
    /// The stream's name.
    title: Option<String>,
    /// What it is about.
    description: Option<String>,
    /// Its genre.
    genre: Option<String>,
    /// Its web site.
    url: Option<String>,
    /// The charset of titles that are not UTF-8 and name none.
    charset: Option<String>,
    /// How long a source may send nothing.
    source_timeout_ms: Option<u32>,
    /// Whether Ogg is sent as a chain.
    chain: Option<bool>,
    /// Its stream id in SHOUTcast's addresses.
    sid: Option<u32>,
    /// What is heard while no source sends: mounts, or `silence`.
    fallback: Vec<String>,
    /// How long the source is away before that.
    fallback_after_ms: Option<u32>,
    /// How long its sound may be silent.
    silence_after_ms: Option<u32>,
    /// Whether its HLS is transcoded to AAC.
    hls_aac: bool,
    /// Other mounts of the same programme.
    variants: Vec<String>,
    /// Where it is fetched from.
    relay: Option<Relay>,
    /// What it is made of.
    transcode: Option<Transcode>,
}

/// Where a mount is fetched from.
#[derive(Debug, Serialize)]
pub(crate) struct Relay {
    urls: Vec<String>,
    on_demand: bool,
    allow_private: bool,
}

/// What a mount is made of.
#[derive(Debug, Serialize)]
pub(crate) struct Transcode {
    source: String,
    codec: String,
    bitrate_kbit_per_s: Option<u32>,
    samplerate_hz: Option<u32>,
    channels: Option<u32>,
    quality: Option<i32>,
    stereo_mode: Option<String>,
}

/// `list-mounts`.
#[derive(Debug, Serialize)]
pub(crate) struct Mounts {
    /// By name.
    pub(crate) mounts: Vec<Mount>,
}

/// `show-mount` and `edit-mount`; with a password, `create-mount` and `reset-password`.
#[derive(Debug, Serialize)]
pub(crate) struct OneMount {
    /// The mount.
    pub(crate) mount: Mount,
    /// The source's password, only when it was made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) password: Option<String>,
}

/// `delete-mount`, `dj delete`, `user delete`.
#[derive(Debug, Serialize)]
pub(crate) struct Deleted {
    /// The mount's path, or a name.
    pub(crate) deleted: String,
}

/// `drain` and `undrain`.
#[derive(Debug, Serialize)]
pub(crate) struct Drained {
    /// As given.
    pub(crate) node: String,
    /// What it is now.
    pub(crate) drained: bool,
}

/// `version`.
#[derive(Debug, Serialize)]
pub(crate) struct Version {
    /// Of radioctl.
    pub(crate) version: &'static str,
}

/// An error, on standard error.
#[derive(Debug, Serialize)]
pub(crate) struct Failure {
    /// What it is.
    pub(crate) error: Fault,
}

/// What went wrong.
#[derive(Debug, Serialize)]
pub(crate) struct Fault {
    /// The exit code's name.
    pub(crate) code: &'static str,
    /// For people.
    pub(crate) message: String,
}

/// Text for a program: several lines, or one.
pub(crate) fn text(value: &impl Serialize, one_line: bool) -> String {
    let written = if one_line { serde_json::to_string(value) } else { serde_json::to_string_pretty(value) };
    sanitize::json(&written.expect("these structs have string keys and no fallible parts"))
}

/// Where to listen, as playlists.
pub(crate) fn playlist_urls(mount: &wire::MountInfo) -> Vec<String> {
    mount.listen_urls.iter().map(|url| format!("{url}.m3u")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::example;

    /// Programs read it: fields are added, never renamed or removed.
    #[test]
    fn the_contract() {
        let status =
            wire::StatusReply { nodes: example::healthy().nodes.into_iter().take(1).collect(), ..example::healthy() };
        insta::assert_snapshot!(text(&Status::from(status), false));
    }
}
