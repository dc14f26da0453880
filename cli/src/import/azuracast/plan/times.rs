//! Converts a station's weekly times to slots in the cluster's time zone.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_azuracast::{Schedule, Station};
use jiff::{Timestamp, ToSpan, civil::Date, tz::TimeZone};

use super::super::{cluster::Cluster, notes::Notes};

const DAY_MINUTES: i32 = 24 * 60;
const WEEK_MINUTES: i32 = 7 * DAY_MINUTES;
const DAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
/// AzuraCast starts a playlist whose start and end are equal within this time.
pub(super) const ONCE_MINUTES: i32 = 15;

/// The cluster's time zone after the import.
#[derive(Debug)]
pub(in super::super) struct Zone {
    pub(in super::super) name: String,
    /// Whether the import sets it.
    pub(in super::super) is_new: bool,
    now: Timestamp,
}

fn has_schedules(station: &Station) -> bool {
    station.playlists.iter().any(|it| !it.schedules.is_empty())
        || station.broadcasters.iter().any(|it| !it.schedules.is_empty())
}

impl Zone {
    /// A cluster without a zone gets that of the first station, unless that would move existing times. `chosen` is the
    /// owner's choice, which is needed if a station's times would be wrong for a part of the year.
    pub(in super::super) fn choose(
        cluster: &Cluster,
        stations: &[&Station],
        chosen: Option<&str>,
        now: Timestamp,
        notes: &mut Notes,
    ) -> Result<Self, String> {
        let timed = ["slots", "insert_at_times", "first_date", "last_date"];
        let has_times = cluster.items.values().any(|fields| timed.iter().any(|name| fields.contains_key(*name)));
        let current = cluster.setting("timezone").or(has_times.then_some("UTC"));
        let mut names = stations.iter().filter(|it| has_schedules(it)).chain(stations).map(|it| it.timezone.as_str());
        let name = chosen.or(current).or(names.find(|name| TimeZone::get(name).is_ok())).unwrap_or("UTC");
        let zone = Self { name: name.into(), is_new: name != current.unwrap_or("UTC"), now };
        if let Some(old) = current.filter(|_| zone.is_new && has_times) {
            let text = format!(
                "The cluster's time zone changes from {old} to {name}. Its existing slots keep their clock times."
            );
            stations.iter().take(1).for_each(|station| notes.about(&station.short_name, text.clone()));
        }
        for station @ Station { short_name, timezone, .. } in stations.iter().filter(|it| it.timezone != name) {
            let is_steady = zone.is_steady_against(timezone);
            if is_steady != Some(true) && has_schedules(station) && chosen.is_none() {
                let why = match is_steady {
                    None => "this computer lacks the rules of one of them; install tzdata and tzdata-legacy, or",
                    Some(_) => "they change their clocks on different days;",
                };
                let effect = if has_times { ", which shifts the cluster's existing slots" } else { "" };
                return Err(format!(
                    "{short_name} has its times in {timezone}, all mounts here use {name}, and {why} choose the zone for \
                    all mounts with --timezone {timezone}{effect}, or with --timezone {name} to convert at today's offset"
                ));
            }
            let effect = match is_steady {
                Some(true) => "Its times are converted",
                Some(false) => {
                    "Its times are converted at today's offset. Import again after each change of the clocks"
                }
                None => "This computer lacks the rules of one of them, so its times are not converted",
            };
            notes.about(
                short_name,
                format!("The station's time zone is {timezone}, but all mounts here use {name}. {effect}."),
            );
        }
        Ok(zone)
    }

    /// Whether another zone is equally far from this one for a year. `None` if either is unknown.
    fn is_steady_against(&self, other: &str) -> Option<bool> {
        let (here, there) = (TimeZone::get(&self.name).ok()?, TimeZone::get(other).ok()?);
        let distance = |at| here.to_offset(at).seconds() - there.to_offset(at).seconds();
        let mut days = (1..=366).filter_map(|day| self.now.checked_add((24 * day).hours()).ok());
        Some(days.all(|at| distance(at) == distance(self.now)))
    }

    fn offset_minutes(&self, zone: &str) -> Option<i32> {
        Some(TimeZone::get(zone).ok()?.to_offset(self.now).seconds() / 60)
    }

    pub(super) fn shift_minutes(&self, from: &str) -> i32 {
        self.offset_minutes(&self.name).zip(self.offset_minutes(from)).map_or(0, |(here, there)| here - there)
    }
}

/// The first and the last date on which a time applies.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Dates {
    pub(super) first: Option<String>,
    pub(super) last: Option<String>,
}

