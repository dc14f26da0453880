//! Counts the listeners of each play.

use std::collections::BTreeMap;

use super::{
    names::{Name, Names},
    sessions::{Segment, Sink},
};
use crate::query::Audience;

struct Slot {
    index: usize,
    start_ms: i64,
    end_ms: i64,
    /// The latest end of this play and all earlier ones. Plays overlap if a partitioned cluster had two origins.
    reach_ms: i64,
    audience: Audience,
    /// The listeners in each country's column. Columns beyond the end have none.
    countries: Vec<u32>,
}

#[derive(Default)]
pub(crate) struct Audiences {
    mounts: BTreeMap<Name, Vec<Slot>>,
    /// The column of each country. A segment reaches several plays, and needs only one lookup for all of them.
    columns: BTreeMap<Name, usize>,
    /// The latest end of each listener's segments on each mount.
    listened_until: BTreeMap<(Name, u64), i64>,
}

impl Audiences {
    /// Adds a play under the caller's index. Plays must arrive in order of start time.
    pub(crate) fn add_play(&mut self, index: usize, mount: Name, start_ms: i64, end_ms: i64) {
        let slots = self.mounts.entry(mount).or_default();
        let reach_ms = slots.last().map_or(end_ms, |last| last.reach_ms.max(end_ms));
        let (audience, countries) = Default::default();
        slots.push(Slot { index, start_ms, end_ms, reach_ms, audience, countries });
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

impl Sink for Audiences {
    fn segment(&mut self, segment: &Segment) {
        let span = &segment.span;
        let Some(slots) = self.mounts.get_mut(&span.mount) else { return };
        let until_ms = self.listened_until.entry((span.mount, span.listener)).or_insert(i64::MIN);
        let next_column = self.columns.len();
        let column = *self.columns.entry(span.country).or_insert(next_column);
        let first = slots.partition_point(|slot| slot.reach_ms <= segment.start_ms);
        for slot in slots[first..].iter_mut().take_while(|slot| slot.start_ms < span.end_ms) {
            let listened_ms = segment.within_ms(slot.start_ms, slot.end_ms);
            if listened_ms == 0 {
                continue;
            }
            slot.audience.listened_ms += listened_ms;
            slot.audience.unique += u64::from(*until_ms <= slot.start_ms);
            if segment.is_first_after(slot.start_ms) {
                slot.audience.listeners += 1;
                if slot.countries.len() <= column {
                    slot.countries.resize(self.columns.len(), 0);
                }
                slot.countries[column] += 1;
            }
        }
        *until_ms = span.end_ms.max(*until_ms);
    }
}
