//! The reading side of the database.

use std::{
    io::{self, Write},
    path::Path,
};

use jiff::tz::TimeZone;
use rusqlite::{Connection, InterruptHandle};

use crate::{
    day_log::{AirTime, DayLog, TimelineQuery},
    encoding,
    error::{Error, Result},
    queries::{
        as_run::{self, Listing},
        day_log, episodes, export, plays, reports, rollup, spots, stats,
    },
    query::{
        By, Coverage, EpisodePlays, PlayRow, ReportRequest, ReportSummary, Selection, SourceRow, SpotRow, SpotsQuery,
        Stats,
    },
    record::{Batch, MAX_BATCH_RECORDS, MAX_TIME_MS, SealedDay, WriterId, WriterState},
    rules::totals::Grouping,
    tables::{
        days::{self, State},
        records::{self, Kind},
        scan, schema, writers,
    },
};

/// A batch ends with the record that reaches this size.
const MAX_BATCH_BYTES: usize = 1 << 20;

/// A read-only connection to a history database. Each method reads one snapshot, and never blocks the writer.
pub struct Reader {
    db: Connection,
}

/// Cancels a [`Reader`]'s running query from another thread.
pub struct Interrupter(InterruptHandle);

impl Interrupter {
    /// Makes the running SQL statement fail with [`Error::Interrupted`]. It has no effect between statements.
    pub fn interrupt(&self) {
        self.0.interrupt();
    }
}

impl Reader {
    /// Opens a database that a [`Store`](crate::Store) has created.
    pub fn open(path: impl AsRef<Path>) -> Result<Self> {
        Ok(Self { db: schema::open_read_only(path.as_ref())? })
    }

    /// Returns a handle that cancels this reader's queries.
    pub fn interrupter(&self) -> Interrupter {
        Interrupter(self.db.get_interrupt_handle())
    }

    fn snapshot<T>(&self, read: impl FnOnce(&Connection) -> Result<T>) -> Result<T> {
        let transaction = self.db.unchecked_transaction()?;
        read(&transaction)
    }

    /// Lists the writers whose records the database holds.
    pub fn writers(&self) -> Result<Vec<WriterState>> {
        writers::all(&self.db)
    }

    /// Returns a writer's next records after a sequence number, or `None` if the database does not have the writer's
    /// records up to that number.
    pub fn batch(&self, writer: WriterId, after: u64, max_records: usize) -> Result<Option<Batch>> {
        self.snapshot(|db| {
            let Some(state) = writers::get(db, writer)?.filter(|state| state.seq >= after) else { return Ok(None) };
            let (mut records, mut bytes) = (Vec::new(), 0);
            let complete = records::after(db, writer, after, |seq, record| {
                let fits = records.len() < max_records.clamp(1, MAX_BATCH_RECORDS) && bytes < MAX_BATCH_BYTES;
                if fits {
                    bytes += encoding::encode(&record)?.len();
                    records.push((seq, record));
                }
                Ok(fits)
            })?;
            Ok(Some(Batch {
                writer,
                node: state.node,
                after,
                through: records.last().filter(|_| !complete).map_or(state.seq, |(seq, _)| *seq),
                records,
                heartbeat_ms: complete.then_some(state.heartbeat_ms),
            }))
        })
    }

    /// Lists the days of which only totals remain.
    pub fn sealed_days(&self) -> Result<Vec<SealedDay>> {
        days::sealed(&self.db)
    }

    /// The time before which even the daily totals are deleted.
    pub fn totals_expired_ms(&self) -> Result<i64> {
        Ok(days::expiry(&self.db)?.totals_ms)
    }

    /// Returns those of another node's sealed days that are more complete than this node's data.
    pub fn missing_days(&self, offered: &[SealedDay]) -> Result<Vec<SealedDay>> {
        self.snapshot(|db| {
            let checked = offered.iter().map(|day| Ok(rollup::is_missing(db, day)?.then_some(*day)));
            checked.filter_map(Result::transpose).collect()
        })
    }

    /// Encodes the totals of the sealed day that starts at `start_ms`, for [`Store::import_day`](crate::Store::import_day).
    pub fn export_day(&self, start_ms: i64) -> Result<Option<Vec<u8>>> {
        self.snapshot(|db| {
            let time_ms = start_ms.clamp(0, MAX_TIME_MS);
            let day = days::stored(db, time_ms, time_ms + 1)?.pop();
            let day = day.filter(|day| day.start_ms == start_ms && day.state == State::Sealed);
            let groupings = [Grouping::all(), vec![Grouping::EPISODES]].concat();
            day.map(|day| encoding::encode(&(&day, days::groups(db, &day, &groupings, None)?))).transpose()
        })
    }

    /// Computes listener statistics. Averages include all of the range, so it should not end in the future.
    pub fn stats(&self, selection: &Selection, by: By, zone: &TimeZone) -> Result<Stats> {
        self.snapshot(|db| stats::stats(db, selection, by, zone))
    }

