//! Sends a follower the appends that openraft produces, one at a time.
//!
//! After each commit, openraft produces an empty append that only announces the commit index. It costs both nodes as
//! much as an entry, and the next entry must wait for its response. During a run of writes, the next entry announces the
//! commit instead.

use std::time::Duration;

use futures_util::{Stream, StreamExt};
use tokio::time::{Instant, timeout};

use crate::messages::AppendRequest;

/// Entries that follow the previous append within this time are a run of writes. It is also the longest time that an
/// empty append waits for the run's next entry.
const RUN_GAP: Duration = Duration::from_millis(3);

/// openraft's appends for one follower, without the empty ones that a later append makes unnecessary.
pub(crate) struct NeededAppends<S> {
    appends: S,
    is_in_run: bool,
    has_ended: bool,
}

impl<S: Stream<Item = AppendRequest> + Unpin> NeededAppends<S> {
    pub(crate) fn new(appends: S) -> Self {
        Self { appends, is_in_run: false, has_ended: false }
    }

    /// The next append. Call it when the previous one has been acknowledged.
    pub(crate) async fn next(&mut self) -> Option<AppendRequest> {
        if self.has_ended {
            return None;
        }
        let idle_since = Instant::now();
        let mut append = self.appends.next().await?;
        let is_prompt = idle_since.elapsed() <= RUN_GAP;
        if !append.entries.is_empty() {
            self.is_in_run = is_prompt;
            return Some(append);
        }
        if self.is_in_run {
            match timeout(RUN_GAP, self.appends.next()).await {
                // It continues from the same entry, and has the same commit index or a later one.
                Ok(Some(later)) => append = later,
                Ok(None) => self.has_ended = true,
                Err(_) => self.is_in_run = false,
            }
        }
        Some(append)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use openraft::EntryPayload;
    use tokio::time::sleep_until;

    use super::*;
    use crate::types::{Entry, Vote, log_id};

    /// Produces appends at these times in ms, with or without an entry. Returns when each one that is sent has left.
    async fn sent(script: &[(u64, bool)]) -> Vec<(u64, bool)> {
        let start = Instant::now();
        let produce = async |(at_ms, has_entry): (u64, bool)| {
            sleep_until(start + Duration::from_millis(at_ms)).await;
            let entry = has_entry.then(|| Entry { log_id: log_id(1, 1, at_ms), payload: EntryPayload::Blank });
            let (vote, entries) = (Vote::new_committed(1, 1), Vec::from_iter(entry));
            AppendRequest { vote, prev_log_id: None, entries, leader_commit: None }
        };
        let mut appends = NeededAppends::new(Box::pin(stream::iter(script.iter().copied()).then(produce)));
        let mut sent = Vec::new();
        while let Some(append) = appends.next().await {
            sent.push((start.elapsed().as_millis() as u64, !append.entries.is_empty()));
        }
        sent
    }

    #[tokio::test(start_paused = true)]
    async fn commit_of_a_single_write_is_announced_at_once() {
        let script = [(100, true), (101, false), (200, true), (201, false)];
        assert_eq!(sent(&script).await, script);
    }

    #[tokio::test(start_paused = true)]
    async fn run_of_writes_announces_only_its_first_and_last_commit() {
        let script = [(100, true), (101, false), (102, true), (103, false), (104, true), (105, false), (200, true)];
        assert_eq!(
            sent(&script).await,
            [(100, true), (101, false), (102, true), (104, true), (108, false), (200, true)]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn last_append_is_sent_when_the_stream_ends() {
        assert_eq!(sent(&[(1, true), (2, false)]).await, [(1, true), (2, false)]);
    }
}
