//! Erases the listeners' records before a time, in steps. Whole days keep their totals, but not their hashes.

use jiff::tz::TimeZone;
use rusqlite::Connection;

use crate::{
    error::Result,
    record::{Detail, Record},
    tables::{days, records},
    upkeep::{DELETE_RECORDS, seal_day},
};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Erasure {
    pub(crate) before_ms: i64,
    /// The days before this time have no hashes any more.
    pub(crate) cleaned_ms: i64,
}

impl Erasure {
    /// Whether a record must not be stored. It may come from a node that has not erased it yet, or from a backup.
    pub(crate) fn covers(self, record: &Record) -> bool {
        matches!(record.detail, Detail::Connection(_) | Detail::Episode { .. }) && record.start_ms < self.before_ms
    }

    /// Returns whether another step is needed.
    pub(crate) fn step(&mut self, db: &mut Connection, zone: &TimeZone) -> Result<bool> {
        let transaction = db.transaction()?;
        if seal_day(&transaction, zone, self.before_ms)?
            || records::erase_listeners(&transaction, self.before_ms, DELETE_RECORDS)? > 0
        {
            transaction.commit()?;
            return Ok(true);
        }
        let cleaned_ms = days::forget_next_hashes(&transaction, self.cleaned_ms, self.before_ms)?;
        transaction.commit()?;
        if let Some(cleaned_ms) = cleaned_ms {
            self.cleaned_ms = cleaned_ms;
            return Ok(true);
        }
        // Deleted rows stay in the free parts of pages, and in the write-ahead log until no query reads that.
        db.execute_batch("VACUUM")?;
        Ok(db.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |is_busy| is_busy.get(0))?)
    }
}
