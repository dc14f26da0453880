//! openraft's RPCs over our [`Transport`].

use std::{sync::Arc, time::Duration};

use autoradio_machine::NodeId;
use bytes::Bytes;
use openraft::{
    RaftNetwork, RaftNetworkFactory,
    error::{InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, Unreachable},
    network::{Backoff, RPCOption},
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
        VoteResponse,
    },
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::{
    RpcKind, Transport, TransportError,
    disk_full_guard::FullPeers,
    disk_waits::DiskWaits,
    handover::Chosen,
    quorum::Quorum,
    timeouts::RPC_ROUND_TRIPS,
    types::{LogId, Peer, TypeConfig},
    unsynced_appends::UnsyncedAppends,
    votes::{Votes, ballot},
};

/// The format of payloads between nodes.
const FORMAT: u8 = 1;
/// How long a node that could not be reached is left alone.
const BACKOFF: Duration = Duration::from_millis(200);
/// How long an answer may take that needs no more than a slow disk's sync. What was not answered then is sent again, and is there
/// already.
const ANSWER_LIMIT: Duration = Duration::from_millis(500);
/// How long a voter may take to write his vote to a disk: two syncs of one that just does not hang, the first for what was there
/// before it, and some more.
pub(crate) const VOTE_LIMIT: Duration = Duration::from_secs(5);
/// The slowest line between nodes, in bytes for each millisecond (half a megabit a second): a large entry has the time that it
/// takes there. One that was given up too early would be sent again for ever, and stop all changes.
const SLOWEST_BYTES_PER_MS: usize = 64;
/// The longest that any call takes: the largest entry over the slowest line.
pub(crate) const CALL_LIMIT: Duration = Duration::from_secs(30);
/// How long a follower waits for word of a commit that the leader's disk does not have; it comes with a later message then.
const COMMIT_LIMIT: Duration = Duration::from_millis(50);
/// How long a node without room is left alone.
const FULL_BACKOFF: Duration = Duration::from_millis(50);
/// How often a leader's log is cut where a node without room holds it up.
const PURGE_EVERY: Duration = Duration::from_secs(10);

type RpcError<E> = RPCError<NodeId, Peer, RaftError<NodeId, E>>;

/// Makes connections; they are cheap, since the transport pools.
pub(crate) struct Network {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) chosen: Chosen,
    pub(crate) full_peers: FullPeers,
    pub(crate) unsynced: UnsyncedAppends,
    pub(crate) waits: DiskWaits,
    pub(crate) quorum: Quorum,
    pub(crate) votes: Votes,
    /// Ends all calls when the consensus stops, which waits for them.
    pub(crate) closing: CancellationToken,
}

/// The way to one node.
pub(crate) struct Connection {
    target: NodeId,
    peer: Peer,
    transport: Arc<dyn Transport>,
    chosen: Chosen,
    full_peers: FullPeers,
    unsynced: UnsyncedAppends,
    waits: DiskWaits,
    quorum: Quorum,
    votes: Votes,
    closing: CancellationToken,
    /// Since when the node says that it has no room, or the log was cut for it.
    full: Option<Instant>,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: NodeId, node: &Peer) -> Connection {
        Connection {
            target,
            peer: node.clone(),
            transport: self.transport.clone(),
            chosen: self.chosen.clone(),
            full_peers: self.full_peers.clone(),
            unsynced: self.unsynced.clone(),
            waits: self.waits.clone(),
            quorum: self.quorum.clone(),
            votes: self.votes.clone(),
            closing: self.closing.clone(),
            full: None,
        }
    }
}

/// A payload from one node's consensus to another's.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Bytes, postcard::Error> {
    postcard::to_extend(value, vec![FORMAT]).map(Bytes::from)
}

