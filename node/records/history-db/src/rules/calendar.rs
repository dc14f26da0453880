//! Local hours, days and months as ranges of Unix milliseconds.

use jiff::{Timestamp, civil::Date, tz::TimeZone};

use crate::error::Result;

pub(crate) const MINUTE_MS: i64 = 60_000;
pub(crate) const HOUR_MS: i64 = 60 * MINUTE_MS;
pub(crate) const DAY_MS: i64 = 24 * HOUR_MS;

/// Returns the start of a local day and the start of the next one.
pub fn day_range(date: Date, zone: &TimeZone) -> Result<(i64, i64)> {
    Ok((start_of(date, zone)?, start_of(date.tomorrow()?, zone)?))
}

/// Returns the start of a local month and the start of the next one.
pub fn month_range(year: i16, month: i8, zone: &TimeZone) -> Result<(i64, i64)> {
    let first = Date::new(year, month, 1)?;
    Ok((start_of(first, zone)?, start_of(first.last_of_month().tomorrow()?, zone)?))
}

fn start_of(date: Date, zone: &TimeZone) -> Result<i64> {
    Ok(zone.to_timestamp(date.at(0, 0, 0, 0))?.as_millisecond())
}

pub(crate) fn date_at(time_ms: i64, zone: &TimeZone) -> Result<Date> {
    Ok(zone.to_datetime(Timestamp::from_millisecond(time_ms)?).date())
}

/// Returns the day that contains a time, with its range.
pub(crate) fn day_at(time_ms: i64, zone: &TimeZone) -> Result<(Date, i64, i64)> {
    let mut date = date_at(time_ms, zone)?;
    loop {
        let (start_ms, end_ms) = day_range(date, zone)?;
        // Some zones have set their clocks back across midnight. The repeated time belongs to the new day.
        if time_ms < end_ms {
            return Ok((date, start_ms, end_ms));
        }
        date = date.tomorrow()?;
    }
}

/// Returns the label and the end of the local hour or minute that contains a time. `step_ms` is its length.
pub(crate) fn period_at(time_ms: i64, step_ms: i64, zone: &TimeZone) -> Result<(String, i64)> {
    let time = Timestamp::from_millisecond(time_ms)?;
    let local_ms = time_ms + i64::from(zone.to_offset(time).seconds()) * 1000;
    let end_ms = time_ms - local_ms.rem_euclid(step_ms) + step_ms;
    let format = if step_ms < HOUR_MS { "%Y-%m-%dT%H:%M%:z" } else { "%Y-%m-%dT%H:00%:z" };
    let label = time.to_zoned_datetime(zone.clone()).strftime(format).to_string();
    Ok((label, end_ms))
}

/// Formats a time as RFC 3339 in a zone, to the second.
pub(crate) fn local_time(time_ms: i64, zone: &TimeZone) -> Result<String> {
    let time = Timestamp::from_millisecond(time_ms)?.to_zoned_datetime(zone.clone());
    Ok(time.strftime("%Y-%m-%dT%H:%M:%S%:z").to_string())
}

/// Formats a time as RFC 3339 in UTC, to the millisecond.
pub(crate) fn utc_time(time_ms: i64) -> Result<String> {
    Ok(format!("{:.3}", Timestamp::from_millisecond(time_ms)?))
}
