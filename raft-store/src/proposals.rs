//! Batches proposals. All commands that arrive while an entry is in flight share the next entry, so together they cost
//! one fdatasync per node. One entry also costs less to store and to replicate than many.

use std::{future::Future, sync::Arc, time::Duration};

use autoradio_machine::LogIndex;
use bytes::Bytes;
use tokio::sync::{Mutex, OwnedMutexGuard, mpsc, oneshot};

use crate::{ConsensusError, critical_tasks::CriticalTask, types::Outcome};

/// The queue length for proposals. Further proposers wait for a slot, within their own timeouts.
const WAITING_MAX: usize = 4_096;

/// Maximum number of commands in one log entry. This is enough for peak load, and few enough to apply without a
/// noticeable pause.
const COMMANDS_MAX: usize = 128;

/// Maximum size of one log entry, unless a single command is larger. The size is limited because later proposals must
/// wait until the entry is replicated.
const BYTES_MAX: usize = 256 * 1024;

/// The index and term of a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LogPosition {
    pub(crate) index: LogIndex,
    pub(crate) term: u64,
}

type ProposalReply = Result<(LogPosition, Outcome), Arc<ConsensusError>>;

struct QueuedProposal {
    command: Bytes,
    answer: oneshot::Sender<ProposalReply>,
}

/// Handle to the batching task. Cheap to clone. The task ends when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct ProposalBatcher {
    queue: mpsc::Sender<QueuedProposal>,
    /// Held while a log entry is in flight, and while proposals are paused.
    write_lock: Arc<Mutex<()>>,
}