/// Reads what [`encode`] made.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    match bytes.split_first() {
        Some((&FORMAT, rest)) => postcard::from_bytes(rest).map_err(|e| e.to_string()),
        Some((&found, _)) if found > FORMAT => {
            Err(format!("the payload has format {found}, this program reads up to {FORMAT}; upgrade autoradio"))
        }
        _ => Err("the payload has no format".into()),
    }
}

/// How long the answer to a call of so many bytes may take.
fn answer_limit(bytes: usize) -> Duration {
    let on_its_way_ms = u64::try_from(bytes / SLOWEST_BYTES_PER_MS).unwrap_or(u64::MAX);
    (ANSWER_LIMIT + Duration::from_millis(on_its_way_ms)).min(CALL_LIMIT)
}

impl Connection {
    fn set_full(&mut self, full: bool) {
        if self.full.is_some() != full {
            let node = self.target;
            tracing::warn!(full, "node {node:x} says whether it has room on its disk");
            self.full = full.then(Instant::now);
        }
        self.full_peers.set(self.target, full);
    }

    /// What a follower may take for committed, of what openraft does: this node's disk is waited for, and where it is too
    /// slow the follower is told with a later message.
    async fn committed(&self, committed: Option<LogId>) -> Option<LogId> {
        let durable = tokio::time::timeout(COMMIT_LIMIT, self.unsynced.settled(committed?.index)).await;
        committed.filter(|_| matches!(durable, Ok(Ok(()))))
    }

    async fn call<Q, A, E>(&self, kind: RpcKind, request: &Q) -> Result<A, RpcError<E>>
    where
        Q: Serialize,
        A: DeserializeOwned,
        E: std::error::Error + DeserializeOwned,
    {
        let network = |text: String| RPCError::Network(NetworkError::new(&std::io::Error::other(text)));
        let payload = encode(request).map_err(|e| network(e.to_string()))?;
        let limit = match kind {
            RpcKind::Vote | RpcKind::HandedVote => VOTE_LIMIT,
            _ => answer_limit(payload.len()),
        };
        let limit = self.quorum.timeouts.to(self.target, limit, RPC_ROUND_TRIPS);
        let call = self.transport.call(self.target, self.peer.addr.clone(), kind, payload, limit);
        let answer = self.closing.run_until_cancelled(call).await.ok_or_else(|| network("it is stopping".into()))?;
        let answer = answer.map_err(|error| match error {
            TransportError::Unreachable { .. } => RPCError::Unreachable(Unreachable::new(&error)),
            TransportError::Timeout { .. } => RPCError::Network(NetworkError::new(&error)),
        })?;
        let result: Result<A, RaftError<NodeId, E>> = decode(&answer).map_err(network)?;
        result.map_err(|error| RPCError::RemoteError(RemoteError::new_with_node(self.target, self.peer.clone(), error)))
    }

    /// What openraft is told of a follower that has no room for entries, and has what came before them.
    ///
    /// It would ask again at once; and it does not cut the log while entries are on their way to anybody, which they are
    /// all the time here. So now and then they are said to be lost: what is due is cut then, before they are sent anew.
    async fn without_room(
        &mut self,
        matching: Option<LogId>,
    ) -> Result<AppendEntriesResponse<NodeId>, RPCError<NodeId, Peer, RaftError<NodeId>>> {
        self.set_full(true);
        tokio::time::sleep(FULL_BACKOFF).await;
        let is_cut_due = self.full.is_some_and(|since| since.elapsed() > PURGE_EVERY);
        if matching.is_some() && !is_cut_due {
            return Ok(AppendEntriesResponse::PartialSuccess(matching));
        }
        // Also where it is not known yet what the follower has: openraft cannot be told so.
        self.full = Some(Instant::now());
        Err(RPCError::Unreachable(Unreachable::new(&std::io::Error::from(std::io::ErrorKind::StorageFull))))
    }
}

