//! The writing side of the database.

use std::{
    ffi::OsString,
    fs, io,
    path::{Path, PathBuf},
};

use jiff::tz::TimeZone;
use rusqlite::Connection;

use crate::{
    encoding,
    erasure::Erasure,
    error::{Error, Result},
    queries::rollup,
    record::{
        Batch, Detail, MAX_BATCH_RECORDS, MAX_TIME_MS, Record, Retention, SealedDay, Upkeep, WriterId, WriterState,
    },
    restore,
    rules::totals::Group,
    tables::{
        days::{self, Day, State},
        records, schema, writers,
    },
    upkeep,
};

/// The connection that writes to a history database. Each method is one transaction.
pub struct Store {
    db: Connection,
    node: String,
    writer: WriterId,
    /// The size limit of the latest maintenance step.
    max_bytes: u64,
    erasure: Erasure,
}

impl Store {
    /// Opens or creates the database, and migrates it to the current version. `writer` must be new.
    pub fn open(path: impl AsRef<Path>, node: &str, writer: WriterId) -> Result<Self> {
        let db = schema::open_writable(path.as_ref(), schema::MIGRATIONS)?;
        Ok(Self { db, node: node.to_owned(), writer, max_bytes: u64::MAX, erasure: Erasure::default() })
    }

    /// Stores this node's new and changed records, and a heartbeat at `now_ms`.
    pub fn write(&mut self, records: &[Record], now_ms: i64) -> Result<()> {
        let transaction = self.db.transaction()?;
        check_space(&transaction, self.max_bytes)?;
        let old = writers::get(&transaction, self.writer)?.unwrap_or_default();
        // The heartbeat takes a sequence number too. Copies then follow it even if the clock is set back.
        let new = WriterState {
            writer: self.writer,
            node: self.node.clone(),
            seq: old.seq + records.len() as u64 + 1,
            heartbeat_ms: now_ms.clamp(0, MAX_TIME_MS),
        };
        advance(&transaction, self.erasure, &old, &new, (old.seq + 1..).zip(records))?;
        Ok(transaction.commit()?)
    }

    /// Stores another node's copy of a writer's records. Records that the database already has are skipped.
    pub fn apply(&mut self, batch: &Batch) -> Result<()> {
        check_batch(batch)?;
        let transaction = self.db.transaction()?;
        let old = writers::get(&transaction, batch.writer)?.unwrap_or_default();
        if batch.after > old.seq {
            return Err(Error::Gap { have: old.seq, after: batch.after });
        }
        if batch.through < old.seq {
            return Ok(());
        }
        check_space(&transaction, self.max_bytes)?;
        let heartbeat_ms = match batch.heartbeat_ms {
            Some(heartbeat_ms) if batch.through > old.seq => heartbeat_ms,
            other => old.heartbeat_ms.max(other.unwrap_or(0)),
        };
        let new = WriterState {
            writer: batch.writer,
            node: batch.node.clone(),
            seq: batch.through,
            heartbeat_ms: heartbeat_ms.clamp(0, MAX_TIME_MS),
        };
        let unseen = batch.records.iter().filter(|(seq, _)| *seq > old.seq);
        advance(&transaction, self.erasure, &old, &new, unseen.map(|(seq, record)| (*seq, record)))?;
        Ok(transaction.commit()?)
    }

    /// Stores a batch from a backup, which has the writer's records up to `heartbeat_ms`. Unlike [`Self::apply`], it also
    /// stores records that had expired. Returns the number of records that the database lacked. Call
    /// [`Self::reopen_day`] afterwards, and do no maintenance in between.
    pub fn restore(&mut self, batch: &Batch, heartbeat_ms: i64) -> Result<u64> {
        check_batch(batch)?;
        let (transaction, heartbeat_ms) = (self.db.transaction()?, heartbeat_ms.clamp(0, MAX_TIME_MS));
        check_space(&transaction, self.max_bytes)?;
        let old = writers::get(&transaction, batch.writer)?.unwrap_or_default();
        let mut lacking = Vec::new();
        for (seq, record) in batch.records.iter().filter(|(_, record)| !self.erasure.covers(record)) {
            if records::seq(&transaction, batch.writer, record.id)?.is_none_or(|stored| stored < *seq) {
                // An open record that had expired must not last until the writer's latest heartbeat.
                let end_ms = record.end_ms.or((*seq <= old.seq).then_some(heartbeat_ms));
                lacking.push((*seq, Record { end_ms, ..record.clone() }));
            }
        }
        let reached_ms = if batch.through > old.seq { batch.heartbeat_ms } else { None };
        let new = WriterState {
            writer: batch.writer,
            node: batch.node.clone(),
            seq: old.seq.max(batch.through),
            heartbeat_ms: reached_ms.map_or(old.heartbeat_ms, |ms| ms.clamp(0, MAX_TIME_MS)),
        };
        advance(&transaction, self.erasure, &old, &new, lacking.iter().map(|(seq, record)| (*seq, record)))?;
        transaction.commit()?;
        Ok(lacking.len() as u64)
    }

    /// Like [`Self::import_day`], also for a day whose totals had expired.
    pub fn restore_day(&mut self, bytes: &[u8]) -> Result<bool> {
        self.store_day(bytes, rollup::has_more)
    }

    /// Lets queries use the restored sessions of the next expired day from `from_ms` on. Returns the time from which to
    /// continue, or `None` at the end.
    pub fn reopen_day(&mut self, zone: &TimeZone, from_ms: i64) -> Result<Option<i64>> {
        let transaction = self.db.transaction()?;
        let next_ms = restore::reopen_day(&transaction, zone, from_ms.clamp(0, MAX_TIME_MS))?;
        transaction.commit()?;
        Ok(next_ms)
    }

