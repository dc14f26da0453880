//! The `writers` table: how far this database has each writer's records.

use rusqlite::{Connection, OptionalExtension, Row, params};

use crate::{
    error::Result,
    record::{WriterId, WriterState},
};

fn from_row(row: &Row<'_>) -> rusqlite::Result<WriterState> {
    Ok(WriterState {
        writer: row.get::<_, i64>(0)? as u64,
        node: row.get(1)?,
        seq: row.get::<_, i64>(2)? as u64,
        heartbeat_ms: row.get(3)?,
    })
}

pub(crate) fn all(db: &Connection) -> Result<Vec<WriterState>> {
    let mut select = db.prepare_cached("SELECT * FROM writers ORDER BY id")?;
    Ok(select.query_map([], from_row)?.collect::<rusqlite::Result<_>>()?)
}

pub(crate) fn get(db: &Connection, writer: WriterId) -> Result<Option<WriterState>> {
    Ok(db.prepare_cached("SELECT * FROM writers WHERE id = ?")?.query_row([writer as i64], from_row).optional()?)
}

pub(crate) fn put(db: &Connection, state: &WriterState) -> Result<()> {
    db.prepare_cached("REPLACE INTO writers VALUES (?, ?, ?, ?)")?.execute(params![
        state.writer as i64,
        state.node,
        state.seq as i64,
        state.heartbeat_ms
    ])?;
    Ok(())
}

/// Deletes the writers that have no records left and whose last heartbeat is before a time.
pub(crate) fn expire(db: &Connection, before_ms: i64) -> Result<()> {
    let sql = "DELETE FROM writers WHERE heartbeat_ms BETWEEN 1 AND ?
               AND NOT EXISTS (SELECT 1 FROM records WHERE writer = writers.id)";
    db.prepare_cached(sql)?.execute([before_ms])?;
    Ok(())
}
