//! Tracks the entries that this node has appended but not yet synced to its own disk.
//!
//! A leader replicates entries while it writes them itself (Ongaro's dissertation, §10.2.1), so the other nodes may
//! commit an entry before this node's disk has it. The entry is applied only once it is durable here too. Snapshots
//! therefore never get ahead of the log, and a leader cannot outrun its own disk.

use std::{collections::BTreeSet, io};

use autoradio_machine::LogIndex;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::sync::watch;

/// The most appends that may wait for the disk. A leader keeps sending entries to a follower whose disk hangs.
const PENDING_MAX: usize = 64;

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

/// The appends that are not durable yet. Clones share the same state.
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
    pub(crate) fn end(&self, first: LogIndex, result: Result<(), &io::Error>) {
        match result {
            Ok(()) => self.0.send_modify(|state| {
                state.firsts.remove(&first);
            }),
            Err(error) => self.fail(error),
        }
    }

    /// Records a permanent disk failure.
    pub(crate) fn fail(&self, error: &io::Error) {
        self.0.send_modify(|state| state.failed = Some((error.kind(), error.to_string())));
    }

    /// Returns an error if any sync has failed.
    fn check(&self) -> io::Result<()> {
        self.0.with_value(|state| state.failed.clone()).map_or(Ok(()), |(kind, text)| Err(io::Error::new(kind, text)))
    }

    /// Waits until another append may begin.
    ///
    /// # Errors
    /// The error of a failed sync.
    pub(crate) async fn wait_for_room(&self) -> io::Result<()> {
        // `self` holds the sender, so the channel cannot close.
        let _ended = self.0.subscribe().until(|state| state.failed.is_some() || state.firsts.len() < PENDING_MAX).await;
        self.check()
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

    #[tokio::test(start_paused = true)]
    async fn appends_wait_while_too_many_are_pending() {
        let unsynced = UnsyncedAppends::default();
        for first in 0..PENDING_MAX as u64 {
            unsynced.wait_for_room().await.unwrap();
            unsynced.begin(first);
        }
        assert!(tokio::time::timeout(Duration::from_secs(60), unsynced.wait_for_room()).await.is_err());
        unsynced.end(0, Ok(()));
        unsynced.wait_for_room().await.unwrap();
    }

    #[tokio::test]
    async fn failed_append_never_becomes_durable() {
        let unsynced = UnsyncedAppends::default();
        unsynced.begin(5);
        unsynced.end(5, Err(&io::Error::from(io::ErrorKind::StorageFull)));
        let error = try_wait(&unsynced, 5).await.expect("the wait ends at once").expect_err("the sync failed");
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        assert!(unsynced.check().is_err());
        assert!(matches!(try_wait(&unsynced, 4).await, Some(Ok(()))));
    }
}