impl RaftNetwork<TypeConfig> for Connection {
    async fn append_entries(
        &mut self,
        mut rpc: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<NodeId>, RPCError<NodeId, Peer, RaftError<NodeId>>> {
        if self.waits.hangs() || self.quorum.is_unheard_by(self.target) {
            // Its followers must miss it.
            let lost = std::io::Error::other("this leader cannot write, or hears no majority");
            return Err(RPCError::Unreachable(Unreachable::new(&lost)));
        }
        let offered = rpc.entries.len();
        if self.full.is_some() {
            // Whether it has room again is asked with little.
            rpc.entries.truncate(1);
        }
        rpc.leader_commit = self.committed(rpc.leader_commit).await;
        let asked = self.quorum.now();
        let answer = self.call(RpcKind::Append, &rpc).await?;
        if !matches!(answer, AppendEntriesResponse::HigherVote(_)) {
            self.quorum.answered(rpc.vote.leader_id.term, self.target, asked);
        }
        let Some(last) = rpc.entries.last().map(|entry| entry.log_id) else { return Ok(answer) };
        match answer {
            AppendEntriesResponse::PartialSuccess(matching) if matching == rpc.prev_log_id => {
                self.without_room(matching).await
            }
            AppendEntriesResponse::Success => {
                self.set_full(false);
                let all = rpc.entries.len() == offered;
                Ok(if all { answer } else { AppendEntriesResponse::PartialSuccess(Some(last)) })
            }
            answer => Ok(answer),
        }
    }

    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<InstallSnapshotResponse<NodeId>, RPCError<NodeId, Peer, RaftError<NodeId, InstallSnapshotError>>> {
        self.call(RpcKind::Snapshot, &rpc).await
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<NodeId>,
        _: RPCOption,
    ) -> Result<VoteResponse<NodeId>, RPCError<NodeId, Peer, RaftError<NodeId>>> {
        let kind = self.chosen.vote_kind();
        if !self.quorum.may_vote(ballot(&rpc.vote), kind == RpcKind::HandedVote) {
            let heard = std::io::Error::other("a leader was heard meanwhile");
            return Err(RPCError::Unreachable(Unreachable::new(&heard)));
        }
        let awaited = self.votes.ask(rpc.vote.leader_id.term, self.target);
        let answer: VoteResponse<NodeId> = self.call(kind, &rpc).await?;
        awaited.end(answer.vote_granted);
        Ok(answer)
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(BACKOFF))
    }
}

#[cfg(test)]
mod tests {
    use openraft::CommittedLeaderId;

    use super::*;
    use crate::{Options, timeouts::Unanswered};

    #[tokio::test]
    async fn no_follower_hears_that_something_is_committed_before_it_is_on_the_leaders_disk() {
        let unsynced = UnsyncedAppends::default();
        let transport = Arc::new(Unanswered(Duration::ZERO));
        let mut network = Network {
            transport: transport.clone(),
            chosen: Chosen::default(),
            full_peers: FullPeers::default(),
            unsynced: unsynced.clone(),
            waits: DiskWaits::default(),
            quorum: Quorum::new(&Options::new("".into()), transport, None),
            votes: Votes::default(),
            closing: CancellationToken::new(),
        };
        let connection = network.new_client(2, &Peer::default()).await;
        let id = |index| Some(LogId::new(CommittedLeaderId::new(1, 1), index));
        unsynced.begin(5);
        assert_eq!(connection.committed(id(4)).await, id(4));
        assert_eq!(connection.committed(id(5)).await, None);
        unsynced.end(5, Ok(()));
        assert_eq!(connection.committed(id(5)).await, id(5));
        assert_eq!(connection.committed(None).await, None);
    }

    /// An append had to be answered within a heartbeat: a value of 1.4 MB over 100 Mbit/s was sent again for ever.
    #[test]
    fn a_large_entry_has_the_time_that_it_takes() {
        assert_eq!(answer_limit(100), Duration::from_millis(501));
        assert!(answer_limit(1_400_000) > Duration::from_secs(20));
        assert_eq!(answer_limit(usize::MAX), CALL_LIMIT);
    }
}
