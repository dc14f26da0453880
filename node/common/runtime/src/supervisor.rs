//! Restarts background tasks that panic or return early. A node that lost such a task would look healthy but do only
//! part of its work.
//!
//! A failed task does not terminate the process, for two reasons. The cause of a panic would probably recur after a
//! restart, and on other nodes too. Also, audio keeps playing through a brief outage of most tasks.
//!
//! Tasks that Raft depends on are the exception: their failure stops Raft and the process
//! (`raft-store/src/critical_tasks.rs`).

use std::{
    panic::AssertUnwindSafe,
    pin::Pin,
    time::{Duration, Instant},
};

use futures_util::FutureExt;
use prometheus_client::metrics::counter::Counter;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::backoff::Backoff;

/// Initial and maximum restart delay. A task that runs for longer than the maximum resets the backoff.
const RESTART_DELAY: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));

/// One run of a task, which borrows the task's state.
pub type TaskFuture<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

/// A type-erased task with its state. Type erasure lets the restart loop and tokio's task code be compiled once instead
/// of about 50 times.
trait Task: Send {
    fn start(&mut self, stop: CancellationToken) -> TaskFuture<'_>;
}

impl<T: Send, F: for<'a> FnMut(&'a mut T, CancellationToken) -> TaskFuture<'a> + Send> Task for (T, F) {
    fn start(&mut self, stop: CancellationToken) -> TaskFuture<'_> {
        (self.1)(&mut self.0, stop)
    }
}

/// Spawns background tasks and restarts them when they fail. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Supervisor {
    tasks: TaskTracker,
    stop: CancellationToken,
    restarts: Counter,
}

impl Supervisor {
    /// Creates a supervisor that spawns on `tasks`, shuts down on `stop` and counts restarts in `restarts`.
    #[must_use]
    pub fn new(tasks: TaskTracker, stop: CancellationToken, restarts: Counter) -> Self {
        Self { tasks, stop, restarts }
    }

    /// Returns a supervisor whose tasks end when `stop` is cancelled. The caller must cancel `stop` no later than the
    /// node's shutdown.
    #[must_use]
    pub fn until(&self, stop: CancellationToken) -> Self {
        Self { stop, ..self.clone() }
    }

    /// Keeps a task running until shutdown, restarting it if it ends. Each run receives the shutdown token and `state`,
    /// including any changes made by the previous run.
    pub fn supervise<T: Send + 'static>(
        &self,
        name: &'static str,
        state: T,
        run: impl for<'a> FnMut(&'a mut T, CancellationToken) -> TaskFuture<'a> + Send + 'static,
    ) {
        self.spawn(name, Box::new((state, run)), false);
    }

    /// Like [`Self::supervise`], for a task that may complete. It is restarted only after a panic.
    pub fn supervise_to_completion<T: Send + 'static>(
        &self,
        name: &'static str,
        state: T,
        run: impl for<'a> FnMut(&'a mut T, CancellationToken) -> TaskFuture<'a> + Send + 'static,
    ) {
        self.spawn(name, Box::new((state, run)), true);
    }

    fn spawn(&self, name: &'static str, task: Box<dyn Task>, may_end: bool) {
        self.tasks.spawn(self.clone().run(name, task, may_end));
    }

    async fn run(self, name: &'static str, mut task: Box<dyn Task>, may_end: bool) {
        let mut backoff = Backoff::new(RESTART_DELAY.0, RESTART_DELAY.1);
        loop {
            let began = Instant::now();
            let work = async { task.start(self.stop.clone()).await };
            // Unwinding is safe here: a panic can leave only the task's own state half updated, and each run re-reads
            // the node's state.
            let ended = AssertUnwindSafe(work).catch_unwind().await;
            if self.stop.is_cancelled() || (may_end && ended.is_ok()) {
                return;
            }
            self.restarts.inc();
            let how = if ended.is_ok() { "ended" } else { "panicked" };
            tracing::error!("{name} {how} unexpectedly, which is a bug; restarting it");
            if began.elapsed() > RESTART_DELAY.1 {
                backoff.reset();
            }
            if self.stop.run_until_cancelled(tokio::time::sleep(backoff.next_delay())).await.is_none() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn supervisor() -> Supervisor {
        Supervisor::new(TaskTracker::new(), CancellationToken::new(), Counter::default())
    }

    async fn all_ended(supervisor: &Supervisor) {
        supervisor.tasks.close();
        tokio::time::timeout(Duration::from_secs(10), supervisor.tasks.wait()).await.expect("the tasks end in time");
    }

    /// Without restarts, a failed task could leave sources unclaimed or a port closed until the node was restarted.
    #[tokio::test]
    async fn task_that_panics_or_returns_is_restarted_with_its_state() {
        let supervisor = supervisor();
        let (sender, mut attempts) = tokio::sync::mpsc::unbounded_channel();
        supervisor.supervise("a task", (0, sender), |(attempt, sender), stop| {
            Box::pin(async move {
                *attempt += 1;
                sender.send(*attempt).expect("the receiver is alive");
                match attempt {
                    1 => panic!("on purpose"),
                    2 => {}
                    _ => stop.cancelled().await,
                }
            })
        });
        for attempt in 1..=3 {
            assert_eq!(attempts.recv().await, Some(attempt));
        }
        assert_eq!(supervisor.restarts.get(), 2);
        supervisor.stop.cancel();
        all_ended(&supervisor).await;
        assert_eq!(attempts.recv().await, None, "the task is not restarted after shutdown");
    }

    #[tokio::test]
    async fn finite_task_is_restarted_only_after_a_panic() {
        let supervisor = supervisor();
        supervisor.supervise_to_completion("a task", 0, |attempt, _| {
            Box::pin(async move {
                *attempt += 1;
                assert!(*attempt > 1, "on purpose");
            })
        });
        all_ended(&supervisor).await;
        assert_eq!(supervisor.restarts.get(), 1);
    }
}
