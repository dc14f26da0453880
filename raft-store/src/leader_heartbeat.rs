//! The leader's heartbeats, which it sends to every node several times per lease.
//!
//! openraft's own heartbeats pass through the Raft tasks of both nodes, which wait for their disks, and only one is in
//! flight at a time. A slow disk or a lost packet would therefore make followers time out on a healthy leader. The
//! heartbeats of this module bypass the Raft tasks, and are answered from memory. openraft's heartbeat is triggered only
//! when a node is behind.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{LogIndex, NodeId};
use autoradio_runtime::watched::WatchReceiverExt;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::{task::JoinSet, time::MissedTickBehavior};

use crate::{
    Consensus, ConsensusError, Options, RaftStatus, Role, RpcKind,
    clock::Moment,
    messages,
    rounds::{decode_with_floors, stopped},
    timeouts::RPC_ROUND_TRIPS,
    votes::ballot,
};

/// Maximum number of unanswered heartbeats to one node. At the default interval, sending this many takes several times
/// as long as the slowest round trip.
const IN_FLIGHT_MAX: usize = 64;

/// A node gets at least this many heartbeats within its own election timeout, whatever the leader's configured
/// interval.
const HEARTBEATS_PER_TIMEOUT: u32 = 5;

#[derive(Debug, Serialize, Deserialize)]
struct Heartbeat {
    leader: NodeId,
    term: u64,
    /// The leader's applied index when it sent its previous heartbeat. A follower that is keeping up has applied the
    /// log at least up to this index.
    applied: LogIndex,
}

/// The node's configured election timeout follows this in the message.
#[derive(Debug, Serialize, Deserialize)]
struct HeartbeatResponse {
    /// Whether the node promises not to vote for another candidate for the duration of a lease.
    promises: bool,
    /// Whether the node follows this leader and has reached the heartbeat's applied index.
    follows: bool,
}

/// The heartbeat state for one node.
#[derive(Default)]
struct Recipient {
    /// The heartbeats in flight. Each task returns the recipient's election timeout, if the recipient responded.
    in_flight: JoinSet<Option<Duration>>,
    election_timeout: Duration,
    ticks_since_heartbeat: u32,
}

impl Recipient {
    /// Counts a tick, and returns whether a heartbeat is due.
    fn tick(&mut self, tick: Duration, interval: Duration) -> bool {
        while let Some(ended) = self.in_flight.try_join_next() {
            self.election_timeout = ended.ok().flatten().unwrap_or_default();
        }
        self.ticks_since_heartbeat += 1;
        let can_wait =
            tick * (self.ticks_since_heartbeat + 1) <= interval.min(self.election_timeout / HEARTBEATS_PER_TIMEOUT);
        if !can_wait {
            self.ticks_since_heartbeat = 0;
        }
        !can_wait && self.in_flight.len() < IN_FLIGHT_MAX
    }
}

/// The timer period for heartbeats: the longest duration that divides `interval` and does not exceed the default
/// heartbeat interval.
fn tick_for(interval: Duration) -> Duration {
    let ticks = interval.as_nanos().div_ceil(Options::HEARTBEAT.as_nanos());
    interval / u32::try_from(ticks).unwrap_or(u32::MAX).max(1)
}

impl Consensus {
    /// Handles a heartbeat from a leader.
    pub(crate) fn handle_heartbeat(&self, payload: &[u8]) -> Result<Bytes, ConsensusError> {
        let (Heartbeat { leader, term, applied }, notice) = decode_with_floors(payload)?;
        self.receive_floors(leader, notice);
        self.lag.observe(applied, self.applied_index(), self.quorum.now());
        let promises = self.quorum.accept_leader((term, leader));
        let is_followed = self.with_status(|status| status.term == term && status.leader == Some(leader));
        let follows = is_followed && self.applied_index() >= applied;
        if promises && follows {
            self.note_caught_up();
        }
        messages::encode(&(HeartbeatResponse { promises, follows }, self.quorum.timeouts.configured().0))
            .map_err(stopped)
    }

