//! Decides when a node's disk counts as short of space.

use autoradio_text::{Action, size};

use crate::{ClusterView, DiskLoad, label::node_label, nodes::eligibility::alive_loads};

/// The range of the spare space below which a disk counts as filling. Within the range, it is a tenth of the disk.
/// Recordings and uploads stop later, at a twentieth.
const SPARE_BYTES: (u64, u64) = (256 << 20, 10 << 30);

impl DiskLoad {
    /// The free space that the store does not need.
    #[must_use]
    pub fn spare_bytes(&self) -> u64 {
        self.available_bytes.saturating_sub(self.needed_bytes)
    }

    /// The spare space below which the disk is short.
    #[must_use]
    pub fn low_bytes(&self) -> u64 {
        (self.total_bytes / 10).clamp(SPARE_BYTES.0, SPARE_BYTES.1)
    }

    /// Whether the disk is short of space. A store in memory has no disk.
    #[must_use]
    pub fn is_short(&self) -> bool {
        self.total_bytes > 0 && self.spare_bytes() < self.low_bytes()
    }
}

/// Names the size of the bin while a disk is short, because emptying the bin is the easiest way to get space.
pub(crate) fn bin_advice(view: &ClusterView) -> Option<String> {
    let bytes = Some(view.bin_bytes()).filter(|bytes| *bytes > 0)?;
    let (node, _) = alive_loads(view).find(|(_, load)| load.disk.is_some_and(|disk| disk.is_short()))?;
    Some(format!(
        "The disk of {} is short of space, and the bin holds {} of deleted audio. Empty the bin to free that space{}.",
        node_label(view, node),
        size::show(bytes),
        Action::EmptyBin
    ))
}
