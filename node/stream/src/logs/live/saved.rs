//! A mount as it is handed to the next process.

use std::time::SystemTime;

use autoradio_media::{
    MountLog, OneChain,
    playout::{TOLERANCE_US, micros},
};
use serde::{Deserialize, Serialize};

use super::{LiveMount, UNPOISONED};
use crate::logs::chunks::Chunks;

/// All that its listeners' next bytes follow from.
#[derive(Serialize, Deserialize)]
pub struct SavedMount {
    created: u64,
    as_sent: Chunks,
    one_chain: Chunks,
    one: OneChain,
    log: MountLog,
    /// The wall-clock time at which the playout lead is zero, in microseconds since 1970.
    #[serde(default)]
    playout_end_us: Option<i64>,
    #[serde(default)]
    ends_with_fallback: bool,
}

/// The only clock that two processes share. A step of it within the second of a hand-over is corrected like any other gap.
fn wall_clock_us() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, micros)
}

impl LiveMount {
    /// A copy of it, which shares the frames' bytes.
    pub fn save(&self) -> SavedMount {
        // Frames may come meanwhile: each is copied before what it is made of, so that none is ahead of that.
        let as_sent = self.as_sent.chunks.lock().expect(UNPOISONED).clone();
        let one_chain = self.one_chain.chunks.lock().expect(UNPOISONED).clone();
        let one = self.one.lock().expect(UNPOISONED).clone();
        let (log, lead_us) = self.with_log(|log| (log.clone(), self.lead_us()));
        let playout_end_us = lead_us.map(|lead| wall_clock_us().saturating_add(lead));
        let ends_with_fallback = self.ends_with_fallback();
        SavedMount { created: self.created, as_sent, one_chain, one, log, playout_end_us, ends_with_fallback }
    }

    /// Becomes what was saved, before anybody feeds or hears it; false where that was another mount of this name.
    pub fn restore(&self, saved: SavedMount) -> bool {
        if saved.created != self.created {
            return false;
        }
        if saved.log.newest().is_some() {
            let lead_us = saved.playout_end_us.map_or(0, |end| end.saturating_sub(wall_clock_us()));
            self.set_lead_us(lead_us.min(TOLERANCE_US));
        }
        self.set_ends_with_fallback(saved.ends_with_fallback);
        *self.log.write().expect(UNPOISONED) = saved.log;
        *self.one.lock().expect(UNPOISONED) = saved.one;
        *self.as_sent.chunks.lock().expect(UNPOISONED) = saved.as_sent;
        *self.one_chain.chunks.lock().expect(UNPOISONED) = saved.one_chain;
        // The time between two processes is nobody's silence.
        *self.last_frame.lock().expect(UNPOISONED) = Some(self.clock.now());
        self.appended.send_modify(|n| *n += 1);
        true
    }
}
