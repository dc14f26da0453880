//! A place in a mount's chunks, for who sends them to many listeners and waits for none.

use std::sync::Arc;

use autoradio_watched::Watched;

use super::{LiveMount, UNPOISONED, Way};
use crate::logs::Chunk;

/// Which chunks somebody is sent: those of one mount in one way. A mount that was made anew is another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LineId(usize, Way);

impl LineId {
    /// By its address, which no other has for as long as somebody holds it.
    pub(super) fn of(live: &Arc<LiveMount>, way: Way) -> Self {
        Self(Arc::as_ptr(live).addr(), way)
    }
}

/// What follows a place.
pub enum Next {
    /// This, which is the place now.
    Chunk(Chunk),
    /// Nothing yet.
    Nothing,
    /// The mount has ended, or what followed is kept no more.
    Lost,
}

/// A place in a mount's chunks. It counts as no listener.
#[derive(Debug)]
pub struct Cursor {
    pub(super) live: Arc<LiveMount>,
    pub(super) way: Way,
    pub(super) number: u64,
}

impl Cursor {
    /// The mount.
    pub fn live(&self) -> &LiveMount {
        &self.live
    }

    /// That of the last chunk that it has passed.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// Goes on by one chunk, if there is one.
    pub fn advance(&mut self) -> Next {
        let line = self.live.line(self.way);
        if line.sealed.look(|sealed| sealed.ended) {
            return Next::Lost;
        }
        let after = line.chunks.lock().expect(UNPOISONED).after(self.number);
        match after {
            Ok(Some(chunk)) => {
                self.number += 1;
                Next::Chunk(chunk)
            }
            Ok(None) => Next::Nothing,
            Err(_missed) => Next::Lost,
        }
    }
}
