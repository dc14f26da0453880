//! Remembers where each mount's fallback files have stopped. The mount's log forgets that during a show.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
};

use autoradio_machine::MountName;
use autoradio_media::{MountLog, Progress};

/// The last progress mark of a file that this node has seen in each mount's log. Clones share the marks.
#[derive(Clone, Debug, Default)]
pub struct FilePositions(Arc<Mutex<BTreeMap<MountName, Progress>>>);

/// The progress at the end of the log, if a file is playing there.
fn at_end(log: &MountLog) -> Option<Progress> {
    let source = &log.newest_epoch()?.source;
    log.newest_progress().filter(|_| source.is_fallback() && source.agent.starts_with("file:"))
}

impl FilePositions {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<MountName, Progress>> {
        self.0.lock().expect("the lock of the positions is never poisoned")
    }

    /// Records the end of the log if a file is playing there, and returns the last position that is known.
    pub(super) fn observe(&self, mount: &MountName, log: &MountLog) -> Option<Progress> {
        at_end(log)
            .inspect(|progress| _ = self.lock().insert(mount.clone(), *progress))
            .or_else(|| self.lock().get(mount).copied())
    }

    pub(super) fn forget(&self, mount: &MountName) {
        self.lock().remove(mount);
    }
}
