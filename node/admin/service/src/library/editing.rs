//! Applies edits to tracks and folders, in as many writes as they need.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_cluster::caller::Requester;
use autoradio_library::UNDO_MS;
use autoradio_machine::{
    Command, Level, Machine, MountName,
    bin::BinId,
    library::{Track, TrackId},
};
use autoradio_proto::{
    admin::{
        DeleteTracksReply, EditTracksReply, MoveFolderReply, MoveFolderRequest, SetCoverRequest, TRACK_CHUNK_BYTES,
        TRACKS_PER_CHANGE_MAX, TrackEdit,
    },
    consent::{Consent, Consequences},
    failure,
};
use autoradio_text::{Action, advise, invalid};
use tonic::Status;

use super::{
    Visible, change,
    edits::{Edit, Target},
    from_library, permit,
    tracks::{info, task},
};
use crate::{
    Context,
    consequences::{self, Rehearsal},
    mounts,
};

/// Each track stores its own copy of a cover.
const COVER_TRACKS_MAX: usize = 100;

/// The ids of the tracks, each once and in their order.
fn find_all(visible: &Visible, tracks: &[String], count_max: usize) -> Result<Vec<TrackId>, Status> {
    if !(1..=count_max).contains(&tracks.len()) {
        return Err(failure::invalid(invalid!("give 1 to {count_max} tracks at a time").in_field("tracks")));
    }
    let (references, mut seen) = (visible.references(), BTreeSet::new());
    let mut ids = tracks.iter().map(|it| references.find(it).map(|(id, _)| id)).collect::<Result<Vec<_>, _>>()?;
    ids.retain(|id| seen.insert(*id));
    Ok(ids)
}

/// Tracks that the caller may edit.
struct Chosen {
    visible: Visible,
    ids: Vec<TrackId>,
    /// The mount whose operators may make the edit.
    owner: Option<MountName>,
}

/// Finds the tracks, and checks that the cluster and the caller can make the edit.
async fn choose(
    context: &Context,
    asker: &Requester,
    edit: &Edit,
    find: impl FnOnce(&Visible) -> Result<Vec<TrackId>, Status> + Send + 'static,
) -> Result<Chosen, Status> {
    let visible = Visible::of(&context.raft, asker, mounts::current(&context.raft).await?).await?;
    let ids = visible.clone().search(find).await?;
    let owner = edit.owner(&visible.catalog, &ids)?;
    permit(&context.raft, asker, owner.as_ref()).await?;
    Ok(Chosen { visible, ids, owner })
}

/// Returns the chosen tracks, and the entries that were written.
async fn apply(
    context: &Context,
    asker: &Requester,
    edit: Edit,
    Chosen { visible, ids, owner }: Chosen,
) -> Result<(Vec<TrackId>, Arc<[Target]>), Status> {
    let (edit, now_ms) = (Arc::new(edit), context.clock.now_ms());
    let planned = edit.clone();
    let plan = move |visible: &Visible| Ok((Arc::<[Target]>::from(planned.plan(visible, &ids, now_ms)?), ids));
    let (targets, ids) = visible.search(plan).await?;
    let (rehearsed, all, permitted) = (edit.clone(), targets.clone(), owner.clone());
    let make = move |rehearsal: &mut Rehearsal| {
        let mut done = 0;
        while done < all.len() {
            let (write, count) = rehearsed.step(&rehearsal.catalog(), permitted.as_ref(), &all[done..])?;
            if !rehearsal.apply(Command::Library(write))? {
                return Ok(false);
            }
            done += count;
        }
        Ok(true)
    };
    let asker =
        &Box::pin(consequences::rehearse(context, asker, make)).await?.ok_or_else(|| mounts::conflict("the tracks"))?;
    let mut done = 0;
    while done < targets.len() {
        let (edit, targets, owner) = (edit.clone(), targets.clone(), owner.clone());
        let step = move |visible: &Visible| edit.step(&visible.catalog, owner.as_ref(), &targets[done..]);
        done += match change(context, asker, step).await {
            Err(status) if done > 0 => return Err(failure::after(&format!("{done} tracks are changed"), &status)),
            changed => changed?,
        };
    }
    Ok((ids, targets))
}

fn reply(context: &Context, ids: &[TrackId]) -> EditTracksReply {
    let all = context.raft.with_catalog(|catalog| catalog.library.tracks.clone());
    let tracks = ids.iter().filter_map(|id| Some(info(*id, all.get(id)?))).collect();
    EditTracksReply { tracks, warnings: Vec::new() }
}