    /// Stores the output of [`Reader::export_day`](crate::Reader::export_day), unless this node's own data for that
    /// day is at least as complete. Returns whether the day was stored.
    pub fn import_day(&mut self, bytes: &[u8]) -> Result<bool> {
        self.store_day(bytes, rollup::is_missing)
    }

    fn store_day(&mut self, bytes: &[u8], is_wanted: fn(&Connection, &SealedDay) -> Result<bool>) -> Result<bool> {
        let (day, mut groups): (Day, Vec<Group>) = encoding::decode_received(bytes)?;
        let offered = SealedDay { start_ms: day.start_ms, end_ms: day.end_ms, listened_ms: Group::overall_ms(&groups) };
        let transaction = self.db.transaction()?;
        if !is_wanted(&transaction, &offered)? {
            return Ok(false);
        }
        check_space(&transaction, self.max_bytes)?;
        if day.start_ms < self.erasure.before_ms {
            groups.iter_mut().for_each(|group| group.totals.listeners.forget());
        }
        days::put(&transaction, &Day { state: State::Sealed, ..day }, groups)?;
        transaction.commit()?;
        Ok(true)
    }

    /// Stores no more records of listeners that began before `before_ms`. [`Self::erase`] removes the stored ones.
    pub fn set_erased_ms(&mut self, before_ms: i64) {
        self.erasure = Erasure { before_ms, cleaned_ms: 0 };
    }

    /// Does one step of removing those records from the file. Returns whether another step is needed.
    pub fn erase(&mut self, zone: &TimeZone) -> Result<bool> {
        self.erasure.step(&mut self.db, zone)
    }

    /// Does one step of maintenance: it deletes some expired records, or computes or seals the totals of one day.
    pub fn maintain(&mut self, retention: &Retention, zone: &TimeZone, now_ms: i64) -> Result<Upkeep> {
        self.max_bytes = retention.max_bytes;
        upkeep::step(&mut self.db, retention, zone, now_ms.clamp(0, MAX_TIME_MS))
    }
}

fn check_space(db: &Connection, max_bytes: u64) -> Result<()> {
    let (all, free) = schema::size(db)?;
    if all.saturating_sub(free) >= max_bytes { Err(Error::Full) } else { Ok(()) }
}

fn check_batch(batch: &Batch) -> Result<()> {
    let numbers = || batch.records.iter().map(|(seq, _)| *seq);
    let ordered = [batch.after].into_iter().chain(numbers()).is_sorted_by(|a, b| a < b);
    let last = numbers().next_back().unwrap_or(batch.after);
    if ordered && last <= batch.through && batch.through < 1 << 62 && batch.records.len() <= MAX_BATCH_RECORDS {
        return Ok(());
    }
    Err(Error::Invalid(format!("a batch of history records from {} is too large or out of order", batch.node)))
}

/// Stores a writer's records and its new state, and drops the cached totals that they change.
fn advance<'a>(
    db: &Connection,
    erasure: Erasure,
    old: &WriterState,
    new: &WriterState,
    changes: impl Iterator<Item = (u64, &'a Record)>,
) -> Result<()> {
    let cached_until_ms = days::cached_until_ms(db)?;
    let invalidate =
        |a: i64, b: i64| if a.min(b) < cached_until_ms { days::invalidate(db, a.min(b), a.max(b)) } else { Ok(()) };
    let end_of = |record: &Record| record.end_ms.unwrap_or(old.heartbeat_ms).max(record.start_ms);
    for (seq, record) in changes.filter(|(_, record)| !erasure.covers(record)) {
        let record = record.bounded();
        if cached_until_ms > 0 {
            match records::get(db, new.writer, record.id)? {
                Some(previous) if is_same_connection(&previous, &record) => {
                    invalidate(end_of(&previous), end_of(&record))?
                }
                previous => {
                    for changed in previous.iter().chain([&record]) {
                        if matches!(changed.detail, Detail::Connection(_) | Detail::Episode { .. }) {
                            invalidate(changed.start_ms, end_of(changed))?;
                        }
                    }
                }
            }
        }
        records::put(db, new.writer, seq, &record)?;
    }
    let (earlier_ms, later_ms) = (old.heartbeat_ms.min(new.heartbeat_ms), old.heartbeat_ms.max(new.heartbeat_ms));
    if earlier_ms < later_ms.min(cached_until_ms)
        && let Some(open_ms) = records::first_open_ms(db, new.writer)?
    {
        invalidate(earlier_ms.max(open_ms), later_ms)?;
    }
    writers::put(db, new)
}

/// Whether two versions of a record count alike in totals, apart from their end.
fn is_same_connection(old: &Record, new: &Record) -> bool {
    let (Detail::Connection(a), Detail::Connection(b)) = (&old.detail, &new.detail) else { return false };
    (old.start_ms, &old.mount, a.listener, &a.player, &a.country)
        == (new.start_ms, &new.mount, b.listener, &b.player, &b.country)
}

/// Renames a damaged database and its write-ahead log, and returns the new path. Close all connections first.
pub fn set_aside(path: impl AsRef<Path>, now_ms: i64) -> Result<PathBuf> {
    let with_suffix = |suffix: &str| {
        let mut name = OsString::from(path.as_ref());
        name.push(suffix);
        PathBuf::from(name)
    };
    // The log goes first, because SQLite would replay a log that was left behind into the new database.
    for suffix in ["-wal", "-shm", ""] {
        match fs::rename(with_suffix(suffix), with_suffix(&format!(".damaged-{now_ms}{suffix}"))) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
            _ => {}
        }
    }
    Ok(with_suffix(&format!(".damaged-{now_ms}")))
}
