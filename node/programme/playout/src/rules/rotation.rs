//! Chooses the next track. The choice depends only on the [`Rotation`] and the library, so every node makes the same.

use std::{cell::OnceCell, collections::BTreeMap};

use autoradio_machine::library::{JingleRule, Library, Playlist, PlaylistName, QueueEdits, Track, TrackId};
use autoradio_placement::seeded_hash::{hash, mix};
use serde::{Deserialize, Serialize};

use super::{
    repeats::{Play, Rule, Rules},
    shuffle::{Names, Shuffle},
};

/// How many tracks of a shuffled order are searched for one that satisfies the repeat rules, and how many that were
/// passed over are remembered.
const CANDIDATES_MAX: usize = 64;
/// How many tracks the repeat rules remember. This is more than a day of songs.
const RECENT_MAX: usize = 500;
/// The most playlists whose places are remembered.
const CURSORS_MAX: usize = 64;
const HOUR_MS: u64 = 3_600_000;
/// The estimate of an entry's start can change by this much between two choices, mostly through overlaps.
const START_ERROR_MS: u64 = 20_000;

/// One of a mount's playlists, with the tracks that can play.
pub(super) struct List<'a> {
    pub name: &'a PlaylistName,
    pub playlist: &'a Playlist,
    pub weight: u32,
    pub members: Vec<(TrackId, &'a Track)>,
    pub shuffle: OnceCell<Shuffle>,
}

/// What a choice needs besides the playlists.
pub(super) struct Circumstances<'a> {
    pub library: &'a Library,
    pub requests: &'a Requests<'a>,
    pub edits: &'a QueueEdits,
    /// How long the rules of any playlist of the mount or its shows need to remember a play.
    pub memory_ms: u32,
    /// When the entry starts. `None` while playout is off air.
    pub start: Option<LocalTime>,
}

/// The requests whose tracks can play, by number.
pub(super) type Requests<'a> = BTreeMap<u64, (TrackId, &'a Track)>;

/// The result of a choice.
pub(super) struct Pick<'a> {
    pub entry_id: u64,
    pub id: TrackId,
    pub track: &'a Track,
    /// `None` for a request.
    pub list: Option<&'a List<'a>>,
    pub broken_rules: Vec<Rule>,
}

/// A time in milliseconds since 1970, with the offset of the station's time zone.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LocalTime {
    pub ms: u64,
    pub offset_ms: i64,
}

/// The progress in one playlist.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Cursor {
    /// How many tracks were taken from the playlist.
    turn: u64,
    /// The playlist with the most credit supplies the next song.
    credit: i64,
    /// For jingles: the songs since the last one, and the last minute that was served.
    songs: u32,
    served_ms: u64,
    /// For a playlist in order: the last track, its index, and the track that followed it then.
    last: Option<(TrackId, usize)>,
    successor: Option<TrackId>,
    /// For a shuffled playlist: the number of the pass, and the sort key that was reached in it.
    pass: u32,
    key: u64,
    /// The tracks that the repeat rules have passed over. They have the next turn.
    deferred: Vec<TrackId>,
}

/// A track, a hash that is 0 for a jingle, and the [`Rotation::clock_ms`] at which it last started.
type Recent = (TrackId, u64, u64);

/// All that later choices need to know about earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Rotation {
    /// The number of the last request that was taken.
    pub request: u64,
    /// The playing time of all tracks. It does not advance while playout is off air.
    clock_ms: u64,
    /// The clock at the start of the last song.
    song_ms: u64,
    cursors: BTreeMap<PlaylistName, Cursor>,
    /// Newest first.
    recent: Vec<Recent>,
}

/// The id of the queue's entry for a request.
#[must_use]
pub fn request_entry_id(number: u64) -> u64 {
    mix(number) >> 32
}

/// The playlist whose settings apply to a request: the first one that has songs.
pub(super) fn request_playlist<'a>(lists: &[List<'a>]) -> Option<&'a Playlist> {
    lists.iter().map(|list| list.playlist).find(|playlist| playlist.jingle.is_none())
}

