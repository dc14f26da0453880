//! Tests of the public interface, on real database files.

mod as_run;
mod audiences;
mod copies;
mod episodes;
mod erasure;
mod formats;
mod interruptions;
mod model;
mod plays;
mod reports;
mod retention;
mod sessions;
mod spots;
mod timeline;
mod zones;

use std::path::PathBuf;

use jiff::{Timestamp, tz::TimeZone};
use tempfile::TempDir;

use crate::{
    rules::calendar::{DAY_MS as DAY, HOUR_MS as HOUR, MINUTE_MS as MINUTE},
    *,
};

const SECOND: i64 = 1000;
/// 2026-12-01T00:00Z.
const T0: i64 = 1_796_083_200_000;
const UTC: TimeZone = TimeZone::UTC;
const KEEP_ALL: Retention = Retention { sessions_ms: u64::MAX, totals_ms: None, max_bytes: u64::MAX };

/// One node's database.
struct Node {
    store: Store,
    reader: Reader,
    path: PathBuf,
    last_id: u64,
    _folder: TempDir,
}

impl Node {
    fn new(writer: WriterId) -> Self {
        Self::from_file(writer, &[])
    }

    fn from_file(writer: WriterId, content: &[u8]) -> Self {
        // A folder in memory keeps the tests independent of the disk's sync time.
        let folder = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        let path = folder.path().join("history.db");
        std::fs::write(&path, content).unwrap();
        let store = Store::open(&path, &format!("n{writer}"), writer).unwrap();
        Self { store, reader: Reader::open(&path).unwrap(), path, last_id: 0, _folder: folder }
    }

    /// A node that has stored these records.
    fn with(records: impl IntoIterator<Item = Record>) -> Self {
        let mut node = Self::new(1);
        node.add(records, T0);
        node
    }

    /// Gives the records new ids, stores them, and returns them.
    fn add(&mut self, records: impl IntoIterator<Item = Record>, now_ms: i64) -> Vec<Record> {
        let records: Vec<Record> =
            records.into_iter().zip(self.last_id + 1..).map(|(record, id)| Record { id, ..record }).collect();
        self.last_id += records.len() as u64;
        self.store.write(&records, now_ms).unwrap();
        records
    }

    /// Copies everything that this node lacks, in small batches.
    fn fetch(&mut self, other: &Self) {
        for offered in other.reader.writers().unwrap() {
            let own = self.reader.writers().unwrap().into_iter().find(|own| own.writer == offered.writer);
            let mut seq = own.map_or(0, |own| own.seq);
            while seq < offered.seq {
                let batch = other.reader.batch(offered.writer, seq, 20).unwrap().unwrap();
                self.store.apply(&Batch::decode(&batch.encode().unwrap()).unwrap()).unwrap();
                seq = batch.through;
            }
        }
        for day in self.reader.missing_days(&other.reader.sealed_days().unwrap()).unwrap() {
            assert!(self.store.import_day(&other.reader.export_day(day.start_ms).unwrap().unwrap()).unwrap());
        }
    }

    /// Runs maintenance until it has no work left, and returns the outcome of each step.
    fn maintain(&mut self, retention: &Retention, zone: &TimeZone, now_ms: i64) -> Vec<Upkeep> {
        let mut steps: Vec<Upkeep> = Vec::new();
        while steps.last().is_none_or(|step| step.more) {
            assert!(steps.len() < 1000, "maintenance does not end");
            steps.push(self.store.maintain(retention, zone, now_ms).unwrap());
        }
        steps
    }

    fn erase(&mut self, before_ms: i64) {
        self.store.set_erased_ms(before_ms);
        assert!((0..1000).any(|_| !self.store.erase(&UTC).unwrap()), "the erasure does not end");
    }

    fn stats(&self, from_ms: i64, until_ms: i64, by: By) -> Stats {
        self.reader.stats(&range(from_ms, until_ms), by, &UTC).unwrap()
    }

