//! Detects the unexpected exit of a task or thread that the consensus depends on.
//!
//! A node that has lost such a task can look healthy: it remains leader but applies nothing. Each of these tasks
//! therefore holds a [`CriticalTask`] guard. If a guard is dropped without `finish`, for example by a panic, the
//! consensus stops.

use autoradio_runtime::watched::WatchReceiverExt;
use tokio::sync::watch;

/// Records why the first critical task failed. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct CriticalTasks(watch::Sender<Option<String>>);

/// Guard that a critical task or thread holds while it runs.
#[derive(Debug)]
pub(crate) struct CriticalTask {
    name: &'static str,
    tasks: CriticalTasks,
    may_end: bool,
}

impl CriticalTasks {
    /// Creates a guard. `name` identifies the task in the error message.
    pub(crate) fn register(&self, name: &'static str) -> CriticalTask {
        CriticalTask { name, tasks: self.clone(), may_end: false }
    }

    /// Waits until a task fails, and returns the reason.
    pub(crate) async fn wait_for_failure(&self) -> String {
        // `self` holds the sender, so the channel cannot close.
        let lost = self.0.subscribe().until(Option::is_some).await;
        lost.ok().flatten().unwrap_or_default()
    }

    /// Keeps the first reason, because later exits may only be consequences of the first.
    fn record(&self, reason: String) {
        self.0.send_if_modified(|lost| lost.is_none() && lost.replace(reason).is_none());
    }
}

impl CriticalTask {
    /// Makes the guard report only a panic, not a normal exit. Use this for a task that exits when other tasks do.
    pub(crate) fn may_end(mut self) -> Self {
        self.may_end = true;
        self
    }

    /// Runs `task` under this guard. Its completion counts as a normal exit.
    pub(crate) async fn run(self, task: impl Future<Output = ()>) {
        task.await;
        self.finish();
    }

    /// Stops the consensus on purpose.
    pub(crate) fn fail(self, reason: &str) {
        self.tasks.record(reason.into());
    }

    /// Marks the task's exit as expected.
    pub(crate) fn finish(mut self) {
        self.may_end = true;
    }
}

impl Drop for CriticalTask {
    fn drop(&mut self) {
        if !self.may_end || std::thread::panicking() {
            self.tasks.record(format!("{} exited unexpectedly; this is a bug", self.name));
        }
    }
}

#[cfg(test)]
mod tests {
    use autoradio_runtime::watched::WatchExt;

    use super::*;

    #[tokio::test]
    async fn panic_is_reported_but_normal_exit_is_not() {
        let tasks = CriticalTasks::default();
        tasks.register("this may end").finish();
        drop(tasks.register("this, too").may_end());
        assert_eq!(tasks.0.value(), None);
        let guard = tasks.register("what panics").may_end();
        let panics = tokio::spawn(async move {
            let _guard = guard;
            panic!("on purpose");
        });
        assert!(panics.await.is_err());
        drop(tasks.register("what ended with it"));
        assert_eq!(tasks.wait_for_failure().await, "what panics exited unexpectedly; this is a bug");
    }
}
