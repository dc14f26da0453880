//! Lets tasks wait until this node has applied a log index. Each waiter is woken once. Watching the status channel
//! instead would wake every waiter for every entry.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_machine::LogIndex;
use tokio::sync::oneshot;

use crate::threads::{
    Mutex, MutexGuard,
    atomic::{AtomicU64, Ordering},
};

/// When the number of waiters reaches this threshold, cancelled waiters are removed.
const PRUNE_THRESHOLD: usize = 4_096;

/// The index of the last applied entry. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct AppliedIndex {
    inner: Arc<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    index: AtomicU64,
    waiting: Mutex<Waiters>,
}

#[derive(Debug, Default)]
struct Waiters {
    by_index: BTreeMap<LogIndex, Vec<oneshot::Sender<()>>>,
    count: usize,
    closed: bool,
}

impl AppliedIndex {
    fn waiting(&self) -> MutexGuard<'_, Waiters> {
        self.inner.waiting.lock().expect("the waiter lock is not poisoned")
    }

    pub(crate) fn index(&self) -> LogIndex {
        self.inner.index.load(Ordering::Acquire)
    }

    /// Records that all entries up to `index` are applied, and wakes their waiters.
    pub(crate) fn advance_to(&self, index: LogIndex) {
        let due = {
            let mut waiting = self.waiting();
            self.inner.index.fetch_max(index, Ordering::Release);
            let later = waiting.by_index.split_off(&index.saturating_add(1));
            let due = std::mem::replace(&mut waiting.by_index, later);
            waiting.count -= due.values().map(Vec::len).sum::<usize>();
            due
        };
        // Sending fails only if the waiter was cancelled.
        for waiter in due.into_values().flatten() {
            let _sent = waiter.send(());
        }
    }

    /// Fails all current and future waits for entries that are not applied yet.
    pub(crate) fn close(&self) {
        let over = Waiters { closed: true, ..Waiters::default() };
        let waited = std::mem::replace(&mut *self.waiting(), over);
        // Dropping the senders wakes the waiters. Do that after the lock is released.
        drop(waited);
    }

    /// Waits until `index` is applied. Returns false if the consensus stopped first.
    pub(crate) async fn wait(&self, index: LogIndex) -> bool {
        if self.index() >= index {
            return true;
        }
        let receiver = {
            let mut waiting = self.waiting();
            // Check again under the lock, because the index only advances while the lock is held.
            if self.index() >= index || waiting.closed {
                return self.index() >= index;
            }
            let (sender, receiver) = oneshot::channel();
            if waiting.count >= PRUNE_THRESHOLD {
                waiting.by_index.values_mut().for_each(|waiters| waiters.retain(|waiter| !waiter.is_closed()));
                waiting.count = waiting.by_index.values().map(Vec::len).sum();
            }
            waiting.by_index.entry(index).or_default().push(sender);
            waiting.count += 1;
            receiver
        };
        receiver.await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn waiter_wakes_when_its_entry_is_applied() {
        let applied = AppliedIndex::default();
        applied.advance_to(3);
        assert!(applied.wait(3).await, "entry 3 is already applied");
        let wait = |index| {
            let applied = applied.clone();
            tokio::spawn(async move { applied.wait(index).await })
        };
        let (five, nine) = (wait(5), wait(9));
        while applied.waiting().count < 2 {
            tokio::task::yield_now().await;
        }
        applied.advance_to(4);
        applied.advance_to(6);
        assert!(five.await.expect("no panic"));
        assert_eq!(applied.waiting().count, 1, "the waiter for entry 9 remains");
        applied.close();
        assert!(!nine.await.expect("no panic"), "closing fails the remaining waiter");
        assert!(applied.wait(6).await && !applied.wait(7).await);
    }

    #[tokio::test]
    async fn cancelled_waiters_are_pruned() {
        let applied = AppliedIndex::default();
        for _ in 0..=PRUNE_THRESHOLD {
            let timed_out = tokio::time::timeout(std::time::Duration::ZERO, applied.wait(1)).await;
            assert!(timed_out.is_err());
        }
        assert!(applied.waiting().count <= 1);
    }
}
