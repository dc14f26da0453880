//! Records a disk's operations, so that a power failure can be simulated afterwards at any point.

use fastrand::Rng;

use crate::{Loss, State, loss::Pending, state::Op};

#[derive(Clone, Debug)]
pub(crate) enum Event {
    Applied(Op),
    SyncedFile(u64),
    SyncedNames,
    Mark(u64),
}

/// Every operation on a disk since its creation, and the markers set with [`crate::Disk::mark`].
#[derive(Clone, Debug, Default)]
pub struct History {
    pub(crate) events: Vec<Event>,
}

/// A simulated power failure at one point of a history.
#[derive(Debug)]
pub struct PowerFailure {
    /// The number of events before the failure.
    pub at: usize,
    /// How unsynced data was lost.
    pub loss: Loss,
    /// The last marker that was set before the failure.
    pub mark: Option<u64>,
    /// The disk's contents after the failure.
    pub surviving: State,
}

impl History {
    /// The number of recorded events.
    #[must_use]
    pub fn len(&self) -> usize {
        self.events.len()
    }

    /// Whether no event was recorded.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Returns this history as it would be on a disk that ignores fsync on files.
    #[must_use]
    pub fn without_file_syncs(&self) -> Self {
        let events = self.events.iter().filter(|event| !matches!(event, Event::SyncedFile(_)));
        Self { events: events.cloned().collect() }
    }

    /// Simulates `count` power failures at points chosen by `seed`, cycling through all kinds of [`Loss`]. Calls
    /// `visit` for each, in chronological order.
    pub fn power_failures(&self, count: usize, seed: u64, mut visit: impl FnMut(PowerFailure)) {
        let mut rng = Rng::with_seed(seed);
        let mut moments: Vec<_> = (0..count).map(|_| rng.usize(..self.events.len() + 1)).collect();
        moments.sort_unstable();
        let mut moments = moments.into_iter().peekable();
        let (mut pending, mut mark, mut kinds) = (Pending::default(), None, Loss::EACH.into_iter().cycle());
        for at in 0..=self.events.len() {
            while moments.next_if_eq(&at).is_some() {
                let loss = kinds.next().unwrap_or(Loss::All);
                visit(PowerFailure { at, loss, mark, surviving: pending.survivors(loss, &mut rng) });
            }
            match self.events.get(at) {
                Some(Event::Applied(op)) => pending.push(op.clone()),
                Some(Event::SyncedFile(ino)) => pending.sync_file(*ino),
                Some(Event::SyncedNames) => pending.sync_names(),
                Some(Event::Mark(number)) => mark = Some(*number),
                None => {}
            }
        }
    }
}
