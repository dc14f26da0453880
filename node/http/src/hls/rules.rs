//! Pure HLS rules: variant URLs, listener counting, and AAC siblings.

mod audience;
mod sibling;
#[cfg(test)]
mod tests;

pub use audience::{CountingNodes, Seats, household, household_of};
pub use sibling::{SiblingChange, check, is_sibling, sibling_changes, sound_of};

use autoradio_icy::paths::{HLS_PLAYLIST, url_path};
use autoradio_machine::MountName;

/// The URI of a variant's playlist, relative to `mount`'s multivariant playlist.
#[must_use]
pub fn variant_uri(mount: &MountName, variant: &MountName) -> String {
    let up = vec![".."; mount.as_str().matches('/').count()].join("/");
    format!("{up}{}{HLS_PLAYLIST}", url_path(variant))
}
