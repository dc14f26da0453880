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

/// The format version of RPC payloads.
const FORMAT: u8 = 1;
/// The delay before retrying an unreachable node.
const BACKOFF: Duration = Duration::from_millis(200);
/// The base timeout of an RPC that needs at most one sync on a slow disk. A timeout is cheap, because the retry finds
/// the entries already stored.
const ANSWER_LIMIT: Duration = Duration::from_millis(500);
/// The timeout of a vote request. It allows two syncs on a disk that is almost stalled (earlier writes, then the vote),
/// plus a margin.
pub(crate) const VOTE_LIMIT: Duration = Duration::from_secs(5);
/// The slowest supported link between nodes (0.5 Mbit/s), which sets the extra time for a large entry. An entry that
/// always timed out would be resent forever and block all changes.
const SLOWEST_BYTES_PER_MS: usize = 64;
/// The longest RPC timeout: enough for the largest entry on the slowest link.
pub(crate) const CALL_LIMIT: Duration = Duration::from_secs(30);
/// How long an append waits for the leader's own sync in order to carry the commit index. After that, a later message
/// carries it.
const COMMIT_LIMIT: Duration = Duration::from_millis(50);
/// The delay before retrying a follower whose disk is full.
const FULL_BACKOFF: Duration = Duration::from_millis(50);
/// How often a leader gets a chance to purge its log while a full follower blocks the purge.
const PURGE_EVERY: Duration = Duration::from_secs(10);

type RpcError<E> = RPCError<NodeId, Peer, RaftError<NodeId, E>>;

/// Creates connections. They are cheap, because the transport pools the real ones.
pub(crate) struct Network {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) chosen: Chosen,
    pub(crate) full_peers: FullPeers,
    pub(crate) unsynced: UnsyncedAppends,
    pub(crate) waits: DiskWaits,
    pub(crate) quorum: Quorum,
    pub(crate) votes: Votes,
    /// Cancels all RPCs at shutdown, which would otherwise wait for them.
    pub(crate) closing: CancellationToken,
}

/// The RPC client for one node.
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
    /// Set while the node's disk is full: the time of its first report, or of the last chance to purge.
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

/// Encodes an RPC payload: a format version, then postcard.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Bytes, postcard::Error> {
    postcard::to_extend(value, vec![FORMAT]).map(Bytes::from)
}

/// Decodes the output of [`encode`].
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    match bytes.split_first() {
        Some((&FORMAT, rest)) => postcard::from_bytes(rest).map_err(|e| e.to_string()),
        Some((&found, _)) if found > FORMAT => Err(format!(
            "the payload has format {found}, but this version supports only up to {FORMAT}; upgrade autoradio"
        )),
        _ => Err("the payload has no valid format version".into()),
    }
}

/// The timeout for a request of this size.
fn answer_limit(bytes: usize) -> Duration {
    let on_its_way_ms = u64::try_from(bytes / SLOWEST_BYTES_PER_MS).unwrap_or(u64::MAX);
    (ANSWER_LIMIT + Duration::from_millis(on_its_way_ms)).min(CALL_LIMIT)
}

impl Connection {
    fn set_full(&mut self, full: bool) {
        if self.full.is_some() != full {
            let node = self.target;
            tracing::warn!(full, "the disk of node {node:x} became full or has free space again");
            self.full = full.then(Instant::now);
        }
        self.full_peers.set(self.target, full);
    }

    /// The commit index that may be sent to a follower. Waits briefly until it is durable on this leader. If the disk
    /// is too slow, returns `None`, and a later message carries the index.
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
        let answer = self.closing.run_until_cancelled(call).await.ok_or_else(|| network("shutting down".into()))?;
        let answer = answer.map_err(|error| match error {
            TransportError::Unreachable { .. } => RPCError::Unreachable(Unreachable::new(&error)),
            TransportError::Timeout { .. } => RPCError::Network(NetworkError::new(&error)),
        })?;
        let result: Result<A, RaftError<NodeId, E>> = decode(&answer).map_err(network)?;
        result.map_err(|error| RPCError::RemoteError(RemoteError::new_with_node(self.target, self.peer.clone(), error)))
    }

    /// Builds openraft's response for a full follower that accepted the log only up to `matching`.
    ///
    /// openraft would retry at once, so this pauses first. openraft also never purges entries that are in flight, and
    /// here some always are. So the follower is periodically reported as unreachable, which lets the purge run before
    /// the entries are resent.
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
        // This also covers `matching == None`, which openraft does not accept as a partial success.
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
            // Send nothing, so that the followers time out and elect another leader.
            let lost = std::io::Error::other("this leader has a stalled disk or cannot reach a majority");
            return Err(RPCError::Unreachable(Unreachable::new(&lost)));
        }
        let offered = rpc.entries.len();
        if self.full.is_some() {
            // Probe a full follower with a single entry.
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
            let heard = std::io::Error::other("a leader has appeared since the election started");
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

    /// With a fixed timeout of one heartbeat, a 1.4 MB value on a 100 Mbit/s link would be resent forever.
    #[test]
    fn a_large_entry_has_the_time_that_it_takes() {
        assert_eq!(answer_limit(100), Duration::from_millis(501));
        assert!(answer_limit(1_400_000) > Duration::from_secs(20));
        assert_eq!(answer_limit(usize::MAX), CALL_LIMIT);
    }
}

//~ ANSWER_LIMIT>RESPONSE_TIMEOUT VOTE_LIMIT>VOTE_TIMEOUT CALL_LIMIT>RPC_TIMEOUT_MAX COMMIT_LIMIT>COMMIT_SYNC_TIMEOUT chosen>transfer_flag waits>disk_waits answer_limit>response_timeout on_its_way_ms>transfer_ms without_room>handle_full_follower is_cut_due>is_purge_due asked>sent_at answer>response heard>cause committed#0>durable_commit no_follower_hears_that_something_is_committed_before_it_is_on_the_leaders_disk>commit_index_is_sent_only_after_leader_sync a_large_entry_has_the_time_that_it_takes>timeout_grows_with_payload_size
