//! Transcoding mounts: what liquidsoap is told, and which node runs it.

mod leases;
mod placement;
mod problems;

pub use leases::{Lease, lease, provisional_revision};
pub use placement::{Job, Vacancy, by_lease, check, is_gone, vacancies, wait};
pub use problems::problems;

use std::collections::BTreeSet;

use autoradio_machine::Codec;
use serde::{Deserialize, Serialize};

/// What a node says of its transcoders.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TranscoderLoad {
    /// The program: `Liquidsoap 2.1.3`; empty where there is none.
    pub program: String,
    /// The names of the codecs that it was seen to encode. A later version may know others.
    pub codecs: BTreeSet<String>,
    /// How much of its processors is free, in per cent.
    pub idle_percent: u8,
    /// Why liquidsoap failed. Only nodes of earlier releases set it; later ones report it among their mount problems.
    pub problem: String,
}

impl TranscoderLoad {
    /// Whether it encodes this.
    #[must_use]
    pub fn has(&self, codec: Codec) -> bool {
        self.codecs.contains(codec.name())
    }
}
