//! Detects a copy that falls behind other nodes because its upstream sends slower than real time.

use autoradio_machine::{MountName, NodeId};

use crate::{ClusterView, Heard, fitness::is_alive};

/// Epoch and sequence of a frame.
pub type Place = (u64, u64);

/// The copy must be late in this many consecutive checks, because a single check may hit a brief stall.
const LATE_MIN: u32 = 3;
/// The upper limit of that threshold, which doubles after each switch: if every upstream is slow, this node's own link
/// is the cause.
const LATE_MAX: u32 = 60;

/// The reachable node that reported the newest frame of the mount, excluding this node and `except`.
#[must_use]
pub fn furthest(view: &ClusterView, mount: &MountName, beside: Option<NodeId>) -> Option<(NodeId, Place)> {
    let others = view.loads.iter().filter(|(id, _)| **id != view.me && Some(**id) != beside && is_alive(view, **id));
    let place = |(id, heard): (&NodeId, &Heard)| heard.load.mounts.get(mount).map(|log| (*id, (log.epoch, log.seq)));
    others.filter_map(place).max_by_key(|(_, place)| *place)
}

/// Compares a copy with those on other nodes every few seconds.
#[derive(Clone, Debug)]
pub struct Lag {
    /// The position of the most advanced other node at the previous check.
    mark: Option<Place>,
    late: u32,
    patience: u32,
}

impl Default for Lag {
    fn default() -> Self {
        Self { mark: None, late: 0, patience: LATE_MIN }
    }
}

impl Lag {
    /// Compares this copy's position with that of the most advanced alternative upstream. Returns that node when it is
    /// time to switch.
    pub fn look(&mut self, mine: Place, furthest: Option<(NodeId, Place)>) -> Option<NodeId> {
        let Some((node, place)) = furthest else {
            (self.mark, self.late) = (None, 0);
            return None;
        };
        // By now the copy must have what the other nodes had at the previous check, however far behind it started.
        let is_late = self.mark.replace(place).is_some_and(|before| mine < before);
        if !is_late {
            *self = Self { mark: self.mark, ..Self::default() };
            return None;
        }
        self.late += 1;
        if self.late < self.patience {
            return None;
        }
        (self.late, self.patience) = (0, (self.patience * 2).min(LATE_MAX));
        Some(node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The checks at which a copy switches upstream, if it gains `mine` frames per check while the others gain 100.
    fn changes(lag: &mut Lag, start: u64, mine: u64, looks: u64) -> Vec<u64> {
        let look = |n: &u64| lag.look((7, start + n * mine), Some((3, (7, 10_000 + n * 100)))) == Some(3);
        (0..looks).filter(look).collect()
    }

    #[test]
    fn a_copy_that_keeps_step_stays_and_a_slow_one_goes_over() {
        assert!(changes(&mut Lag::default(), 9_950, 100, 100).is_empty());
        assert_eq!(changes(&mut Lag::default(), 10_000, 50, 8)[..1], [5]);
        // If switching does not help, it happens less and less often.
        assert_eq!(changes(&mut Lag::default(), 1_000, 50, 60), [3, 9, 21, 45]);
    }

    #[test]
    fn a_copy_that_has_to_make_up_much_is_let_do_so() {
        let mut lag = Lag::default();
        assert_eq!(lag.look((7, 0), Some((3, (7, 4_000)))), None);
        assert_eq!(lag.look((7, 2_000), Some((3, (7, 4_100)))), None);
        assert_eq!(lag.look((7, 4_150), Some((3, (7, 4_200)))), None);
        assert_eq!(lag.late, 0);
        assert_eq!(lag.look((6, 9), None), None, "no other node has the log");
    }
}

//~ Place>LogPosition place>position Lag>LagDetector look>check looks>checks patience>threshold late>late_checks beside>except heard>report LATE_MIN>LATE_CHECKS_MIN LATE_MAX>LATE_CHECKS_MAX changes>switches a_copy_that_keeps_step_stays_and_a_slow_one_goes_over>only_a_slow_copy_switches_upstream a_copy_that_has_to_make_up_much_is_let_do_so>copy_that_is_catching_up_does_not_switch
