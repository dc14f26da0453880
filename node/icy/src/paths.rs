//! The URL paths of a mount.

use autoradio_machine::MountName;

use crate::target::percent_encode;

/// Path prefix under which a node serves mounts itself and never redirects.
pub const STREAM_PREFIX: &str = "/_stream";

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
    // An unescaped colon would make the relative URL parse as a scheme.
    url_path(mount).rsplit('/').next().unwrap_or_default().replace(':', "%3A") + HLS_FOLDER
}
