//! Compares the nodes' clocks. [`crate::nodes::running_time`] derives the cluster time from them.

use std::time::Duration;

use autoradio_machine::NodeId;
use autoradio_text::duration;

use crate::{
    ClusterView,
    nodes::{eligibility::alive_report, running_time::RunningTime},
};

/// Two clocks count as agreeing if they differ by at most this much. Certificates tolerate this skew, because they are
/// backdated by one day.
pub const SKEW_MAX_MS: u64 = 24 * 3_600 * 1_000;

/// The smallest clock offset that is reported as a problem. It is generous because the readings in load reports are a
/// second old, or older on a busy node.
pub(crate) const SKEW_WARNING_MS: u64 = 60_000;

/// The time that a majority of the voters agrees on, given simultaneous readings of their clocks; `None` if there are
/// too few readings or they disagree.
#[must_use]
pub fn agreed_ms(readings_ms: &[u64], voters: usize) -> Option<u64> {
    let mut readings = readings_ms.to_vec();
    readings.sort_unstable();
    let closest = readings.windows(voters / 2 + 1).min_by_key(|some| some[some.len() - 1] - some[0])?;
    let (first, apart) = (closest[0], closest[closest.len() - 1] - closest[0]);
    (apart <= SKEW_MAX_MS).then_some(first + apart / 2)
}

/// A clock's offset from the median of the other clocks, positive if it is ahead. With an even number of other clocks
/// there are two middle readings, and the one nearer to `own_ms` is used.
#[must_use]
pub fn offset_ms(own_ms: u64, others_ms: &[u64]) -> i64 {
    let mut others = others_ms.to_vec();
    others.sort_unstable();
    let middle = [others.len().saturating_sub(1) / 2, others.len() / 2];
    let apart =
        middle.into_iter().filter_map(|at| Some(own_ms.cast_signed().wrapping_sub(others.get(at)?.cast_signed())));
    apart.min_by_key(|apart| apart.unsigned_abs()).unwrap_or(0)
}

/// The estimated current reading of a node's clock; `None` if the node is unreachable or does not report its clock.
#[must_use]
pub fn reading_ms(view: &ClusterView, node: NodeId) -> Option<u64> {
    let report = alive_report(view, node)?;
    (report.load.clock_ms > 0).then(|| report.load.clock_ms.saturating_add(report.age_ms))
}

/// Describes a node's clock offset from the other reachable members, or else from the cluster time; `None` if the
/// offsets are small or unknown.
#[must_use]
pub fn describe_skew(view: &ClusterView, node: NodeId) -> Option<String> {
    let others = view.catalog.members.keys().filter(|id| **id != node);
    let others: Vec<_> = others.filter_map(|id| reading_ms(view, *id)).collect();
    let own_ms = reading_ms(view, node)?;
    let describe = |others: &[u64], name: &str| {
        let offset_ms = offset_ms(own_ms, others);
        let direction = if offset_ms > 0 { "ahead of" } else { "behind" };
        // Half a minute more rounds to the nearest minute.
        let offset = Duration::from_millis(offset_ms.unsigned_abs() + 30_000);
        (offset_ms.unsigned_abs() >= SKEW_WARNING_MS)
            .then(|| format!("{} {direction} {name}", duration::roughly(offset)))
    };
    describe(&others, "the other servers")
        .or_else(|| describe(&[RunningTime::of(view, node)?.now_ms], "the cluster time"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    const NOW: u64 = 1_800_000_000_000;
    const DAY: u64 = SKEW_MAX_MS;

    #[test]
    fn majority_of_clocks_decides() {
        assert_eq!(agreed_ms(&[NOW], 1), Some(NOW));
        assert_eq!(agreed_ms(&[NOW + 80 * DAY, NOW, NOW + 10], 3), Some(NOW + 5), "one clock is 80 days ahead");
        assert_eq!(agreed_ms(&[0, NOW, NOW], 3), Some(NOW), "one clock was never set");
        assert_eq!(agreed_ms(&[NOW, NOW + DAY], 2), Some(NOW + DAY / 2), "the largest allowed difference");
        assert_eq!(agreed_ms(&[NOW, NOW, 5, 6, NOW + 2], 5), Some(NOW + 1));
    }

    #[test]
    fn no_time_without_an_agreeing_majority() {
        assert_eq!(agreed_ms(&[NOW], 3), None, "two readings are missing");
        assert_eq!(agreed_ms(&[NOW, NOW + DAY + 1], 2), None);
        assert_eq!(agreed_ms(&[0, NOW, NOW + 80 * DAY], 3), None);
        assert_eq!(agreed_ms(&[], 0), None);
    }

    #[test]
    fn three_nodes_identify_the_wrong_clock_and_two_blame_both() {
        let (wrong, ahead) = (NOW + 80 * DAY, (80 * DAY).cast_signed());
        assert_eq!(offset_ms(wrong, &[NOW, NOW]), ahead);
        assert_eq!(offset_ms(NOW, &[wrong, NOW]), 0);
        assert_eq!((offset_ms(NOW, &[wrong]), offset_ms(wrong, &[NOW])), (-ahead, ahead));
        assert_eq!(offset_ms(NOW, &[]), 0);
    }

    #[test]
    fn skew_description_has_size_and_direction() {
        let mut it = Example::nodes(3);
        for (id, clock_ms) in [(1, NOW), (2, NOW - 500), (3, NOW)] {
            it.load(id).clock_ms = clock_ms;
        }
        it.report(2).age_ms = 900;
        let all = |it: &Example| [1, 2, 3].map(|id| describe_skew(&it.view, id));
        assert_eq!(all(&it), [None, None, None]);
        it.load(3).clock_ms = NOW + 80 * DAY;
        assert_eq!(all(&it), [None, None, Some("80 days ahead of the other servers".into())]);
        it.load(3).clock_ms = NOW - 3 * 3_600_000;
        assert_eq!(all(&it)[2].as_deref(), Some("3 h behind the other servers"));
        it.load(3).clock_ms = 0;
        assert_eq!(all(&it), [None, None, None], "a report without a clock is ignored");
        it.load(1).cluster_time = Some(RunningTime { now_ms: NOW - 3 * 3_600_000, ..RunningTime::default() });
        assert_eq!(all(&it)[0].as_deref(), Some("3 h ahead of the cluster time"));
    }
}
