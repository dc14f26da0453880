//! The calls of the Bin service.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_backup::items::{self, Candidate, Content, Kind, Restoration, Selection, State};
use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_library::{
    AudioUse, audio_in_bin,
    bin::{next_removal, sizes},
};
use autoradio_machine::{
    Access, Catalog, Command, Machine, Response as Applied,
    bin::{BinEntry, BinId, Item},
};
use autoradio_proto::{
    admin::{
        BinRequest, ItemInfo, ItemsReply,
        bin_server::{Bin, BinServer},
    },
    consent::Consent,
    failure,
};
use autoradio_text::Action;
use tonic::{Request, Response, Status};

use crate::{
    AdminService, Context, NodeHandle,
    backup::restore_writer,
    compute::compute,
    consequences,
    error::{from_backup, from_raft, from_refusal},
    mounts,
};

/// The Bin service. Calls fail while the daemon has no running node.
pub(crate) fn service(node: NodeHandle) -> BinServer<AdminService> {
    BinServer::new(AdminService::new(node))
}

/// The id of the entry that a deletion has just made, as a list that is empty if the cluster has no bin.
pub(crate) fn ids_since(raft: &RaftHandle, before: &Catalog, is_it: impl Fn(&Item) -> bool) -> Vec<String> {
    let bin = raft.catalog().bin;
    let new = bin.except_tracks().filter(|(id, item)| !before.bin.entries.contains_key(id) && is_it(item));
    new.map(|(id, _)| id.to_string()).collect()
}

/// Whether an operator of the entry's mount may use it. A mount brings its recordings back, and its name may have passed
/// to other people since. So only an owner gets what others have deleted with an earlier mount.
fn is_for_operator(catalog: &Catalog, entry: &BinEntry, operator: &str) -> bool {
    let is_present =
        |id| entry.item.owner().is_some_and(|it| catalog.mounts.contains_key(it) && catalog.is_same_mount(it, id));
    entry.deleted_by == operator
        || match &entry.item {
            Item::Track { .. } | Item::Playlist { .. } => true,
            Item::Dj(item) => is_present(item.mount_id),
            Item::Show(item) => is_present(item.mount_id),
            Item::Episode(item) => is_present(item.key.mount),
            Item::Mount(_) => false,
        }
}

/// Keeps the newest of the items that have one name, and skips the others unless they were chosen by their ids.
fn skip_older(items: &mut [Candidate], is_by_id: &[bool]) {
    let mut seen = BTreeSet::new();
    for (item, is_by_id) in items.iter_mut().zip(is_by_id) {
        // Another track with this path may have further paths, to which it can return.
        let track = if let Content::Item(Item::Track { id, .. }) = &item.content { Some(*id) } else { None };
        if !seen.insert((item.kind, item.mount.clone(), item.name.clone(), track)) && !is_by_id {
            item.end(
                State::Skipped,
                format!("a newer item has this name; to restore this one, give its id {}", item.id()),
            );
        }
    }
}

fn is_earlier_version(catalog: &Catalog, item: &Candidate) -> bool {
    let Content::Item(Item::Track { id, track }) = &item.content else { return false };
    catalog.library.tracks.get(id).is_some_and(|it| !it.has_file_of(track))
}

/// Skips the earlier versions of tracks, unless they were chosen by their ids. Restoring a folder must not undo uploads.
fn skip_earlier_versions(catalog: &Catalog, items: &mut [Candidate], is_by_id: &[bool]) {
    for (item, _) in items.iter_mut().zip(is_by_id).filter(|(_, is_by_id)| !**is_by_id) {
        if item.state == State::Pending && is_earlier_version(catalog, item) {
            item.end(
                State::Skipped,
                format!("the track has newer audio; to return to this version, give its id {}", item.id()),
            );
        }
    }
}

