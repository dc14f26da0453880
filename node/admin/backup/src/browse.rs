//! Lists and restores the runs of the nightly backup for the HTTP API.

use std::{sync::Arc, time::Duration};

use autoradio_files::{ObjectStore, data::Progress};
use autoradio_placement::label::node_label;
use autoradio_proto::keep::{BackupRun, Selection, selection};
use autoradio_text::{Action, Message, advise};
use futures_util::future::BoxFuture;
use tokio::{sync::Semaphore, time::timeout};

use crate::{
    BackupError, Context, RestoreWriter,
    items::{Candidate, Kind},
    new_cluster::parse_store,
    nightly::writer,
    places::{self, Place, S3},
    restore::last_intact,
    restore_data::Source,
    restore_items,
    runs::{self, Run},
};

/// A snapshot is in memory as a whole while it is read.
static READERS: Semaphore = Semaphore::const_new(1);
const TURN_TIMEOUT: Duration = Duration::from_secs(30);

#[must_use]
pub fn no_place() -> Message {
    advise!(Action::SetClusterSetting.with("backup PLACE"), "no place for backups is set; choose one")
}

async fn open(context: &Context) -> Result<(Box<dyn ObjectStore>, Vec<Run>, Place), BackupError> {
    let (settings, view) = (context.raft.settings().backup.clone(), context.view.now());
    if settings.url.is_empty() {
        return Err(BackupError::conflict(no_place()));
    }
    let (store, place) = (places::open_place(&settings).await?, Place::new(context, &settings));
    let runs = runs::read(&*store).await?;
    if runs.is_empty() && place.is_known(context) {
        return Err(place.emptied().into());
    }
    if runs.is_empty() && !settings.url.starts_with(S3) && writer(&view) != view.me {
        let (folder, here, there) = (&settings.url, &context.name, node_label(&view, writer(&view)));
        return Err(BackupError::conflict(format!("{folder} has no backup on {here}; ask {there}, which writes it")));
    }
    Ok((store, runs, place))
}

/// The runs, oldest first.
pub fn list(context: &Context) -> BoxFuture<'_, Result<Vec<BackupRun>, BackupError>> {
    Box::pin(async move { Ok(runs::describe(&open(context).await?.1, context.data.kept_runs())) })
}

/// Restores the named items of a run, or all if none is named. It does not copy their audio.
pub fn restore(
    context: &Context,
    writer: Arc<dyn RestoreWriter>,
    number: u64,
    only: Vec<String>,
    is_dry_run: bool,
) -> BoxFuture<'_, Result<Vec<Candidate>, BackupError>> {
    Box::pin(async move {
        let _permit = timeout(TURN_TIMEOUT, READERS.acquire()).await.map_err(|_| BackupError::Busy)?;
        let (store, runs, place) = open(context).await?;
        let usable = runs::usable(&runs, Some(selection::Run::Number(number)), &place.location)?;
        let saved = parse_store(last_intact(&*store, usable, &place.location, true).await?.file).await?;
        let source = Source { context, store: &*store, progress: &Progress::default(), is_dry_run };
        let selection = Selection { only, ..Selection::default() };
        let mut items = Box::pin(restore_items::run(source, writer, number, saved, &selection)).await?.items;
        items.retain(|item| !matches!(item.kind, Kind::History | Kind::Recordings));
        Ok(items)
    })
}
