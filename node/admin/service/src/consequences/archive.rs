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

/// An archive that cannot be read may have audio too, as when the next one's key is already set.
pub(super) async fn consequence(context: &Context, before: &Catalog, after: &Catalog) -> Option<Consequence> {
    let settings = context.raft.settings();
    let is_moved = PLACE.iter().any(|setting| before.settings.get(setting) != after.settings.get(setting));
    let url = &settings.archive.as_ref().filter(|_| is_moved && !settings.trial)?.url;
    let list = async { context.playout.library().archive().await.ok()??.client.list("").await.ok() };
    let listing = timeout(LIST_TIMEOUT, list).await.ok().flatten();
    let is_audio = |folder: &String| [Recordings::NAME, Library::NAME].contains(&folder.as_str());
    listing.is_none_or(|listing| listing.folders.iter().any(is_audio)).then(|| {
        let sentence = format!(
            "Any recordings and music that only {url} has become unavailable, unless you copy its objects to the new archive."
        );
        Consequence::new(None, sentence).grave()
    })
}
