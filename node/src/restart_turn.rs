//! Makes nodes restart one at a time. A node stores two keys before it exits:
//!
//! - A lock with a lease. Its next process releases the lock once it is ready. Meanwhile, its sources keep their mounts.
//! - Its id in the list of *previous nodes*, without a lease. No other node restarts while one of those is not healthy.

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
/// How long a node stays in that list after it is back. If it fails later, the restart is hardly the cause.
const PROBATION: Duration = Duration::from_secs(60);
const MAJORITY: &str = "a majority is reachable";

fn read(raft: &RaftHandle, key: Bytes) -> Option<KeyValue> {
    let request = RangeRequest { key, ..RangeRequest::default() };
    raft.read(|machine| machine.range(&request)).ok()?.kvs.into_iter().next()
}

/// The previous nodes, and the condition that the list has not changed since.
fn previous(raft: &RaftHandle) -> (Vec<NodeId>, Compare) {
    let stored = read(raft, PREVIOUS_KEY).unwrap_or_default();
    let ids = String::from_utf8_lossy(&stored.value);
    let nodes = ids.split(' ').filter_map(|id| NodeId::from_str_radix(id, 16).ok());
    (nodes.collect(), Compare::unchanged_since(PREVIOUS_KEY, stored.mod_revision))
}

fn put(key: Bytes, value: String, lease: i64) -> Op {
    Op::Put(PutRequest { key, value: value.into(), lease, ..PutRequest::default() })
}

/// Stores the list with or without this node. Nodes that were removed drop out.
fn put_previous(raft: &RaftHandle, mut nodes: Vec<NodeId>, has_own: bool) -> Op {
    let catalog = raft.catalog();
    nodes.retain(|node| *node != raft.node_id() && catalog.members.contains_key(node));
    nodes.extend(has_own.then(|| raft.node_id()));
    if nodes.is_empty() {
        return Op::Delete(DeleteRequest { key: PREVIOUS_KEY, ..DeleteRequest::default() });
    }
    put(PREVIOUS_KEY, Vec::from_iter(nodes.into_iter().map(hex_id)).join(" "), 0)
}

/// What this node must wait for, as far as its own state shows. The text completes "after".
pub(crate) fn awaited(context: &Context) -> Option<String> {
    let (raft, view) = (&context.raft, context.view.now());
    if raft.status().leads_alone() {
        return None;
    }
    let holder = read(raft, LOCK_KEY).map(|lock| String::from_utf8_lossy(&lock.value).into_owned());
    let name = match previous(raft).0.into_iter().find(|node| must_wait_for(&view, *node)) {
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
    let (nodes, same_nodes) = previous(raft);
    let same_lock = Compare::unchanged_since(LOCK_KEY, read(raft, LOCK_KEY).map_or(0, |lock| lock.mod_revision));
    let compare = vec![same_lock, same_nodes];
    if let Some(awaited) = awaited(context).filter(|_| !is_forced) {
        return Ok(Some(awaited));
    }
    // If another node wins the race, the unused lease simply expires.
    let lease = match raft.propose(Command::NodeLease { ttl_s: TTL_S }).await?.response {
        Response::Lease { id, .. } => id,
        _ => return Ok(Some("the cluster grants a lease".into())),
    };
    let success = vec![put(LOCK_KEY, context.config.name.clone(), lease), put_previous(raft, nodes, true)];
    raft.propose(Command::Txn(TxnRequest { compare, success, failure: vec![] })).await?;
    let is_taken = read(raft, LOCK_KEY).is_some_and(|lock| lock.lease == lease);
    Ok((!is_taken).then(|| awaited(context).unwrap_or_else(|| "another node's restart".into())))
}

/// Removes the keys of this node's last restart. Call this after the node has caught up.
pub(crate) async fn release(context: &Context) {
    let raft = &context.raft;
    if let Some(lock) = read(raft, LOCK_KEY).filter(|lock| lock.value == context.config.name) {
        sleep(SETTLING).await;
        if let Err(error) = raft.propose(Command::LeaseRevoke { id: lock.lease }).await {
            tracing::info!(%error, "cannot release the restart lock; it will expire");
        }
    }
    let mut views = context.view.watch();
    while previous(raft).0.contains(&raft.node_id()) && views.until(|view| is_back(view, view.me)).await.is_ok() {
        if timeout(PROBATION, views.until(|view| !is_back(view, view.me))).await.is_ok() {
            continue;
        }
        let (nodes, same_nodes) = previous(raft);
        let success = vec![put_previous(raft, nodes, false)];
        if let Err(error) =
            raft.propose(Command::Txn(TxnRequest { compare: vec![same_nodes], success, failure: vec![] })).await
        {
            tracing::info!(%error, "cannot end this node's probation after its restart; retrying");
        }
    }
}
