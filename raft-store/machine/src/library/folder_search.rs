//! Remembers which tracks the folders and the selection of each playlist have, so that the library is searched only once.
//!
//! The results are shared by all versions of a library. A search first applies the differences between the version that
//! they describe and its own, so it always returns what a full search would.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use super::{Library, Playlist, Selection, Track, TrackId, folders::Folders};
use crate::{MountName, SharedMap};

/// The results take at most 32 MB, and each change of a track is compared with at most this many searches.
const IDS_MAX: usize = 4_000_000;
const SEARCHES_MAX: usize = 2 * super::PLAYLISTS_MAX;

/// The part of a playlist that decides its tracks, apart from the chosen ones and the time.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Search {
    mount: Option<MountName>,
    folders: Vec<String>,
    selection: Selection,
}

impl Search {
    fn of(playlist: &Playlist) -> Self {
        let selection = Selection { newer_than_s: None, older_than_s: None, ..playlist.selection.clone() };
        Self { mount: playlist.mount.clone(), folders: playlist.folders.clone(), selection }
    }

    fn matcher<'a>(&self) -> impl FnMut(&'a Track) -> bool {
        let (folders, mut is_selected) = (Folders::new(&self.folders), self.selection.matcher(0));
        move |track| track.is_usable_by(self.mount.as_ref()) && is_selected(track) && folders.place(track).is_some()
    }

    fn scan<'a>(&self, library: &'a Library) -> impl Iterator<Item = (TrackId, &'a Track)> {
        let mut is_found = self.matcher();
        library.tracks.iter().map(|(id, track)| (*id, &**track)).filter(move |(_, track)| is_found(track))
    }
}

#[derive(Clone, Default)]
struct Results {
    tracks: SharedMap<TrackId, Arc<Track>>,
    /// Sorted.
    ids: BTreeMap<Arc<Search>, Arc<[TrackId]>>,
}

impl Results {
    fn updated(mut self, library: &Library) -> Self {
        // With more changes, new searches cost less.
        let changes_max = if self.ids.is_empty() { 0 } else { library.tracks.len() / 2 };
        let changed = library.changed_tracks(&self.tracks).take(changes_max + 1);
        let changed = Vec::from_iter(changed.map(|id| {
            let new = library.tracks.get(&id);
            let is_in_place =
                |(old, new): &(&Arc<Track>, &Arc<Track>)| (&old.mount, &old.paths) == (&new.mount, &new.paths);
            (id, new, self.tracks.get(&id).zip(new).filter(is_in_place))
        }));
        if changed.len() > changes_max {
            self.ids.clear();
        }
        for (search, ids) in self.ids.iter_mut().filter(|_| !changed.is_empty()) {
            let (mut is_found, mut added, mut removed) = (search.matcher(), Vec::new(), BTreeSet::new());
            let mut is_selected = search.selection.matcher(0);
            for (id, track, edit_in_place) in &changed {
                // Comparing the paths with the folders would take most of the time.
                if edit_in_place.is_some_and(|(old, new)| is_selected(old) == is_selected(new)) {
                    continue;
                }
                match (ids.binary_search(id).is_ok(), track.is_some_and(|track| is_found(track))) {
                    (false, true) => added.push(*id),
                    (true, false) => _ = removed.insert(*id),
                    _ => {}
                }
            }
            if !added.is_empty() || !removed.is_empty() {
                added.extend(ids.iter().filter(|id| !removed.contains(id)));
                // This sort merges the two sorted runs in linear time.
                added.sort();
                *ids = added.into();
            }
        }
        self.make_room(0);
        Self { tracks: library.tracks.clone(), ..self }
    }

    /// Forgets single results, so that the others need no new search.
    fn make_room(&mut self, new_ids: usize) {
        let mut total = self.ids.values().map(|it| it.len()).sum::<usize>() + new_ids;
        while (total > IDS_MAX || self.ids.len() >= SEARCHES_MAX)
            && let Some((_, ids)) = self.ids.pop_last()
        {
            total -= ids.len();
        }
    }

    fn insert(&mut self, search: Search, ids: Arc<[TrackId]>) {
        self.make_room(ids.len());
        self.ids.insert(search.into(), ids);
    }
}

/// The remembered results. They are no part of a library's value, so all are equal.
#[derive(Clone, Default)]
pub struct FolderSearches(Arc<Mutex<Arc<Results>>>);

