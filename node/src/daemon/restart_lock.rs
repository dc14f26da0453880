//! A cluster-wide lock that makes nodes restart one at a time. A node takes a leased key, and its next process releases
//! the key once it is ready.

use std::time::Duration;

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_machine::{
    Command, Compare, CompareResult, CompareTarget, KeyValue, Op, PutRequest, RangeRequest, Response, TxnRequest,
};
use autoradio_runtime::backoff::jittered;
use bytes::Bytes;
use tokio::time::{Instant, sleep, timeout};

/// The lock's key. Its value is the name of the holder.
const KEY: Bytes = Bytes::from_static(autoradio_placement::failover::takeover::RESTART_KEY);
/// Lifetime of the lock's lease. It limits how long a node that never comes back can block other restarts.
const TTL_S: i64 = 120;
/// How long to wait for the restart lock. Up to fifty nodes may hold it in turn, for a few seconds each.
const LOCK_TIMEOUT: Duration = Duration::from_secs(600);
/// How long to wait for a majority, without which the lock cannot be taken. This is longer than an election, and longer
/// than a restart of the other voter in a two-voter cluster.
const MAJORITY_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay between attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// Delay between becoming ready and releasing the lock. It lets this node's sources reclaim their mounts, and lets the
/// other nodes see that this node is back.
const SETTLING: Duration = Duration::from_secs(2);

/// Returns when this node holds the restart lock or has given up. Calls `waiting` at least every few seconds with a
/// description of what the node is waiting for.
pub(crate) async fn acquire(raft: &RaftHandle, name: &str, mut waiting: impl FnMut(&str)) {
    let (began, mut answered) = (Instant::now(), Instant::now());
    while began.elapsed() < LOCK_TIMEOUT {
        match timeout(ATTEMPT_TIMEOUT, try_acquire(raft, name)).await {
            Ok(Ok(Some(holder))) if holder.value == name => return,
            Ok(Ok(holder)) => {
                answered = Instant::now();
                waiting(
                    &holder.map_or("another node".into(), |holder| String::from_utf8_lossy(&holder.value).into_owned()),
                );
            }
            Ok(Err(error)) if error.refusal().is_some() => {
                return tracing::warn!(%error, "restarting without the restart lock");
            }
            _ if answered.elapsed() >= MAJORITY_TIMEOUT => {
                return tracing::warn!("restarting without the restart lock: cannot reach a majority of the cluster");
            }
            _ => waiting("a majority"),
        }
        sleep(jittered(RETRY_INTERVAL)).await;
    }
    tracing::warn!("restarting without the restart lock, which could not be acquired within {LOCK_TIMEOUT:?}");
}

/// Takes the lock if it is free. Returns the current holder.
async fn try_acquire(raft: &RaftHandle, name: &str) -> Result<Option<KeyValue>, RaftError> {
    raft.barrier().await?;
    if holder(raft).is_none()
        && let Response::Lease { id, .. } = raft.propose(Command::NodeLease { ttl_s: TTL_S }).await?.response
    {
        let free =
            Compare { key: KEY, range_end: Bytes::new(), result: CompareResult::Equal, target: CompareTarget::Mod(0) };
        let put = PutRequest { key: KEY, value: name.to_owned().into(), lease: id, ..PutRequest::default() };
        // If another node wins the race, the unused lease simply expires.
        raft.propose(Command::Txn(TxnRequest { compare: vec![free], success: vec![Op::Put(put)], failure: vec![] }))
            .await?;
    }
    Ok(holder(raft))
}

fn holder(raft: &RaftHandle) -> Option<KeyValue> {
    let request = RangeRequest { key: KEY, ..RangeRequest::default() };
    raft.read(|machine| machine.range(&request)).ok()?.kvs.into_iter().next()
}

/// Releases the lock if this node holds it. Call this after the node has caught up.
pub(super) async fn release(raft: &RaftHandle, name: &str) {
    let Some(turn) = holder(raft).filter(|turn| turn.value == name) else { return };
    sleep(SETTLING).await;
    if let Err(error) = raft.propose(Command::LeaseRevoke { id: turn.lease }).await {
        tracing::info!(%error, "cannot release the restart lock; it will expire");
    }
}
