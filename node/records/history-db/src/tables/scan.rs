//! Streams the records that touch a time range, in order of start time.

use std::{ops::ControlFlow, sync::LazyLock};

use rusqlite::{Connection, OptionalExtension, Row, params};

use super::records::{self, CLASS_BOUNDS_MS, Kind};
use crate::{
    error::{Error, Result},
    query::Selection,
    record::{Insert, LINK_PREFIX, MAX_TIME_MS, Order, ROBOT, Source},
    rules::{
        airings::Airing,
        names::Names,
        sessions::{Span, split_burst, split_transport},
        timeline::{Entry, Play},
    },
};

/// The first column after those that all kinds share.
const OWN: usize = 6;

/// Selects the connections of a scan. The numbers are indexes of [`STATEMENTS`].
#[derive(Clone, Copy)]
pub(crate) enum Only {
    All = 0,
    Robots = 6,
    /// The connections that received earlier audio.
    Delayed = 7,
}

/// One statement per kind, and one per further variant of [`Only`]. SQLite merges the sorted index ranges of the length
/// classes, so it needs no sorting.
static STATEMENTS: LazyLock<[String; 8]> = LazyLock::new(|| {
    let connection = "listener, bytes, bytes_per_second, player, country, transport";
    let is_robot = format!("AND player = '{ROBOT}'");
    let own = [
        (connection, ""),
        ("text, title, artist, album, label, isrc, listener, dj", ""),
        ("dj, source_kind, agent, listener", ""),
        ("listener, text", ""),
        ("listener, bytes, bytes_per_second, player, country, transport, text", ""),
        ("bytes, bytes_per_second, player, country, transport", ""),
        (connection, is_robot.as_str()),
        (connection, "AND instr(transport, '-')"),
    ];
    own.map(|(columns, condition)| {
        let heartbeat = "max(start_ms, (SELECT heartbeat_ms FROM writers WHERE writers.id = records.writer))";
        let open = (heartbeat, MAX_TIME_MS);
        let classes = [open].into_iter().chain(CLASS_BOUNDS_MS.map(|bound| ("end_ms", bound)));
        let selects: Vec<String> = classes
            .enumerate()
            .map(|(class, (end, longest_ms))| {
                format!(
                    "SELECT start_ms, writer, id, {end}, length_class = 0, mount, {columns}
                     FROM records INDEXED BY records_by_time
                     WHERE kind = ?1 AND length_class = {class} AND start_ms >= ?2 - {longest_ms} AND start_ms < ?3
                     AND {end} > ?2 AND (?4 IS NULL OR mount = ?4) {condition}"
                )
            })
            .collect();
        selects.join(" UNION ALL ") + " ORDER BY 1, 2, 3"
    })
});

