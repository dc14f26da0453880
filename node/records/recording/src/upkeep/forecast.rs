//! The status lines that announce a future loss of recordings.

use std::time::Duration;

use autoradio_files::Kind;
use autoradio_machine::{MountName, UniqueId};
use autoradio_runtime::problems::Scope;
use autoradio_text::duration;

use crate::{
    kind::{Recorded, hold},
    rules::retention::Retentions,
    shared::Shared,
};

/// A `record` setting that does not apply to existing recordings yet. It may be shorter than the previous one.
pub(super) struct PendingSetting {
    retention: Retentions,
    delay: Duration,
    applies_ms: u64,
}

impl PendingSetting {
    pub(super) fn of(shared: &Shared, mount: &MountName) -> Option<Self> {
        let delay = Some(Duration::from_millis(hold(shared, mount)?.remaining_ms)).filter(|delay| !delay.is_zero())?;
        let applies_ms = shared.now_ms().saturating_add(delay.as_secs() * 1_000);
        Some(Self { retention: Recorded::policy(shared, mount), delay, applies_ms })
    }

    /// Whether the setting will delete one of the files early. Each item holds a file's mount id, end and retention time.
    pub(super) fn deletes_any(&self, files: impl IntoIterator<Item = (UniqueId, (u64, u64))>) -> bool {
        files.into_iter().any(|(id, file)| self.retention.of(id).deletes_any_early([file], self.applies_ms))
    }

    /// The status line for `what`, such as "recordings".
    pub(super) fn problem(&self, mount: &MountName, what: &str) -> (Scope, String) {
        let time = approximately(self.delay);
        let text = format!(
            "{mount}: its retention was shortened, so older {what} will be deleted in {time}; raise it to keep them"
        );
        (Scope::Mount(mount.clone()), text)
    }
}

pub(super) fn approximately(time: Duration) -> String {
    duration::roughly(Duration::from_secs(time.as_secs().div_ceil(3_600).saturating_mul(3_600)))
}
