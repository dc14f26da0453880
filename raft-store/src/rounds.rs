//! Runs one batched read or write round in openraft, with a timeout, and converts openraft's errors.

use std::{pin::pin, time::Duration};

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
    network::{BACKOFF, RESPONSE_TIMEOUT},
    proposals::LogPosition,
    quorum::Quorum,
    rollback::FloorNotice,
    timeouts::{RPC_ROUND_TRIPS, STEP_ROUND_TRIPS, Timeouts},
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

    /// Runs `write`. If openraft refuses it because the leadership is new or unconfirmed, waits for that and runs it again.
    pub(crate) async fn write_when_confirmed<F: Future<Output = WriteResult>>(
        &self,
        write: impl Fn() -> F,
    ) -> Result<ClientWriteResponse<TypeConfig>, ConsensusError> {
        let mut written = write().await;
        if written.as_ref().is_err_and(is_lease_expired) {
            drop(self.confirm_leadership().await?);
            written = write().await;
        }
        if written.as_ref().is_err_and(is_first_entry_uncommitted) {
            self.confirm_leadership().await?.await_ready(&self.raft).await.map_err(stopped)?;
            written = write().await;
        }
        written.map_err(write_error)
    }

    async fn confirm_leadership(&self) -> Result<Linearizer<TypeConfig>, ConsensusError> {
        let voters: Vec<_> = MetricsWatch::of(&self.raft).with_value(|it| it.membership_config.voter_ids().collect());
        let round_trip = self.timeouts.longest_round_trip(voters);
        // openraft sends a node one empty append at a time, so an earlier one may have to time out first.
        let limit = (RESPONSE_TIMEOUT + round_trip * RPC_ROUND_TRIPS) * 2;
        let option = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(limit);
        let mut confirmation = pin!(self.raft.get_read_linearizer(option));
        let confirmed = loop {
            match tokio::time::timeout(BACKOFF + round_trip * STEP_ROUND_TRIPS, &mut confirmation).await {
                Ok(confirmed) => break confirmed,
                // openraft neither reports nor repeats an empty append that failed.
                Err(_) => self.raft.trigger().heartbeat().await.map_err(stopped)?,
            }
        };
        confirmed.map_err(|error| match error {
            RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => {
                ConsensusError::NotLeader { leader: forward.leader_id }
            }
            RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => ConsensusError::NoQuorum,
            RaftError::Fatal(fatal) => stopped(fatal),
        })
    }
}

/// Whether no majority has responded to openraft lately. It does not see the responses to our heartbeats.
fn is_lease_expired(error: &WriteError) -> bool {
    matches!(error.api_error(), Some(ClientWriteError::ForwardToLeader(forward)) if forward.reason == ForwardReason::LeaseExpired)
}

/// Whether a change of members must wait until the new leader has committed an entry.
fn is_first_entry_uncommitted(error: &WriteError) -> bool {
    matches!(
        error.api_error(),
        Some(ClientWriteError::ChangeMembershipError(ChangeMembershipError::UncommittedLeaderLog(_)))
    )
}

/// Decodes an RPC payload from another node.
pub(crate) fn decode_payload<T: serde::de::DeserializeOwned>(payload: &[u8]) -> Result<T, ConsensusError> {
    messages::decode(payload).map_err(stopped)
}

/// Decodes a request, and the notice that follows it. Commit notices and the requests of earlier releases have none.
pub(crate) fn decode_with_floors<T: serde::de::DeserializeOwned>(
    payload: &[u8],
) -> Result<(T, Option<FloorNotice>), ConsensusError> {
    match messages::decode(payload) {
        Ok((request, notice)) => Ok((request, Some(notice))),
        Err(_) => Ok((decode_payload(payload)?, None)),
    }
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
