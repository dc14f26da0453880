//! The RPCs that replicate writes. They use the node's long-lived call stream if it is open, and unary RPCs otherwise.

use std::sync::Arc;

use autoradio_machine::NodeId;
use autoradio_proto::peer::{
    ProposeReply, ProposeRequest, RaftReply, RaftRequest, ReadIndexReply, ReadIndexRequest, answer, call,
};
use tonic::Status;

use super::{
    Client, PeerError, Peers,
    call_stream::{CallStream, OPEN_TIMEOUT, PendingCall},
    pool::Lanes,
};

/// A client for the latency-sensitive RPCs to one node.
pub struct ControlClient<'a> {
    peers: &'a Peers,
    node: NodeId,
    lanes: Arc<Lanes>,
}

fn mismatched_response() -> Status {
    Status::internal("the node's response does not match the type of the request")
}

impl Peers {
    /// A client for latency-sensitive RPCs to `node`.
    pub fn control_client(&self, node: NodeId) -> Result<ControlClient<'_>, PeerError> {
        Ok(ControlClient { peers: self, node, lanes: self.lanes(node)? })
    }

    /// A client for latency-sensitive RPCs to `node`. It connects to `url` instead of the URL in the catalog.
    pub fn control_client_at(&self, node: NodeId, url: &str) -> Result<ControlClient<'_>, PeerError> {
        Ok(ControlClient { peers: self, node, lanes: self.lanes_at(node, url)? })
    }
}

impl ControlClient<'_> {
    fn client(&self) -> Client {
        self.peers.client_over(self.lanes.control.clone(), self.node)
    }

    fn call_stream(&self) -> Option<CallStream> {
        self.lanes.call_stream.stream(|| (self.client(), self.peers.request_timeout(self.node, OPEN_TIMEOUT)))
    }

    /// Whether the call stream to the node is open. If not, starts opening it for later calls.
    #[must_use]
    pub fn has_call_stream(&self) -> bool {
        self.call_stream().is_some()
    }

    /// Queues the request on the call stream, or returns it to be sent as a unary RPC.
    fn call(&self, request: call::What) -> Result<PendingCall, call::What> {
        match self.call_stream() {
            Some(stream) => stream.call(request),
            None => Err(request),
        }
    }

    /// Sends a Raft RPC.
    pub async fn raft(&self, request: RaftRequest) -> Result<RaftReply, Status> {
        match self.call(call::What::Raft(request)) {
            Ok(pending) => match pending.response().await? {
                answer::What::Raft(reply) => Ok(reply),
                _ => Err(mismatched_response()),
            },
            Err(call::What::Raft(request)) => Ok(self.client().raft(request).await?.into_inner()),
            Err(_) => Err(mismatched_response()),
        }
    }

    /// Proposes a command to the leader.
    pub async fn propose(&self, request: ProposeRequest) -> Result<ProposeReply, Status> {
        match self.call(call::What::Propose(request)) {
            Ok(pending) => match pending.response().await? {
                answer::What::Propose(reply) => Ok(reply),
                _ => Err(mismatched_response()),
            },
            Err(call::What::Propose(request)) => Ok(self.client().propose(request).await?.into_inner()),
            Err(_) => Err(mismatched_response()),
        }
    }

    /// Asks the leader for a read index.
    pub async fn read_index(&self, request: ReadIndexRequest) -> Result<ReadIndexReply, Status> {
        match self.call(call::What::ReadIndex(request)) {
            Ok(pending) => match pending.response().await? {
                answer::What::ReadIndex(reply) => Ok(reply),
                _ => Err(mismatched_response()),
            },
            Err(call::What::ReadIndex(request)) => Ok(self.client().read_index(request).await?.into_inner()),
            Err(_) => Err(mismatched_response()),
        }
    }
}
