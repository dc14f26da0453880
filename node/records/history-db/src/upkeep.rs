//! Retention, the size limit and the daily totals, in steps that are short enough to run between writes.

use jiff::tz::TimeZone;
use rusqlite::Connection;

use crate::{
    error::Result,
    queries::rollup,
    query::MAX_RANGE_DAYS,
    record::{Retention, Upkeep},
    rules::{calendar::DAY_MS, sessions::LOOKBACK_MS, totals::Grouping},
    tables::{
        days::{self, Day, Expiry, SETTLE_MS, State},
        records::{self, Kind},
        scan, schema, writers,
    },
};

/// The number of records that one step deletes. It keeps the write-ahead log small on a nearly full disk.
pub(crate) const DELETE_RECORDS: u32 = 5000;
/// The number of unused pages that one step returns to the file system.
const VACUUM_PAGES: u32 = 1000;
/// Plays and source sessions hold nothing about listeners, and recordings refer to them. They are kept at least this
/// long, even if raw sessions expire sooner.
pub const MIN_PLAY_RETENTION_MS: i64 = 400 * DAY_MS;

pub(crate) fn step(db: &mut Connection, retention: &Retention, zone: &TimeZone, now_ms: i64) -> Result<Upkeep> {
    let transaction = db.transaction()?;
    let (all, free) = schema::size(&transaction)?;
    let used = all.saturating_sub(free);
    let crowded = used > retention.max_bytes / 10 * 9;
    let ago = |age_ms: u64| now_ms.saturating_sub_unsigned(age_ms).max(0);
    let sessions_ms = ago(retention.sessions_ms);
    let plays_ms = sessions_ms.min(now_ms - MIN_PLAY_RETENTION_MS);

    let expired = delete_records(&transaction, plays_ms)?
        || delete_totals(&transaction, retention.totals_ms.map_or(0, ago))?
        || seal_day(&transaction, zone, sessions_ms.min(now_ms - SETTLE_MS))?;
    let pruned_for_size = !expired
        && crowded
        && (delete_records(&transaction, now_ms)? || seal_day(&transaction, zone, now_ms - SETTLE_MS)?);
    let worked = expired || pruned_for_size || (!crowded && cache_day(&transaction, zone, now_ms - SETTLE_MS)?);
    let (_, free) = schema::size(&transaction)?;
    if free > 0 {
        // The pragma frees one page for each row that is read.
        let mut vacuum = transaction.prepare(&format!("PRAGMA incremental_vacuum({VACUUM_PAGES})"))?;
        let mut pages = vacuum.query([])?;
        while pages.next()?.is_some() {}
    }
    let (_, left) = schema::size(&transaction)?;
    transaction.commit()?;
    if left < free {
        // The file only shrinks at a checkpoint. A passive one does not wait for readers.
        db.query_row("PRAGMA wal_checkpoint(PASSIVE)", [], |_| Ok(()))?;
    }
    Ok(Upkeep {
        more: worked || (0 < left && left < free),
        pruned_for_size,
        full: !worked && used >= retention.max_bytes,
    })
}

/// Deletes the records of listeners in sealed days, and the plays and sources there that ended before `plays_ms`.
fn delete_records(db: &Connection, plays_ms: i64) -> Result<bool> {
    let sealed_ms = days::expiry(db)?.sessions_ms - LOOKBACK_MS;
    let plays_ms = plays_ms.min(sealed_ms);
    let listeners = [Kind::Connection, Kind::Episode].map(|kind| (kind, sealed_ms));
    let on_air = [Kind::Play, Kind::Source, Kind::Insert, Kind::Order].map(|kind| (kind, plays_ms));
    for (kind, before_ms) in listeners.into_iter().chain(on_air) {
        if records::expire(db, kind, before_ms, DELETE_RECORDS)? > 0 {
            return Ok(true);
        }
    }
    writers::expire(db, plays_ms)?;
    Ok(false)
}

/// Deletes the oldest day's totals if its raw sessions are gone and it ended before `before_ms`.
fn delete_totals(db: &Connection, before_ms: i64) -> Result<bool> {
    let expiry = days::expiry(db)?;
    let is_due =
        |day: &Day| day.end_ms <= before_ms && (day.state == State::Sealed || day.end_ms <= expiry.sessions_ms);
    let Some(day) = days::oldest(db)?.filter(is_due) else { return Ok(false) };
    days::delete(db, &day)?;
    let (sessions_ms, totals_ms) = (expiry.sessions_ms.max(day.end_ms), expiry.totals_ms.max(day.end_ms));
    days::set_expiry(db, Expiry { sessions_ms, totals_ms })?;
    Ok(true)
}

/// Seals the oldest day that has raw records, if it ended before `before_ms`.
pub(crate) fn seal_day(db: &Connection, zone: &TimeZone, before_ms: i64) -> Result<bool> {
    let expiry = days::expiry(db)?;
    let kinds = [Kind::Connection, Kind::Play, Kind::Source, Kind::Episode, Kind::Insert, Kind::Order];
    let firsts = kinds.map(|kind| scan::first_ms(db, kind, expiry.sessions_ms));
    let Some(first_ms) = firsts.into_iter().collect::<Result<Vec<_>>>()?.into_iter().flatten().min() else {
        return Ok(false);
    };
    let Some(day) = days::covering(db, first_ms, first_ms + 1, zone)?.pop().filter(|day| day.end_ms <= before_ms)
    else {
        return Ok(false);
    };
    if day.state == State::Raw {
        store_totals(db, &day)?;
    }
    days::seal(db, &day)?;
    days::set_expiry(db, Expiry { sessions_ms: day.end_ms, ..expiry })?;
    Ok(true)
}

/// Computes the totals of the latest day that lacks them and ended before `before_ms`.
fn cache_day(db: &Connection, zone: &TimeZone, before_ms: i64) -> Result<bool> {
    let from_ms = days::expiry(db)?.sessions_ms.max(before_ms - MAX_RANGE_DAYS * DAY_MS);
    let Some(first_ms) = scan::first_ms(db, Kind::Connection, from_ms)? else { return Ok(false) };
    let days = days::covering(db, first_ms, before_ms, zone)?;
    let Some(day) = days.iter().rfind(|day| day.state == State::Raw && day.end_ms <= before_ms) else {
        return Ok(false);
    };
    store_totals(db, day)?;
    Ok(true)
}

fn store_totals(db: &Connection, day: &Day) -> Result<()> {
    days::put(db, day, rollup::period(db, day.start_ms, day.end_ms, &Grouping::all())?)
}
