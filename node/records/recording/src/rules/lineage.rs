//! Traces epochs back through their predecessors, to find the runs that were on different sides of a partition.

use std::{cmp::Reverse, collections::BTreeMap};

use autoradio_media::Position;

/// How the last frame of one run relates to that of a run with a later epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    /// The later frame descends from the earlier one.
    Sequential,
    /// The frames are on different branches. The *senior* branch is the one that stayed longer with the common epoch.
    Concurrent { is_earlier_senior: bool },
    /// A link is missing: an origin began without a log, an epoch was not recorded, or an earlier release recorded it.
    Unknown,
}

/// The predecessor of each epoch.
pub(super) struct Lineage(BTreeMap<u64, Position>);

impl Lineage {
    pub(super) fn new(links: impl Iterator<Item = (u64, Option<Position>)>) -> Self {
        Self(links.filter_map(|(epoch, last)| Some((epoch, last.filter(|last| last.epoch < epoch)?))).collect())
    }

    /// The newest ancestor of `frame` whose epoch is at most `epoch`.
    pub(super) fn ancestor(&self, mut frame: Position, epoch: u64) -> Option<Position> {
        while frame.epoch > epoch {
            frame = *self.0.get(&frame.epoch)?;
        }
        Some(frame)
    }

    pub(super) fn relation(&self, earlier: Position, later: Position) -> Relation {
        match self.ancestor(later, earlier.epoch) {
            None => Relation::Unknown,
            Some(ancestor) if ancestor >= earlier => Relation::Sequential,
            Some(_) => Relation::Concurrent { is_earlier_senior: self.is_senior(earlier, later).unwrap_or(true) },
        }
    }

    /// Follows both branches back to their common epoch. If they leave it at the same frame, the older epoch is senior.
    fn is_senior(&self, frame: Position, other: Position) -> Option<bool> {
        let [mut own, mut other] = [frame, other].map(|frame| (frame, Reverse(frame.epoch)));
        while own.0.epoch != other.0.epoch {
            let newer = if own.0.epoch > other.0.epoch { &mut own } else { &mut other };
            *newer = (*self.0.get(&newer.0.epoch)?, Reverse(newer.0.epoch));
        }
        Some(own > other)
    }
}
