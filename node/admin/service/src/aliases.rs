//! The Aliases service, which lists and edits the further addresses of mounts.

pub(crate) mod plan;
#[cfg(test)]
mod tests;

use autoradio_cluster::caller::Requester;
use autoradio_machine::{Catalog, Compare, DeleteRequest, Op, PutRequest, Revision, TxnRequest};
use autoradio_placement::ClusterView;
use autoradio_proto::{
    admin::{
        AliasInfo, AliasList, DeleteAliasesRequest, EditAliasRequest, ListAliasesRequest, PutAliasesReply,
        PutAliasesRequest,
        aliases_server::{Aliases, AliasesServer},
    },
    failure,
};
use tonic::{Request, Response, Status};

use self::plan::{Step, describe};
use crate::{
    compute::compute,
    context::{Context, NodeHandle},
    mounts::{self, transact},
    service::{AdminService, parse, view_now},
};

/// The most changes in one transaction, which may have 128 comparisons.
const BATCH_STEPS_MAX: usize = 100;

/// The Aliases service. Calls fail while the daemon has no running node.
#[must_use]
pub(crate) fn service(node: NodeHandle) -> AliasesServer<AdminService> {
    AliasesServer::new(AdminService::new(node))
}

#[tonic::async_trait]
impl Aliases for AdminService {
    async fn put_aliases(&self, request: Request<PutAliasesRequest>) -> Result<Response<PutAliasesReply>, Status> {
        let (caller, request) = (Requester::of(&request), request.into_inner());
        let context = self.for_owner(&caller).await?;
        let (catalog, steps) = change(&context, &caller, move |view| plan::put(view, &request)).await?;
        let changed = u32::try_from(steps.iter().filter(|step| step.is_change()).count()).unwrap_or(u32::MAX);
        let aliases = steps.iter().filter_map(|step| Some(describe(&catalog, &step.address, step.after.as_ref()?)));
        Ok(Response::new(PutAliasesReply { aliases: aliases.collect(), changed }))
    }

    async fn edit_alias(&self, request: Request<EditAliasRequest>) -> Result<Response<AliasInfo>, Status> {
        let (caller, request) = (Requester::of(&request), request.into_inner());
        let context = self.for_owner(&caller).await?;
        let (catalog, steps) = change(&context, &caller, move |view| plan::edit(view, &request)).await?;
        let edited = steps.iter().find_map(|step| Some(describe(&catalog, &step.address, step.after.as_ref()?)));
        edited.map(Response::new).ok_or_else(|| Status::internal("the edit has left no alias"))
    }

    async fn list_aliases(&self, request: Request<ListAliasesRequest>) -> Result<Response<AliasList>, Status> {
        let catalog = mounts::latest(&self.for_owner(&Requester::of(&request)).await?.raft).await;
        let mount = Some(request.into_inner().mount).filter(|mount| !mount.is_empty());
        let mount = mount.as_deref().map(parse).transpose()?;
        let listed = catalog.aliases.iter().filter(|(_, alias)| mount.as_ref().is_none_or(|it| *it == alias.mount));
        let aliases = listed.map(|(address, alias)| describe(&catalog, address, alias)).collect();
        Ok(Response::new(AliasList { aliases }))
    }

    async fn delete_aliases(&self, request: Request<DeleteAliasesRequest>) -> Result<Response<AliasList>, Status> {
        let (caller, addresses) = (Requester::of(&request), request.into_inner().addresses);
        let context = self.for_owner(&caller).await?;
        let (catalog, steps) = change(&context, &caller, move |view| plan::delete(view, &addresses)).await?;
        let deleted = steps.iter().filter_map(|step| Some(describe(&catalog, &step.address, step.before.as_ref()?)));
        let aliases = deleted.map(|alias| AliasInfo { problem: String::new(), ..alias }).collect();
        Ok(Response::new(AliasList { aliases }))
    }
}

/// Plans a change from the current state, and writes it. Returns that state and the steps.
async fn change(
    context: &Context,
    caller: &Requester,
    plan: impl FnOnce(&ClusterView) -> Result<Vec<Step>, Status> + Send + 'static,
) -> Result<(Catalog, Vec<Step>), Status> {
    let catalog = mounts::current(&context.raft).await?;
    let view = ClusterView { catalog: catalog.clone(), ..view_now(context) };
    let steps = compute(move || plan(&view)).await??;
    let mut done = 0;
    for batch in batches(&steps) {
        match write(context, caller, catalog.revision, batch).await {
            Ok(()) => done += batch.iter().filter(|step| step.is_change()).count(),
            Err(status) if done > 0 => return Err(failure::after(&format!("{done} aliases are changed"), &status)),
            Err(status) => return Err(status),
        }
    }
    Ok((catalog, steps))
}

/// Splits the steps into groups that fit one transaction each.
pub(crate) fn batches(steps: &[Step]) -> impl Iterator<Item = &[Step]> {
    steps.chunks(BATCH_STEPS_MAX)
}

/// Writes a batch atomically, provided that its aliases have not changed since `revision`.
pub(crate) async fn write(
    context: &Context,
    caller: &Requester,
    revision: Revision,
    batch: &[Step],
) -> Result<(), Status> {
    let mut txn = TxnRequest::default();
    for step in batch.iter().filter(|step| step.is_change()) {
        let key = step.address.key();
        txn.compare.push(Compare::unchanged_since(key.clone(), revision));
        txn.success.push(match &step.after {
            Some(alias) => Op::Put(PutRequest { key, value: alias.to_json(), ..PutRequest::default() }),
            None => Op::Delete(DeleteRequest { key, ..DeleteRequest::default() }),
        });
    }
    if txn.success.is_empty() || transact(&context.raft, caller, txn).await? {
        return Ok(());
    }
    Err(Status::aborted("another client changed these aliases at the same time; try again"))
}
