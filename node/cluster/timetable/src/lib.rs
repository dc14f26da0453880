//! Turns shows, DJs' slots and playlists' times into periods of real time.
//!
//! Read [`timetable()`] and [`DjTimes`] first. Every result depends only on the mount, the time zone and the time, so
//! all nodes agree on it without a majority. Times are milliseconds since 1970.

mod broadcast;
mod calendar;
mod dj;
mod playlist;
#[cfg(test)]
mod tests;
mod timetable;
mod zone;

pub use broadcast::{Broadcast, all_broadcasts, broadcast_at, broadcasts, counterpart};
pub use calendar::{add_days, daily_times, day_ms, in_week, local_time};
pub use dj::{Access, DjTimes, EARLY_MS};
pub use playlist::{airings, due_periods, is_due};
pub use timetable::{Airtime, Overlap, OverlapFinder, on_air, timetable};
pub use zone::{UnknownTimeZone, cached_time_zone, local_rules, local_zone, time_zone};
