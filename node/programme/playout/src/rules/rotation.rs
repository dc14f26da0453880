//! Chooses the next track. The choice depends only on the [`Rotation`], the library and the time, so every node makes
//! the same.

mod cursor;
mod inserts;
mod songs;

use std::{collections::BTreeMap, ops::Range};

use autoradio_machine::library::{Library, NamedPlaylist, Playlist, PlaylistName, QueueEdits, Track, TrackId};
use autoradio_placement::seeded_hash::{hash, mix};
use serde::{Deserialize, Serialize};

pub(super) use self::inserts::{EARLY_MS, Timing};
use self::{
    cursor::Cursor,
    inserts::{Break, Window},
};
use super::{
    agenda::Part,
    lists::Lists,
    programme::Origin,
    repeats::{Play, Rule, Rules},
    shuffle::{Names, length_ms},
};

/// How many tracks the repeat rules remember. This is more than a day of songs.
const RECENT_MAX: usize = 500;
/// The most playlists whose places are remembered, besides those in use.
const CURSORS_MAX: usize = 200;

/// What a choice depends on, besides the earlier ones.
#[derive(Clone, Copy)]
pub(super) struct Circumstances<'a, 'b> {
    pub lists: &'b Lists<'a>,
    pub edits: &'b QueueEdits,
    /// When the entry starts, in milliseconds since 1970. While playout waits off air, this is the present.
    pub start_ms: u64,
    pub timing: Timing,
    /// The show whose playlist is wanted.
    pub show: Option<&'b Part>,
    /// Whether added tracks and listeners' requests may play.
    pub takes_requests: bool,
}

impl<'a> Circumstances<'a, '_> {
    /// The slot or the show in which a playlist plays now, if it has recorded programmes.
    fn programme_time(&self, list: NamedPlaylist<'a>) -> Option<Range<u64>> {
        let plays_it = |other: NamedPlaylist<'a>| other.0 == list.0 || other.1.clock.contains(list.0);
        let show =
            self.show.filter(|show| show.playlist.as_ref().and_then(|it| self.lists.get(it)).is_some_and(plays_it));
        let of_show = show.map(|show| show.period.start - show.earlier_ms..show.period.end);
        let clocks = self.lists.own.iter().map(|share| share.list).filter(|other| plays_it(*other));
        let mut with_slots = [list].into_iter().chain(clocks).filter(|(_, playlist)| !playlist.slots.is_empty());
        let time = of_show.or_else(|| with_slots.find_map(|(name, _)| self.lists.period(name, self.start_ms)).cloned());
        // This comes last, because it reads all tracks.
        time.filter(|_| self.lists.tracks(list, self.start_ms).is_programme())
    }

    fn has_inserts(&self) -> bool {
        self.show.is_none_or(|show| show.has_inserts)
    }
}

/// The result of a choice.
pub(super) struct Pick<'a> {
    pub entry_id: u64,
    pub id: TrackId,
    pub track: &'a Track,
    pub origin: Origin,
    /// The playlist that has the track.
    pub list: Option<NamedPlaylist<'a>>,
    /// The clock or the break that chose that playlist.
    pub clock: Option<&'a PlaylistName>,
    pub is_insert: bool,
    /// The time for which it is ordered.
    pub due_ms: Option<u64>,
    pub broken_rules: Vec<Rule>,
}

impl<'a> Pick<'a> {
    /// A song without a playlist.
    pub(super) fn new(origin: Origin, entry_id: u64, id: TrackId, track: &'a Track) -> Self {
        let broken_rules = Vec::new();
        Self { entry_id, id, track, origin, list: None, clock: None, is_insert: false, due_ms: None, broken_rules }
    }
}

/// A track, a hash that is 0 for an insert, and the [`Rotation::clock_ms`] at which it last started.
type Recent = (TrackId, u64, u64);

