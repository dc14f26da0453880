//! JSON output of the mount commands.

use autoradio_proto::admin as wire;
use serde::Serialize;

use super::on_air::playing_of;
use crate::base::output::json::non_empty;

#[derive(Debug, Serialize)]
pub(crate) struct Mount {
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
    pub(crate) mount: Mount,
    /// The source password. Present only when it has just been generated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) password: Option<String>,
}

impl From<wire::MountInfo> for Mount {
    fn from(it: wire::MountInfo) -> Self {
        Self {
            playlist_urls: playlist_urls(&it),
            playing: Playing::from(&it),
            name: it.name,
            username: it.username,
            origin: non_empty(it.origin),
            waiting: it.waiting,
            epoch: it.epoch,
            codec: non_empty(it.codec),
            content_type: non_empty(it.content_type),
            bitrate_bits_per_s: it.bitrate_bits_per_s,
            listeners: it.listeners,
            title: non_empty(it.title),
            source: non_empty(it.source),
            user_agent: non_empty(it.user_agent),
            dj: non_empty(it.dj),
            fallback: non_empty(it.fallback),
            settings: autoradio_settings::Json::of(&it.settings.unwrap_or_default()),
            followers: it.followers,
            listen_urls: it.listen_urls,
            source_url: non_empty(it.source_url),
            rtmp_urls: it.rtmp_urls,
            warnings: it.warnings,
        }
    }
}

impl From<&wire::MountInfo> for Playing {
    fn from(mount: &wire::MountInfo) -> Self {
        let it = playing_of(mount);
        Self {
            kind: it.kind,
            name: non_empty(it.name),
            since_ms: it.since_ms,
            for_s: it.for_s,
            reason: non_empty(it.reason),
            detail: non_empty(it.detail),
            impaired: it.impaired,
            waiting_sources: it.waiting_sources,
        }
    }
}

/// The URL of the M3U playlist for each of the mount's stream URLs.
pub(crate) fn playlist_urls(mount: &wire::MountInfo) -> Vec<String> {
    mount.listen_urls.iter().map(|url| format!("{url}.m3u")).collect()
}
