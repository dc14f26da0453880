//! What openraft is asked in one round, which many share, within a limit; and what it says to it in our words.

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
    proposals::Place,
    types::{LogId, Outcome, Payload, Peer, Reply, TypeConfig},
};

/// How long a round of heartbeats may take that readers share, or an entry that proposals share.
const ROUND_LIMIT: Duration = Duration::from_secs(5);
/// How long it is waited for what became of an entry that another leader's replaced: until that one has committed something.
const FATE_LIMIT: Duration = Duration::from_secs(2);

/// The consensus is over, for this reason.
pub(crate) fn stopped(error: impl std::fmt::Display) -> ConsensusError {
    ConsensusError::Stopped(error.to_string())
}

/// What comes of it within the limit.
pub(crate) async fn within<T>(limit: Duration, future: impl Future<Output = T>) -> Result<T, ConsensusError> {
    tokio::time::timeout(limit, future).await.map_err(|_| ConsensusError::Timeout(limit))
}

/// The last entry that was committed when this was asked, once a majority has said that this node leads.
pub(crate) async fn read_round(raft: Raft<TypeConfig>) -> Result<LogIndex, ConsensusError> {
    match within(ROUND_LIMIT, raft.get_read_log_id()).await? {
        Ok((read, applied)) => Ok(read.max(applied).map_or(0, |id| id.index)),
        Err(RaftError::APIError(CheckIsLeaderError::ForwardToLeader(forward))) => {
            Err(ConsensusError::NotLeader { leader: forward.leader_id })
        }
        Err(RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(_))) => Err(ConsensusError::NoQuorum),
        Err(RaftError::Fatal(fatal)) => Err(stopped(fatal)),
    }
}

/// Writes commands as one entry; what became of them, in their order.
pub(crate) async fn write_round(
    raft: Raft<TypeConfig>,
    fate: LastProposal,
    commands: Vec<Bytes>,
) -> Result<(Place, Vec<Outcome>), ConsensusError> {
    let (count, before) = (commands.len(), fate.entry());
    let written = within(ROUND_LIMIT, raft.client_write(Payload(commands))).await?.map_err(write_error);
    let written = match (written, fate.entry()) {
        // It was written, and another leader's entries have taken its place here. Who is told that this node does not lead
        // proposes it again: it must be lost for good.
        (Err(error @ ConsensusError::NotLeader { .. }), Some(entry)) if Some(entry) != before => {
            let is_lost = within(FATE_LIMIT, fate.is_lost(entry)).await?;
            return Err(if is_lost { error } else { ConsensusError::Timeout(FATE_LIMIT) });
        }
        (written, _) => written?,
    };
    let Reply(outcomes) = written.data;
    if outcomes.len() != count {
        return Err(stopped(format!("{count} commands got {} answers", outcomes.len())));
    }
    let LogId { leader_id, index } = written.log_id;
    Ok((Place { index, term: leader_id.term }, outcomes))
}

/// What another node wrote.
pub(crate) fn read<T: serde::de::DeserializeOwned>(payload: &[u8]) -> Result<T, ConsensusError> {
    network::decode(payload).map_err(stopped)
}

/// Why openraft did not write it, in our words.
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
