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
    handover::TransferFlag,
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
/// The base timeout of an RPC. It allows for one sync on a slow disk. Timing out too early costs little, because the
/// follower has already stored the entries when the retry arrives.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// The timeout of a vote request. It allows time for two syncs on a nearly stalled disk (one for earlier writes and one
/// for the vote), plus a margin.
pub(crate) const VOTE_TIMEOUT: Duration = Duration::from_secs(5);
/// The speed of the slowest supported link between nodes (0.5 Mbit/s). It determines how much the RPC timeout grows for
/// a large entry. An entry that always timed out would be resent forever and block all changes.
const SLOWEST_BYTES_PER_MS: usize = 64;
/// The longest RPC timeout: enough for the largest entry on the slowest link.
pub(crate) const RPC_TIMEOUT_MAX: Duration = Duration::from_secs(30);
/// How long an append waits for the leader's own sync, so that it can carry the commit index. After this timeout, the
/// append is sent anyway, and a later message carries the commit index.
const COMMIT_SYNC_TIMEOUT: Duration = Duration::from_millis(50);
/// The delay before retrying a follower whose disk is full.
const FULL_BACKOFF: Duration = Duration::from_millis(50);
/// How often the leader pauses replication to a follower with a full disk, so that the leader's log can be purged.
const PURGE_EVERY: Duration = Duration::from_secs(10);

type RpcError<E> = RPCError<NodeId, Peer, RaftError<NodeId, E>>;

/// Creates openraft's RPC clients. They are cheap, because the transport pools the underlying connections.
pub(crate) struct Network {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) transfer_flag: TransferFlag,
    pub(crate) full_peers: FullPeers,
    pub(crate) unsynced: UnsyncedAppends,
    pub(crate) disk_waits: DiskWaits,
    pub(crate) quorum: Quorum,
    pub(crate) votes: Votes,
    /// Cancels all RPCs at shutdown, so that the shutdown does not wait for them.
    pub(crate) closing: CancellationToken,
}

/// The RPC client for one node.
pub(crate) struct Connection {
    target: NodeId,
    peer: Peer,
    transport: Arc<dyn Transport>,
    transfer_flag: TransferFlag,
    full_peers: FullPeers,
    unsynced: UnsyncedAppends,
    disk_waits: DiskWaits,
    quorum: Quorum,
    votes: Votes,
    closing: CancellationToken,
    /// Set while the target node's disk is full. Holds the time when the node first reported the full disk, or when
    /// replication last paused for a log purge.
    full: Option<Instant>,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: NodeId, node: &Peer) -> Connection {
        Connection {
            target,
            peer: node.clone(),
            transport: self.transport.clone(),
            transfer_flag: self.transfer_flag.clone(),
            full_peers: self.full_peers.clone(),
            unsynced: self.unsynced.clone(),
            disk_waits: self.disk_waits.clone(),
            quorum: self.quorum.clone(),
            votes: self.votes.clone(),
            closing: self.closing.clone(),
            full: None,
        }
    }
}

/// Encodes an RPC payload: a format version, then postcard.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Bytes, String> {
    postcard::to_vec(&(FORMAT, value)).map(Bytes::from).map_err(|e| e.to_string())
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
fn response_timeout(bytes: usize) -> Duration {
    let transfer_ms = u64::try_from(bytes / SLOWEST_BYTES_PER_MS).unwrap_or(u64::MAX);
    (RESPONSE_TIMEOUT + Duration::from_millis(transfer_ms)).min(RPC_TIMEOUT_MAX)
}

impl Connection {
    fn set_full(&mut self, full: bool) {
        if self.full.is_some() != full {
            let node = self.target;
            tracing::warn!(full, "node {node:x} reported a change in its disk-full status");
            self.full = full.then(Instant::now);
        }
        self.full_peers.set(self.target, full);
    }

    /// Returns the commit index that may be sent to a follower, after waiting briefly for it to be synced to this
    /// leader's disk. Returns `None` if the disk is too slow; a later message then carries the index.
    async fn durable_commit(&self, committed: Option<LogId>) -> Option<LogId> {
        let durable = tokio::time::timeout(COMMIT_SYNC_TIMEOUT, self.unsynced.wait_durable(committed?.index)).await;
        committed.filter(|_| matches!(durable, Ok(Ok(()))))
    }

    async fn call<Q, A, E>(&self, kind: RpcKind, request: &Q) -> Result<A, RpcError<E>>
    where
        Q: Serialize,
        A: DeserializeOwned,
        E: std::error::Error + DeserializeOwned,
    {
        let network = |text: String| RPCError::Network(NetworkError::new(&std::io::Error::other(text)));
        let payload = encode(request).map_err(network)?;
        let limit = match kind {
            RpcKind::Vote | RpcKind::TransferVote => VOTE_TIMEOUT,
            _ => response_timeout(payload.len()),
        };
        let limit = self.quorum.timeouts.for_node(self.target, limit, RPC_ROUND_TRIPS);
        let call = self.transport.call(self.target, self.peer.addr.clone(), kind, payload, limit);
        let response = self.closing.run_until_cancelled(call).await.ok_or_else(|| network("shutting down".into()))?;
        let response = response.map_err(|error| match error {
            TransportError::Unreachable { .. } => RPCError::Unreachable(Unreachable::new(&error)),
            TransportError::Timeout { .. } => RPCError::Network(NetworkError::new(&error)),
        })?;
        let result: Result<A, RaftError<NodeId, E>> = decode(&response).map_err(network)?;
        result.map_err(|error| RPCError::RemoteError(RemoteError::new_with_node(self.target, self.peer.clone(), error)))
    }

