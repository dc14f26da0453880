//! HLS logic without IO: variant URLs, listener counting, and the mounts that serve an AAC copy (AAC siblings).

mod audience;
mod sibling;
#[cfg(test)]
mod tests;

pub use audience::{CountingNodes, FetchCounts, client_group, client_group_of};
pub use sibling::{SiblingChange, check, is_sibling, segment_source, sibling_changes};

use autoradio_icy::paths::{HLS_PLAYLIST, url_path};
use autoradio_machine::MountName;
use bytes::Bytes;

/// The URI of a variant's playlist, relative to `mount`'s multivariant playlist.
#[must_use]
pub fn variant_uri(mount: &MountName, variant: &MountName) -> String {
    let up = vec![".."; mount.as_str().matches('/').count()].join("/");
    format!("{up}{}{HLS_PLAYLIST}", url_path(variant))
}

/// Appends a query to each URI of a media playlist, because players do not pass on the query of the playlist's URL.
#[must_use]
pub fn with_query_in_uris(playlist: Bytes, query: &str) -> Bytes {
    if query.is_empty() {
        return playlist;
    }
    let with_query = |line: &str| match line.strip_prefix("#EXT-X-MAP:").and(line.strip_suffix('"')) {
        Some(map) => format!("{map}?{query}\"\n"),
        None if line.starts_with('#') => format!("{line}\n"),
        // A segment's URI already has the parameter `v`.
        None => format!("{line}&{query}\n"),
    };
    String::from_utf8_lossy(&playlist).lines().map(with_query).collect::<String>().into()
}
