//! Receives a file in parts, and then adds it to the library in the background.

use std::{fs::File, io, os::unix::fs::FileExt, sync::Arc, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_machine::{
    MountName,
    library::{Track, TrackId},
};
use autoradio_proto::admin::TRACK_CHUNK_BYTES;
use autoradio_text::{invalid, size, unicode};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use futures_util::{
    FutureExt,
    future::{self, BoxFuture},
};
use sha2::{Digest, Sha256};
use tokio::time::{Instant, timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    Library, LibraryError, Shared, Task, WorkPermit,
    adding::Added,
    analysis::check_length,
    destination::scoped_hash,
    unfinished::{Note, id_of},
    work::share,
};

const KEY_BYTES_MAX: usize = 2_048;
/// The most complete uploads that wait for their measurement. Each person has a lower limit.
const JOBS_MAX: usize = 256;
/// How long a call waits for the result. It is well below the timeouts of clients and proxies.
const POLL_TIMEOUT: Duration = Duration::from_secs(5);
/// A result that nobody collects is dropped after this time.
const RESULT_TIMEOUT: Duration = Duration::from_secs(600);

const DELETED: &str = "its file was deleted";

/// A file that is being uploaded.
#[derive(Clone)]
pub struct Upload {
    /// Who uploads it.
    pub task: Task,
    /// Their credentials, with which a track is replaced. `None` for a file that has a [`Receiver`].
    pub caller: Option<Requester>,
    /// The mount that the track belongs to. `None` if it is shared.
    pub mount: Option<MountName>,
    /// The file's path in the library.
    pub path: String,
    /// The file's size.
    pub bytes: u64,
    /// Identifies the content. It may be the SHA-256 in hexadecimal.
    pub key: String,
    /// Which tracks at its path it may replace.
    pub replacing: Replacing,
}

/// By default, an upload replaces only its own mount's track, and only the same song.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Replacing {
    /// Also a track with another artist and title.
    pub other_song: bool,
    /// Also a shared track. A shared upload may replace the one mount's track that has its path. The caller must be
    /// allowed to change all music.
    pub other_owner: bool,
}

/// The progress of an upload.
#[derive(Clone, Debug)]
pub enum UploadState {
    /// The node expects the data at this offset.
    Receiving(u64),
    /// The file is complete.
    Measuring,
    /// The file is a new track, or has replaced the audio of one.
    Added(Box<Added>),
    /// The track at its place already has the content.
    Duplicate(TrackId, Box<Track>),
    /// The [`Receiver`] has taken the file. The text is its warning, or empty.
    Taken(String),
}

/// Takes a complete upload that does not become a track. It returns a warning, or an empty text.
pub type Receiver = Box<dyn FnOnce(File, WorkPermit) -> BoxFuture<'static, Result<String, LibraryError>> + Send>;

type Outcome = Result<UploadState, Arc<LibraryError>>;

/// The task that adds a complete upload. It stops when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct Job {
    outcome: future::Shared<BoxFuture<'static, Outcome>>,
    task: tokio::task::AbortHandle,
    polled: Instant,
}

impl Job {
    pub(crate) fn is_abandoned(&self) -> bool {
        self.task.is_finished() && self.polled.elapsed() > RESULT_TIMEOUT
    }
}

impl Upload {
    /// The name of the partial file. It includes the path, so that two copies of a file can be uploaded at once.
    fn name(&self) -> String {
        let identity = format!("{}\0{}\0{}", self.bytes, self.path, self.key);
        HEXLOWER.encode(&scoped_hash(self.mount.as_ref(), identity.as_bytes()))
    }

    fn stated_hash(&self) -> Option<&str> {
        let is_hash = HEXLOWER.decode(self.key.as_bytes()).is_ok_and(|hash| hash.len() == Sha256::output_size());
        is_hash.then_some(&self.key)
    }

    fn check(&self, data: &[u8]) -> Result<(), LibraryError> {
        Track::check_path(&self.path)?;
        let problem = match self.bytes {
            0 => invalid!("it is empty"),
            bytes if bytes > Track::BYTES_MAX => invalid!("it is larger than {}", size::show(Track::BYTES_MAX)),
            _ if !(1..=KEY_BYTES_MAX).contains(&self.key.len()) => invalid!("key must have 1 to {KEY_BYTES_MAX} bytes"),
            _ if data.len() > TRACK_CHUNK_BYTES => invalid!("send at most {TRACK_CHUNK_BYTES} bytes at a time"),
            _ => return Ok(()),
        };
        Err(problem.into())
    }
}

