//! Finds the tracks and the playlists that a playlist stands for.

use std::{cell::OnceCell, collections::BTreeSet};

use super::{Library, Playlist, PlaylistName, Selection, Track, TrackId, folders::Folders, is_usable};
use crate::{Mount, MountName};

/// A playlist with its name.
pub type NamedPlaylist<'a> = (&'a PlaylistName, &'a Playlist);

/// Finds the tracks of playlists for one mount. It reads the playlists of inserts only once.
pub struct Members<'a> {
    library: &'a Library,
    /// The playlists of inserts that count, and the steps of those that are breaks.
    of_inserts: Vec<NamedPlaylist<'a>>,
    now_ms: u64,
    inserts: OnceCell<BTreeSet<TrackId>>,
}

impl<'a> Members<'a> {
    /// The playlists of inserts that the mount could play count. Without a mount, those are the shared ones.
    #[must_use]
    pub fn new(library: &'a Library, mount: Option<&MountName>, now_ms: u64) -> Self {
        let usable = library.playlists.iter().filter(|(_, it)| is_usable(it.mount.as_ref(), mount));
        Self::among(library, usable.map(|(name, playlist)| (name, &**playlist)), now_ms)
    }

    /// Only the inserts among these playlists count.
    #[must_use]
    pub fn among(library: &'a Library, playlists: impl Iterator<Item = NamedPlaylist<'a>>, now_ms: u64) -> Self {
        let inserts = playlists.filter(|(_, playlist)| playlist.is_insert());
        let of_inserts = inserts.flat_map(|insert| library.with_steps(insert)).collect();
        Self { library, of_inserts, now_ms, inserts: OnceCell::new() }
    }

    /// Whether a playlist of inserts, or a break, has the track, whatever its slots and dates are.
    #[must_use]
    pub fn is_insert(&self, id: TrackId) -> bool {
        let find = || {
            let mut found = BTreeSet::new();
            for (_, playlist) in &self.of_inserts {
                found.extend(&playlist.tracks);
                // The whole library is what a playlist has by default. It does not make every song an insert.
                if playlist.selection != Selection::default() || !has_whole_library(playlist) {
                    found.extend(self.library.in_folders(playlist, self.now_ms).map(|(id, _)| id));
                }
            }
            found
        };
        self.inserts.get_or_init(find).contains(&id)
    }

    /// Whether a playlist has inserts on purpose: it is a break's step, or it names nothing but inserts.
    fn is_meant_for_inserts(&self, playlist: &Playlist, members: &[(TrackId, &Track)]) -> bool {
        let has_same_content = |other: &Playlist| {
            (&other.tracks, &other.folders, &other.selection)
                == (&playlist.tracks, &playlist.folders, &playlist.selection)
        };
        let is_named = if playlist.selection == Selection::default() {
            !has_whole_library(playlist)
        } else {
            self.of_inserts.iter().any(|(_, other)| !other.is_insert() && has_same_content(other))
        };
        playlist.is_insert() || (is_named && members.iter().all(|(id, _)| self.is_insert(*id)))
    }

    /// A playlist's tracks at a time: the chosen ones, and then the others of its folders. Unless the playlist is shuffled,
    /// each folder's tracks are ordered by path. A clock has none of its own.
    #[must_use]
    pub fn of(&self, playlist: &Playlist, time_ms: u64) -> Vec<(TrackId, &'a Track)> {
        let track = |id: &TrackId| Some((*id, self.library.track_for(*id, playlist.mount.as_ref())?));
        let chosen = BTreeSet::from_iter(&playlist.tracks);
        let found = self.library.in_folders(playlist, time_ms).filter(|(id, _)| !chosen.contains(id));
        let mut members: Vec<_> = playlist.tracks.iter().filter_map(track).collect();
        // Each of these was put in its place, so they are not drawn.
        let placed = if playlist.shuffle { 0 } else { members.len() };
        if playlist.shuffle {
            members.extend(found);
        } else {
            let folders = Folders::new(&playlist.folders);
            let mut found = Vec::from_iter(found.filter_map(|(id, track)| Some((folders.place(track)?, id, track))));
            found.sort_by(|(a, ..), (b, ..)| a.0.cmp(&b.0).then_with(|| Track::compare_paths(a.1, b.1)));
            members.extend(found.into_iter().map(|(_, id, track)| (id, track)));
        }
        if !self.is_meant_for_inserts(playlist, &members) {
            let drawn = members.split_off(placed);
            // A fetched track is a bulletin or a show, which the whole library does not include.
            let has_fetched = !has_whole_library(playlist) || !playlist.selection.genres.is_empty();
            let is_song =
                |(id, track): &(TrackId, &Track)| !self.is_insert(*id) && (has_fetched || track.expires_ms.is_none());
            members.extend(drawn.into_iter().filter(is_song));
        }
        members
    }
}

fn has_whole_library(playlist: &Playlist) -> bool {
    playlist.folders.iter().any(String::is_empty)
}

