//! Makes nodes restart one at a time. A node stores two keys before it exits:
//!
//! - A lock with a lease. Its next process releases the lock once it is ready. Meanwhile, its sources keep their mounts.
//! - Its id as the *previous node*, without a lease. No other node restarts until that node is healthy.

use std::time::Duration;

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_machine::{
    Command, Compare, DeleteRequest, KeyValue, NodeId, Op, PutRequest, RangeRequest, Response, TxnRequest, hex_id,
};
use autoradio_placement::{
    label::node_label,
    nodes::restart::{is_back, must_wait_for},
};
use autoradio_runtime::watched::WatchReceiverExt;
use bytes::Bytes;
use tokio::time::{sleep, timeout};

use crate::context::Context;

/// The lock's key. Its value is the name of the holder.
const LOCK_KEY: Bytes = Bytes::from_static(autoradio_placement::failover::takeover::RESTART_KEY);
const PREVIOUS_KEY: Bytes = Bytes::from_static(b"autoradio/jobs/previous-restart");
/// Lifetime of the lock's lease.
const TTL_S: i64 = 120;
/// Timeout for one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay between becoming ready and releasing the lock. It lets this node's sources reclaim their mounts.
const SETTLING: Duration = Duration::from_secs(2);
/// How long a node stays the previous one after it is back. If it fails later, the restart is hardly the cause.
const PROBATION: Duration = Duration::from_secs(60);
const MAJORITY: &str = "a majority is reachable";

fn read(raft: &RaftHandle, key: Bytes) -> Option<KeyValue> {
    let request = RangeRequest { key, ..RangeRequest::default() };
    raft.read(|machine| machine.range(&request)).ok()?.kvs.into_iter().next()
}

fn node_in(previous: &KeyValue) -> Option<NodeId> {
    NodeId::from_str_radix(str::from_utf8(&previous.value).ok()?, 16).ok()
}

/// What this node must wait for, as far as its own state shows. The text completes "after".
pub(crate) fn awaited(context: &Context) -> Option<String> {
    let (raft, view) = (&context.raft, context.view.now());
    if raft.status().leads_alone() {
        return None;
    }
    let holder = read(raft, LOCK_KEY).map(|lock| String::from_utf8_lossy(&lock.value).into_owned());
    let previous = read(raft, PREVIOUS_KEY).as_ref().and_then(node_in);
    let name = match previous.filter(|node| must_wait_for(&view, *node)) {
        Some(node) => Some(node_label(&view, node)),
        None => holder.filter(|name| *name != context.config.name),
    };
    name.map(|name| format!("{name} is healthy again")).or_else(|| (!view.quorum).then(|| MAJORITY.into()))
}

/// Stores the keys if it is this node's turn, and otherwise returns what it must wait for. With `is_forced`, or without
/// other members, it always succeeds.
pub(crate) async fn take(context: &Context, is_forced: bool) -> Result<(), String> {
    let attempt = timeout(context.peers.consensus_timeout(ATTEMPT_TIMEOUT), try_take(context, is_forced)).await;
    let awaited = match attempt {
        Ok(Ok(awaited)) => awaited,
        Ok(Err(RaftError::NoLeader)) | Err(_) => Some(MAJORITY.into()),
        Ok(Err(error)) => Some(format!("the cluster accepts changes ({error})")),
    };
    match awaited {
        Some(awaited) if is_forced || context.raft.catalog().members.len() <= 1 => {
            tracing::warn!("restarting now, instead of after {awaited}");
            Ok(())
        }
        Some(awaited) => Err(awaited),
        None => Ok(()),
    }
}

async fn try_take(context: &Context, is_forced: bool) -> Result<Option<String>, RaftError> {
    let raft = &context.raft;
    raft.barrier().await?;
    // Read the revisions before the decision, so that the transaction fails if its inputs have changed.
    let unchanged = |key: Bytes| Compare::unchanged_since(key.clone(), read(raft, key).map_or(0, |it| it.mod_revision));
    let compare = vec![unchanged(LOCK_KEY), unchanged(PREVIOUS_KEY)];
    if let Some(awaited) = awaited(context).filter(|_| !is_forced) {
        return Ok(Some(awaited));
    }
    // If another node wins the race, the unused lease simply expires.
    let lease = match raft.propose(Command::NodeLease { ttl_s: TTL_S }).await?.response {
        Response::Lease { id, .. } => id,
        _ => return Ok(Some("the cluster grants a lease".into())),
    };
    let put =
        |key, value: String, lease| Op::Put(PutRequest { key, value: value.into(), lease, ..PutRequest::default() });
    let success = vec![put(LOCK_KEY, context.config.name.clone(), lease), put(PREVIOUS_KEY, hex_id(raft.node_id()), 0)];
    raft.propose(Command::Txn(TxnRequest { compare, success, failure: vec![] })).await?;
    let is_taken = read(raft, LOCK_KEY).is_some_and(|lock| lock.lease == lease);
    Ok((!is_taken).then(|| awaited(context).unwrap_or_else(|| "another node's restart".into())))
}

/// Removes the keys of this node's last restart. Call this after the node has caught up.
pub(crate) async fn release(context: &Context) {
    let raft = &context.raft;
    let previous = read(raft, PREVIOUS_KEY).filter(|previous| node_in(previous) == Some(raft.node_id()));
    if let Some(lock) = read(raft, LOCK_KEY).filter(|lock| lock.value == context.config.name) {
        sleep(SETTLING).await;
        if let Err(error) = raft.propose(Command::LeaseRevoke { id: lock.lease }).await {
            tracing::info!(%error, "cannot release the restart lock; it will expire");
        }
    }
    let Some(previous) = previous else { return };
    let delete = Command::Txn(TxnRequest {
        compare: vec![Compare::unchanged_since(PREVIOUS_KEY, previous.mod_revision)],
        success: vec![Op::Delete(DeleteRequest { key: PREVIOUS_KEY, ..DeleteRequest::default() })],
        failure: vec![],
    });
    let mut views = context.view.watch();
    while views.until(|view| is_back(view, view.me)).await.is_ok() {
        let relapse = timeout(PROBATION, views.until(|view| !is_back(view, view.me))).await;
        if relapse.is_err() && raft.propose(delete.clone()).await.is_ok() {
            return;
        }
    }
}
