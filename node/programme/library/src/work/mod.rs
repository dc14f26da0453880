//! The one place where uploads and edits do their heavy work. A [`Task`] waits for its turn, and gets a [`WorkPermit`],
//! which starts its ffmpeg processes and measures its disk space.

mod queue;
pub(crate) mod share;

use std::{fs::File, io, pin::pin, sync::Arc, time::Duration};

use autoradio_files::Locked;
use autoradio_machine::library::AudioId;
use autoradio_runtime::{
    child::{Ffmpeg, FfmpegLimits},
    watched::WatchExt,
};
use futures_util::future::BoxFuture;
use ring::rand::{SystemRandom, generate};
use tokio::{process::ChildStdout, sync::watch, time::sleep};
use tokio_util::sync::CancellationToken;

use self::{queue::Queue, share::Person};
use crate::{Library, LibraryError, UNDO_MS};

/// How often a task checks that its person still has the permission.
const PERMISSION_INTERVAL: Duration = Duration::from_secs(2);
/// The CPU time that any run of ffmpeg may take.
const CPU_TIME_MIN: Duration = Duration::from_secs(60);
/// The slowest acceptable speed of ffmpeg, as a multiple of real time. It encodes MP3 at about 50.
const SPEED_MIN: u32 = 8;

/// Checks whether a person may still do what they asked for.
pub type Permission = Arc<dyn Fn() -> BoxFuture<'static, bool> + Send + Sync>;

/// An upload, an edit, or the building of an episode.
#[derive(Clone)]
pub struct Task {
    /// Who asked for it.
    pub person: Person,
    /// Its description, for the list of unfinished uploads.
    pub label: String,
    /// `None` for the node's own work.
    pub permission: Option<Permission>,
}

/// A task in the queue.
#[derive(Clone, Debug)]
pub(crate) struct Queued {
    pub(crate) id: String,
    pub(crate) person: String,
    pub(crate) label: String,
    pub(crate) is_running: bool,
    /// The room that the task is about to use.
    pub(crate) claimed_bytes: u64,
    pub(crate) cancel: CancellationToken,
}

/// The state that a node's tasks share.
#[derive(Default)]
pub(crate) struct Work {
    queue: watch::Sender<Queue<Queued>>,
    /// The audio that tasks have stored lately. It stays on the disk for a day after it is replaced or removed.
    stored: Locked<Vec<StoredAudio>>,
}

/// Audio that a task has stored.
#[derive(Clone)]
pub(crate) struct StoredAudio {
    pub(crate) person: Person,
    pub(crate) label: String,
    pub(crate) audio: AudioId,
    pub(crate) bytes: u64,
}

impl Work {
    pub(crate) fn list(&self) -> Vec<Queued> {
        let describe = |entry: &queue::Entry<Queued>| Queued { is_running: entry.is_running, ..entry.task.clone() };
        self.queue.with_value(|queue| queue.entries.values().map(describe).collect())
    }
}

/// A task's place in the queue. Dropping it lets the next task start.
pub struct WorkPermit {
    pub(crate) library: Library,
    person: Person,
    label: String,
    ticket: u64,
}

impl Drop for WorkPermit {
    fn drop(&mut self) {
        self.library.0.work.queue.send_modify(|queue| queue.remove(self.ticket));
    }
}

impl Library {
    /// Runs `work` when it is the task's turn. It is stopped if its permission ends, or if an owner deletes it.
    ///
    /// # Errors
    /// The error of `work`, or [`LibraryError::Stopped`].
    pub async fn run_task<T, E: From<LibraryError>, F: Future<Output = Result<T, E>>>(
        &self,
        task: Task,
        work: impl FnOnce(WorkPermit) -> F,
    ) -> Result<T, E> {
        let id = format!("{:016x}", random().map_err(LibraryError::from)?);
        self.run_task_with_id(id, task, work).await
    }

    pub(crate) async fn run_task_with_id<T, E: From<LibraryError>, F: Future<Output = Result<T, E>>>(
        &self,
        id: String,
        task: Task,
        work: impl FnOnce(WorkPermit) -> F,
    ) -> Result<T, E> {
        let (Task { person, label, permission }, cancel) = (task, CancellationToken::new());
        let name = person.name.clone();
        let queued = Queued {
            id,
            person: name,
            label: label.clone(),
            is_running: false,
            claimed_bytes: 0,
            cancel: cancel.clone(),
        };
        let (queue, mut ticket) = (&self.0.work.queue, 0);
        queue.send_modify(|queue| ticket = queue.add(&person.name, queued));
        let permit = WorkPermit { library: self.clone(), person, label, ticket };
        let run = async {
            // Every task ahead has timeouts of its own.
            let mut changes = queue.subscribe();
            while !queue.with_value(|queue| queue.is_running(ticket)) && changes.changed().await.is_ok() {}
            Box::pin(work(permit)).await
        };
        tokio::select! {
            result = pin!(run) => result,
            () = cancel.cancelled() => Err(LibraryError::Stopped("an owner has deleted it").into()),
            () = permission_ends(permission) => Err(LibraryError::Stopped("the permission for it has ended").into()),
        }
    }

