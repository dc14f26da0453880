//! The state that the tasks of this crate share.

use std::{ops::Deref, sync::Arc, time::Instant};

use autoradio_files::{Files, Locked};
use autoradio_machine::MountName;
use autoradio_media::Position;
use autoradio_stream::logs::MountLogs;

use crate::{kind::Recorded, metrics::Metrics};

/// A mount's files that were recorded while the clock was wrong.
#[derive(Clone, Debug)]
pub(crate) struct Misdated {
    pub mount: MountName,
    pub first: Position,
    /// The time of the recording, by the wrong clock.
    pub range_ms: (u64, u64),
    pub correction_ms: i64,
}

pub(crate) struct Shared {
    pub files: Arc<Files<Recorded>>,
    pub logs: MountLogs,
    pub metrics: Arc<Metrics>,
    pub misdated: Locked<Vec<Misdated>>,
    pub started: Instant,
}

impl Deref for Shared {
    type Target = Files<Recorded>;

    fn deref(&self) -> &Self::Target {
        &self.files
    }
}
