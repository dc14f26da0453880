//! Forwards proposals, reads and lease requests to the leader.

use std::time::Duration;

use autoradio_machine::{Command, LeaseId, LogIndex, NodeId};
use autoradio_proto::peer::{KeepAliveRequest, LeaseLeftRequest, ProposeReply, ProposeRequest, ReadIndexRequest};
use autoradio_store::{Consensus, ConsensusError, ProposalResult};
use tokio::time::timeout;
use tonic::{Code, Status};

use super::{RaftError, handle::Attempt};
use crate::peer::{Lane, Peers, wire};

/// Extra time for the leader's response to arrive over a LAN. It is added to the leader's own timeout.
const MARGIN: Duration = Duration::from_millis(250);

/// Timeout for asking another node who the leader is.
const LEADER_QUERY_TIMEOUT: Duration = Duration::from_secs(1);

fn millis(remaining: Duration) -> u32 {
    u32::try_from(remaining.as_millis()).unwrap_or(u32::MAX)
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
    remaining: Duration,
) -> Result<Attempt<ProposalResult>, RaftError> {
    let Ok(node) = peers.control_client(leader) else { return Ok(Attempt::Retry) };
    let request = ProposeRequest { command: command.encode().into(), timeout_ms: millis(remaining) };
    let ProposeReply { index, term, revision, result, commit } =
        match timeout(peers.request_timeout(leader, remaining + MARGIN), node.propose(request)).await {
            Ok(Ok(reply)) => reply,
            // Retry only if the proposal was certainly not applied.
            Ok(Err(status)) if wire::not_leader(&status).is_some() || wire::was_never_sent(&status) => {
                return Ok(Attempt::Retry);
            }
            Ok(Err(status)) => return Err(from_status(leader, remaining, &status)),
            Err(_) => return Err(ConsensusError::Timeout(remaining).into()),
        };
    let result = wire::decode_result(&result).map_err(|reason| failed(leader, reason))?;
    let response = result.map_err(ConsensusError::Refused)?;
    // Only log a failure to apply the commit notice, because the leader also announces the commit through replication.
    if !commit.is_empty()
        && let Err(error) = consensus.handle_commit_notice(index, commit).await
    {
        tracing::debug!(%error, index, "cannot apply the leader's commit notice");
    }
    Ok(Attempt::Done(ProposalResult { index, term, revision, response }))
}

/// Asks `leader` for a read index.
pub(super) async fn read_index(
    peers: &Peers,
    leader: NodeId,
    remaining: Duration,
) -> Result<Attempt<LogIndex>, RaftError> {
    let Ok(node) = peers.control_client(leader) else { return Ok(Attempt::Retry) };
    match timeout(
        peers.request_timeout(leader, remaining + MARGIN),
        node.read_index(ReadIndexRequest { timeout_ms: millis(remaining) }),
    )
    .await
    {
        Ok(Ok(reply)) => Ok(Attempt::Done(reply.index)),
        // A read changes nothing, so it is always safe to retry.
        Ok(Err(status)) if matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded) => Ok(Attempt::Retry),
        Ok(Err(status)) => Err(from_status(leader, remaining, &status)),
        Err(_) => Ok(Attempt::Retry),
    }
}

/// Asks `node` who the leader is.
pub(super) async fn query_leader(peers: &Peers, node: NodeId) -> Option<NodeId> {
    let mut client = peers.client_on(node, Lane::Control).ok()?;
    let request = ReadIndexRequest { timeout_ms: millis(peers.request_timeout(node, LEADER_QUERY_TIMEOUT)) };
    match timeout(peers.consensus_timeout(LEADER_QUERY_TIMEOUT + MARGIN), client.read_index(request)).await.ok()? {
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

/// Calls [`keep_alive`] once, for use in a retry loop. Renewing a lease is always safe to retry.
pub(super) async fn keep_alive_once(
    peers: &Peers,
    leader: NodeId,
    lease_id: LeaseId,
    remaining: Duration,
) -> Result<Attempt<i64>, RaftError> {
    let Ok(mut client) = peers.client_on(leader, Lane::Control) else { return Ok(Attempt::Retry) };
    match timeout(remaining, client.keep_alive(KeepAliveRequest { lease_id })).await {
        Ok(Ok(reply)) => Ok(Attempt::Done(reply.into_inner().ttl_s)),
        Ok(Err(status)) if status.code() == Code::Unavailable => Ok(Attempt::Retry),
        Ok(Err(status)) => Err(from_status(leader, remaining, &status)),
        Err(_) => Err(ConsensusError::Timeout(remaining).into()),
    }
}

/// Asks `leader` for a lease's remaining time in milliseconds. `None` if the lease does not exist.
pub(super) async fn lease_left(
    peers: &Peers,
    leader: NodeId,
    lease_id: LeaseId,
    remaining: Duration,
) -> Result<Attempt<Option<u64>>, RaftError> {
    let Ok(mut client) = peers.client_on(leader, Lane::Control) else { return Ok(Attempt::Retry) };
    match timeout(remaining, client.lease_left(LeaseLeftRequest { lease_id })).await {
        Ok(Ok(reply)) => Ok(Attempt::Done(reply.into_inner().left_ms)),
        Ok(Err(status)) if status.code() == Code::Unavailable => Ok(Attempt::Retry),
        Ok(Err(status)) => Err(from_status(leader, remaining, &status)),
        Err(_) => Err(ConsensusError::Timeout(remaining).into()),
    }
}

fn from_status(leader: NodeId, limit: Duration, status: &Status) -> RaftError {
    match status.code() {
        Code::DeadlineExceeded => ConsensusError::Timeout(limit).into(),
        Code::ResourceExhausted => ConsensusError::NoSpace(status.message().to_owned()).into(),
        _ => failed(leader, status.message()),
    }
}
