//! Counts the listeners of each play. A listener who rewinds counts for the plays that they received.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use super::{
    names::{Name, Names},
    sessions::{Segment, Sink},
};
use crate::query::Audience;

struct Slot {
    index: usize,
    start_ms: i64,
    end_ms: i64,
    interruptions: Option<Box<Interruptions>>,
    /// The latest end of this play and all earlier ones. A play may lie within another's interruption.
    reach_ms: i64,
    audience: Audience,
    /// The listeners in each country's column. Columns beyond the end have none.
    countries: Vec<u32>,
}

/// A listener who was there only during a gap has not received the play, so its audience needs sets.
#[derive(Default)]
struct Interruptions {
    gaps: Vec<Range<i64>>,
    listeners: BTreeSet<u64>,
    sessions: BTreeSet<u64>,
}

#[derive(Default)]
pub(crate) struct Audiences {
    mounts: BTreeMap<Name, Vec<Slot>>,
    /// The column of each country. A segment reaches several plays, and needs only one lookup for all of them.
    columns: BTreeMap<Name, usize>,
    /// For each mount and listener, the time from the start of the latest live session to the latest end of any.
    listened_live: BTreeMap<(Name, u64), Range<i64>>,
    /// The sessions that have had a delayed segment, each with the time in which it was live before. Their segments
    /// reach the plays in any order.
    rewinding: BTreeMap<u64, Range<i64>>,
    /// The plays that those sessions have received since, as play index, listener and session.
    received: BTreeSet<(usize, u64, u64)>,
}

impl Audiences {
    /// Adds a play under the caller's index. Plays must arrive in order of start time.
    pub(crate) fn add_play(&mut self, index: usize, mount: Name, period: Range<i64>, gaps: Vec<Range<i64>>) {
        let Range { start: start_ms, end: end_ms } = period;
        let interruptions = (!gaps.is_empty()).then(|| Box::new(Interruptions { gaps, ..Interruptions::default() }));
        let slots = self.mounts.entry(mount).or_default();
        let reach_ms = slots.last().map_or(end_ms, |last| last.reach_ms.max(end_ms));
        let (audience, countries) = Default::default();
        slots.push(Slot { index, start_ms, end_ms, interruptions, reach_ms, audience, countries });
    }

    /// Returns the audiences in order of the caller's indexes.
    pub(crate) fn finish(self, names: &Names) -> impl Iterator<Item = (usize, Audience)> {
        let mut slots: Vec<Slot> = self.mounts.into_values().flatten().collect();
        slots.sort_by_key(|slot| slot.index);
        let mut columns: Vec<_> = self.columns.into_iter().map(|(name, column)| (names.text(name), column)).collect();
        columns.sort_unstable();
        slots.into_iter().map(move |slot| {
            let countries = columns.iter().filter_map(|(code, column)| {
                let count = slot.countries.get(*column).filter(|count| **count > 0)?;
                Some(((*code).to_owned(), u64::from(*count)))
            });
            (slot.index, Audience { countries: countries.collect(), ..slot.audience })
        })
    }
}

impl Slot {
    fn within_ms(&self, range: &Range<i64>) -> u64 {
        let (start_ms, end_ms) = (range.start.max(self.start_ms), range.end.min(self.end_ms));
        let gaps = self.interruptions.iter().flat_map(|it| &it.gaps);
        let missed_ms: i64 = gaps.map(|gap| (gap.end.min(end_ms) - gap.start.max(start_ms)).max(0)).sum();
        (end_ms - start_ms - missed_ms).max(0) as u64
    }
}

impl Sink for Audiences {
    fn segment(&mut self, segment: &Segment) {
        let (span, on_air_ms, received_ms) = (&segment.span, segment.on_air_ms(), segment.received_ms());
        let Some(slots) = self.mounts.get_mut(&span.mount) else { return };
        if span.delay_ms > 0 {
            let start_ms = segment.session_start_ms;
            self.rewinding.entry(segment.session).or_insert(start_ms..segment.previous_end_ms.unwrap_or(start_ms));
        }
        let before_rewinding = self.rewinding.get(&segment.session);
        let mut earlier_live = None;
        if let Some(earlier) = segment.earlier_listener {
            earlier_live = self.listened_live.get(&(span.mount, earlier)).cloned();
            if before_rewinding.is_some() {
                let plays = self.received.iter().filter(|(_, _, session)| *session == segment.session);
                let renamed = Vec::from_iter(plays.map(|(play, _, session)| (*play, span.listener, *session)));
                self.received.extend(renamed);
            }
        }
        let live = self.listened_live.entry((span.mount, span.listener)).or_insert(earlier_live.unwrap_or(0..0));
        let next_column = self.columns.len();
        let column = *self.columns.entry(span.country).or_insert(next_column);
        let first = slots.partition_point(|slot| slot.reach_ms <= received_ms.start);
        for slot in slots[first..].iter_mut().take_while(|slot| slot.start_ms < on_air_ms.end) {
            let listened_ms = slot.within_ms(&on_air_ms);
            if listened_ms == 0 && slot.within_ms(&received_ms) == 0 {
                continue;
            }
            let sessions = (slot.index, span.listener, 0)..=(slot.index, span.listener, u64::MAX);
            let has_rewound_here = self.received.range(sessions).next().is_some();
            let (is_new_listener, is_new_session) = match before_rewinding {
                _ if let Some(known) = &mut slot.interruptions => {
                    let is_new_session = known.sessions.insert(segment.session);
                    (known.listeners.insert(span.listener) && is_new_session, is_new_session)
                }
                None => (live.end <= slot.start_ms, segment.is_first_after(slot.start_ms)),
                Some(before) => (
                    slot.within_ms(live) == 0,
                    self.received.insert((slot.index, span.listener, segment.session)) && slot.within_ms(before) == 0,
                ),
            };
            slot.audience.listened_ms += listened_ms;
            slot.audience.unique += u64::from(is_new_listener && !has_rewound_here);
            if is_new_session {
                slot.audience.listeners += 1;
                if slot.countries.len() <= column {
                    slot.countries.resize(self.columns.len(), 0);
                }
                slot.countries[column] += 1;
            }
        }
        if before_rewinding.is_none() {
            *live = segment.session_start_ms..span.end_ms.max(live.end);
        }
    }
}