/// All that later choices need to know about earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Rotation {
    /// The number of the last added track that was taken.
    pub request: u64,
    /// The playing time of all tracks. It does not advance while playout is off air.
    clock_ms: u64,
    /// The clock at the start of the last song.
    song_ms: u64,
    cursors: BTreeMap<PlaylistName, Cursor>,
    /// Newest first.
    recent: Vec<Recent>,
    /// The times of the listeners' requests that were taken, and are still listed.
    pub granted: Vec<u64>,
    /// The time of the last pin that was taken.
    pub pinned_ms: u64,
    /// The entry of the last show's file, and the time at which its audio was stored.
    pub file: Option<(u64, u64)>,
    window: Option<Window>,
    open_break: Option<Break>,
}

/// The id of the queue's entry for an added track.
#[must_use]
pub fn request_entry_id(number: u64) -> u64 {
    mix(number) >> 32
}

/// The id of the queue's entry for a pin.
#[must_use]
pub fn pin_entry_id(time_ms: u64) -> u64 {
    mix(mix(time_ms) ^ hash("pin")) >> 32
}

/// The id of the queue's entry for a listener's request.
#[must_use]
pub fn listener_request_entry_id(time_ms: u64) -> u64 {
    mix(mix(time_ms) ^ hash("request")) >> 32
}

impl Rotation {
    /// Chooses the next entry. Returns `None` only if there are no tracks. Call [`Self::advance`] next.
    pub(super) fn next<'a>(&mut self, circumstances: &Circumstances<'a, '_>) -> Option<Pick<'a>> {
        let Circumstances { lists, edits, .. } = *circumstances;
        self.forget_deleted(lists);
        self.granted.retain(|time_ms| edits.listener_requests.iter().any(|request| request.time_ms == *time_ms));
        self.open_window(circumstances);
        let songs = self.plays(lists.library(), true);
        let mut picks = std::iter::from_fn(|| self.choose(circumstances, &songs));
        let mut pick = picks.find(|pick| !edits.dropped.contains(&pick.entry_id))?;
        if !pick.is_insert {
            if let Some(playlist) = pick.list.map(|(_, playlist)| playlist).or(lists.default_playlist()) {
                let is_shuffled = pick.origin == Origin::Rotation && playlist.shuffle;
                pick.broken_rules = Rules { playlist, plays: &songs }.broken_by(pick.id, pick.track, is_shuffled);
            }
            self.song_ms = self.clock_ms;
            self.count_song(circumstances);
            // A request is also granted if its song plays for another reason.
            let waiting = edits.listener_requests.iter().filter(|it| it.track == pick.id);
            let waiting: Vec<_> = waiting.map(|it| it.time_ms).filter(|ms| !self.granted.contains(ms)).collect();
            self.granted.extend(waiting);
        }
        self.recent.retain(|(id, _, at_ms)| *id != pick.id && self.clock_ms - at_ms < u64::from(lists.memory_ms));
        // The stored state has this field. Only its difference from 0 is read, to tell songs from inserts.
        let artist = if pick.is_insert { 0 } else { hash(&pick.track.tags.artist.to_lowercase()).max(1) };
        self.recent.insert(0, (pick.id, artist, self.clock_ms));
        self.recent.truncate(RECENT_MAX);
        Some(pick)
    }

    /// The next song of the playlists, without the inserts before it.
    pub(super) fn next_song<'a>(&mut self, circumstances: &Circumstances<'a, '_>) -> Option<Pick<'a>> {
        let songs = self.plays(circumstances.lists.library(), true);
        let picks = std::iter::from_fn(|| self.rotate(circumstances, &songs));
        picks.take(Playlist::STEPS_MAX).find(|pick| !pick.is_insert)
    }

