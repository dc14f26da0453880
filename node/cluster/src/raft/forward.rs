//! Forwards proposals, reads and lease requests to the leader.

use std::time::Duration;

use autoradio_machine::{Command, LeaseId, LogIndex, NodeId};
use autoradio_proto::peer::{KeepAliveRequest, LeaseLeftRequest, ProposeReply, ProposeRequest, ReadIndexRequest};
use autoradio_store::{Consensus, ConsensusError, Proposed};
use tokio::time::timeout;
use tonic::{Code, Status};

use super::{RaftError, handle::Attempt};
use crate::peer::{Lane, Peers, wire};

/// Time allowed on a LAN for the response to arrive, on top of the leader's own timeout.
const MARGIN: Duration = Duration::from_millis(250);

/// Timeout for asking another node who the leader is.
const HEARSAY_LIMIT: Duration = Duration::from_secs(1);

fn millis(left: Duration) -> u32 {
    u32::try_from(left.as_millis()).unwrap_or(u32::MAX)
}

fn failed(leader: NodeId, reason: impl Into<String>) -> RaftError {
    RaftError::Forward { leader, reason: reason.into() }
}

/// Forwards a proposal to `leader`, and passes the returned commit notice to the local Raft.
pub(super) async fn propose(
    peers: &Peers,
    consensus: &Consensus,
    leader: NodeId,
    command: &Command,
    left: Duration,
) -> Result<Attempt<Proposed>, RaftError> {
    let Ok(node) = peers.urgent(leader) else { return Ok(Attempt::Again) };
    let request = ProposeRequest { command: command.encode().into(), timeout_ms: millis(left) };
    let ProposeReply { index, term, revision, result, commit } =
        match timeout(peers.request_timeout(leader, left + MARGIN), node.propose(request)).await {
            Ok(Ok(reply)) => reply,
            // Retry only if the proposal was certainly not applied.
            Ok(Err(status)) if wire::not_leader(&status).is_some() || wire::was_never_sent(&status) => {
                return Ok(Attempt::Again);
            }
            Ok(Err(status)) => return Err(from_status(leader, left, &status)),
            Err(_) => return Err(ConsensusError::Timeout(left).into()),
        };
    let result = wire::decode_result(&result).map_err(|reason| failed(leader, reason))?;
    let response = result.map_err(ConsensusError::Refused)?;
    // A failure here is harmless, because the leader also announces the commit through replication.
    if !commit.is_empty()
        && let Err(error) = consensus.take_commit_notice(index, commit).await
    {
        tracing::debug!(%error, index, "cannot apply the leader's commit notice");
    }
    Ok(Attempt::Done(Proposed { index, term, revision, response }))
}

/// Asks `leader` for a read index.
pub(super) async fn read_index(peers: &Peers, leader: NodeId, left: Duration) -> Result<Attempt<LogIndex>, RaftError> {
    let Ok(node) = peers.urgent(leader) else { return Ok(Attempt::Again) };
    match timeout(
        peers.request_timeout(leader, left + MARGIN),
        node.read_index(ReadIndexRequest { timeout_ms: millis(left) }),
    )
    .await
    {
        Ok(Ok(reply)) => Ok(Attempt::Done(reply.index)),
        // A read changes nothing, so it is always safe to retry.
        Ok(Err(status)) if matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded) => Ok(Attempt::Again),
        Ok(Err(status)) => Err(from_status(leader, left, &status)),
        Err(_) => Ok(Attempt::Again),
    }
}

/// Asks `node` who the leader is.
pub(super) async fn who_leads(peers: &Peers, node: NodeId) -> Option<NodeId> {
    let mut client = peers.client_on(node, Lane::Control).ok()?;
    let request = ReadIndexRequest { timeout_ms: millis(peers.request_timeout(node, HEARSAY_LIMIT)) };
    match timeout(peers.consensus_timeout(HEARSAY_LIMIT + MARGIN), client.read_index(request)).await.ok()? {
        Ok(_) => Some(node),
        Err(status) => wire::not_leader(&status)?,
    }
}

/// Renews a lease at `leader`. Returns its TTL in seconds, or 0 if the lease does not exist.
pub(super) async fn keep_alive(
    peers: &Peers,
    leader: NodeId,
    lease_id: LeaseId,
    limit: Duration,
) -> Result<i64, RaftError> {
    let mut client = peers.client_on(leader, Lane::Control).map_err(|error| failed(leader, error.to_string()))?;
    match timeout(limit, client.keep_alive(KeepAliveRequest { lease_id })).await {
        Ok(Ok(reply)) => Ok(reply.into_inner().ttl_s),
        Ok(Err(status)) => Err(from_status(leader, limit, &status)),
        Err(_) => Err(ConsensusError::Timeout(limit).into()),
    }
}

/// [`keep_alive`] as one attempt in a retry loop. Renewing a lease is always safe to retry.
pub(super) async fn keep_alive_once(
    peers: &Peers,
    leader: NodeId,
    lease_id: LeaseId,
    left: Duration,
) -> Result<Attempt<i64>, RaftError> {
    let Ok(mut client) = peers.client_on(leader, Lane::Control) else { return Ok(Attempt::Again) };
    match timeout(left, client.keep_alive(KeepAliveRequest { lease_id })).await {
        Ok(Ok(reply)) => Ok(Attempt::Done(reply.into_inner().ttl_s)),
        Ok(Err(status)) if status.code() == Code::Unavailable => Ok(Attempt::Again),
        Ok(Err(status)) => Err(from_status(leader, left, &status)),
        Err(_) => Err(ConsensusError::Timeout(left).into()),
    }
}

/// Asks `leader` for a lease's remaining time in milliseconds. `None` if the lease does not exist.
pub(super) async fn lease_left(
    peers: &Peers,
    leader: NodeId,
    lease_id: LeaseId,
    left: Duration,
) -> Result<Attempt<Option<u64>>, RaftError> {
    let Ok(mut client) = peers.client_on(leader, Lane::Control) else { return Ok(Attempt::Again) };
    match timeout(left, client.lease_left(LeaseLeftRequest { lease_id })).await {
        Ok(Ok(reply)) => Ok(Attempt::Done(reply.into_inner().left_ms)),
        Ok(Err(status)) if status.code() == Code::Unavailable => Ok(Attempt::Again),
        Ok(Err(status)) => Err(from_status(leader, left, &status)),
        Err(_) => Err(ConsensusError::Timeout(left).into()),
    }
}

fn from_status(leader: NodeId, limit: Duration, status: &Status) -> RaftError {
    match status.code() {
        Code::DeadlineExceeded => ConsensusError::Timeout(limit).into(),
        Code::ResourceExhausted => ConsensusError::NoSpace(status.message().to_owned()).into(),
        _ => failed(leader, status.message()),
    }
}

//~ HEARSAY_LIMIT>LEADER_QUERY_TIMEOUT who_leads>query_leader left>remaining
