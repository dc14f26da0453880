//! Lets one run at a time write to a place. A second one would delete the audio that the first has just saved.

use std::time::Duration;

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_files::{DataError, data::Progress};
use autoradio_machine::{Command, Compare, LeaseId, Op, PutRequest, RangeRequest, Response, TxnRequest};
use bytes::Bytes;
use tokio::time::{Instant, sleep};

use crate::manifest::digest;

/// A run that was interrupted holds its place for this long.
const TTL_S: i64 = 10;
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The first run of a large library can take hours.
const WAIT_TIMEOUT: Duration = Duration::from_secs(12 * 3_600);

fn is_free(raft: &RaftHandle, key: &Bytes) -> bool {
    let request = RangeRequest { key: key.clone(), ..RangeRequest::default() };
    raft.read(|machine| machine.range(&request)).is_ok_and(|found| found.kvs.is_empty())
}

/// Returns `None` if another run has the place.
async fn try_lock(raft: &RaftHandle, key: &Bytes) -> Result<Option<LeaseId>, RaftError> {
    raft.barrier().await?;
    if !is_free(raft, key) {
        return Ok(None);
    }
    let Response::Lease { id, .. } = raft.propose(Command::NodeLease { ttl_s: TTL_S }).await?.response else {
        return Ok(None);
    };
    let success = vec![Op::Put(PutRequest { key: key.clone(), lease: id, ..PutRequest::default() })];
    let claim = TxnRequest { compare: vec![Compare::unchanged_since(key.clone(), 0)], success, failure: Vec::new() };
    let response = raft.propose(Command::Txn(claim)).await?.response;
    Ok(matches!(response, Response::Txn { succeeded: true, .. }).then_some(id))
}

/// Keeps the place, or takes it once the node has a majority again. Completes if another run has it by then.
async fn hold(raft: &RaftHandle, key: &Bytes, lease: &mut Option<LeaseId>) {
    loop {
        sleep(RENEWAL_INTERVAL).await;
        if let Some(id) = *lease
            && !raft.renew_lease_via_leader(id).await.is_ok_and(|ttl_s| ttl_s <= 0)
        {
            continue;
        }
        match try_lock(raft, key).await {
            Ok(None) => return,
            locked => *lease = locked.ok().flatten(),
        }
    }
}

/// Waits for the other runs to a place, and then performs `run`. A node without a majority starts at once, because its
/// run deletes nothing.
pub(crate) async fn exclusively<T>(
    raft: &RaftHandle,
    location: &str,
    progress: &Progress,
    run: impl Future<Output = Result<T, DataError>>,
) -> Result<T, DataError> {
    let key =
        Bytes::from(format!("autoradio/jobs/backup/running/{}", digest(location.trim_end_matches('/').as_bytes())));
    let taken = || DataError::Blocked(format!("another backup is writing to {location}; try again when it has ended"));
    let deadline = Instant::now() + WAIT_TIMEOUT;
    let mut lease = loop {
        match try_lock(raft, &key).await {
            Ok(None) if Instant::now() >= deadline => return Err(taken()),
            Ok(None) => progress.begin("waiting for another backup to this place".into()),
            locked => break locked.ok().flatten(),
        }
        sleep(POLL_INTERVAL).await;
    };
    let result = tokio::select! {
        result = run => result,
        () = hold(raft, &key, &mut lease) => return Err(taken()),
    };
    if let Some(id) = lease
        && let Err(error) = raft.propose(Command::LeaseRevoke { id }).await
    {
        tracing::debug!(%error, "the place of the backup becomes free when its lease expires");
    }
    result
}
