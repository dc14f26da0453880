//! A mount's programme: which track plays when, and which segments are encoded.
//!
//! Everything lies on one timeline, which stands still while playout is off air, unless it has an anchor. Entries are
//! placed in samples, and segments in frames.

use std::{collections::BTreeSet, time::Duration};

use autoradio_machine::{
    MountName,
    library::{AudioId, PlaylistName, TrackId},
};
use autoradio_placement::seeded_hash::hash;
use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use super::{
    OutputFormat,
    joint::{Cuts, Gap, Segue},
    repeats::Rule,
    rotation::Rotation,
};

/// The anchor moves if the time at which the programme plays differs from it by more than this.
const DRIFT_MAX_MS: u64 = 400;

/// The audio of a show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Content {
    Playlist(PlaylistName),
    File(TrackId),
}

/// An entry's relation to the schedule. It is empty if the entry was planned without an anchor.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Placement {
    /// The time for which the entry was chosen. It stays the same when the anchor moves.
    pub planned_ms: Option<u64>,
    /// The samples of silence before the entry, during which playout stays on air.
    pub pause: u64,
    /// The first samples of that pause, which replace the fragment of a track. The entry's show has not begun in them.
    pub wait: u64,
    /// The start of the entry's show, if the entry is its content or the show has `finish_track`.
    pub show_start_ms: Option<u64>,
    pub content: Option<Content>,
    /// The entry's own length, if it fades out early for the schedule.
    pub full_length: Option<u64>,
    /// The titles within a repeat, each with its first sample in the file.
    pub chapters: Vec<(u64, Title)>,
    /// The time of the insert after this entry, if the entry is a *run-up*: a song's beginning that waits off air. When a
    /// source ends, playout enters it so far that the insert starts on the second.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run_up_to_ms: Option<u64>,
}

impl Placement {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Who chose an entry's track.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Origin {
    /// A playlist or a show. Release 1.0.0 stores no origin, and no playlist for an added track.
    #[default]
    Rotation,
    Added,
    Request,
    Pin,
}

/// One play of a track.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// Names the entry in the queue.
    pub id: u64,
    pub track: TrackId,
    /// These identify the audio, so that a track that is deleted while it plays can finish.
    pub added_ms: u64,
    pub bytes: u64,
    #[serde(default)]
    pub origin: Origin,
    /// The playlist that has the track. `None` for a show's file, a pin, or an added track.
    pub playlist: Option<PlaylistName>,
    /// The clock or the break that chose that playlist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<PlaylistName>,
    /// The time for which a timed insert or a pin is ordered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub due_ms: Option<u64>,
    /// Whether the entry is an insert of any kind.
    pub is_jingle: bool,
    /// Whether it is an insert that listeners and reports treat as a song.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_song_insert: bool,
    /// The title that listeners see. Any other insert has the title of the entry before it.
    pub title: Title,
    /// An insert's own title.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub insert_title: Option<Title>,
    pub start: u64,
    pub length: u64,
    /// The samples that are left out at the start of the file.
    pub offset: u64,
    /// The silences that are left out after that, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<Gap>,
    #[serde(default, skip_serializing_if = "Cuts::is_empty")]
    pub cuts: Cuts,
    /// The overlap with the entry before.
    pub fade_in: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub starts_at_full_level: bool,
    pub fade_out: u64,
    /// The longest overlap with the next entry.
    pub overlap_max: u64,
    /// `None` if the entry ends with a crossfade.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub segue: Option<Segue>,
    /// Whether the entry was skipped. It then fades out whatever follows it.
    pub is_cut: bool,
    /// In hundredths of a decibel. `None` leaves the audio as it is.
    pub gain_cdb: Option<i32>,
    pub peak_cdb: i32,
    #[serde(default)]
    pub changes_format: bool,
    /// The rules of the playlist that the entry does not keep.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub broken_rules: Vec<Rule>,
    /// The rotation after this entry was chosen.
    pub after: Rotation,
    #[serde(default, skip_serializing_if = "Placement::is_empty")]
    pub placement: Placement,
}

impl Entry {
    pub(crate) fn audio(&self) -> AudioId {
        AudioId { track: self.track, added_ms: self.added_ms }
    }

    pub(crate) fn is_file(&self) -> bool {
        matches!(self.placement.content, Some(Content::File(_)))
    }

    /// The entry's kind in the API.
    pub(crate) fn kind(&self) -> &'static str {
        match self.origin {
            Origin::Rotation if self.is_file() => "file",
            Origin::Rotation if self.is_jingle => "insert",
            Origin::Rotation if self.playlist.is_some() => "rotation",
            Origin::Rotation | Origin::Added => "added",
            Origin::Request => "request",
            Origin::Pin => "pin",
        }
    }

    pub(crate) fn end(&self) -> u64 {
        self.start + self.length
    }

    /// The first sample that can depend on the next entry.
    pub(super) fn ending(&self) -> u64 {
        self.end() - if self.is_cut || self.placement.full_length.is_some() { self.fade_out } else { self.overlap_max }
    }

    pub(crate) fn has_own_title(&self) -> bool {
        !self.is_jingle || self.is_song_insert
    }

    /// The title at a sample of the timeline, and a number that differs for each title of each entry.
    pub(crate) fn title_at(&self, sample: u64) -> (u64, &Title) {
        let in_file = self.offset + sample.saturating_sub(self.start);
        let chapter = self.placement.chapters.iter().rfind(|(first, _)| *first <= in_file);
        chapter
            .map_or((self.start, &self.title), |(first, title)| (self.start + first.saturating_sub(self.offset), title))
    }
}

/// The frames from `start` to before `end`, which one run of the encoder produces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Segment {
    /// A hash of the encoder's input. It stays the same when a skip shortens the segment.
    pub id: u64,
    pub start: u64,
    pub end: u64,
}