impl Library {
    /// The tracks of a playlist at a time, as [`Members::of`] finds them for its own mount. For a clock, these are the
    /// tracks of its steps, each once.
    #[must_use]
    pub fn members<'a>(&'a self, playlist: &'a Playlist, time_ms: u64) -> Vec<(TrackId, &'a Track)> {
        let members = Members::new(self, playlist.mount.as_ref(), time_ms);
        self.members_by(playlist, |part| members.of(part, time_ms))
    }

    /// Like [`Self::members`], but `tracks_of` finds the tracks of the playlist and of each step.
    pub fn members_by<'a>(
        &self,
        playlist: &Playlist,
        tracks_of: impl Fn(&Playlist) -> Vec<(TrackId, &'a Track)>,
    ) -> Vec<(TrackId, &'a Track)> {
        let (mut found, mut seen) = (tracks_of(playlist), BTreeSet::new());
        for (_, step) in self.steps(playlist).flat_map(|step| self.with_steps(step)) {
            found.extend(tracks_of(step).into_iter().filter(|(id, _)| seen.insert(*id)));
        }
        found
    }

    /// Whether the playlist or one of its steps selects any track. This is much faster than [`Self::members`].
    #[must_use]
    pub fn has_members(&self, playlist: &Playlist, time_ms: u64) -> bool {
        let mount = playlist.mount.as_ref();
        playlist.tracks.iter().any(|id| self.track_for(*id, mount).is_some())
            || self.has_any_in_folders(playlist, time_ms)
            || self.steps(playlist).any(|(_, step)| self.has_members(step, time_ms))
    }

    /// The step with this name, if the clock may play it. A clock can list playlists and breaks, and a break can list
    /// playlists, so there is never a loop.
    #[must_use]
    pub fn step(&self, clock: &Playlist, name: &PlaylistName) -> Option<NamedPlaylist<'_>> {
        let (name, step) = self.playlists.get_key_value(name)?;
        let is_allowed = step.clock.is_empty() || (step.is_insert() && !clock.is_insert());
        (is_allowed && is_usable(step.mount.as_ref(), clock.mount.as_ref())).then_some((name, step))
    }

    /// The steps of a clock that it may play, in order.
    pub fn steps<'a>(&'a self, clock: &Playlist) -> impl Iterator<Item = NamedPlaylist<'a>> {
        clock.clock.iter().filter_map(|name| self.step(clock, name))
    }

    /// A playlist, and then its steps.
    pub fn with_steps<'a>(&'a self, playlist: NamedPlaylist<'a>) -> impl Iterator<Item = NamedPlaylist<'a>> {
        std::iter::once(playlist).chain(self.steps(playlist.1))
    }

    /// A playlist of songs, or the steps of a clock that are playlists of songs.
    pub fn song_lists<'a>(&'a self, playlist: NamedPlaylist<'a>) -> impl Iterator<Item = NamedPlaylist<'a>> {
        self.with_steps(playlist).filter(|(_, it)| !it.is_insert() && it.clock.is_empty())
    }

    /// The playlists of songs from which a mount's listeners may request at some time of the week.
    #[must_use]
    pub fn request_playlists<'a>(&'a self, name: &MountName, mount: &'a Mount) -> Vec<NamedPlaylist<'a>> {
        self.taking_requests(self.music_of(name, mount), |_| true)
    }

    /// A mount's playlists and clocks of songs that are due. An exclusive one that has songs pauses the ordinary ones.
    #[must_use]
    pub fn due_music<'a>(
        &'a self,
        name: &MountName,
        mount: &'a Mount,
        is_due: impl Fn(NamedPlaylist<'a>) -> bool,
        has_songs: impl Fn(NamedPlaylist<'a>) -> bool,
    ) -> Vec<NamedPlaylist<'a>> {
        let mut music = self.music_of(name, mount);
        music.retain(|list| is_due(*list));
        if music.iter().any(|list| list.1.exclusive && has_songs(*list)) {
            music.retain(|(_, playlist)| playlist.exclusive);
        }
        music
    }

    /// A mount's playlists and clocks, without its inserts.
    fn music_of<'a>(&'a self, name: &MountName, mount: &'a Mount) -> Vec<NamedPlaylist<'a>> {
        let own = mount.playlist.iter().filter_map(|it| Some((&it.name, self.playlist_for(&it.name, name)?)));
        own.filter(|(_, playlist)| !playlist.is_insert()).collect()
    }

    /// The playlists of songs among `music` and its steps that allow requests, and for which `is_due` holds.
    #[must_use]
    pub fn taking_requests<'a>(
        &'a self,
        music: Vec<NamedPlaylist<'a>>,
        is_due: impl Fn(NamedPlaylist<'a>) -> bool,
    ) -> Vec<NamedPlaylist<'a>> {
        let mut found = Vec::new();
        for (name, playlist) in music {
            let songs = self.song_lists((name, playlist));
            found.extend(songs.filter(|step| (playlist.requests || step.1.requests) && is_due(*step)));
        }
        found.sort_by_key(|(name, _)| *name);
        found.dedup_by_key(|(name, _)| *name);
        found
    }
}
