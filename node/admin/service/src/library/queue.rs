//! Shows and edits a mount's queue.

mod editor;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use autoradio_cluster::caller::Requester;
use autoradio_machine::{
    Catalog, MountName,
    library::{LibraryWrite, QueueEdits},
};
use autoradio_playout::Queue;
use autoradio_proto::{
    admin::{EditQueueRequest, QueueReply, edit_queue_request::Edit},
    failure,
};
use autoradio_text::{Action, advise};
use jiff::tz::TimeZone;
use tonic::Status;

use self::editor::Editor;
use super::{Visible, change, permit};
use crate::{Context, mounts, service::parse, shows};

pub(super) async fn get(context: &Context, name: &MountName) -> Result<Queue, Status> {
    if !mounts::find(&context.raft, name).await?.has_playout() {
        let advice = Action::EditMount.on(name).with("--add-playlist NAME");
        return Err(failure::conflict(advise!(advice, "{name} has no playlists, and so no queue; give it one")));
    }
    Ok(context.playout.queue(name).await?)
}

fn stored_edits(catalog: &Catalog, name: &MountName) -> QueueEdits {
    catalog.library.queues.get(name).map(|edits| QueueEdits::clone(edits)).unwrap_or_default()
}

pub(super) async fn edit(
    context: &Context,
    asker: &Requester,
    request: EditQueueRequest,
) -> Result<QueueReply, Status> {
    let name: MountName = parse(&request.mount)?;
    let edit = request.edit.ok_or_else(|| failure::invalid("give skip, add, remove, move or pin"))?;
    permit(&context.raft, asker, Some(&name)).await?;
    let is_move = matches!(edit, Edit::Move(_));
    // Only a move reads the schedule, so a skip works also if the time zone is unknown.
    let zone = if is_move { shows::time_zone(&context.raft).await? } else { TimeZone::UTC };
    let seen = stored_edits(&mounts::current(&context.raft).await?, &name);
    let (queue, mount) = (Arc::new(get(context, &name).await?), name.clone());
    let now_ms = context.clock.now_ms();
    let build = move |visible: &Visible| {
        let catalog = &visible.catalog;
        let mut edits = stored_edits(catalog, &mount);
        // A move rewrites the entries that it has seen, so it would bring back one that was removed meanwhile.
        if is_move && (edits.requests != seen.requests || edits.dropped != seen.dropped) {
            return Err(Status::aborted("another client changed the queue at the same time; try again"));
        }
        Editor { catalog, name: &mount, queue: &queue, zone: &zone, now_ms }.apply(&mut edits, &edit)?;
        Ok((LibraryWrite::new(Some(mount.clone()), catalog.revision).queue(&mount, Some(&edits)), ()))
    };
    change(context, asker, build).await?;
    Ok(get(context, &name).await.map_err(|status| failure::after("the queue is changed", &status))?.reply)
}
