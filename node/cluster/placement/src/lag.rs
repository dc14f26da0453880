//! Detects when this node's copy of a mount log falls behind the copies on other nodes. This happens when the upstream
//! node sends audio slower than real time.

use autoradio_machine::{MountName, NodeId};

use crate::{ClusterView, LoadReport, eligibility::can_supply};

/// Epoch and sequence of a frame.
pub type LogPosition = (u64, u64);

/// A node switches to another upstream after its copy of a log was behind in this many consecutive checks. One check is
/// not enough, because it may coincide with a brief stall.
const LATE_CHECKS_MIN: u32 = 3;
/// Upper limit on the number of consecutive checks in which a copy must lag before it switches to another upstream
/// node. The required number doubles after each switch, because switching does not help if this node's own link is
/// slow.
const LATE_CHECKS_MAX: u32 = 60;

/// The reachable node that reported the newest frame of the mount, excluding this node and `except`.
#[must_use]
pub fn furthest(view: &ClusterView, mount: &MountName, except: Option<NodeId>) -> Option<(NodeId, LogPosition)> {
    let others = view.loads.iter().filter(|(id, _)| **id != view.me && Some(**id) != except && can_supply(view, **id));
    let position =
        |(id, report): (&NodeId, &LoadReport)| report.load.mounts.get(mount).map(|log| (*id, (log.epoch, log.seq)));
    others.filter_map(position).max_by_key(|(_, position)| *position)
}

/// Compares this node's copy of a log with the copies on other nodes, every few seconds.
#[derive(Clone, Debug)]
pub struct LagDetector {
    /// The log position of whichever other node was furthest ahead at the previous check.
    mark: Option<LogPosition>,
    late_checks: u32,
    threshold: u32,
}

impl Default for LagDetector {
    fn default() -> Self {
        Self { mark: None, late_checks: 0, threshold: LATE_CHECKS_MIN }
    }
}

impl LagDetector {
    /// Compares this copy's position with that of the alternative upstream node that is furthest ahead. Returns that
    /// node when it is time to switch to it.
    pub fn check(&mut self, mine: LogPosition, furthest: Option<(NodeId, LogPosition)>) -> Option<NodeId> {
        let Some((node, position)) = furthest else {
            (self.mark, self.late_checks) = (None, 0);
            return None;
        };
        // The copy is late if it still lacks frames that the other nodes had at the previous check.
        let is_late = self.mark.replace(position).is_some_and(|before| mine < before);
        if !is_late {
            *self = Self { mark: self.mark, ..Self::default() };
            return None;
        }
        self.late_checks += 1;
        if self.late_checks < self.threshold {
            return None;
        }
        (self.late_checks, self.threshold) = (0, (self.threshold * 2).min(LATE_CHECKS_MAX));
        Some(node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The checks at which a copy switches upstream, if it gains `mine` frames per check while the others gain 100.
    fn switches(lag: &mut LagDetector, start: u64, mine: u64, checks: u64) -> Vec<u64> {
        let check = |n: &u64| lag.check((7, start + n * mine), Some((3, (7, 10_000 + n * 100)))) == Some(3);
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
        assert_eq!(lag.check((7, 0), Some((3, (7, 4_000)))), None);
        assert_eq!(lag.check((7, 2_000), Some((3, (7, 4_100)))), None);
        assert_eq!(lag.check((7, 4_150), Some((3, (7, 4_200)))), None);
        assert_eq!(lag.late_checks, 0);
        assert_eq!(lag.check((6, 9), None), None, "no other node has the log");
    }
}
