//! One mount's programme and reserve, in this node's memory.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_media::Cut;
use autoradio_placement::{failover::music::MusicShortfall, seeded_hash::hash};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    render::Encoded,
    rules::{Agenda, EncoderState, Excerpt, OutputFormat, Programme, Reserve},
};

/// The programme starts, or follows the reserve, only with this much audio, so that its next segment is ready in time.
const START_LEAD: Duration = Duration::from_secs(10);
/// How far the first frame of a player may be from the one that is due by the programme's anchor.
const START_ERROR_MAX: Duration = Duration::from_secs(1);
/// After a shorter break, such as a restart, playout continues where the mount's log ends, whatever the clock says.
const RESUME_WITHIN_MS: u64 = 30_000;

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

/// A frame in memory.
pub(crate) struct Frame<'a> {
    pub segment: u64,
    /// The frame's index in its segment.
    pub index: u64,
    pub encoded: &'a Encoded,
    pub cut: &'a Cut,
}

#[derive(Default)]
pub(crate) struct Deck {
    pub edition: Option<Arc<Edition>>,
    pub progress: Progress,
    pub reserve: Reserve,
    /// Whether the reserve is on air, from this node or another.
    pub plays_reserve: bool,
    /// Whether the mount has playlists with tracks, or a show with content now. Only then may the reserve play.
    pub needs_music: bool,
    /// The segments around the position and the reserve's next ones, by id.
    pub loaded: BTreeMap<u64, Arc<Encoded>>,
    /// The number of players that are on air. There are two for a moment when one replaces another.
    pub players: usize,
    /// Whether the other nodes were asked for a newer programme.
    pub is_current: bool,
    /// The format that the programme must have before it may go on air.
    pub wanted_format: Option<OutputFormat>,
    pub agenda: Agenda,
    pub encoder: EncoderState,
    pub shortfall: Option<MusicShortfall>,
    pub burst: Duration,
}

impl Deck {
    pub(crate) fn programme(&self) -> Option<&Arc<Programme>> {
        self.edition.as_ref().map(|edition| &edition.programme)
    }

    /// Moves the position of a programme that has an anchor to the present, unless a player advances it. `logged` is
    /// the end of the mount's log, if no other node is playing.
    pub(crate) fn follow_clock(&mut self, logged: Option<autoradio_media::Progress>, now_ms: u64) {
        if let Some(due) = self.programme().and_then(|it| it.frame_at(now_ms)).filter(|_| self.players == 0) {
            self.progress.position = self.resume_at(logged, now_ms).unwrap_or(self.progress.position.max(due));
        }
    }

    /// The frame after the end of the mount's log, if playout was interrupted there just now.
    fn resume_at(&self, logged: Option<autoradio_media::Progress>, now_ms: u64) -> Option<u64> {
        let programme = self.programme().filter(|_| now_ms < self.progress.aired_ms + RESUME_WITHIN_MS)?;
        let next = logged.filter(|logged| logged.sender == programme.id)?.next;
        programme.due_at(next).and(programme.segment_at(next)).map(|_| next)
    }

    /// The frame at which a player starts. `logged` is the end of the mount's log, and `due_ms` its time.
    /// `unanchored_at` is the position at which the player was opened, if the programme had no anchor then.
    pub(crate) fn first_frame(
        &self,
        logged: Option<autoradio_media::Progress>,
        due_ms: u64,
        unanchored_at: Option<u64>,
    ) -> u64 {
        let first = self.due_frame(logged, due_ms, unanchored_at);
        let entered = self.programme().and_then(|programme| {
            let entered = programme.frame_on_return(first, due_ms);
            // A run-up that continues the log must not lose a frame to rounding.
            let continues = logged.is_some_and(|logged| logged.sender == programme.id);
            (!continues || entered > first + programme.format.frames(Duration::from_secs(1))).then_some(entered)
        });
        entered.filter(|frame| self.is_ready(*frame, START_LEAD)).unwrap_or(first)
    }

