//! Checks that all watchers receive the same events, in order, exactly once, and only for real writes.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Key, Op, Outcome, Revision, Value, Violation};

/// One event that a watcher received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The revision at which the key changed.
    pub revision: Revision,
    /// The key that changed.
    pub key: Key,
    /// The new value, or `None` if the key was deleted.
    pub value: Option<Value>,
}

/// All events that one watcher received, across all its connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchHistory {
    /// A name for the watcher and the member that it was connected to.
    pub watcher: String,
    /// The revision from which the watcher requested events.
    pub from: Revision,
    /// The revision of the last event or progress notification. `changes` must be complete up to this revision.
    pub through: Revision,
    /// The events, in the order of their arrival.
    pub changes: Vec<Change>,
}

/// Checks the watchers' events against each other and against the clients' history.
pub fn check_watches(watched: &[WatchHistory], history: &[Op]) -> Result<(), Violation> {
    for watcher in watched {
        check_order(watcher)?;
        check_none_missed(watcher, history)?;
        check_none_unexpected(watcher, history)?;
    }
    watched.windows(2).try_for_each(|pair| check_same_events(&pair[0], &pair[1]))
}

fn check_order(watcher: &WatchHistory) -> Result<(), Violation> {
    let wrong = |what, change: &Change| {
        let (watcher, key) = (watcher.watcher.clone(), change.key.clone());
        Err(Violation::WatchOrder { watcher, what, revision: change.revision, key })
    };
    let (mut last, mut keys) = (watcher.from, BTreeSet::new());
    for change in &watcher.changes {
        if change.revision < last {
            return wrong("event out of order", change);
        }
        if change.revision > last {
            (last, keys) = (change.revision, BTreeSet::new());
        }
        // Reject a second event for the same key and revision, because a transaction changes a key at most once.
        if !keys.insert(&change.key) {
            return wrong("duplicate event", change);
        }
    }
    Ok(())
}

fn check_none_missed(watcher: &WatchHistory, history: &[Op]) -> Result<(), Violation> {
    let received: BTreeMap<(Revision, &str), Option<Value>> =
        watcher.changes.iter().map(|c| ((c.revision, c.key.as_str()), c.value)).collect();
    for op in history.iter().filter(|op| op.outcome == Outcome::Done) {
        let (Some(Some(value)), Some(revision)) = (op.written_value(), op.revision) else { continue };
        if !(watcher.from..=watcher.through).contains(&revision) {
            continue;
        }
        let saw = received.get(&(revision, op.key.as_str()));
        if saw != Some(&Some(value)) {
            let saw = saw.map_or_else(|| "nothing".to_owned(), |saw| format!("{saw:?}"));
            return Err(Violation::WatchMissed { watcher: watcher.watcher.clone(), op: Box::new(op.clone()), saw });
        }
    }
    Ok(())
}

fn check_none_unexpected(watcher: &WatchHistory, history: &[Op]) -> Result<(), Violation> {
    let mut written: BTreeMap<(&str, Value), bool> = BTreeMap::new();
    for op in history {
        if let Some(Some(value)) = op.written_value() {
            written.insert((&op.key, value), op.outcome == Outcome::Refused);
        }
    }
    let mut seen = BTreeSet::new();
    for change in &watcher.changes {
        let Some(value) = change.value else { continue };
        let why = match written.get(&(change.key.as_str(), value)) {
            None => "was never written",
            Some(true) => "was refused",
            Some(false) if !seen.insert(value) => "was already delivered",
            Some(false) => continue,
        };
        let (watcher, key) = (watcher.watcher.clone(), change.key.clone());
        return Err(Violation::WatchUnexpected { watcher, key, value, revision: change.revision, why });
    }
    Ok(())
}

