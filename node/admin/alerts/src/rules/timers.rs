//! Measures how long each condition has held, or has been gone.

use std::collections::BTreeMap;

use super::{
    RECOVERY_MS,
    findings::{Findings, State, Subject},
    is_of_mount,
};

/// The time that a condition has held is forgotten after its state has been unknown for this long.
const UNKNOWN_MAX_MS: u64 = 60_000;

#[derive(Clone, Copy, Debug, Default)]
struct Timer {
    /// When the condition began, in milliseconds since 1970, and how long it has held since.
    held: Option<(u64, u64)>,
    /// The time since the condition last held.
    absent_ms: u64,
    /// How long the condition has certainly been gone.
    clear_ms: u64,
}

/// The timers of the conditions that hold or have an open incident. They count only time that this node has observed.
#[derive(Clone, Debug, Default)]
pub(super) struct Timers(BTreeMap<Subject, Timer>);

impl Timers {
    pub(super) fn advance(
        &mut self,
        findings: &Findings,
        open: impl Iterator<Item = Subject>,
        elapsed_ms: u64,
        now_ms: u64,
    ) {
        let mut before = std::mem::take(&mut self.0);
        let pending: Vec<_> = before.iter().filter(|(_, it)| it.held.is_some()).map(|(it, _)| it.clone()).collect();
        for subject in findings.holding().map(|(subject, _)| subject.clone()).chain(open).chain(pending) {
            self.0.entry(subject).or_insert_with_key(|subject| {
                let Timer { held, absent_ms, clear_ms } = before.remove(subject).unwrap_or_default();
                let (absent_ms, clear_ms) = (absent_ms + elapsed_ms, clear_ms + elapsed_ms);
                match findings.state(subject) {
                    State::Holds(_) => {
                        let held = held.map_or((now_ms, 0), |(since_ms, held_ms)| (since_ms, held_ms + elapsed_ms));
                        Timer { held: Some(held), absent_ms: 0, clear_ms: 0 }
                    }
                    State::Unknown => {
                        Timer { held: held.filter(|_| absent_ms < UNKNOWN_MAX_MS), absent_ms, clear_ms: 0 }
                    }
                    // A source that keeps returning for a moment is an outage. Nodes that restart in turn are not.
                    State::Clear => {
                        let held = held.filter(|_| is_of_mount(subject.0) && clear_ms < RECOVERY_MS);
                        Timer { held, absent_ms, clear_ms }
                    }
                }
            });
        }
    }

    /// When the condition began, if it has held for `delay_ms`.
    pub(super) fn held_since(&self, subject: &Subject, delay_ms: u64) -> Option<u64> {
        self.0.get(subject)?.held.filter(|(_, held_ms)| *held_ms >= delay_ms).map(|(since_ms, _)| since_ms)
    }

    pub(super) fn clear_ms(&self, subject: &Subject) -> u64 {
        self.0.get(subject).map_or(0, |timer| timer.clear_ms)
    }
}
