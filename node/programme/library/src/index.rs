//! Finds tracks by their path or their file, without visiting all. This module does no IO.

use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

use autoradio_machine::{
    MountName, SharedMap,
    library::{Library, Track, TrackId},
};
use autoradio_text::unicode;

/// An index of the tracks. Each search first adds the changes since the previous one.
#[derive(Default)]
pub struct TrackIndex {
    /// The tracks that `entries` describes.
    tracks: SharedMap<TrackId, Arc<Track>>,
    /// The keys of each track's paths, and of its SHA-256.
    entries: BTreeSet<(u64, TrackId)>,
}

fn key(text: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    unicode::composed(text).hash(&mut hasher);
    hasher.finish()
}

fn keys(track: Option<&Arc<Track>>) -> impl Iterator<Item = u64> {
    track.into_iter().flat_map(|track| track.paths.iter().chain([&track.sha256])).map(|text| key(text))
}

impl TrackIndex {
    /// The tracks of a mount, or the shared ones, that may have this text.
    fn find<'a>(&mut self, library: &'a Library, mount: Option<&MountName>, text: &str) -> Vec<(TrackId, &'a Track)> {
        for id in library.changed_tracks(&self.tracks) {
            for key in keys(self.tracks.get(&id)) {
                self.entries.remove(&(key, id));
            }
            self.entries.extend(keys(library.tracks.get(&id)).map(|key| (key, id)));
        }
        self.tracks = library.tracks.clone();
        let key = key(text);
        let entries = self.entries.range((key, TrackId(0))..=(key, TrackId(u64::MAX)));
        let tracks = entries.filter_map(|(_, id)| Some((*id, &**library.tracks.get(id)?)));
        tracks.filter(|(_, track)| track.mount.as_ref() == mount).collect()
    }

    /// The tracks that belong to `mount` and have this path. Release 1.0.0 allowed several.
    pub fn at_path<'a>(
        &mut self,
        library: &'a Library,
        mount: Option<&MountName>,
        path: &str,
    ) -> Vec<(TrackId, &'a Track)> {
        self.find(library, mount, path).into_iter().filter(|(_, track)| track.has_path(path)).collect()
    }

    /// The tracks that belong to `mount` and have this file.
    pub(crate) fn with_hash<'a>(
        &mut self,
        library: &'a Library,
        mount: Option<&MountName>,
        sha256: &str,
    ) -> Vec<(TrackId, &'a Track)> {
        self.find(library, mount, sha256).into_iter().filter(|(_, track)| track.sha256 == sha256).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_follows_changes_in_both_directions() {
        let track = |path: String| Arc::new(Track { paths: vec![path], ..Track::default() });
        let mut before = Library::default();
        before.tracks.extend((0..500).map(|id| (TrackId(id), track(format!("{id}.mp3")))));
        let mut after = before.clone();
        after.tracks.insert(TrackId(7), track("Cafe\u{301}.mp3".into()));
        after.tracks.remove(&TrackId(400));
        let mut index = TrackIndex::default();
        for (library, expected) in [(&before, [1, 0, 1]), (&after, [0, 1, 0]), (&before, [1, 0, 1])] {
            assert_eq!(
                ["7.mp3", "Caf\u{e9}.mp3", "400.mp3"].map(|it| index.at_path(library, None, it).len()),
                expected
            );
            assert_eq!(index.entries.len(), 2 * library.tracks.len());
        }
    }
}