/// The recent past and the near future of a mount's playout. Nodes store it and send it to each other as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Programme {
    /// Identifies the timeline in the progress marks of the mount's log.
    pub id: u64,
    pub format: OutputFormat,
    /// Rises with every change.
    pub edition: u64,
    /// The frame of the last skip or fresh start. The segments after it are short, so that they are ready soon.
    pub cut: u64,
    /// The rotation before the first entry.
    pub base: Rotation,
    pub entries: Vec<Entry>,
    /// Consecutive segments. Once the programme is installed, the planning node has them all on its disk.
    pub segments: Vec<Segment>,
    /// The time of the timeline's first sample, in milliseconds since 1970. It is set while shows are near, or
    /// timed inserts or pins are on air. The timeline then follows the clock even while playout is off air, and may have silence between its entries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub anchor_ms: Option<u64>,
}

impl Programme {
    pub(crate) fn new(mount: &MountName, format: OutputFormat) -> Self {
        let id = hash(&format!("{mount} {}", format.encoder_options(0)));
        let (base, entries, segments) = Default::default();
        Self { id, format, edition: 0, cut: 0, base, entries, segments, anchor_ms: None }
    }

    /// The time of a sample. It is rounded up, so that the sample of a cue is not before that cue.
    pub(crate) fn time_ms(&self, sample: u64) -> Option<u64> {
        Some(self.anchor_ms? + self.format.ms(sample) + 1)
    }

    pub(crate) fn sample_at(&self, time_ms: u64) -> Option<u64> {
        Some(self.format.samples(Duration::from_millis(time_ms.saturating_sub(self.anchor_ms?))))
    }

    pub(crate) fn frame_at(&self, time_ms: u64) -> Option<u64> {
        Some(self.sample_at(time_ms)? / self.format.frame_samples())
    }

    /// The anchor with which the frame `position` plays at about `time_ms`. Small errors leave the anchor as it is,
    /// because moving it changes segments.
    pub(crate) fn anchor_for(&self, position: u64, time_ms: u64) -> u64 {
        let exact_ms = time_ms.saturating_sub(self.format.ms(position * self.format.frame_samples()));
        self.anchor_ms.filter(|anchor_ms| anchor_ms.abs_diff(exact_ms) <= DRIFT_MAX_MS).unwrap_or(exact_ms)
    }

    /// Ends the segments so that none of them depends on this sample or a later one.
    pub(super) fn end_before(&mut self, sample: u64) {
        let cut = sample.saturating_sub(self.format.post_roll_samples()) / self.format.frame_samples();
        if cut < self.end() {
            self.segments.retain(|segment| segment.start < cut);
            self.segments.iter_mut().for_each(|segment| segment.end = segment.end.min(cut));
            self.cut = cut;
        }
    }

    /// The last entry to which a frame belongs, counting its pause. `None` in the silence between shows.
    pub(crate) fn due_at(&self, frame: u64) -> Option<&Entry> {
        let size = self.format.frame_samples();
        self.entries.iter().rfind(|it| (it.start - it.placement.pause) / size <= frame && frame * size < it.end())
    }

    /// The frame with which playout returns at `time_ms`, if it would otherwise return with `frame`.
    pub(crate) fn frame_on_return(&self, frame: u64, time_ms: u64) -> u64 {
        let entered = self.due_at(frame).and_then(|entry| {
            let left = Duration::from_millis(entry.placement.run_up_to_ms?.saturating_sub(time_ms));
            Some(entry.end().saturating_sub(self.format.samples(left)) / self.format.frame_samples())
        });
        entered.map_or(frame, |entered| entered.max(frame))
    }

    /// The placement that decides a frame's show. A wait belongs to the entry before it.
    pub(crate) fn placement_at(&self, frame: u64) -> Option<&Placement> {
        let (Entry { start, placement, .. }, size) = (self.due_at(frame)?, self.format.frame_samples());
        let pause_start = start - placement.pause;
        if frame >= (pause_start + placement.wait) / size {
            return Some(placement);
        }
        self.due_at((pause_start / size).checked_sub(1)?).map(|before| &before.placement)
    }

    /// Reports each rule that an entry does not keep, from the frame `position` on.
    pub(crate) fn warnings(&self, position: u64) -> BTreeSet<String> {
        let entries = self.entries.iter().filter(|entry| entry.end() > position * self.format.frame_samples());
        entries.flat_map(|it| it.broken_rules.iter().map(|rule| rule.warning(it.playlist.as_ref()))).collect()
    }

    /// The frame after the last segment.
    pub(crate) fn end(&self) -> u64 {
        self.segments.last().map_or(self.cut, |segment| segment.end)
    }

    /// How many of the first segments are past or on the disk.
    pub(crate) fn ready_segments(&self, position: u64, on_disk: &BTreeSet<u64>) -> usize {
        self.segments.iter().take_while(|it| it.end <= position || on_disk.contains(&it.id)).count()
    }

    /// The first frame from `position` on that is not on the disk.
    pub(crate) fn ready_until(&self, position: u64, on_disk: &BTreeSet<u64>) -> u64 {
        self.segments[..self.ready_segments(position, on_disk)].last().map_or(position, |it| it.end.max(position))
    }

    pub(crate) fn segment_at(&self, frame: u64) -> Option<&Segment> {
        self.segments.iter().find(|segment| (segment.start..segment.end).contains(&frame))
    }

    /// The first frame for which `old` has other audio. `None` if this programme only continues `old`.
    pub(crate) fn first_change(&self, old: &Self) -> Option<u64> {
        let new = self.segments.iter().find(|segment| old.segments.iter().all(|known| known.id != segment.id))?;
        Some(new.start).filter(|start| *start < old.end())
    }
}
