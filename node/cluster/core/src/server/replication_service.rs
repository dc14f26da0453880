//! The peer RPCs that stream replication implements.

use std::pin::Pin;

use autoradio_proto::peer::{
    FrameBatch, HeadReply, HeadRequest, ListenersReply, ListenersRequest, SetTitleReply, SetTitleRequest,
    SubscribeRequest,
};
use tokio_stream::Stream;
use tonic::Status;

/// A stream of frame batches from a mount's log.
pub type BatchStream = Pin<Box<dyn Stream<Item = Result<FrameBatch, Status>> + Send + 'static>>;

/// Handles other nodes' RPCs about mounts. The peer service has already checked the envelope.
#[tonic::async_trait]
pub trait ReplicationService: Send + Sync + 'static {
    /// Streams a mount's log from the requested position.
    async fn subscribe(&self, request: SubscribeRequest) -> Result<BatchStream, Status>;
    /// Returns the end of this node's log for a mount, and whether the mount's source is alive.
    async fn head(&self, request: HeadRequest) -> Result<HeadReply, Status>;
    /// Lists this node's listeners of a mount, or disconnects or moves them.
    async fn listeners(&self, request: ListenersRequest) -> Result<ListenersReply, Status>;
    /// Sets a mount's title, on its origin.
    async fn set_title(&self, request: SetTitleRequest) -> Result<SetTitleReply, Status>;
}
