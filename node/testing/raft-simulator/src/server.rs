//! The request handlers of a simulated node.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use autoradio_machine::{ClusterId, Command, LogIndex, NodeId, RangeRequest};
use autoradio_store::{BoxFuture, Consensus, ConsensusError, ProposalResult, Role, RpcKind, Transport, TransportError};
use bytes::Bytes;
use tokio::time::{Instant, timeout};

use crate::{
    client::value,
    disk::SimDisk,
    findings::Findings,
    leases::Leases,
    net::{Net, UNPOISONED},
    scenario::Planted,
    wire::{Address, Envelope, Failure, Reply, Request},
};

/// The longest time that a node spends on a client's request.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// The append timeout with `Planted::short_append_timeout`: one heartbeat interval.
const SHORT_APPEND_TIMEOUT: Duration = Duration::from_millis(200);
pub(crate) const CLUSTER: ClusterId = 0xc1;

/// The peer address of a slot.
pub(crate) fn address(place: usize) -> String {
    format!("http://node{place}:2380")
}

/// The slot of a peer address.
pub(crate) fn place_of(address: &str) -> Option<usize> {
    address.strip_prefix("http://node")?.strip_suffix(":2380")?.parse().ok()
}

/// When each other node was last seen.
pub(crate) type LastSeen = Arc<Mutex<BTreeMap<NodeId, Instant>>>;
/// Every node's disk, for the durability check.
pub(crate) type Disks = Arc<Mutex<BTreeMap<NodeId, SimDisk>>>;

/// The Raft transport over the simulated network.
pub(crate) struct SimTransport {
    pub(crate) id: NodeId,
    pub(crate) place: usize,
    pub(crate) net: Net,
    pub(crate) last_seen: LastSeen,
    pub(crate) planted: Planted,
}

impl Transport for SimTransport {
    fn call(
        &self,
        target: NodeId,
        addr: String,
        kind: RpcKind,
        payload: Bytes,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            let unreachable = |reason: String| TransportError::Unreachable { target, reason };
            let to = place_of(&addr).ok_or_else(|| unreachable(format!("{addr} is no address")))?;
            let envelope = Envelope { cluster: CLUSTER, target, from: self.id };
            let answer = self.net.call(Address::Node(self.place), to, Request::Raft { envelope, kind, payload });
            let limit =
                if self.planted.short_append_timeout && kind == RpcKind::Append { SHORT_APPEND_TIMEOUT } else { limit };
            match timeout(limit, answer).await {
                Ok(Ok(Reply::Raft(payload))) => {
                    self.last_seen.lock().expect(UNPOISONED).insert(target, Instant::now());
                    Ok(payload)
                }
                Ok(Ok(other)) => Err(unreachable(format!("{other:?}"))),
                Ok(Err(_)) => Err(unreachable("the connection broke".into())),
                Err(_) => Err(TransportError::Timeout { target, timeout: limit }),
            }
        })
    }
}

/// The state of one node process.
pub(crate) struct Server {
    pub(crate) id: NodeId,
    pub(crate) place: usize,
    pub(crate) consensus: Consensus,
    pub(crate) net: Net,
    pub(crate) last_seen: LastSeen,
    pub(crate) disks: Disks,
    pub(crate) findings: Findings,
    pub(crate) planted: Planted,
    pub(crate) leases: Leases,
    /// Serializes waits for the applied index, because tokio wakes several waiters in an unpredictable order.
    pub(crate) gate: tokio::sync::Mutex<()>,
}

impl Server {
    /// Answers a request.
    pub(crate) async fn handle(&self, request: Request) -> Reply {
        match request {
            Request::Raft { envelope, kind, payload } => match self.check(envelope) {
                Ok(()) => {
                    self.last_seen.lock().expect(UNPOISONED).insert(envelope.from, Instant::now());
                    let answer = self.consensus.handle(kind, payload).await;
                    answer.map_or(Reply::Failed(Failure::Unreachable), Reply::Raft)
                }
                Err(failure) => Reply::Failed(failure),
            },
            Request::ReadIndex { envelope } => match self.check(envelope) {
                Ok(()) => self.consensus.read_index(REQUEST_TIMEOUT).await.map_or_else(failed, Reply::Index),
                Err(failure) => Reply::Failed(failure),
            },
            Request::Propose(command) => match self.propose_here(&command).await {
                Ok(ProposalResult { revision, response, .. }) => Reply::Proposed { revision, response },
                Err(error) => failed(error),
            },
            Request::KeepAlive { lease } => self.keep_alive(lease).await,
            Request::Read { key } => self.read(key).await.unwrap_or_else(Reply::Failed),
            Request::MemberAt { url } => {
                let members = self.consensus.read(|machine| machine.catalog().members);
                let found = members.values().find(|member| member.peer_urls.contains(&url));
                Reply::Member(found.map(|member| member.id))
            }
        }
    }

