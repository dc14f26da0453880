//! The songs that a mount's listeners may request, prepared for searching.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use autoradio_machine::{
    MountName, SharedMap,
    library::{Library, Members, Playlist, PlaylistName, Track, TrackId},
};
use autoradio_text::unicode::fold;

/// An index is used for this long even if tracks change, because a large upload changes them many times a second.
pub(crate) const LIFETIME_MIN_MS: u64 = 5_000;

/// The tag by which songs are sorted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Column {
    #[default]
    Artist,
    Title,
    Album,
    Genre,
}

impl Column {
    fn text(self, track: &Track) -> &str {
        match self {
            Self::Artist => &track.tags.artist,
            Self::Title => &track.tags.title,
            Self::Album => &track.tags.album,
            Self::Genre => &track.tags.genre,
        }
    }
}

/// A song that may be requested.
#[derive(Debug)]
pub(crate) struct IndexedSong {
    pub(crate) id: TrackId,
    pub(crate) track: Arc<Track>,
    /// The folded artist, title and album. It has no path, so that a search cannot reveal one.
    text: String,
}

/// The songs of a mount's due playlists.
#[derive(Debug)]
pub(crate) struct SongIndex {
    /// The library's maps from which it was built. They are only compared by address.
    tracks: SharedMap<TrackId, Arc<Track>>,
    playlists: SharedMap<PlaylistName, Arc<Playlist>>,
    due: Vec<PlaylistName>,
    built_ms: u64,
    /// When a track becomes stale, or may change its age group.
    expires_ms: u64,
    /// By artist and title.
    songs: Vec<IndexedSong>,
    /// For each song, the shortest repeat time of the playlists that have it.
    repeat_ms: BTreeMap<TrackId, u32>,
    /// Indexes into `songs` for each [`Column`], sorted on first use.
    orders: [OnceLock<Vec<usize>>; 4],
}

impl SongIndex {
    /// Visits every track of the library, which takes too long for a runtime thread.
    pub(crate) fn build(library: &Library, mount: &MountName, due: Vec<PlaylistName>, now_ms: u64) -> Self {
        let members = Members::new(library, Some(mount), now_ms);
        let (mut repeat_ms, mut expires_ms) = (BTreeMap::new(), u64::MAX);
        for playlist in due.iter().filter_map(|name| library.playlists.get(name)) {
            expires_ms = expires_ms.min(playlist.selection.unchanged_during(now_ms).end);
            for (id, track) in members.of(playlist, now_ms) {
                if !members.is_insert(id) && !track.is_stale(now_ms) {
                    expires_ms = expires_ms.min(track.expires_ms.unwrap_or(u64::MAX));
                    let shortest_ms = repeat_ms.entry(id).or_insert(u32::MAX);
                    *shortest_ms = playlist.repeat_track_ms.min(*shortest_ms);
                }
            }
        }
        let song = |id: &TrackId| {
            let track = library.tracks.get(id)?.clone();
            let text = fold(&format!("{}\n{}\n{}", track.tags.artist, track.tags.title, track.tags.album));
            Some(IndexedSong { id: *id, track, text })
        };
        let mut songs: Vec<_> = repeat_ms.keys().filter_map(song).collect();
        songs.sort_by(|a, b| a.text.cmp(&b.text));
        Self {
            tracks: library.tracks.clone(),
            playlists: library.playlists.clone(),
            due,
            built_ms: now_ms,
            expires_ms,
            songs,
            repeat_ms,
            orders: Default::default(),
        }
    }

    /// Whether the index may still be used. Edits of queues, such as requests, do not affect it.
    pub(crate) fn is_current(&self, library: &Library, due: &[PlaylistName], now_ms: u64) -> bool {
        self.due == due
            && now_ms < self.expires_ms
            && self.playlists.ptr_eq(&library.playlists)
            && (self.tracks.ptr_eq(&library.tracks) || now_ms.abs_diff(self.built_ms) < LIFETIME_MIN_MS)
    }

    pub(crate) fn song_count(&self) -> usize {
        self.songs.len()
    }

    /// The shortest time between two plays of a song. `None` if the song cannot be requested.
    pub(crate) fn repeat_ms(&self, id: TrackId) -> Option<u64> {
        self.repeat_ms.get(&id).copied().map(u64::from)
    }

    /// The songs whose artist, title and album together contain every word. Case and accents are ignored.
    pub(crate) fn search(&self, phrase: &str, column: Column) -> Vec<&IndexedSong> {
        let phrase = fold(phrase);
        // People paste "Artist - Title".
        let words: BTreeSet<_> = phrase.split_whitespace().filter(|word| !matches!(*word, "-" | "–")).collect();
        let order = self.orders[column as usize].get_or_init(|| {
            let mut order: Vec<_> = (0..self.songs.len()).collect();
            if column != Column::Artist {
                order.sort_by_cached_key(|at| fold(column.text(&self.songs[*at].track)));
            }
            order
        });
        let songs = order.iter().map(|at| &self.songs[*at]);
        songs.filter(|song| words.iter().all(|word| song.text.contains(word))).collect()
    }
}
