//! The listening time on which royalties are due: that of all listeners except robots.

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use rusqlite::Connection;

use super::{rollup, stats};
use crate::{
    error::Result,
    query::Selection,
    record::ROBOT,
    rules::{
        calendar::MINUTE_MS,
        names::Names,
        sessions::LOOKBACK_MS,
        totals::{Dimension, Group, Grouping, Tally},
    },
    tables::scan::Only,
};

const BY_COUNTRY: Grouping = Grouping { per_mount: true, dimension: Dimension::Country };
const BY_PLAYER: Grouping = Grouping { per_mount: true, dimension: Dimension::Player };

/// Listening time in milliseconds, by country.
pub(super) type Countries = BTreeMap<String, u64>;
type Mounts = BTreeMap<String, Countries>;

/// Returns the listening time of each mount that had listeners.
pub(super) fn by_mount(db: &Connection, selection: &Selection, zone: &TimeZone) -> Result<Mounts> {
    let (mut mounts, mut outcome) = (Mounts::new(), Ok(()));
    stats::each_period(db, selection, (&[BY_COUNTRY, BY_PLAYER], None), zone, |period| {
        if outcome.is_ok() {
            let day = Selection { mount: selection.mount.clone(), from_ms: period.from_ms, until_ms: period.until_ms };
            outcome = add_day(db, &day, &period.groups, &mut mounts);
        }
    })?;
    outcome.map(|()| mounts)
}

/// Daily totals do not split a player family by country, so the robots' countries come from their connections.
fn add_day(db: &Connection, day: &Selection, groups: &[Group], sum: &mut Mounts) -> Result<()> {
    let robots = groups.iter().filter(|group| group.dimension == Dimension::Player && group.value == ROBOT);
    let robots_ms: BTreeMap<&str, u64> = robots.map(|group| (group.mount.as_str(), group.totals.listened_ms)).collect();
    let mut located = if robots_ms.is_empty() { Mounts::new() } else { read_robots(db, day)? };
    for (mount, mut countries) in countries_of(groups) {
        let located = located.remove(&mount).unwrap_or_default();
        subtract(&mut countries, &located, robots_ms.get(mount.as_str()).copied().unwrap_or(0));
        for (country, listened_ms) in countries.into_iter().filter(|(_, listened_ms)| *listened_ms > 0) {
            *sum.entry(mount.clone()).or_default().entry(country).or_default() += listened_ms;
        }
    }
    Ok(())
}

fn countries_of(groups: &[Group]) -> Mounts {
    let mut mounts = Mounts::new();
    for group in groups.iter().filter(|group| group.dimension == Dimension::Country) {
        mounts.entry(group.mount.clone()).or_default().insert(group.value.clone(), group.totals.listened_ms);
    }
    mounts
}

fn read_robots(db: &Connection, day: &Selection) -> Result<Mounts> {
    let range = Selection { from_ms: day.from_ms - LOOKBACK_MS, until_ms: day.until_ms + MINUTE_MS, ..day.clone() };
    let bounds = [day.from_ms, day.until_ms];
    let (mut names, mut tally) = (Names::default(), Tally::new(&bounds, &[BY_COUNTRY]));
    rollup::merge(db, (&range, Only::Robots), &mut names, &mut tally)?;
    Ok(countries_of(&tally.finish(&names).pop().unwrap_or_default()))
}

/// Removes `robots_ms` from a mount's time. The part that is not `located`, because its connections have expired, is
/// taken from all countries in proportion.
fn subtract(countries: &mut Countries, located: &Countries, robots_ms: u64) {
    let people_ms = countries.values().sum::<u64>().saturating_sub(robots_ms);
    for (country, listened_ms) in countries.iter_mut() {
        *listened_ms = listened_ms.saturating_sub(located.get(country).copied().unwrap_or(0));
    }
    let left_ms: u64 = countries.values().sum();
    for listened_ms in countries.values_mut().filter(|_| left_ms > people_ms) {
        *listened_ms = (u128::from(*listened_ms) * u128::from(people_ms) / u128::from(left_ms)) as u64;
    }
}
