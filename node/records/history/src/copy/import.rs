//! Restores a backup. The node adds the records that it lacks, and the replicas then fetch them like any others.

use std::{fs, path::Path, time::Duration};

use autoradio_history_db::{self as db, MAX_BATCH_RECORDS, Reader};
use autoradio_proto::peer::HistoryWriter;
use autoradio_runtime::aligned;
use tokio::time::sleep;

use crate::{error::HistoryError, notice::Notice, rules::inventory::Position, storage::Database};

/// The name under which an administrator puts a backup into the history folder.
const BACKUP: &str = "restore.db";
/// The name that the backup gets once it is restored.
const RESTORED: &str = "restored.db";
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after a failure. A file that is still being copied into the folder also causes one.
const RETRY_DELAY: Duration = Duration::from_secs(10);
const READ_TIMEOUT: Duration = Duration::from_secs(3600);

/// Restores each backup that appears in the history folder. Runs until it is dropped.
pub(crate) async fn import_backups(database: &Database) {
    let (backup, mut failure) = (database.context.folder().join(BACKUP), Notice::default());
    loop {
        let file = backup.clone();
        let exists = database.write(move |_| Ok(file.try_exists()?)).await;
        // The task that stores records reports a disk that fails or stalls.
        let error = if matches!(exists, Ok(true)) { import(database, &backup).await.err() } else { None };
        let message = error.as_ref().map(|error| {
            format!(
                "cannot restore the listener history from {}: {error}. Replace or delete that file",
                backup.display()
            )
        });
        failure.set(&database.context.problems, message);
        if error.is_some() {
            sleep(RETRY_DELAY).await;
        }
        aligned::sleep(POLL_INTERVAL).await;
    }
}

async fn read<T: Send + 'static>(
    database: &Database,
    backup: &Path,
    work: impl FnOnce(&Reader) -> db::Result<T> + Send + 'static,
) -> Result<T, HistoryError> {
    database.read_file(backup.to_owned(), READ_TIMEOUT, work).await
}

async fn import(database: &Database, backup: &Path) -> Result<(), HistoryError> {
    let generation = database.generation();
    // Check the whole file first, because damaged records would spread to every replica.
    let contents = |reader: &Reader| reader.check().and_then(|()| Ok((reader.writers()?, reader.sealed_days()?)));
    let (writers, days) = read(database, backup, contents).await?;
    for offered in writers.into_iter().map(|writer| HistoryWriter::from(&Position::from(writer))) {
        let mut is_last = false;
        while !is_last && database.state(|state| state.inventory.lacks(&offered)) {
            let (seq, _) = database.state(|state| state.inventory.position(offered.writer));
            let batch = read(database, backup, move |reader| reader.batch(offered.writer, seq, MAX_BATCH_RECORDS));
            let Some(batch) = batch.await? else { break };
            is_last = batch.through >= offered.seq || batch.through <= seq;
            database.write(|writer| writer.apply(batch)).await?;
        }
    }
    for day in database.write(move |writer| Ok(writer.reader()?.missing_days(&days)?)).await? {
        if let Some(totals) = read(database, backup, move |reader| reader.export_day(day.start_ms)).await? {
            database.write(move |writer| writer.import_day(&totals)).await?;
        }
    }
    if database.generation() != generation {
        return Err(HistoryError::NotOpen);
    }
    let file = backup.to_owned();
    database.write(move |_| Ok(fs::rename(&file, file.with_file_name(RESTORED))?)).await?;
    tracing::info!("restored the listener history from {}, and renamed that file to {RESTORED}", backup.display());
    Ok(())
}
