//! Merges the parts of an insert's airing, and decides why an airing was cut or missed.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use super::{
    calendar::DAY_MS,
    timeline::{Entry, MAX_GAP_MS, MAX_SKEW_MS},
};
use crate::{
    day_log::{OnAir, Stretch},
    query::SpotState,
    record::{Insert, Order, Source},
};

/// The records of an airing have reached the database after this time.
const SETTLE_MS: i64 = 15_000;
/// An airing is whole if it lacks at most this much. Two nodes date the same audio slightly differently.
const TOLERANCE_MS: i64 = 1_500;
/// A song that starts this soon after a due time may have been planned to start before it.
const SONG_SLACK_MS: i64 = 10_000;
/// Playout starts a track again if it was interrupted for this long, before as much of it had played.
const REPLAY_MS: i64 = 5_000;
/// No airing waits longer. Queries read this far beyond their range.
const WAIT_MAX_MS: i64 = DAY_MS;
const PLAYOUT: &str = "playout";
const UNKNOWN: &str = "the reason is not known";

/// The parts of one play of an insert.
pub(crate) struct InsertAiring {
    pub insert: Insert,
    pub period: Range<i64>,
    pub parts: Vec<Range<i64>>,
    /// The time that the parts cover.
    pub played_ms: i64,
    /// The start of the first gap between the parts.
    interrupted_ms: Option<i64>,
}

impl InsertAiring {
    /// Whether a part with the same id continues it. A track that starts again keeps its id, but is a new airing.
    fn is_continued_by(&self, insert: &Insert, start_ms: i64) -> bool {
        let gap_ms_max = if self.played_ms < REPLAY_MS { REPLAY_MS } else { MAX_GAP_MS };
        self.insert.due_ms == insert.due_ms && start_ms - self.period.end <= gap_ms_max
    }
}

/// The airings of one mount, in order of start time.
#[derive(Default)]
pub(crate) struct InsertAirings {
    pub all: Vec<InsertAiring>,
    /// The index of the latest airing with each id and track.
    latest: BTreeMap<(u64, String), usize>,
}

impl InsertAirings {
    /// Adds a part. Parts must arrive in order of start time.
    pub(crate) fn push(&mut self, part: Entry<Insert>) {
        let Entry { start_ms, end_ms, subject: insert, .. } = part;
        if end_ms <= start_ms {
            return;
        }
        let key = (insert.id, insert.track.clone());
        let continues = |it: &&mut InsertAiring| it.is_continued_by(&insert, start_ms);
        if let Some(airing) = self.latest.get(&key).and_then(|index| self.all.get_mut(*index)).filter(continues) {
            if start_ms > airing.period.end {
                airing.interrupted_ms.get_or_insert(airing.period.end);
            }
            airing.parts.push(start_ms..end_ms);
            airing.played_ms += (end_ms - start_ms.max(airing.period.end)).max(0);
            airing.period.end = airing.period.end.max(end_ms);
            // A node that takes over after a skip knows only the shortened length.
            airing.insert.planned_ms = airing.insert.planned_ms.max(insert.planned_ms);
        } else {
            self.latest.insert(key, self.all.len());
            let (period, played_ms) = (start_ms..end_ms, end_ms - start_ms);
            self.all.push(InsertAiring {
                insert,
                parts: vec![period.clone()],
                period,
                played_ms,
                interrupted_ms: None,
            });
        }
    }
}

/// The orders of one mount. Several nodes record each.
#[derive(Default)]
pub(crate) struct Orders(BTreeMap<(String, String, u32, i64), Order>);

