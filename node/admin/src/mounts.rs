//! Changes mounts with transactions on their keys, so that concurrent changes never overwrite each other.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    Catalog, Command, Compare, CompareResult, CompareTarget, DeleteRequest, Mount, MountName, Op, PutRequest,
    RangeRequest, Response, Revision, TxnRequest,
};
use autoradio_text::shell;
use bytes::Bytes;
use tonic::Status;

use super::error::{from_raft, from_refusal, no_mount};

/// How many times a change is attempted when it conflicts with a concurrent one.
pub(super) const ATTEMPTS_MAX: usize = 5;

pub(super) fn compare(key: Bytes, result: CompareResult, target: CompareTarget) -> Compare {
    Compare { key, range_end: Bytes::new(), result, target }
}

/// A comparison that succeeds if the key has not been written after `revision`.
pub(super) fn unchanged_since(key: Bytes, revision: Revision) -> Compare {
    compare(key, CompareResult::Less, CompareTarget::Mod(revision + 1))
}

/// Reads the catalog linearizably.
pub(super) async fn current(raft: &RaftHandle) -> Result<Catalog, Status> {
    raft.barrier().await.map_err(|error| from_raft(&error))?;
    Ok(raft.read(|machine| machine.catalog()))
}

pub(super) fn put(name: &MountName, mount: &Mount) -> Op {
    Op::Put(PutRequest { key: name.key(), value: mount.to_json(), ..PutRequest::default() })
}

/// Proposes a transaction and returns whether its comparisons succeeded. The comparisons must fail if an edited key has
/// changed since it was read. Stored fields that a later version wrote are preserved.
pub(super) async fn transact(raft: &RaftHandle, caller: &Requester, mut txn: TxnRequest) -> Result<bool, Status> {
    for op in &mut txn.success {
        if let Op::Put(put) = op {
            raft.read(|machine| machine.keep_unknown_fields(put)).map_err(|refusal| from_refusal(&refusal))?;
        }
    }
    let proposed = raft.propose_as(caller, Command::Txn(txn)).await.map_err(|error| from_raft(&error))?;
    match proposed.response {
        Response::Txn { succeeded, .. } => Ok(succeeded),
        other => Err(Status::internal(format!("unexpected response to a transaction: {other:?}"))),
    }
}

/// Creates a mount. Fails if it already exists.
pub(super) async fn create(
    raft: &RaftHandle,
    caller: &Requester,
    name: &MountName,
    mount: &Mount,
) -> Result<(), Status> {
    let txn = TxnRequest {
        compare: vec![compare(name.key(), CompareResult::Equal, CompareTarget::Create(0))],
        success: vec![put(name, mount)],
        failure: vec![],
    };
    if transact(raft, caller, txn).await? {
        return Ok(());
    }
    Err(Status::already_exists(format!("{name} already exists; see radioctl show-mount {}", shell::quote(name))))
}

/// Deletes a mount, and with it the claim of its source.
pub(super) async fn delete(raft: &RaftHandle, caller: &Requester, name: &MountName) -> Result<(), Status> {
    let delete = Op::Delete(DeleteRequest { key: name.key(), ..DeleteRequest::default() });
    let txn = TxnRequest {
        compare: vec![compare(name.key(), CompareResult::Greater, CompareTarget::Create(0))],
        success: vec![delete],
        failure: vec![],
    };
    if transact(raft, caller, txn).await? { Ok(()) } else { Err(no_mount(name.as_str())) }
}

/// Reads a mount linearizably, with the revision of its last change.
pub(super) async fn get(raft: &RaftHandle, name: &MountName) -> Result<(Mount, Revision), Status> {
    raft.barrier().await.map_err(|error| from_raft(&error))?;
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
    raft: &RaftHandle,
    caller: &Requester,
    name: &MountName,
    change: impl Fn(&mut Mount) -> Result<(), String>,
) -> Result<Mount, Status> {
    for _ in 0..ATTEMPTS_MAX {
        let (mut mount, revision) = get(raft, name).await?;
        change(&mut mount).map_err(Status::invalid_argument)?;
        let txn = TxnRequest {
            compare: vec![compare(name.key(), CompareResult::Equal, CompareTarget::Mod(revision))],
            success: vec![put(name, &mount)],
            failure: vec![],
        };
        if transact(raft, caller, txn).await? {
            return Ok(mount);
        }
    }
    Err(Status::aborted(format!(
        "cannot change {name}: {ATTEMPTS_MAX} attempts conflicted with concurrent changes; try again"
    )))
}
