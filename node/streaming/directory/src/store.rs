//! Stores each directory entry's session under `autoradio/jobs/directory/PATH`.

use std::time::Duration;

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_machine::{
    Command, Compare, CompareResult, CompareTarget, DeleteRequest, KeyValue, MountName, Op, PutRequest, RangeRequest,
    Refusal, Response, TxnRequest,
};
use tokio::time::timeout;

use crate::rules::{Session, Sessions};

/// A session's key is this prefix plus the mount's path.
const PREFIX: &str = "autoradio/jobs/directory";
/// The exclusive end of the range of session keys. Every mount path starts with `/`, and `0` is the next ASCII
/// character.
const END: &str = "autoradio/jobs/directory0";
/// The timeout of a write to the store. It is longer than a leader election takes.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the store could not be read or written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StoreError {
    #[error(transparent)]
    Raft(#[from] RaftError),
    #[error(transparent)]
    Read(#[from] Refusal),
    #[error(transparent)]
    Encode(#[from] serde_json::Error),
    #[error("the cluster did not respond within {WRITE_TIMEOUT:?}")]
    TimedOut,
    #[error("another node has changed the entry")]
    Conflict,
}

/// Waits until this node has applied everything that earlier leaders stored.
pub(crate) async fn catch_up(raft: &RaftHandle) -> Result<(), StoreError> {
    Ok(timeout(WRITE_TIMEOUT, raft.barrier()).await.map_err(|_| StoreError::TimedOut)??)
}

/// Reads all sessions from this node's state.
pub(crate) fn load(raft: &RaftHandle) -> Result<Sessions, StoreError> {
    let request = RangeRequest { key: PREFIX.into(), range_end: END.into(), ..RangeRequest::default() };
    let parse = |pair: &KeyValue| {
        let mount = MountName::parse(std::str::from_utf8(&pair.key).ok()?.strip_prefix(PREFIX)?).ok()?;
        // An etcd client may have written an invalid value. Read it as an empty session, which belongs to no directory
        // and is therefore deleted.
        let session: Session = serde_json::from_slice(&pair.value).unwrap_or_default();
        Some((mount, Session { revision: pair.mod_revision, ..session }))
    };
    Ok(raft.read(|machine| machine.range(&request))?.kvs.iter().filter_map(parse).collect())
}

/// Stores a new session, unless the mount already has one.
pub(crate) async fn create(raft: &RaftHandle, mount: &MountName, session: &Session) -> Result<(), StoreError> {
    let put =
        PutRequest { key: key(mount).into(), value: serde_json::to_vec(session)?.into(), ..PutRequest::default() };
    change(raft, mount, 0, Op::Put(put)).await
}

/// Deletes a session, unless another node has replaced it.
pub(crate) async fn delete(raft: &RaftHandle, mount: &MountName, session: &Session) -> Result<(), StoreError> {
    let delete = DeleteRequest { key: key(mount).into(), ..DeleteRequest::default() };
    change(raft, mount, session.revision, Op::Delete(delete)).await
}

fn key(mount: &MountName) -> String {
    format!("{PREFIX}{mount}")
}

/// Applies `op` if the mount's key was last changed at `revision`. Revision 0 stands for a missing key.
async fn change(raft: &RaftHandle, mount: &MountName, revision: i64, op: Op) -> Result<(), StoreError> {
    let unchanged = Compare {
        key: key(mount).into(),
        range_end: Vec::new().into(),
        result: CompareResult::Equal,
        target: CompareTarget::Mod(revision),
    };
    let command = Command::Txn(TxnRequest { compare: vec![unchanged], success: vec![op], failure: vec![] });
    match timeout(WRITE_TIMEOUT, raft.propose(command)).await.map_err(|_| StoreError::TimedOut)??.response {
        Response::Txn { succeeded: true, .. } => Ok(()),
        _ => Err(StoreError::Conflict),
    }
}