impl Library {
    /// Stores a part of a file, and returns the upload's state. The caller must have checked the permission. The
    /// complete file becomes a track, unless there is a `receiver`.
    pub fn upload(
        &self,
        upload: Upload,
        offset: u64,
        data: Bytes,
        receiver: Option<Receiver>,
    ) -> BoxFuture<'_, Outcome> {
        let upload = Upload { path: unicode::composed(&upload.path).into(), ..upload };
        Box::pin(async move {
            let name = upload.name();
            let known = self.0.jobs.with(|jobs| {
                let job = jobs.get_mut(&name)?;
                job.polled = Instant::now();
                Some(job.clone())
            });
            let job = match known {
                Some(job) => job,
                None => match self.receive(&upload, offset, data, receiver.is_none()).await? {
                    UploadState::Measuring => self.start_job(upload, receiver)?,
                    state => return Ok(state),
                },
            };
            let Ok(outcome) = timeout(POLL_TIMEOUT, job.outcome).await else { return Ok(UploadState::Measuring) };
            self.0.jobs.with(|jobs| jobs.remove(&name));
            outcome
        })
    }

    fn start_job(&self, upload: Upload, receiver: Option<Receiver>) -> Result<Job, LibraryError> {
        let (library, name) = (self.clone(), upload.name());
        let start = move || {
            let task = AbortOnDropHandle::new(tokio::spawn(async move { library.finish(&upload, receiver).await }));
            let (handle, polled) = (task.abort_handle(), Instant::now());
            let outcome = async { task.await.map_err(io::Error::other).map_err(LibraryError::from)?.map_err(Arc::new) };
            Job { outcome: outcome.boxed().shared(), task: handle, polled }
        };
        self.0.jobs.with(|jobs| {
            if jobs.values().filter(|job| !job.task.is_finished()).count() >= JOBS_MAX {
                return Err(LibraryError::Busy);
            }
            Ok(jobs.entry(name).or_insert_with(start).clone())
        })
    }

    async fn receive(
        &self,
        upload: &Upload,
        offset: u64,
        data: Bytes,
        is_track: bool,
    ) -> Result<UploadState, LibraryError> {
        upload.check(&data)?;
        if data.is_empty() {
            // Without a majority, fail before the data is sent.
            self.0.files.ctx.raft.barrier().await?;
            if let Some(hash) = upload.stated_hash().filter(|_| is_track)
                && let Some(state) = self.0.add_duplicate(upload, hash).await?
            {
                return Ok(state);
            }
        }
        if offset.saturating_add(data.len() as u64) > upload.bytes {
            return Err(invalid!("the data ends after the stated size of the file").into());
        }
        let (files, total) = (self.0.files.clone(), upload.bytes);
        let file = self.partial_file(upload).await?;
        let write = move |_: &_| {
            let length = file.metadata()?.len();
            // The stored copy needs as much room as the upload.
            if files.measure_room()? < (2 * total).saturating_sub(length) {
                return Ok(None);
            } else if length == offset {
                file.write_all_at(&data, offset)?;
            }
            file.metadata().map(|it| Some(it.len()))
        };
        let length = self.0.files.on_disk(write).await?.ok_or(LibraryError::NoRoom)?;
        Ok(if length < total { UploadState::Receiving(length) } else { UploadState::Measuring })
    }

    /// Opens the file of an upload. A new one must first fit into the limits.
    async fn partial_file(&self, upload: &Upload) -> Result<File, LibraryError> {
        if let Some(file) = self.0.open_partial(upload).await? {
            return Ok(file);
        }
        let _permit = self.0.admission.acquire().await.map_err(io::Error::other)?;
        let (files, folder, name) = (self.0.files.clone(), self.0.partial_files.clone(), upload.name());
        let survey = move |_: &_| Ok::<_, io::Error>((folder.list()?, files.measure_room()?));
        let ((mut others, room_bytes), person) = (self.0.files.on_disk(survey).await?, &upload.task.person);
        others.retain(|other| other.name != name);
        let queued = self.0.work.list();
        let has_task = |name: &str| queued.iter().any(|task| task.id == id_of(name));
        let seen = Vec::from_iter(others.iter().map(|other| other.as_seen_by(person, has_task(&other.name))));
        let evicted = share::admit(upload.bytes, &seen, room_bytes, self.stored_bytes(person))?;
        let note = Note { person: person.clone(), label: upload.task.label.clone(), bytes: upload.bytes };
        let folder = self.0.partial_files.clone();
        let create = move |_: &_| {
            evicted.into_iter().try_for_each(|index| folder.delete(&others[index].name))?;
            folder.create(&name, &note)
        };
        self.0.files.on_disk(create).await?;
        self.0.open_partial(upload).await?.ok_or(LibraryError::Stopped(DELETED))
    }

    async fn finish(&self, upload: &Upload, receiver: Option<Receiver>) -> Result<UploadState, LibraryError> {
        let (shared, name) = (&self.0, upload.name());
        let work = |permit: WorkPermit| async move {
            let file = Arc::new(shared.open_partial(upload).await?.ok_or(LibraryError::Stopped(DELETED))?);
            let sha256 = shared.hash(&file, upload.bytes).await?;
            if upload.stated_hash().is_some_and(|stated| stated != sha256) {
                return Err(invalid!("it changed during the upload; add it again").into());
            }
            match receiver {
                None => shared.add(&permit, upload, &file, &sha256).await,
                Some(receiver) => {
                    check_length(&permit, &file, upload.bytes).await?;
                    receiver(file.try_clone()?, permit).await.map(UploadState::Taken)
                }
            }
        };
        let result = self.run_task_with_id(id_of(&name).to_owned(), upload.task.clone(), work).await;
        // After any other error, the next attempt needs no new upload.
        if matches!(result, Ok(_) | Err(LibraryError::Invalid(_) | LibraryError::Stopped(_) | LibraryError::Limit(_))) {
            let folder = shared.partial_files.clone();
            // The result stands. A file that is left behind expires.
            if let Err(error) = shared.files.on_disk(move |_| folder.delete(&name)).await {
                tracing::warn!(%error, "cannot delete a finished upload");
            }
        }
        result
    }
}

impl Shared {
    async fn open_partial(&self, upload: &Upload) -> Result<Option<File>, LibraryError> {
        let (folder, name) = (self.partial_files.clone(), upload.name());
        Ok(self.files.on_disk(move |_| folder.open(&name)).await?)
    }
}
