//! Changes mounts with transactions on their keys, so that concurrent changes never overwrite each other.

use std::time::Duration;

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    Access, CallerIdentity, Catalog, Command, Compare, CompareResult, CompareTarget, DeleteRequest, Machine, Mount,
    MountName, Op, PutRequest, RangeRequest, Refusal, Response, Revision, TxnRequest,
};
use autoradio_proto::failure;
use autoradio_settings::{ETag, Resource};
use autoradio_text::{Action, InvalidValue, advise};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use tonic::Status;

use super::{
    Context,
    consequences::{self, Change},
    error::{from_raft, from_refusal, no_mount},
    if_match::IfMatch,
};

/// How many times a change is attempted when it conflicts with a concurrent one.
pub(super) const ATTEMPTS_MAX: usize = 5;

/// How long a read waits for the leader before it uses this node's state.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// Rejects a caller who may not change the mount or manage its listeners.
pub(super) fn permit_change(machine: &Machine, who: &CallerIdentity, name: &MountName) -> Result<(), Refusal> {
    machine.permit(who, Access::Write(&name.key(), b""))
}

pub(super) fn etag(mount: &Mount) -> ETag {
    ETag::of_mount(&mount.username, Some(&mount.read()))
}

pub(super) fn compare(key: Bytes, result: CompareResult, target: CompareTarget) -> Compare {
    Compare { key, range_end: Bytes::new(), result, target }
}

/// Reads the catalog linearizably.
pub(super) async fn current(raft: &RaftHandle) -> Result<Catalog, Status> {
    raft.barrier().await.map_err(|error| from_raft(&error))?;
    Ok(raft.read(|machine| machine.catalog()))
}

/// Brings the local state up to date for display. Without a majority, it stays as it is (invariant 5).
pub(super) async fn catch_up(raft: &RaftHandle) {
    if raft.has_majority() && !matches!(tokio::time::timeout(CATCH_UP_TIMEOUT, raft.barrier()).await, Ok(Ok(()))) {
        tracing::debug!("the leader did not confirm a read; using the last known state");
    }
}

/// Reads the catalog for display, with or without a majority.
pub(super) async fn latest(raft: &RaftHandle) -> Catalog {
    catch_up(raft).await;
    raft.read(|machine| machine.catalog())
}

/// Reads a mount for display, like [`latest`].
pub(super) async fn find(raft: &RaftHandle, name: &MountName) -> Result<Mount, Status> {
    catch_up(raft).await;
    read_local(raft, name).map(|(mount, _)| mount)
}

pub(super) fn put(name: &MountName, mount: &Mount) -> Op {
    Op::Put(PutRequest { key: name.key(), value: mount.to_json(), ..PutRequest::default() })
}

/// Proposes a transaction and returns whether its comparisons succeeded. The comparisons must fail if an edited key has
/// changed since it was read. Stored fields that a later version wrote are preserved.
pub(super) async fn transact(raft: &RaftHandle, caller: &Requester, txn: TxnRequest) -> Result<bool, Status> {
    let proposed = raft.propose_as(caller, with_unknown_fields(raft, txn)?).await.map_err(|error| from_raft(&error))?;
    match proposed.response {
        Response::Txn { succeeded, .. } => Ok(succeeded),
        other => Err(Status::internal(format!("unexpected response to a transaction: {other:?}"))),
    }
}

fn with_unknown_fields(raft: &RaftHandle, mut txn: TxnRequest) -> Result<Command, Status> {
    for op in &mut txn.success {
        if let Op::Put(put) = op {
            raft.read(|machine| machine.keep_unknown_fields(put)).map_err(|refusal| from_refusal(&refusal))?;
        }
    }
    Ok(Command::Txn(txn))
}

/// Like [`transact`], for mounts. It checks the consequences, and keeps uploaded files with their broadcasts.
pub(super) async fn write(context: &Context, caller: &Requester, txn: TxnRequest) -> Result<bool, Status> {
    let (raft, before) = (&context.raft, context.raft.catalog());
    if !consequences::propose(context, caller, with_unknown_fields(raft, txn)?).await? {
        return Ok(false);
    }
    let clock = consequences::clock(context).await;
    for write in consequences::carried_uploads(Change { before: &before, after: &raft.catalog(), clock: &clock }) {
        let failed = |status| failure::after("the show is saved without moving its uploaded files", &status);
        let proposed =
            raft.propose_as(caller, Command::Library(write)).await.map_err(|error| failed(from_raft(&error)))?;
        if !matches!(proposed.response, Response::Txn { succeeded: true, .. }) {
            return Err(failed(Status::aborted("somebody changed one of them at the same time")));
        }
    }
    Ok(true)
}

