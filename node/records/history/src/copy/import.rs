//! Restores a copy of a history database that an administrator has put into the history folder.

use std::{fs, path::Path, time::Duration};

use autoradio_files::Notice;
use autoradio_history_db::{self as db, Batch, MAX_BATCH_RECORDS, Reader};
use autoradio_proto::peer::history_restore::Step;
use autoradio_runtime::aligned;
use tokio::time::sleep;

use super::{Fetcher, restore::Restore};
use crate::{error::HistoryError, storage::Database};

/// The name under which an administrator puts a backup into the history folder.
const BACKUP: &str = "restore.db";
/// The name that the backup gets once it is restored.
const RESTORED: &str = "restored.db";
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after a failure. A file that is still being copied into the folder also causes one.
const RETRY_DELAY: Duration = Duration::from_secs(10);
const READ_TIMEOUT: Duration = Duration::from_secs(3600);

/// Restores each backup that appears in the history folder. Runs until it is dropped.
pub(crate) async fn import_backups(fetcher: &Fetcher) {
    let database = &fetcher.database;
    let (backup, mut failure) = (database.context.folder().join(BACKUP), Notice::default());
    loop {
        let file = backup.clone();
        let exists = database.write(move |_| Ok(file.try_exists()?)).await;
        // The task that stores records reports a disk that fails or stalls.
        let error = if matches!(exists, Ok(true)) { import(fetcher, &backup).await.err() } else { None };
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

async fn import(fetcher: &Fetcher, backup: &Path) -> Result<(), HistoryError> {
    let database = &fetcher.database;
    let generation = database.generation();
    // Check the whole file first, because damaged records would spread to every replica.
    let contents = |reader: &Reader| reader.check().and_then(|()| Ok((reader.writers()?, reader.sealed_days()?)));
    let (writers, days) = read(database, backup, contents).await?;
    let (mut restore, mut saved_ms) = (Restore::begin(fetcher).await, Vec::new());
    for saved in writers {
        let mut seq = 0;
        while seq < saved.seq {
            let next = move |reader: &Reader| {
                let encode = |batch: Batch| Ok((batch.through, batch.encode()?));
                reader.batch(saved.writer, seq, MAX_BATCH_RECORDS)?.map(encode).transpose()
            };
            let Some((through, batch)) = read(database, backup, next).await?.filter(|it| it.0 > seq) else { break };
            restore.send(Step::Batch(batch.into()), saved.heartbeat_ms).await?;
            seq = through;
        }
        saved_ms.push(saved.heartbeat_ms.unsigned_abs());
    }
    for day in days {
        if let Some(totals) = read(database, backup, move |reader| reader.export_day(day.start_ms)).await? {
            restore.send(Step::Day(totals.into()), 0).await?;
        }
    }
    restore.finish(&saved_ms).await?;
    restore.notes.iter().for_each(|note| tracing::warn!("{note}"));
    if database.generation() != generation {
        return Err(HistoryError::NotOpen);
    }
    let file = backup.to_owned();
    database.write(move |_| Ok(fs::rename(&file, file.with_file_name(RESTORED))?)).await?;
    tracing::info!("restored the listener history from {}, and renamed that file to {RESTORED}", backup.display());
    Ok(())
}
