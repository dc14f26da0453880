//! Runs one batched read or write round in openraft, with a timeout, and converts openraft's errors.

use std::time::Duration;

use autoradio_machine::{LogIndex, NodeId};
use bytes::Bytes;
use openraft::{
    Raft,
    error::{CheckIsLeaderError, ClientWriteError, RaftError},
};

use crate::{
    ConsensusError,
    last_proposal::LastProposal,
    network,
    proposals::LogPosition,
    types::{LogId, Outcome, Payload, Peer, Reply, TypeConfig},
};

/// The timeout of one read-index round or one batched write.
const ROUND_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait for the outcome of an entry that a new leader overwrote. The outcome is known once that leader
/// commits an entry.
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(2);

/// Wraps an error as [`ConsensusError::Stopped`].
pub(crate) fn stopped(error: impl std::fmt::Display) -> ConsensusError {
    ConsensusError::Stopped(error.to_string())
}

/// Awaits `future`, or fails with [`ConsensusError::Timeout`].
pub(crate) async fn with_timeout<T>(limit: Duration, future: impl Future<Output = T>) -> Result<T, ConsensusError> {
    tokio::time::timeout(limit, future).await.map_err(|_| ConsensusError::Timeout(limit))
}

/// Confirms leadership with a majority, and returns the commit index as of the start of the call.
pub(crate) async fn read_round(raft: Raft<TypeConfig>) -> Result<LogIndex, ConsensusError> {
    match with_timeout(ROUND_TIMEOUT, raft.get_read_log_id()).await? {
        Ok((read, applied)) => Ok(read.max(applied).map_or(0, |id| id.index)),
        Err(RaftError::APIError(CheckIsLeaderError::ForwardToLeader(forward))) => {
            Err(ConsensusError::NotLeader { leader: forward.leader_id })
        }
        Err(RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(_))) => Err(ConsensusError::NoQuorum),
        Err(RaftError::Fatal(fatal)) => Err(stopped(fatal)),
    }
}

/// Writes commands as one entry, and returns their outcomes in order.
pub(crate) async fn write_round(
    raft: Raft<TypeConfig>,
    last_proposal: LastProposal,
    commands: Vec<Bytes>,
) -> Result<(LogPosition, Vec<Outcome>), ConsensusError> {
    let (count, before) = (commands.len(), last_proposal.entry());
    let written = with_timeout(ROUND_TIMEOUT, raft.client_write(Payload(commands))).await?.map_err(write_error);
    let written = match (written, last_proposal.entry()) {
        // The entry was written and then overwritten by a new leader. Callers retry on `NotLeader`, so return that only
        // if the entry is definitely lost.
        (Err(error @ ConsensusError::NotLeader { .. }), Some(entry)) if Some(entry) != before => {
            let is_lost = with_timeout(OUTCOME_TIMEOUT, last_proposal.is_lost(entry)).await?;
            return Err(if is_lost { error } else { ConsensusError::Timeout(OUTCOME_TIMEOUT) });
        }
        (written, _) => written?,
    };
    let Reply(outcomes) = written.data;
    if outcomes.len() != count {
        return Err(stopped(format!("{count} commands produced {} results", outcomes.len())));
    }
    let LogId { leader_id, index } = written.log_id;
    Ok((LogPosition { index, term: leader_id.term }, outcomes))
}

/// Decodes an RPC payload from another node.
pub(crate) fn decode_payload<T: serde::de::DeserializeOwned>(payload: &[u8]) -> Result<T, ConsensusError> {
    network::decode(payload).map_err(stopped)
}

/// Converts openraft's write error.
pub(crate) fn write_error(error: RaftError<NodeId, ClientWriteError<NodeId, Peer>>) -> ConsensusError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
            ConsensusError::NotLeader { leader: forward.leader_id }
        }
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => {
            ConsensusError::Membership(error.to_string())
        }
        RaftError::Fatal(fatal) => stopped(fatal),
    }
}
