//! The exact times of a source's silence, which the other nodes need for the as-run log.

use autoradio_machine::MountName;
use serde::{Deserialize, Serialize};

use crate::{ClusterView, nodes::eligibility::alive_loads};

/// A silence on air that has reached its mount's limit. The times are the cluster's, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Silence {
    /// The end of the last sound.
    pub start_ms: u64,
    /// When the source made a sound again, or left the air.
    pub end_ms: Option<u64>,
}

impl Silence {
    /// The mount's latest silence, if a node has just detected it or its end.
    #[must_use]
    pub fn reported(view: &ClusterView, mount: &MountName) -> Option<Self> {
        let all = alive_loads(view).filter_map(|(_, load)| load.silences.get(mount));
        all.max_by_key(|silence| silence.start_ms).copied()
    }
}
