//! Records the inserts that playout has marked in a mount's log.
//!
//! The origin records each insert. A node that dies loses its last records, so the other nodes that have the log remember
//! the recent inserts, and record them when the origin changes or disappears. Queries merge the copies by their ids.

use std::collections::VecDeque;

use autoradio_events::history::{Observer, PartGuard};
use autoradio_machine::{MountName, NodeId};
use autoradio_text::InsertPlay;

/// How long the inserts of another origin are remembered. Its records have reached other nodes long before.
const MEMORY_MS: u64 = 30_000;
/// The most inserts that are remembered. Each lasts about a second or longer.
const REMEMBERED_MAX: usize = 64;
/// Audio that arrives this much later than expected follows an interruption, and begins a new part.
const GAP_MS: u64 = 2_000;

/// Consecutive frames with the same title and origin.
pub(super) struct Stretch {
    pub insert: Option<InsertPlay>,
    pub origin: Option<NodeId>,
    /// Whether this node is the origin.
    pub is_own: bool,
}

/// A part of an insert's play. Its length is that of its frames, so that late frames do not make it look cut.
struct Part {
    insert: InsertPlay,
    start_ms: u64,
    end_ms: u64,
    /// Only the origin has an open record.
    record: Option<PartGuard>,
}

/// What this node remembers about a mount's inserts between polls.
#[derive(Default)]
pub(super) struct InsertTracker {
    origin: Option<NodeId>,
    current: Option<Part>,
    /// The ended parts of another origin, oldest first.
    recent: VecDeque<Part>,
}

impl InsertTracker {
    /// Takes the new frames, of which the last arrived at `audio_ms`. Each stretch comes with the play time from its
    /// start to the end of the log.
    pub(super) fn update(
        &mut self,
        history: &Observer,
        mount: &MountName,
        audio_ms: u64,
        stretches: Vec<(Stretch, u64)>,
    ) {
        let mut stretches = stretches.into_iter().peekable();
        while let Some((Stretch { insert, origin, is_own }, age_ms)) = stretches.next() {
            let start_ms = audio_ms.saturating_sub(age_ms);
            let length_ms = age_ms.saturating_sub(stretches.peek().map_or(0, |(_, later_ms)| *later_ms));
            if std::mem::replace(&mut self.origin, origin) != origin {
                self.lose_origin(history, mount);
            }
            let continues = |part: &Part| Some(&part.insert) == insert.as_ref() && start_ms <= part.end_ms + GAP_MS;
            if !self.current.as_ref().is_some_and(continues) {
                self.end_current();
                self.current = insert.map(|insert| {
                    let record = is_own.then(|| history.insert(mount, start_ms, insert.clone()));
                    Part { insert, start_ms, end_ms: start_ms, record }
                });
            }
            if let Some(part) = &mut self.current {
                part.end_ms += length_ms;
                if let Some(record) = &mut part.record {
                    record.set_end(part.end_ms);
                }
            }
        }
        let surplus = self.recent.len().saturating_sub(REMEMBERED_MAX);
        self.recent.drain(..surplus);
        self.recent.retain(|part| part.end_ms + MEMORY_MS >= audio_ms);
    }

    fn end_current(&mut self) {
        self.recent.extend(self.current.take().filter(|part| part.record.is_none()));
    }

    /// Ends the current insert, and records those that the last origin may not have stored.
    pub(super) fn lose_origin(&mut self, history: &Observer, mount: &MountName) {
        self.end_current();
        for part in self.recent.drain(..) {
            history.insert(mount, part.start_ms, part.insert).set_end(part.end_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use autoradio_events::history::Subject;

    use super::*;

    /// The time of a poll, the origin, and the new inserts' ids with their ages. This node is 1, and a song has the id 0.
    type Step<'a> = (u64, NodeId, &'a [(u64, u64)]);

    /// Returns the id, the start and the end of each record.
    fn record(steps: &[Step<'_>]) -> Vec<(u64, u64, Option<u64>)> {
        let (history, mount) = (Observer::default(), MountName::parse("/a").unwrap());
        let mut tracker = InsertTracker::default();
        history.start(0);
        for &(audio_ms, origin, ids) in steps {
            let stretch = |&(id, age_ms): &(u64, u64)| {
                let insert = (id > 0).then(|| InsertPlay { id, ..InsertPlay::default() });
                (Stretch { insert, origin: Some(origin), is_own: origin == 1 }, age_ms)
            };
            tracker.update(&history, &mount, audio_ms, ids.iter().map(stretch).collect());
        }
        let parts = history.drain().unwrap().parts.into_iter();
        parts
            .map(|part| match part.subject {
                Subject::Insert(insert) => (insert.id, part.start_ms, part.end_ms),
                other => panic!("{other:?}"),
            })
            .collect()
    }

    #[test]
    fn each_short_insert_of_a_break_is_recorded() {
        let found = record(&[(103_000, 1, &[(1, 2_500), (2, 1_500), (3, 500)]), (104_000, 1, &[(3, 1_000), (0, 500)])]);
        assert_eq!(found, [(1, 100_500, Some(101_500)), (2, 101_500, Some(102_500)), (3, 102_500, Some(103_500))]);
    }

    #[test]
    fn length_is_that_of_the_audio_and_a_pause_begins_a_new_part() {
        let found = record(&[(101_000, 1, &[(1, 1_000)]), (102_700, 1, &[(1, 1_000)]), (110_000, 1, &[(1, 500)])]);
        assert_eq!(found, [(1, 100_000, Some(102_000)), (1, 109_500, None)]);
    }

    #[test]
    fn recent_inserts_of_another_origin_are_recorded_only_when_it_changes() {
        let before: [Step<'_>; 2] = [(11_000, 2, &[(1, 1_000)]), (103_000, 2, &[(2, 2_000), (3, 1_000)])];
        assert_eq!(record(&before), []);
        let remembered = [(2, 101_000, Some(102_000)), (3, 102_000, Some(103_000))];
        assert_eq!(record(&[before[0], before[1], (105_000, 3, &[(3, 500)])]), remembered);
        let found = record(&[before[0], before[1], (105_000, 1, &[(3, 500)])]);
        assert_eq!(found, [remembered[0], remembered[1], (3, 104_500, None)]);
    }
}
