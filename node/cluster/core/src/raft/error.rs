//! The error type of proposals and reads.

use autoradio_machine::NodeId;
use autoradio_store::ConsensusError;

/// Why a proposal or read failed, either locally or on the leader.
#[derive(Debug, thiserror::Error)]
pub enum RaftError {
    /// The state machine or Raft rejected the request.
    #[error(transparent)]
    Consensus(#[from] ConsensusError),
    /// No leader was found before the timeout, because no majority is reachable.
    #[error("no majority of the cluster can be reached; changes are refused until enough nodes are back")]
    NoLeader,
    /// Another node became leader before the previous leader responded.
    #[error("the leader was replaced before it responded; the change may or may not have been made")]
    LeaderReplaced,
    /// Too many passwords are being checked.
    #[error("too many password checks are in progress; try again in a moment")]
    Busy,
    #[error(transparent)]
    Throttled(#[from] crate::password::Throttled),
    /// Forwarding to the leader failed. A proposal may still have been applied.
    #[error("the request to the leader {leader:x} failed: {reason}")]
    Forward {
        /// The leader's id.
        leader: NodeId,
        /// The leader's error, or the connection error.
        reason: String,
    },
}

impl RaftError {
    /// Duplicates the error, for callers that shared the failed request.
    #[must_use]
    pub fn copy(&self) -> Self {
        match self {
            Self::Consensus(error) => Self::Consensus(error.copy()),
            Self::NoLeader => Self::NoLeader,
            Self::LeaderReplaced => Self::LeaderReplaced,
            Self::Busy => Self::Busy,
            Self::Throttled(throttled) => Self::Throttled(*throttled),
            Self::Forward { leader, reason } => Self::Forward { leader: *leader, reason: reason.clone() },
        }
    }

    /// The state machine's rejection, if this error is one.
    #[must_use]
    pub fn refusal(&self) -> Option<&autoradio_machine::Refusal> {
        match self {
            Self::Consensus(ConsensusError::Refused(refusal)) => Some(refusal),
            _ => None,
        }
    }
}
