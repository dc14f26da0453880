//! Whether a copy falls behind what other nodes have, since it comes from one that sends slower than the stream plays.

use autoradio_machine::{MountName, NodeId};

use crate::{ClusterView, Heard, fitness::is_alive};

/// Epoch and sequence of a frame.
pub type Place = (u64, u64);

/// So many looks in a row must find the copy late: one may come in the middle of a hiccup.
const LATE_MIN: u32 = 3;
/// The most that are waited for before another node is tried: where all are slow, it is this node's own line.
const LATE_MAX: u32 = 60;

/// The living node whose log of the mount went furthest when it last said so, without this one and `beside`.
#[must_use]
pub fn furthest(view: &ClusterView, mount: &MountName, beside: Option<NodeId>) -> Option<(NodeId, Place)> {
    let others = view.loads.iter().filter(|(id, _)| **id != view.me && Some(**id) != beside && is_alive(view, **id));
    let place = |(id, heard): (&NodeId, &Heard)| heard.load.mounts.get(mount).map(|log| (*id, (log.epoch, log.seq)));
    others.filter_map(place).max_by_key(|(_, place)| *place)
}

/// Compares a copy with the others, once each few seconds.
#[derive(Clone, Debug)]
pub struct Lag {
    /// Where the furthest of the others was at the look before.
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
    /// Looks at how far this copy is, and the furthest of the nodes that it could come from instead. That node, when it is
    /// time to go over.
    pub fn look(&mut self, mine: Place, furthest: Option<(NodeId, Place)>) -> Option<NodeId> {
        let Some((node, place)) = furthest else {
            (self.mark, self.late) = (None, 0);
            return None;
        };
        // What others had a look ago has to be here by now, however much was to be made up.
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

    /// Looks at a copy that gains `mine` frames a look while the others gain 100; at which looks it goes over.
    fn changes(lag: &mut Lag, start: u64, mine: u64, looks: u64) -> Vec<u64> {
        let look = |n: &u64| lag.look((7, start + n * mine), Some((3, (7, 10_000 + n * 100)))) == Some(3);
        (0..looks).filter(look).collect()
    }

    #[test]
    fn a_copy_that_keeps_step_stays_and_a_slow_one_goes_over() {
        assert!(changes(&mut Lag::default(), 9_950, 100, 100).is_empty());
        assert_eq!(changes(&mut Lag::default(), 10_000, 50, 8)[..1], [5]);
        // Where another is no better, less and less often.
        assert_eq!(changes(&mut Lag::default(), 1_000, 50, 60), [3, 9, 21, 45]);
    }

    #[test]
    fn a_copy_that_has_to_make_up_much_is_let_do_so() {
        let mut lag = Lag::default();
        assert_eq!(lag.look((7, 0), Some((3, (7, 4_000)))), None);
        assert_eq!(lag.look((7, 2_000), Some((3, (7, 4_100)))), None);
        assert_eq!(lag.look((7, 4_150), Some((3, (7, 4_200)))), None);
        assert_eq!(lag.late, 0);
        assert_eq!(lag.look((6, 9), None), None, "nobody else has it");
    }
}