impl Rotation {
    /// Chooses the next entry. Returns `None` only if there are no tracks. Call [`Self::advance`] next.
    pub(super) fn next<'a>(&mut self, lists: &'a [List<'a>], circumstances: &Circumstances<'a>) -> Option<Pick<'a>> {
        let Circumstances { library, edits, memory_ms, .. } = *circumstances;
        let songs = self.plays(library, true);
        let mut picks = std::iter::from_fn(|| self.choose(lists, circumstances, &songs));
        let mut pick = picks.find(|pick| !edits.dropped.contains(&pick.entry_id))?;
        let is_song = pick.list.is_none_or(|list| list.playlist.jingle.is_none());
        if is_song {
            if let Some(playlist) = pick.list.map(|list| list.playlist).or(request_playlist(lists)) {
                let is_shuffled = pick.list.is_some() && playlist.shuffle;
                pick.broken_rules = Rules { playlist, plays: &songs }.broken_by(pick.id, pick.track, is_shuffled);
            }
            self.song_ms = self.clock_ms;
            for list in lists.iter().filter(|list| list.playlist.jingle.is_some()) {
                self.cursor(list).songs = self.cursor(list).songs.saturating_add(1);
            }
        }
        self.recent.retain(|(id, _, at_ms)| *id != pick.id && self.clock_ms - at_ms < u64::from(memory_ms));
        // Release 1.0.0 compares artists by this hash.
        let artist = if is_song { hash(&pick.track.tags.artist.to_lowercase()).max(1) } else { 0 };
        self.recent.insert(0, (pick.id, artist, self.clock_ms));
        self.recent.truncate(RECENT_MAX);
        Some(pick)
    }

    /// Counts the time for which the last entry plays.
    pub(super) fn advance(&mut self, ms: u64) {
        self.clock_ms += ms;
    }

    /// Takes back time that the last entry does not play after all.
    pub(super) fn rewind(&mut self, ms: u64) {
        let start_ms = self.recent.first().map_or(self.song_ms, |(.., at_ms)| self.song_ms.max(*at_ms));
        self.clock_ms = self.clock_ms.saturating_sub(ms).max(start_ms);
    }

    /// The recent songs, or the recent jingles, which have no names.
    fn plays(&self, library: &Library, of_songs: bool) -> Vec<Play> {
        let play = |(id, _, at_ms): &Recent| {
            let names = library.tracks.get(id).filter(|_| of_songs).map(|track| Names::of(track));
            Play { id: *id, names: names.unwrap_or_default(), age_ms: self.clock_ms - at_ms }
        };
        self.recent.iter().filter(|(_, artist, _)| (*artist != 0) == of_songs).map(play).collect()
    }

    /// A playlist that leaves the mount keeps its place, because it may return.
    pub(super) fn forget_deleted(&mut self, library: &Library, lists: &[List<'_>]) {
        let has_room = self.cursors.len() <= CURSORS_MAX;
        self.cursors.retain(|name, _| {
            (has_room && library.playlists.contains_key(name)) || lists.iter().any(|it| it.name == name)
        });
    }

    fn cursor(&mut self, list: &List<'_>) -> &mut Cursor {
        self.cursors.entry(list.name.clone()).or_default()
    }

    fn choose<'a>(
        &mut self,
        lists: &'a [List<'a>],
        circumstances: &Circumstances<'a>,
        songs: &[Play],
    ) -> Option<Pick<'a>> {
        let Circumstances { library, requests, start, .. } = *circumstances;
        let jingles = self.plays(library, false);
        let playable = || lists.iter().filter(|list| !list.members.is_empty());
        if let Some(list) = playable().find(|list| start.is_some_and(|start| self.serve_minute(list, start))) {
            return self.take(list, &jingles, 1);
        }
        if let Some((number, (id, track))) = requests.range(self.request.saturating_add(1)..).next() {
            self.request = *number;
            return Some(Pick {
                entry_id: request_entry_id(*number),
                id: *id,
                track,
                list: None,
                broken_rules: Vec::new(),
            });
        }
        let mut is_due = |list: &&List<'_>| match list.playlist.jingle {
            Some(JingleRule::EverySongs(songs)) => self.cursor(list).songs >= songs,
            _ => false,
        };
        if let Some(list) = playable().find(&mut is_due) {
            return self.take(list, &jingles, 1);
        }
        // If there are no songs, jingles are better than silence.
        let has_songs = playable().any(|list| list.playlist.jingle.is_none());
        let rotating: Vec<_> = playable().filter(|list| list.playlist.jingle.is_none() == has_songs).collect();
        rotating.iter().for_each(|list| self.cursor(list).credit += i64::from(list.weight));
        let list = *rotating.iter().min_by_key(|list| -self.cursor(list).credit)?;
        let weights: u32 = rotating.iter().map(|list| list.weight).sum();
        self.cursor(list).credit -= i64::from(weights);
        self.take(list, if has_songs { songs } else { &jingles }, (weights / list.weight) as usize)
    }

    /// Whether the list's minute has come since the last song began. It then counts as served.
    fn serve_minute(&mut self, list: &List<'_>, start: LocalTime) -> bool {
        let Some(JingleRule::AtMinute(minute)) = list.playlist.jingle else { return false };
        let late_ms =
            (start.ms.saturating_add_signed(start.offset_ms) + HOUR_MS - u64::from(minute) * 60_000) % HOUR_MS;
        let minute_ms = start.ms.saturating_sub(late_ms);
        let is_due =
            late_ms <= self.clock_ms - self.song_ms + START_ERROR_MS && minute_ms != self.cursor(list).served_ms;
        if is_due {
            self.cursor(list).served_ms = minute_ms;
        }
        is_due
    }

    /// The list supplies one in `stretch` of the `plays`.
    fn take<'a>(&mut self, list: &'a List<'a>, plays: &[Play], stretch: usize) -> Option<Pick<'a>> {
        let mut cursor = std::mem::take(self.cursor(list));
        let index =
            if list.playlist.shuffle { cursor.shuffled(list, plays, stretch) } else { Some(cursor.in_order(list)) };
        (cursor.turn, cursor.songs) = (cursor.turn + 1, 0);
        let turn = cursor.turn;
        *self.cursor(list) = cursor;
        let (id, track) = *list.members.get(index?)?;
        let entry_id = mix(hash(list.name.as_str()) ^ mix(turn) ^ id.0) >> 32;
        Some(Pick { entry_id, id, track, list: Some(list), broken_rules: Vec::new() })
    }
}

