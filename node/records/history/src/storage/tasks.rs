//! The periodic work on the local database.

use std::time::Duration;

use autoradio_files::Notice;
use autoradio_history_db::{self as db, Reader};
use autoradio_runtime::aligned;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{Database, Writer};
use crate::error::HistoryError;

/// How often observations are stored. A node's death loses this much, plus up to two seconds for the copy.
const RECORD_INTERVAL: Duration = Duration::from_secs(5);
/// How long shutdown waits for the last write. It is shorter than the wait for all tasks after a handover.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(250);
/// How often totals are computed and expired records are deleted.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(60);
/// The delay before the first maintenance and the first integrity check. The node learns the current settings and the
/// cluster's time meanwhile, and its listeners reconnect.
const STARTUP_DELAY: Duration = Duration::from_secs(10);
/// How often the whole file is checked. Damage in old records would otherwise go unnoticed until somebody needs them.
const CHECK_INTERVAL: Duration = Duration::from_secs(24 * 3600);
const CHECK_TIMEOUT: Duration = Duration::from_secs(3600);

/// Stores this node's observations until the node stops.
pub(crate) async fn record(database: &Database, stop: CancellationToken) {
    let mut stalled = Notice::default();
    let repeat = async {
        loop {
            let job = |writer: &mut Writer| {
                writer.record(false);
                Ok(())
            };
            let error = database.write(job).await.err();
            database.update(|state| state.is_stalled = error.is_some());
            let message = error.map(|error| format!("cannot store the listener history: {error}"));
            stalled.set(&database.context.problems, message);
            aligned::sleep(RECORD_INTERVAL).await;
        }
    };
    tokio::select! {
        () = stop.cancelled() => {}
        () = repeat => {}
    }
    let close = database.write(|writer| {
        writer.close();
        Ok(())
    });
    if !matches!(timeout(CLOSE_TIMEOUT, close).await, Ok(Ok(()))) {
        tracing::warn!("the history database is busy; the last seconds of the listener history may be lost");
    }
}

/// Computes daily totals and applies the retention settings, in steps between which other jobs run. From time to time,
/// it checks the whole file.
///
/// No step runs during a check. The check's snapshot blocks checkpoints, so the steps would pile up hundreds of megabytes
/// in the write-ahead log. The next checkpoint would then delay all writes and queries for seconds.
pub(crate) async fn maintain(database: &Database) {
    let mut failure = Notice::default();
    sleep(STARTUP_DELAY).await;
    let mut check_due = Instant::now();
    loop {
        if Instant::now() >= check_due {
            let pause = check_integrity(database).await;
            check_due = Instant::now() + pause;
        }
        let step = database.write(Writer::maintain).await;
        let message = step.as_ref().err().map(|error| format!("cannot maintain the listener history: {error}"));
        failure.set(&database.context.problems, message);
        if !matches!(step, Ok(true)) {
            aligned::sleep(MAINTENANCE_INTERVAL).await;
        }
    }
}

/// Checks the whole file, and returns the time until the next check. [`Database::read`] replaces a damaged file.
async fn check_integrity(database: &Database) -> Duration {
    match database.read(CHECK_TIMEOUT, Reader::check).await {
        Ok(()) | Err(HistoryError::Database(db::Error::Damaged(_))) => CHECK_INTERVAL,
        Err(HistoryError::NotOpen | HistoryError::Replaced | HistoryError::Busy) => MAINTENANCE_INTERVAL,
        Err(error) => {
            tracing::warn!(%error, "cannot check the history database");
            CHECK_INTERVAL
        }
    }
}