    /// Counts the plays of episodes, which no other query includes.
    pub fn episode_plays(&self, selection: &Selection, zone: &TimeZone) -> Result<EpisodePlays> {
        self.snapshot(|db| episodes::plays(db, selection, zone))
    }

    /// Passes each play that touches the selection to `visit`, oldest first, with the audience of the whole play.
    pub fn plays(&self, selection: &Selection, mut visit: impl FnMut(PlayRow) -> io::Result<()>) -> Result<Coverage> {
        self.snapshot(|db| as_run::each_item(db, selection, Listing::SONGS, |song| Ok(visit(song.row)?)))
    }

    /// Like [`Self::plays`], and also passes the name of the DJ who played the title. It is empty for other sources.
    pub fn plays_with_djs(
        &self,
        selection: &Selection,
        mut visit: impl FnMut(PlayRow, &str) -> io::Result<()>,
    ) -> Result<Coverage> {
        self.snapshot(|db| plays::each_with_dj(db, selection, Listing::SONGS, |play, dj| Ok(visit(play, dj)?)))
    }

    /// Like [`Self::plays_with_djs`], but for all items of the as-run log. `is_complete` is as in [`TimelineQuery`].
    pub fn items(
        &self,
        selection: &Selection,
        is_complete: bool,
        mut visit: impl FnMut(PlayRow, &str) -> io::Result<()>,
    ) -> Result<Coverage> {
        let listing = Listing { kinds: |_| true, in_periods: true, is_complete, ..Listing::SONGS };
        self.snapshot(|db| plays::each_with_dj(db, selection, listing, |item, dj| Ok(visit(item, dj)?)))
    }

    /// The source sessions of one mount that listeners could hear, without the silence at their ends.
    pub fn broadcasts(&self, selection: &Selection) -> Result<Vec<SourceRow>> {
        self.snapshot(|db| plays::broadcasts(db, selection))
    }

    /// Passes the airings of a mount's inserts to `visit`, oldest first, also the missed ones. It leaves out those whose
    /// outcome is still open.
    pub fn spots(&self, query: &SpotsQuery, visit: impl FnMut(SpotRow) -> Result<()>) -> Result<()> {
        self.snapshot(|db| spots::each_spot(db, query, visit))
    }

    /// Returns the source sessions that touch the selection, oldest first.
    pub fn sources(&self, selection: &Selection) -> Result<Vec<SourceRow>> {
        self.snapshot(|db| plays::sources(db, selection))
    }

    /// Returns what a mount had on air, with the alerts of that time.
    pub fn timeline(&self, query: &TimelineQuery) -> Result<DayLog> {
        self.snapshot(|db| day_log::timeline(db, query))
    }

    /// Returns a mount's time on air for each local month, oldest first, with keys such as `2026-12`.
    pub fn months_on_air(&self, query: &TimelineQuery, zone: &TimeZone) -> Result<Vec<(String, AirTime)>> {
        self.snapshot(|db| day_log::months(db, query, zone))
    }

    /// Writes a royalty report.
    pub fn report(&self, request: &ReportRequest, zone: &TimeZone, output: &mut dyn Write) -> Result<ReportSummary> {
        self.snapshot(|db| reports::report(db, request, zone, output))
    }

    /// Writes the listener sessions of a range as CSV, cut at its bounds, and returns their number.
    pub fn export_sessions(&self, from_ms: i64, until_ms: i64, output: &mut dyn Write) -> Result<u64> {
        self.snapshot(|db| export::sessions(db, from_ms, until_ms, output))
    }

    /// Returns the first time that has listeners and whose raw sessions have not expired.
    pub fn first_ms(&self) -> Result<Option<i64>> {
        self.snapshot(|db| scan::first_ms(db, Kind::Connection, days::raw_from_ms(db)?))
    }

    /// Returns whether the database has a source session or daily totals of a mount, at any time.
    pub fn has_mount(&self, mount: &str) -> Result<bool> {
        // A mount that was on air has source sessions, so the far more numerous connections need no scan.
        let sql = "SELECT EXISTS (SELECT 1 FROM days CROSS JOIN totals
                                  WHERE totals.day = days.start_ms AND dimension = 0 AND mount = ?1)
                   OR EXISTS (SELECT 1 FROM records INDEXED BY records_by_time WHERE kind = ?2 AND mount = ?1)";
        Ok(self.db.query_row(sql, (mount, Kind::Source as i64), |row| row.get(0))?)
    }

    /// Returns the size of the database, without its write-ahead log.
    pub fn size_bytes(&self) -> Result<u64> {
        Ok(schema::size(&self.db)?.0)
    }

    /// Reads the whole file, and verifies its structure, its indexes and all checksums.
    pub fn check(&self) -> Result<()> {
        // Cached pages would hide damage on the disk.
        self.db.execute_batch("PRAGMA shrink_memory")?;
        self.snapshot(|db| {
            let verdict: String = db.query_row("PRAGMA integrity_check(1)", [], |row| row.get(0))?;
            if verdict != "ok" {
                return Err(Error::Damaged(verdict.replace('\n', " ")));
            }
            records::check(db)?;
            days::check(db)
        })
    }
}
