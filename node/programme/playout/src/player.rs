//! Reads a mount's programme for the air, and its reserve when the programme has run out.

use std::{sync::Arc, time::Duration};

use autoradio_files::Locked;
use autoradio_machine::library::PlaylistName;
use autoradio_media::{Cut, Format};
use autoradio_placement::seeded_hash::mix;
use autoradio_stream::origin::SenderProgress;
use autoradio_text::{InsertPlay, Title};
use bytes::Bytes;

use crate::{
    deck::{Deck, Frame, ShowPart},
    rules::{Entry, Programme},
};

/// The number of frames from which a segment's format is detected.
const SAMPLE_FRAMES: usize = 8;

/// An item of a programme.
pub enum Item {
    /// The title of the audio that follows, with the details of its play. An insert has the title of the song before it.
    Title(Title),
    /// A header or a frame of audio, with the progress that lets another node continue after it.
    Frame(Cut, SenderProgress),
}

/// Identifies a title within a player's output.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TitleKey {
    /// The title's first sample on the timeline.
    Programme(u64),
    /// The id of a song's entry.
    Reserve(u64),
}

/// Reads a mount's programme. Call [`Player::go_on_air`] before [`Player::take`].
pub struct Player {
    deck: Arc<Locked<Deck>>,
    programme_id: u64,
    content_type: &'static str,
    format: Format,
    position: u64,
    /// The position when the player was opened. It may start earlier, to make up for missed audio.
    opened_at: u64,
    /// Whether the programme had an anchor when the player was opened.
    was_anchored: bool,
    is_on_air: bool,
    /// Whether the mount's log ended with this programme when the player went on air.
    continues_log: bool,
    /// The segment and the index of the frame that follows the last one without a joint.
    next_frame: Option<(u64, u64)>,
    title: Option<TitleKey>,
    /// The title that listeners have. It stays during inserts.
    song: Title,
    /// Whether the last title had an insert.
    is_in_insert: bool,
}

fn song_title(title: &Title, play_id: u64, playlist: Option<&PlaylistName>) -> Title {
    title.with_play_id(play_id).with_playlist(playlist.map_or("", PlaylistName::as_str))
}

/// The title under which the song before an insert has played.
fn song_before(programme: &Programme, insert: &Entry) -> Title {
    let song = programme.entries.iter().rfind(|it| it.start < insert.start && it.has_own_title());
    match song.filter(|song| song.title == insert.title) {
        Some(song) => song_title(&song.title, song.id, song.playlist.as_ref()),
        None => insert.title.clone(),
    }
}

fn insert_play(programme: &Programme, entry: &Entry) -> InsertPlay {
    let name = |name: &Option<PlaylistName>| name.as_ref().map(ToString::to_string).unwrap_or_default();
    let length = entry.placement.full_length.unwrap_or(entry.length);
    InsertPlay {
        id: entry.id,
        planned_ms: programme.format.ms(length.saturating_sub(entry.overlap_max)),
        due_ms: entry.due_ms,
        playlist: name(&entry.playlist),
        clock: name(&entry.clock),
        track: entry.track.to_string(),
        title: entry.insert_title.as_ref().map_or("", Title::text).to_owned(),
    }
}

impl Player {
    pub(crate) fn open(deck: Arc<Locked<Deck>>) -> Option<Self> {
        let (programme, position, start) = deck.with(|deck| {
            let frame = deck.frame(deck.progress.position).or_else(|| Some(deck.reserve_frame()?.1));
            let encoded = frame.filter(|_| deck.has_audio())?.encoded;
            let cuts = encoded.header.iter().chain(encoded.frames.iter().take(SAMPLE_FRAMES));
            let start: Vec<&[u8]> = cuts.map(|cut| &cut.data[..]).collect();
            Some((deck.programme()?.clone(), deck.progress.position, Bytes::from(start.concat())))
        })?;
        let (programme_id, content_type) = (programme.id, programme.format.content_type());
        let format = Format::of_file(content_type, &start)?;
        Some(Self {
            deck,
            programme_id,
            content_type,
            format,
            position,
            opened_at: position,
            was_anchored: programme.anchor_ms.is_some(),
            is_on_air: false,
            continues_log: false,
            next_frame: None,
            title: None,
            song: Title::default(),
            is_in_insert: false,
        })
    }

