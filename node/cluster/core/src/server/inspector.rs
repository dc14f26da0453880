//! The peer RPCs with which a node collects diagnostics from the other nodes for an administrator.

use autoradio_proto::peer::{AnnouncedEvent, ExamineReply};
use futures_util::stream::BoxStream;
use tonic::Status;

/// The events that one node announces.
pub type Announcements = BoxStream<'static, Result<AnnouncedEvent, Status>>;

/// Handles other nodes' RPCs for `radioctl doctor` and `radioctl events`. The peer service has already checked the
/// envelope.
#[tonic::async_trait]
pub trait Inspector: Send + Sync + 'static {
    /// Checks this node's machine, and whether it can reach the other nodes' ports.
    async fn examine(&self) -> ExamineReply;
    /// Streams this node's future events until the node stops.
    fn events(&self) -> Announcements;
}
