//! Brings audio that only the archive has back to the nodes, once `library-cache` is no longer set.
//!
//! The reachable member with the lowest id copies it. The repair then moves it to the responsible nodes.

use std::time::Duration;

use autoradio_files::{DataError, File, Notice, rules::copies::Holder};
use autoradio_placement::nodes::eligibility::is_alive;
use autoradio_runtime::aligned;
use tokio::task::spawn_blocking;

use crate::{
    Shared,
    census::{Folder, by_folder},
    needed::{NeededAudio, audio_in_bin, needed_audio, separate_covers},
};

const INTERVAL: Duration = Duration::from_secs(10);
/// Each request to the archive may cost money.
const RETRY_DELAY: Duration = Duration::from_secs(600);

impl Shared {
    fn keeps_archived_audio(&self) -> bool {
        let settings = self.files.ctx.raft.settings();
        settings.archive.is_some() && settings.library_cache_bytes.is_none()
    }

    /// A node without a majority would take the audio of all other nodes for missing.
    fn may_recall(&self) -> bool {
        let view = self.files.ctx.view.now();
        let is_first = !view.catalog.members.keys().any(|node| *node < view.me && is_alive(&view, *node));
        is_first && view.quorum && self.files.health.with(|health| health.can_store())
    }

    async fn recall_folder(&self, (group, day): &Folder, audio: &[NeededAudio]) -> Result<(), DataError> {
        let lacking = self.short_on_reachable_nodes(audio, 1, None).await?;
        if lacking.is_empty() {
            return Ok(());
        }
        let mut result = Ok(());
        // A cover follows its audio, so whole audio shows that the cover has arrived too.
        for stored in self.files.list(Holder::Archive, group, *day..=*day).await?.into_iter().rev() {
            if lacking.iter().any(|it| it.audio == stored.file.audio) {
                result = self.files.copy(group, stored, stored.file.extent()).await.and(result);
            }
        }
        result
    }

    /// Returns false if it had to stop. A damaged object does not stop it.
    async fn recall(&self) -> Result<bool, DataError> {
        let catalog = self.files.ctx.raft.catalog();
        let read = move || by_folder(&[needed_audio, audio_in_bin, separate_covers].map(|of| of(&catalog)).concat());
        let mut result = Ok(true);
        for (folder, audio) in spawn_blocking(read).await.map_err(std::io::Error::other)? {
            if !self.keeps_archived_audio() || !self.may_recall() {
                return Ok(false);
            }
            match self.recall_folder(&folder, &audio).await {
                // The node has just died, which the next round takes into account.
                Err(DataError::Peer { .. }) => return Ok(false),
                other => result = other.and(result),
            }
        }
        result
    }
}

/// Runs until it is dropped.
pub(crate) async fn run(shared: &Shared) {
    let (mut is_done, mut failure) = (false, Notice::default());
    loop {
        aligned::sleep(INTERVAL).await;
        let is_wanted = shared.keeps_archived_audio();
        is_done &= is_wanted;
        let result = if is_wanted && !is_done && shared.may_recall() { shared.recall().await } else { Ok(is_done) };
        is_done = matches!(result, Ok(true));
        let text = result.as_ref().err().map(|error| format!("cannot fetch tracks from the archive: {error}"));
        failure.set(&shared.files.ctx.problems, text);
        if result.is_err() {
            aligned::sleep(RETRY_DELAY).await;
        }
    }
}
