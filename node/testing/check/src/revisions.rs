//! Checks that each write has its own revision and that revisions never decrease in real time.

use std::collections::BTreeMap;

use crate::{Action, Op, Outcome, Revision, Value, Violation};

/// Checks the revisions in all responses of a store, across all keys:
/// - No two writes have the same revision.
/// - An operation that starts after another has ended has a greater revision. A read may also have the same revision.
/// - A read and the write of a value agree on the revision at which the value was written.
pub fn check_revisions(history: &[Op]) -> Result<(), Violation> {
    check_unique(history)?;
    check_real_time_order(history)?;
    check_reads_match_writes(history)
}

/// Whether an operation changed the store.
fn wrote(op: &Op) -> bool {
    // Exclude deletions, because deleting a missing key changes nothing and returns the previous revision.
    op.outcome == Outcome::Done && !matches!(op.action, Action::Read | Action::Write(None))
}

fn check_unique(history: &[Op]) -> Result<(), Violation> {
    let mut by_revision: BTreeMap<Revision, &Op> = BTreeMap::new();
    for op in history.iter().filter(|op| wrote(op)) {
        let Some(revision) = op.revision else { continue };
        if let Some(one) = by_revision.insert(revision, op) {
            return Err(Violation::DuplicateRevision { revision, one: boxed(one), other: boxed(op) });
        }
    }
    Ok(())
}

fn check_real_time_order(history: &[Op]) -> Result<(), Violation> {
    let completed = || history.iter().filter(|op| op.is_completed()).filter_map(|op| op.revision.map(|r| (op, r)));
    let mut ended: Vec<_> = completed().collect();
    ended.sort_by_key(|(op, _)| op.ended_us);
    let mut called: Vec<_> = completed().collect();
    called.sort_by_key(|(op, _)| op.called_us);
    let mut ended = ended.into_iter().peekable();
    let mut greatest: Option<(&Op, Revision)> = None;
    for (later, revision) in called {
        while let Some(next) = ended.next_if(|(op, _)| op.ended_us < later.called_us) {
            if greatest.is_none_or(|(_, most)| next.1 > most) {
                greatest = Some(next);
            }
        }
        if let Some((earlier, most)) = greatest
            && (revision < most || (revision == most && wrote(later)))
        {
            return Err(Violation::RevisionOutOfOrder { earlier: boxed(earlier), later: boxed(later) });
        }
    }
    Ok(())
}

fn check_reads_match_writes(history: &[Op]) -> Result<(), Violation> {
    let write = |op: &'_ Op| Some((op.written_value()??, op.revision?));
    let acknowledged: BTreeMap<Value, (&Op, Revision)> = history
        .iter()
        .filter(|op| op.outcome == Outcome::Done)
        .filter_map(|op| write(op).map(|(value, revision)| (value, (op, revision))))
        .collect();
    for read in history {
        let (Some(Some(value)), Some(written_at)) = (read.observed_value(), read.written_at) else { continue };
        if let Some((write, revision)) = acknowledged.get(&value)
            && *revision != written_at
        {
            return Err(Violation::RevisionMismatch { write: boxed(write), read: boxed(read), written_at });
        }
    }
    Ok(())
}

fn boxed(op: &Op) -> Box<Op> {
    Box::new(op.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn op(action: Action, called_us: u64, outcome: Outcome, revision: Revision) -> Op {
        let (key, ended_us) = ("k".to_owned(), called_us + 5);
        Op { client: 1, key, action, called_us, ended_us, outcome, revision: Some(revision), written_at: None }
    }

    fn write(called: u64, value: Value, revision: Revision) -> Op {
        op(Action::Write(Some(value)), called, Outcome::Done, revision)
    }

    fn read(called: u64, value: Value, revision: Revision, written_at: Revision) -> Op {
        Op { written_at: Some(written_at), ..op(Action::Read, called, Outcome::Saw(Some(value)), revision) }
    }

    #[test]
    fn a_good_history_passes() {
        let unknown = Op { outcome: Outcome::Unknown, revision: None, ..write(12, 9, 0) };
        let history = [write(0, 1, 2), write(10, 2, 3), unknown, read(20, 2, 3, 3), read(30, 2, 4, 3), write(40, 3, 5)];
        assert_eq!(check_revisions(&history), Ok(()));
        // Concurrent writes may get their revisions in either order.
        assert_eq!(check_revisions(&[write(0, 1, 3), write(4, 2, 2)]), Ok(()));
        // Deleting a missing key keeps the revision.
        assert_eq!(check_revisions(&[write(0, 1, 2), op(Action::Write(None), 10, Outcome::Done, 2)]), Ok(()));
    }

    #[test]
    fn decreasing_revision_is_caught() {
        let back = |history: &[Op]| matches!(check_revisions(history), Err(Violation::RevisionOutOfOrder { .. }));
        assert!(back(&[write(0, 1, 3), write(10, 2, 2)]));
        assert!(back(&[write(0, 1, 3), read(10, 1, 2, 2)]));
        // A write must get a greater revision than an earlier read.
        assert!(back(&[read(0, 1, 3, 2), write(10, 2, 3)]));
        // The comparison uses the greatest earlier revision, not the most recent one.
        assert!(back(&[write(0, 1, 9), read(1, 1, 3, 3), read(20, 1, 4, 3)]));
    }

    #[test]
    fn duplicate_revision_is_caught() {
        assert!(matches!(
            check_revisions(&[write(0, 1, 3), write(2, 2, 3)]),
            Err(Violation::DuplicateRevision { revision: 3, .. })
        ));
    }

    #[test]
    fn read_with_wrong_revision_is_caught() {
        let wrong = check_revisions(&[write(0, 1, 3), read(10, 1, 4, 4)]);
        assert!(matches!(wrong, Err(Violation::RevisionMismatch { written_at: 4, .. })), "{wrong:?}");
    }
}