/// Tells which of the restored items have returned without their audio. `before` still has them in its bin.
async fn note_lost_audio(context: &Context, before: &Catalog, items: &mut [Candidate]) -> Result<(), Status> {
    let (catalog, restored) = (before.clone(), items.iter().filter(|it| it.state == State::Restored));
    let (mut by_track, mut by_show, mut by_episode) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for item in restored {
        match &item.content {
            Content::Item(Item::Track { id, track }) => drop(by_track.insert(track.audio(*id), item.bin_id)),
            Content::Item(Item::Show(it)) => drop(by_show.insert(it.show.id, item.bin_id)),
            Content::Item(Item::Mount(it)) => by_show.extend(it.mount.shows.iter().map(|show| (show.id, item.bin_id))),
            Content::Episode(key, _) => drop(by_episode.insert(*key, item.bin_id)),
            _ => {}
        }
    }
    let entry_of = |it: &autoradio_library::NeededAudio| match it.used_by {
        AudioUse::Track => by_track.get(&it.audio),
        AudioUse::Episode(key) | AudioUse::Upload(key) => by_episode.get(&key).or(by_show.get(&key.show)),
    };
    let mut needed = compute(move || audio_in_bin(&catalog)).await?;
    needed.retain(|it| entry_of(it).is_some());
    // If the nodes cannot be asked now, the status reports a loss later.
    let missing = context.playout.library().missing(&needed).await.unwrap_or_default();
    let lacking = BTreeSet::from_iter(missing.iter().filter_map(entry_of));
    for item in items.iter_mut().filter(|item| lacking.contains(&item.bin_id)) {
        item.notes.push(format!("no reachable server has all of its audio{}", Action::ListMissingAudio));
    }
    Ok(())
}

/// The entries that a request has chosen, newest first.
struct Chosen {
    catalog: Catalog,
    items: Vec<Candidate>,
    /// For each item, whether it was chosen by its id.
    is_by_id: Vec<bool>,
    keep_ms: Option<u64>,
}

impl Chosen {
    /// `with_parts` adds what the chosen playlists lack.
    async fn of(context: &Context, asker: &Requester, request: BinRequest, with_parts: bool) -> Result<Self, Status> {
        mounts::catch_up(&context.raft).await;
        let read = context.raft.read_as(asker, |machine, who| Ok((Machine::clone(machine), who.clone()))).await;
        let (machine, who) = read.map_err(|refusal| from_refusal(&refusal))?;
        let keep_ms = context.raft.settings().bin_retention.and_then(|time| time.as_millis().try_into().ok());
        compute(move || {
            let (catalog, mut permitted) = (machine.catalog(), BTreeMap::new());
            let is_owner = machine.permit(&who, Access::Root).is_ok();
            let mut entries = Vec::from_iter(catalog.bin.entries.iter().filter(|(_, entry)| {
                let owner = entry.item.owner();
                entry.deleted_ms >= request.since_ms
                    && (is_owner || is_for_operator(&catalog, entry, who.name()))
                    && *permitted.entry(owner).or_insert_with(|| machine.permit_library(&who, owner).is_ok())
            }));
            entries.sort_by_key(|(id, entry)| (Reverse(entry.deleted_ms), **id));
            let all = entries
                .into_iter()
                .map(|(id, it)| Candidate { bin_id: Some(*id), ..Candidate::of_item(it.item.clone()) });
            let all = Vec::from_iter(all);
            let mut selection = Selection::of(&all, &request.items, "the bin").map_err(from_backup)?;
            if with_parts {
                selection.all.extend(items::lacking_in_playlists(&catalog, &all, &selection.all));
            }
            let chosen =
                all.into_iter().enumerate().filter(|(at, _)| request.items.is_empty() || selection.all.contains(at));
            let (is_by_id, items) = chosen.map(|(at, item)| (selection.by_id.contains(&at), item)).unzip();
            Ok(Self { catalog: catalog.clone(), items, is_by_id, keep_ms })
        })
        .await?
    }

    async fn reply(self) -> Result<Response<ItemsReply>, Status> {
        compute(move || {
            let sizes = sizes(&self.catalog);
            let info = |item: &Candidate| {
                let (id, entry) = self.catalog.bin.entries.get_key_value(&item.bin_id?)?;
                Some(ItemInfo {
                    bytes: sizes.get(id).copied().unwrap_or(0),
                    deleted_ms: Some(entry.deleted_ms),
                    deleted_by: entry.deleted_by.clone(),
                    expires_ms: self.keep_ms.map(|ms| entry.deleted_ms.saturating_add(ms)),
                    is_earlier_version: is_earlier_version(&self.catalog, item),
                    ..item.info()
                })
            };
            Response::new(ItemsReply { items: self.items.iter().filter_map(info).collect() })
        })
        .await
    }
}

