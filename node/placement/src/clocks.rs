//! Compares the nodes' clocks. The correct time is the one that a majority of the voters agrees on.

use autoradio_machine::NodeId;

use crate::{ClusterView, fitness::is_alive};

/// Clocks agree if they differ by at most this much. Certificates are backdated by one day, so they tolerate it.
pub const AGREE_MS: u64 = 24 * 3_600 * 1_000;

/// A clock offset is reported from this size. Reported clock readings are a second old, or more on a busy node.
const FAR_MS: u64 = 60_000;

/// The time that a majority of the voters agrees on, given simultaneous readings of their clocks; `None` if there are
/// too few readings or they disagree.
#[must_use]
pub fn agreed_ms(shown_ms: &[u64], voters: usize) -> Option<u64> {
    let mut shown = shown_ms.to_vec();
    shown.sort_unstable();
    let closest = shown.windows(voters / 2 + 1).min_by_key(|some| some[some.len() - 1] - some[0])?;
    let (first, apart) = (closest[0], closest[closest.len() - 1] - closest[0]);
    (apart <= AGREE_MS).then_some(first + apart / 2)
}

/// A clock's offset from the median of the other clocks, positive if it is ahead. Of two middle values, the nearer one
/// is used.
#[must_use]
pub fn off_ms(own_ms: u64, others_ms: &[u64]) -> i64 {
    let mut others = others_ms.to_vec();
    others.sort_unstable();
    let middle = [others.len().saturating_sub(1) / 2, others.len() / 2];
    let apart =
        middle.into_iter().filter_map(|at| Some(own_ms.cast_signed().wrapping_sub(others.get(at)?.cast_signed())));
    apart.min_by_key(|apart| apart.unsigned_abs()).unwrap_or(0)
}

/// The estimated current reading of a node's clock; `None` if the node is unreachable or does not report its clock.
#[must_use]
pub fn shown_ms(view: &ClusterView, node: NodeId) -> Option<u64> {
    let heard = view.loads.get(&node).filter(|_| is_alive(view, node))?;
    (heard.load.clock_ms > 0).then(|| heard.load.clock_ms.saturating_add(heard.age_ms))
}

/// Describes a node's clock offset from the other reachable members; `None` if the offset is small or unknown.
#[must_use]
pub fn complaint(view: &ClusterView, node: NodeId) -> Option<String> {
    let others = view.catalog.members.keys().filter(|id| **id != node);
    let others: Vec<_> = others.filter_map(|id| shown_ms(view, *id)).collect();
    let off_ms = off_ms(shown_ms(view, node)?, &others);
    let way = if off_ms > 0 { "ahead of" } else { "behind" };
    (off_ms.unsigned_abs() >= FAR_MS).then(|| format!("{} {way} the other nodes", span(off_ms.unsigned_abs())))
}

/// Formats a duration as `3 min`, `5 h` or `80 days`.
fn span(ms: u64) -> String {
    match (ms + 30_000) / 60_000 {
        minutes @ 0..=119 => format!("{minutes} min"),
        minutes @ 120..=2_879 => format!("{} h", minutes / 60),
        minutes => format!("{} days", minutes / 1_440),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    const NOW: u64 = 1_800_000_000_000;
    const DAY: u64 = AGREE_MS;

    #[test]
    fn most_clocks_are_right() {
        assert_eq!(agreed_ms(&[NOW], 1), Some(NOW));
        assert_eq!(agreed_ms(&[NOW + 80 * DAY, NOW, NOW + 10], 3), Some(NOW + 5), "one clock is 80 days ahead");
        assert_eq!(agreed_ms(&[0, NOW, NOW], 3), Some(NOW), "one clock was never set");
        assert_eq!(agreed_ms(&[NOW, NOW + DAY], 2), Some(NOW + DAY / 2), "the largest allowed difference");
        assert_eq!(agreed_ms(&[NOW, NOW, 5, 6, NOW + 2], 5), Some(NOW + 1));
    }

    #[test]
    fn where_no_majority_agrees_nobody_is_right() {
        assert_eq!(agreed_ms(&[NOW], 3), None, "two readings are missing");
        assert_eq!(agreed_ms(&[NOW, NOW + DAY + 1], 2), None);
        assert_eq!(agreed_ms(&[0, NOW, NOW + 80 * DAY], 3), None);
        assert_eq!(agreed_ms(&[], 0), None);
    }

    #[test]
    fn who_is_off_is_known_among_three_and_both_are_told_among_two() {
        let (wrong, ahead) = (NOW + 80 * DAY, (80 * DAY).cast_signed());
        assert_eq!(off_ms(wrong, &[NOW, NOW]), ahead);
        assert_eq!(off_ms(NOW, &[wrong, NOW]), 0);
        assert_eq!((off_ms(NOW, &[wrong]), off_ms(wrong, &[NOW])), (-ahead, ahead));
        assert_eq!(off_ms(NOW, &[]), 0);
    }

    #[test]
    fn a_complaint_says_how_far_and_which_way() {
        let mut it = Example::nodes(3);
        for (id, clock_ms) in [(1, NOW), (2, NOW - 500), (3, NOW)] {
            it.load(id).clock_ms = clock_ms;
        }
        it.heard(2).age_ms = 900;
        let all = |it: &Example| [1, 2, 3].map(|id| complaint(&it.view, id));
        assert_eq!(all(&it), [None, None, None]);
        it.load(3).clock_ms = NOW + 80 * DAY;
        assert_eq!(all(&it), [None, None, Some("80 days ahead of the other nodes".into())]);
        it.load(3).clock_ms = NOW - 3 * 3_600_000;
        assert_eq!(all(&it)[2].as_deref(), Some("3 h behind the other nodes"));
        it.load(3).clock_ms = 0;
        assert_eq!(all(&it), [None, None, None], "an older release does not report its clock");
    }
}

//~ AGREE_MS>SKEW_MAX_MS FAR_MS>SKEW_WARNING_MS shown_ms#0>readings_ms shown_ms#2>reading_ms shown>readings off_ms>offset_ms complaint>describe_skew span>format_duration way>direction heard#0>report most_clocks_are_right>majority_of_clocks_decides where_no_majority_agrees_nobody_is_right>no_time_without_an_agreeing_majority who_is_off_is_known_among_three_and_both_are_told_among_two>three_nodes_identify_the_wrong_clock_and_two_blame_both a_complaint_says_how_far_and_which_way>skew_description_has_size_and_direction
