//! Saves and restores a mount's state for the handover to a new process.

use std::time::SystemTime;

use autoradio_media::{
    MountLog, UnchainedLog,
    playout::{TOLERANCE_US, micros},
};
use serde::{Deserialize, Serialize};

use super::{LiveMount, UNPOISONED, playout::ListenerDelay};
use crate::logs::chunks::Chunks;

/// All the state that determines which bytes a mount's listeners receive next.
#[derive(Serialize, Deserialize)]
pub struct SavedMount {
    created: u64,
    as_sent: Chunks,
    one_chain: Chunks,
    one: UnchainedLog,
    log: MountLog,
    /// The wall-clock time at which the audio in the log runs out (the playout lead is zero), in microseconds
    /// since 1970.
    #[serde(default)]
    playout_end_us: Option<i64>,
    #[serde(default)]
    listener_delay: Option<ListenerDelay>,
}

/// The wall-clock time in microseconds. The wall clock is the only clock that the old and the new process share. If it
/// jumps during the handover, the playout clock corrects the jump like any other gap.
fn wall_clock_us() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, micros)
}

impl LiveMount {
    /// Takes a snapshot of the mount. Frame data is shared rather than copied.
    pub fn save(&self) -> SavedMount {
        // Frames may arrive meanwhile. Clone the chunks before the logs that they derive from, so that they are never
        // ahead of those logs.
        let (as_sent, one_chain, one) = self.feeds.save();
        let (log, lead_us) = self.with_log(|log| (log.clone(), self.playout.lead_us()));
        let playout_end_us = lead_us.map(|lead| wall_clock_us().saturating_add(lead));
        let listener_delay = self.playout.listener_delay();
        SavedMount { created: self.created, as_sent, one_chain, one, log, playout_end_us, listener_delay }
    }

    /// Restores the mount from a snapshot. Call this before the mount has a source or listeners. Returns false if the
    /// snapshot belongs to a different mount with the same name.
    pub fn restore(&self, saved: SavedMount) -> bool {
        if saved.created != self.created {
            return false;
        }
        if saved.log.newest().is_some() {
            let lead_us = saved.playout_end_us.map_or(0, |end| end.saturating_sub(wall_clock_us()));
            self.playout.set_lead_us(lead_us.min(TOLERANCE_US));
        }
        *self.log.write().expect(UNPOISONED) = saved.log;
        self.feeds.restore(saved.as_sent, saved.one_chain, saved.one);
        if let Some(delay) = saved.listener_delay {
            self.playout.restore_listeners(delay, self.player_buffer(None).max);
        }
        // The handover does not count as idle time.
        *self.last_frame.lock().expect(UNPOISONED) = Some(self.clock.now());
        self.appended.send_modify(|n| *n += 1);
        true
    }
}
