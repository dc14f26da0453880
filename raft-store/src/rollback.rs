//! Detects that this node's disk has gone back to an earlier state, as after a restore from a disk image.
//!
//! Nothing on such a disk shows it. The other nodes therefore remember each node's *floor*: the last committed entry that
//! it is known to have had. A log never loses a committed entry, so a node whose log ends below its floor was rolled back.
//! It has forgotten votes and entries, and abstains from elections until it has caught up with a leader.

mod folder;

use std::{collections::BTreeMap, sync::Arc};

use autoradio_machine::{LogIndex, NodeId};
use autoradio_runtime::watched::WatchExt;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

pub(crate) use self::folder::{keep_saved, read, set_diverged_store_aside};
use crate::{
    Consensus, RaftStatus,
    metrics::MetricsWatch,
    threads::{Mutex, MutexGuard},
    types::LogId,
};

/// What a node adds to its heartbeats, appends and pre-vote requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FloorNotice {
    recipient: Option<LogId>,
    sender: Option<LogId>,
    /// Whether the sender and the recipient are the only voters.
    is_pair: bool,
}

/// The floors that this process knows, including its own. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Floors(Arc<Mutex<KnownFloors>>);

#[derive(Debug, Default)]
struct KnownFloors {
    own: Option<LogId>,
    others: BTreeMap<NodeId, LogId>,
    /// The other voter, if there are two.
    partner: Option<NodeId>,
}

impl KnownFloors {
    fn raise(&mut self, node: NodeId, floor: Option<LogId>) {
        if let Some(floor) = floor.max(self.others.get(&node).copied()) {
            self.others.insert(node, floor);
        }
    }
}

impl Floors {
    fn known(&self) -> MutexGuard<'_, KnownFloors> {
        self.0.lock().expect("the floors lock is not poisoned")
    }

    pub(crate) fn notice_for(&self, node: NodeId) -> FloorNotice {
        let known = self.known();
        let recipient = known.others.get(&node).copied();
        FloorNotice { recipient, sender: known.own, is_pair: known.partner == Some(node) }
    }
}

/// The knowledge that this node was rolled back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rollback {
    floor: LogIndex,
    /// The other one of two voters. It has every committed entry, and cannot be elected without this node's vote.
    partner: Option<NodeId>,
    /// Whether the image is from a time when this node was the only voter. The node has then committed entries by itself,
    /// which the cluster does not have, and must start again with an empty store.
    is_diverged: bool,
}

/// Holds a [`Rollback`] until this node has caught up.
pub(crate) type RollbackState = watch::Sender<Option<Rollback>>;

/// Whether a log lacks the committed entry `floor`. A new snapshot is applied before the log's end moves.
fn is_below(floor: LogId, log_end: Option<LogId>, applied: LogIndex, is_only_voter: bool) -> bool {
    let lacks_index = applied < floor.index && log_end.is_none_or(|end| end.index < floor.index);
    lacks_index || (log_end < Some(floor) && (is_only_voter || applied < floor.index))
}

impl Consensus {
    /// Whether this node's disk was set back to an earlier state, and the node has not caught up since.
    #[must_use]
    pub fn is_rolled_back(&self) -> bool {
        self.rollback.with_value(Option::is_some)
    }

    pub(crate) fn is_diverged(&self) -> bool {
        self.rollback.value().is_some_and(|rollback| rollback.is_diverged)
    }

    /// Whether this node must not vote for `candidate`, which may be itself.
    pub(crate) fn abstains_from(&self, candidate: NodeId) -> bool {
        self.rollback.value().is_some_and(|rollback| rollback.is_diverged || rollback.partner != Some(candidate))
    }

    /// Updates the floors from this node's own state. A leader knows what its followers have synced.
    pub(crate) fn refresh_floors(&self, status: &RaftStatus) {
        let (applied, matched) =
            MetricsWatch::of(&self.raft).with_value(|metrics| (metrics.last_applied, metrics.replication.clone()));
        let mut known = self.floors.known();
        known.own = applied;
        known.partner = status.other_voters().next().filter(|_| status.voters.len() == 2);
        known.others.retain(|node, _| status.has_member(*node));
        for (node, matched) in matched.into_iter().flatten() {
            known.raise(node, matched.min(applied));
        }
    }

    /// Compares this node's log with the floor that `sender` knows for it.
    pub(crate) fn receive_floors(&self, sender: NodeId, notice: Option<FloorNotice>) {
        let Some(notice) = notice else { return };
        self.floors.known().raise(sender, notice.sender);
        let Some(floor) = notice.recipient else { return };
        let is_only_voter = self.with_status(|status| status.voters == [status.node_id]);
        if !is_below(floor, self.log_end.get(), self.applied_index(), is_only_voter) {
            return;
        }
        self.rollback.send_if_modified(|state| {
            if state.is_none() {
                tracing::warn!(
                    "this node's data folder was set back to an earlier state, such as a disk image: it lacks log entries \
                     that it had stored. It will not vote until it has caught up"
                );
            }
            let rollback = Rollback {
                floor: state.map_or(floor.index, |known| known.floor.max(floor.index)),
                partner: notice.is_pair.then_some(sender),
                // A founder that is catching up from the first entry is the only voter for a moment too.
                is_diverged: state.map_or(is_only_voter, |known| known.is_diverged),
            };
            state.replace(rollback) != Some(rollback)
        });
    }

    /// Ends the abstention if the floor is reached. Call this when the node is level with its leader.
    pub(crate) fn note_caught_up(&self) {
        let applied = self.applied_index();
        let is_over = |rollback: &mut Rollback| !rollback.is_diverged && applied >= rollback.floor;
        if self.rollback.send_if_modified(|state| state.take_if(is_over).is_some()) {
            tracing::info!("this node has caught up after its data folder was set back, and votes again");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::log_id;

    #[test]
    fn log_is_below_a_committed_entry_that_it_lacks() {
        let below = |term, index, applied| is_below(log_id(3, 1, 10), Some(log_id(term, 1, index)), applied, false);
        assert!(!below(3, 10, 4) && !below(4, 12, 4));
        assert!(below(3, 9, 9), "it is shorter");
        assert!(below(2, 14, 4), "its tail was never committed");
        assert!(below(4, 6, 6), "it has continued by itself");
        assert!(!below(2, 4, 10), "a snapshot has just been installed");
        assert!(is_below(log_id(3, 1, 10), None, 0, false));
        assert!(is_below(log_id(3, 1, 10), Some(log_id(2, 1, 14)), 14, true), "it has committed a tail by itself");
    }
}
