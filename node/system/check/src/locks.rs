//! Checks mutual exclusion: two clients must never both be entitled to assume that they hold the same lock.

use std::{collections::BTreeMap, fmt};

use crate::{Key, TimeUs, Violation};

/// An interval during which a client was entitled to assume that it held a lock.
///
/// A lock is attached to a lease. The client may rely on the lease for the TTL in the last response. The TTL counts
/// from when the client sent the request, because the server responded later than that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// The client that held the lock.
    pub client: u32,
    /// The lock's key.
    pub lock: Key,
    /// When the client learned that it had acquired the lock.
    pub from_us: TimeUs,
    /// When the client released the lock, or when its lease could first have expired.
    pub until_us: TimeUs,
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client, lock, from_us, until_us } = self;
        write!(f, "client {client} held {lock} [{from_us}, {until_us}]")
    }
}

/// Checks that no lock had two holders at once.
///
/// # Errors
/// The first [`Violation`] found.
pub fn locks(holds: &[Hold]) -> Result<(), Violation> {
    // A client whose lease had expired before the response arrived never relied on the lock.
    let mut sure: Vec<&Hold> = holds.iter().filter(|hold| hold.from_us < hold.until_us).collect();
    sure.sort_by_key(|hold| hold.from_us);
    let mut last: BTreeMap<&str, &Hold> = BTreeMap::new();
    for hold in sure {
        if let Some(before) = last.get(hold.lock.as_str()).filter(|before| before.until_us > hold.from_us) {
            let together_us = before.until_us.min(hold.until_us) - hold.from_us;
            let (one, other) = (Box::new((*before).clone()), Box::new(hold.clone()));
            return Err(Violation::HeldByTwo { one, other, together_us });
        }
        last.insert(&hold.lock, hold);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hold(client: u32, lock: &str, from_us: TimeUs, until_us: TimeUs) -> Hold {
        Hold { client, lock: lock.into(), from_us, until_us }
    }

    #[test]
    fn one_after_the_other_passes() {
        let history = [hold(1, "a", 0, 10), hold(2, "a", 10, 20), hold(3, "b", 5, 15), hold(1, "a", 25, 30)];
        assert_eq!(locks(&history), Ok(()));
        // Client 2's lease had expired when its response arrived, so it never relied on the lock.
        assert_eq!(locks(&[hold(1, "a", 0, 10), hold(2, "a", 5, 4)]), Ok(()));
    }

    #[test]
    fn two_at_once_are_caught_in_whatever_order_they_were_recorded() {
        let history = [hold(2, "a", 9, 20), hold(3, "b", 0, 99), hold(1, "a", 0, 10)];
        let found = locks(&history);
        assert!(matches!(found, Err(Violation::HeldByTwo { together_us: 1, .. })), "{found:?}");
        let within = locks(&[hold(1, "a", 0, 100), hold(2, "a", 20, 30)]);
        assert!(matches!(within, Err(Violation::HeldByTwo { together_us: 10, .. })), "{within:?}");
    }

    /// Models a paused leader that resumes and renews a lease that its successor has revoked.
    #[test]
    fn who_was_told_of_a_lease_that_was_gone_is_caught() {
        let told_by_the_sleeper = hold(1, "a", 1_000, 10_400_000);
        let next = hold(2, "a", 10_336_000, 13_000_000);
        let text = locks(&[told_by_the_sleeper, next]).unwrap_err().to_string();
        assert!(text.contains("64 ms"), "{text}");
    }
}

//~ Hold>LockHold locks>check_locks sure>valid one_after_the_other_passes>sequential_holds_pass two_at_once_are_caught_in_whatever_order_they_were_recorded>overlapping_holds_are_caught_in_any_order who_was_told_of_a_lease_that_was_gone_is_caught>renewal_of_revoked_lease_is_caught told_by_the_sleeper>renewed_by_stale_leader
