//! What a node holds in memory of one mount's programme, and the player that reads it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_files::Locked;
use autoradio_media::{Cut, Format};
use autoradio_placement::seeded_hash::hash;
use autoradio_stream::origin::SenderProgress;
use autoradio_text::Title;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    render::Encoded,
    rules::{OutputFormat, Programme},
};

/// Playout starts only with this much audio beyond the burst, so that the next segment is ready in time.
const START_RESERVE: Duration = Duration::from_secs(10);
/// The number of frames from which a segment's format is detected.
const SAMPLE_FRAMES: usize = 8;

/// How far the first frame of a player may be from the one that is due by the programme's anchor.
const START_ERROR_MAX: Duration = Duration::from_secs(1);

/// The show during which an entry plays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShowPart {
    /// The start of the show's airtime, in milliseconds since 1970.
    pub start_ms: u64,
    /// Whether the entry is the show's own audio. Otherwise it has followed a track that the show let finish.
    pub is_content: bool,
}

/// How far a programme has been played. The greater value is the more recent one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// When the programme was last on air, in milliseconds since 1970, and in which epoch.
    pub aired_ms: u64,
    pub epoch: u64,
    /// The frame that plays next.
    pub position: u64,
}

/// A programme with its JSON, as other nodes receive it.
#[derive(Debug)]
pub(crate) struct Edition {
    pub programme: Arc<Programme>,
    pub json: Bytes,
    pub digest: u64,
}

impl Edition {
    pub(crate) fn new(programme: Programme) -> Arc<Self> {
        let json = serde_json::to_string(&programme).expect("plain data always serializes");
        Arc::new(Self { programme: Arc::new(programme), digest: hash(&json), json: json.into() })
    }
}

#[derive(Default)]
pub(crate) struct Deck {
    pub edition: Option<Arc<Edition>>,
    pub progress: Progress,
    /// The segments around the position, by id.
    pub loaded: BTreeMap<u64, Arc<Encoded>>,
    /// The number of players that are on air. There are two for a moment when one replaces another.
    pub players: usize,
    /// Whether the other nodes were asked for a newer programme.
    pub is_current: bool,
    /// The format that the mount's listeners are decoding, unless that is the programme's own.
    pub stream_format: Option<OutputFormat>,
    pub can_encode: bool,
    pub burst: Duration,
}

impl Deck {
    pub(crate) fn programme(&self) -> Option<&Arc<Programme>> {
        self.edition.as_ref().map(|edition| &edition.programme)
    }

    /// Moves the position of a programme that has an anchor to the present, unless a player advances it.
    pub(crate) fn follow_clock(&mut self, now_ms: u64) {
        if let Some(due) = self.programme().and_then(|it| it.frame_at(now_ms)).filter(|_| self.players == 0) {
            self.progress.position = self.progress.position.max(due);
        }
    }

    /// The show to which a frame belongs.
    pub(crate) fn show_at(&self, frame: u64) -> Option<ShowPart> {
        let placement = &self.programme()?.due_at(frame)?.placement;
        Some(ShowPart { start_ms: placement.show_start_ms?, is_content: placement.content.is_some() })
    }

    /// The frame at which a player starts. `logged` follows the mount log's last frame, and `due_ms` is the time at
    /// which that log ends.
    fn first_frame(&self, logged: Option<u64>, due_ms: u64) -> u64 {
        let (position, logged) = (self.progress.position, logged.filter(|next| self.frame(*next).is_some()));
        let Some((programme, due)) = self.programme().and_then(|it| Some((it, it.frame_at(due_ms)?))) else {
            return logged.unwrap_or(position);
        };
        let is_near = |frame: &u64| frame.abs_diff(due) <= programme.format.frames(START_ERROR_MAX);
        // Playing the start of an entry late is better than losing it.
        let entry_start = programme.due_at(due).map(|entry| entry.start / programme.format.frame_samples());
        let first = logged.filter(is_near).or(entry_start.filter(|start| *start < due).filter(is_near)).unwrap_or(due);
        (first..=position.max(first)).find(|frame| self.frame(*frame).is_some()).unwrap_or(position)
    }

    /// The id and the frames of the segment that has a frame, and the frame itself.
    fn frame(&self, number: u64) -> Option<(u64, &Encoded, &Cut)> {
        let segment = self.programme()?.segment_at(number)?;
        let encoded = self.loaded.get(&segment.id)?;
        Some((segment.id, encoded, encoded.frames.get(usize::try_from(number - segment.start).ok()?)?))
    }