    /// The order of precedence of everything that can play.
    fn choose<'a>(&mut self, circumstances: &Circumstances<'a, '_>, songs: &[Play]) -> Option<Pick<'a>> {
        let mut is_deferring = false;
        let timed = self.continue_break(circumstances).or_else(|| self.timed(circumstances, &mut is_deferring));
        if timed.is_some() {
            return timed;
        }
        if !is_deferring {
            self.close_window();
        }
        self.counted_insert(circumstances)
            .or_else(|| self.added(circumstances, false))
            .or_else(|| self.rotate(circumstances, songs))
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

    /// Notes that a source has replaced the last song, so that no insert waits for its end.
    pub(super) fn interrupt(&mut self) {
        self.song_ms = self.clock_ms;
    }

    /// The time from the start of each recent song to that of the last entry.
    pub(crate) fn recent_songs(&self) -> impl Iterator<Item = (TrackId, u64)> {
        let last_ms = self.recent.first().map_or(0, |(.., at_ms)| *at_ms);
        let songs = self.recent.iter().filter(|(_, artist, _)| *artist != 0);
        songs.map(move |(id, _, at_ms)| (*id, last_ms.saturating_sub(*at_ms)))
    }

    /// The recent songs, or the recent inserts, which have no names.
    fn plays(&self, library: &Library, of_songs: bool) -> Vec<Play> {
        let play = |(id, _, at_ms): &Recent| {
            let names = library.tracks.get(id).filter(|_| of_songs).map(|track| Names::of(track));
            Play { id: *id, names: names.unwrap_or_default(), age_ms: self.clock_ms - at_ms }
        };
        self.recent.iter().filter(|(_, artist, _)| (*artist != 0) == of_songs).map(play).collect()
    }

    /// A playlist that leaves the mount keeps its place, because it may return.
    fn forget_deleted(&mut self, lists: &Lists<'_>) {
        let has_room = self.cursors.len() <= lists.used.len() + CURSORS_MAX;
        self.cursors.retain(|name, _| {
            lists.used.contains_key(name) || (has_room && lists.library().playlists.contains_key(name))
        });
    }

    fn cursor(&mut self, name: &PlaylistName) -> &mut Cursor {
        self.cursors.entry(name.clone()).or_default()
    }

    /// The cursor of a playlist that is about to play.
    fn playing_cursor<'a>(&mut self, (name, playlist): NamedPlaylist<'a>, at: &Circumstances<'a, '_>) -> &mut Cursor {
        let cursor = self.cursor(name);
        let of_show = at.show.filter(|show| show.playlist.as_ref() == Some(name)).map(|show| show.period.start);
        let of_slot = at.lists.period(name, at.start_ms).map(|period| period.start);
        // Tracks that fit their time together are the parts of one programme, and not an archive of episodes.
        let is_one_programme = |time: &Range<u64>| {
            let tracks = at.lists.tracks((name, playlist), at.start_ms);
            tracks.members.iter().map(|(_, track)| length_ms(track)).sum::<u64>() <= time.end - time.start
        };
        let of_programme = || at.programme_time((name, playlist)).filter(is_one_programme).map(|time| time.start);
        if let Some(period_ms) =
            if playlist.restart { of_show.or(of_slot) } else { of_programme().filter(|_| !playlist.shuffle) }
        {
            cursor.restart_in(period_ms);
        }
        cursor
    }

    /// Takes a playlist's next track. The playlist supplies one in `stretch` of the `plays`.
    fn take<'a>(
        &mut self,
        list: NamedPlaylist<'a>,
        circumstances: &Circumstances<'a, '_>,
        plays: &[Play],
        stretch: usize,
    ) -> Option<Pick<'a>> {
        let tracks =
            Some(circumstances.lists.tracks(list, circumstances.start_ms)).filter(|it| !it.members.is_empty())?;
        let awkward_ms = if list.1.shuffle { self.awkward_lengths_ms(circumstances) } else { 0..0 };
        let cursor = self.playing_cursor(list, circumstances);
        let (id, track) = *tracks.members.get(cursor.take(&tracks, plays, stretch, &awkward_ms)?)?;
        if let Some(time) = circumstances.programme_time(list) {
            cursor.note_aired(&time);
        }
        let entry_id = mix(hash(list.0.as_str()) ^ mix(cursor.turn) ^ id.0) >> 32;
        Some(Pick {
            list: Some(list),
            is_insert: list.1.is_insert(),
            ..Pick::new(Origin::Rotation, entry_id, id, track)
        })
    }
}
