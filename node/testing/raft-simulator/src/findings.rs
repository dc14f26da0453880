//! The violations found in a run, and the run's report.

use std::sync::{Arc, Mutex};

use crate::net::UNPOISONED;

/// Collects violations during a run. The first one matters most, because later ones often follow from it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Findings {
    all: Arc<Mutex<Vec<String>>>,
    histories_only: bool,
}

/// The most findings that a run records. Further findings would add no information.
const FINDINGS_MAX: usize = 20;

impl Findings {
    pub(crate) fn new(histories_only: bool) -> Self {
        Self { all: Arc::default(), histories_only }
    }

    /// Records a violation that is only visible in a node's internal state.
    pub(crate) fn add_internal(&self, what: impl Into<String>) {
        if !self.histories_only {
            self.add(what);
        }
    }

    pub(crate) fn add(&self, what: impl Into<String>) {
        let mut all = self.all.lock().expect(UNPOISONED);
        if all.len() < FINDINGS_MAX {
            all.push(what.into());
        }
    }

    pub(crate) fn any(&self) -> bool {
        !self.all.lock().expect(UNPOISONED).is_empty()
    }

    pub(crate) fn all(&self) -> Vec<String> {
        self.all.lock().expect(UNPOISONED).clone()
    }
}

/// The result of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// The violations. It is empty if the run passed.
    pub findings: Vec<String>,
    /// Client operations that got a response.
    pub answered: usize,
    /// All client operations.
    pub operations: usize,
    /// The number of injected faults.
    pub faults: usize,
    /// How often a node installed another node's snapshot.
    pub snapshots_taken: usize,
    /// Members added and removed.
    pub membership_changes: usize,
    /// How often a client held a lock.
    pub holds: usize,
    /// The longest write outage after a single fault, in milliseconds.
    pub longest_outage_ms: u64,
    /// The number of events in the trace.
    pub events: u64,
    /// The hash of the trace. Identical runs have the same hash.
    pub trace: u64,
    /// With `Events::Kept`, one line per event: the time, the hash so far, and a description.
    pub lines: Vec<String>,
}