    /// Builds the response to openraft when a follower's disk is full and it has accepted the log only up to
    /// `matching`.
    ///
    /// This function pauses first, because openraft would retry at once. It also periodically reports the follower as
    /// unreachable, so that the log can be purged before the entries are resent. This is needed because openraft never
    /// purges entries that are in flight, and such a follower always has some.
    async fn handle_full_follower(
        &mut self,
        matching: Option<LogId>,
    ) -> Result<AppendEntriesResponse<NodeId>, RPCError<NodeId, Peer, RaftError<NodeId>>> {
        self.set_full(true);
        tokio::time::sleep(FULL_BACKOFF).await;
        let is_purge_due = self.full.is_some_and(|since| since.elapsed() > PURGE_EVERY);
        if matching.is_some() && !is_purge_due {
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
        if self.disk_waits.is_stalled() || self.quorum.should_withhold_from(self.target) {
            // Send nothing, so that the followers time out and elect another leader.
            let lost = std::io::Error::other("this leader has a stalled disk or cannot reach a majority");
            return Err(RPCError::Unreachable(Unreachable::new(&lost)));
        }
        let offered = rpc.entries.len();
        if self.full.is_some() {
            // Probe a full follower with a single entry.
            rpc.entries.truncate(1);
        }
        rpc.leader_commit = self.durable_commit(rpc.leader_commit).await;
        let sent_at = self.quorum.now();
        let response = self.call(RpcKind::Append, &rpc).await?;
        if !matches!(response, AppendEntriesResponse::HigherVote(_)) {
            self.quorum.record_ack(rpc.vote.leader_id.term, self.target, sent_at);
        }
        let Some(last) = rpc.entries.last().map(|entry| entry.log_id) else { return Ok(response) };
        match response {
            AppendEntriesResponse::PartialSuccess(matching) if matching == rpc.prev_log_id => {
                self.handle_full_follower(matching).await
            }
            AppendEntriesResponse::Success => {
                self.set_full(false);
                let all = rpc.entries.len() == offered;
                Ok(if all { response } else { AppendEntriesResponse::PartialSuccess(Some(last)) })
            }
            response => Ok(response),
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
        let kind = self.transfer_flag.vote_kind();
        if !self.quorum.may_vote(ballot(&rpc.vote), kind == RpcKind::TransferVote) {
            let cause = std::io::Error::other("a leader has appeared since the election started");
            return Err(RPCError::Unreachable(Unreachable::new(&cause)));
        }
        let awaited = self.votes.begin_request(rpc.vote.leader_id.term, self.target);
        let response: VoteResponse<NodeId> = self.call(kind, &rpc).await?;
        awaited.complete(response.vote_granted);
        Ok(response)
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(BACKOFF))
    }
}

#[cfg(test)]
mod tests {
    use openraft::CommittedLeaderId;

    use super::*;
    use crate::{Options, timeouts::UnresponsiveTransport};

    #[tokio::test]
    async fn commit_index_is_sent_only_after_leader_sync() {
        let unsynced = UnsyncedAppends::default();
        let transport = Arc::new(UnresponsiveTransport(Duration::ZERO));
        let mut network = Network {
            transport: transport.clone(),
            transfer_flag: TransferFlag::default(),
            full_peers: FullPeers::default(),
            unsynced: unsynced.clone(),
            disk_waits: DiskWaits::default(),
            quorum: Quorum::new(&Options::new("".into()), transport, None),
            votes: Votes::default(),
            closing: CancellationToken::new(),
        };
        let connection = network.new_client(2, &Peer::default()).await;
        let id = |index| Some(LogId::new(CommittedLeaderId::new(1, 1), index));
        unsynced.begin(5);
        assert_eq!(connection.durable_commit(id(4)).await, id(4));
        assert_eq!(connection.durable_commit(id(5)).await, None);
        unsynced.end(5, Ok(()));
        assert_eq!(connection.durable_commit(id(5)).await, id(5));
        assert_eq!(connection.durable_commit(None).await, None);
    }

    /// With a fixed timeout of one heartbeat, a 1.4 MB value on a 100 Mbit/s link would be resent forever.
    #[test]
    fn timeout_grows_with_payload_size() {
        assert_eq!(response_timeout(100), Duration::from_millis(501));
        assert!(response_timeout(1_400_000) > Duration::from_secs(20));
        assert_eq!(response_timeout(usize::MAX), RPC_TIMEOUT_MAX);
    }
}
