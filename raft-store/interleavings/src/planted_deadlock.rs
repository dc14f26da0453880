//! A fault as it was: how a leader waited for its disk when it froze under ordinary writes. Planted, to show that the
//! scheduler sees its kind.

use std::collections::BTreeSet;

use autoradio_machine::LogIndex;

use crate::sync::watch;

/// The first entry of each append that is on its way.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnsyncedAppends(watch::Sender<BTreeSet<LogIndex>>);

fn is_settled(firsts: &BTreeSet<LogIndex>, upto: LogIndex) -> bool {
    firsts.first().is_none_or(|first| *first > upto)
}

impl UnsyncedAppends {
    pub(crate) fn begin(&self, first: LogIndex) {
        self.0.send_modify(|firsts| {
            firsts.insert(first);
        });
    }

    pub(crate) fn end(&self, first: LogIndex) {
        self.0.send_modify(|firsts| {
            firsts.remove(&first);
        });
    }

    /// What `wait_for` gives is a guard, which lives as long as its name does: the next line waits for its own reader.
    pub(crate) async fn settled(&self, upto: LogIndex) -> bool {
        if is_settled(&self.0.borrow(), upto) {
            return true;
        }
        let mut firsts = self.0.subscribe();
        let _ended = firsts.wait_for(|firsts| is_settled(firsts, upto)).await;
        is_settled(&self.0.borrow(), upto)
    }
}