impl ProposalBatcher {
    /// Spawns the task. `write` appends the commands as one entry, waits until it is applied, and returns its position
    /// and each command's outcome.
    pub(crate) fn start<F>(critical_task: CriticalTask, write: impl Fn(Vec<Bytes>) -> F + Send + 'static) -> Self
    where
        F: Future<Output = Result<(LogPosition, Vec<Outcome>), ConsensusError>> + Send,
    {
        let (queue, mut receiver) = mpsc::channel::<QueuedProposal>(WAITING_MAX);
        let write_lock = Arc::new(Mutex::new(()));
        let task_lock = write_lock.clone();
        tokio::spawn(async move {
            let mut left_over = None;
            while let Some(first) = next(&mut left_over, &mut receiver).await {
                let _guard = task_lock.lock().await;
                let batch = fill(first, &mut left_over, &mut receiver);
                let (commands, answers): (Vec<_>, Vec<_>) = batch.into_iter().map(|w| (w.command, w.answer)).unzip();
                send_results(answers, write(commands).await);
            }
            critical_task.finish();
        });
        Self { queue, write_lock }
    }

    /// Waits until no entry is in flight. No new entry is written until the returned guard is dropped.
    pub(crate) async fn pause(&self) -> OwnedMutexGuard<()> {
        self.write_lock.clone().lock_owned().await
    }

    /// Waits until the command is applied locally. A command that times out while still queued is never proposed.
    pub(crate) async fn propose(
        &self,
        command: Bytes,
        limit: Duration,
    ) -> Result<(LogPosition, Outcome), ConsensusError> {
        let (answer, receiver) = oneshot::channel();
        let stopped = || ConsensusError::Stopped("proposals are no longer accepted".into());
        let wait = async {
            self.queue.send(QueuedProposal { command, answer }).await.map_err(|_| stopped())?;
            receiver.await.map_err(|_| stopped())?.map_err(|shared| shared.copy())
        };
        tokio::time::timeout(limit, wait).await.map_err(|_| ConsensusError::Timeout(limit))?
    }
}

/// The next proposal that has not been cancelled.
async fn next(
    left_over: &mut Option<QueuedProposal>,
    receiver: &mut mpsc::Receiver<QueuedProposal>,
) -> Option<QueuedProposal> {
    loop {
        let found = match left_over.take() {
            Some(waiting) => waiting,
            None => receiver.recv().await?,
        };
        if !found.answer.is_closed() {
            return Some(found);
        }
    }
}

/// Builds a batch from the queued proposals. The first proposal that does not fit goes into `left_over`.
fn fill(
    first: QueuedProposal,
    left_over: &mut Option<QueuedProposal>,
    receiver: &mut mpsc::Receiver<QueuedProposal>,
) -> Vec<QueuedProposal> {
    let mut bytes = first.command.len();
    let mut batch = vec![first];
    while batch.len() < COMMANDS_MAX
        && let Ok(found) = receiver.try_recv()
    {
        if found.answer.is_closed() {
            continue;
        }
        bytes = bytes.saturating_add(found.command.len());
        if bytes > BYTES_MAX {
            *left_over = Some(found);
            break;
        }
        batch.push(found);
    }
    batch
}

/// Sends each proposer its result. Sending fails only if the proposer was cancelled.
fn send_results(
    answers: Vec<oneshot::Sender<ProposalReply>>,
    written: Result<(LogPosition, Vec<Outcome>), ConsensusError>,
) {
    match written {
        Ok((position, outcomes)) => {
            for (answer, outcome) in answers.into_iter().zip(outcomes) {
                drop(answer.send(Ok((position, outcome))));
            }
        }
        Err(error) => {
            let error = Arc::new(error);
            for answer in answers {
                drop(answer.send(Err(error.clone())));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use autoradio_machine::{Refusal, Response};
    use tokio::sync::Semaphore;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(5);

    type Entries = Arc<Mutex<Vec<Vec<Bytes>>>>;

    /// A batcher that records the commands of each entry. Writing an entry takes one permit from the semaphore.
    fn scripted() -> (ProposalBatcher, Entries, Arc<Semaphore>) {
        let (entries, gate) = (Entries::default(), Arc::new(Semaphore::new(0)));
        let (written, pass) = (entries.clone(), gate.clone());
        let critical_task = crate::critical_tasks::CriticalTasks::default().register("proposals");
        let proposals = ProposalBatcher::start(critical_task, move |commands: Vec<Bytes>| {
            let (written, pass) = (written.clone(), pass.clone());
            async move {
                pass.acquire().await.expect("never closed").forget();
                let outcome = |command: &Bytes| {
                    let refused = command.starts_with(b"bad").then_some(Refusal::EmptyKey);
                    Outcome { revision: 1, result: refused.map_or(Ok(Response::Done), Err) }
                };
                let outcomes = commands.iter().map(outcome).collect();
                let mut all = written.lock().unwrap();
                all.push(commands);
                Ok((LogPosition { index: all.len() as u64, term: 1 }, outcomes))
            }
        });
        (proposals, entries, gate)
    }

    #[tokio::test]
    async fn concurrent_proposals_share_an_entry_and_get_their_own_results() {
        let (proposals, entries, gate) = scripted();
        let mut writers = tokio::task::JoinSet::new();
        for i in 0..50 {
            let (proposals, command) = (proposals.clone(), if i == 7 { "bad" } else { "good" });
            writers.spawn(async move { proposals.propose(command.into(), TIMEOUT).await.unwrap().1.result.is_err() });
        }
        tokio::task::yield_now().await;
        gate.add_permits(50);
        assert_eq!(writers.join_all().await.into_iter().filter(|refused| *refused).count(), 1);
        assert!(entries.lock().unwrap().len() <= 3);
    }

    #[tokio::test]
    async fn cancelled_proposals_are_skipped_and_large_ones_are_not_batched() {
        let (proposals, entries, gate) = scripted();
        let first = proposals.propose("first".into(), TIMEOUT);
        let later = tokio::time::sleep(Duration::from_millis(10));
        let cancelled = async {
            later.await;
            proposals.propose("given up".into(), Duration::from_millis(10)).await
        };
        let large = async || {
            tokio::time::sleep(Duration::from_millis(10)).await;
            proposals.propose(vec![0; BYTES_MAX].into(), TIMEOUT).await
        };
        let open = async {
            tokio::time::sleep(Duration::from_millis(60)).await;
            gate.add_permits(10);
        };
        let (first, cancelled, one, two, ()) = tokio::join!(first, cancelled, large(), large(), open);
        assert!(first.is_ok() && one.is_ok() && two.is_ok());
        assert!(matches!(cancelled, Err(ConsensusError::Timeout(_))));
        assert_eq!(entries.lock().unwrap().iter().map(Vec::len).collect::<Vec<_>>(), [1, 1, 1]);
    }
}
