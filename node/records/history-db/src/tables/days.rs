//! The `days`, `totals` and `expiry` tables.
//!
//! The totals of an unsealed day are a cache, which any change to the day's connections deletes. The totals of a
//! sealed day are all that remains of it, and keep the bounds of the time zone in which the day was sealed.

use jiff::tz::TimeZone;
use rusqlite::{Connection, Row, params};
use serde::{Deserialize, Serialize};

use crate::{
    encoding,
    error::{Error, Result},
    record::{MAX_TIME_MS, SealedDay},
    rules::{
        calendar::{self, DAY_MS, MINUTE_MS},
        sessions::{LOOKAHEAD_MS, LOOKBACK_MS},
        totals::{Group, Grouping, Totals},
    },
};

/// No day is longer, even where a zone moved across the date line.
pub(crate) const MAX_DAY_MS: i64 = 2 * DAY_MS;
/// A day's totals depend on the connections until this long after its end.
pub(crate) const SETTLE_MS: i64 = LOOKAHEAD_MS + MINUTE_MS;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum State {
    /// Only raw connections exist.
    Raw,
    /// Raw connections and totals exist.
    Cached,
    /// Only totals exist.
    Sealed,
    /// Neither exists.
    Expired,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Day {
    pub start_ms: i64,
    pub end_ms: i64,
    /// The local date, such as `2026-12-27`.
    pub date: String,
    pub state: State,
}

/// The times before which retention has deleted data.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Expiry {
    pub sessions_ms: i64,
    pub totals_ms: i64,
}

pub(crate) fn expiry(db: &Connection) -> Result<Expiry> {
    let mut select = db.prepare_cached("SELECT sessions_ms, totals_ms FROM expiry")?;
    let mut rows = select.query([])?;
    let row = rows.next()?.ok_or_else(|| Error::Damaged("the expiry times are missing".to_owned()))?;
    Ok(Expiry { sessions_ms: row.get(0)?, totals_ms: row.get(1)? })
}

pub(crate) fn set_expiry(db: &Connection, expiry: Expiry) -> Result<()> {
    db.execute("UPDATE expiry SET sessions_ms = ?, totals_ms = ?", [expiry.sessions_ms, expiry.totals_ms])?;
    Ok(())
}

/// The time from which the raw connections are complete.
pub(crate) fn raw_from_ms(db: &Connection) -> Result<i64> {
    let sealed: Option<i64> = db.query_row("SELECT max(end_ms) FROM days WHERE sealed", [], |row| row.get(0))?;
    Ok(expiry(db)?.sessions_ms.max(sealed.unwrap_or(0)))
}

/// The times that have no raw connections. After a restore, days that have them can precede sealed days.
pub(crate) struct Unrecorded {
    before_ms: i64,
    sealed: Vec<SealedDay>,
}

impl Unrecorded {
    pub(crate) fn read(db: &Connection) -> Result<Self> {
        Ok(Self { before_ms: expiry(db)?.sessions_ms, sealed: sealed(db)? })
    }

    /// The end of the last such time that overlaps a range.
    pub(crate) fn end_within(&self, from_ms: i64, until_ms: i64) -> Option<i64> {
        let day = self.sealed[..self.sealed.partition_point(|day| day.start_ms < until_ms)].last();
        Some(day.map_or(0, |day| day.end_ms).max(self.before_ms)).filter(|end_ms| *end_ms > from_ms)
    }
}

fn from_row(row: &Row<'_>) -> rusqlite::Result<Day> {
    let state = if row.get(3)? { State::Sealed } else { State::Cached };
    Ok(Day { start_ms: row.get(0)?, end_ms: row.get(1)?, date: row.get(2)?, state })
}