    /// The figures of the day that starts at `T0`.
    fn first_day(&self) -> Figures {
        self.stats(T0, T0 + DAY, By::Day).total
    }

    fn plays(&self, from_ms: i64, until_ms: i64) -> Vec<PlayRow> {
        let mut plays = Vec::new();
        let collect = |play| {
            plays.push(play);
            Ok(())
        };
        self.reader.plays(&range(from_ms, until_ms), collect).unwrap();
        plays
    }

    fn count(&self, table: &str) -> i64 {
        self.sql().query_row(&format!("SELECT count(*) FROM {table}"), [], |row| row.get(0)).unwrap()
    }

    fn sql(&self) -> rusqlite::Connection {
        rusqlite::Connection::open(&self.path).unwrap()
    }

    /// The database as one file.
    fn content(&self) -> Vec<u8> {
        self.sql().execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
        std::fs::read(&self.path).unwrap()
    }
}

fn range(from_ms: i64, until_ms: i64) -> Selection {
    Selection { mount: None, from_ms, until_ms }
}

fn time(text: &str) -> i64 {
    text.parse::<Timestamp>().unwrap().as_millisecond()
}

fn record(start_ms: i64, length_ms: i64, detail: Detail) -> Record {
    Record { id: 0, mount: "/a".into(), start_ms, end_ms: Some(start_ms + length_ms), detail }
}

fn listen(listener: u64, start_ms: i64, length_ms: i64) -> Record {
    listen_in("DE", listener, start_ms, length_ms)
}

fn listen_in(country: &str, listener: u64, start_ms: i64, length_ms: i64) -> Record {
    let player = if listener.is_multiple_of(2) { "VLC" } else { "Sonos" }.into();
    let (bytes, country, transport) = (16 * length_ms.unsigned_abs(), country.into(), "http".into());
    let connection = Connection { listener, bytes, bytes_per_second: 16_000, player, country, transport };
    record(start_ms, length_ms, Detail::Connection(connection))
}

/// `fields` are artist, title, album, label and ISRC. Those at the end may be omitted.
fn track(fields: &[&str]) -> Track {
    let [artist, title, album, label, isrc] = std::array::from_fn(|at| fields.get(at).unwrap_or(&"").to_string());
    Track { text: format!("{artist} - {title}"), artist, title, album, label, isrc }
}

fn play(title: &str, start_ms: i64, length_ms: i64) -> Record {
    record(start_ms, length_ms, Detail::Play(track(&["Ann", title])))
}

fn show(dj: &str, start_ms: i64, length_ms: i64) -> Record {
    record(start_ms, length_ms, Detail::Source(Source { dj: dj.into(), kind: "dj".into(), agent: "butt".into() }))
}

fn with_connection(mut record: Record, change: impl FnOnce(&mut Connection)) -> Record {
    if let Detail::Connection(connection) = &mut record.detail {
        change(connection);
    }
    record
}

/// A listener's hash under the key of a day, counted from `T0`.
fn daily_hash(listener: u64, day: i64) -> u64 {
    (0x8001 + day.unsigned_abs()) << 48 | listener
}

fn robot(record: Record) -> Record {
    with_connection(record, |connection| connection.player = "Robot".into())
}

fn open(record: Record) -> Record {
    Record { end_ms: None, ..record }
}

fn on(mount: &str, record: Record) -> Record {
    Record { mount: mount.into(), ..record }
}

fn listened_ms(figures: &Figures) -> i64 {
    (figures.listener_hours * HOUR as f64).round() as i64
}

/// Each row's key and listening time.
fn listened(stats: &Stats) -> Vec<(&str, i64)> {
    stats.rows.iter().map(|row| (row.key.as_str(), listened_ms(&row.figures))).collect()
}

fn keep_days(days: i64) -> Retention {
    Retention { sessions_ms: (days * DAY).unsigned_abs(), ..KEEP_ALL }
}