async fn remove(context: &Context, asker: &Requester, ids: BTreeSet<BinId>) -> Result<(), Status> {
    let (raft, ids, mut has_removed) = (&context.raft, Arc::new(ids), false);
    let from_ms = context.clock.now_ms();
    let removed = async {
        let mut conflicts = 0;
        while conflicts < mounts::ATTEMPTS_MAX {
            let (catalog, ids) = (mounts::current(raft).await?, ids.clone());
            let Some(write) = compute(move || next_removal(&catalog, &ids, from_ms)).await? else { return Ok(()) };
            let proposed = raft.propose_as(asker, Command::Bin(Box::new(write))).await;
            match proposed.map_err(|error| from_raft(&error))?.response {
                Applied::Txn { succeeded: true, .. } => has_removed = true,
                _ => conflicts += 1,
            }
        }
        Err(mounts::conflict("the bin"))
    };
    match removed.await {
        Err(status) if has_removed => Err(failure::after("some items are removed from the bin", &status)),
        result => result,
    }
}

#[tonic::async_trait]
impl Bin for AdminService {
    async fn list_bin(&self, request: Request<BinRequest>) -> Result<Response<ItemsReply>, Status> {
        let asker = Requester::of(&request);
        Chosen::of(&self.for_viewer(&asker).await?, &asker, request.into_inner(), false).await?.reply().await
    }

    async fn restore_from_bin(&self, request: Request<BinRequest>) -> Result<Response<ItemsReply>, Status> {
        let (asker, request) = (Requester::of(&request), request.into_inner());
        let (context, is_dry_run) = (self.for_viewer(&asker).await?, request.dry_run);
        if request.items.is_empty() && request.since_ms == 0 {
            return Err(failure::invalid("name the items to restore, or the time since which they were deleted"));
        }
        let texts = request.items.clone();
        let mut chosen = Chosen::of(&context, &asker, request, true).await?;
        let named = Selection::named(&chosen.items, &texts);
        for (at, item) in chosen.items.iter_mut().enumerate() {
            if matches!(item.kind, Kind::Mount | Kind::Dj) && !named.contains(&at) {
                item.skip_unnamed_login();
            }
        }
        skip_earlier_versions(&chosen.catalog, &mut chosen.items, &chosen.is_by_id);
        skip_older(&mut chosen.items, &chosen.is_by_id);
        let restore = |items, is_dry_run| {
            items::restore(
                &context.backup,
                restore_writer(&context.raft, &asker),
                Restoration { items, saved: None, is_dry_run },
            )
        };
        if !is_dry_run && asker.consent != Consent::Yes {
            let before = mounts::current(&context.raft).await?;
            let (_, after) = restore(chosen.items.clone(), true).await.map_err(from_backup)?;
            consequences::check(&context, &asker, before, after).await?;
        }
        (chosen.items, _) = restore(std::mem::take(&mut chosen.items), is_dry_run).await.map_err(from_backup)?;
        let noted = Box::pin(note_lost_audio(&context, &chosen.catalog, &mut chosen.items)).await;
        let after = |status| if is_dry_run { status } else { failure::after("the items are restored", &status) };
        noted.map_err(after)?;
        for item in chosen.items.iter_mut().filter(|item| item.state == State::Present) {
            item.end(State::Skipped, "it exists again");
        }
        chosen.reply().await.map_err(after)
    }

    async fn empty_bin(&self, request: Request<BinRequest>) -> Result<Response<ItemsReply>, Status> {
        let (asker, request) = (Requester::of(&request), request.into_inner());
        let (context, is_dry_run) = (self.for_viewer(&asker).await?, request.dry_run);
        let chosen = Chosen::of(&context, &asker, request, false).await?;
        if !is_dry_run {
            let mut after = chosen.catalog.clone();
            for id in chosen.items.iter().filter_map(|item| item.bin_id) {
                after.bin.entries.remove(&id);
            }
            consequences::check(&context, &asker, chosen.catalog.clone(), after).await?;
            remove(&context, &asker, chosen.items.iter().filter_map(|item| item.bin_id).collect()).await?;
        }
        let reply = chosen.reply().await;
        reply.map_err(|status| if is_dry_run { status } else { failure::after("the items are removed", &status) })
    }
}
