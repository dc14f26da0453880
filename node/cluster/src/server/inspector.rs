//! The calls of the peer service by which one node looks into the others for its administrator.

use autoradio_proto::peer::{AnnouncedEvent, ExamineReply};
use futures_util::stream::BoxStream;
use tonic::Status;

/// The events that one node announces.
pub type Announcements = BoxStream<'static, Result<AnnouncedEvent, Status>>;

/// What a node tells the others for `radioctl doctor` and `events`; the envelope was checked before.
#[tonic::async_trait]
pub trait Inspector: Send + Sync + 'static {
    /// What this node finds of its machine, and of the others' ports.
    async fn examine(&self) -> ExamineReply;
    /// The events that it announces from now on, until it stops.
    fn events(&self) -> Announcements;
}
