//! Opens the database file and migrates its schema.

use std::{path::Path, time::Duration};

use rusqlite::{Connection, ErrorCode, OpenFlags};

use crate::error::{Error, Result};

/// Migration `n` leads from version `n` to version `n + 1`. Never edit a released migration, not even its comments,
/// because [`verify`] compares the text of the schema. An empty migration leads to a version that only adds kinds of
/// records; see [`raise_version`].
pub(crate) const MIGRATIONS: &[&str] = &[include_str!("v1.sql"), ""];
/// The version that adds inserts, their orders, and the playlist of a play.
pub(crate) const PROGRAMME_VERSION: usize = 2;
/// "ARHI", for autoradio history.
const APPLICATION_ID: i32 = 0x4152_4849;
/// How long to wait for a lock that another process holds, such as the previous daemon during a restart.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);

/// Opens the file for writing, and applies the migrations that it lacks in one transaction.
pub(crate) fn open_writable(path: &Path, migrations: &[&str]) -> Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_CREATE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let mut db = Connection::open_with_flags(path, flags)?;
    db.busy_timeout(BUSY_TIMEOUT)?;
    db.set_prepared_statement_cache_capacity(32);
    db.set_transaction_behavior(rusqlite::TransactionBehavior::Immediate);
    if verify(&db, migrations)? == 0 {
        db.execute_batch("PRAGMA auto_vacuum = INCREMENTAL")?;
    }
    // With synchronous = NORMAL, a power cut could undo records that this node has reported as stored.
    db.execute_batch(
        "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA foreign_keys = ON;
         PRAGMA journal_size_limit = 8388608; PRAGMA cell_size_check = ON;",
    )?;
    if version(&db)? < required(migrations).len() {
        let transaction = db.transaction()?;
        migrate(&transaction, required(migrations), version(&transaction)?)?;
        transaction.commit()?;
    }
    Ok(db)
}

/// Opens a file that [`open_writable`] has prepared.
pub(crate) fn open_read_only(path: &Path) -> Result<Connection> {
    let db = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX)?;
    db.busy_timeout(BUSY_TIMEOUT)?;
    db.execute_batch("PRAGMA cell_size_check = ON").map_err(schema_error)?;
    if verify(&db, MIGRATIONS)? < required(MIGRATIONS).len() {
        return Err(Error::Damaged("the file has lost its tables".to_owned()));
    }
    Ok(db)
}

/// The migrations up to the last one that changes the tables.
fn required<'a>(migrations: &'a [&'a str]) -> &'a [&'a str] {
    &migrations[..migrations.iter().rposition(|sql| !sql.is_empty()).map_or(0, |last| last + 1)]
}

/// Call this before writing a record that needs this version. An earlier release then refuses the file, instead of
/// replacing it as damaged. Until that time, an upgraded node can go back to that release.
pub(super) fn raise_version(db: &Connection, to: usize) -> Result<()> {
    migrate(db, &MIGRATIONS[..to], version(db)?)
}

fn migrate(db: &Connection, migrations: &[&str], from: usize) -> Result<()> {
    let to = migrations.len();
    for migration in migrations.iter().skip(from) {
        db.execute_batch(migration)?;
    }
    if from < to {
        db.execute_batch(&format!("PRAGMA application_id = {APPLICATION_ID}; PRAGMA user_version = {to};"))?;
    }
    Ok(())
}

fn version(db: &Connection) -> Result<usize> {
    let version: i32 = db.query_row("PRAGMA user_version", [], |row| row.get(0)).map_err(schema_error)?;
    usize::try_from(version).map_err(|_| Error::Damaged(format!("invalid format version {version}")))
}

/// Checks that the file has exactly the schema of its version, and returns the version.
fn verify(db: &Connection, migrations: &[&str]) -> Result<usize> {
    let version = version(db)?;
    let application: i32 = db.query_row("PRAGMA application_id", [], |row| row.get(0))?;
    if application == APPLICATION_ID && version > migrations.len() {
        return Err(Error::TooNew(version as u32));
    }
    let expected = Connection::open_in_memory()?;
    migrate(&expected, migrations.get(..version).unwrap_or(migrations), 0)?;
    let found = definitions(db).map_err(schema_error)?;
    // An operator may have added indexes or views for their own queries.
    let complete = definitions(&expected)?.iter().all(|definition| found.contains(definition));
    if !complete || (version == 0 && !found.is_empty()) {
        return Err(Error::Damaged("the file does not contain the expected tables".to_owned()));
    }
    Ok(version)
}

fn definitions(db: &Connection) -> rusqlite::Result<Vec<String>> {
    db.prepare("SELECT sql FROM sqlite_schema WHERE sql NOT NULL")?.query_map([], |row| row.get(0))?.collect()
}

/// SQLite reports some damaged headers with its generic error code.
fn schema_error(error: rusqlite::Error) -> Error {
    if error.sqlite_error_code() == Some(ErrorCode::Unknown) { Error::Damaged(error.to_string()) } else { error.into() }
}

/// Returns the size of the file and the size of its unused pages, in bytes.
pub(crate) fn size(db: &Connection) -> Result<(u64, u64)> {
    let sql = "SELECT page_count * page_size, freelist_count * page_size
               FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
    let (all, free): (i64, i64) = db.prepare_cached(sql)?.query_row([], |row| Ok((row.get(0)?, row.get(1)?)))?;
    Ok((all as u64, free as u64))
}
