//! The async interface to the writer thread and to the threads that run queries.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    path::PathBuf,
    sync::Arc,
    thread,
    time::Duration,
};

use autoradio_history_db::{self as db, Interrupter, Reader};
use autoradio_runtime::watched::WatchExt;
use tokio::{
    sync::{Semaphore, mpsc, oneshot, watch},
    time::timeout,
};

use super::{Writer, state::State};
use crate::{Context, error::HistoryError};

/// The most jobs that wait for the writer thread. A job holds at most one batch of about 1 MiB.
const QUEUED_JOBS_MAX: usize = 16;
/// A job that takes longer than this, including its time in the queue, means that the disk has stalled.
const JOB_TIMEOUT: Duration = Duration::from_secs(30);
/// The most queries that run at once on a node. Each has a thread and a page cache of its own.
const READERS_MAX: usize = 4;
/// How long a query waits for one of those threads.
const READER_WAIT: Duration = Duration::from_secs(30);

type Job = Box<dyn FnOnce(&mut Writer) + Send>;

/// This node's history database. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Database {
    pub(crate) context: Arc<Context>,
    /// When this process began to keep the history.
    pub(crate) started_ms: u64,
    state: Arc<watch::Sender<State>>,
    jobs: mpsc::Sender<Job>,
    readers: Arc<Semaphore>,
}

/// Guard that interrupts a query when nobody waits for its result any more.
struct QueryGuard(Interrupter);

impl Drop for QueryGuard {
    fn drop(&mut self) {
        self.0.interrupt();
    }
}

impl Database {
    /// Starts the writer thread. It does no IO until it gets a job, and nothing waits for it to end.
    pub(crate) fn new(context: Context) -> Self {
        let state = Arc::new(watch::Sender::new(State::default()));
        let (jobs, mut queue) = mpsc::channel::<Job>(QUEUED_JOBS_MAX);
        let (own_context, own_state) = (context.clone(), state.clone());
        let run = move || {
            let mut writer = Writer::new(own_context, own_state);
            while let Some(job) = queue.blocking_recv() {
                // SQLite rolls back the transaction of a job that panics, so the writer stays usable.
                if catch_unwind(AssertUnwindSafe(|| job(&mut writer))).is_err() {
                    tracing::error!("a history job panicked, which is a bug");
                }
                if writer.is_closed() {
                    break;
                }
            }
        };
        if let Err(error) = thread::Builder::new().name("history-write".into()).spawn(run) {
            tracing::error!(%error, "cannot start the history thread; restart the node");
        }
        let started_ms = context.now_ms().unsigned_abs();
        Self { context: Arc::new(context), started_ms, state, jobs, readers: Arc::new(Semaphore::new(READERS_MAX)) }
    }

    pub(crate) fn state<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        self.state.with_value(read)
    }

    /// Completes once records cannot be stored.
    pub(crate) async fn has_unstored_records(&self) {
        let mut changes = self.state.subscribe();
        while self.state(|state| state.unstored_from_ms.is_none()) && changes.changed().await.is_ok() {}
    }

    pub(crate) fn update(&self, change: impl FnOnce(&mut State)) {
        self.state.send_modify(change);
    }

    /// Identifies the open database. See [`crate::rules::inventory::Inventory::generation`].
    pub(crate) fn generation(&self) -> u64 {
        self.state(|state| state.inventory.generation())
    }

    /// Runs `work` on the writer thread. If it finds the database damaged, the database is replaced.
    pub(crate) async fn write<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Writer) -> Result<T, HistoryError> + Send + 'static,
    ) -> Result<T, HistoryError> {
        let (sender, result) = oneshot::channel();
        let job: Job = Box::new(move |writer| {
            let outcome = work(writer);
            if let Err(HistoryError::Database(db::Error::Damaged(reason))) = &outcome {
                writer.replace_damaged(reason);
            }
            // The caller may have timed out.
            drop(sender.send(outcome));
        });
        let done = async {
            self.jobs.send(job).await.map_err(|_| HistoryError::Stopped)?;
            result.await.map_err(|_| HistoryError::Stopped)?
        };
        timeout(JOB_TIMEOUT, done).await.map_err(|_| HistoryError::Stalled(JOB_TIMEOUT))?
    }

    /// Waits until the writer thread stops responding. A read from the same disk is then unlikely to finish.
    pub(crate) async fn stalled(&self) -> HistoryError {
        let mut changes = self.state.subscribe();
        while !self.state(|state| state.is_stalled) && changes.changed().await.is_ok() {}
        HistoryError::Stalled(JOB_TIMEOUT)
    }

    /// Stores the newest observations and a heartbeat now.
    pub(crate) async fn flush(&self) -> Result<(), HistoryError> {
        self.write(|writer| {
            writer.record(true);
            Ok(())
        })
        .await
    }

    /// Runs `work` on a thread of its own. If it finds the database damaged, the database is replaced.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        limit: Duration,
        work: impl FnOnce(&Reader) -> db::Result<T> + Send + 'static,
    ) -> Result<T, HistoryError> {
        self.read_generation(self.generation(), limit, work).await
    }

    /// Like [`Self::read`], but fails if another database has replaced the one of `generation`.
    pub(crate) async fn read_generation<T: Send + 'static>(
        &self,
        generation: u64,
        limit: Duration,
        work: impl FnOnce(&Reader) -> db::Result<T> + Send + 'static,
    ) -> Result<T, HistoryError> {
        if !self.state(State::is_open) {
            return Err(HistoryError::NotOpen);
        }
        // The generation changes before the file does, so it is compared after the file has been opened.
        let database = self.clone();
        let work = move |reader: &Reader| (database.generation() == generation).then(|| work(reader)).transpose();
        let outcome = self.read_file(self.context.database_file(), limit, work).await;
        if let Err(HistoryError::Database(db::Error::Damaged(reason))) = &outcome {
            let (database, reason) = (self.clone(), reason.clone());
            let replace = move |writer: &mut Writer| {
                // Several queries can find the same damage.
                if database.generation() == generation {
                    writer.replace_damaged(&reason);
                }
                Ok(())
            };
            self.write(replace).await?;
        }
        outcome?.ok_or(HistoryError::Replaced)
    }

    /// Runs `work` on a thread of its own, with a read-only connection to any history database.
    pub(crate) async fn read_file<T: Send + 'static>(
        &self,
        file: PathBuf,
        limit: Duration,
        work: impl FnOnce(&Reader) -> db::Result<T> + Send + 'static,
    ) -> Result<T, HistoryError> {
        let permit = timeout(READER_WAIT, self.readers.clone().acquire_owned()).await;
        let permit = permit.ok().and_then(Result::ok).ok_or(HistoryError::Busy)?;
        // The guard stays in its channel until this future is dropped.
        let ((guard_sender, _guard), (sender, result)) = (oneshot::channel(), oneshot::channel());
        thread::Builder::new().name("history-read".into()).spawn(move || {
            let outcome = Reader::open(&file).and_then(|reader| {
                guard_sender.send(QueryGuard(reader.interrupter())).map_err(|_| db::Error::Interrupted)?;
                work(&reader)
            });
            drop(permit);
            // The caller may have timed out.
            drop(sender.send(outcome));
        })?;
        let outcome = timeout(limit, result).await.map_err(|_| HistoryError::QueryTimedOut(limit))?;
        Ok(outcome.map_err(|_| db::Error::Interrupted)??)
    }
}
