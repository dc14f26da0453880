//! The memory that a mount's buffers use, and how they shrink.

use std::sync::{Arc, Weak};

use autoradio_media::MountLog;

use super::{LiveMount, UNPOISONED};
use crate::logs::Window;

/// What a mount keeps when its buffers shrink.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Floor {
    pub(crate) log_us: u64,
    /// Seconds of chunks, which is how far a listener may fall behind.
    pub(crate) seals: u64,
    pub(crate) segments: usize,
}

impl LiveMount {
    /// Counts the window's segments as one of this mount's buffers.
    pub(in crate::logs) fn set_window(&self, window: &Arc<Window>) {
        *self.window.lock().expect(UNPOISONED) = Arc::downgrade(window);
    }

    /// Stops counting and shrinking the HLS segments.
    pub(crate) fn forget_window(&self) {
        *self.window.lock().expect(UNPOISONED) = Weak::new();
    }

    fn window(&self) -> Option<Arc<Window>> {
        self.window.lock().expect(UNPOISONED).upgrade()
    }

    /// The size of each of the mount's buffers.
    pub(crate) fn buffer_bytes(&self) -> [usize; 5] {
        let [as_sent, one_chain] =
            [&self.as_sent, &self.one_chain].map(|it| it.chunks.lock().expect(UNPOISONED).bytes());
        let unchained = self.unchained.lock().expect(UNPOISONED).log().bytes();
        let segments = self.window().map_or(0, |window| window.bytes());
        [self.with_log(MountLog::bytes), unchained, as_sent, one_chain, segments]
    }

    /// Drops the oldest data of each buffer that exceeds `bytes_max`, but keeps the `floor`.
    pub(crate) fn shrink_buffers(&self, bytes_max: usize, floor: Floor) {
        self.log.write().expect(UNPOISONED).shrink(bytes_max, floor.log_us);
        self.unchained.lock().expect(UNPOISONED).shrink(bytes_max, floor.log_us);
        for feed in [&self.as_sent, &self.one_chain] {
            feed.chunks.lock().expect(UNPOISONED).shrink(bytes_max, floor.seals);
        }
        if let Some(window) = self.window() {
            window.shrink(bytes_max, floor.segments);
        }
    }
}
