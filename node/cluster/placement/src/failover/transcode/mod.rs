//! Decides which node produces each transcoding mount.

mod leases;
mod placement;

pub use leases::{Lease, lease, provisional_revision};
pub use placement::{Job, Vacancy, by_lease, check, claim_delay, is_gone, vacancies};

use std::collections::BTreeSet;

use autoradio_machine::Codec;
use serde::{Deserialize, Serialize};

/// The transcoding part of a node's load report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TranscoderLoad {
    /// The program and its version, such as `Liquidsoap 2.1.3`; empty if the node has none.
    pub program: String,
    /// The names of the codecs that the program was found to encode. A later release may report others.
    pub codecs: BTreeSet<String>,
    /// Whether the program is ffmpeg, and not liquidsoap.
    pub uses_ffmpeg: bool,
    /// The node's idle CPU, in percent.
    pub idle_percent: u8,
}

impl TranscoderLoad {
    /// Whether the node can encode this codec.
    #[must_use]
    pub fn has(&self, codec: Codec) -> bool {
        self.codecs.contains(codec.name())
    }
}