    fn due_frame(&self, logged: Option<autoradio_media::Progress>, due_ms: u64, unanchored_at: Option<u64>) -> u64 {
        let (position, is_loaded) = (self.progress.position, |frame: &u64| self.frame(*frame).is_some());
        let Some(programme) = self.programme() else { return position };
        let next = logged.filter(|logged| logged.sender == programme.id).map(|logged| logged.next);
        // The planner may set the anchor as soon as the mount is claimed. It then does not know how much audio the log
        // still has, and following that anchor would cut as much from the first track.
        let opened_at = unanchored_at.filter(|frame| programme.anchor_ms.is_some() && is_loaded(frame));
        let Some(due) = programme.frame_at(due_ms).filter(|_| opened_at.is_none()) else {
            // The log may also end where the prepared audio does.
            return next.filter(|next| is_loaded(next) || *next == programme.end()).or(opened_at).unwrap_or(position);
        };
        if let Some(next) = self.resume_at(logged, due_ms).filter(is_loaded) {
            return next;
        }
        let is_near = |frame: &u64| frame.abs_diff(due) <= programme.format.frames(START_ERROR_MAX);
        // Playing the start of an entry late is better than losing it.
        let entry_start = programme.due_at(due).map(|entry| entry.start / programme.format.frame_samples());
        let first = next.filter(is_near).or(entry_start.filter(|start| *start < due).filter(is_near)).unwrap_or(due);
        (first..=position.max(first)).find(is_loaded).unwrap_or(position)
    }

    /// The show to which a frame belongs. The reserve is not a show's content, so any source outranks it.
    pub(crate) fn show_at(&self, frame: u64) -> Option<ShowPart> {
        let placement = self.programme()?.placement_at(frame)?;
        let is_content = placement.content.is_some() && !self.plays_reserve && self.frame(frame).is_some();
        Some(ShowPart { start_ms: placement.show_start_ms?, is_content })
    }

    fn loaded_frame(&self, segment: u64, index: u64) -> Option<Frame<'_>> {
        let encoded = self.loaded.get(&segment)?;
        Some(Frame { segment, index, encoded, cut: encoded.frames.get(usize::try_from(index).ok()?)? })
    }

    /// A frame of the programme.
    pub(crate) fn frame(&self, number: u64) -> Option<Frame<'_>> {
        let segment = self.programme()?.segment_at(number)?;
        self.loaded_frame(segment.id, number - segment.start)
    }

    /// The reserve's next frame, if it may play.
    pub(crate) fn reserve_frame(&self) -> Option<(&Excerpt, Frame<'_>)> {
        let (excerpt, index) = self.reserve.next(self.programme()?.format).filter(|_| self.needs_music)?;
        Some((excerpt, self.loaded_frame(excerpt.segment, index)?))
    }

    /// Whether the programme has this frame, and `lead` of audio after it.
    fn is_ready(&self, frame: u64, lead: Duration) -> bool {
        let last = self.programme().map(|programme| frame + programme.format.frames(lead));
        self.frame(frame).and(last).is_some_and(|last| self.frame(last).is_some())
    }

    /// Whether the reserve must supply the audio in place of this frame of the programme.
    pub(crate) fn needs_reserve(&self, frame: u64) -> bool {
        if !self.plays_reserve {
            return self.frame(frame).is_none();
        }
        // Only a programme that follows the clock interrupts a song.
        let may_finish = self.reserve.is_within_song() && self.programme().is_some_and(|it| it.anchor_ms.is_none());
        may_finish || self.is_dry()
    }

    pub(crate) fn set_plays_reserve(&mut self, plays_reserve: bool) {
        if std::mem::replace(&mut self.plays_reserve, plays_reserve) && !plays_reserve {
            self.reserve.finish_song();
        }
    }

    /// Whether the reserve is on air, and the programme could not replace it yet.
    pub(crate) fn is_dry(&self) -> bool {
        self.plays_reserve && !self.is_ready(self.progress.position, START_LEAD)
    }

    /// The audio that a programme must have ready before it may go on air.
    pub(crate) fn start_lead(&self) -> Duration {
        if self.players > 0 { Duration::ZERO } else { START_LEAD + self.burst }
    }

    /// Whether the position is in the silence that a mount without playlists has around its shows' audio.
    pub(crate) fn is_between_shows(&self) -> bool {
        let position = self.progress.position;
        self.frame(position).is_some() && self.programme().is_some_and(|it| it.due_at(position).is_none())
    }

    /// Whether a player may start, or go on.
    pub(crate) fn has_audio(&self) -> bool {
        let suits =
            |programme: &Programme| self.players > 0 || self.wanted_format.is_none_or(|it| it == programme.format);
        self.is_current
            && self.programme().is_some_and(|programme| suits(programme))
            && (self.players > 0 || !self.is_between_shows())
            && (self.is_ready(self.progress.position, self.start_lead()) || self.reserve_frame().is_some())
    }
}
