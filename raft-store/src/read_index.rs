//! Runs one batched read or write round in openraft, with a timeout, and converts openraft's errors.

use std::time::Duration;

use autoradio_machine::LogIndex;
use bytes::Bytes;
use openraft::{
    errors::{ChangeMembershipError, ClientWriteError, ForwardReason, LinearizableReadError, RaftError},
    raft::{
        ClientWriteResponse,
        linearizable_read::{Linearizer, LinearizerOption},
    },
};

use crate::{
    ConsensusError,
    last_proposal::LastProposal,
    messages,
    metrics::MetricsWatch,
    network::RESPONSE_TIMEOUT,
    proposals::LogPosition,
    quorum::Quorum,
    timeouts::{RPC_ROUND_TRIPS, Timeouts},
    types::{LogId, Outcome, Payload, Raft, Reply, TypeConfig},
};

type WriteError = RaftError<TypeConfig, ClientWriteError<TypeConfig>>;
type WriteResult = Result<ClientWriteResponse<TypeConfig>, WriteError>;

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

/// Runs reads and writes in openraft. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Rounds {
    raft: Raft,
    timeouts: Timeouts,
}

impl Rounds {
    pub(crate) fn new(raft: &Raft, quorum: &Quorum) -> Self {
        Self { raft: raft.clone(), timeouts: quorum.timeouts.clone() }
    }

    /// Confirms leadership with a majority, and returns the commit index as of the start of the call.
    pub(crate) async fn read(self) -> Result<LogIndex, ConsensusError> {
        Ok(with_timeout(ROUND_TIMEOUT, self.confirm_leadership()).await??.read_log_id().index())
    }

    /// Writes commands as one entry, and returns their outcomes in order.
    pub(crate) async fn write(
        self,
        last_proposal: LastProposal,
        commands: Vec<Bytes>,
    ) -> Result<(LogPosition, Vec<Outcome>), ConsensusError> {
        let (count, before) = (commands.len(), last_proposal.entry());
        let write = self.write_when_confirmed(|| self.raft.client_write(Payload(commands.clone())));
        let written = match (with_timeout(ROUND_TIMEOUT, write).await?, last_proposal.entry()) {
            // The entry was written and then overwritten by a new leader. Callers retry on `NotLeader`, so return that
            // only if the entry is definitely lost.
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

    /// Runs `write`. openraft refuses it on a leader that no majority has responded to lately, and does not know of the
    /// responses to our heartbeats. After such a refusal, this confirms the leadership and runs `write` again.
    pub(crate) async fn write_when_confirmed<F: Future<Output = WriteResult>>(
        &self,
        write: impl Fn() -> F,
    ) -> Result<ClientWriteResponse<TypeConfig>, ConsensusError> {
        match write().await {
            Err(error) if needs_confirmation(&error) => {
                self.confirm_leadership().await?.await_ready(&self.raft).await.map_err(stopped)?;
                write().await.map_err(write_error)
            }
            written => written.map_err(write_error),
        }
    }

    async fn confirm_leadership(&self) -> Result<Linearizer<TypeConfig>, ConsensusError> {
        let option = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(self.confirmation_timeout());
        self.raft.get_read_linearizer(option).await.map_err(|error| match error {
            RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => {
                ConsensusError::NotLeader { leader: forward.leader_id }
            }
            RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => ConsensusError::NoQuorum,
            RaftError::Fatal(fatal) => stopped(fatal),
        })
    }

    /// The time for two requests to the most distant voter. openraft sends a node one empty append at a time, so an
    /// earlier one may have to time out first.
    fn confirmation_timeout(&self) -> Duration {
        let voters: Vec<_> = MetricsWatch::of(&self.raft).with_value(|it| it.membership_config.voter_ids().collect());
        let timeouts = voters.into_iter().map(|voter| self.timeouts.for_node(voter, RESPONSE_TIMEOUT, RPC_ROUND_TRIPS));
        timeouts.max().unwrap_or(RESPONSE_TIMEOUT) * 2
    }
}

fn needs_confirmation(error: &WriteError) -> bool {
    match error.api_error() {
        Some(ClientWriteError::ForwardToLeader(forward)) => forward.reason == ForwardReason::LeaseExpired,
        Some(ClientWriteError::ChangeMembershipError(ChangeMembershipError::UncommittedLeaderLog(_))) => true,
        _ => false,
    }
}

/// Decodes an RPC payload from another node.
pub(crate) fn decode_payload<T: serde::de::DeserializeOwned>(payload: &[u8]) -> Result<T, ConsensusError> {
    messages::decode(payload).map_err(stopped)
}

/// Converts openraft's write error.
fn write_error(error: WriteError) -> ConsensusError {
    match error {
        RaftError::APIError(
            ClientWriteError::ForwardToLeader(forward) | ClientWriteError::LogEntryDiscarded(forward),
        ) => ConsensusError::NotLeader { leader: forward.leader_id },
        RaftError::APIError(
            error @ (ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_)),
        ) => ConsensusError::Membership(error.to_string()),
        RaftError::Fatal(fatal) => stopped(fatal),
    }
}
