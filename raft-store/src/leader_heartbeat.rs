//! That a leader lives, told to all nodes several times in a lease.
//!
//! openraft's heartbeats go behind the entries that are on their way to a node, and through its consensus, which waits for its
//! disk: a large value, a snapshot or a slow disk made followers miss a leader that was well. A pulse goes past all that, and
//! is answered from memory. openraft's own heartbeat is sent only to who has something to learn from it.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{LogIndex, NodeId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::{task::JoinSet, time::MissedTickBehavior};

use crate::{
    Consensus, ConsensusError, Options, RaftStatus, Role, RpcKind,
    clock::Moment,
    network,
    read_index::{read, stopped},
    timeouts::RPC_ROUND_TRIPS,
    votes::ballot,
};

/// Pulses in flight to one node. At the default interval they span the longest round trip several times.
const IN_FLIGHT_MAX: usize = 64;

/// A node gets at least this many pulses within its own election timeout, whatever interval the leader is configured with.
const PULSES_PER_TIMEOUT: u32 = 5;

/// What a leader says.
#[derive(Debug, Serialize, Deserialize)]
struct Pulse {
    leader: NodeId,
    term: u64,
    /// What it had applied when it said so before: whoever follows has heard of that.
    applied: LogIndex,
}

/// What it is told.
#[derive(Debug, Serialize, Deserialize)]
struct Heard {
    /// Whether the node promises not to vote for others for the time of a lease.
    promises: bool,
    /// Whether it follows this leader, and has all that the pulse speaks of.
    follows: bool,
}

/// Reads a response: [`Heard`], then the node's configured election timeout, which earlier releases neither send nor read.
fn read_response(response: &[u8]) -> Option<(Heard, Duration)> {
    let earlier = |_| network::decode(response).map(|heard| (heard, Options::ELECTION.0));
    network::decode(response).or_else(earlier).ok()
}

/// The pulses to one node.
#[derive(Default)]
struct Recipient {
    /// Each ends with the node's election timeout, if it responded.
    in_flight: JoinSet<Option<Duration>>,
    election_timeout: Duration,
    ticks_since_pulse: u32,
}

impl Recipient {
    /// Counts a tick, and returns whether a pulse is due.
    fn tick(&mut self, tick: Duration, interval: Duration) -> bool {
        while let Some(ended) = self.in_flight.try_join_next() {
            self.election_timeout = ended.ok().flatten().unwrap_or_default();
        }
        self.ticks_since_pulse += 1;
        let can_wait = tick * (self.ticks_since_pulse + 1) <= interval.min(self.election_timeout / PULSES_PER_TIMEOUT);
        if !can_wait {
            self.ticks_since_pulse = 0;
        }
        !can_wait && self.in_flight.len() < IN_FLIGHT_MAX
    }
}

/// The longest tick that divides `interval` and suits a node with the default timeout.
fn tick_for(interval: Duration) -> Duration {
    let ticks = interval.as_nanos().div_ceil(Options::HEARTBEAT.as_nanos());
    interval / u32::try_from(ticks).unwrap_or(u32::MAX).max(1)
}

impl Consensus {
    /// Answers a leader's pulse.
    pub(crate) fn pulsed(&self, payload: &[u8]) -> Result<Bytes, ConsensusError> {
        let Pulse { leader, term, applied } = read(payload)?;
        let promises = self.quorum.hear((term, leader));
        let is_followed = self.with_status(|status| status.term == term && status.leader == Some(leader));
        let follows = is_followed && self.applied_index() >= applied;
        network::encode(&(Heard { promises, follows }, self.quorum.timeouts.configured().0)).map_err(stopped)
    }