/// Checks that two watchers received the same events for the revisions that both cover.
fn check_same_events(one: &WatchHistory, other: &WatchHistory) -> Result<(), Violation> {
    let range = one.from.max(other.from)..=one.through.min(other.through);
    let common = |watched: &WatchHistory| {
        let mut common: Vec<_> = watched.changes.iter().filter(|c| range.contains(&c.revision)).cloned().collect();
        common.sort_by(|a, b| (a.revision, &a.key).cmp(&(b.revision, &b.key)));
        common
    };
    let (ours, theirs) = (common(one), common(other));
    if ours == theirs {
        return Ok(());
    }
    let at = ours.iter().zip(&theirs).take_while(|(a, b)| a == b).count();
    let (a, b) = (ours.get(at), theirs.get(at));
    let revision = [a, b].into_iter().flatten().map(|c| c.revision).min().unwrap_or_default();
    let (one, other) = (one.watcher.clone(), other.watcher.clone());
    Err(Violation::WatchMismatch { one, other, revision, differ: format!("{a:?} and {b:?}") })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Action;

    fn change(revision: Revision, key: &str, value: Value) -> Change {
        Change { revision, key: key.into(), value: Some(value) }
    }

    fn watched(watcher: &str, changes: &[Change]) -> WatchHistory {
        WatchHistory { watcher: watcher.into(), from: 2, through: 10, changes: changes.to_vec() }
    }

    fn write(key: &str, value: Value, outcome: Outcome, revision: Revision) -> Op {
        let (key, action) = (key.to_owned(), Action::Write(Some(value)));
        let revision = (outcome == Outcome::Done).then_some(revision);
        Op { client: 1, key, action, called_us: 0, ended_us: 1, outcome, revision, written_at: None }
    }

    fn history() -> Vec<Op> {
        vec![write("a", 1, Outcome::Done, 2), write("b", 2, Outcome::Unknown, 0), write("a", 3, Outcome::Done, 4)]
    }

    #[test]
    fn identical_events_pass() {
        let all = [change(2, "a", 1), change(3, "b", 2), change(4, "a", 3)];
        let mut late = watched("late", &all[1..]);
        late.from = 3;
        let mut early = watched("early", &all[..2]);
        early.through = 3;
        assert_eq!(check_watches(&[watched("one", &all), late, early], &history()), Ok(()));
        // A write with an unknown outcome need not appear.
        assert_eq!(check_watches(&[watched("one", &[all[0].clone(), all[2].clone()])], &history()), Ok(()));
    }

    #[test]
    fn reordered_or_duplicate_events_are_caught() {
        let order = |changes: &[Change]| {
            matches!(check_watches(&[watched("one", changes)], &history()), Err(Violation::WatchOrder { .. }))
        };
        assert!(order(&[change(4, "a", 3), change(2, "a", 1)]));
        assert!(order(&[change(2, "a", 1), change(2, "a", 1), change(4, "a", 3)]));
        assert!(order(&[change(1, "a", 1)]), "the event is older than the requested revision");
    }

    #[test]
    fn event_repeated_with_new_revision_is_caught() {
        let again =
            check_watches(&[watched("one", &[change(2, "a", 1), change(4, "a", 3), change(5, "a", 1)])], &history());
        assert!(matches!(again, Err(Violation::WatchUnexpected { why: "was already delivered", .. })), "{again:?}");
    }

    #[test]
    fn an_acknowledged_write_that_is_missing_is_caught() {
        let missed = check_watches(&[watched("one", &[change(2, "a", 1)])], &history());
        assert!(matches!(missed, Err(Violation::WatchMissed { .. })), "{missed:?}");
        let mut behind = watched("one", &[change(2, "a", 1)]);
        behind.through = 3;
        assert_eq!(check_watches(&[behind], &history()), Ok(()), "the watcher has not reached that revision yet");
    }

    #[test]
    fn unwritten_or_refused_value_is_caught() {
        let mut history = history();
        history.push(write("c", 7, Outcome::Refused, 0));
        for (value, why) in [(7, "was refused"), (8, "was never written")] {
            let changes = [change(2, "a", 1), change(4, "a", 3), change(5, "c", value)];
            let invented = check_watches(&[watched("one", &changes)], &history);
            assert!(
                matches!(&invented, Err(Violation::WatchUnexpected { why: found, .. }) if *found == why),
                "{invented:?}"
            );
        }
    }

    #[test]
    fn differing_watchers_are_caught() {
        let base = [change(2, "a", 1), change(4, "a", 3)];
        let more = [change(2, "a", 1), change(3, "b", 2), change(4, "a", 3)];
        let differs = check_watches(&[watched("one", &base), watched("two", &more)], &history());
        assert!(matches!(differs, Err(Violation::WatchMismatch { revision: 3, .. })), "{differs:?}");
    }
}
