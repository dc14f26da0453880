//! Exports each finished day's sessions to the archive, as compressed CSV.
//!
//! One replica uploads. Every complete replica reads the archive's index, and keeps the sessions that are not exported
//! yet beyond their retention. The database is therefore the upload queue.

use std::time::Duration;

use autoradio_archive::{Archive, ArchiveError, Archives};
use autoradio_cluster::raft::CatalogPoll;
use autoradio_files::Notice;
use autoradio_history_db::{self as db, By, MAX_STATS_ROWS, Reader, Selection, StatsRow};
use autoradio_placement::{reports::history::HistoryRole, settings::ArchiveSettings};
use flate2::{Compression, write::GzEncoder};
use jiff::{Timestamp, tz::TimeZone};
use tokio::time::Instant;

use crate::{
    error::HistoryError,
    rules::{
        exports::{Day, Export, File, INDEX_KEY, Index, IndexError},
        replicas,
    },
    storage::Database,
};

/// How often the settings and this node's role are checked.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A day is exported this long after its end, when its last sessions have reached the replicas.
const DELAY_MS: i64 = 10 * 60_000;
/// The days are compared with the index at least this often.
const COMPARE_INTERVAL: Duration = Duration::from_secs(3600);
/// The pause while days are waiting for their export. It doubles after each attempt.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(2);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(120);
const READ_TIMEOUT: Duration = Duration::from_secs(600);
/// The age of the oldest day that is exported. One query covers all days.
const AGE_MAX_MS: i64 = (MAX_STATS_ROWS as i64 - 2) * 86_400_000;

