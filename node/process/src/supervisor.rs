//! Tasks that a node needs for as long as it runs. Each has an owner, who begins it anew where it panics, or ends before it
//! was told to: a node without one of them would look like one, and do only a part of its work.
//!
//! The process does not end for it. What makes a task panic would be there after a restart, too, and on the other nodes
//! besides; most of them can be done without for a moment while sound goes on. What the consensus cannot do without ends it
//! (`raft-store/src/critical_tasks.rs`), and the process with it.

use std::{
    panic::AssertUnwindSafe,
    pin::Pin,
    time::{Duration, Instant},
};

use futures_util::FutureExt;
use prometheus_client::metrics::counter::Counter;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::backoff::Backoff;

/// First and longest wait before one is begun anew. One that has run for longer than the longest is well.
const AGAIN: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));

/// What a task does, with what is its own.
pub type Work<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

/// A task with what is its own, whatever that is: so the loop around it, and tokio's, are compiled once and not for each of fifty.
trait Task: Send {
    fn begin(&mut self, stop: CancellationToken) -> Work<'_>;
}

impl<T: Send, F: for<'a> FnMut(&'a mut T, CancellationToken) -> Work<'a> + Send> Task for (T, F) {
    fn begin(&mut self, stop: CancellationToken) -> Work<'_> {
        (self.1)(&mut self.0, stop)
    }
}

/// Owns such tasks. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Lasting {
    tasks: TaskTracker,
    stop: CancellationToken,
    broken: Counter,
}

impl Lasting {
    /// Tasks that are counted by `tasks`, and end with `stop`; those that are begun anew are counted by `broken`.
    #[must_use]
    pub fn new(tasks: TaskTracker, stop: CancellationToken, broken: Counter) -> Self {
        Self { tasks, stop, broken }
    }

    /// The same owner, of tasks that end with `stop`: with the node's, or before.
    #[must_use]
    pub fn until(&self, stop: CancellationToken) -> Self {
        Self { stop, ..self.clone() }
    }

    /// Keeps a task running until the node stops. It is handed `own` each time, as it left it, and the token to end by.
    pub fn keep<T: Send + 'static>(
        &self,
        what: &'static str,
        own: T,
        run: impl for<'a> FnMut(&'a mut T, CancellationToken) -> Work<'a> + Send + 'static,
    ) {
        self.spawn(what, Box::new((own, run)), false);
    }

    /// The same for a task that has an end of its own.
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
            // What was half done when it panicked is the task's own: it looks at the world anew.
            let ended = AssertUnwindSafe(work).catch_unwind().await;
            if self.stop.is_cancelled() || (may_end && ended.is_ok()) {
                return;
            }
            self.broken.inc();
            let how = if ended.is_ok() { "ended" } else { "panicked" };
            tracing::error!("{what} has {how}, which is a bug; it is begun anew");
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
        tokio::time::timeout(Duration::from_secs(10), lasting.tasks.wait()).await.expect("they end when told to");
    }

    /// Sources were claimed by nobody, or no port was listened at, until somebody started the node again.
    #[tokio::test]
    async fn what_panics_or_ends_is_begun_anew_with_what_it_had() {
        let lasting = lasting();
        let (sender, mut lives) = tokio::sync::mpsc::unbounded_channel();
        lasting.keep("a task", (0, sender), |(life, sender), stop| {
            Box::pin(async move {
                *life += 1;
                sender.send(*life).expect("it is waited for");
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
        assert_eq!(lives.recv().await, None, "its end was wanted");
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
