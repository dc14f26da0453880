//! Tracks the entries that a leader has appended but not yet synced to its own disk.
//!
//! Raft lets a leader replicate entries while it writes them itself, which removes one sync from the latency of each
//! write (Ongaro's dissertation, §10.2.1). openraft 0.9 waits for the leader's disk first, so the log reports a
//! leader's appends as complete at once.
//!
//! The effects of a commit wait here instead. No entry is applied, and no follower learns that it is committed, until
//! it is durable on this node too. openraft's premature view of the commit exists only in memory. A crash discards it,
//! because a restarted node must win a new election.

use std::{collections::BTreeSet, io};

use autoradio_machine::LogIndex;
use autoradio_watched::{News, Watched};
use tokio::sync::watch;

#[derive(Clone, Debug, Default)]
struct State {
    /// The first log index of each append that is not durable yet.
    firsts: BTreeSet<LogIndex>,
    /// The error of a failed sync. No later append becomes durable.
    failed: Option<(io::ErrorKind, String)>,
}

impl State {
    fn is_settled(&self, upto: LogIndex) -> bool {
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
        self.0.look(|state| state.failed.clone()).map_or(Ok(()), |(kind, text)| Err(io::Error::new(kind, text)))
    }

    fn is_settled(&self, upto: LogIndex) -> bool {
        self.0.look(|state| state.is_settled(upto))
    }

    /// Waits until all appended entries up to `upto` are durable.
    ///
    /// # Errors
    /// The error of the failed sync.
    pub(crate) async fn settled(&self, upto: LogIndex) -> io::Result<()> {
        if self.is_settled(upto) {
            return Ok(());
        }
        // `self` holds the sender, so the channel cannot close.
        let _ended = self.0.subscribe().until(|state| state.failed.is_some() || state.is_settled(upto)).await;
        if self.is_settled(upto) { Ok(()) } else { self.check() }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    async fn settles(unsynced: &UnsyncedAppends, upto: LogIndex) -> Option<io::Result<()>> {
        tokio::time::timeout(Duration::from_millis(5), unsynced.settled(upto)).await.ok()
    }

    #[tokio::test]
    async fn what_is_before_the_first_on_its_way_is_settled() {
        let unsynced = UnsyncedAppends::default();
        assert!(matches!(settles(&unsynced, 9).await, Some(Ok(()))));
        unsynced.begin(5);
        unsynced.begin(7);
        assert!(matches!(settles(&unsynced, 4).await, Some(Ok(()))));
        assert!(settles(&unsynced, 5).await.is_none());
        let waits = tokio::spawn({
            let unsynced = unsynced.clone();
            async move { unsynced.settled(6).await }
        });
        unsynced.end(5, Ok(()));
        waits.await.expect("no panic").expect("the sync succeeded");
        assert!(settles(&unsynced, 7).await.is_none());
    }

    #[tokio::test]
    async fn what_failed_never_settles() {
        let unsynced = UnsyncedAppends::default();
        unsynced.begin(5);
        unsynced.end(5, Err(io::Error::from(io::ErrorKind::StorageFull)));
        let error = settles(&unsynced, 5).await.expect("the wait ends at once").expect_err("the sync failed");
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        assert!(unsynced.check().is_err());
        assert!(matches!(settles(&unsynced, 4).await, Some(Ok(()))));
    }
}

//~ settled>wait_durable is_settled>is_durable settles>try_wait what_is_before_the_first_on_its_way_is_settled>entries_before_the_first_pending_append_are_durable what_failed_never_settles>failed_append_never_becomes_durable
