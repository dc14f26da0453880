//! Batches the read-index requests of linearizable reads, like etcd's `linearizableReadLoop`. One heartbeat round is in
//! flight at a time. All readers that arrive meanwhile share the next round.

use std::{future::Future, sync::Arc, time::Duration};

use autoradio_machine::LogIndex;
use tokio::sync::{mpsc, oneshot};

use crate::{ConsensusError, critical_tasks::CriticalTask};

/// Capacity of the queue of waiting readers. It is larger than the number of connections that a node can have.
const WAITERS_MAX: usize = 65_536;

type RoundResult = Result<LogIndex, Arc<ConsensusError>>;

/// Handle to the task that confirms leadership for batches of reads. Cheap to clone. The task ends when the last clone
/// is dropped.
#[derive(Clone)]
pub(crate) struct ReadBarrier {
    waiters: mpsc::Sender<oneshot::Sender<RoundResult>>,
}

impl ReadBarrier {
    /// Spawns the task. `round` confirms leadership and returns the read index.
    pub(crate) fn start<F>(critical_task: CriticalTask, round: impl Fn() -> F + Send + 'static) -> Self
    where
        F: Future<Output = Result<LogIndex, ConsensusError>> + Send,
    {
        let (waiters, mut receiver) = mpsc::channel::<oneshot::Sender<RoundResult>>(WAITERS_MAX);
        tokio::spawn(async move {
            while let Some(first) = receiver.recv().await {
                // Let other runnable readers enqueue first. Otherwise the first reader of a burst would get a round to
                // itself, and the other readers would have to wait for that round to end.
                tokio::task::yield_now().await;
                let mut waiting = vec![first];
                while let Ok(next) = receiver.try_recv() {
                    waiting.push(next);
                }
                let answer = round().await.map_err(Arc::new);
                for waiter in waiting {
                    // Sending fails only if the reader was cancelled.
                    drop(waiter.send(answer.clone()));
                }
            }
            critical_task.finish();
        });
        Self { waiters }
    }

    pub(crate) async fn read_index(&self, timeout: Duration) -> Result<LogIndex, ConsensusError> {
        let (sender, receiver) = oneshot::channel();
        let stopped = || ConsensusError::Stopped("the node no longer serves reads".into());
        let wait = async {
            self.waiters.send(sender).await.map_err(|_| stopped())?;
            receiver.await.map_err(|_| stopped())?.map_err(|shared| shared.copy())
        };
        tokio::time::timeout(timeout, wait).await.map_err(|_| ConsensusError::Timeout(timeout))?
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;
    use crate::critical_tasks::CriticalTasks;

    fn critical_task() -> CriticalTask {
        CriticalTasks::default().register("reads")
    }

    #[tokio::test]
    async fn many_readers_share_few_rounds() {
        let rounds = Arc::new(AtomicU64::new(0));
        let (count, gate) = (rounds.clone(), Arc::new(tokio::sync::Semaphore::new(0)));
        let open = gate.clone();
        let barrier = ReadBarrier::start(critical_task(), move || {
            let (count, gate) = (count.clone(), gate.clone());
            async move {
                gate.acquire().await.expect("never closed").forget();
                Ok(count.fetch_add(1, Ordering::Relaxed))
            }
        });
        let mut readers = tokio::task::JoinSet::new();
        for _ in 0..100 {
            let barrier = barrier.clone();
            readers.spawn(async move { barrier.read_index(Duration::from_secs(5)).await });
        }
        tokio::task::yield_now().await;
        open.add_permits(10);
        while let Some(answer) = readers.join_next().await {
            assert!(answer.expect("no panic").is_ok());
        }
        assert!(rounds.load(Ordering::Relaxed) <= 3, "{rounds:?}");
    }

    #[tokio::test]
    async fn a_round_that_never_ends_is_a_timeout() {
        let barrier = ReadBarrier::start(critical_task(), || async { std::future::pending().await });
        let error = barrier.read_index(Duration::from_millis(10)).await.expect_err("the round never completes");
        assert!(matches!(error, ConsensusError::Timeout(_)));
    }
}
