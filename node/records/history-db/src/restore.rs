//! Makes the restored sessions of days that had expired count again.

use jiff::tz::TimeZone;
use rusqlite::Connection;

use crate::{
    error::Result,
    queries::rollup,
    rules::totals::{Dimension, Group, Grouping},
    tables::{
        days::{self, Expiry, State},
        records::Kind,
        scan,
    },
};

/// Handles the next expired day from `from_ms` on that has records, and returns its end. A sealed day is unsealed only
/// if its sessions add up to its totals, so a partial backup hides nothing.
pub(crate) fn reopen_day(db: &Connection, zone: &TimeZone, from_ms: i64) -> Result<Option<i64>> {
    let firsts =
        [Kind::Connection, Kind::Play, Kind::Episode, Kind::Insert].map(|kind| scan::first_ms(db, kind, from_ms));
    let (raw_from_ms, expiry) = (days::raw_from_ms(db)?, days::expiry(db)?);
    let first_ms = firsts.into_iter().collect::<Result<Vec<_>>>()?.into_iter().flatten().min();
    let Some(first_ms) = first_ms.filter(|first_ms| *first_ms < raw_from_ms) else { return Ok(None) };
    let Some(day) = days::covering(db, first_ms, first_ms + 1, zone)?.pop() else { return Ok(None) };
    let overall = Grouping { per_mount: false, dimension: Dimension::All };
    let raw_ms = Group::overall_ms(&rollup::period(db, day.start_ms, day.end_ms, &[overall])?);
    let is_whole = if day.state == State::Sealed { raw_ms >= days::listened_ms(db, &day)? } else { raw_ms > 0 };
    if is_whole {
        days::delete(db, &day)?;
        days::set_expiry(db, Expiry { sessions_ms: expiry.sessions_ms.min(day.start_ms), ..expiry })?;
    }
    Ok(Some(day.end_ms))
}