#[derive(Debug, thiserror::Error)]
enum ExportError {
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    History(#[from] HistoryError),
    #[error(transparent)]
    Index(#[from] IndexError),
}

/// The inputs of an export. Any change to them starts a new comparison.
#[derive(Clone, PartialEq, Eq)]
struct Inputs {
    archive: ArchiveSettings,
    timezone: String,
    is_exporter: bool,
    late_version: u64,
}

impl Inputs {
    /// Returns `None` if there is no archive to write to, or this node has no complete copy.
    fn current(database: &Database) -> Option<Self> {
        let raft = &database.context.raft;
        let (role, late_version) = database.state(|state| (state.role(), state.inventory.late_version()));
        let settings = raft.settings();
        let archive = settings.writable_archive().cloned().filter(|_| role == HistoryRole::Complete)?;
        let peers = replicas::peers(&database.context.view.now(), raft.now_ms());
        // Without a majority, the other side of a partition may have an exporter too.
        let is_exporter = raft.has_majority() && replicas::is_exporter(raft.node_id(), role, &peers);
        Some(Self { archive, timezone: settings.timezone.clone(), is_exporter, late_version })
    }
}

/// The days that can be exported.
struct Finished {
    days: Vec<Day>,
    /// The bounds of the first day that is not finished.
    next: (i64, i64),
}

/// Runs until it is dropped.
pub(crate) async fn export(database: &Database) {
    let (context, archives, mut failure) = (&database.context, Archives::default(), Notice::default());
    let (mut compared, mut due, mut retry_delay) = (None, Instant::now(), RETRY_DELAY_MIN);
    let (mut poll, mut has_archive) = (CatalogPoll::new(&context.raft, POLL_INTERVAL), true);
    loop {
        poll.next(has_archive).await;
        has_archive = context.raft.settings().writable_archive().is_some();
        let current = Inputs::current(database);
        if current != compared {
            (compared, due, retry_delay) = (current, Instant::now(), RETRY_DELAY_MIN);
        }
        let Some(inputs) = &compared else {
            failure.set(&context.problems, None);
            continue;
        };
        if Instant::now() < due {
            continue;
        }
        let outcome = compare(database, &archives, inputs).await;
        let pause = if let Ok(Some(until_next_day)) = outcome {
            retry_delay = RETRY_DELAY_MIN;
            until_next_day.min(COMPARE_INTERVAL)
        } else {
            let pause = retry_delay;
            retry_delay = (pause * 2).min(RETRY_DELAY_MAX);
            pause
        };
        due = Instant::now() + pause;
        // The other replicas report only a lasting failure, which keeps them from deleting expired sessions.
        let message = outcome.err().filter(|_| inputs.is_exporter || pause == RETRY_DELAY_MAX).map(|error| {
            context.metrics.export_failures_total.inc();
            format!("the export of listener sessions is queued, because it failed: {error}")
        });
        failure.set(&context.problems, message);
    }
}

/// Compares the finished days with the index, and exports those that differ if this node is the exporter. Returns the
/// time until the next day is due, or `None` if days are still waiting.
async fn compare(database: &Database, archives: &Archives, inputs: &Inputs) -> Result<Option<Duration>, ExportError> {
    let keep_from = |ms: i64| database.update(|state| state.exported_until_ms = ms);
    // Late records may have changed any day.
    keep_from(0);
    let archive = archives.get(&inputs.archive).await?;
    let mut index = match archive.get(INDEX_KEY).await {
        Err(ArchiveError::NotFound) => Index::default(),
        stored => Index::decode(&stored?)?,
    };
    let context = database.context.clone();
    let read = move |reader: &Reader| finished(reader, context.now_ms() - DELAY_MS, &context.time_zone()?);
    let Finished { days, next: (next_from_ms, next_until_ms) } = database.read(READ_TIMEOUT, read).await?;
    for day in days {
        let Some(export) = index.needed(&day) else { continue };
        keep_from(day.from_ms);
        if !inputs.is_exporter || Inputs::current(database).as_ref() != Some(inputs) {
            return Ok(None);
        }
        upload(database, &archive, &export).await?;
        index.add(export);
        archive.put(INDEX_KEY, index.encode()?.into()).await?;
        database.context.metrics.exports_total.inc();
        tracing::info!("exported the listener sessions of {} to the archive", day.date);
    }
    keep_from(next_from_ms);
    Ok(Some(Duration::from_millis((next_until_ms + DELAY_MS - database.context.now_ms()).try_into().unwrap_or(0))))
}

/// The days that ended before `before_ms`, and whose sessions have not expired.
fn finished(reader: &Reader, before_ms: i64, zone: &TimeZone) -> db::Result<Finished> {
    let day_at = |ms: i64| db::day_range(zone.to_datetime(Timestamp::from_millisecond(ms)?).date(), zone);
    let next = day_at(before_ms)?;
    let until_ms = next.0;
    let Some(first_ms) = reader.first_ms()?.filter(|first_ms| *first_ms < until_ms) else {
        return Ok(Finished { days: Vec::new(), next });
    };
    let sealed_ms = reader.sealed_days()?.last().map_or(0, |day| day.end_ms);
    let from_ms = day_at(first_ms.max(until_ms - AGE_MAX_MS))?.0.max(sealed_ms);
    let rows = reader.stats(&Selection { mount: None, from_ms, until_ms }, By::Day, zone)?.rows.into_iter();
    let days = rows.map(|StatsRow { key, from_ms, until_ms, figures }| {
        let listened_ms = (figures.listener_hours * 3_600_000.0).round() as u64;
        Day { date: key, from_ms, until_ms, listened_ms, sessions: figures.sessions }
    });
    Ok(Finished { days: days.filter(|day| day.listened_ms > 0).collect(), next })
}

async fn upload(database: &Database, archive: &Archive, export: &Export) -> Result<(), ExportError> {
    let generation = database.generation();
    for File { key, from_ms, until_ms } in export.files() {
        let compress = move |reader: &Reader| {
            let mut file = GzEncoder::new(Vec::new(), Compression::default());
            reader.export_sessions(from_ms, until_ms, &mut file)?;
            Ok(file.finish()?)
        };
        let data = database.read(READ_TIMEOUT, compress).await?;
        // A database that has replaced a damaged one is still empty.
        if database.generation() != generation {
            return Err(HistoryError::NotOpen.into());
        }
        archive.put(&key, data.into()).await?;
    }
    Ok(())
}
