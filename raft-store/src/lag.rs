//! Notices when this node has stopped keeping up with its leader.

use std::{sync::Arc, time::Duration};

use autoradio_machine::LogIndex;

use crate::{
    Consensus,
    clock::Moment,
    threads::{Mutex, MutexGuard},
};

/// A node lags if it has not applied an entry this long after its leader. That is twice the sync time of the slowest
/// supported disk.
const LAG_MAX: Duration = Duration::from_secs(3);

/// An entry that the leader has applied, and when this node learned of that. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lag(Arc<Mutex<(LogIndex, Moment)>>);

impl Lag {
    fn awaited(&self) -> MutexGuard<'_, (LogIndex, Moment)> {
        self.0.lock().expect("the lag lock is not poisoned")
    }

    /// Records the leader's position, unless an earlier one is still awaited.
    pub(crate) fn observe(&self, leader_applied: LogIndex, applied: LogIndex, now: Moment) {
        let mut awaited = self.awaited();
        if applied >= awaited.0 {
            *awaited = (leader_applied, now);
        }
    }

    fn is_lagging(&self, applied: LogIndex, now: Moment) -> bool {
        let (index, since) = *self.awaited();
        applied < index && now.since(since) > LAG_MAX
    }
}

impl Consensus {
    /// Whether this node is known to lack entries that a working node would have by now.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.is_rolled_back() || self.lag.is_lagging(self.applied_index(), self.quorum.now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_lags_only_while_an_old_entry_is_missing() {
        let (lag, at) = (Lag::default(), |seconds| Moment::default() + Duration::from_secs(seconds));
        for second in 0..10 {
            lag.observe(second + 1, second, at(second));
            assert!(!lag.is_lagging(second, at(second + 1)), "it follows a busy leader");
        }
        lag.observe(50, 9, at(12));
        assert!(lag.is_lagging(9, at(13)));
        assert!(!lag.is_lagging(10, at(13)));
    }
}
