//! Passes other nodes' RPCs about history, recordings and recent songs to those subsystems.

use autoradio_cluster::server::{HistoryReplies, RecordsService};
use autoradio_proto::peer::{HistoryRequest, RecordingReply, RecordingRequest, SongsReply, SongsRequest};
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

    fn songs(&self, request: SongsRequest) -> Result<SongsReply, Status> {
        self.public.serve_peer(&request)
    }
}