    /// Tells all nodes that this one lives, while it leads and can write, until the consensus stops.
    pub(crate) async fn pulse(self, every: Duration) {
        let mut tick = tokio::time::interval(tick_for(every));
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut recipients: BTreeMap<NodeId, Recipient> = BTreeMap::new();
        let (mut applied, mut tried) = (0, Moment::default());
        while self.closing.run_until_cancelled(tick.tick()).await.is_some() {
            let status = self.with_status(RaftStatus::clone);
            let is_voted_out = !status.voters.contains(&status.node_id) && status.applied_index >= status.members_index;
            // One that is heard and hears nobody would be followed for ever, and could commit nothing: it only asks now and then
            // whether it is answered again, and leaves the others time for an election between.
            let is_unheard = status.role == Role::Leader && !self.quorum.hears_leader(&status);
            self.quorum.set_unheard(is_unheard);
            let waits = is_unheard && self.quorum.now().since(tried) < self.quorum.unheard_max(&status);
            // Without a pulse the others elect another.
            let Some(term) = self.leading(&status).filter(|_| !(self.waits.hangs() || is_voted_out || waits)) else {
                // The next pulse is due at once.
                recipients.values_mut().for_each(|recipient| recipient.election_timeout = Duration::ZERO);
                continue;
            };
            tried = self.quorum.now();
            let before = std::mem::replace(&mut applied, status.applied_index);
            recipients.retain(|node, _| status.addresses.contains_key(node));
            for (node, addr) in status.addresses.into_iter().filter(|(node, _)| *node != status.node_id) {
                let recipient = recipients.entry(node).or_default();
                if recipient.tick(tick.period(), every) {
                    let pulse = Pulse { leader: status.node_id, term, applied: before };
                    recipient.in_flight.spawn(self.clone().tell(node, addr, pulse));
                }
            }
        }
    }

    /// The term that this node leads, or was elected for: that it leads it has to write down first, and on a slow disk the others
    /// would miss a leader meanwhile, and elect another.
    pub(crate) fn leading(&self, status: &RaftStatus) -> Option<u64> {
        if status.role == Role::Leader {
            return Some(status.term);
        }
        let (term, mut voters) = self.votes.granted();
        voters.insert(status.node_id);
        let mine = (term, status.node_id);
        let stands = self.quorum.stands(mine) && ballot(&self.last_vote()) == mine;
        (stands && status.is_majority(&voters)).then_some(term)
    }

    /// Sends one pulse, and returns the node's election timeout if it responds.
    async fn tell(self, node: NodeId, addr: String, pulse: Pulse) -> Option<Duration> {
        let (asked, timeouts) = (self.quorum.now(), &self.quorum.timeouts);
        let payload = network::encode(&pulse).ok()?;
        let limit = timeouts.to(node, timeouts.configured().0, RPC_ROUND_TRIPS);
        let call = self.transport.call(node, addr, RpcKind::Pulse, payload, limit);
        // Who does not answer is missed by what is not heard of it.
        let answer = self.closing.run_until_cancelled(call).await?.ok()?;
        let (Heard { promises, follows }, election_timeout) = read_response(&answer)?;
        if promises {
            self.quorum.answered(pulse.term, node, asked);
        } else {
            self.quorum.refused(node);
        }
        if !(promises && follows) {
            // It learns by an append who leads and what is committed; or this node learns of a later term.
            drop(self.raft.trigger().heartbeat().await);
        }
        Some(election_timeout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_are_readable_across_releases() {
        let (heard, timeout) = (|| Heard { promises: true, follows: false }, Duration::from_secs(5));
        let (earlier, current) = (network::encode(&heard()).unwrap(), network::encode(&(heard(), timeout)).unwrap());
        assert!(network::decode::<Heard>(&current).unwrap().promises);
        assert_eq!(read_response(&earlier).unwrap().1, Options::ELECTION.0);
        assert_eq!(read_response(&current).unwrap().1, timeout);
    }

    #[test]
    fn a_node_with_a_shorter_timeout_gets_more_pulses_than_configured() {
        let pulses_in_ten_intervals = |interval_ms, timeout_ms| {
            let (interval, election_timeout) = (Duration::from_millis(interval_ms), Duration::from_millis(timeout_ms));
            let (mut recipient, tick) = (Recipient { election_timeout, ..Recipient::default() }, tick_for(interval));
            (0..10 * interval.as_nanos() / tick.as_nanos()).filter(|_| recipient.tick(tick, interval)).count()
        };
        assert_eq!(pulses_in_ten_intervals(100, 500), 10);
        assert_eq!(pulses_in_ten_intervals(250, 2_500), 10);
        assert_eq!(pulses_in_ten_intervals(1_000, 10_000), 10);
        assert_eq!(pulses_in_ten_intervals(1_000, 500), 100);
    }
}