fn each(
    db: &Connection,
    (kind, statement): (Kind, usize),
    range: &Selection,
    mut visit: impl FnMut(&Row<'_>) -> Result<ControlFlow<()>>,
) -> Result<()> {
    let mut select = db.prepare_cached(&STATEMENTS[statement])?;
    let mut rows = select.query(params![kind as i64, range.from_ms, range.until_ms, range.mount])?;
    while let Some(row) = rows.next()? {
        if visit(row)?.is_break() {
            break;
        }
    }
    Ok(())
}

fn time(row: &Row<'_>, column: usize) -> Result<i64> {
    let time_ms = row.get(column)?;
    if !(0..=MAX_TIME_MS).contains(&time_ms) {
        return Err(Error::Damaged(format!("a record has the invalid time {time_ms}")));
    }
    Ok(time_ms)
}

/// The first time from `from_ms` on that a record of this kind covers.
pub(crate) fn first_ms(db: &Connection, kind: Kind, from_ms: i64) -> Result<Option<i64>> {
    let mut select = db.prepare_cached(&STATEMENTS[kind as usize])?;
    let start_ms = select.query_row(params![kind as i64, from_ms, MAX_TIME_MS, None::<&str>], |row| row.get(0));
    Ok(start_ms.optional()?.map(|start_ms: i64| start_ms.max(from_ms)))
}

pub(crate) fn connections(
    db: &Connection,
    (range, only): (&Selection, Only),
    names: &mut Names,
    mut visit: impl FnMut(Span, &Names) -> Result<()>,
) -> Result<()> {
    each(db, (Kind::Connection, only as usize), range, |row| {
        let unsigned = |column: usize| row.get::<_, i64>(column).map(|number| number as u64);
        let mut name = |column: usize| Ok::<_, Error>(names.intern(row.get_ref(column)?.as_str()?));
        let (start_ms, end_ms) = (time(row, 0)?, time(row, 3)?);
        let is_open = row.get(4)?;
        let bytes = if is_open {
            unsigned(OWN + 2)?.saturating_mul(end_ms.abs_diff(start_ms)) / 1000
        } else {
            unsigned(OWN + 1)?
        };
        let (mount, player, country) = (name(5)?, name(OWN + 3)?, name(OWN + 4)?);
        let (transport, burst_ms) = split_burst(row.get_ref(OWN + 5)?.as_str()?);
        let (transport, delay_ms) = split_transport(transport);
        let earlier = transport.strip_prefix(LINK_PREFIX).and_then(|hex| u64::from_str_radix(hex, 16).ok());
        let span = Span {
            start_ms,
            end_ms,
            is_open,
            writer: unsigned(1)?,
            mount,
            listener: unsigned(OWN)?,
            bytes,
            player,
            country,
            transport: names.intern(if earlier.is_some() { LINK_PREFIX } else { transport }),
            delay_ms,
            burst_ms,
            earlier,
        };
        visit(span, names).map(ControlFlow::Continue)
    })
}

/// Passes the mount, the episode and the listener of each request for an episode to `visit`.
pub(crate) fn episodes(db: &Connection, range: &Selection, mut visit: impl FnMut(String, String, u64)) -> Result<()> {
    each(db, (Kind::Episode, Kind::Episode as usize), range, |row| {
        visit(row.get(5)?, row.get(OWN + 1)?, row.get::<_, i64>(OWN)? as u64);
        Ok(ControlFlow::Continue(()))
    })
}

/// A play, an insert, an order or a source, as read from the table.
pub(crate) trait Stored: Sized {
    const KIND: Kind;
    fn read(row: &Row<'_>) -> Result<Self>;
}

impl Stored for Play {
    const KIND: Kind = Kind::Play;
    fn read(row: &Row<'_>) -> Result<Self> {
        let playlist = row.get::<_, Option<String>>(OWN + 7)?.unwrap_or_default();
        Ok(Self { track: records::track(row, OWN)?, id: records::subject_id(row, OWN + 6)?, playlist })
    }
}

impl Stored for Insert {
    const KIND: Kind = Kind::Insert;
    fn read(row: &Row<'_>) -> Result<Self> {
        records::insert(row, OWN)
    }
}

impl Stored for Order {
    const KIND: Kind = Kind::Order;
    fn read(row: &Row<'_>) -> Result<Self> {
        records::order(row, OWN)
    }
}

impl Stored for (Source, Option<u64>) {
    const KIND: Kind = Kind::Source;
    fn read(row: &Row<'_>) -> Result<Self> {
        Ok((records::source(row, OWN)?, records::subject_id(row, OWN + 3)?))
    }
}

pub(crate) fn parts<T: Stored>(
    db: &Connection,
    range: &Selection,
    mut visit: impl FnMut(Entry<T>) -> Result<ControlFlow<()>>,
) -> Result<()> {
    each(db, (T::KIND, T::KIND as usize), range, |row| {
        let (start_ms, end_ms) = (time(row, 0)?, time(row, 3)?);
        let first_part = (row.get::<_, i64>(1)? as u64, end_ms);
        let (open, mount, subject, airing) = (row.get(4)?, row.get(5)?, T::read(row)?, Airing::default());
        visit(Entry { start_ms, end_ms, open, mount, subject, first_part, airing, gaps: Vec::new() })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scans_need_no_sorting() {
        let db = Connection::open_in_memory().unwrap();
        db.execute_batch(include_str!("v1.sql")).unwrap();
        for statement in STATEMENTS.iter() {
            let mut explain = db.prepare(&format!("EXPLAIN QUERY PLAN {statement}")).unwrap();
            let steps = explain.query_map([0; 4], |row| row.get::<_, String>(3)).unwrap();
            let plan = steps.map(|step| step.unwrap()).collect::<Vec<_>>().join("\n");
            assert!(plan.contains("MERGE") && !plan.contains("TEMP B-TREE") && !plan.contains("SCAN"), "{plan}");
        }
    }
}
