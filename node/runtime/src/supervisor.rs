//! Restarts background tasks that panic or return early. A node that lost such a task would look healthy but do only
//! part of its work.
//!
//! A failed task does not terminate the process. The cause of a panic would probably recur after a restart, and on
//! other nodes too, while audio can keep playing without most tasks for a moment. Tasks that Raft depends on are the
//! exception: their failure stops Raft and the process (`raft-store/src/critical_tasks.rs`).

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
const AGAIN: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));

/// One run of a task, which borrows the task's state.
pub type Work<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

/// A type-erased task with its state, so that the restart loop and tokio's task code are compiled once instead of about
/// 50 times.
trait Task: Send {
    fn begin(&mut self, stop: CancellationToken) -> Work<'_>;
}

impl<T: Send, F: for<'a> FnMut(&'a mut T, CancellationToken) -> Work<'a> + Send> Task for (T, F) {
    fn begin(&mut self, stop: CancellationToken) -> Work<'_> {
        (self.1)(&mut self.0, stop)
    }
}

/// Spawns background tasks and restarts them when they fail. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Lasting {
    tasks: TaskTracker,
    stop: CancellationToken,
    broken: Counter,
}

impl Lasting {
    /// Creates a supervisor that spawns on `tasks`, shuts down on `stop` and counts restarts in `restarts`.
    #[must_use]
    pub fn new(tasks: TaskTracker, stop: CancellationToken, broken: Counter) -> Self {
        Self { tasks, stop, broken }
    }

    /// Returns a supervisor whose tasks end when `stop` is cancelled. That must happen no later than the node's
    /// shutdown.
    #[must_use]
    pub fn until(&self, stop: CancellationToken) -> Self {
        Self { stop, ..self.clone() }
    }

    /// Keeps a task running until shutdown. Each run receives `state`, as the previous run left it, and the shutdown
    /// token.
    pub fn keep<T: Send + 'static>(
        &self,
        what: &'static str,
        own: T,
        run: impl for<'a> FnMut(&'a mut T, CancellationToken) -> Work<'a> + Send + 'static,
    ) {
        self.spawn(what, Box::new((own, run)), false);
    }

    /// Like [`Self::supervise`], for a task that may complete. It is restarted only after a panic.
    pub fn finish<T: Send + 'static>(
        &self,
        what: &'static str,
        own: T,
        run: impl for<'a> FnMut(&'a mut T, CancellationToken) -> Work<'a> + Send + 'static,
    ) {
        self.spawn(what, Box::new((own, run)), true);
    }

    fn spawn(&self, what: &'static str, task: Box<dyn Task>, may_end: bool) {
        self.tasks.spawn(self.clone().run(what, task, may_end));
    }

    async fn run(self, what: &'static str, mut task: Box<dyn Task>, may_end: bool) {
        let mut backoff = Backoff::new(AGAIN.0, AGAIN.1);
        loop {
            let began = Instant::now();
            let work = async { task.begin(self.stop.clone()).await };
            // A panic can leave only the task's own state half updated, and each run re-reads the node's state.
            let ended = AssertUnwindSafe(work).catch_unwind().await;
            if self.stop.is_cancelled() || (may_end && ended.is_ok()) {
                return;
            }
            self.broken.inc();
            let how = if ended.is_ok() { "ended" } else { "panicked" };
            tracing::error!("{what} has {how}, which is a bug; restarting it");
            if began.elapsed() > AGAIN.1 {
                backoff.reset();
            }
            if self.stop.run_until_cancelled(tokio::time::sleep(backoff.step())).await.is_none() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lasting() -> Lasting {
        Lasting::new(TaskTracker::new(), CancellationToken::new(), Counter::default())
    }

    async fn all_ended(lasting: &Lasting) {
        lasting.tasks.close();
        tokio::time::timeout(Duration::from_secs(10), lasting.tasks.wait()).await.expect("the tasks end in time");
    }

    /// Without restarts, a failed task could leave sources unclaimed or a port closed until the node was restarted.
    #[tokio::test]
    async fn what_panics_or_ends_is_begun_anew_with_what_it_had() {
        let lasting = lasting();
        let (sender, mut lives) = tokio::sync::mpsc::unbounded_channel();
        lasting.keep("a task", (0, sender), |(life, sender), stop| {
            Box::pin(async move {
                *life += 1;
                sender.send(*life).expect("the receiver is alive");
                match life {
                    1 => panic!("on purpose"),
                    2 => {}
                    _ => stop.cancelled().await,
                }
            })
        });
        for life in 1..=3 {
            assert_eq!(lives.recv().await, Some(life));
        }
        assert_eq!(lasting.broken.get(), 2);
        lasting.stop.cancel();
        all_ended(&lasting).await;
        assert_eq!(lives.recv().await, None, "the task is not restarted after shutdown");
    }

    #[tokio::test]
    async fn what_may_end_does_when_it_is_done_and_not_by_a_panic() {
        let lasting = lasting();
        lasting.finish("a task", 0, |life, _| {
            Box::pin(async move {
                *life += 1;
                assert!(*life > 1, "on purpose");
            })
        });
        all_ended(&lasting).await;
        assert_eq!(lasting.broken.get(), 1);
    }
}

//~ AGAIN>RESTART_DELAY Work>TaskFuture Lasting>Supervisor lasting>supervisor broken>restarts keep>supervise finish>supervise_to_completion own>state what>name begin>start life>attempt lives>attempts what_panics_or_ends_is_begun_anew_with_what_it_had>task_that_panics_or_returns_is_restarted_with_its_state what_may_end_does_when_it_is_done_and_not_by_a_panic>finite_task_is_restarted_only_after_a_panic
