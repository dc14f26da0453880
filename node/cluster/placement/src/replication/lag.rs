//! Detects when this node's copy of a mount log falls behind the copies on other nodes. This happens when the upstream
//! node sends audio slower than real time.

use autoradio_machine::{MountName, NodeId};

use crate::{ClusterView, nodes::eligibility::can_supply};

/// Epoch and sequence of a frame.
pub type LogPosition = (u64, u64);

/// A node switches to another upstream after its copy of a log was behind in this many consecutive checks. One check is
/// not enough, because it may coincide with a brief stall.
const LATE_CHECKS_MIN: u32 = 3;
/// Upper limit on the number of consecutive checks in which a copy must lag before it switches to another upstream
/// node. The required number doubles after each switch, because switching does not help if this node's own link is
/// slow.
const LATE_CHECKS_MAX: u32 = 60;

/// The end of the mount's log that each other reachable node has reported.
pub fn reported_ends(view: &ClusterView, mount: &MountName) -> impl Iterator<Item = (NodeId, LogPosition)> {
    let others = view.logs(mount).filter(|(id, _)| *id != view.me && can_supply(view, *id));
    others.map(|(id, log)| (id, log.position()))
}

/// The reachable node that reported the newest frame of the mount, excluding this node and `except`.
#[must_use]
pub fn furthest(view: &ClusterView, mount: &MountName, except: Option<NodeId>) -> Option<(NodeId, LogPosition)> {
    reported_ends(view, mount).filter(|(id, _)| Some(*id) != except).max_by_key(|(_, end)| *end)
}

/// Compares this node's copy of a log with the copies on other nodes, every few seconds.
#[derive(Clone, Debug, Default)]
pub struct LagDetector {
    /// The log position of whichever other node was furthest ahead at the previous check.
    mark: Option<LogPosition>,
    late_checks: u32,
    /// The number of switches since the copy last kept up.
    switches: u32,
}

impl LagDetector {
    /// Compares this copy's position with that of the alternative upstream node that is furthest ahead. Returns whether
    /// it is time to switch.
    pub fn check(&mut self, mine: LogPosition, furthest: Option<LogPosition>) -> bool {
        // The copy is late if it still lacks frames that the other nodes had at the previous check.
        let is_late = Some(mine) < std::mem::replace(&mut self.mark, furthest);
        (self.late_checks, self.switches) = match furthest {
            None => (0, self.switches),
            Some(_) if is_late => (self.late_checks + 1, self.switches),
            Some(_) => (0, 0),
        };
        let must_switch = self.late_checks
            >= LATE_CHECKS_MIN.saturating_mul(2_u32.saturating_pow(self.switches)).min(LATE_CHECKS_MAX);
        if must_switch {
            (self.late_checks, self.switches) = (0, self.switches + 1);
        }
        must_switch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The checks at which a copy switches upstream, if it gains `mine` frames per check while the others gain 100.
    fn switches(lag: &mut LagDetector, start: u64, mine: u64, checks: u64) -> Vec<u64> {
        let check = |n: &u64| lag.check((7, start + n * mine), Some((7, 10_000 + n * 100)));
        (0..checks).filter(check).collect()
    }

    #[test]
    fn only_a_slow_copy_switches_upstream() {
        assert!(switches(&mut LagDetector::default(), 9_950, 100, 100).is_empty());
        assert_eq!(switches(&mut LagDetector::default(), 10_000, 50, 8)[..1], [5]);
        // If switching does not help, it happens less and less often.
        assert_eq!(switches(&mut LagDetector::default(), 1_000, 50, 60), [3, 9, 21, 45]);
    }

    #[test]
    fn copy_that_is_catching_up_does_not_switch() {
        let mut lag = LagDetector::default();
        assert!(!lag.check((7, 0), Some((7, 4_000))));
        assert!(!lag.check((7, 2_000), Some((7, 4_100))));
        assert!(!lag.check((7, 4_150), Some((7, 4_200))));
        assert_eq!(lag.late_checks, 0);
        assert!(!lag.check((6, 9), None), "no other node has the log");
    }
}
