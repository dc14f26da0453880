//! A mount's recent songs. Two nodes' lists can be merged in any order, with the same result.

use autoradio_placement::{reports::song::Song, seeded_hash::mix};
use autoradio_text::Title;
use serde::{Deserialize, Serialize};

/// The number of earlier songs that are shown for a station.
pub(crate) const SONGS_SHOWN: usize = 10;
/// The number of entries per list: the current song, the shown songs, and room for duplicates after failovers.
const ENTRIES_MAX: usize = SONGS_SHOWN + 4;
/// How long a mount may be without its song before that song counts as ended. A failover takes less time.
pub(crate) const INTERRUPTION_MS_MAX: u64 = 30_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    song: Song,
    /// When the song was last on air, if an interruption followed it. Otherwise the next song ends it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ended_ms: Option<u64>,
}

impl Entry {
    /// Of two entries for the same play, the one with the greater value is kept.
    fn precedence(&self) -> (u32, Option<u64>, &str) {
        (self.song.revision, self.ended_ms, self.song.title.encoded())
    }
}

/// Whether two titles can belong to one play. Only playout's titles have ids, which tell a repeated song apart.
fn is_same_play(a: &Title, b: &Title) -> bool {
    a.text() == b.text() && a.play_id().zip(b.play_id()).is_none_or(|(a, b)| a == b)
}

/// A song as listeners see it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Play {
    pub(crate) song: Song,
    /// 0 if the song has not ended, or if its end is unknown.
    pub(crate) duration_ms: u64,
}

/// A mount's recent songs. Nodes exchange and store this type, so fields may be added but never renamed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SongList {
    /// The revision at which the mount was created. A recreated mount starts with an empty list.
    pub(crate) created: u64,
    /// Newest first.
    entries: Vec<Entry>,
    /// When any node last saw the newest song on air, as far as this node knows.
    seen_ms: u64,
}

impl SongList {
    pub(crate) fn new(created: u64) -> Self {
        Self { created, ..Self::default() }
    }

    /// Records the title that is on air at the mount's origin, and returns the song for the origin to report. After a
    /// failover, the new origin continues the song.
    pub(crate) fn record_title(&mut self, title: &Title, streamer: &str, now_ms: u64) -> Song {
        self.end_if_interrupted(now_ms);
        let (newest, title) = (self.entries.first(), &title.without_insert());
        let song = match newest {
            Some(Entry { song, ended_ms }) if is_same_play(&song.title, title) && !self.is_interrupted(now_ms) => {
                // A node that takes over during an insert may not know the song's id any more.
                let title =
                    if title.play_id().is_none() && song.title.play_id().is_some() { &song.title } else { title };
                // A node that was cut off from the origin may have ended the song. A new revision undoes that.
                let revision = song.revision.saturating_add((song.title != *title || ended_ms.is_some()).into());
                Song { revision, title: title.clone(), ..song.clone() }
            }
            // Each song starts in a second of its own, because the API uses that second as the play's id.
            _ => {
                let earliest_ms = newest.map_or(0, |entry| (entry.song.started_ms / 1_000 + 1).saturating_mul(1_000));
                let started_ms = now_ms.max(earliest_ms);
                Song { started_ms, title: title.clone(), streamer: streamer.to_owned(), ..Song::default() }
            }
        };
        self.record_song(&song, now_ms);
        song
    }

    /// Records the song that the mount's origin reports.
    pub(crate) fn record_song(&mut self, song: &Song, now_ms: u64) {
        self.insert(Entry { song: song.clone(), ended_ms: None });
        self.seen_ms = self.seen_ms.max(now_ms);
    }

    fn is_interrupted(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.seen_ms) > INTERRUPTION_MS_MAX
    }

    /// Ends the newest song if it has not been on air for [`INTERRUPTION_MS_MAX`].
    pub(crate) fn end_if_interrupted(&mut self, now_ms: u64) {
        let (is_interrupted, seen_ms) = (self.is_interrupted(now_ms), self.seen_ms);
        if let Some(newest) = self.entries.first_mut().filter(|_| is_interrupted) {
            newest.ended_ms.get_or_insert(seen_ms);
        }
    }

    /// Adds the songs of another node's list, or of the saved list.
    pub(crate) fn merge(&mut self, other: Self) {
        self.seen_ms = self.seen_ms.max(other.seen_ms);
        other.entries.into_iter().for_each(|entry| self.insert(entry));
    }

    fn insert(&mut self, new: Entry) {
        let index = self.entries.partition_point(|entry| entry.song.started_ms > new.song.started_ms);
        match self.entries.get_mut(index).filter(|entry| entry.song.started_ms == new.song.started_ms) {
            Some(entry) => {
                if new.precedence() > entry.precedence() {
                    *entry = new;
                }
            }
            None => {
                self.entries.insert(index, new);
                self.entries.truncate(ENTRIES_MAX);
            }
        }
    }

    /// A number that differs between lists with different songs.
    pub(crate) fn digest(&self) -> u64 {
        let fields = |entry: &Entry| [entry.song.started_ms, entry.song.revision.into(), entry.ended_ms.unwrap_or(0)];
        self.entries.iter().flat_map(fields).fold(self.created, |digest, field| mix(digest ^ field))
    }

    /// The size of the list's text, in bytes.
    pub(crate) fn text_bytes(&self) -> usize {
        self.entries.iter().map(|entry| entry.song.title.encoded().len() + entry.song.streamer.len()).sum()
    }

    /// The plays, newest first. If `current` is given, it is the first play.
    ///
    /// A new origin starts a song again if the previous origin died before reporting it. Such entries become one play.
    pub(crate) fn plays(&self, current: Option<&Song>) -> Vec<Play> {
        let is_earlier = |entry: &&Entry| current.is_none_or(|current| entry.song.started_ms < current.started_ms);
        let mut plays: Vec<Play> =
            current.map(|song| Play { song: song.clone(), duration_ms: 0 }).into_iter().collect();
        for Entry { song, ended_ms } in self.entries.iter().filter(is_earlier) {
            match plays.last_mut() {
                Some(next) if ended_ms.is_none() && is_same_play(&next.song.title, &song.title) => {
                    if next.duration_ms > 0 {
                        next.duration_ms += next.song.started_ms.saturating_sub(song.started_ms);
                    }
                    next.song.started_ms = song.started_ms;
                }
                next => {
                    let end_ms = next.map(|next| next.song.started_ms).into_iter().chain(*ended_ms).min();
                    let duration_ms = end_ms.unwrap_or(0).saturating_sub(song.started_ms);
                    plays.push(Play { song: song.clone(), duration_ms });
                }
            }
        }
        plays.truncate(SONGS_SHOWN + usize::from(current.is_some()));
        plays
    }
}
