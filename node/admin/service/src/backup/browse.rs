//! Lists and restores the runs of the nightly backup for the HTTP API.

use std::time::Duration;

use autoradio_cluster::caller::Requester;
use autoradio_files::{ObjectStore, data::Progress};
use autoradio_placement::label::node_label;
use autoradio_proto::{
    admin::ItemInfo,
    failure,
    keep::{BackupRun, Selection, selection},
};
use autoradio_text::{Action, Message, advise};
use tokio::{sync::Semaphore, time::timeout};
use tonic::Status;

use super::{
    new_cluster::parse_store,
    nightly::writer,
    places::{self, Place, S3},
    restore::last_intact,
    restore_data::Source,
    restore_items,
    runs::{self, Run},
};
use crate::{
    Context,
    items::{Kind, State},
    operations,
};

/// A snapshot is in memory as a whole while it is read.
static READERS: Semaphore = Semaphore::const_new(1);
const TURN_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) fn no_place() -> Message {
    advise!(Action::SetClusterSetting.with("backup PLACE"), "no place for backups is set; choose one")
}

async fn open(context: &Context) -> Result<(Box<dyn ObjectStore>, Vec<Run>, Place), Status> {
    let (settings, view) = (context.raft.settings().backup.clone(), context.view.now());
    if settings.url.is_empty() {
        return Err(failure::conflict(no_place()));
    }
    let (store, place) = (places::open(&settings).await?, Place::new(context, &settings));
    let runs = runs::read(&*store).await?;
    if runs.is_empty() && place.is_known(context) {
        return Err(place.emptied().into());
    }
    if runs.is_empty() && !settings.url.starts_with(S3) && writer(&view) != view.me {
        let (folder, here, there) = (&settings.url, &context.name, node_label(&view, writer(&view)));
        return Err(failure::conflict(format!("{folder} has no backup on {here}; ask {there}, which writes it")));
    }
    Ok((store, runs, place))
}

/// The runs, oldest first.
pub(crate) async fn list(context: &Context) -> Result<Vec<BackupRun>, Status> {
    Ok(runs::describe(&open(context).await?.1, context.data.kept_runs()))
}

/// Restores items of a run, or all, and asks this node to copy the audio that the cluster then lacks.
pub(crate) async fn restore(
    context: &Context,
    asker: &Requester,
    number: u64,
    only: Vec<String>,
    is_dry_run: bool,
) -> Result<Vec<ItemInfo>, Status> {
    let busy =
        |_| Status::resource_exhausted("this node is reading a backup for another request; try again in a moment");
    let _permit = timeout(TURN_TIMEOUT, READERS.acquire()).await.map_err(busy)?;
    let (store, runs, place) = open(context).await?;
    let usable = runs::usable(&runs, Some(selection::Run::Number(number)), &place.location)?;
    let saved = parse_store(last_intact(&*store, usable, &place.location, true).await?.file).await?;
    let source = Source { context, store: &*store, progress: &Progress::default(), is_dry_run };
    let selection = Selection { only, ..Selection::default() };
    let mut items = Box::pin(restore_items::run(source, asker, (number, saved), &selection)).await?.items;
    items.retain(|item| !matches!(item.kind, Kind::History | Kind::Recordings));
    if !is_dry_run && items.iter().any(|item| item.state == State::Restored && !item.audio().is_empty()) {
        operations::request(&context.raft, asker, operations::Kind::Restore, context.raft.node_id(), false).await?;
    }
    Ok(items.iter().map(|item| item.info()).collect())
}