    /// The audio from this node's tasks that is still on the disk, and no longer or not yet in the index.
    pub(crate) fn replaced_audio(&self) -> Vec<StoredAudio> {
        let (catalog, now_ms) = (self.context().raft.catalog(), self.0.files.now_ms());
        let is_replaced = |it: &StoredAudio| catalog.library.discarded.get(&it.audio).is_some_and(|ms| *ms > now_ms);
        self.0.work.stored.with(|stored| {
            stored.retain(|it| it.audio.added_ms + UNDO_MS > now_ms || is_replaced(it));
            stored.iter().filter(|it| is_replaced(it)).cloned().collect()
        })
    }

    /// The bytes that count against a DJ's limit; `None` for other people.
    pub(crate) fn stored_bytes(&self, person: &Person) -> Option<u64> {
        let replaced_bytes: u64 =
            self.replaced_audio().iter().filter(|it| it.person == *person).map(|it| it.bytes).sum();
        Some(person.indexed_bytes(&self.context().raft.catalog())? + replaced_bytes)
    }
}

async fn permission_ends(permission: Option<Permission>) {
    let Some(is_permitted) = permission else { return std::future::pending().await };
    loop {
        sleep(PERMISSION_INTERVAL).await;
        if !is_permitted().await {
            return;
        }
    }
}

pub(crate) fn random() -> io::Result<u64> {
    let bytes = generate(&SystemRandom::new()).map_err(|_| io::Error::other("no random numbers"))?;
    Ok(u64::from_be_bytes(bytes.expose()))
}

impl WorkPermit {
    /// Starts ffmpeg on a file with up to `length` of audio. See [`Ffmpeg::start_on`].
    ///
    /// # Errors
    /// ffmpeg is not installed or cannot be started.
    pub async fn start_ffmpeg(
        &self,
        file: &File,
        input_options: &str,
        options: &str,
        length: Duration,
    ) -> Result<(Ffmpeg, ChildStdout), LibraryError> {
        let limits = FfmpegLimits { cpu_time: Some(CPU_TIME_MIN + length / SPEED_MIN), ..FfmpegLimits::AUDIO };
        // An encoder would start a thread for each CPU, and their stacks count against the memory.
        let options = format!("-threads 1 {options}");
        let (ffmpeg, output) = Ffmpeg::start_on(file.try_clone()?, input_options, &options, limits).await?;
        ffmpeg.lower_priority();
        Ok((ffmpeg, output))
    }

    /// Claims room for `bytes` more on the disk, in place of the task's earlier claim.
    ///
    /// # Errors
    /// They would use the reserve or the room of other tasks, or exceed the person's limit.
    pub async fn claim_room(&self, bytes: u64) -> Result<(), LibraryError> {
        let (shared, files) = (&self.library.0, self.library.0.files.clone());
        let room_bytes = shared.files.on_disk(move |_| files.measure_room()).await?;
        let (stored_bytes, mut result) = (self.library.stored_bytes(&self.person), Ok(()));
        shared.work.queue.send_if_modified(|queue| {
            let others = queue.entries.iter().filter(|(ticket, _)| **ticket != self.ticket);
            let claimed_bytes = others.map(|(_, entry)| entry.task.claimed_bytes).sum();
            result = share::check(bytes, room_bytes.saturating_sub(claimed_bytes), stored_bytes);
            if let Some(own) = queue.entries.get_mut(&self.ticket) {
                own.task.claimed_bytes = if result.is_ok() { bytes } else { 0 };
            }
            // No waiting task depends on a claim.
            false
        });
        result
    }

    /// Ends the task's claim, once it has written its files.
    pub(crate) fn release_room(&self) {
        self.library.0.work.queue.send_modify(|queue| {
            if let Some(own) = queue.entries.get_mut(&self.ticket) {
                own.task.claimed_bytes = 0;
            }
        });
    }

    pub(crate) fn count_stored(&self, audio: AudioId, bytes: u64) {
        let stored = StoredAudio { person: self.person.clone(), label: self.label.clone(), audio, bytes };
        self.library.0.work.stored.with(|all| all.push(stored));
    }
}
