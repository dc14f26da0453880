//! The URL paths of a mount.

use autoradio_text::MountName;

use crate::target::percent_encode;

/// Path prefix under which a node serves mounts itself and never redirects.
pub const STREAM_PREFIX: &str = "/_stream";

/// The start of every path of the HTTP API.
pub const API_PREFIX: &str = "/api/v1/";

/// The suffix of the folder that holds a mount's HLS segments.
pub const HLS_FOLDER: &str = ".hls";

/// The mount's name as a percent-encoded URL path.
#[must_use]
pub fn url_path(mount: &MountName) -> String {
    encoded_path(mount.as_str())
}

/// Percent-encodes a path.
#[must_use]
pub fn encoded_path(path: &str) -> String {
    percent_encode(path, b"/-._~!$&'()*+,;=:@")
}

/// The folder of a mount's segments, relative to its playlist.
#[must_use]
pub fn hls_folder_uri(mount: &MountName) -> String {
    // Escape colons, because clients would take the text before a colon for a URL scheme.
    url_path(mount).rsplit('/').next().unwrap_or_default().replace(':', "%3A") + HLS_FOLDER
}

/// The suffix that turns a mount's name into the path of its playlist.
pub const HLS_PLAYLIST: &str = ".m3u8";

/// The HLS resource that a request path names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    /// `/PATH.m3u8`
    Playlist,
    /// `/PATH.hls/variants.m3u8`
    Variants,
    /// `/PATH.hls/rewind.m3u8`
    Rewind,
    /// `/PATH.hls/NUMBER.EXT`
    Segment(u64),
    /// `/PATH.hls/CHECKSUM.mp4`: an initialization section.
    Init(u32),
}

/// Parses an HLS path into its mount and resource. Returns `None` for any other path.
#[must_use]
pub fn resource(path: &str) -> Option<(MountName, Resource)> {
    let in_folder = || {
        let (folder, file) = path.rsplit_once('/')?;
        let resource = match file.split_once('.')? {
            ("variants", "m3u8") => Resource::Variants,
            ("rewind", "m3u8") => Resource::Rewind,
            (number, "mp3" | "aac" | "m4s") => Resource::Segment(number.parse().ok()?),
            (checksum, "mp4") => Resource::Init(checksum.parse().ok()?),
            _ => return None,
        };
        Some((folder.strip_suffix(HLS_FOLDER)?, resource))
    };
    let (mount, resource) = in_folder().or_else(|| Some((path.strip_suffix(HLS_PLAYLIST)?, Resource::Playlist)))?;
    Some((MountName::parse(mount).ok()?, resource))
}

/// The path on the HTTP server to which Icecast sends authentication requests.
pub const LOGIN_PATH: &str = "/admin/icecast-login";
