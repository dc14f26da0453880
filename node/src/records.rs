//! Passes other nodes' RPCs about history, recordings and recent songs to those subsystems.

use autoradio_cluster::server::{HistoryReplies, RecordsService};
use autoradio_proto::peer::{HistoryRequest, RecordingReply, RecordingRequest, SongsReply, SongsRequest};
use autoradio_recording::Recordings;
use tonic::Status;

use crate::context::Context;

#[tonic::async_trait]
impl RecordsService for Context {
    fn history(&self, request: HistoryRequest) -> HistoryReplies {
        self.history.serve_peer(request)
    }

    async fn recording(&self, request: RecordingRequest) -> Result<RecordingReply, Status> {
        match request.kind.as_str() {
            "" | Recordings::NAME => self.recordings.serve_peer(request).await,
            _ => Err(Status::unimplemented("this node does not know that kind of files; upgrade it")),
        }
    }

    fn songs(&self, request: SongsRequest) -> Result<SongsReply, Status> {
        self.public.serve_peer(&request)
    }
}