    /// Rejects a request for another node or cluster (invariant 8).
    fn check(&self, envelope: Envelope) -> Result<(), Failure> {
        let fits = envelope.cluster == CLUSTER && envelope.target == self.id;
        if fits { Ok(()) } else { Err(Failure::WrongTarget) }
    }

    async fn propose_here(&self, command: &Command) -> Result<ProposalResult, ConsensusError> {
        let before = self.consensus.status().voters;
        let proposed = self.consensus.propose(command, REQUEST_TIMEOUT).await?;
        if self.consensus.status().voters == before {
            self.check_durable(&before, proposed.index);
        }
        Ok(proposed)
    }

    /// Checks that a majority of disks holds the same acknowledged entry (invariant 1). The other disks may hold an
    /// uncommitted entry of a deposed leader.
    fn check_durable(&self, voters: &[NodeId], index: LogIndex) {
        let disks = self.disks.lock().expect(UNPOISONED);
        let kept: Vec<_> = voters.iter().filter_map(|id| disks.get(id)?.durable_entry(index)).collect();
        let (entries, snapshots): (Vec<_>, Vec<_>) = kept.into_iter().partition(Option::is_some);
        let alike = entries.iter().map(|entry| entries.iter().filter(|other| *other == entry).count()).max();
        let (have, of) = (alike.unwrap_or_default() + snapshots.len(), voters.len());
        if have <= of / 2 {
            self.findings.add_internal(format!("entry {index} was acknowledged with {have} of {of} disks having it"));
        }
    }

    /// Reads a key as the product does: gets a read index from the leader, waits until it is applied, then reads
    /// locally.
    async fn read(&self, key: String) -> Result<Reply, Failure> {
        let status = self.consensus.status();
        if !(self.planted.read_without_barrier && status.role == Role::Leader) {
            let index = self.read_index().await?;
            let _turn = self.gate.lock().await;
            self.consensus.wait_applied(index, REQUEST_TIMEOUT).await.map_err(|_| Failure::Unknown)?;
        }
        let request = RangeRequest { key: key.into(), ..RangeRequest::default() };
        let (found, revision) = self.consensus.read(|machine| (machine.range(&request), machine.revision()));
        let pair = found.map_err(Failure::Refused)?.kvs.into_iter().next();
        let value = pair.as_ref().and_then(|kv| value(&kv.value));
        Ok(Reply::Read { value, written_at: pair.map(|kv| kv.mod_revision), revision })
    }

    async fn read_index(&self) -> Result<LogIndex, Failure> {
        let status = self.consensus.status();
        let leader = status.leader.ok_or(Failure::NotLeader(None))?;
        if leader == self.id {
            return self.consensus.read_index(REQUEST_TIMEOUT).await.map_err(failure);
        }
        let to = status.addresses.get(&leader).and_then(|a| place_of(a)).ok_or(Failure::NotLeader(None))?;
        let envelope = Envelope { cluster: CLUSTER, target: leader, from: self.id };
        let answer = self.net.call(Address::Node(self.place), to, Request::ReadIndex { envelope });
        match timeout(REQUEST_TIMEOUT, answer).await {
            Ok(Ok(Reply::Index(index))) => Ok(index),
            Ok(Ok(Reply::Failed(failure))) => Err(failure),
            _ => Err(Failure::Unknown),
        }
    }
}

fn failure(error: ConsensusError) -> Failure {
    match error {
        ConsensusError::NotLeader { leader } => Failure::NotLeader(leader),
        ConsensusError::NoQuorum => Failure::NoQuorum,
        ConsensusError::Refused(refusal) => Failure::Refused(refusal),
        _ => Failure::Unknown,
    }
}

pub(crate) fn failed(error: ConsensusError) -> Reply {
    Reply::Failed(failure(error))
}
