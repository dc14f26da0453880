//! Pure HLS rules: variant URLs, listener counting, and AAC siblings.

mod audience;
mod sibling;
#[cfg(test)]
mod tests;

pub use audience::{CountingNodes, FetchCounts, client_group, client_group_of};
pub use sibling::{SiblingChange, check, is_sibling, segment_source, sibling_changes};

use autoradio_icy::paths::{HLS_PLAYLIST, url_path};
use autoradio_machine::MountName;

/// The URI of a variant's playlist, relative to `mount`'s multivariant playlist.
#[must_use]
pub fn variant_uri(mount: &MountName, variant: &MountName) -> String {
    let up = vec![".."; mount.as_str().matches('/').count()].join("/");
    format!("{up}{}{HLS_PLAYLIST}", url_path(variant))
}
