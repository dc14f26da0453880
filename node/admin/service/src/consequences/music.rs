//! Finds the playlists that a change empties, or whose tracks it changes on the side.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_library::TrackIndex;
use autoradio_machine::{
    MountName,
    library::{Library, Members, Playlist, PlaylistName, Selection, Track, TrackId},
};
use autoradio_text::plural;

use super::{Change, Consequence, changed_keys};
use crate::playlist_users::users;

/// How many unchanged tracks are tried first, to find one that a playlist has.
const FIRST_SAMPLE: usize = 8;
/// A playlist that has none among this many selects few tracks. The whole library remembers which.
const SAMPLE_MAX: usize = 256;

/// One of the two states of a [`Change`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    Before,
    After,
}

/// A playlist's tracks, as far as they matter.
#[derive(Default)]
struct Sample {
    /// Those that it has among the tracks in question.
    members: BTreeSet<TrackId>,
    is_empty: bool,
}

pub(super) struct Music<'a, 'i> {
    change: Change<'a>,
    index: &'i mut TrackIndex,
    /// The tracks that were added, edited or deleted.
    changed: BTreeSet<TrackId>,
    emptiness: BTreeMap<(State, &'a PlaylistName), bool>,
    emptied: Vec<&'a PlaylistName>,
}

fn lists(playlist: &Playlist, chosen: &BTreeSet<&TrackId>, id: TrackId, track: &Track) -> bool {
    chosen.contains(&id) || playlist.folders.iter().any(|folder| track.path_in(folder).is_some())
}

impl<'a, 'i> Music<'a, 'i> {
    pub(super) fn new(change: Change<'a>, index: &'i mut TrackIndex) -> Self {
        let changed = change.after.library.changed_tracks(&change.before.library.tracks).collect();
        Self { change, index, changed, emptiness: BTreeMap::new(), emptied: Vec::new() }
    }

    fn library(&self, state: State) -> &'a Library {
        if state == State::Before { &self.change.before.library } else { &self.change.after.library }
    }

    /// Evaluates a playlist in a library that has only the tracks in question, and one song to show that it has others.
    fn sample(&mut self, state: State, playlist: &Playlist, in_question: &BTreeSet<TrackId>) -> Sample {
        let (library, now_ms) = (self.library(state), self.change.clock.now_ms);
        let entry = |id: TrackId| Some((id, library.tracks.get(&id)?.clone()));
        let mut part = Library { playlists: library.playlists.clone(), ..Library::default() };
        part.tracks.extend(in_question.iter().copied().filter_map(entry));
        // The index describes the earlier state, so it may not know where a changed track is.
        let in_folders = self.index.in_folders(&self.change.before.library, &playlist.folders);
        let others = playlist.tracks.iter().copied().chain(in_folders).chain(self.changed.iter().copied());
        let (mut others, mut count) = (others.filter(|id| !in_question.contains(id)), FIRST_SAMPLE);
        loop {
            let next = Vec::from_iter(others.by_ref().take(count));
            part.tracks.extend(next.iter().copied().filter_map(entry));
            let is_whole = count > SAMPLE_MAX;
            let members = Members::new(if is_whole { library } else { &part }, playlist.mount.as_ref(), now_ms);
            let found = members.of(playlist, now_ms);
            // Whether a playlist plays its inserts depends on whether it has any song.
            let has_song = found.iter().any(|(id, _)| playlist.is_insert() || !members.is_insert(*id));
            if is_whole || next.len() < count || has_song {
                let ids = found.iter().map(|(id, _)| *id);
                return Sample {
                    members: ids.filter(|id| in_question.contains(id)).collect(),
                    is_empty: found.is_empty(),
                };
            }
            count *= 2;
        }
    }

    fn is_empty(&mut self, state: State, name: &'a PlaylistName, playlist: &Playlist) -> bool {
        if let Some(known) = self.emptiness.get(&(state, name)) {
            return *known;
        }
        let is_empty = self.sample(state, playlist, &BTreeSet::new()).is_empty;
        self.emptiness.insert((state, name), is_empty);
        is_empty
    }

    /// Whether a playlist, or a step of a clock, has a song for a mount.
    pub(super) fn has_songs(&mut self, state: State, name: &'a PlaylistName, mount: &MountName) -> bool {
        let library = self.library(state);
        let playlist = library.playlist_for(name, mount).filter(|playlist| !playlist.is_insert());
        let mut lists = playlist.into_iter().flat_map(|playlist| library.song_lists((name, playlist)));
        lists.any(|(name, playlist)| !self.is_empty(state, name, playlist))
    }

    /// The tracks that may become inserts, or cease to be.
    fn of_edited_inserts(&mut self) -> BTreeSet<TrackId> {
        let [before, after] = [State::Before, State::After].map(|state| self.library(state));
        let edited = BTreeSet::from_iter(changed_keys(&before.playlists, &after.playlists));
        let mut ids = BTreeSet::new();
        for library in [before, after].into_iter().filter(|_| !edited.is_empty()) {
            for (insert_name, insert) in library.playlists.iter().filter(|(_, playlist)| playlist.is_insert()) {
                for (name, part) in library.with_steps((insert_name, insert)) {
                    let takes_nothing =
                        part.selection == Selection::default() && part.folders.iter().any(String::is_empty);
                    if edited.contains(name) || edited.contains(insert_name) {
                        ids.extend(&part.tracks);
                        ids.extend(self.index.in_folders(before, if takes_nothing { &[] } else { &part.folders }));
                    }
                }
            }
        }
        ids
    }

