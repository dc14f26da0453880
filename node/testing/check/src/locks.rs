//! Checks mutual exclusion: two clients must never both be entitled to assume that they hold the same lock.

use std::{collections::BTreeMap, fmt};

use crate::{Key, TimeUs, Violation};

/// An interval during which a client was entitled to assume that it held a lock.
///
/// A lock is attached to a lease. The client may rely on the lease for the TTL in the last response. The TTL counts
/// from when the client sent the request, because the server responded later than that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockHold {
    /// The client that held the lock.
    pub client: u32,
    /// The lock's key.
    pub lock: Key,
    /// When the client learned that it had acquired the lock.
    pub from_us: TimeUs,
    /// When the client released the lock, or when its lease could first have expired.
    pub until_us: TimeUs,
}

impl fmt::Display for LockHold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client, lock, from_us, until_us } = self;
        write!(f, "client {client} held {lock} [{from_us}, {until_us}]")
    }
}

/// Checks that no lock had two holders at once.
pub fn check_locks(holds: &[LockHold]) -> Result<(), Violation> {
    // Ignore holds whose lease had expired before the response arrived. The client never relied on such a lock.
    let mut valid: Vec<&LockHold> = holds.iter().filter(|hold| hold.from_us < hold.until_us).collect();
    valid.sort_by_key(|hold| hold.from_us);
    let mut last: BTreeMap<&str, &LockHold> = BTreeMap::new();
    for hold in valid {
        if let Some(before) = last.get(hold.lock.as_str()).filter(|before| before.until_us > hold.from_us) {
            let together_us = before.until_us.min(hold.until_us) - hold.from_us;
            let (one, other) = (Box::new((*before).clone()), Box::new(hold.clone()));
            return Err(Violation::LockOverlap { one, other, together_us });
        }
        last.insert(&hold.lock, hold);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hold(client: u32, lock: &str, from_us: TimeUs, until_us: TimeUs) -> LockHold {
        LockHold { client, lock: lock.into(), from_us, until_us }
    }

    #[test]
    fn sequential_holds_pass() {
        let history = [hold(1, "a", 0, 10), hold(2, "a", 10, 20), hold(3, "b", 5, 15), hold(1, "a", 25, 30)];
        assert_eq!(check_locks(&history), Ok(()));
        // Client 2's lease had expired when its response arrived, so it never relied on the lock.
        assert_eq!(check_locks(&[hold(1, "a", 0, 10), hold(2, "a", 5, 4)]), Ok(()));
    }

    #[test]
    fn overlapping_holds_are_caught_in_any_order() {
        let history = [hold(2, "a", 9, 20), hold(3, "b", 0, 99), hold(1, "a", 0, 10)];
        let found = check_locks(&history);
        assert!(matches!(found, Err(Violation::LockOverlap { together_us: 1, .. })), "{found:?}");
        let within = check_locks(&[hold(1, "a", 0, 100), hold(2, "a", 20, 30)]);
        assert!(matches!(within, Err(Violation::LockOverlap { together_us: 10, .. })), "{within:?}");
    }

    /// Models a paused leader that resumes and renews a lease that its successor has revoked.
    #[test]
    fn renewal_of_revoked_lease_is_caught() {
        let renewed_by_stale_leader = hold(1, "a", 1_000, 10_400_000);
        let next = hold(2, "a", 10_336_000, 13_000_000);
        let text = check_locks(&[renewed_by_stale_leader, next]).unwrap_err().to_string();
        assert!(text.contains("64 ms"), "{text}");
    }
}
