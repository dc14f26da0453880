//! A deliberately faulty `UnsyncedAppends` that can deadlock a leader under ordinary writes. It proves that the
//! scheduler detects this kind of bug.

use std::collections::BTreeSet;

use autoradio_machine::LogIndex;

use crate::sync::watch;

/// The first log index of each append that is not durable yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnsyncedAppends(watch::Sender<BTreeSet<LogIndex>>);

fn is_durable(firsts: &BTreeSet<LogIndex>, upto: LogIndex) -> bool {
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

    /// Contains the deliberate bug: `_ended` keeps a read guard alive while `borrow` takes the read lock again. If a
    /// writer arrives in between, this task and the writer deadlock.
    pub(crate) async fn wait_durable(&self, upto: LogIndex) -> bool {
        if is_durable(&self.0.borrow(), upto) {
            return true;
        }
        let mut firsts = self.0.subscribe();
        let _ended = firsts.wait_for(|firsts| is_durable(firsts, upto)).await;
        is_durable(&self.0.borrow(), upto)
    }
}
