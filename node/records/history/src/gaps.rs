//! Notes the losses that the history database cannot hold itself in the replicated store, and names them in results.

use std::time::Duration;

use autoradio_files::{DataError, data::Gap};
use autoradio_history_db::{self as db, Reader, Selection};
use autoradio_machine::hex_id;
use autoradio_placement::data_copies::HISTORY;
use autoradio_runtime::aligned;

use crate::{Context, storage::Database};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The warnings for a result.
pub(crate) fn warnings(context: &Context, reader: &Reader, selection: &Selection) -> db::Result<Vec<String>> {
    let gaps = Gap::all(&context.raft, HISTORY);
    let writers = if gaps.is_empty() { Vec::new() } else { reader.writers()? };
    let warning = |(_, mut gap): (String, Gap)| {
        let heartbeats = writers.iter().filter(|it| it.node == gap.node).map(|it| it.heartbeat_ms.unsigned_abs());
        gap.from_ms = heartbeats.filter(|ms| *ms < gap.until_ms).fold(gap.from_ms, u64::max);
        gap.overlaps(selection.from_ms.unsigned_abs(), selection.until_ms.unsigned_abs())
            .then(|| gap.warning("records"))
    };
    Ok(gaps.into_iter().filter_map(warning).collect())
}

/// Runs until it is dropped.
pub(crate) async fn store(database: &Database) {
    let (started_ms, mut open) = (database.context.now_ms().unsigned_abs(), None);
    loop {
        aligned::sleep(POLL_INTERVAL).await;
        if let Err(error) = update(database, started_ms, &mut open).await {
            tracing::debug!(%error, "cannot note a gap in the history; retrying");
        }
    }
}

/// While the disk fails, records wait in memory. Their gap stays open, and is deleted once they are stored. If the
/// process ends first, the next one closes the gap. `open` is the id of this process's open gap.
async fn update(database: &Database, started_ms: u64, open: &mut Option<String>) -> Result<(), DataError> {
    let Context { raft, name, .. } = &*database.context;
    let (now_ms, prefix) = (database.context.now_ms().unsigned_abs(), format!("{}-own-", hex_id(raft.node_id())));
    for (id, gap) in Gap::all(raft, HISTORY) {
        if gap.until_ms == 0 && id.starts_with(&prefix) && open.as_ref() != Some(&id) {
            Gap { until_ms: started_ms.max(gap.from_ms + 1), ..gap }.store(raft, &id).await?;
        }
    }
    match (database.state(|state| state.unstored_from_ms), open.clone()) {
        (Some(from_ms), known) => {
            // The id is kept even if the request fails, because the request may have been applied.
            let id = open.insert(known.unwrap_or_else(|| format!("{prefix}{now_ms}")));
            if Gap::all(raft, HISTORY).iter().all(|(stored, _)| stored != id) {
                let reason = format!("{name} could not store them before it restarted");
                let from_ms = if from_ms > 0 { from_ms.unsigned_abs() } else { started_ms };
                Gap { node: name.clone(), ..Gap::new(HISTORY, from_ms, 0, reason) }.store(raft, id).await?;
            }
        }
        (None, Some(id)) => {
            Gap::forget(raft, &id).await?;
            *open = None;
        }
        (None, None) => {}
    }
    if database.state(|state| state.has_lost_database) {
        let reason = format!("the history database of {name} was damaged or deleted, and no other node had a copy");
        Gap::new(HISTORY, 0, now_ms, reason).store(raft, &format!("{prefix}database-{now_ms}")).await?;
        database.update(|state| state.has_lost_database = false);
    }
    Ok(())
}
