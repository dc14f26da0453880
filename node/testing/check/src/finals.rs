//! Checks that all members have the same state once the workload has stopped.

use std::collections::BTreeMap;

use crate::{Key, Revision, Value, Violation, watch::Change};

/// The state of one member at the end of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FinalState {
    /// The member's name, used in error messages.
    pub member: String,
    /// The current revision of the member's store.
    pub revision: Revision,
    /// The hash of the member's key history (etcd's HashKV).
    pub hash: u32,
    /// Each key's value, and the revision at which that value was written.
    pub keys: BTreeMap<Key, (Value, Revision)>,
}

/// Checks that all members have the same state.
///
/// If `changes` is given, it must list every change since the first revision. Replaying it must produce the same keys.
pub fn check_final_states(members: &[FinalState], changes: Option<&[Change]>) -> Result<(), Violation> {
    for pair in members.windows(2) {
        compare_states(&pair[0], &pair[1], true)?;
    }
    let (Some(first), Some(changes)) = (members.first(), changes) else { return Ok(()) };
    let mut keys = BTreeMap::new();
    for change in changes {
        match change.value {
            Some(value) => keys.insert(change.key.clone(), (value, change.revision)),
            None => keys.remove(&change.key),
        };
    }
    let replayed = FinalState { member: "the replayed events".into(), keys, ..FinalState::default() };
    compare_states(first, &replayed, false)
}

fn compare_states(one: &FinalState, other: &FinalState, hashes: bool) -> Result<(), Violation> {
    let all: std::collections::BTreeSet<_> = one.keys.keys().chain(other.keys.keys()).collect();
    let key = all.into_iter().find(|key| one.keys.get(*key) != other.keys.get(*key));
    let differ = match key {
        Some(key) => format!("{key}: {:?} and {:?}", one.keys.get(key), other.keys.get(key)),
        None if hashes && one.revision != other.revision => {
            format!("revision {} and {}", one.revision, other.revision)
        }
        None if hashes && one.hash != other.hash => format!("hash {:08x} and {:08x}", one.hash, other.hash),
        None => return Ok(()),
    };
    Err(Violation::FinalStateMismatch { one: one.member.clone(), other: other.member.clone(), differ })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(member: &str) -> FinalState {
        let keys = BTreeMap::from([("a".to_owned(), (1, 2)), ("b".to_owned(), (2, 3))]);
        FinalState { member: member.into(), revision: 3, hash: 7, keys }
    }

    fn changes() -> Vec<Change> {
        let change = |revision, key: &str, value| Change { revision, key: key.into(), value };
        vec![change(2, "a", Some(1)), change(2, "c", Some(9)), change(3, "b", Some(2)), change(3, "c", None)]
    }

    #[test]
    fn equal_states_pass() {
        assert_eq!(check_final_states(&[state("one"), state("two"), state("three")], Some(&changes())), Ok(()));
    }

    #[test]
    fn each_difference_is_caught() {
        let caught = |change: fn(&mut FinalState), what: &str| {
            let mut other = state("two");
            change(&mut other);
            let text = check_final_states(&[state("one"), other], None).expect_err(what).to_string();
            assert!(text.contains(what), "{text}");
        };
        caught(|s| s.hash = 8, "hash 00000007 and 00000008");
        caught(|s| s.revision = 4, "revision 3 and 4");
        caught(|s| s.keys.retain(|key, _| key != "b"), "b: Some((2, 3)) and None");
        caught(|s| s.keys.extend([("b".into(), (2, 4))]), "b:");
        caught(|s| s.keys.extend([("z".into(), (2, 4))]), "z: None");
    }

    #[test]
    fn state_that_differs_from_replayed_events_is_caught() {
        assert!(check_final_states(&[state("one")], Some(&changes()[..3])).is_err());
    }
}