/// The stored days that overlap a range, in order.
pub(crate) fn stored(db: &Connection, from_ms: i64, until_ms: i64) -> Result<Vec<Day>> {
    let sql = "SELECT * FROM days WHERE start_ms > ?1 - ?3 AND start_ms < ?2 AND end_ms > ?1 ORDER BY start_ms";
    let mut select = db.prepare_cached(sql)?;
    Ok(select.query_map([from_ms, until_ms, MAX_DAY_MS], from_row)?.collect::<rusqlite::Result<_>>()?)
}

/// Divides a range into whole days. After a change of zone, the day next to a sealed day is shortened to fit.
pub(crate) fn covering(db: &Connection, from_ms: i64, until_ms: i64, zone: &TimeZone) -> Result<Vec<Day>> {
    let expired_ms = expiry(db)?.sessions_ms;
    let (sealed, cached): (Vec<Day>, Vec<Day>) = stored(db, from_ms - MAX_DAY_MS, until_ms + MAX_DAY_MS)?
        .into_iter()
        .partition(|day| day.state == State::Sealed);
    let mut days = Vec::new();
    let mut time_ms = from_ms;
    while time_ms < until_ms {
        let (before, after) = sealed.split_at(sealed.partition_point(|day| day.end_ms <= time_ms));
        let day = if let Some(day) = after.first().filter(|day| day.start_ms <= time_ms) {
            day.clone()
        } else {
            let (date, mut start_ms, mut end_ms) = calendar::day_at(time_ms, zone)?;
            start_ms = before.last().map_or(start_ms, |day| day.end_ms.max(start_ms));
            end_ms = after.first().map_or(end_ms, |day| day.start_ms.min(end_ms));
            let is_cached = cached.binary_search_by_key(&(start_ms, end_ms), |day| (day.start_ms, day.end_ms)).is_ok();
            let state = match (end_ms <= expired_ms, is_cached) {
                (true, _) => State::Expired,
                (false, true) => State::Cached,
                (false, false) => State::Raw,
            };
            Day { start_ms, end_ms, date: date.to_string(), state }
        };
        if day.end_ms <= time_ms || day.end_ms > MAX_TIME_MS + MAX_DAY_MS {
            return Err(Error::Damaged("a day has invalid bounds".to_owned()));
        }
        time_ms = day.end_ms;
        days.push(day);
    }
    Ok(days)
}

/// Stores a day with its totals, in place of all days that it overlaps.
pub(crate) fn put(db: &Connection, day: &Day, groups: Vec<Group>) -> Result<()> {
    db.execute("DELETE FROM days WHERE end_ms > ? AND start_ms < ?", [day.start_ms, day.end_ms])?;
    let listened_ms = Group::overall_ms(&groups) as i64;
    let values = params![day.start_ms, day.end_ms, day.date, day.state == State::Sealed, listened_ms];
    db.execute("INSERT INTO days VALUES (?, ?, ?, ?, ?)", values)?;
    let mut insert = db.prepare_cached("REPLACE INTO totals VALUES (?, ?, ?, ?, ?)")?;
    for mut group in groups {
        group.totals.listeners.shrink();
        let totals = encoding::encode(&group.totals)?;
        insert.execute(params![day.start_ms, group.dimension as i64, group.mount, group.value, totals])?;
    }
    Ok(())
}

/// Reads a stored day's totals. `mount` restricts the groupings that are per mount.
pub(crate) fn groups(db: &Connection, day: &Day, groupings: &[Grouping], mount: Option<&str>) -> Result<Vec<Group>> {
    let mut groups = Vec::new();
    for Grouping { per_mount, dimension } in groupings.iter().copied() {
        let only = if per_mount { mount } else { Some("") };
        let mut select = db.prepare_cached(match only {
            Some(_) => "SELECT mount, value, totals FROM totals WHERE day = ? AND dimension = ? AND mount = ?",
            None => "SELECT mount, value, totals FROM totals WHERE day = ? AND dimension = ? AND mount > ?",
        })?;
        let mut rows = select.query(params![day.start_ms, dimension as i64, only.unwrap_or("")])?;
        while let Some(row) = rows.next()? {
            let totals = encoding::decode_stored(row.get_ref(2)?.as_blob()?)?;
            groups.push(Group { dimension, mount: row.get(0)?, value: row.get(1)?, totals });
        }
    }
    Ok(groups)
}

