//! openraft's RPCs over our [`Transport`].

use std::{sync::Arc, time::Duration};

use autoradio_machine::NodeId;
use futures_util::{
    Stream,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use openraft::{
    OptionalSend, RaftNetworkFactory,
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::{Backoff, RPCOption, stream_append_sequential, v2::RaftNetworkV2},
    raft::{AppendError, AppendResult, SnapshotResponse},
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::{
    RpcKind, Transport, TransportError,
    append_stream::NeededAppends,
    disk_full_guard::FullPeers,
    disk_waits::DiskWaits,
    handover::TransferFlag,
    messages::{self, AppendRequest, AppendResponse, Response, VoteRequest, VoteResponse},
    quorum::Quorum,
    rollback::Floors,
    snapshot::StoredSnapshot,
    snapshot_transfer,
    timeouts::RPC_ROUND_TRIPS,
    types::{LogId, Peer, Snapshot, TypeConfig, Vote},
    votes::{Votes, ballot},
};

/// The delay before retrying an unreachable node.
pub(crate) const BACKOFF: Duration = Duration::from_millis(200);
/// The base timeout of an RPC. It allows for one sync on a slow disk. Timing out too early costs little, because the
/// follower has already stored the entries when the retry arrives.
pub(crate) const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// The timeout of a vote request. It allows time for two syncs on a nearly stalled disk (one for earlier writes and one
/// for the vote), plus a margin.
pub(crate) const VOTE_TIMEOUT: Duration = Duration::from_secs(5);
/// The speed of the slowest supported link between nodes (0.5 Mbit/s). It determines how much the RPC timeout grows for
/// a large entry. An entry that always timed out would be resent forever and block all changes.
const SLOWEST_BYTES_PER_MS: usize = 64;
/// The longest RPC timeout: enough for the largest entry on the slowest link.
pub(crate) const RPC_TIMEOUT_MAX: Duration = Duration::from_secs(30);
/// The delay before retrying a follower whose disk is full.
const FULL_BACKOFF: Duration = Duration::from_millis(50);
/// How often the leader pauses replication to a follower with a full disk, so that the leader's log can be purged.
const PURGE_EVERY: Duration = Duration::from_secs(10);

type RpcError = RPCError<TypeConfig>;

/// Creates openraft's RPC clients. They are cheap, because the transport pools the underlying connections.
pub(crate) struct Network {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) transfer_flag: TransferFlag,
    pub(crate) full_peers: FullPeers,
    pub(crate) disk_waits: DiskWaits,
    pub(crate) quorum: Quorum,
    pub(crate) votes: Votes,
    pub(crate) floors: Floors,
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
    disk_waits: DiskWaits,
    quorum: Quorum,
    votes: Votes,
    floors: Floors,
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
            disk_waits: self.disk_waits.clone(),
            quorum: self.quorum.clone(),
            votes: self.votes.clone(),
            floors: self.floors.clone(),
            closing: self.closing.clone(),
            full: None,
        }
    }
}

