//! Turns shows and DJs' slots into periods of real time.
//!
//! Read [`timetable()`] and [`DjTimes`] first. Every result depends only on the mount, the time zone and the time, so
//! all nodes agree on it without a majority. Times are milliseconds since 1970.

mod broadcast;
mod calendar;
mod dj;
#[cfg(test)]
mod tests;
mod timetable;
mod typed;

pub use broadcast::{Broadcast, all_broadcasts, broadcast_at, broadcasts};
pub use calendar::{add_days, day_ms, local_time};
pub use dj::{Access, DjTimes, EARLY_MS};
use jiff::tz::TimeZone;
pub use timetable::{Airtime, Overlap, on_air, overlaps, timetable};
pub use typed::{find_broadcast, parse_date, parse_dated_slot};

/// The cluster's time zone is missing from this node's time zone database.
#[derive(Debug, thiserror::Error)]
#[error("this node does not know the time zone {0}, which the schedule needs; install the package tzdata there")]
pub struct UnknownTimeZone(String);

/// Like [`time_zone`], for polls that cannot wait. It reads the disk only when jiff's cache has expired.
///
/// # Errors
/// This node does not know the zone.
pub fn cached_time_zone(name: &str) -> Result<TimeZone, UnknownTimeZone> {
    if name == "UTC" { Ok(TimeZone::UTC) } else { TimeZone::get(name).map_err(|_| UnknownTimeZone(name.to_owned())) }
}

/// Loads a time zone by its IANA name.
///
/// # Errors
/// This node does not know the zone.
pub async fn time_zone(name: &str) -> Result<TimeZone, UnknownTimeZone> {
    if name == "UTC" {
        return Ok(TimeZone::UTC);
    }
    let owned = name.to_owned();
    match tokio::task::spawn_blocking(move || TimeZone::get(&owned)).await {
        Ok(Ok(zone)) => Ok(zone),
        _ => Err(UnknownTimeZone(name.to_owned())),
    }
}
