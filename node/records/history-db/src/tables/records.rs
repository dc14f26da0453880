//! The `records` table: reading and writing single records.

use rusqlite::{Connection, OptionalExtension, Row, ToSql, types::Null};

use super::schema;
use crate::{
    encoding,
    error::{Error, Result},
    record::{self, Detail, Insert, Order, Record, Source, Track, WriterId},
};

/// The value of the `kind` column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Connection = 0,
    Play = 1,
    Source = 2,
    Episode = 3,
    Insert = 4,
    Order = 5,
}

/// The exclusive upper bounds of the length classes from 1 on. Within a class, the records that reach into a time
/// range start at most this long before it, so an index on the start time finds them.
pub(crate) const CLASS_BOUNDS_MS: [i64; 5] = [1 << 22, 1 << 25, 1 << 28, 1 << 32, 1 << 62];
const COLUMNS: usize = 24;
/// The first column of each kind's own fields. The later kinds use columns that are named after the first three.
const FIRST_COLUMN: [usize; 6] = [9, 15, 21, 9, 9, 10];

/// Inserts or replaces a record, which must be [bounded](Record::bounded).
pub(crate) fn put(db: &Connection, writer: WriterId, seq: u64, record: &Record) -> Result<()> {
    if matches!(record.detail, Detail::PlaylistPlay(..) | Detail::Insert(_) | Detail::Order(_)) {
        schema::raise_version(db, schema::PROGRAMME_VERSION)?;
    }
    let class_of = |end_ms: i64| CLASS_BOUNDS_MS.partition_point(|bound| *bound <= end_ms - record.start_ms) + 1;
    let class = record.end_ms.map_or(0, class_of) as i64;
    let crc = encoding::checksum(&(writer, seq, record))? as i32;
    let numbers;
    let (kind, own): (Kind, Vec<&dyn ToSql>) = match &record.detail {
        Detail::Connection(c) => {
            numbers = [c.listener as i64, c.bytes as i64];
            (Kind::Connection, vec![&numbers[0], &numbers[1], &c.bytes_per_second, &c.player, &c.country, &c.transport])
        }
        Detail::Play(t) | Detail::IdentifiedPlay(t, _) => {
            (Kind::Play, vec![&t.text, &t.title, &t.artist, &t.album, &t.label, &t.isrc])
        }
        Detail::PlaylistPlay(t, _, playlist) => {
            (Kind::Play, vec![&t.text, &t.title, &t.artist, &t.album, &t.label, &t.isrc, playlist])
        }
        Detail::Insert(i) => {
            numbers = [i.id as i64, 0];
            (Kind::Insert, vec![&numbers[0], &i.due_ms, &i.planned_ms, &i.playlist, &i.clock, &i.track, &i.title])
        }
        Detail::Order(o) => (Kind::Order, vec![&o.due_ms, &o.step, &o.playlist, &o.obstacle, &o.clock]),
        Detail::Source(s) | Detail::Show(s, _) => (Kind::Source, vec![&s.dj, &s.kind, &s.agent]),
        Detail::Episode { listener, episode } => {
            numbers = [*listener as i64, 0];
            (Kind::Episode, vec![&numbers[0], &Null, &Null, &Null, &Null, &Null, episode])
        }
    };
    let head = [writer as i64, record.id as i64, seq as i64, kind as i64, class, crc.into()];
    let mut values: Vec<&dyn ToSql> = Vec::with_capacity(COLUMNS);
    values.extend(head.iter().map(|number| number as &dyn ToSql));
    values.extend([&record.mount as &dyn ToSql, &record.start_ms, &record.end_ms]);
    let subject_id = match record.detail {
        Detail::Show(_, id) | Detail::IdentifiedPlay(_, id) | Detail::PlaylistPlay(_, id, _) => Some(id as i64),
        _ => None,
    };
    values.extend(subject_id.as_ref().map(|id| id as &dyn ToSql));
    values.resize(FIRST_COLUMN[kind as usize], &Null);
    values.extend(own);
    values.resize(COLUMNS, &Null);
    let sql = "REPLACE INTO records VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
    db.prepare_cached(sql)?.execute(values.as_slice())?;
    Ok(())
}