    /// Sends heartbeats to all nodes while this node is the leader and its disk works. Runs until the consensus stops.
    pub(crate) async fn run_heartbeats(self, period: Duration) {
        let mut tick = tokio::time::interval(tick_for(period));
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut recipients: BTreeMap<NodeId, Recipient> = BTreeMap::new();
        let (mut applied, mut tried) = (0, Moment::default());
        while self.closing.run_until_cancelled(tick.tick()).await.is_some() {
            let status = self.with_status(RaftStatus::clone);
            let is_voted_out = !status.voters.contains(&status.node_id) && status.applied_index >= status.members_index;
            // A leader that can send but not receive would keep its followers forever and commit nothing. An isolated
            // leader therefore sends heartbeats only occasionally, so that the other nodes have time for an election in
            // between.
            let is_isolated = status.role == Role::Leader && !self.quorum.has_live_leader(&status);
            self.quorum.set_isolated(is_isolated);
            let waits = is_isolated && self.quorum.now().since(tried) < self.quorum.leader_loss_timeout(&status);
            // Withholding heartbeats makes the other nodes elect a new leader.
            let Some(term) =
                self.leader_term(&status).filter(|_| !(self.disk_waits.is_stalled() || is_voted_out || waits))
            else {
                // Make a heartbeat to every node due as soon as heartbeats resume.
                recipients.values_mut().for_each(|recipient| recipient.election_timeout = Duration::ZERO);
                // A node stops naming another leader as soon as it campaigns.
                let may_lead = |now: &RaftStatus| now.leader.is_none_or(|leader| leader == now.node_id);
                // An error means that the consensus has stopped, which the next tick notices.
                drop(self.closing.run_until_cancelled(self.watch_status().until(may_lead)).await);
                continue;
            };
            tried = self.quorum.now();
            self.refresh_floors(&status);
            let before = std::mem::replace(&mut applied, status.applied_index);
            recipients.retain(|node, _| status.addresses.contains_key(node));
            for (node, addr) in status.addresses.into_iter().filter(|(node, _)| *node != status.node_id) {
                let recipient = recipients.entry(node).or_default();
                if recipient.tick(tick.period(), period) {
                    let request = Heartbeat { leader: status.node_id, term, applied: before };
                    recipient.in_flight.spawn(self.clone().send_heartbeat(node, addr, request));
                }
            }
            self.rest_while_alone().await;
        }
    }

    /// The term that this node leads or has just won. Heartbeats must start before the victory is persisted. Otherwise,
    /// on a slow disk, the other nodes would time out and elect another leader.
    pub(crate) fn leader_term(&self, status: &RaftStatus) -> Option<u64> {
        if status.role == Role::Leader {
            return Some(status.term);
        }
        let (term, mut voters) = self.votes.granted();
        voters.insert(status.node_id);
        let mine = (term, status.node_id);
        let is_candidate = self.quorum.highest_ballot() == mine && ballot(&self.last_vote()) == mine;
        (is_candidate && status.is_majority(&voters)).then_some(term)
    }

    /// Sends one heartbeat, and returns the node's election timeout if it responds.
    async fn send_heartbeat(self, node: NodeId, addr: String, request: Heartbeat) -> Option<Duration> {
        let (sent_at, timeouts) = (self.quorum.now(), &self.quorum.timeouts);
        let payload = messages::encode(&(&request, self.floors.notice_for(node))).ok()?;
        let limit = timeouts.for_node(node, timeouts.configured().0, RPC_ROUND_TRIPS);
        let call = self.transport.call(node, addr, RpcKind::Heartbeat, payload, limit);
        // Errors need no handling: the node's last acknowledgement simply gets older.
        let answer = self.closing.run_until_cancelled(call).await?.ok()?;
        let (HeartbeatResponse { promises, follows }, election_timeout) =
            messages::decode::<(HeartbeatResponse, Duration)>(&answer).ok()?;
        if promises {
            self.quorum.record_ack(request.term, node, sent_at);
        } else {
            self.quorum.record_rejection(node);
        }
        if !(promises && follows) {
            // Trigger an empty append. The append tells the follower the current leader and commit index, and its
            // response tells this node about any later term.
            drop(self.raft.trigger().heartbeat().await);
        }
        Some(election_timeout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_with_shorter_timeout_gets_more_heartbeats() {
        let heartbeats_in_ten_intervals = |interval_ms, timeout_ms| {
            let (interval, election_timeout) = (Duration::from_millis(interval_ms), Duration::from_millis(timeout_ms));
            let (mut recipient, tick) = (Recipient { election_timeout, ..Recipient::default() }, tick_for(interval));
            (0..10 * interval.as_nanos() / tick.as_nanos()).filter(|_| recipient.tick(tick, interval)).count()
        };
        assert_eq!(heartbeats_in_ten_intervals(100, 500), 10);
        assert_eq!(heartbeats_in_ten_intervals(250, 2_500), 10);
        assert_eq!(heartbeats_in_ten_intervals(1_000, 10_000), 10);
        assert_eq!(heartbeats_in_ten_intervals(1_000, 500), 100);
    }
}
