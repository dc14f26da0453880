//! Shows and edits a mount's queue.

use autoradio_cluster::caller::Requester;
use autoradio_machine::{
    MountName,
    library::{LibraryWrite, QueueEdits, QueueRequest, Track},
};
use autoradio_playout::{Queue, request_entry_id};
use autoradio_proto::{
    admin::{EditQueueRequest, QueueReply, edit_queue_request::Edit},
    failure,
};
use autoradio_text::{Action, advise};
use tonic::Status;

use super::{Visible, change, permit, references::References};
use crate::{Context, mounts, service::parse};

pub(super) async fn get(context: &Context, name: &MountName) -> Result<Queue, Status> {
    if !mounts::find(&context.raft, name).await?.has_playout() {
        let advice = Action::EditMount.on(name).with("--playlist NAME");
        return Err(failure::conflict(advise!(advice, "{name} has no playlists, and so no queue; give it one")));
    }
    Ok(context.playout.queue(name).await?)
}

/// The entry that an edit removes from the queue.
fn dropped_entry(queue: &QueueReply, edit: &Edit) -> Result<Option<u64>, Status> {
    let id = match (edit, &queue.current) {
        (Edit::Add(_), _) => return Ok(None),
        (Edit::Skip(id), Some(current)) if id.is_empty() || *id == current.id => &current.id,
        (Edit::Skip(_), Some(_)) => return Err(failure::conflict("that entry is no longer playing")),
        (Edit::Skip(_), None) => {
            return Err(failure::conflict("the playlists are not on air, so nothing can be skipped"));
        }
        (Edit::Remove(id), _) if queue.upcoming.iter().any(|entry| entry.id == *id) => id,
        (Edit::Remove(id), _) => {
            return Err(failure::not_found(advise!(Action::ShowQueue, "no upcoming entry {id:?}")));
        }
    };
    u64::from_str_radix(id, 16).map(Some).map_err(|error| Status::internal(error.to_string()))
}

pub(super) async fn edit(
    context: &Context,
    asker: &Requester,
    request: EditQueueRequest,
) -> Result<QueueReply, Status> {
    let (name, edit) =
        (parse(&request.mount)?, request.edit.ok_or_else(|| failure::invalid("give skip, add or remove"))?);
    permit(&context.raft, asker, Some(&name)).await?;
    let Queue { reply, played_request } = get(context, &name).await?;
    let (dropped, mount) = (dropped_entry(&reply, &edit)?, name.clone());
    let build = move |visible: &Visible| {
        let library = &visible.catalog.library;
        let mut edits = library.queues.get(&mount).map(|edits| QueueEdits::clone(edits)).unwrap_or_default();
        // The revision alone could repeat a number after a restore.
        let last = edits.requests.last().map_or(0, |last| last.number).max(played_request);
        let number = visible.catalog.revision.unsigned_abs().max(last + 1);
        edits.requests.retain(|it| it.number > played_request && Some(request_entry_id(it.number)) != dropped);
        edits.dropped.retain(|id| Some(*id) != dropped);
        edits.dropped.extend(dropped);
        edits.dropped.drain(..edits.dropped.len().saturating_sub(QueueEdits::LENGTH_MAX));
        if let Edit::Add(reference) = &edit {
            let (track, _) =
                References::new(library, |track: &Track| track.is_usable_by(Some(&mount))).find(reference)?;
            edits.requests.push(QueueRequest { number, track });
        }
        edits.check().map_err(Status::resource_exhausted)?;
        Ok((LibraryWrite::new(Some(mount.clone()), visible.catalog.revision).queue(&mount, Some(&edits)), ()))
    };
    change(context, asker, build).await?;
    Ok(get(context, &name).await?.reply)
}
