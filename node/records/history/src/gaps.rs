//! Notes the losses that the history database cannot hold itself in the replicated store, and names them in results.

use std::{fs, io, path::Path, time::Duration};

use autoradio_files::{DataError, data::Gap};
use autoradio_history_db::{self as db, Reader, Selection};
use autoradio_machine::hex_id;
use autoradio_placement::status::data_copies::HISTORY;
use autoradio_runtime::aligned;
use tokio::{task::spawn_blocking, time::timeout};

use crate::{Context, storage::Database};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const DISK_TIMEOUT: Duration = Duration::from_secs(30);
/// The start of the name of a *mark*, which the start of an open gap follows. The file is empty, so it needs no space.
const MARK: &str = "unstored-from-";

/// The warnings for a result, in a process that started at `started_ms`. Blocks.
pub(crate) fn warnings(
    context: &Context,
    started_ms: u64,
    reader: &Reader,
    selection: &Selection,
) -> db::Result<Vec<String>> {
    let mut gaps = Gap::all(&context.raft, HISTORY);
    // A node that has just started has not stored the gaps of its marks yet.
    let marked =
        marks(&context.folder()).inspect_err(|error| tracing::debug!(%error, "cannot list the history's folder"));
    for from_ms in marked.unwrap_or_default() {
        let id = own_id(context, from_ms);
        if gaps.iter().all(|(stored, _)| *stored != id) {
            gaps.push((id, own_gap(context, from_ms, 0)));
        }
    }
    let writers = if gaps.is_empty() { Vec::new() } else { reader.writers()? };
    let warning = |(id, mut gap): (String, Gap)| {
        // A process cannot close the gaps of earlier ones while its disk is still full.
        if gap.until_ms == 0 && gap.from_ms < started_ms && id.starts_with(&own_prefix(context)) {
            gap.until_ms = started_ms;
        }
        let heartbeats = writers.iter().filter(|it| it.node == gap.node).map(|it| it.heartbeat_ms.unsigned_abs());
        gap.from_ms = heartbeats.filter(|ms| *ms < gap.until_ms).fold(gap.from_ms, u64::max);
        gap.overlaps(selection.from_ms.unsigned_abs(), selection.until_ms.unsigned_abs())
            .then(|| gap.warning("records"))
    };
    Ok(gaps.into_iter().filter_map(warning).collect())
}

fn own_prefix(context: &Context) -> String {
    format!("{}-own-", hex_id(context.raft.node_id()))
}

fn own_id(context: &Context, from_ms: u64) -> String {
    format!("{}{from_ms}", own_prefix(context))
}

fn own_gap(context: &Context, from_ms: u64, until_ms: u64) -> Gap {
    let reason = format!("{} could not store them before it restarted", context.name);
    Gap { node: context.name.clone(), ..Gap::new(HISTORY, from_ms, until_ms, reason) }
}

/// Runs until it is dropped.
pub(crate) async fn store(database: &Database) {
    let mut own = Own::default();
    loop {
        tokio::select! {
            biased;
            () = database.has_unstored_records(), if own.open_from_ms.is_none() => {}
            () = aligned::sleep(POLL_INTERVAL) => {}
        }
        if let Err(error) = update(database, &mut own).await {
            tracing::debug!(%error, "cannot note a gap in the history; retrying");
        }
    }
}

/// Runs blocking work on the history's folder.
async fn in_folder<T: Send + 'static>(
    database: &Database,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let folder = database.context.folder();
    timeout(DISK_TIMEOUT, spawn_blocking(move || work(&folder))).await??
}

/// The starts of the gaps that have a mark in the folder.
fn marks(folder: &Path) -> io::Result<Vec<u64>> {
    let names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    Ok(names.iter().filter_map(|name| name.to_str()?.strip_prefix(MARK)?.parse().ok()).collect())
}

async fn remove_mark(database: &Database, from_ms: u64) -> io::Result<()> {
    match in_folder(database, move |folder| fs::remove_file(folder.join(format!("{MARK}{from_ms}")))).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// The gaps of this process.
#[derive(Default)]
struct Own {
    /// The start of the gap whose records wait in memory.
    open_from_ms: Option<u64>,
    /// Whether the marks of earlier processes have been stored.
    has_read_marks: bool,
}

/// While the disk fails, records wait in memory. Their gap stays open, and is deleted once they are stored. If the
/// process ends first, the next one closes the gap.
///
/// An open gap is noted in the replicated store, and by a mark. A full disk rejects the first, and a broken one the second.
async fn update(database: &Database, own: &mut Own) -> Result<(), DataError> {
    let started_ms = database.started_ms;
    let context @ Context { raft, name, .. } = &*database.context;
    let (now_ms, prefix) = (context.now_ms().unsigned_abs(), own_prefix(context));
    let (id_of, gap) = (|from_ms| own_id(context, from_ms), |from_ms, until_ms| own_gap(context, from_ms, until_ms));
    match (database.state(|state| state.unstored_from_ms), own.open_from_ms) {
        (Some(unstored_ms), known) => {
            // The start is kept even if the request fails, because the request may have been applied.
            let from_ms = known.unwrap_or(if unstored_ms > 0 { unstored_ms.unsigned_abs() } else { started_ms });
            own.open_from_ms = Some(from_ms);
            if Gap::all(raft, HISTORY).iter().all(|(stored, _)| *stored != id_of(from_ms)) {
                let mark = move |folder: &Path| fs::write(folder.join(format!("{MARK}{from_ms}")), "");
                let (marked, id) = (in_folder(database, mark), id_of(from_ms));
                let (marked, stored) = tokio::join!(marked, async { gap(from_ms, 0).store(raft, &id).await });
                stored.and(marked.map_err(DataError::from))?;
            }
        }
        (None, Some(from_ms)) => {
            remove_mark(database, from_ms).await?;
            Gap::forget(raft, &id_of(from_ms)).await?;
            own.open_from_ms = None;
        }
        (None, None) => {}
    }
    for (id, gap) in Gap::all(raft, HISTORY) {
        if gap.until_ms == 0 && id.starts_with(&prefix) && own.open_from_ms.map(id_of).as_ref() != Some(&id) {
            Gap { until_ms: started_ms.max(gap.from_ms + 1), ..gap }.store(raft, &id).await?;
        }
    }
    if !own.has_read_marks {
        for from_ms in in_folder(database, marks).await?.into_iter().filter(|ms| Some(*ms) != own.open_from_ms) {
            gap(from_ms, started_ms.max(from_ms + 1)).store(raft, &id_of(from_ms)).await?;
            remove_mark(database, from_ms).await?;
        }
        own.has_read_marks = true;
    }
    if database.state(|state| state.has_lost_database) {
        let reason = format!("the history database of {name} was damaged or deleted, and no other node had a copy");
        Gap::new(HISTORY, 0, now_ms, reason).store(raft, &format!("{prefix}database-{now_ms}")).await?;
        database.update(|state| state.has_lost_database = false);
    }
    Ok(())
}
