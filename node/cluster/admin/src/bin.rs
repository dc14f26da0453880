//! The calls of the Bin service.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_library::bin::{next_removal, sizes};
use autoradio_machine::{
    Catalog, Command, Machine, Response as Applied,
    bin::{BinId, Item},
};
use autoradio_proto::admin::{
    BinRequest, ItemInfo, ItemsReply,
    bin_server::{Bin, BinServer},
};
use tokio::task::spawn_blocking;
use tonic::{Request, Response, Status};

use crate::{
    AdminService, Context, NodeHandle,
    error::{from_raft, from_refusal},
    items::{self, Candidate, Restoration, Selection, State},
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

async fn compute<T: Send + 'static>(work: impl FnOnce() -> Result<T, Status> + Send + 'static) -> Result<T, Status> {
    spawn_blocking(work).await.map_err(|error| Status::internal(error.to_string()))?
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
    async fn of(context: &Context, asker: &Requester, request: BinRequest) -> Result<Self, Status> {
        mounts::catch_up(&context.raft).await;
        let read = context.raft.read_as(asker, |machine, who| Ok((Machine::clone(machine), who.clone()))).await;
        let (machine, who) = read.map_err(|refusal| from_refusal(&refusal))?;
        let keep_ms = context.raft.settings().bin_retention.and_then(|time| time.as_millis().try_into().ok());
        compute(move || {
            let (catalog, mut permitted) = (machine.catalog(), BTreeMap::new());
            let mut entries = Vec::from_iter(catalog.bin.entries.iter().filter(|(_, entry)| {
                let owner = entry.item.owner();
                entry.deleted_ms >= request.since_ms
                    && *permitted.entry(owner).or_insert_with(|| machine.permit_library(&who, owner).is_ok())
            }));
            entries.sort_by_key(|(id, entry)| (Reverse(entry.deleted_ms), **id));
            let all = entries
                .into_iter()
                .map(|(id, it)| Candidate { bin_id: Some(*id), ..Candidate::of_item(it.item.clone()) });
            let all = Vec::from_iter(all);
            let selection = Selection::of(&all, &request.items, "the bin")?;
            let chosen =
                all.into_iter().enumerate().filter(|(at, _)| request.items.is_empty() || selection.all.contains(at));
            let (is_by_id, items) = chosen.map(|(at, item)| (selection.by_id.contains(&at), item)).unzip();
            Ok(Self { catalog: catalog.clone(), items, is_by_id, keep_ms })
        })
        .await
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
                    ..item.info()
                })
            };
            Ok(Response::new(ItemsReply { items: self.items.iter().filter_map(info).collect() }))
        })
        .await
    }
}

async fn remove(context: &Context, asker: &Requester, ids: BTreeSet<BinId>) -> Result<(), Status> {
    let (raft, ids, mut conflicts) = (&context.raft, Arc::new(ids), 0);
    let from_ms = context.peers.keyring().time().now_ms();
    while conflicts < mounts::ATTEMPTS_MAX {
        let (catalog, ids) = (mounts::current(raft).await?, ids.clone());
        let Some(write) = compute(move || Ok(next_removal(&catalog, &ids, from_ms))).await? else { return Ok(()) };
        let proposed =
            raft.propose_as(asker, Command::Bin(Box::new(write))).await.map_err(|error| from_raft(&error))?;
        conflicts += usize::from(!matches!(proposed.response, Applied::Txn { succeeded: true, .. }));
    }
    Err(mounts::conflict("the bin"))
}

#[tonic::async_trait]
impl Bin for AdminService {
    async fn list_bin(&self, request: Request<BinRequest>) -> Result<Response<ItemsReply>, Status> {
        let asker = Requester::of(&request);
        Chosen::of(&self.for_viewer(&asker).await?, &asker, request.into_inner()).await?.reply().await
    }

    async fn restore_from_bin(&self, request: Request<BinRequest>) -> Result<Response<ItemsReply>, Status> {
        let (asker, request) = (Requester::of(&request), request.into_inner());
        let (context, is_dry_run) = (self.for_viewer(&asker).await?, request.dry_run);
        if request.items.is_empty() && request.since_ms == 0 {
            return Err(Status::invalid_argument(
                "name the items to restore, or the time since which they were deleted",
            ));
        }
        let mut chosen = Chosen::of(&context, &asker, request).await?;
        let mut names = BTreeSet::new();
        let newest =
            chosen.items.drain(..).zip(&chosen.is_by_id).filter(|(item, is_by_id)| {
                names.insert((item.kind, item.mount.clone(), item.name.clone())) || **is_by_id
            });
        let restoration = Restoration { items: newest.map(|(item, _)| item).collect(), saved: None, is_dry_run };
        (chosen.items, _) = Box::pin(items::restore(&context, &asker, restoration)).await?;
        for item in chosen.items.iter_mut().filter(|item| item.state == State::Present) {
            item.end(State::Skipped, "it exists again");
        }
        chosen.reply().await
    }

    async fn empty_bin(&self, request: Request<BinRequest>) -> Result<Response<ItemsReply>, Status> {
        let (asker, request) = (Requester::of(&request), request.into_inner());
        let (context, is_dry_run) = (self.for_viewer(&asker).await?, request.dry_run);
        let chosen = Chosen::of(&context, &asker, request).await?;
        if !is_dry_run {
            remove(&context, &asker, chosen.items.iter().filter_map(|item| item.bin_id).collect()).await?;
        }
        chosen.reply().await
    }
}
