//! Finds tracks by their path, their folder or their file, without visiting all. This module does no IO.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

use autoradio_files::Locked;
use autoradio_machine::{
    Catalog, MountName, SharedMap,
    bin::{BinEntry, BinId, Item},
    library::{Library, Track, TrackId},
};
use autoradio_text::unicode;
use imbl::{OrdSet, ordmap::DiffItem};

/// An index of the tracks. Each search first adds the changes since the previous one. A copy is almost free.
#[derive(Clone, Default)]
pub struct TrackIndex {
    /// The tracks that `entries` describes.
    tracks: SharedMap<TrackId, Arc<Track>>,
    /// The keys of each track's paths, of their folders, and of its SHA-256.
    entries: OrdSet<(u64, TrackId)>,
    /// The same for the bin, without folders.
    bin: SharedMap<BinId, Arc<BinEntry>>,
    bin_entries: OrdSet<(u64, BinId)>,
}

/// The node's index. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct SharedIndex(Arc<Locked<TrackIndex>>);

impl SharedIndex {
    /// Searches a copy, because an async worker takes the lock too.
    pub(crate) fn search<T>(&self, search: impl FnOnce(&mut TrackIndex) -> T) -> T {
        let mut index = self.0.with(|index| index.clone());
        let found = search(&mut index);
        self.0.with(|known| *known = index);
        found
    }
}

fn key(text: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    unicode::composed(text).hash(&mut hasher);
    hasher.finish()
}

fn own_keys(track: &Track) -> impl Iterator<Item = u64> {
    track.paths.iter().chain([&track.sha256]).map(|text| key(text))
}

/// A folder's text ends with a slash, unlike any path.
fn keys(track: Option<&Arc<Track>>) -> impl Iterator<Item = u64> {
    let paths = track.into_iter().flat_map(|track| &track.paths);
    let folders = paths.flat_map(|path| path.match_indices('/').map(|(at, _)| key(&path[..=at])));
    track.into_iter().flat_map(|track| own_keys(track)).chain(folders)
}

fn binned_track(entry: &BinEntry) -> Option<(TrackId, &Arc<Track>)> {
    if let Item::Track { id, track } = &entry.item { Some((*id, track)) } else { None }
}

impl TrackIndex {
    fn update(&mut self, library: &Library) {
        let mut added = Vec::new();
        for id in library.changed_tracks(&self.tracks) {
            let (old, new) = (self.tracks.get(&id), library.tracks.get(&id));
            if old.map(|it| (&it.paths, &it.sha256)) != new.map(|it| (&it.paths, &it.sha256)) {
                for key in keys(old) {
                    self.entries.remove(&(key, id));
                }
                added.extend(keys(new).map(|key| (key, id)));
            }
        }
        // An empty set takes sorted entries several times faster.
        added.sort_unstable();
        added.dedup();
        self.entries.extend(added);
        self.tracks = library.tracks.clone();
    }

    fn ids(&self, key: u64) -> impl Iterator<Item = TrackId> {
        self.entries.range((key, TrackId(0))..=(key, TrackId(u64::MAX))).map(|(_, id)| *id)
    }

    /// The tracks that may have this text.
    fn find<'a>(&mut self, library: &'a Library, text: &str) -> Vec<(TrackId, &'a Track)> {
        self.update(library);
        self.ids(key(text)).filter_map(|id| Some((id, &**library.tracks.get(&id)?))).collect()
    }

    /// The tracks of all mounts that have this path.
    pub(crate) fn all_at_path<'a>(&mut self, library: &'a Library, path: &str) -> Vec<(TrackId, &'a Track)> {
        self.find(library, path).into_iter().filter(|(_, track)| track.has_path(path)).collect()
    }

    /// The tracks that belong to `mount` and have this path. Release 1.0.0 allowed several.
    pub fn at_path<'a>(
        &mut self,
        library: &'a Library,
        mount: Option<&MountName>,
        path: &str,
    ) -> Vec<(TrackId, &'a Track)> {
        self.all_at_path(library, path).into_iter().filter(|(_, track)| track.mount.as_ref() == mount).collect()
    }

    /// The tracks that belong to `mount` and have this file.
    pub(crate) fn with_hash<'a>(
        &mut self,
        library: &'a Library,
        mount: Option<&MountName>,
        sha256: &str,
    ) -> Vec<(TrackId, &'a Track)> {
        let has_it = |track: &Track| track.sha256 == sha256 && track.mount.as_ref() == mount;
        self.find(library, sha256).into_iter().filter(|(_, track)| has_it(track)).collect()
    }

    /// The tracks of all mounts in these folders and their subfolders. A track may come more than once.
    pub fn in_folders<'a>(
        &'a mut self,
        library: &Library,
        folders: &'a [String],
    ) -> impl Iterator<Item = TrackId> + use<'a> {
        if !folders.is_empty() {
            self.update(library);
        }
        let index = &*self;
        let has_all = folders.iter().any(String::is_empty);
        let named =
            folders.iter().filter(move |_| !has_all).flat_map(move |folder| index.ids(key(&format!("{folder}/"))));
        index.tracks.keys().copied().take_while(move |_| has_all).chain(named)
    }

    /// The versions of deleted tracks that may have this path or SHA-256.
    pub(crate) fn deleted_with<'a>(
        &mut self,
        catalog: &'a Catalog,
        text: &str,
    ) -> Vec<(TrackId, BinId, &'a Arc<Track>)> {
        let entries = &catalog.bin.entries;
        let keys = |entry: &BinEntry| Vec::from_iter(binned_track(entry).into_iter().flat_map(|(_, it)| own_keys(it)));
        for change in self.bin.diff(entries) {
            if let DiffItem::Remove(id, old) | DiffItem::Update { old: (id, old), .. } = change {
                for key in keys(old) {
                    self.bin_entries.remove(&(key, *id));
                }
            }
            if let DiffItem::Add(id, new) | DiffItem::Update { new: (id, new), .. } = change {
                self.bin_entries.extend(keys(new).into_iter().map(|key| (key, *id)));
            }
        }
        self.bin = entries.clone();
        let key = key(text);
        let ids = self.bin_entries.range((key, BinId::FIRST_TRACK)..).take_while(|(other, _)| *other == key);
        let versions = ids.filter_map(|(_, entry)| binned_track(entries.get(entry)?).map(|(id, it)| (id, *entry, it)));
        versions.filter(|(id, ..)| !catalog.library.tracks.contains_key(id)).collect()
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
