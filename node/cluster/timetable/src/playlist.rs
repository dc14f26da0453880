//! The periods in which a playlist is due, and the times at which a timed insert is ordered.

use std::ops::Range;

use autoradio_machine::library::{InsertRule, Playlist};
use autoradio_text::duration::{DAY_MS, HOUR_MS, MINUTE_MS};
use jiff::{
    SignedDuration,
    civil::{Date, DateTime},
    tz::TimeZone,
};

use crate::calendar::{self, add_days, daily_times, local_time, overlap};

/// Every time zone is a whole number of quarter hours from UTC, and changes its clocks on a quarter hour.
const QUARTER_HOUR_MS: u64 = 15 * MINUTE_MS;

/// The part of a slot's occurrence that the playlist's dates leave. A slot of up to a day belongs to the date on which it
/// starts, so that a night is not cut at midnight.
fn within_dates(playlist: &Playlist, local: Range<DateTime>) -> Option<Range<DateTime>> {
    let first = playlist.first_date.unwrap_or(Date::MIN).into();
    let end = playlist.last_date.map_or(DateTime::MAX, |last| add_days(last, 1).into());
    if local.end.duration_since(local.start) <= SignedDuration::from_hours(24) {
        (first..end).contains(&local.start).then_some(local)
    } else {
        Some(local.start.max(first)..local.end.min(end)).filter(|local| !local.is_empty())
    }
}

/// The periods in which a playlist is due that overlap `during`, by their start. There is one for each occurrence of a
/// slot, or for each day if it has no slots, so they can touch and overlap.
#[must_use]
pub fn due_periods(playlist: &Playlist, zone: &TimeZone, during: &Range<u64>) -> Vec<Range<u64>> {
    periods(playlist, zone, during).into_iter().map(|period| period.real).collect()
}

struct Period {
    local: Range<DateTime>,
    real: Range<u64>,
}

fn periods(playlist: &Playlist, zone: &TimeZone, during: &Range<u64>) -> Vec<Period> {
    let dates = calendar::dates_around(zone, during);
    let local: Vec<Range<DateTime>> = if playlist.slots.is_empty() {
        calendar::each_date(dates).map(|date| date.into()..add_days(date, 1).into()).collect()
    } else {
        playlist.slots.iter().flat_map(|slot| calendar::occurrences(*slot, &dates)).collect()
    };
    let local = local.into_iter().filter_map(|local| within_dates(playlist, local));
    let periods = local.map(|local| Period { real: calendar::real_time(zone, &local), local });
    let mut periods: Vec<_> = periods.filter(|period| overlap(&period.real, during)).collect();
    periods.sort_unstable_by_key(|period| period.real.start);
    periods
}

/// Whether a time is within the playlist's slots and dates.
#[must_use]
pub fn is_due(playlist: &Playlist, zone: &TimeZone, time_ms: u64) -> bool {
    !playlist.has_times() || !due_periods(playlist, zone, &(time_ms..time_ms.saturating_add(1))).is_empty()
}

/// The times within `during` for which a timed insert is ordered, in order.
#[must_use]
pub fn airings(playlist: &Playlist, zone: &TimeZone, during: &Range<u64>) -> Vec<u64> {
    let Some(rule) = playlist.insert.as_ref().filter(|rule| rule.is_timed()) else { return Vec::new() };
    let periods = periods(playlist, zone, during);
    let mut times = match rule {
        InsertRule::AtMinute(minute) => at_minutes(&[*minute], zone, during),
        InsertRule::AtMinutes(minutes) => at_minutes(minutes, zone, during),
        InsertRule::AtTimes(times) => daily_times(zone, times, during),
        InsertRule::EveryMs(ms) => at_interval(&periods, zone, (*ms).max(*InsertRule::INTERVAL_MS.start())),
        InsertRule::EverySongs(_) | InsertRule::InClocks => Vec::new(),
    };
    times.retain(|time_ms| during.contains(time_ms) && periods.iter().any(|period| period.real.contains(time_ms)));
    times.sort_unstable();
    times.dedup();
    times
}