    /// The MIME type of the frames.
    #[must_use]
    pub fn content_type(&self) -> &'static str {
        self.content_type
    }

    /// The format of the frames.
    #[must_use]
    pub fn format(&self) -> &Format {
        &self.format
    }

    /// The show whose audio is next.
    #[must_use]
    pub fn show(&self) -> Option<ShowPart> {
        self.deck.with(|deck| deck.show_at(self.position.max(self.opened_at)))
    }

    /// Starts to advance the programme. If the mount's log ends with a frame of this programme or of its reserve, which
    /// `logged` tells, the player continues with the next one. `due_ms` is the time at which the log ends.
    pub fn go_on_air(&mut self, logged: Option<autoradio_media::Progress>, due_ms: u64) {
        self.continues_log = logged.is_some_and(|logged| logged.sender == self.programme_id);
        self.position = self.deck.with(|deck| {
            deck.players += usize::from(!std::mem::replace(&mut self.is_on_air, true));
            deck.plays_reserve = logged.is_some_and(|logged| deck.reserve.seek(logged.sender, logged.next));
            deck.progress.position = deck.first_frame(logged, due_ms, (!self.was_anchored).then_some(self.opened_at));
            deck.progress.position
        });
    }

    /// Records that the player has written in an epoch, so that other nodes prefer this node's programme.
    pub fn note_aired(&self, epoch: u64, now_ms: u64) {
        self.deck.with(|deck| (deck.progress.epoch, deck.progress.aired_ms) = (epoch, now_ms));
    }

    /// Takes at least `wanted` of audio, or all that is ready. `None` if no frame is ready. It stops where a show's
    /// audio begins or ends, so that the claim changes at that frame, and an episode gets nothing of the next song.
    pub fn take(&mut self, wanted: Duration) -> Option<Vec<Item>> {
        self.deck.clone().with(|deck| {
            let programme = deck.programme().filter(|programme| programme.id == self.programme_id)?.clone();
            let mut items = Vec::new();
            let show = deck.show_at(self.position.max(self.opened_at));
            for _ in 0..programme.format.frames(wanted).max(1) {
                let is_from_reserve = deck.needs_reserve(self.position) && self.take_from_reserve(deck, &mut items);
                deck.set_plays_reserve(is_from_reserve);
                if !is_from_reserve && !self.take_from_programme(deck, &programme, &mut items) {
                    break;
                }
                // Without an anchor, the programme waits while the reserve plays.
                self.position += u64::from(!is_from_reserve || programme.anchor_ms.is_some());
                deck.progress.position = self.position;
                if deck.show_at(self.position.max(self.opened_at)) != show {
                    break;
                }
            }
            Some(items).filter(|items| !items.is_empty())
        })
    }

    fn take_from_programme(&mut self, deck: &Deck, programme: &Programme, items: &mut Vec<Item>) -> bool {
        let (entry, size) = (programme.due_at(self.position), programme.format.frame_samples());
        let Some(frame) = deck.frame(self.position).filter(|_| entry.is_some() || self.position < self.opened_at)
        else {
            return false;
        };
        // No new title is sent during a pause, because a source may take over before its entry starts.
        let title = match entry.filter(|entry| entry.start / size <= self.position) {
            Some(entry) => self.new_title(programme, entry),
            None => std::mem::take(&mut self.is_in_insert).then(|| self.song.clone()),
        };
        let progress = SenderProgress { sender: programme.id, before: self.position, after: self.position + 1 };
        self.push(items, &frame, title, progress);
        true
    }

    /// The title for the next frame of an entry, if it differs from the last one.
    fn new_title(&mut self, programme: &Programme, entry: &Entry) -> Option<Title> {
        let (start, title) = entry.title_at(self.position * programme.format.frame_samples());
        let key = TitleKey::Programme(start);
        let last = self.title.replace(key);
        if last == Some(key) {
            return None;
        }
        if !entry.is_jingle {
            return Some(self.begin_song(song_title(title, entry.id, entry.playlist.as_ref())));
        }
        // An insert keeps the title of the song before it, but only if listeners have heard that song.
        if entry.is_song_insert {
            self.song = song_title(title, entry.id, entry.playlist.as_ref());
        } else if last.is_none() && self.continues_log {
            self.song = song_before(programme, entry);
        }
        self.is_in_insert = true;
        Some(self.song.with_insert(&insert_play(programme, entry)))
    }

    fn begin_song(&mut self, title: Title) -> Title {
        self.is_in_insert = false;
        self.song = title.clone();
        title
    }

    fn take_from_reserve(&mut self, deck: &mut Deck, items: &mut Vec<Item>) -> bool {
        let Some((excerpt, frame)) = deck.reserve_frame() else { return false };
        let key = TitleKey::Reserve(excerpt.entry_id);
        // The song has already played as this entry, so this play needs another id.
        let title = (self.title.replace(key) != Some(key))
            .then(|| self.begin_song(song_title(&excerpt.title, mix(!excerpt.entry_id), excerpt.playlist.as_ref())));
        let progress = SenderProgress { sender: excerpt.id(), before: frame.index, after: frame.index + 1 };
        self.push(items, &frame, title, progress);
        deck.reserve.seek(progress.sender, progress.after)
    }

    fn push(&mut self, items: &mut Vec<Item>, frame: &Frame<'_>, title: Option<Title>, progress: SenderProgress) {
        // The splicer drops a repeated header, and then renumbers the pages that follow it.
        if self.next_frame.replace((frame.segment, frame.index + 1)) != Some((frame.segment, frame.index)) {
            let unchanged = SenderProgress { after: progress.before, ..progress };
            items.extend(frame.encoded.header.clone().map(|header| Item::Frame(header, unchanged)));
        }
        items.extend(title.map(Item::Title));
        items.push(Item::Frame(frame.cut.clone(), progress));
    }
}

impl Drop for Player {
    fn drop(&mut self) {
        self.deck.with(|deck| deck.players -= usize::from(self.is_on_air));
    }
}

#[cfg(test)]
mod tests;