impl Orders {
    pub(crate) fn push(&mut self, order: Order) {
        let known = self.0.entry((order.clock.clone(), order.playlist.clone(), order.step, order.due_ms)).or_default();
        if known.obstacle.is_empty() {
            *known = order;
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The orders without an airing, each with the next time of its playlist or step.
    pub(crate) fn unfulfilled(&self, airings: &[InsertAiring]) -> Vec<(&Order, Option<i64>)> {
        let mut counts = BTreeMap::<_, usize>::new();
        // An airing that has started again fulfils only one order.
        let inserts = airings.iter().map(|airing| &airing.insert);
        for (key, _) in BTreeSet::from_iter(inserts.map(|it| ((&it.clock, &it.playlist, it.due_ms), it.id))) {
            *counts.entry(key).or_default() += 1;
        }
        let next_times = self.0.values().skip(1).map(Some).chain([None]);
        let next_due_ms = |order: &Order, next: Option<&Order>| {
            let is_same =
                |it: &&Order| (&it.clock, &it.playlist, it.step) == (&order.clock, &order.playlist, order.step);
            next.filter(is_same).map(|next| next.due_ms)
        };
        let mut orders: Vec<_> =
            self.0.values().zip(next_times).map(|(it, next)| (it, next_due_ms(it, next))).collect();
        // If a break lists a playlist twice and it aired once, the step with an obstacle is the one that was missed.
        orders.sort_by_key(|(order, _)| !order.obstacle.is_empty());
        orders.retain(|(order, _)| {
            let count = counts.entry((&order.clock, &order.playlist, Some(order.due_ms))).or_default();
            let is_missed = *count == 0;
            *count = count.saturating_sub(1);
            is_missed
        });
        orders
    }
}

/// What else a mount had on air.
pub(crate) struct Circumstances {
    /// The parts of its source sessions, in order of start time.
    pub sessions: Vec<(Range<i64>, Source)>,
    /// The starts of its songs, in order.
    pub songs_ms: Vec<i64>,
    /// Its timeline, which has the causes.
    pub stretches: Vec<Stretch>,
    pub now_ms: i64,
    /// Whether a time without a session proves that the mount was off air.
    pub is_complete: bool,
}

fn name(source: &Source) -> String {
    match source.kind.as_str() {
        "dj" => format!("the DJ {}", source.dj),
        "source" => "an encoder".into(),
        "relay" => "a relay".into(),
        "fallback" => "a fallback".into(),
        _ => "another source".into(),
    }
}

impl Circumstances {
    /// The first source other than playout that was on air during a period.
    fn other_source(&self, during: Range<i64>) -> Option<&Source> {
        let earlier = self.sessions.iter().take_while(|(period, _)| period.start < during.end);
        earlier.filter(|(period, _)| period.end > during.start).map(|(_, source)| source).find(|it| it.kind != PLAYOUT)
    }

    /// The time for which playout was on air without a break, if it was on air at `time_ms`.
    fn playout_around(&self, time_ms: i64) -> Option<Range<i64>> {
        let mut run: Option<Range<i64>> = None;
        for (period, _) in self.sessions.iter().filter(|(_, source)| source.kind == PLAYOUT) {
            match &mut run {
                Some(run) if period.start <= run.end + TOLERANCE_MS => run.end = run.end.max(period.end),
                _ if period.start > time_ms => break,
                _ => run = Some(period.clone()),
            }
        }
        run.filter(|run| run.contains(&time_ms))
    }

    /// Why the mount lacked its usual audio at a time, or just after it.
    fn cause(&self, time_ms: i64) -> Option<&str> {
        let later = self.stretches.iter().skip_while(|stretch| stretch.period.end <= time_ms);
        let near = later.take_while(|stretch| stretch.period.start <= time_ms + TOLERANCE_MS);
        near.filter(|stretch| stretch.on_air != OnAir::Unknown).find_map(|it| it.causes.first()).map(String::as_str)
    }

    fn off_air(&self, reason: &str, time_ms: i64) -> String {
        match self.cause(time_ms) {
            Some(cause) => format!("{reason}: {cause}"),
            None if self.is_complete => reason.into(),
            None => format!("{reason}, or its records are missing"),
        }
    }

    /// What ended playout's time on air at `end_ms`.
    fn takeover(&self, end_ms: i64, suffix: &str) -> String {
        match self.other_source(end_ms..end_ms + MAX_SKEW_MS) {
            Some(source) => format!("{} went on air{suffix}", name(source)),
            None => self.off_air(&format!("the mount went off air{suffix}"), end_ms),
        }
    }

    /// `None` while the rest of the airing can still come.
    pub(crate) fn state(&self, airing: &InsertAiring) -> Option<SpotState> {
        let Range { start: start_ms, end: end_ms } = airing.period;
        if airing.played_ms + TOLERANCE_MS >= i64::from(airing.insert.planned_ms) {
            return Some(SpotState::Aired);
        }
        if end_ms > self.now_ms - SETTLE_MS {
            return None;
        }
        let reason = match (airing.interrupted_ms, self.playout_around(start_ms.midpoint(end_ms))) {
            (Some(gap_ms), _) => self.takeover(gap_ms, ""),
            (None, Some(run)) if run.end <= end_ms + TOLERANCE_MS => self.takeover(run.end, ""),
            (None, Some(run)) if run.start >= start_ms - TOLERANCE_MS => "the playlists went on air during it".into(),
            (None, Some(_)) => {
                self.cause(start_ms - TOLERANCE_MS).unwrap_or("it was skipped, or faded out for the schedule").into()
            }
            (None, None) => self.cause(start_ms - TOLERANCE_MS).unwrap_or(UNKNOWN).into(),
        };
        Some(SpotState::Cut(reason))
    }

    /// Why an order has no airing. `None` while it can still come. `next_due_ms` is the next order of its playlist.
    pub(crate) fn why_missed(&self, order: &Order, next_due_ms: Option<i64>) -> Option<String> {
        let (due_ms, settled_ms) = (order.due_ms, self.now_ms - SETTLE_MS);
        if due_ms > settled_ms {
            return None;
        }
        let song_after = |time_ms: i64| self.songs_ms.get(self.songs_ms.partition_point(|ms| *ms <= time_ms)).copied();
        let turns_ms = [song_after(due_ms + SONG_SLACK_MS), next_due_ms, Some(due_ms.saturating_add(WAIT_MAX_MS))];
        let has_lost_its_turn = turns_ms.into_iter().flatten().any(|ms| ms <= settled_ms);
        let (run, other) = (self.playout_around(due_ms), self.other_source(due_ms..due_ms + 1));
        let was_on_air = |source: &Source| format!("{} was on air", name(source));
        // A fallback is not the cause if playout had nothing to play.
        if let Some(source) = other.filter(|source| run.is_none() && source.kind != "fallback") {
            return Some(was_on_air(source));
        }
        if !order.obstacle.is_empty() {
            return Some(order.obstacle.clone());
        }
        // Another node may still take playout over.
        let is_over = |end_ms: i64| has_lost_its_turn || end_ms + MAX_GAP_MS <= settled_ms;
        let Some(run) = run else {
            return is_over(due_ms)
                .then(|| other.map_or_else(|| self.off_air("the mount was off air", due_ms), was_on_air));
        };
        let track_end_ms = song_after(due_ms).unwrap_or(i64::MAX);
        let reason = match next_due_ms {
            Some(next_ms) if next_ms < track_end_ms.min(run.end) => {
                "a long track was still playing at its next time".into()
            }
            _ if run.end <= track_end_ms.saturating_add(TOLERANCE_MS) && run.end <= settled_ms => {
                self.takeover(run.end, " before its turn")
            }
            _ => self.cause(due_ms).unwrap_or(UNKNOWN).into(),
        };
        is_over(run.end).then_some(reason)
    }
}
