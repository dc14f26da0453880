//! Hashes all events of a run, so that two runs can be compared.

use std::fmt::Debug;

use autoradio_placement::seeded_hash::mix;

use crate::scenario::Events;

/// Hashes events, and optionally prints or keeps them.
#[derive(Debug)]
pub(crate) struct Trace {
    hash: u64,
    count: u64,
    events: Events,
    lines: Vec<String>,
}

impl Trace {
    pub(crate) fn new(events: Events) -> Self {
        Self { hash: 0, count: 0, events, lines: Vec::new() }
    }

    /// Adds an event. `bytes` are hashed but not shown.
    pub(crate) fn note(&mut self, at_ms: u64, what: &impl Debug, bytes: &[u8]) {
        let text = format!("{what:?}");
        self.hash = [text.as_bytes(), bytes]
            .concat()
            .iter()
            .fold(self.hash ^ mix(at_ms), |h, b| (h ^ u64::from(*b)).wrapping_mul(0x0100_0000_01b3));
        self.count += 1;
        match self.events {
            Events::Dropped => {}
            Events::Printed => println!("{at_ms:>6} {text}"),
            // Include the hash, because runs may diverge in bytes that are not shown.
            Events::Kept => self.lines.push(format!("{at_ms:>6} {:016x} {text}", self.hash)),
        }
    }

    pub(crate) fn hash(&self) -> u64 {
        mix(self.hash)
    }

    pub(crate) fn events(&self) -> u64 {
        self.count
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        self.lines.clone()
    }
}