/// Reads the columns `text` to `isrc`, which start at `first`.
pub(crate) fn track(row: &Row<'_>, first: usize) -> Result<Track> {
    let text = |offset: usize| row.get::<_, String>(first + offset);
    Ok(Track { text: text(0)?, title: text(1)?, artist: text(2)?, album: text(3)?, label: text(4)?, isrc: text(5)? })
}

/// Reads the columns `dj` to `agent`, which start at `first`.
pub(crate) fn source(row: &Row<'_>, first: usize) -> Result<Source> {
    Ok(Source { dj: row.get(first)?, kind: row.get(first + 1)?, agent: row.get(first + 2)? })
}

/// Reads the columns `listener` to `text`, which start at `first`.
pub(crate) fn insert(row: &Row<'_>, first: usize) -> Result<Insert> {
    Ok(Insert {
        id: row.get::<_, i64>(first)? as u64,
        due_ms: row.get(first + 1)?,
        planned_ms: row.get(first + 2)?,
        playlist: row.get(first + 3)?,
        clock: row.get(first + 4)?,
        track: row.get(first + 5)?,
        title: row.get(first + 6)?,
    })
}

/// Reads the columns `bytes` to `transport`, which start at `first`.
pub(crate) fn order(row: &Row<'_>, first: usize) -> Result<Order> {
    Ok(Order {
        due_ms: row.get(first)?,
        step: row.get(first + 1)?,
        playlist: row.get(first + 2)?,
        obstacle: row.get(first + 3)?,
        clock: row.get(first + 4)?,
    })
}

/// Reads the column `listener`, in which a source keeps its DJ's id, and a play its own.
pub(crate) fn subject_id(row: &Row<'_>, column: usize) -> Result<Option<u64>> {
    Ok(row.get::<_, Option<i64>>(column)?.map(|id| id as u64))
}

/// Reads a whole row. SQLite has no checksums, so the row's own keeps damage from spreading to other nodes.
fn from_row(row: &Row<'_>) -> Result<(u64, Record)> {
    let unsigned = |column: usize| row.get::<_, i64>(column).map(|number| number as u64);
    let detail = match row.get::<_, i64>(3)? {
        0 => Detail::Connection(record::Connection {
            listener: unsigned(9)?,
            bytes: unsigned(10)?,
            bytes_per_second: row.get(11)?,
            player: row.get(12)?,
            country: row.get(13)?,
            transport: row.get(14)?,
        }),
        1 => match (subject_id(row, FIRST_COLUMN[0])?, row.get::<_, Option<String>>(FIRST_COLUMN[2])?) {
            (Some(id), Some(playlist)) => Detail::PlaylistPlay(track(row, FIRST_COLUMN[1])?, id, playlist),
            (Some(id), None) => Detail::IdentifiedPlay(track(row, FIRST_COLUMN[1])?, id),
            (None, _) => Detail::Play(track(row, FIRST_COLUMN[1])?),
        },
        2 => match subject_id(row, FIRST_COLUMN[0])? {
            Some(id) => Detail::Show(source(row, FIRST_COLUMN[2])?, id),
            None => Detail::Source(source(row, FIRST_COLUMN[2])?),
        },
        3 => Detail::Episode { listener: unsigned(9)?, episode: row.get(FIRST_COLUMN[1])? },
        4 => Detail::Insert(insert(row, FIRST_COLUMN[4])?),
        5 => Detail::Order(order(row, FIRST_COLUMN[5])?),
        kind => return Err(Error::Damaged(format!("a record has the unknown kind {kind}"))),
    };
    let record = Record { id: unsigned(1)?, mount: row.get(6)?, start_ms: row.get(7)?, end_ms: row.get(8)?, detail };
    let seq = unsigned(2)?;
    if encoding::checksum(&(unsigned(0)?, seq, &record))? as i32 != row.get::<_, i32>(5)? {
        return Err(Error::Damaged("a record has a wrong checksum".to_owned()));
    }
    Ok((seq, record))
}

