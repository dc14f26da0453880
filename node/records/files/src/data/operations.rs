//! Long operations that the HTTP API requests: a backup, the copy of restored audio, and the removal of a node.
//!
//! The request and its progress are one key among the jobs. Any node can therefore start and show an operation that
//! another node runs, and a node that restarts resumes its own.

use std::time::Duration;

use autoradio_cluster::{
    caller::Requester,
    raft::{RaftError, RaftHandle},
};
use autoradio_machine::{
    Command, Compare, DeleteRequest, NodeId, Op, PutRequest, RangeRequest, Revision, TxnRequest, hex_id,
};
use autoradio_proto::keep;
use autoradio_runtime::watched::WatchExt;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::Progress;

const PREFIX: &str = "autoradio/jobs/operations/";
/// Each report is a write, so reports are much rarer than radioctl's.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// The kinds of operation. Each has its own key.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    Backup,
    /// Copies the audio that the cluster lacks from the nightly backup.
    Restore,
    Removal(NodeId),
}

impl Kind {
    fn key(self) -> Bytes {
        match self {
            Self::Backup => format!("{PREFIX}backup").into(),
            Self::Restore => format!("{PREFIX}restore").into(),
            Self::Removal(node) => format!("{PREFIX}removal/{}", hex_id(node)).into(),
        }
    }
}

/// A requested operation, and how far it has come.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Operation {
    /// The node that does the work.
    pub node: NodeId,
    /// The requester, as the audit log names them.
    pub requested_by: String,
    /// The time of the request, in milliseconds since 1970. It tells an operation from the one that replaces it.
    pub requested_ms: u64,
    /// Whether a removal may give up data that has no other copy.
    pub discard_data: bool,
    /// The current step; empty until the node has begun.
    pub step: String,
    /// The finished part of the step.
    pub done: u64,
    /// The size of the step; 0 if it is unknown.
    pub total: u64,
    /// Whether the operation has succeeded or failed.
    pub has_ended: bool,
    /// Why the operation failed.
    pub error: Option<String>,
}

impl Operation {
    pub fn is_waiting_for(&self, node: NodeId) -> bool {
        self.node == node && !self.has_ended
    }

    fn put(&self, kind: Kind) -> PutRequest {
        let value = serde_json::to_vec(self).expect("plain data always serializes").into();
        PutRequest { key: kind.key(), value, ..PutRequest::default() }
    }
}

/// An operation, with the revision of its last change.
pub type Stored = (Operation, Revision);

pub fn read(raft: &RaftHandle, kind: Kind) -> Option<Stored> {
    let request = RangeRequest { key: kind.key(), ..RangeRequest::default() };
    let pair = raft.read(|machine| machine.range(&request)).ok()?.kvs.pop()?;
    Some((serde_json::from_slice(&pair.value).ok()?, pair.mod_revision))
}

/// The stored removals, including those of nodes that are no longer members.
pub fn removals(raft: &RaftHandle) -> Vec<Stored> {
    let (key, range_end) = (format!("{PREFIX}removal/").into(), format!("{PREFIX}removal0").into());
    let request = RangeRequest { key, range_end, ..RangeRequest::default() };
    let pairs = raft.read(|machine| machine.range(&request)).into_iter().flat_map(|found| found.kvs);
    pairs.filter_map(|pair| Some((serde_json::from_slice(&pair.value).ok()?, pair.mod_revision))).collect()
}

/// Stores a request for `node`, in place of an earlier one of the same kind.
pub async fn request(
    raft: &RaftHandle,
    caller: &Requester,
    kind: Kind,
    node: NodeId,
    discard_data: bool,
) -> Result<(), RaftError> {
    let who = raft.identify(caller).await.map_err(|refusal| RaftError::Consensus(refusal.into()))?;
    let (requested_by, requested_ms) = (who.name().to_owned(), raft.clock().now_ms());
    let operation = Operation { node, requested_by, requested_ms, discard_data, ..Operation::default() };
    raft.propose_as(caller, Command::Put(operation.put(kind))).await.map(drop)
}

/// Writes unless the key has changed since `revision`. After a failure, the next poll finds the old state and retries.
async fn write_if_unchanged(raft: &RaftHandle, kind: Kind, revision: Revision, write: Op) {
    let txn = TxnRequest {
        compare: vec![Compare::unchanged_since(kind.key(), revision)],
        success: vec![write],
        failure: vec![],
    };
    if let Err(error) = raft.propose(Command::Txn(txn)).await {
        tracing::info!(%error, ?kind, "cannot store the state of an operation");
    }
}

pub async fn forget(raft: &RaftHandle, kind: Kind, revision: Revision) {
    let delete = DeleteRequest { key: kind.key(), ..DeleteRequest::default() };
    write_if_unchanged(raft, kind, revision, Op::Delete(delete)).await;
}

/// Deletes the removal of a node that is back in service, so that a later drain does not resume it.
pub async fn cancel_removal(raft: &RaftHandle, node: NodeId) -> Result<(), RaftError> {
    let kind = Kind::Removal(node);
    if read(raft, kind).is_none() {
        return Ok(());
    }
    let delete = Command::Delete(DeleteRequest { key: kind.key(), ..DeleteRequest::default() });
    raft.propose(delete).await.map(drop)
}

/// Changes the stored form of `operation`. Does nothing if it was deleted or replaced.
async fn update(raft: &RaftHandle, kind: Kind, operation: &Operation, change: impl FnOnce(Operation) -> Operation) {
    let is_same = |(it, _): &Stored| (it.node, it.requested_ms) == (operation.node, operation.requested_ms);
    let Some((stored, revision)) = read(raft, kind).filter(is_same) else { return };
    let changed = change(stored.clone());
    if changed != stored {
        write_if_unchanged(raft, kind, revision, Op::Put(changed.put(kind))).await;
    }
}

/// Runs `work`, and stores its progress meanwhile.
pub async fn with_reports<T>(
    raft: &RaftHandle,
    kind: Kind,
    operation: &Operation,
    progress: &Progress,
    work: impl Future<Output = T>,
) -> T {
    let report = async {
        loop {
            tokio::time::sleep(REPORT_INTERVAL).await;
            let keep::Progress { step, done, total, .. } = progress.0.value();
            update(raft, kind, operation, |stored| Operation { step, done, total, ..stored }).await;
        }
    };
    tokio::select! {
        result = work => result,
        never = report => never,
    }
}

/// Stores the outcome.
pub async fn end(raft: &RaftHandle, kind: Kind, operation: &Operation, error: Option<String>) {
    // A progress report may still be in flight, and would make the comparison fail.
    if let Err(error) = raft.barrier().await {
        tracing::info!(%error, ?kind, "cannot store the outcome of an operation; it will run again");
        return;
    }
    update(raft, kind, operation, |stored| Operation { has_ended: true, error, ..stored }).await;
}
