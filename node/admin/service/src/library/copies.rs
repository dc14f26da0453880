//! Names the audio that has no copy, or only one.

use std::collections::BTreeSet;

use autoradio_backup::items::describe_audio;
use autoradio_cluster::caller::Requester;
use autoradio_files::data::LastBackup;
use autoradio_library::{NeededAudio, needed_audio};
use autoradio_machine::Catalog;
use autoradio_placement::{label::sorted_labels, nodes::eligibility::is_alive, status::data_copies::FILE_COPIES};
use autoradio_proto::{
    admin::{CheckCopiesReply, ListMissingReply, TRACKS_PER_CALL_MAX},
    failure,
};
use tonic::Status;

use super::permit;
use crate::{Context, compute::compute_bulk, mounts};

/// The audio that the catalog needs, and that is on no reachable node.
async fn missing_audio(context: &Context, catalog: &Catalog) -> Result<Vec<NeededAudio>, Status> {
    let catalog = catalog.clone();
    let needed = compute_bulk(move || needed_audio(&catalog)).await?;
    Ok(context.playout.library().missing(&needed).await?)
}

pub(super) async fn list_missing(context: &Context, asker: &Requester) -> Result<ListMissingReply, Status> {
    let (catalog, view) = (mounts::latest(&context.raft).await, context.view.now());
    let missing = missing_audio(context, &catalog).await?;
    let described = compute_bulk(move || describe_audio(&catalog, &missing)).await?;
    let mut hidden = BTreeSet::new();
    for mount in BTreeSet::from_iter(described.iter().filter_map(|item| item.mount.as_ref())) {
        hidden.extend(permit(&context.raft, asker, Some(mount)).await.is_err().then_some(mount));
    }
    let visible = described.iter().filter(|item| item.mount.as_ref().is_none_or(|mount| !hidden.contains(mount)));
    let unreachable = view.catalog.members.keys().copied().filter(|node| *node != view.me && !is_alive(&view, *node));
    Ok(ListMissingReply {
        items: visible.map(|item| item.info()).collect(),
        backup_place: LastBackup::read(&context.raft, false).map(|last| last.place).unwrap_or_default(),
        unreachable_nodes: sorted_labels(&view, unreachable),
    })
}

pub(super) async fn check(context: &Context, tracks: &[String]) -> Result<CheckCopiesReply, Status> {
    if tracks.len() > TRACKS_PER_CALL_MAX {
        return Err(failure::invalid(format!("check at most {TRACKS_PER_CALL_MAX} tracks at a time")));
    }
    let (catalog, mut needed) = (context.raft.catalog(), Vec::new());
    for id in tracks {
        let id = id.parse().map_err(failure::invalid)?;
        needed.extend(catalog.library.tracks.get(&id).map(|track| NeededAudio::of_track(id, track)));
    }
    let single = context.playout.library().short_of_copies(&needed, FILE_COPIES).await?;
    Ok(CheckCopiesReply {
        single: single.iter().map(|it| it.audio.track.to_string()).collect(),
        expects_copy: catalog.members.len() > 1 || context.raft.settings().writable_archive().is_some(),
    })
}