pub(crate) fn get(db: &Connection, writer: WriterId, id: u64) -> Result<Option<Record>> {
    let mut select = db.prepare_cached("SELECT * FROM records WHERE writer = ? AND id = ?")?;
    let mut rows = select.query([writer as i64, id as i64])?;
    rows.next()?.map(|row| Ok(from_row(row)?.1)).transpose()
}

/// The sequence number of a record's stored version.
pub(crate) fn seq(db: &Connection, writer: WriterId, id: u64) -> Result<Option<u64>> {
    let mut select = db.prepare_cached("SELECT seq FROM records WHERE writer = ? AND id = ?")?;
    Ok(select.query_row([writer as i64, id as i64], |row| row.get(0)).optional()?.map(i64::cast_unsigned))
}

/// Passes a writer's records after a sequence number to `accept` until it returns false. Returns whether it accepted all.
pub(crate) fn after(
    db: &Connection,
    writer: WriterId,
    seq: u64,
    mut accept: impl FnMut(u64, Record) -> Result<bool>,
) -> Result<bool> {
    let sql = "SELECT * FROM records INDEXED BY records_by_seq WHERE writer = ? AND seq > ? ORDER BY seq";
    let mut select = db.prepare_cached(sql)?;
    let mut rows = select.query([writer as i64, i64::try_from(seq).unwrap_or(i64::MAX)])?;
    while let Some(row) = rows.next()? {
        let (seq, record) = from_row(row)?;
        if !accept(seq, record)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Verifies the checksum of every record.
pub(crate) fn check(db: &Connection) -> Result<()> {
    db.prepare("SELECT * FROM records")?.query_and_then([], from_row)?.try_for_each(|row| row.map(drop))
}

/// The start of a writer's oldest open connection.
pub(crate) fn first_open_ms(db: &Connection, writer: WriterId) -> Result<Option<i64>> {
    let sql = "SELECT min(start_ms) FROM records INDEXED BY records_by_time
               WHERE kind = 0 AND length_class = 0 AND writer = ?";
    Ok(db.prepare_cached(sql)?.query_row([writer as i64], |row| row.get(0))?)
}

/// Deletes up to `limit` records that ended before a time, and returns their number.
pub(crate) fn expire(db: &Connection, kind: Kind, before_ms: i64, limit: u32) -> Result<usize> {
    let sql = "DELETE FROM records WHERE rowid IN (
                   SELECT rowid FROM records AS old INDEXED BY records_by_time
                   WHERE kind = ?1 AND length_class IN (0, 1, 2, 3, 4, 5) AND start_ms < ?2
                   AND coalesce(end_ms, (SELECT heartbeat_ms FROM writers WHERE writers.id = old.writer)) < ?2
                   LIMIT ?3)";
    Ok(db.prepare_cached(sql)?.execute([kind as i64, before_ms, limit.into()])?)
}

/// Deletes up to `limit` records of listeners that started before a time, and returns their number.
pub(crate) fn erase_listeners(db: &Connection, before_ms: i64, limit: u32) -> Result<usize> {
    let sql = "DELETE FROM records WHERE rowid IN (
                   SELECT rowid FROM records INDEXED BY records_by_time
                   WHERE kind IN (?, ?) AND length_class IN (0, 1, 2, 3, 4, 5) AND start_ms < ? LIMIT ?)";
    Ok(db.prepare_cached(sql)?.execute([Kind::Connection as i64, Kind::Episode as i64, before_ms, limit.into()])?)
}
