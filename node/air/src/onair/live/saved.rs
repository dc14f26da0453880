//! A mount as it is handed to the next process.

use autoradio_media::{MountLog, OneChain};
use serde::{Deserialize, Serialize};

use super::{LiveMount, UNPOISONED};
use crate::onair::chunks::Chunks;

/// All that its listeners' next bytes follow from.
#[derive(Serialize, Deserialize)]
pub(crate) struct SavedMount {
    created: u64,
    as_sent: Chunks,
    one_chain: Chunks,
    one: OneChain,
    log: MountLog,
}

impl LiveMount {
    /// A copy of it, which shares the frames' bytes.
    pub(crate) fn save(&self) -> SavedMount {
        // Frames may come meanwhile: each is copied before what it is made of, so that none is ahead of that.
        let as_sent = self.as_sent.chunks.lock().expect(UNPOISONED).clone();
        let one_chain = self.one_chain.chunks.lock().expect(UNPOISONED).clone();
        let one = self.one.lock().expect(UNPOISONED).clone();
        SavedMount { created: self.created, as_sent, one_chain, one, log: self.with_log(MountLog::clone) }
    }

    /// Becomes what was saved, before anybody feeds or hears it; false where that was another mount of this name.
    pub(crate) fn restore(&self, saved: SavedMount) -> bool {
        if saved.created != self.created {
            return false;
        }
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
