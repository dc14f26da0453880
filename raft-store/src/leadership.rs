//! Leadership queries, and responses that the leader gives without going through the log.

use std::time::Duration;

use autoradio_machine::NodeId;
use tokio::sync::watch;

use crate::{Consensus, ConsensusError, Role};

impl Consensus {
    /// Whether this node is the leader, has a working disk, and was recently acknowledged by a majority. This check is
    /// sufficient for operations that go through the Raft log. Use [`Consensus::vouch`] for responses that bypass the
    /// log.
    #[must_use]
    pub fn leads(&self) -> bool {
        let has_quorum = self.with_status(|status| status.role == Role::Leader && self.quorum.has_live_leader(status));
        has_quorum && !self.disk_waits.is_stalled()
    }

    /// Whether this node holds the leader lease: a majority has promised not to vote for another node yet.
    #[must_use]
    pub fn has_leader_lease(&self) -> bool {
        self.with_status(|status| self.quorum.has_lease(status))
    }

    /// Computes a response from state that only the leader has, such as the remaining time of an etcd lease.
    ///
    /// The result is returned only if this node was the leader while `answer` ran, even if the process was paused.
    /// Without a valid leader lease, leadership is confirmed with a majority before `answer` runs, and again afterwards
    /// if necessary.
    ///
    /// # Errors
    /// `NotLeader`, `NoQuorum`, `Timeout`.
    pub async fn vouch<T>(&self, limit: Duration, answer: impl FnOnce() -> T) -> Result<T, ConsensusError> {
        // Rely on the lease only after an entry of this term is applied. Before that, a new leader may not have applied
        // all acknowledged entries.
        let is_caught_up = self.with_status(|status| status.applied_term == status.term);
        if !(is_caught_up && self.has_leader_lease()) {
            let index = self.read_index(limit).await?;
            self.wait_applied(index, limit).await?;
        }
        let vote_before = self.last_vote();
        let answer = answer();
        if !self.has_leader_lease() {
            self.read_index(limit).await?;
        }
        // Fail if the vote has changed, because leadership in a later term does not prove that this node was the leader
        // when `answer` ran.
        if self.last_vote() == vote_before { Ok(answer) } else { Err(ConsensusError::NoQuorum) }
    }

    /// The time on the lease clock, in milliseconds. That clock keeps running while the process is stopped or the
    /// machine is suspended.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.quorum.now().as_millis()
    }

    /// Returns the known leader, the current term, and the fatal error if the consensus has stopped.
    #[must_use]
    pub fn leadership(&self) -> (Option<NodeId>, u64, Option<String>) {
        self.with_status(|status| (status.leader, status.term, status.fatal.clone()))
    }

    /// Subscribes to leader changes. The value is `None` while no leader is reachable.
    #[must_use]
    pub fn watch_leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.leader.clone()
    }
}
