//! Passes other nodes' RPCs about history and recordings to those subsystems.

use autoradio_cluster::server::{HistoryReplies, RecordsService};
use autoradio_proto::peer::{HistoryRequest, RecordingReply, RecordingRequest};
use tonic::Status;

use crate::context::Context;

#[tonic::async_trait]
impl RecordsService for Context {
    fn history(&self, request: HistoryRequest) -> HistoryReplies {
        self.history.serve_peer(request)
    }

    async fn recording(&self, request: RecordingRequest) -> Result<RecordingReply, Status> {
        self.recordings.serve_peer(request).await
    }
}