/// Erases the hashes in the totals of the first day that starts in a range, and returns that day's end.
pub(crate) fn forget_next_hashes(db: &Connection, from_ms: i64, until_ms: i64) -> Result<Option<i64>> {
    let mut select = db.prepare_cached("SELECT * FROM days WHERE start_ms >= ? AND start_ms < ? ORDER BY 1 LIMIT 1")?;
    let Some(day) = select.query_map([from_ms, until_ms], from_row)?.next().transpose()? else { return Ok(None) };
    let mut groups = groups(db, &day, &[Grouping::all(), vec![Grouping::EPISODES]].concat(), None)?;
    groups.iter_mut().for_each(|group| group.totals.listeners.forget());
    put(db, &day, groups)?;
    Ok(Some(day.end_ms))
}

/// Deletes the cached days whose totals depend on the connections in a range.
pub(crate) fn invalidate(db: &Connection, from_ms: i64, until_ms: i64) -> Result<()> {
    let sql = "DELETE FROM days WHERE start_ms > ?1 - ?3 AND start_ms <= ?2 AND end_ms >= ?1 AND NOT sealed";
    db.prepare_cached(sql)?.execute([from_ms - SETTLE_MS, until_ms + LOOKBACK_MS, MAX_DAY_MS])?;
    Ok(())
}

/// The time from which a change to connections affects no cached day.
pub(crate) fn cached_until_ms(db: &Connection) -> Result<i64> {
    let sql = "SELECT coalesce((SELECT end_ms + ? FROM days ORDER BY start_ms DESC LIMIT 1), 0)";
    Ok(db.prepare_cached(sql)?.query_row([SETTLE_MS + 1], |row| row.get(0))?)
}

pub(crate) fn sealed(db: &Connection) -> Result<Vec<SealedDay>> {
    let mut select = db.prepare_cached("SELECT start_ms, end_ms, listened_ms FROM days WHERE sealed ORDER BY 1")?;
    let days = select.query_map([], |row| {
        Ok(SealedDay { start_ms: row.get(0)?, end_ms: row.get(1)?, listened_ms: row.get::<_, i64>(2)? as u64 })
    })?;
    Ok(days.collect::<rusqlite::Result<_>>()?)
}

pub(crate) fn listened_ms(db: &Connection, day: &Day) -> Result<u64> {
    let mut select = db.prepare_cached("SELECT listened_ms FROM days WHERE start_ms = ?")?;
    Ok(select.query_row([day.start_ms], |row| row.get::<_, i64>(0))? as u64)
}

pub(crate) fn seal(db: &Connection, day: &Day) -> Result<()> {
    db.execute("UPDATE days SET sealed = 1 WHERE start_ms = ?", [day.start_ms])?;
    Ok(())
}

pub(crate) fn delete(db: &Connection, day: &Day) -> Result<()> {
    db.execute("DELETE FROM days WHERE start_ms = ?", [day.start_ms])?;
    Ok(())
}

/// The oldest stored day.
pub(crate) fn oldest(db: &Connection) -> Result<Option<Day>> {
    let mut select = db.prepare_cached("SELECT * FROM days ORDER BY start_ms LIMIT 1")?;
    Ok(select.query_map([], from_row)?.next().transpose()?)
}

/// Verifies the checksums of all totals.
pub(crate) fn check(db: &Connection) -> Result<()> {
    let decode = |row: &Row<'_>| encoding::decode_stored::<Totals>(row.get_ref(0)?.as_blob()?).map(drop);
    db.prepare("SELECT totals FROM totals")?.query_and_then([], decode)?.collect()
}
