//! Tracks the outcome of the last entry that this node proposed as leader.
//!
//! If a new leader overwrites the entry, openraft returns the same "not leader" error as if the entry had never been
//! written. But a third node may still have the entry and win the next election. The entry is then applied after all,
//! and a retry would apply its commands twice.
//!
//! The entry is definitely lost only when another entry is committed at its index, or a later leader's entry is
//! committed at a lower index. No log can contain both that committed entry and the proposed entry.

use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::sync::watch;

use crate::types::LogId;

#[derive(Clone, Copy, Debug, Default)]
struct State {
    entry: Option<LogId>,
    is_lost: Option<bool>,
}

/// The last proposed entry and whether it is known to be lost. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastProposal(watch::Sender<State>);

impl LastProposal {
    /// Starts tracking an entry that this node is appending.
    pub(crate) fn track(&self, entry: LogId) {
        self.0.send_replace(State { entry: Some(entry), is_lost: None });
    }

    /// The id of the tracked entry.
    pub(crate) fn entry(&self) -> Option<LogId> {
        self.0.with_value(|state| state.entry)
    }

    /// Must be called for every committed entry, to decide the tracked entry's outcome.
    pub(crate) fn on_commit(&self, id: LogId) {
        let decide = |state: &State| match state.entry {
            Some(entry) if state.is_lost.is_none() => {
                let is_inconclusive =
                    id.index > entry.index || (id.index < entry.index && id.leader_id <= entry.leader_id);
                (!is_inconclusive).then_some(id != entry)
            }
            _ => None,
        };
        self.0.send_if_modified(|state| {
            let decided = decide(state);
            state.is_lost = state.is_lost.or(decided);
            decided.is_some()
        });
    }

    /// Waits until the outcome is known, and returns whether `entry` is definitely lost.
    pub(crate) async fn is_lost(&self, entry: LogId) -> bool {
        // `self` holds the sender, so the channel cannot close.
        let known = self.0.subscribe().until(|w| w.entry != Some(entry) || w.is_lost.is_some()).await;
        known.is_ok_and(|w| w.entry == Some(entry) && w.is_lost == Some(true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(term: u64, index: u64) -> LogId {
        crate::types::log_id(term, 1, index)
    }

    /// Whether entry 7 of term 2 is lost after these entries are committed. `None` if that is still unknown.
    async fn outcome_after(committed: &[LogId]) -> Option<bool> {
        let proposal = LastProposal::default();
        proposal.track(id(2, 7));
        committed.iter().for_each(|id| proposal.on_commit(*id));
        let known = proposal.0.with_value(|state| state.is_lost);
        if known.is_some() {
            assert_eq!(Some(proposal.is_lost(id(2, 7)).await), known);
        }
        known
    }

    /// Retrying an entry that was only overwritten locally could apply it twice, if the new leader dies too.
    #[tokio::test]
    async fn entry_is_lost_once_a_conflicting_entry_commits() {
        assert_eq!(outcome_after(&[id(1, 5), id(2, 6)]).await, None);
        assert_eq!(outcome_after(&[id(2, 6), id(2, 7)]).await, Some(false));
        assert_eq!(outcome_after(&[id(3, 6)]).await, Some(true), "a later leader's entry precedes it");
        assert_eq!(
            outcome_after(&[id(1, 6), id(1, 7), id(3, 8)]).await,
            Some(true),
            "an earlier leader's entry has its index"
        );
        assert_eq!(outcome_after(&[id(3, 9)]).await, None, "a snapshot skipped its index");
        let proposal = LastProposal::default();
        proposal.track(id(2, 7));
        proposal.track(id(4, 9));
        assert!(!proposal.is_lost(id(2, 7)).await, "the entry is no longer tracked");
    }
}
