//! Chooses the next track. The choice depends only on the [`Rotation`] and the library, so every node makes the same.

use std::collections::BTreeMap;

use autoradio_machine::library::{JingleRule, Library, Playlist, PlaylistName, QueueEdits, Track, TrackId};
use autoradio_placement::seeded_hash::{hash, mix};
use serde::{Deserialize, Serialize};

/// How many tracks of a shuffled order are searched for one that satisfies the repeat rules, and how many that were
/// passed over are remembered.
const CANDIDATES_MAX: usize = 64;
/// How many tracks the repeat rules remember. This is more than a day of songs.
const RECENT_MAX: usize = 500;
/// The most playlists whose places are remembered.
const CURSORS_MAX: usize = 64;
const HOUR_MS: u64 = 3_600_000;
/// The estimate of an entry's start can change by this much between two choices.
const START_ERROR_MS: u64 = 10_000;

/// One of a mount's playlists, with the tracks that can play.
pub(super) struct List<'a> {
    pub name: &'a PlaylistName,
    pub playlist: &'a Playlist,
    pub weight: u32,
    pub members: Vec<(TrackId, &'a Track)>,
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

/// A track, the hash of its artist or 0, and the [`Rotation::clock_ms`] at which it last started.
type Recent = (TrackId, u64, u64);

/// All that later choices need to know about earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Rotation {
    /// The number of the last request that was taken.
    pub request: u64,
    /// The total length of all entries. It does not advance during a show.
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

fn artist_of(track: &Track) -> u64 {
    if track.tags.artist.is_empty() { 0 } else { hash(&track.tags.artist.to_lowercase()) }
}

impl Rotation {
    /// Chooses the entry that starts at `start`, which is `None` while playout is off air. Returns `None` only if there
    /// are no tracks.
    pub(super) fn next<'a>(
        &mut self,
        lists: &'a [List<'a>],
        (requests, edits): (&Requests<'a>, &QueueEdits),
        start: Option<LocalTime>,
    ) -> Option<Pick<'a>> {
        let mut picks = std::iter::from_fn(|| self.choose(lists, requests, start));
        let pick = picks.find(|pick| !edits.dropped.contains(&pick.entry_id))?;
        let is_song = pick.list.is_none_or(|list| list.playlist.jingle.is_none());
        if is_song {
            self.song_ms = self.clock_ms;
            for list in lists.iter().filter(|list| list.playlist.jingle.is_some()) {
                self.cursor(list).songs = self.cursor(list).songs.saturating_add(1);
            }
        }
        let shuffled = lists.iter().map(|list| list.playlist).filter(|playlist| playlist.shuffle);
        let memory_ms = shuffled.map(|it| it.repeat_track_ms.max(it.repeat_artist_ms)).max().unwrap_or(0);
        self.recent.retain(|(id, _, at_ms)| *id != pick.id && self.clock_ms - at_ms < u64::from(memory_ms));
        self.recent.insert(0, (pick.id, if is_song { artist_of(pick.track) } else { 0 }, self.clock_ms));
        self.recent.truncate(RECENT_MAX);
        self.clock_ms += pick.track.levels.end_us.saturating_sub(pick.track.levels.start_us) / 1_000;
        Some(pick)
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
        requests: &Requests<'a>,
        start: Option<LocalTime>,
    ) -> Option<Pick<'a>> {
        let playable = || lists.iter().filter(|list| !list.members.is_empty());
        if let Some(list) = playable().find(|list| start.is_some_and(|start| self.serve_minute(list, start))) {
            return self.take(list);
        }
        if let Some((number, (id, track))) = requests.range(self.request.saturating_add(1)..).next() {
            self.request = *number;
            return Some(Pick { entry_id: request_entry_id(*number), id: *id, track, list: None });
        }
        let mut is_due = |list: &&List<'_>| match list.playlist.jingle {
            Some(JingleRule::EverySongs(songs)) => self.cursor(list).songs >= songs,
            _ => false,
        };
        if let Some(list) = playable().find(&mut is_due) {
            return self.take(list);
        }
        // If there are no songs, jingles are better than silence.
        let has_songs = playable().any(|list| list.playlist.jingle.is_none());
        let rotating: Vec<_> = playable().filter(|list| list.playlist.jingle.is_none() == has_songs).collect();
        rotating.iter().for_each(|list| self.cursor(list).credit += i64::from(list.weight));
        let list = *rotating.iter().min_by_key(|list| -self.cursor(list).credit)?;
        self.cursor(list).credit -= rotating.iter().map(|list| i64::from(list.weight)).sum::<i64>();
        self.take(list)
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

    fn take<'a>(&mut self, list: &'a List<'a>) -> Option<Pick<'a>> {
        let mut cursor = std::mem::take(self.cursor(list));
        let index = if list.playlist.shuffle { self.shuffled(&mut cursor, list) } else { Some(cursor.in_order(list)) };
        (cursor.turn, cursor.songs) = (cursor.turn + 1, 0);
        let turn = cursor.turn;
        *self.cursor(list) = cursor;
        let (id, track) = *list.members.get(index?)?;
        Some(Pick { entry_id: mix(hash(list.name.as_str()) ^ mix(turn) ^ id.0) >> 32, id, track, list: Some(list) })
    }

    /// Each pass plays the tracks in the order of a hash, so adding a track leaves the order of the others as it is.
    fn shuffled(&self, cursor: &mut Cursor, list: &List<'_>) -> Option<usize> {
        let index_of = |wanted: &TrackId| list.members.iter().position(|(id, _)| id == wanted);
        let mut candidates: Vec<_> = cursor.deferred.iter().filter_map(index_of).map(|index| (None, index)).collect();
        candidates.extend(cursor.upcoming(list).into_iter().map(|(place, index)| (Some(place), index)));
        let members = |at: &usize| list.members[candidates[*at].1];
        let mut allowed: Vec<usize> = (0..candidates.len()).collect();
        self.apply_rule(&mut allowed, list.playlist.repeat_track_ms, |at| {
            self.recent.iter().position(|(id, ..)| *id == members(at).0)
        });
        self.apply_rule(&mut allowed, list.playlist.repeat_artist_ms, |at| {
            let own = artist_of(members(at).1);
            self.recent.iter().position(|(_, artist, _)| own != 0 && *artist == own)
        });
        let at = *allowed.first()?;
        let (place, index) = candidates[at];
        let waiting = candidates.iter().enumerate().filter(|(other, (place, _))| *other < at || place.is_none());
        cursor.deferred.clear();
        for id in waiting.map(|(_, (_, other))| list.members[*other].0).filter(|id| *id != list.members[index].0) {
            if cursor.deferred.len() < CANDIDATES_MAX && !cursor.deferred.contains(&id) {
                cursor.deferred.push(id);
            }
        }
        (cursor.pass, cursor.key) = place.unwrap_or((cursor.pass, cursor.key));
        Some(index)
    }

    /// Keeps the candidates that have not played within `window_ms`. If none remains, the window is halved until one
    /// does. `age` is a candidate's index among the recent tracks.
    fn apply_rule(&self, allowed: &mut Vec<usize>, window_ms: u32, age: impl Fn(&usize) -> Option<usize>) {
        let age = |at: &usize| age(at).unwrap_or(usize::MAX);
        let mut window =
            self.recent.iter().take_while(|(.., at_ms)| self.clock_ms - at_ms < u64::from(window_ms)).count();
        let oldest = allowed.iter().map(age).max().unwrap_or(0);
        while window > oldest {
            window /= 2;
        }
        allowed.retain(|at| age(at) >= window);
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

    /// The next tracks of this pass and the following one, each with its pass and sort key, and its index.
    fn upcoming(&self, list: &List<'_>) -> Vec<((u32, u64), usize)> {
        let mut found = Vec::new();
        for pass in [self.pass, self.pass.saturating_add(1)] {
            let seed = mix(u64::from(list.playlist.seed) << 32 | u64::from(pass));
            let places = list.members.iter().enumerate().map(|(index, (id, _))| ((pass, mix(seed ^ id.0)), index));
            found.extend(places.filter(|(place, _)| *place > (self.pass, self.key)));
            if found.len() > CANDIDATES_MAX {
                found.select_nth_unstable(CANDIDATES_MAX);
                found.truncate(CANDIDATES_MAX);
                break;
            }
        }
        found.sort_unstable();
        found
    }
}