pub(super) async fn delete_tracks(
    context: &Context,
    asker: &Requester,
    tracks: Vec<String>,
) -> Result<DeleteTracksReply, Status> {
    let find = move |visible: &Visible| find_all(visible, &tracks, TRACKS_PER_CHANGE_MAX);
    let chosen = choose(context, asker, &Edit::Delete, find).await?;
    let before = chosen.visible.catalog.library.tracks.clone();
    let (ids, _) = apply(context, asker, Edit::Delete, chosen).await?;
    let deleted = ids.iter().filter_map(|id| Some((*id, before.get(id)?)));
    let (deleted, bin_ids) =
        deleted.map(|(id, track)| (info(id, track), BinId::Track(track.audio(id)).to_string())).unzip();
    Ok(DeleteTracksReply { deleted, bin_ids })
}

pub(super) async fn edit_tracks(
    context: &Context,
    asker: &Requester,
    tracks: Vec<String>,
    edit: Option<TrackEdit>,
    may_share_path: bool,
) -> Result<EditTracksReply, Status> {
    // radioctl 1.1.0 sends this request before `library sync`.
    if tracks.is_empty() && edit.is_none() {
        return Ok(EditTracksReply::default());
    }
    let edit = Edit::Fields { edit: Box::new(edit.unwrap_or_default()), may_share_path };
    let chosen =
        choose(context, asker, &edit, move |visible| find_all(visible, &tracks, TRACKS_PER_CHANGE_MAX)).await?;
    let (ids, _) = apply(context, asker, edit, chosen).await?;
    Ok(reply(context, &ids))
}

pub(super) async fn move_folder(
    context: &Context,
    asker: &Requester,
    request: MoveFolderRequest,
) -> Result<MoveFolderReply, Status> {
    let from = request.folder.trim_matches('/').to_owned();
    let to = request.to.map(|to| to.trim_matches('/').to_owned());
    match to.as_deref() {
        None if request.mount.is_none() => return Err(failure::invalid("give the folder a new path, or a mount")),
        // A repeated call would move it again.
        Some(to) if Track::path_below(to, &from).is_some() => {
            return Err(failure::invalid(invalid!("a folder cannot be moved into itself").in_field("to")));
        }
        Some(to) if !to.is_empty() => Track::check_path(to).map_err(|error| failure::invalid(error.in_field("to")))?,
        _ => {}
    }
    let (leaves_playlists, includes_bin) =
        (request.leave_playlists, context.raft.read(Machine::level) >= Level::ELEVENTH);
    let edit = Edit::Folder { from: from.clone(), to, mount: request.mount, leaves_playlists, includes_bin };
    let find = move |visible: &Visible| {
        let ids =
            Vec::from_iter(visible.tracks().filter(|(_, track)| track.path_in(&from).is_some()).map(|(id, _)| id));
        if ids.is_empty() {
            Err(failure::not_found(advise!(Action::ListTracks, "the folder {from:?} has no tracks")))
        } else {
            Ok(ids)
        }
    };
    let chosen = choose(context, asker, &edit, find).await?;
    let (_, targets) = apply(context, asker, edit, chosen).await?;
    let tracks = targets.iter().filter(|target| matches!(target, Target::Track(_))).count();
    Ok(MoveFolderReply { tracks: u32::try_from(tracks).unwrap_or(u32::MAX), warnings: Vec::new() })
}

pub(super) async fn set_cover(
    context: &Context,
    asker: &Requester,
    request: SetCoverRequest,
) -> Result<EditTracksReply, Status> {
    let SetCoverRequest { tracks, picture } = request;
    if picture.len() > TRACK_CHUNK_BYTES {
        return Err(failure::invalid(
            invalid!("the picture is larger than 1 MiB; scale it down to 600 pixels").in_field("picture"),
        ));
    }
    let discard_ms = context.clock.now_ms() + UNDO_MS;
    let mut edit = Edit::Cover { covers: BTreeMap::new(), discard_ms };
    let chosen = choose(context, asker, &edit, move |visible| find_all(visible, &tracks, COVER_TRACKS_MAX)).await?;
    // The rehearsal would come after the covers are stored.
    if asker.consent == Consent::DryRun {
        return Err(Consequences::default().into_status());
    }
    if !picture.is_empty() {
        let task = task(context, asker, chosen.owner.clone(), "a cover".into()).await?;
        let covers = context.playout.library().store_covers(task, picture, chosen.ids.clone()).await;
        edit = Edit::Cover { covers: covers.map_err(|error| from_library(&error))?.into_iter().collect(), discard_ms };
    }
    let (ids, _) = apply(context, asker, edit, chosen).await?;
    Ok(reply(context, &ids))
}
