//! Records whether this node is isolated, and which mounts receive no audio as a result. `isolation_monitor.rs` updates
//! the record.

use std::collections::BTreeSet;

use autoradio_machine::MountName;
use autoradio_placement::failover::isolation::REPORTED_MAX;
use autoradio_runtime::watched::WatchExt;
use tokio::sync::watch;

/// The mounts that receive no audio because this node is isolated, or `None` while it is not isolated. Clones share the
/// state.
#[derive(Clone, Debug, Default)]
pub struct Isolation(watch::Sender<Option<BTreeSet<MountName>>>);

impl Isolation {
    /// Replaces the set of mounts that receive no audio because of the isolation. `None` means that the node is not
    /// isolated.
    pub fn set(&self, starved: Option<BTreeSet<MountName>>) {
        self.0.send_replace(starved);
    }

    /// Whether the node has had no majority for longer than an election takes.
    #[must_use]
    pub fn is_isolated(&self) -> bool {
        self.0.with_value(Option::is_some)
    }

    /// Whether the node is isolated and receives no audio for this mount.
    pub fn is_starved(&self, mount: &MountName) -> bool {
        self.0.with_value(|starved| starved.as_ref().is_some_and(|starved| starved.contains(mount)))
    }

    /// The mounts for which this isolated node has no audio, for the load report.
    #[must_use]
    pub fn reported(&self) -> Vec<MountName> {
        self.0.with_value(|starved| starved.iter().flatten().take(REPORTED_MAX).cloned().collect())
    }
}