impl Cursor {
    fn in_order(&mut self, list: &List<'_>) -> usize {
        let is_at = |id, index: usize| list.members.get(index).is_some_and(|(other, _)| *other == id);
        let find = |id| list.members.iter().position(|(other, _)| *other == id);
        let next = match self.last {
            None => 0,
            Some((id, index)) if is_at(id, index) => index + 1,
            Some((id, index)) => find(id).map(|at| at + 1).or_else(|| find(self.successor?)).unwrap_or(index),
        };
        let next = if next < list.members.len() { next } else { 0 };
        self.last = list.members.get(next).map(|(id, _)| (*id, next));
        self.successor = list.members.get(next + 1).map(|(id, _)| *id);
        next
    }

    fn shuffled(&mut self, list: &List<'_>, plays: &[Play], stretch: usize) -> Option<usize> {
        let shuffle = list.shuffle.get_or_init(|| Shuffle::new(list.playlist.seed, &list.members));
        let index_of = |wanted: &TrackId| list.members.iter().position(|(id, _)| id == wanted);
        let mut candidates: Vec<_> = self.deferred.iter().filter_map(index_of).map(|index| (None, index)).collect();
        let upcoming = shuffle.after((self.pass, self.key), CANDIDATES_MAX);
        candidates.extend(upcoming.into_iter().map(|(place, index)| (Some(place), index)));
        let tracks: Vec<_> = candidates.iter().map(|(_, index)| list.members[*index]).collect();
        let at = Rules { playlist: list.playlist, plays }.choose(&tracks, shuffle, stretch);
        let (place, index) = *candidates.get(at)?;
        let waiting = candidates.iter().enumerate().filter(|(other, (place, _))| *other < at || place.is_none());
        self.deferred.clear();
        for id in waiting.map(|(_, (_, other))| list.members[*other].0).filter(|id| *id != list.members[index].0) {
            if self.deferred.len() < CANDIDATES_MAX && !self.deferred.contains(&id) {
                self.deferred.push(id);
            }
        }
        (self.pass, self.key) = place.unwrap_or((self.pass, self.key));
        Some(index)
    }
}
