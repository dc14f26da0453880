//! The music library: receives files, measures them, stores them outside Raft, and supplies them to playout.
//!
//! Read [`Library`] first. The index of tracks is in the replicated store: see [`autoradio_machine::library`].
//! `docs/architecture/playout.md` explains the design.

mod adding;
mod analysis;
mod audio;
pub mod bin;
mod cache;
mod census;
mod choices;
mod clips;
mod covers;
mod destination;
mod error;
mod expiry;
mod fetched;
mod file;
mod index;
mod kind;
pub mod meter;
mod needed;
mod publication;
mod recall;
mod reread;
pub mod retention;
mod separation;
mod spans;
mod storing;
pub mod tags;
mod unfinished;
mod upload;
mod work;

use std::{collections::BTreeMap, sync::Arc};

use autoradio_files::{Bucket, Context, DataError, Files, Kind, Locked, Metrics, data::Dataset};

use autoradio_placement::status::{data_copies::FileCopies, missing_audio::MissingAudio};
use autoradio_proto::peer::{RecordingReply, RecordingRequest};
use futures_util::future::BoxFuture;
use tokio::sync::{OnceCell, Semaphore};
use tonic::Status;

pub use self::{
    adding::Added,
    analysis::length_max,
    choices::{Choice, choices},
    covers::{cover_path, release_cover},
    error::LibraryError,
    fetched::{BuildWrite, FetchedFile, FinishWrite, Measured, Placement},
    file::series_of,
    index::TrackIndex,
    kind::UNDO_MS,
    needed::{AudioUse, NeededAudio, audio_in_bin, needed_audio, referenced_audio},
    spans::{Span, Spans},
    upload::{Receiver, Replacing, Upload, UploadState},
    work::{Permission, Task, WorkPermit, share::Person},
};
use self::{cache::Cache, kind::Tracks, unfinished::PartialFiles, work::Work};

/// The audio of all tracks, as seen from one node. Cheap to clone.
#[derive(Clone)]
pub struct Library(Arc<Shared>);

struct Shared {
    files: Arc<Files<Tracks>>,
    cache: Cache,
    index: index::SharedIndex,
    /// The complete uploads that are being added, or whose result nobody has collected yet.
    jobs: Locked<BTreeMap<String, upload::Job>>,
    partial_files: PartialFiles,
    /// Its one permit admits new uploads one after another, so that each counts the earlier ones.
    admission: Semaphore,
    work: Work,
    /// Set once the temporary files of earlier processes are deleted.
    work_folder_cleared: OnceCell<()>,
    census: Locked<census::Census>,
}

impl Library {
    /// The name of tracks among the kinds of data, and of their folder.
    pub const NAME: &'static str = Tracks::NAME;

    /// Creates the handle. It does no IO.
    #[must_use]
    pub fn new(ctx: Context, metrics: Metrics) -> Self {
        let root = ctx.data_dir.join(Self::NAME);
        Self(Arc::new(Shared {
            files: Arc::new(Files::new(ctx, metrics)),
            cache: Cache::new(&root),
            index: index::SharedIndex::default(),
            jobs: Locked::default(),
            partial_files: PartialFiles(root.join("uploads")),
            admission: Semaphore::new(1),
            work: Work::default(),
            work_folder_cleared: OnceCell::new(),
            census: Locked::default(),
        }))
    }

    /// Starts the background tasks.
    pub fn start(&self) {
        self.0.files.start();
        self.0.files.ctx.supervisor.supervise("library upkeep", self.clone(), |library, stop| {
            Box::pin(async move {
                stop.run_until_cancelled(expiry::run(&library.0)).await;
                library.0.jobs.with(BTreeMap::clear);
            })
        });
        self.0.files.ctx.supervisor.supervise("library rereading", self.clone(), |library, stop| {
            Box::pin(async move {
                stop.run_until_cancelled(reread::run(library)).await;
            })
        });
        self.0.files.ctx.supervisor.supervise("library census", self.clone(), |library, stop| {
            Box::pin(async move {
                stop.run_until_cancelled(census::run(&library.0)).await;
            })
        });
        self.0.files.ctx.supervisor.supervise("library recall", self.clone(), |library, stop| {
            Box::pin(async move {
                stop.run_until_cancelled(recall::run(&library.0)).await;
            })
        });
    }

    /// The node's handles.
    #[must_use]
    pub fn context(&self) -> &Context {
        &self.0.files.ctx
    }

    /// Calls `search` with the index of the tracks. The first search builds it, so call this on a blocking thread.
    pub fn with_index<T>(&self, search: impl FnOnce(&mut TrackIndex) -> T) -> T {
        self.0.index.search(search)
    }

    /// Returns `None` if the cluster has no archive.
    pub async fn archive(&self) -> Result<Option<Bucket>, DataError> {
        self.0.files.archive().await
    }

    /// The interface for hand-overs and backups.
    #[must_use]
    pub fn dataset(&self) -> Arc<dyn Dataset> {
        self.0.files.clone()
    }

    /// The tracks' part of the load report.
    #[must_use]
    pub fn copies(&self) -> Option<FileCopies> {
        self.0.files.copies()
    }

    /// A number that changes whenever the reachable nodes have other audio than before.
    #[must_use]
    pub fn reachable_digest(&self) -> u64 {
        self.0.files.reachable_digest()
    }

    /// The audio that no node has, if this node counts it for the cluster.
    #[must_use]
    pub fn missing_audio(&self) -> Option<MissingAudio> {
        self.0.census.with(|census| census.missing)
    }

    /// The size of the audio in the bin, as of a few seconds ago.
    #[must_use]
    pub fn bin_bytes(&self) -> u64 {
        self.0.census.with(|census| census.bin_bytes)
    }

    /// Handles another node's request.
    pub fn serve_peer(&self, request: RecordingRequest) -> BoxFuture<'_, Result<RecordingReply, Status>> {
        Box::pin(self.0.files.serve(request))
    }
}
