//! The public handle of this crate.

use std::{sync::Arc, time::Duration};

use autoradio_machine::MountName;
use autoradio_media::MountLog;
use autoradio_proto::{
    admin::ListRecordingsReply,
    peer::{RecordingReply, RecordingRequest},
};
use futures_util::future::BoxFuture;
use tokio::sync::Semaphore;
use tonic::Status;

use crate::{
    block::RecordedMark,
    error::RecordingError,
    peer_service,
    read::{self, Download, Filter, RewindCache},
    record,
    shared::{Context, Shared},
    upkeep,
};

/// Maximum number of concurrent downloads on a node. Each can hold one archived file in memory.
const DOWNLOADS_MAX: usize = 8;

/// The recordings of the whole cluster, as seen from one node. Cheap to clone.
///
/// Times are in milliseconds since 1970. The methods return boxed futures, so that callers do not compile them again.
#[derive(Clone)]
pub struct Recordings {
    shared: Arc<Shared>,
    rewind: Arc<RewindCache>,
    downloads: Arc<Semaphore>,
}

impl Recordings {
    /// Creates the handle. It does no IO.
    #[must_use]
    pub fn new(ctx: Context) -> Self {
        let downloads = Arc::new(Semaphore::new(DOWNLOADS_MAX));
        Self { shared: Arc::new(Shared::new(ctx)), rewind: Arc::default(), downloads }
    }

    /// Starts the background tasks. Call this after the mount logs of a handover have been restored.
    pub fn start(&self) {
        let supervisor = &self.shared.ctx.supervisor;
        supervisor.supervise("recorder", self.shared.clone(), |shared, stop| Box::pin(record::run(shared, stop)));
        upkeep::start(&self.shared);
    }

    /// Handles another node's request.
    pub fn serve_peer(&self, request: RecordingRequest) -> BoxFuture<'_, Result<RecordingReply, Status>> {
        Box::pin(peer_service::serve(&self.shared, request))
    }

    /// Lists the spans and gaps of a mount's recording. The caller adds the shows.
    pub fn list<'a>(
        &'a self,
        mount: &'a MountName,
        range_ms: (u64, u64),
        filter: Filter<'a>,
    ) -> BoxFuture<'a, ListRecordingsReply> {
        Box::pin(read::list(&self.shared, mount, range_ms, filter))
    }

    /// Starts to read the frames of a time range. Fails if nothing was recorded then, or if the node is busy.
    pub fn download<'a>(
        &'a self,
        mount: MountName,
        range_ms: (u64, u64),
        filter: Filter<'a>,
    ) -> BoxFuture<'a, Result<Download, RecordingError>> {
        Box::pin(async move {
            let permit = self.downloads.clone().try_acquire_owned().map_err(|_| RecordingError::Busy(DOWNLOADS_MAX))?;
            Download::start(self.shared.clone(), mount, range_ms, filter, permit).await
        })
    }

    /// The HLS segment marks of the last `window`, in ascending order of their numbers. The result is cached, and can
    /// be a few seconds behind the mount log.
    pub fn marks<'a>(
        &'a self,
        mount: &'a MountName,
        window: Duration,
    ) -> BoxFuture<'a, Result<Arc<Vec<RecordedMark>>, RecordingError>> {
        Box::pin(self.rewind.marks(&self.shared, mount, window))
    }

    /// A log with the frames between two marks, from which `Segment::of` builds the same bytes as from the live log.
    pub fn segment_log<'a>(
        &'a self,
        mount: &'a MountName,
        from: &'a RecordedMark,
        to: &'a RecordedMark,
    ) -> BoxFuture<'a, Result<MountLog, RecordingError>> {
        Box::pin(self.rewind.segment_log(&self.shared, mount, from, to))
    }
}
