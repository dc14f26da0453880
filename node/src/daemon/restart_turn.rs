//! Nodes restart one after the other: each takes a key on a lease, and its next process gives that back when it is ready.

use std::time::Duration;

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_machine::{
    Command, Compare, CompareResult, CompareTarget, KeyValue, Op, PutRequest, RangeRequest, Response, TxnRequest,
};
use autoradio_runtime::backoff::jittered;
use bytes::Bytes;
use tokio::time::{Instant, sleep, timeout};

/// Its value is the name of the node whose turn it is.
const KEY: Bytes = Bytes::from_static(autoradio_placement::takeover::RESTART_KEY);
/// How long a node that does not come back holds up the others.
const TTL_S: i64 = 120;
/// How long a turn is waited for: fifty nodes take a few seconds each.
const TURN_LIMIT: Duration = Duration::from_secs(600);
/// Without a majority nobody gives turns: longer than an election, and than the restart of the other one of two voters.
const MAJORITY_LIMIT: Duration = Duration::from_secs(20);
/// How long one try may take.
const TRY_LIMIT: Duration = Duration::from_secs(5);
/// Between two tries.
const TRY_EVERY: Duration = Duration::from_millis(500);
/// After a node is ready: its sources have their claims by then, and the others have heard of it.
const SETTLING: Duration = Duration::from_secs(2);

/// Returns when it is this node's turn, or when there is no use in waiting. `waiting` is told for whom, every few seconds at least.
pub(crate) async fn take(raft: &RaftHandle, name: &str, mut waiting: impl FnMut(&str)) {
    let (began, mut answered) = (Instant::now(), Instant::now());
    while began.elapsed() < TURN_LIMIT {
        match timeout(TRY_LIMIT, ask(raft, name)).await {
            Ok(Ok(Some(holder))) if holder.value == name => return,
            Ok(Ok(holder)) => {
                answered = Instant::now();
                waiting(
                    &holder.map_or("another node".into(), |holder| String::from_utf8_lossy(&holder.value).into_owned()),
                );
            }
            Ok(Err(error)) if error.refusal().is_some() => return tracing::warn!(%error, "restarting without a turn"),
            _ if answered.elapsed() >= MAJORITY_LIMIT => {
                return tracing::warn!("restarting without a turn: no majority answers");
            }
            _ => waiting("a majority"),
        }
        sleep(jittered(TRY_EVERY)).await;
    }
    tracing::warn!("restarting without a turn: none came within {TURN_LIMIT:?}");
}

/// Takes the turn if it is nobody's; whose it is then.
async fn ask(raft: &RaftHandle, name: &str) -> Result<Option<KeyValue>, RaftError> {
    raft.barrier().await?;
    if holder(raft).is_none()
        && let Response::Lease { id, .. } = raft.propose(Command::NodeLease { ttl_s: TTL_S }).await?.response
    {
        let free =
            Compare { key: KEY, range_end: Bytes::new(), result: CompareResult::Equal, target: CompareTarget::Mod(0) };
        let put = PutRequest { key: KEY, value: name.to_owned().into(), lease: id, ..PutRequest::default() };
        // Where another was faster, the lease runs out with nothing on it.
        raft.propose(Command::Txn(TxnRequest { compare: vec![free], success: vec![Op::Put(put)], failure: vec![] }))
            .await?;
    }
    Ok(holder(raft))
}

fn holder(raft: &RaftHandle) -> Option<KeyValue> {
    let request = RangeRequest { key: KEY, ..RangeRequest::default() };
    raft.read(|machine| machine.range(&request)).ok()?.kvs.into_iter().next()
}

/// Ends the turn of this node, which has caught up, if it has one.
pub(super) async fn give_back(raft: &RaftHandle, name: &str) {
    let Some(turn) = holder(raft).filter(|turn| turn.value == name) else { return };
    sleep(SETTLING).await;
    if let Err(error) = raft.propose(Command::LeaseRevoke { id: turn.lease }).await {
        tracing::info!(%error, "this node's turn to restart is left to run out");
    }
}
