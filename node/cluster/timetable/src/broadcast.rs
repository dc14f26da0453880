//! The broadcasts of one show.

use std::{collections::BTreeSet, ops::Range};

use autoradio_machine::show::{DateChange, Recurrence, Show, Times};
use jiff::{
    civil::{Date, DateTime},
    tz::TimeZone,
};

use crate::calendar::{self, add_days, monday_of};

/// One occurrence of a show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broadcast<'a> {
    /// The show.
    pub show: &'a Show,
    /// The regular start in local time. It identifies the broadcast within its show, also after it has been moved.
    pub regular_start: DateTime,
    /// The scheduled time. An overlapping show can take a part of it: see [`crate::timetable()`].
    pub period: Range<u64>,
    /// Whether the broadcast has been cancelled or moved.
    pub change: Option<DateChange>,
}

impl<'a> Broadcast<'a> {
    fn new(show: &'a Show, zone: &TimeZone, regular: &Range<DateTime>) -> Self {
        let change = show.times.changes.get(&regular.start).copied();
        let local = match change {
            Some(DateChange::Moved { date, slot }) => calendar::in_week(slot, date),
            Some(DateChange::Cancelled) | None => regular.clone(),
        };
        Self { show, regular_start: regular.start, period: calendar::real_time(zone, &local), change }
    }

    /// Whether the broadcast has been cancelled.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        self.change == Some(DateChange::Cancelled)
    }

    /// Whether the broadcast has been moved.
    #[must_use]
    pub fn is_moved(&self) -> bool {
        matches!(self.change, Some(DateChange::Moved { .. }))
    }
}

/// Whether a show's slot applies on `date`.
fn runs_on(times: &Times, date: Date) -> bool {
    if date < times.from || times.until.is_some_and(|until| date > until) {
        return false;
    }
    match times.runs {
        Recurrence::Weekly => true,
        Recurrence::EverySecondWeek => {
            let first = times.slots.iter().map(|slot| calendar::next_start(*slot, times.from)).min().unwrap_or(date);
            monday_of(date).duration_since(monday_of(first)).as_hours() % (14 * 24) == 0
        }
        Recurrence::Nth(nth) => (date.day().unsigned_abs() - 1) / 7 + 1 == nth,
        Recurrence::Last => date.day() + 7 > date.days_in_month(),
        Recurrence::Once => date < add_days(times.from, 7),
    }
}

/// The broadcast of a show that has this regular start, even if it is cancelled or moved.
#[must_use]
pub fn broadcast_at<'a>(show: &'a Show, zone: &TimeZone, regular_start: DateTime) -> Option<Broadcast<'a>> {
    let date = regular_start.date();
    let in_week = show.times.slots.iter().map(|slot| calendar::in_week(*slot, date));
    let longest = in_week.filter(|local| local.start == regular_start).max_by_key(|local| local.end)?;
    runs_on(&show.times, date).then(|| Broadcast::new(show, zone, &longest))
}

/// The regular start that takes the place of `start` when a show's times change from the first to the second. That is
/// the nearest new one of the same date, or else of the next or previous date, or else of the same week. A show that runs once has only one.
#[must_use]
pub fn counterpart([old, new]: [&Show; 2], zone: &TimeZone, start: DateTime) -> Option<DateTime> {
    if broadcast_at(new, zone, start).is_some() {
        return Some(start);
    }
    let only_in = |show: &Show, other: &Show, dates: &Range<Date>| {
        let starts = show.times.slots.iter().flat_map(|slot| calendar::occurrences(*slot, dates)).map(|it| it.start);
        let is_own = |it: &DateTime| dates.contains(&it.date()) && runs_on(&show.times, it.date());
        BTreeSet::from_iter(starts.filter(|it| is_own(it) && broadcast_at(other, zone, *it).is_none()))
    };
    let days = |first: Date, count: i64| first..add_days(first, count);
    let around = |count: i64| days(add_days(start.date(), -count), 2 * count + 1);
    let week = days(monday_of(start.date()), 7);
    let is_once = [old, new].iter().all(|show| show.times.runs == Recurrence::Once);
    let wider = if is_once { (days(old.times.from, 7), days(new.times.from, 7)) } else { (week.clone(), week) };
    [(around(0), around(0)), (around(2), around(1)), wider].iter().find_map(|(old_dates, new_dates)| {
        let (left, added) = (only_in(old, new, old_dates), only_in(new, old, new_dates));
        if left.len() == added.len() {
            return left.iter().zip(&added).find(|(from, _)| **from == start).map(|(_, to)| *to);
        }
        let nearest = *added.iter().rev().min_by_key(|it| it.duration_since(start).abs())?;
        (left.iter().min_by_key(|it| it.duration_since(nearest).abs()) == Some(&start)).then_some(nearest)
    })
}

/// The broadcasts of a show that overlap `during`, by their start. Cancelled ones are included, at their regular time.
#[must_use]
pub fn all_broadcasts<'a>(show: &'a Show, zone: &TimeZone, during: &Range<u64>) -> Vec<Broadcast<'a>> {
    let (times, dates) = (&show.times, calendar::dates_around(zone, during));
    let regular = times.slots.iter().flat_map(|slot| calendar::occurrences(*slot, &dates));
    let regular =
        regular.filter(|local| runs_on(times, local.start.date()) && !times.changes.contains_key(&local.start));
    let changed = times.changes.keys().filter_map(|start| broadcast_at(show, zone, *start));
    let mut found: Vec<_> = regular.map(|local| Broadcast::new(show, zone, &local)).chain(changed).collect();
    found.retain(|broadcast| calendar::overlap(&broadcast.period, during));
    // Of two slots with the same start, the longer one counts.
    found.sort_by_key(|it| (it.period.start, it.regular_start, std::cmp::Reverse(it.period.end)));
    found.dedup_by_key(|broadcast| broadcast.regular_start);
    found
}

/// Like [`all_broadcasts`], without the cancelled ones.
#[must_use]
pub fn broadcasts<'a>(show: &'a Show, zone: &TimeZone, during: &Range<u64>) -> Vec<Broadcast<'a>> {
    all_broadcasts(show, zone, during).into_iter().filter(|broadcast| !broadcast.is_cancelled()).collect()
}