/// An error after which openraft waits for [`BACKOFF`] before it tries the node again.
pub(crate) fn unreachable(reason: impl ToString) -> RpcError {
    RPCError::Unreachable(Unreachable::from_string(reason))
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

    /// Sends a request and waits for the response, with a timeout that suits the request and the link.
    pub(crate) async fn call<Q: Serialize, A: DeserializeOwned>(
        &self,
        kind: RpcKind,
        request: &Q,
    ) -> Result<Response<A>, RpcError> {
        let network = |text: String| RPCError::Network(NetworkError::from_string(text));
        let payload = messages::encode(request).map_err(network)?;
        let limit = match kind {
            RpcKind::Vote | RpcKind::TransferVote => VOTE_TIMEOUT,
            _ => response_timeout(payload.len()),
        };
        let limit = self.quorum.timeouts.for_node(self.target, limit, RPC_ROUND_TRIPS);
        let call = self.transport.call(self.target, self.peer.addr.clone(), kind, payload, limit);
        let response = self.closing.run_until_cancelled(call).await.ok_or_else(|| network("shutting down".into()))?;
        let response = response.map_err(|error| match error {
            TransportError::Unreachable { .. } => unreachable(error),
            TransportError::Timeout { .. } => RPCError::Network(NetworkError::new(&error)),
        })?;
        messages::decode(&response).map_err(network)
    }

    /// Builds the response to openraft when a follower's disk is full and it has accepted the log only up to
    /// `matching`.
    ///
    /// This function pauses first, because openraft would retry at once. It also periodically reports the follower as
    /// unreachable, so that the log can be purged before the entries are resent. This is needed because openraft never
    /// purges entries that are in flight, and such a follower always has some.
    async fn handle_full_follower(&mut self, matching: Option<LogId>) -> Result<Option<LogId>, RpcError> {
        self.set_full(true);
        tokio::time::sleep(FULL_BACKOFF).await;
        let is_purge_due = self.full.is_some_and(|since| since.elapsed() > PURGE_EVERY);
        if !is_purge_due {
            return Ok(matching);
        }
        self.full = Some(Instant::now());
        Err(unreachable("the node's disk is full"))
    }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = StoredSnapshot;

    async fn append_entries(
        &mut self,
        mut rpc: AppendRequest,
        _: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        if self.disk_waits.is_stalled() || self.quorum.should_withhold_from(self.target) {
            // Send nothing, so that the followers time out and elect another leader.
            return Err(unreachable("this leader has a stalled disk or cannot reach a majority"));
        }
        if self.full.is_some() {
            // Probe a full follower with a single entry.
            rpc.entries.truncate(1);
        }
        let sent_at = self.quorum.now();
        let request = (&rpc, self.floors.notice_for(self.target));
        let response = self.call(RpcKind::Append, &request).await?.map_err(unreachable)?;
        if !matches!(response, AppendResponse::HigherVote(_)) {
            self.quorum.record_ack(rpc.vote.leader_id.term, self.target, sent_at);
        }
        Ok(match response {
            AppendResponse::Success if rpc.entries.is_empty() => Ok(rpc.prev_log_id),
            AppendResponse::Success => {
                self.set_full(false);
                Ok(rpc.last_log_id())
            }
            // Only a follower with a full disk sends this, and it has then dropped all entries.
            AppendResponse::PartialSuccess(_) => Ok(self.handle_full_follower(rpc.prev_log_id).await?),
            AppendResponse::Conflict => {
                let log_id =
                    rpc.prev_log_id.ok_or_else(|| unreachable("the node reports a conflict before the first entry"))?;
                Err(AppendError::Conflict { log_id, hint: None })
            }
            AppendResponse::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendRequest> + OptionalSend + Unpin + 'static,
    {
        let needed = stream::unfold(NeededAppends::new(input), |mut it| async { Some((it.next().await?, it)) });
        stream_append_sequential(self, Box::pin(needed), option)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            sent = snapshot_transfer::send(self, vote, &snapshot.snapshot) => sent.map(SnapshotResponse::new),
        }
    }

    async fn vote(
        &mut self,
        rpc: openraft::raft::VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<VoteResponse, RpcError> {
        let kind = self.transfer_flag.vote_kind();
        if !self.quorum.may_vote(ballot(&rpc.vote), kind == RpcKind::TransferVote) {
            return Err(unreachable("a leader has appeared since the election started"));
        }
        let awaited = self.votes.begin_request(rpc.vote.leader_id.term, self.target);
        let request = VoteRequest { vote: rpc.vote, last_log_id: rpc.last_log_id };
        let response: VoteResponse = self.call(kind, &request).await?.map_err(unreachable)?;
        awaited.complete(response.vote_granted);
        Ok(response)
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(BACKOFF)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With a fixed timeout of one heartbeat, a 1.4 MB value on a 100 Mbit/s link would be resent forever.
    #[test]
    fn timeout_grows_with_payload_size() {
        assert_eq!(response_timeout(100), Duration::from_millis(501));
        assert!(response_timeout(1_400_000) > Duration::from_secs(20));
        assert_eq!(response_timeout(usize::MAX), RPC_TIMEOUT_MAX);
    }
}
