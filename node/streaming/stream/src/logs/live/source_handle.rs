//! Guards for the sources of a mount that are connected to this node.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use super::{LiveMount, Source, UNPOISONED};

/// Guard for a mount's source slot on this node. Dropping it frees the slot.
#[derive(Debug)]
pub struct SourceHandle {
    pub(super) live: Arc<LiveMount>,
}

impl SourceHandle {
    fn change(&self, f: impl FnOnce(&mut Source)) {
        if let Some(source) = &mut *self.live.source.lock().expect(UNPOISONED) {
            f(source);
        }
    }

    /// Records the epoch of a successful claim. Resets the idle time, so that the wait for the claim does not count
    /// against the source.
    pub fn set_epoch(&self, epoch: u64) {
        let now = self.live.clock.now();
        self.change(|s| (s.epoch, s.last_byte, s.epoch_began) = (epoch, now, now));
    }

    /// Records that the source has just sent data.
    pub fn received(&self) {
        let now = self.live.clock.now();
        self.change(|s| s.last_byte = now);
    }

    /// Records whether the audio has been silent for longer than the mount's `--silence-after`.
    pub fn set_dead_air(&self, is_dead_air: bool) {
        self.change(|s| s.is_dead_air = is_dead_air);
    }

    /// Time since the source last sent data, excluding pauses of this process.
    #[must_use]
    pub fn idle(&self) -> Duration {
        self.live.source().map_or(Duration::ZERO, |source| source.idle)
    }

    /// Records the audio format that the parser detected.
    pub fn set_codec(&self, codec: String) {
        *self.live.codec.lock().expect(UNPOISONED) = codec;
    }
}

impl Drop for SourceHandle {
    fn drop(&mut self) {
        let _former = self.live.source.lock().expect(UNPOISONED).take();
    }
}

/// Guard for a source that is connected to this node and waits for the mount.
#[derive(Debug)]
pub struct WaitingSource(Arc<LiveMount>);

impl WaitingSource {
    /// Counts a waiting source of the mount until the guard is dropped.
    pub fn new(live: &Arc<LiveMount>) -> Self {
        live.waiting_sources.fetch_add(1, Ordering::Relaxed);
        Self(live.clone())
    }
}

impl Drop for WaitingSource {
    fn drop(&mut self) {
        self.0.waiting_sources.fetch_sub(1, Ordering::Relaxed);
    }
}

impl LiveMount {
    /// Whether a source is connected to this node and waiting to go on air on this mount.
    pub fn has_waiting_source(&self) -> bool {
        self.waiting_sources.load(Ordering::Relaxed) > 0
    }
}
