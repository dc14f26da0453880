//! The peer RPCs for data that nodes keep outside the store: history, files, recent songs and programmes.

use autoradio_proto::peer::{
    HistoryReply, HistoryRequest, ProgrammeReply, ProgrammeRequest, RecordingReply, RecordingRequest, SongsReply,
    SongsRequest, UnfinishedReply, UnfinishedRequest,
};
use futures_util::stream::BoxStream;
use tonic::Status;

/// The responses to one history request.
pub type HistoryReplies = BoxStream<'static, Result<HistoryReply, Status>>;

/// Handles other nodes' RPCs about these records. The peer service has already checked the envelope.
#[tonic::async_trait]
pub trait RecordsService: Send + Sync + 'static {
    /// Copies history records, or runs a query.
    fn history(&self, request: HistoryRequest) -> HistoryReplies;
    /// Lists or reads this node's recordings.
    async fn recording(&self, request: RecordingRequest) -> Result<RecordingReply, Status>;
    /// Returns this node's programme for a mount, or a part of a segment.
    async fn programme(&self, request: ProgrammeRequest) -> Result<ProgrammeReply, Status>;
    /// Lists or deletes this node's unfinished uploads and edits.
    async fn unfinished(&self, request: UnfinishedRequest) -> Result<UnfinishedReply, Status>;
    /// Returns the lists of recent songs that differ from the caller's.
    fn songs(&self, request: SongsRequest) -> Result<SongsReply, Status>;
}
