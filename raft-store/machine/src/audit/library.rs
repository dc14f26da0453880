//! Describes changes of the music library. These texts are replicated state and must not change.

use super::Change;
use crate::{
    Event, EventKind,
    library::{Download, LibraryKey, Track},
};

/// How many tracks an entry names.
const NAMES_MAX: usize = 3;

/// One audit entry for the whole command, so that it does not evict the rest of the audit log.
pub(super) fn change(events: &[Event]) -> Option<Change> {
    let named = |event: &Event| match LibraryKey::of(&event.kv.key)? {
        LibraryKey::Track(_) => {
            let value = event.prev_kv.as_ref().unwrap_or(&event.kv);
            Some(("track", serde_json::from_slice::<Track>(&value.value).ok()?.path().to_owned()))
        }
        LibraryKey::Playlist(name) => Some(("playlist", name.to_string())),
        LibraryKey::Queue(mount) => Some(("queue", mount.to_string())),
        LibraryKey::Download(_) => {
            let value = event.prev_kv.as_ref().unwrap_or(&event.kv);
            Some(("download", serde_json::from_slice::<Download>(&value.value).ok()?.path))
        }
        LibraryKey::Episode(key) => Some(("episode", format!("{} of show {}", key.episode_id(), key.show))),
        LibraryKey::Upload(key) => Some(("upload", format!("{} of show {}", key.episode_id(), key.show))),
        LibraryKey::Discarded(_) => None,
    };
    let mut changes: Vec<_> = events.iter().filter_map(|event| Some((event.kind, named(event)?))).collect();
    // A download and its track are written together, and have the same path.
    if changes.iter().any(|(_, (noun, _))| *noun == "download") {
        changes.retain(|(_, (noun, _))| *noun != "track");
    }
    let (kind, (noun, _)) = changes.first()?;
    let verb = if *kind == EventKind::Delete { "deleted" } else { "written" };
    let mut names: Vec<_> = changes.iter().take(NAMES_MAX).map(|(_, (_, name))| name.as_str()).collect();
    names.extend((changes.len() > NAMES_MAX).then_some("…"));
    let action = match changes.len() {
        1 => format!("{noun} {verb}"),
        count => format!("{count} {noun}s {verb}"),
    };
    Some(Change { action, target: names.join(", "), ..Change::default() })
}
