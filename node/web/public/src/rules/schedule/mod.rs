//! A station's public schedule, and its forms: the week on the page, the calendar and the JSON.
//!
//! Only a show's name, description and cover are public. Its DJs' login names and its content are not.

pub(crate) mod calendar;
pub(crate) mod json;
#[cfg(test)]
mod tests;
pub(crate) mod week;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use autoradio_machine::{
    Mount, MountName, UniqueId,
    library::Library,
    show::{Show, Times},
};
use autoradio_placement::seeded_hash::hash;
use autoradio_text::duration::DAY_MS;
use jiff::{
    Timestamp,
    civil::{Date, DateTime},
    tz::TimeZone,
};

/// The days before and after today that a schedule covers. They fill the month views around today.
const PAST_DAYS: u64 = 42;
const FUTURE_DAYS: u64 = 92;

#[derive(Debug)]
struct StoredEntry {
    /// An index into the mount's shows, and then the dayparts.
    show: usize,
    regular_start: DateTime,
    period: Range<u64>,
    is_continuation: bool,
}

/// An uninterrupted period in which a show is on air.
#[derive(Clone, Debug)]
pub(crate) struct Entry<'a> {
    pub(crate) show: &'a Show,
    /// Identifies the broadcast within its show.
    regular_start: DateTime,
    pub(crate) period: Range<u64>,
    /// Whether the broadcast was already on air before another show interrupted it.
    is_continuation: bool,
}

/// The timetable of one mount around one day. It is computed once, so that a request only has to search it.
#[derive(Debug)]
pub(crate) struct Schedule {
    mount: Arc<Mount>,
    dayparts: Vec<Show>,
    zone: TimeZone,
    /// The start of the day in UTC.
    day_ms: u64,
    /// In order, and without overlaps.
    entries: Vec<StoredEntry>,
}

/// The mount's playlists that the schedule lists, in the form of shows.
pub(crate) fn dayparts(library: &Library, name: &MountName, mount: &Mount) -> Vec<Show> {
    let listed = mount.playlist.iter().filter_map(|entry| {
        let playlist = library.playlist_for(&entry.name, name)?;
        let from = playlist.first_date.unwrap_or(Date::constant(*Times::YEARS.start(), 1, 1));
        Some(Show {
            id: UniqueId(hash(entry.name.as_str())),
            name: playlist.public_name.clone()?,
            times: Times { slots: playlist.slots.clone(), from, until: playlist.last_date, ..Times::default() },
            ..Show::default()
        })
    });
    listed.collect()
}

/// The entries of a mount's shows. `first` is the index of its first show.
fn entries(mount: &Mount, first: usize, zone: &TimeZone, covered: &Range<u64>) -> Vec<StoredEntry> {
    let indexes: BTreeMap<_, _> = mount.shows.iter().map(|show| show.id).zip(first..).collect();
    let entries = autoradio_timetable::timetable(mount, zone, covered).into_iter().filter_map(|airtime| {
        let (show, regular_start) = (*indexes.get(&airtime.broadcast.show.id)?, airtime.broadcast.regular_start);
        Some(StoredEntry { show, regular_start, period: airtime.period, is_continuation: false })
    });
    entries.collect()
}

impl Schedule {
    pub(crate) fn of(mount: Arc<Mount>, dayparts: Vec<Show>, zone: TimeZone, now_ms: u64) -> Self {
        let day_ms = now_ms - now_ms % DAY_MS;
        let covered = day_ms.saturating_sub(PAST_DAYS * DAY_MS)..day_ms + (FUTURE_DAYS + 1) * DAY_MS;
        let (shows, dayparts) = (entries(&mount, 0, &zone, &covered), Mount { shows: dayparts, ..Mount::default() });
        let mut all = Vec::new();
        // A daypart has the time that the shows leave.
        for daypart in entries(&dayparts, mount.shows.len(), &zone, &covered) {
            let Range { mut start, end } = daypart.period;
            let later = shows[shows.partition_point(|show| show.period.end <= start)..].iter().map(|show| &show.period);
            for taken in later.take_while(|taken| taken.start < end).chain([&(end..end)]) {
                all.extend((start < taken.start).then_some(StoredEntry { period: start..taken.start, ..daypart }));
                start = taken.end;
            }
        }
        all.extend(shows);
        all.sort_by_key(|entry| entry.period.start);
        let mut begun = BTreeSet::new();
        for entry in &mut all {
            entry.is_continuation = !begun.insert((entry.show, entry.regular_start));
        }
        Self { mount, dayparts: dayparts.shows, zone, day_ms, entries: all }
    }

    /// The entries that overlap `during`, in order.
    fn during(&self, during: Range<u64>) -> impl Iterator<Item = Entry<'_>> {
        let first = self.entries.partition_point(|entry| entry.period.end <= during.start);
        self.entries[first..].iter().take_while(move |entry| entry.period.start < during.end).map(|entry| Entry {
            show: self
                .mount
                .shows
                .get(entry.show)
                .unwrap_or_else(|| &self.dayparts[entry.show - self.mount.shows.len()]),
            regular_start: entry.regular_start,
            period: entry.period.clone(),
            is_continuation: entry.is_continuation,
        })
    }

    /// The show that is on air, and the one that starts next.
    pub(crate) fn now_and_next(&self, now_ms: u64) -> (Option<Entry<'_>>, Option<Entry<'_>>) {
        let mut entries = self.during(now_ms..u64::MAX).peekable();
        (entries.next_if(|entry| entry.period.start <= now_ms), entries.next())
    }
}

/// The whole second that includes `at_ms`.
pub(crate) fn timestamp(at_ms: u64) -> Timestamp {
    i64::try_from(at_ms / 1_000).ok().and_then(|at_s| Timestamp::from_second(at_s).ok()).unwrap_or_default()
}
