//! Tracks the entries that a leader has appended but not yet synced to its own disk.
//!
//! Raft lets a leader replicate entries while it writes them itself, which removes one sync from the latency of each
//! write (Ongaro's dissertation, §10.2.1). openraft 0.9 waits for the leader's disk first, so the log reports a
//! leader's appends as complete at once.
//!
//! To keep this safe, the effects of a commit are delayed. No entry is applied, and no follower learns that an entry is
//! committed, until the entry is durable on the leader too. openraft may consider the entry committed earlier, but only
//! in memory. A crash discards that state, because a restarted node must win a new election.

use std::{collections::BTreeSet, io};

use autoradio_machine::LogIndex;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::sync::watch;

#[derive(Clone, Debug, Default)]
struct State {
    /// The first log index of each append that is not durable yet.
    firsts: BTreeSet<LogIndex>,
    /// The error of a failed sync. No later append becomes durable.
    failed: Option<(io::ErrorKind, String)>,
}

impl State {
    fn is_durable(&self, upto: LogIndex) -> bool {
        self.firsts.first().is_none_or(|first| *first > upto)
    }
}

/// A leader's appends that are not durable yet. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnsyncedAppends(watch::Sender<State>);

impl UnsyncedAppends {
    /// Registers an append that starts at index `first`.
    pub(crate) fn begin(&self, first: LogIndex) {
        self.0.send_modify(|state| {
            state.firsts.insert(first);
        });
    }

    /// Records the result of the sync for the append that starts at `first`.
    pub(crate) fn end(&self, first: LogIndex, result: io::Result<()>) {
        match result {
            Ok(()) => self.0.send_modify(|state| {
                state.firsts.remove(&first);
            }),
            Err(error) => self.fail(&error),
        }
    }

    /// Records a permanent disk failure.
    pub(crate) fn fail(&self, error: &io::Error) {
        self.0.send_modify(|state| state.failed = Some((error.kind(), error.to_string())));
    }

    /// Returns an error if any sync has failed.
    pub(crate) fn check(&self) -> io::Result<()> {
        self.0.with_value(|state| state.failed.clone()).map_or(Ok(()), |(kind, text)| Err(io::Error::new(kind, text)))
    }

    fn is_durable(&self, upto: LogIndex) -> bool {
        self.0.with_value(|state| state.is_durable(upto))
    }

    /// Waits until all appended entries up to `upto` are durable.
    ///
    /// # Errors
    /// The error of the failed sync.
    pub(crate) async fn wait_durable(&self, upto: LogIndex) -> io::Result<()> {
        if self.is_durable(upto) {
            return Ok(());
        }
        // `self` holds the sender, so the channel cannot close.
        let _ended = self.0.subscribe().until(|state| state.failed.is_some() || state.is_durable(upto)).await;
        if self.is_durable(upto) { Ok(()) } else { self.check() }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    async fn try_wait(unsynced: &UnsyncedAppends, upto: LogIndex) -> Option<io::Result<()>> {
        tokio::time::timeout(Duration::from_millis(5), unsynced.wait_durable(upto)).await.ok()
    }

    #[tokio::test]
    async fn entries_before_the_first_pending_append_are_durable() {
        let unsynced = UnsyncedAppends::default();
        assert!(matches!(try_wait(&unsynced, 9).await, Some(Ok(()))));
        unsynced.begin(5);
        unsynced.begin(7);
        assert!(matches!(try_wait(&unsynced, 4).await, Some(Ok(()))));
        assert!(try_wait(&unsynced, 5).await.is_none());
        let waits = tokio::spawn({
            let unsynced = unsynced.clone();
            async move { unsynced.wait_durable(6).await }
        });
        unsynced.end(5, Ok(()));
        waits.await.expect("no panic").expect("the sync succeeded");
        assert!(try_wait(&unsynced, 7).await.is_none());
    }

    #[tokio::test]
    async fn failed_append_never_becomes_durable() {
        let unsynced = UnsyncedAppends::default();
        unsynced.begin(5);
        unsynced.end(5, Err(io::Error::from(io::ErrorKind::StorageFull)));
        let error = try_wait(&unsynced, 5).await.expect("the wait ends at once").expect_err("the sync failed");
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        assert!(unsynced.check().is_err());
        assert!(matches!(try_wait(&unsynced, 4).await, Some(Ok(()))));
    }
}
