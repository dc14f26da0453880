//! Finds the audio that a cluster leaves behind when it gets another archive, or none.

use std::time::Duration;

use autoradio_library::Library;
use autoradio_machine::{Catalog, Setting};
use autoradio_recording::Recordings;
use tokio::time::timeout;

use super::Consequence;
use crate::Context;

/// A client waits longer than this for its response.
const LIST_TIMEOUT: Duration = Duration::from_secs(3);

/// The settings that decide where the archive is.
pub(crate) const PLACE: [Setting; 2] = [Setting::Archive, Setting::ArchiveEndpoint];

/// An archive that cannot be read has nothing to lose, and its owner is probably correcting the setting.
pub(super) async fn consequence(context: &Context, before: &Catalog, after: &Catalog) -> Option<Consequence> {
    let settings = context.raft.settings();
    let is_moved = PLACE.iter().any(|setting| before.settings.get(setting) != after.settings.get(setting));
    let url = &settings.archive.as_ref().filter(|_| is_moved && !settings.trial)?.url;
    let list = async { context.playout.library().archive().await.ok()??.client.list("").await.ok() };
    let folders = timeout(LIST_TIMEOUT, list).await.ok()??.folders;
    folders.iter().any(|folder| [Recordings::NAME, Library::NAME].contains(&folder.as_str())).then(|| {
        let sentence = format!(
            "The recordings and the music that only {url} has are unavailable, unless you copy its objects to the new archive."
        );
        Consequence::new(None, sentence).grave()
    })
}