/// Where periods overlap, only the one that started later counts. An interval that divides the day keeps to the clock. One
/// that divides the hour does so in real time too, and so also fills an hour that the clocks repeat.
fn at_interval(periods: &[Period], zone: &TimeZone, interval_ms: u32) -> Vec<u64> {
    let follows_clock = DAY_MS.is_multiple_of(interval_ms.into()) && !HOUR_MS.is_multiple_of(interval_ms.into());
    let mut times = Vec::new();
    for Period { local, real } in periods {
        let is_own = |ms: &u64| !periods.iter().any(|other| other.real.start > real.start && other.real.contains(ms));
        if follows_clock {
            let step = |time: &DateTime| Some(time.saturating_add(SignedDuration::from_millis(interval_ms.into())));
            let on_clock = std::iter::successors(Some(local.start), step).take_while(|time| *time < local.end);
            times.extend(on_clock.map(|time| calendar::real_time(zone, &(time..time)).start).filter(is_own));
        } else {
            times.extend(real.clone().step_by(interval_ms as usize).filter(is_own));
        }
    }
    times
}

/// An hour that the clocks repeat has its minutes twice.
fn at_minutes(minutes: &[u32], zone: &TimeZone, during: &Range<u64>) -> Vec<u64> {
    let mut times = Vec::new();
    for quarter in during.start / QUARTER_HOUR_MS..during.end.div_ceil(QUARTER_HOUR_MS) {
        let start_ms = quarter * QUARTER_HOUR_MS;
        let first = u32::from(local_time(zone, start_ms).minute().unsigned_abs());
        let inside = minutes.iter().filter(|minute| (first..first + 15).contains(minute));
        times.extend(inside.map(|minute| start_ms + u64::from(minute - first) * MINUTE_MS));
    }
    times
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Slot;

    use super::*;
    use crate::day_ms;

    fn local(playlist: &Playlist, date: &str) -> Vec<String> {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let times = airings(playlist, &zone, &day_ms(&zone, date.parse().unwrap()));
        times.into_iter().map(|ms| local_time(&zone, ms).strftime("%H:%M").to_string()).collect()
    }

    fn insert(rule: InsertRule, slot: &str) -> Playlist {
        Playlist { insert: Some(rule), slots: Slot::parse_all(&[slot.into()]).unwrap(), ..Playlist::default() }
    }

    #[test]
    fn hourly_insert_follows_the_hours_and_a_daily_one_airs_once_when_the_clocks_change() {
        let hourly = insert(InsertRule::AtMinutes(vec![30]), "daily 01:00-04:00");
        assert_eq!(local(&hourly, "2027-03-28"), ["01:30", "03:30"]);
        assert_eq!(local(&hourly, "2027-10-31"), ["01:30", "02:30", "02:30", "03:30"]);
        let daily = insert(InsertRule::AtTimes(vec!["02:30".parse().unwrap()]), "daily 00:00-24:00");
        assert_eq!(local(&daily, "2027-03-28"), ["03:00"]);
        assert_eq!(local(&daily, "2027-10-31"), ["02:30"]);
    }

    #[test]
    fn interval_keeps_to_the_clock_when_the_clocks_change() {
        let weather = insert(InsertRule::EveryMs(2 * 3_600_000), "daily 00:00-07:59");
        assert_eq!(local(&weather, "2027-03-28"), ["00:00", "03:00", "04:00", "06:00"]);
        assert_eq!(local(&weather, "2027-10-31"), ["00:00", "02:00", "04:00", "06:00"]);
    }

    #[test]
    fn interval_counts_from_the_slot_and_the_last_night_is_whole() {
        let mut night = insert(InsertRule::EveryMs(50 * 60_000), "daily 23:00-01:00");
        night.last_date = "2027-01-05".parse().ok();
        assert_eq!(local(&night, "2027-01-05"), ["00:40", "23:00", "23:50"]);
        assert_eq!(local(&night, "2027-01-06"), ["00:40"]);
    }

    #[test]
    fn dates_cut_a_slot_of_several_days() {
        let mut week = insert(InsertRule::AtTimes(vec!["12:00".parse().unwrap()]), "Mon 06:00-Fri 18:00");
        (week.first_date, week.last_date) = ("2027-01-05".parse().ok(), "2027-01-06".parse().ok());
        assert_eq!([4, 5, 6, 7].map(|day| local(&week, &format!("2027-01-0{day}")).len()), [0, 1, 1, 0]);
    }
}
