//! Passes other nodes' RPCs about history, files, recent songs and programmes to those subsystems.

use autoradio_cluster::server::{HistoryReplies, RecordsService};
use autoradio_library::Library;
use autoradio_proto::peer::{
    HistoryRequest, ProgrammeReply, ProgrammeRequest, RecordingReply, RecordingRequest, SongsReply, SongsRequest,
    UnfinishedReply, UnfinishedRequest,
};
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
            Recordings::NAME => self.recordings.serve_peer(request).await,
            Library::NAME => self.sources.playout.library().serve_peer(request).await,
            _ => Err(Status::unimplemented("this node does not know that kind of files; upgrade it")),
        }
    }

    async fn programme(&self, request: ProgrammeRequest) -> Result<ProgrammeReply, Status> {
        self.sources.playout.serve_peer(request).await
    }

    async fn unfinished(&self, request: UnfinishedRequest) -> Result<UnfinishedReply, Status> {
        self.sources.playout.library().unfinished(request).await.map_err(|error| Status::internal(error.to_string()))
    }

    fn songs(&self, request: SongsRequest) -> Result<SongsReply, Status> {
        self.public.serve_peer(&request)
    }
}
