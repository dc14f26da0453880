//! HLS logic without IO: variant URLs, listener counting and rewinding.

mod audience;
mod rewind;
#[cfg(test)]
mod tests;

pub use audience::{CountingNodes, FetchCounts, client_group, client_group_of};
pub use rewind::{Budgets, Timeline};

use autoradio_icy::paths::{HLS_PLAYLIST, url_path};
use autoradio_machine::MountName;
use autoradio_placement::{ClusterView, nodes::eligibility::is_alive};
use bytes::Bytes;

/// How long after a node's last report its players may still be failing over. They give up after about this time.
const FAILOVER_MS_MAX: u64 = 20_000;

/// Whether a node has just become unreachable. The client groups that it counted are then unknown everywhere, so their
/// players cannot be told from new ones.
#[must_use]
pub fn has_just_lost_a_node(view: &ClusterView) -> bool {
    view.loads.iter().any(|(node, report)| !is_alive(view, *node) && report.age_ms <= FAILOVER_MS_MAX)
}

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
        None if line.contains('?') => format!("{line}&{query}\n"),
        None => format!("{line}?{query}\n"),
    };
    String::from_utf8_lossy(&playlist).lines().map(with_query).collect::<String>().into()
}
