//! The public handle of this crate.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_files::{Context, File, Files, Kind, Locked, data::Dataset};
use autoradio_machine::MountName;
use autoradio_media::MountLog;
use autoradio_placement::status::data_copies::FileCopies;
use autoradio_proto::{
    admin::ListRecordingsReply,
    peer::{RecordingReply, RecordingRequest, recording_request::What},
};
use autoradio_stream::logs::MountLogs;
use futures_util::future::BoxFuture;
use tokio::sync::Semaphore;
use tonic::Status;

use crate::{
    block::RecordedMark,
    error::RecordingError,
    file_name::FileInfo,
    kind::Recorded,
    metrics::Metrics,
    read::{self, Download, Filter, RewindCache, SourceFilter},
    record,
    shared::Shared,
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
    /// The name of recordings among the kinds of data.
    pub const NAME: &'static str = Recorded::NAME;

    /// Creates the handle. It does no IO.
    #[must_use]
    pub fn new(ctx: Context, logs: MountLogs, metrics: Arc<Metrics>) -> Self {
        let files = Arc::new(Files::new(ctx, metrics.files.clone()));
        let shared = Arc::new(Shared { files, logs, metrics, misdated: Locked::default(), started: Instant::now() });
        Self { shared, rewind: Arc::default(), downloads: Arc::new(Semaphore::new(DOWNLOADS_MAX)) }
    }

    /// The interface for hand-overs and backups.
    #[must_use]
    pub fn dataset(&self) -> Arc<dyn Dataset> {
        self.shared.files.clone()
    }

    /// The recordings' part of the load report.
    #[must_use]
    pub fn copies(&self) -> Option<FileCopies> {
        self.shared.copies()
    }

    /// The mounts that are recorded, or have recordings on a node.
    #[must_use]
    pub fn mounts(&self) -> Vec<MountName> {
        self.shared.groups().into_iter().collect()
    }

    /// The size of a mount's recordings that have expired at `time_ms` if its current setting applies by then.
    pub fn expiring_bytes<'a>(&'a self, mount: &'a MountName, time_ms: u64) -> BoxFuture<'a, u64> {
        Box::pin(read::expiring_bytes(&self.shared, mount, time_ms))
    }

    /// Starts the background tasks. Call this after the mount logs of a handover have been restored.
    pub fn start(&self) {
        let supervisor = &self.shared.ctx.supervisor;
        supervisor.supervise("recorder", self.shared.clone(), |shared, stop| Box::pin(record::run(shared, stop)));
        self.shared.files.start();
        upkeep::start(&self.shared);
    }

    /// Handles another node's request.
    pub fn serve_peer(&self, request: RecordingRequest) -> BoxFuture<'_, Result<RecordingReply, Status>> {
        Box::pin(async move {
            let Some(What::Marks(name)) = &request.what else { return self.shared.serve(request).await };
            let mount = MountName::parse(&request.mount).map_err(Status::invalid_argument)?;
            let file = FileInfo::parse(name).ok_or_else(|| Status::invalid_argument("invalid file name"))?;
            Ok(RecordingReply { data: read::local_marks(&self.shared, mount, file).await?, ..Default::default() })
        })
    }

    /// Lists the spans and gaps of a mount's recording. The caller adds the shows.
    pub fn list<'a>(
        &'a self,
        mount: &'a MountName,
        range_ms: (u64, u64),
        filter: Filter<'a>,
    ) -> BoxFuture<'a, ListRecordingsReply> {
        Box::pin(async move { self.list_by_source(mount, range_ms, &|it, _| filter(it)).await })
    }

    /// Like [`Recordings::list`], for the audio of some sources.
    pub fn list_by_source<'a>(
        &'a self,
        mount: &'a MountName,
        range_ms: (u64, u64),
        filter: SourceFilter<'a>,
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
        Box::pin(async move { self.download_by_source(mount, range_ms, &|it, _| filter(it)).await })
    }

    /// Like [`Recordings::download`], for the audio of some sources.
    pub fn download_by_source<'a>(
        &'a self,
        mount: MountName,
        range_ms: (u64, u64),
        filter: SourceFilter<'a>,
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