    /// The changed tracks that may enter or leave a playlist. Most edits of tags concern none.
    fn with_other_playlists(&self) -> BTreeSet<TrackId> {
        let [before, after] = [State::Before, State::After].map(|state| self.library(state));
        let selections = before.playlists.values().chain(after.playlists.values()).map(|it| &it.selection);
        let selections = BTreeSet::from_iter(selections.take_while(|_| !self.changed.is_empty()));
        let mut matchers = Vec::from_iter(selections.into_iter().map(|it| it.matcher(self.change.clock.now_ms)));
        let may_move = |id: &TrackId| {
            before.tracks.get(id).zip(after.tracks.get(id)).is_none_or(|(old, new)| {
                (&old.mount, &old.paths, old.expires_ms) != (&new.mount, &new.paths, new.expires_ms)
                    || matchers.iter_mut().any(|is_selected| is_selected(old) != is_selected(new))
            })
        };
        self.changed.iter().copied().filter(may_move).collect()
    }

    pub(super) fn consequences(&mut self) -> Vec<Consequence> {
        let [before, after] = [State::Before, State::After].map(|state| self.library(state));
        let affected = &self.of_edited_inserts() | &self.with_other_playlists();
        let mut found = Vec::new();
        for (name, new) in &after.playlists {
            let Some(old) = before.playlists.get(name).filter(|old| !affected.is_empty() || *old != new) else {
                continue;
            };
            let mut in_question = BTreeSet::new();
            for (library, playlist) in [(before, old), (after, new)] {
                let chosen = BTreeSet::from_iter(&playlist.tracks);
                let is_listed =
                    |id: &&TrackId| library.tracks.get(*id).is_some_and(|it| lists(playlist, &chosen, **id, it));
                in_question.extend(affected.iter().filter(is_listed));
            }
            if new.clock.is_empty() && (old != new || !in_question.is_empty()) {
                let sentences = self.of_playlist(name, [old, new], in_question);
                found.extend(sentences.into_iter().map(|sentence| Consequence::new(new.mount.as_ref(), sentence)));
            }
        }
        found
    }

    fn of_playlist(
        &mut self,
        name: &'a PlaylistName,
        [old, new]: [&Playlist; 2],
        mut in_question: BTreeSet<TrackId>,
    ) -> Vec<String> {
        let [before, after] = [State::Before, State::After].map(|state| self.library(state));
        // A playlist that changes together with tracks follows them. Otherwise somebody has edited it on purpose.
        let is_edited = old != new && self.changed.is_empty();
        if !is_edited && old.folders != new.folders {
            in_question.extend(self.index.in_folders(before, &new.folders));
        }
        let (had, has) = (self.sample(State::Before, old, &in_question), self.sample(State::After, new, &in_question));
        if has.is_empty && !had.is_empty {
            self.emptied.push(name);
            return vec![format!("The playlist {name} becomes empty.")];
        } else if is_edited {
            return Vec::new();
        }
        // A deleted track leaves its playlists, and a jingle leaves the songs, as everybody expects.
        let is_missed =
            |id: &&TrackId| after.tracks.get(*id).is_some_and(|it| self.changed.contains(*id) || it.is_song());
        let lost = had.members.difference(&has.members).filter(is_missed).count();
        let is_from_new_folder = |id: &&TrackId| old.folders != new.folders && !self.changed.contains(*id);
        let gained = has.members.difference(&had.members).filter(is_from_new_folder).count();
        let chosen = BTreeSet::from_iter(&old.tracks);
        let kept = new.tracks.iter().filter(|id| !chosen.contains(id) && had.members.contains(id)).count();
        let changes = [
            (lost, "loses", ""),
            (gained, "gains", " that the new folder has already"),
            (kept, "keeps", " outside its folders"),
        ];
        let changes = changes.into_iter().filter(|(count, ..)| *count > 0);
        changes
            .map(|(count, verb, end)| format!("The playlist {name} {verb} {}{end}.", plural(count, "track")))
            .collect()
    }

    /// Call [`Self::consequences`] first.
    pub(super) fn mounts_with_emptied_playlists(&self) -> Vec<&'a MountName> {
        let (before, after) = (self.library(State::Before), self.library(State::After));
        // A clock or a role may have changed too.
        let names =
            Vec::from_iter(changed_keys(&before.playlists, &after.playlists).chain(self.emptied.iter().copied()));
        let users = if names.is_empty() { BTreeMap::new() } else { users(self.change.after) };
        names.into_iter().filter_map(|name| users.get(name)).flatten().copied().collect()
    }

    pub(super) fn has_changed_tracks(&self) -> bool {
        !self.changed.is_empty()
    }
}