/// Creates a mount. Fails if it already exists.
pub(super) async fn create(
    context: &Context,
    caller: &Requester,
    name: &MountName,
    mount: &Mount,
) -> Result<(), Status> {
    let txn = TxnRequest {
        compare: vec![compare(name.key(), CompareResult::Equal, CompareTarget::Create(0))],
        success: vec![put(name, mount)],
        failure: vec![],
    };
    if write(context, caller, txn).await? {
        return Ok(());
    }
    Err(failure::exists(advise!(Action::ShowMount.on(name), "{name} already exists")))
}

/// Deletes a mount, and with it the claim of its source.
pub(super) async fn delete(
    context: &Context,
    caller: &Requester,
    name: &MountName,
    expected: &IfMatch,
) -> Result<(), Status> {
    let delete_if = |result, target| {
        let delete = Op::Delete(DeleteRequest { key: name.key(), ..DeleteRequest::default() });
        let compare = vec![compare(name.key(), result, target)];
        write(context, caller, TxnRequest { compare, success: vec![delete], failure: vec![] })
    };
    // An unconditional delete does not read the mount, so it also removes one that cannot be parsed.
    if expected.is_any() {
        let existed = delete_if(CompareResult::Greater, CompareTarget::Create(0)).await?;
        return if existed { Ok(()) } else { Err(no_mount(name.as_str())) };
    }
    for _ in 0..ATTEMPTS_MAX {
        let (mount, revision) = get(&context.raft, name).await?;
        expected.check(&etag(&mount))?;
        if delete_if(CompareResult::Equal, CompareTarget::Mod(revision)).await? {
            return Ok(());
        }
    }
    Err(conflict(name.as_str()))
}

/// Reads a mount linearizably, with the revision of its last change.
pub(super) async fn get(raft: &RaftHandle, name: &MountName) -> Result<(Mount, Revision), Status> {
    raft.barrier().await.map_err(|error| from_raft(&error))?;
    read_local(raft, name)
}

fn read_local(raft: &RaftHandle, name: &MountName) -> Result<(Mount, Revision), Status> {
    let request = RangeRequest { key: name.key(), ..RangeRequest::default() };
    let found =
        raft.read(|machine| machine.range(&request)).map_err(|refusal| Status::internal(refusal.to_string()))?;
    let pair = found.kvs.into_iter().next().ok_or_else(|| no_mount(name.as_str()))?;
    let mount = serde_json::from_slice(&pair.value)
        .map_err(|error| Status::data_loss(format!("cannot parse the stored configuration of {name}: {error}")))?;
    Ok((mount, pair.mod_revision))
}

/// Reads a mount, applies `change` and writes it back. Retries after a concurrent change.
pub(super) async fn change(
    context: &Context,
    caller: &Requester,
    name: &MountName,
    change: impl Fn(&mut Mount) -> Result<(), InvalidValue>,
) -> Result<Mount, Status> {
    try_change(context, caller, name, |mount| change(mount).map_err(failure::invalid)).await
}

/// Like [`change`], for a change that chooses its own status. The write succeeds only if the stored mount is still the
/// one that `change` saw.
pub(super) async fn try_change(
    context: &Context,
    caller: &Requester,
    name: &MountName,
    change: impl Fn(&mut Mount) -> Result<(), Status>,
) -> Result<Mount, Status> {
    rewrite(&context.raft, name, change, |txn| Box::pin(write(context, caller, txn))).await
}

/// Like [`try_change`], with the function that proposes the transaction.
pub(super) async fn rewrite<'a>(
    raft: &RaftHandle,
    name: &MountName,
    change: impl Fn(&mut Mount) -> Result<(), Status>,
    propose: impl Fn(TxnRequest) -> BoxFuture<'a, Result<bool, Status>>,
) -> Result<Mount, Status> {
    for _ in 0..ATTEMPTS_MAX {
        let (mut mount, revision) = get(raft, name).await?;
        let before = mount.clone();
        change(&mut mount)?;
        mount.settle_dj_times(&before);
        let txn = TxnRequest {
            compare: vec![compare(name.key(), CompareResult::Equal, CompareTarget::Mod(revision))],
            success: vec![put(name, &mount)],
            failure: vec![],
        };
        if propose(txn).await? {
            return Ok(mount);
        }
    }
    Err(conflict(name.as_str()))
}

pub(super) fn conflict(name: &str) -> Status {
    Status::aborted(format!(
        "cannot change {name}: {ATTEMPTS_MAX} attempts conflicted with concurrent changes; try again"
    ))
}