/// One weekly time in the cluster's zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Window {
    /// Minutes since Monday began.
    start: i32,
    /// 0 for a time that means once.
    pub(super) minutes: i32,
}

fn clock(minute: i32) -> String {
    format!("{:02}:{:02}", minute % DAY_MINUTES / 60, minute % 60)
}

impl Window {
    pub(super) fn time_of_day(self) -> String {
        clock(self.start)
    }

    fn slot(self) -> String {
        let day = |minute: i32| DAYS[(minute / DAY_MINUTES).unsigned_abs() as usize % DAYS.len()];
        let end = self.start + if self.minutes == 0 { ONCE_MINUTES } else { self.minutes };
        // Naming the last day leaves one reading for a slot such as 09:00-05:00.
        match end / DAY_MINUTES == self.start / DAY_MINUTES {
            true => format!("{} {}-{}", day(self.start), clock(self.start), clock(end)),
            false => format!("{} {}-{} {}", day(self.start), clock(self.start), day(end), clock(end)),
        }
    }
}

pub(super) fn slots(windows: &BTreeSet<Window>) -> Vec<String> {
    windows.iter().map(|window| window.slot()).collect()
}

/// The dates and the weekly times of one schedule.
pub(super) fn convert(schedule: &Schedule, shift_minutes: i32) -> (Dates, Vec<Window>) {
    let [start, end] = [schedule.start_minute, schedule.end_minute].map(|it| i32::try_from(it).unwrap_or_default());
    // AzuraCast's form has no 24:00, so stations end a day at 23:59.
    let minutes = if end == DAY_MINUTES - 1 && start != end {
        DAY_MINUTES - start
    } else {
        (end - start).rem_euclid(DAY_MINUTES)
    };
    let shifted = start + shift_minutes;
    let window =
        |day: &u8| Window { start: ((i32::from(*day) - 1) * DAY_MINUTES + shifted).rem_euclid(WEEK_MINUTES), minutes };
    let [first, mut last] = [&schedule.start_date, &schedule.end_date].map(|text| text.parse::<Date>().ok());
    // Here a night belongs to its evening, as a single date always does in AzuraCast.
    if end < start && end > 0 && first != last && !schedule.has_evening_dates {
        last = last.and_then(|date| date.yesterday().ok());
    }
    let days = shifted.div_euclid(DAY_MINUTES).days();
    let [first, last] = [first, last].map(|date| Some(date?.checked_add(days).ok()?.to_string()));
    (Dates { first, last }, schedule.days.iter().map(window).collect())
}

/// Groups times by their dates, because a playlist or a show has only one range of dates.
pub(super) fn by_dates(schedules: &[Schedule], shift_minutes: i32) -> BTreeMap<Dates, BTreeSet<Window>> {
    let mut groups = BTreeMap::<Dates, BTreeSet<Window>>::new();
    for (dates, windows) in schedules.iter().map(|schedule| convert(schedule, shift_minutes)) {
        groups.entry(dates).or_default().extend(windows);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(times: [u32; 2], day: u8, dates: [&str; 2], shift_minutes: i32) -> String {
        let [start_minute, end_minute] = times.map(|time| time / 100 * 60 + time % 100);
        let [start_date, end_date] = dates.map(String::from);
        let schedule =
            Schedule { start_minute, end_minute, days: vec![day], start_date, end_date, ..Schedule::default() };
        let (Dates { first, last }, windows) = convert(&schedule, shift_minutes);
        Vec::from_iter([windows[0].slot()].into_iter().chain(first).chain(last)).join(" ")
    }

    #[test]
    fn nights_whole_days_and_single_airings_become_slots() {
        assert_eq!(converted([2200, 200], 7, ["", ""], 0), "Sun 22:00-Mon 02:00");
        assert_eq!(converted([0, 2359], 1, ["", ""], 0), "Mon 00:00-Tue 00:00");
        assert_eq!(converted([2025, 2025], 3, ["", ""], 0), "Wed 20:25-20:40");
    }

    #[test]
    fn one_night_airs_once_with_either_end_date() {
        for end_date in ["2027-03-03", "2027-03-04"] {
            let found = converted([2200, 600], 3, ["2027-03-03", end_date], 0);
            assert_eq!(found, "Wed 22:00-Thu 06:00 2027-03-03 2027-03-03");
        }
    }

    #[test]
    fn another_zone_moves_the_day_and_the_dates() {
        assert_eq!(converted([2000, 2100], 7, ["2027-01-03", ""], 360), "Mon 02:00-03:00 2027-01-04");
        assert_eq!(converted([100, 200], 1, ["", "2027-01-04"], -330), "Sun 19:30-20:30 2027-01-03");
    }
}