impl FolderSearches {
    /// No search or update runs under this lock, so that none delays another.
    fn lock(&self) -> MutexGuard<'_, Arc<Results>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PartialEq for FolderSearches {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for FolderSearches {}

impl fmt::Debug for FolderSearches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

impl Library {
    fn results(&self) -> Arc<Results> {
        let mut results = self.searches.lock().clone();
        if !results.tracks.ptr_eq(&self.tracks) {
            results = Arc::new(Results::clone(&results).updated(self));
            *self.searches.lock() = results.clone();
        }
        results
    }

    fn ids_in_folders(&self, playlist: &Playlist) -> Arc<[TrackId]> {
        if playlist.folders.is_empty() {
            return Arc::default();
        }
        let search = Search::of(playlist);
        if let Some(ids) = self.results().ids.get(&search) {
            return ids.clone();
        }
        let ids = Arc::from_iter(search.scan(self).map(|(id, _)| id));
        let mut results = self.searches.lock();
        if results.tracks.ptr_eq(&self.tracks) {
            Arc::make_mut(&mut results).insert(search, ids.clone());
        }
        ids
    }

    /// Whether [`Self::in_folders`] has a track. It stops at the first one, and so needs no results.
    pub(super) fn has_any_in_folders(&self, playlist: &Playlist, time_ms: u64) -> bool {
        !playlist.folders.is_empty()
            && Search::of(playlist).scan(self).any(|(_, track)| playlist.selection.has_age(track, time_ms))
    }

    /// The tracks of a playlist's folders that it selects at a time, by id.
    pub(super) fn in_folders<'a>(
        &'a self,
        playlist: &Playlist,
        time_ms: u64,
    ) -> impl Iterator<Item = (TrackId, &'a Track)> + use<'a> {
        /// A lookup costs as much as passing this many tracks.
        const LOOKUP_COST: usize = 20;
        let (ids, mut all) = (self.ids_in_folders(playlist), self.tracks.iter());
        let is_dense = ids.len() * LOOKUP_COST > self.tracks.len();
        let Selection { newer_than_s, older_than_s, .. } = playlist.selection;
        let ages = Selection { newer_than_s, older_than_s, ..Selection::default() };
        (0..ids.len()).filter_map(move |index| {
            let id = ids[index];
            let track = if is_dense { all.find(|(other, _)| **other == id)?.1 } else { self.tracks.get(&id)? };
            ages.has_age(track, time_ms).then_some((id, &**track))
        })
    }
}

impl Playlist {
    /// Whether the playlist has the track at some time, or would if it were no insert.
    #[must_use]
    pub fn may_have(&self, id: TrackId, track: &Track) -> bool {
        self.tracks.contains(&id) || Search::of(self).matcher()(track)
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, option, prelude::*};

    use super::*;
    use crate::library::TrackTags;

    const FOLDERS: [&str; 3] = ["A", "A/B", "C"];
    const GENRES: [&str; 2] = ["Jazz", "Folk"];

    fn playlists() -> impl Iterator<Item = Playlist> {
        ["", "A", "A/B"].into_iter().flat_map(|folder| {
            [Vec::new(), vec!["jazz".into()]].map(|genres| Playlist {
                folders: vec![folder.into()],
                selection: Selection { genres, ..Selection::default() },
                ..Playlist::default()
            })
        })
    }

    proptest! {
        /// Each step edits an earlier version, as rehearsals and slow readers do.
        #[test]
        fn remembered_results_equal_a_full_search(
            steps in vec((any::<prop::sample::Index>(), 0..60u64, option::weighted(0.8, (0..3usize, 0..2usize))), 1..80)
        ) {
            let mut versions = vec![Library::default()];
            for (base, id, content) in steps {
                let mut library = versions[versions.len() - 1 - base.index(versions.len().min(3))].clone();
                match content {
                    Some((folder, genre)) => {
                        let tags = TrackTags { genre: GENRES[genre].into(), ..TrackTags::default() };
                        let paths = vec![format!("{}/{id}.mp3", FOLDERS[folder])];
                        library.tracks.insert(TrackId(id), Arc::new(Track { paths, tags, ..Track::default() }));
                    }
                    None => _ = library.tracks.remove(&TrackId(id)),
                }
                for playlist in playlists() {
                    let all = library.tracks.iter().map(|(id, track)| (*id, &**track));
                    let expected = Vec::from_iter(all.filter(|(id, track)| playlist.may_have(*id, track)));
                    prop_assert_eq!(Vec::from_iter(library.in_folders(&playlist, 0)), expected);
                }
                versions.push(library);
            }
        }
    }
}
