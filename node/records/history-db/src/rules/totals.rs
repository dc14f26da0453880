//! Sums sessions into totals per period and group.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
};

use serde::{Deserialize, Serialize};

use super::{
    calendar::HOUR_MS,
    names::{Name, Names},
    sessions::{Segment, Session, Sink, Span},
    uniques::Uniques,
};
use crate::query::{Figures, LENGTH_BOUNDS_S};

/// The attribute by which a mount's listeners are split. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Dimension {
    All = 0,
    Country = 1,
    Player = 2,
    /// The listeners of an episode. No other dimension includes them.
    Episode = 3,
}

/// One way of grouping listeners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Grouping {
    pub per_mount: bool,
    pub dimension: Dimension,
}

impl Grouping {
    pub(crate) const EPISODES: Self = Self { per_mount: true, dimension: Dimension::Episode };

    /// The groupings of live listeners. Daily totals hold them all, because peaks cannot be derived from the peaks
    /// of smaller groups.
    pub(crate) fn all() -> Vec<Self> {
        let both = |dimension| [false, true].map(|per_mount| Self { per_mount, dimension });
        [Dimension::All, Dimension::Country, Dimension::Player].into_iter().flat_map(both).collect()
    }
}

/// The totals of one group in one period.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Group {
    pub dimension: Dimension,
    /// Empty for all mounts.
    pub mount: String,
    /// The country, the player family or the episode.
    pub value: String,
    pub totals: Totals,
}

impl Group {
    /// The length of all records of listeners and episodes, given the groups of one period.
    pub(crate) fn overall_ms(groups: &[Self]) -> u64 {
        let counts =
            |it: &&Self| it.dimension == Dimension::Episode || (it.dimension == Dimension::All && it.mount.is_empty());
        groups.iter().filter(counts).map(|group| group.totals.listened_ms).fold(0, u64::saturating_add)
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Totals {
    pub listened_ms: u64,
    pub peak: u64,
    /// The sessions that started before the period and continued in it.
    pub continued: u64,
    /// The sessions that started in the period, by length.
    pub lengths: [u64; 8],
    pub listeners: Uniques,
}

impl Totals {
    /// Adds a later period. Its continued sessions are already counted, unless it is the first period.
    pub(crate) fn append(&mut self, later: &Self, is_first: bool) {
        self.listened_ms = self.listened_ms.saturating_add(later.listened_ms);
        self.peak = self.peak.max(later.peak);
        if is_first {
            self.continued = later.continued;
        }
        self.lengths.iter_mut().zip(later.lengths).for_each(|(sum, count)| *sum = sum.saturating_add(count));
        self.listeners.merge(&later.listeners);
    }

    /// The figures other than the unique listeners.
    pub(crate) fn into_figures(self, period_ms: i64) -> Figures {
        let sessions = self.lengths.iter().copied().fold(0, u64::saturating_add);
        let listened_ms = self.listened_ms as f64;
        Figures {
            listener_hours: listened_ms / HOUR_MS as f64,
            average: listened_ms / period_ms.max(1) as f64,
            peak: self.peak,
            sessions,
            mean_session_s: listened_ms / 1000.0 / sessions.saturating_add(self.continued).max(1) as f64,
            lengths: self.lengths,
            ..Figures::default()
        }
    }
}

#[derive(Default)]
struct Counter {
    totals: Totals,
    /// The end times of the segments that are playing.
    ends: BinaryHeap<Reverse<i64>>,
}

/// Period, dimension, mount and value.
type Key = (usize, Dimension, Option<Name>, Option<Name>);

/// Counts the sessions of consecutive periods.
pub(crate) struct Tally<'a> {
    /// The start of each period, and the end of the last one.
    bounds: &'a [i64],
    groupings: &'a [Grouping],
    counters: BTreeMap<Key, Counter>,
}

impl<'a> Tally<'a> {
    pub(crate) fn new(bounds: &'a [i64], groupings: &'a [Grouping]) -> Self {
        Self { bounds, groupings, counters: BTreeMap::new() }
    }

    /// Returns the groups of each period.
    pub(crate) fn finish(self, names: &Names) -> Vec<Vec<Group>> {
        let mut periods = vec![Vec::new(); self.bounds.len().saturating_sub(1)];
        let text = |name: Option<Name>| name.map_or("", |name| names.text(name)).to_owned();
        for ((period, dimension, mount, value), counter) in self.counters {
            periods[period].push(Group { dimension, mount: text(mount), value: text(value), totals: counter.totals });
        }
        periods
    }

    fn update(&mut self, period: usize, span: &Span, change: impl Fn(&mut Counter)) {
        for grouping in self.groupings {
            let value = match grouping.dimension {
                Dimension::All | Dimension::Episode => None,
                Dimension::Country => Some(span.country),
                Dimension::Player => Some(span.player),
            };
            let key = (period, grouping.dimension, grouping.per_mount.then_some(span.mount), value);
            change(self.counters.entry(key).or_default());
        }
    }
}

impl Sink for Tally<'_> {
    fn segment(&mut self, segment: &Segment) {
        let bounds = self.bounds;
        let first = bounds.partition_point(|bound| *bound <= segment.start_ms).saturating_sub(1);
        for (period, range) in bounds.windows(2).enumerate().skip(first) {
            let listened_ms = segment.within_ms(range[0], range[1]);
            if listened_ms == 0 {
                break;
            }
            let continued = segment.start_ms < range[0] || segment.previous_end_ms.is_some_and(|end| end <= range[0]);
            let start_ms = segment.start_ms.max(range[0]);
            self.update(period, &segment.span, |Counter { totals, ends }| {
                while ends.peek().is_some_and(|end| end.0 <= start_ms) {
                    ends.pop();
                }
                ends.push(Reverse(segment.span.end_ms));
                totals.peak = totals.peak.max(ends.len() as u64);
                totals.listened_ms += listened_ms;
                totals.continued += u64::from(continued);
                totals.listeners.insert(segment.span.listener);
            });
        }
    }

    fn session(&mut self, session: &Session) {
        let next = self.bounds.partition_point(|bound| *bound <= session.first.start_ms);
        if next == 0 || next == self.bounds.len() {
            return;
        }
        let length_ms = session.last.end_ms - session.first.start_ms;
        let class = LENGTH_BOUNDS_S.partition_point(|bound| i64::from(*bound) * 1000 <= length_ms);
        self.update(next - 1, &session.first, |counter| counter.totals.lengths[class] += 1);
    }
}