    /// The frames that a programme must have ready before it may go on air.
    pub(crate) fn reserve(&self, programme: &Programme) -> u64 {
        if self.players > 0 { 0 } else { programme.format.frames(START_RESERVE + self.burst) }
    }

    pub(crate) fn has_audio(&self) -> bool {
        let suits =
            |programme: &Programme| self.players > 0 || self.stream_format.is_none_or(|it| it == programme.format);
        let Some(programme) = self.programme().filter(|it| self.is_current && suits(it)) else { return false };
        (self.players > 0 || programme.due_at(self.progress.position).is_some())
            && [0, self.reserve(programme)].iter().all(|ahead| self.frame(self.progress.position + ahead).is_some())
    }
}

/// An item of a programme.
pub enum Item {
    /// The title of the audio that follows.
    Title(Title),
    /// A header or a frame of audio, with the progress that lets another node continue after it.
    Frame(Cut, SenderProgress),
}

/// Reads a mount's programme. It advances the programme only after [`Player::go_on_air`].
pub struct Player {
    deck: Arc<Locked<Deck>>,
    programme_id: u64,
    content_type: &'static str,
    format: Format,
    position: u64,
    /// The position when the player was opened. It may start earlier, to make up for missed audio.
    opened_at: u64,
    is_on_air: bool,
    /// The segment and the start of the title to which the last frame belonged.
    segment: Option<u64>,
    entry_start: Option<u64>,
}

impl Player {
    pub(crate) fn open(deck: Arc<Locked<Deck>>) -> Option<Self> {
        let (programme, position, start) = deck.with(|deck| {
            let (_, encoded, _) = deck.frame(deck.progress.position).filter(|_| deck.has_audio())?;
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
            is_on_air: false,
            segment: None,
            entry_start: None,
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

    /// Starts to advance the programme. If the mount's log ends with a frame of this programme, which `logged` tells,
    /// the player continues with the next one. `due_ms` is the time at which the log ends.
    pub fn go_on_air(&mut self, logged: Option<autoradio_media::Progress>, due_ms: u64) {
        let logged = logged.filter(|logged| logged.sender == self.programme_id).map(|logged| logged.next);
        self.position = self.deck.with(|deck| {
            deck.players += usize::from(!std::mem::replace(&mut self.is_on_air, true));
            deck.progress.position = deck.first_frame(logged, due_ms);
            deck.progress.position
        });
    }

    /// Records that the player has written in an epoch, so that other nodes prefer this node's programme.
    pub fn note_aired(&self, epoch: u64, now_ms: u64) {
        self.deck.with(|deck| (deck.progress.epoch, deck.progress.aired_ms) = (epoch, now_ms));
    }

    /// Takes at least `wanted` of audio, or all that is ready. `None` if no frame is ready.
    pub fn take(&mut self, wanted: Duration) -> Option<Vec<Item>> {
        self.deck.clone().with(|deck| {
            let programme = deck.programme().filter(|programme| programme.id == self.programme_id)?;
            let mut items = Vec::new();
            for _ in 0..programme.format.frames(wanted).max(1) {
                let Some((segment, encoded, cut)) = deck.frame(self.position) else { break };
                let entry = programme.due_at(self.position);
                if entry.is_none() && self.position >= self.opened_at {
                    break;
                }
                let progress = SenderProgress { sender: programme.id, before: self.position, after: self.position };
                // The splicer drops a repeated header, and then renumbers the pages that follow it.
                if self.segment.replace(segment) != Some(segment) {
                    items.extend(encoded.header.clone().map(|header| Item::Frame(header, progress)));
                }
                // No title is sent during a pause, because a source may take over before its entry starts.
                if let Some(entry) =
                    entry.filter(|entry| entry.start / programme.format.frame_samples() <= self.position)
                {
                    let (start, title) = entry.title_at(self.position * programme.format.frame_samples());
                    let before = self.entry_start.replace(start);
                    let is_new = before.is_none() || (before != Some(start) && !entry.is_jingle);
                    items.extend(is_new.then(|| Item::Title(title.clone())));
                }
                self.position += 1;
                items.push(Item::Frame(cut.clone(), SenderProgress { after: self.position, ..progress }));
            }
            if self.is_on_air {
                deck.progress.position = self.position;
            }
            Some(items).filter(|items| !items.is_empty())
        })
    }
}

impl Drop for Player {
    fn drop(&mut self) {
        self.deck.with(|deck| deck.players -= usize::from(self.is_on_air));
    }
}
