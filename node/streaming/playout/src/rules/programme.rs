//! A mount's programme: which track plays when, and which segments are encoded.
//!
//! Everything lies on one timeline, which stands still while playout is off air. Entries are placed in samples, and
//! segments in frames.

use autoradio_machine::{
    MountName,
    library::{AudioId, PlaylistName, TrackId},
};
use autoradio_placement::seeded_hash::hash;
use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use super::{OutputFormat, rotation::Rotation};

/// One play of a track.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// Names the entry in the queue.
    pub id: u64,
    pub track: TrackId,
    /// These identify the audio, so that a track that is deleted while it plays can finish.
    pub added_ms: u64,
    pub bytes: u64,
    /// `None` for a request.
    pub playlist: Option<PlaylistName>,
    pub is_jingle: bool,
    /// The title that listeners see. A jingle has the title of the entry before it.
    pub title: Title,
    pub start: u64,
    pub length: u64,
    /// The samples of silence that are left out at the start of the file.
    pub offset: u64,
    pub fade_in: u64,
    pub fade_out: u64,
    /// The longest overlap with the next entry.
    pub overlap_max: u64,
    /// Whether the entry was skipped. It then fades out whatever follows it.
    pub is_cut: bool,
    /// In hundredths of a decibel. `None` leaves the audio as it is.
    pub gain_cdb: Option<i32>,
    pub peak_cdb: i32,
    #[serde(default)]
    pub changes_format: bool,
    /// The rotation after this entry was chosen.
    pub after: Rotation,
}

impl Entry {
    pub(crate) fn audio(&self) -> AudioId {
        AudioId { track: self.track, added_ms: self.added_ms }
    }

    pub(crate) fn end(&self) -> u64 {
        self.start + self.length
    }

    /// The first sample that can depend on the next entry.
    pub(super) fn ending(&self) -> u64 {
        self.end() - if self.is_cut { self.fade_out } else { self.overlap_max }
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
    /// Consecutive segments, all of which are on this node's disk.
    pub segments: Vec<Segment>,
}

impl Programme {
    pub(crate) fn new(mount: &MountName, format: OutputFormat) -> Self {
        let id = hash(&format!("{mount} {}", format.encoder_options(0)));
        Self { id, format, edition: 0, cut: 0, base: Rotation::default(), entries: Vec::new(), segments: Vec::new() }
    }

    /// The frame after the last segment.
    pub(crate) fn end(&self) -> u64 {
        self.segments.last().map_or(self.cut, |segment| segment.end)
    }

    pub(crate) fn segment_at(&self, frame: u64) -> Option<&Segment> {
        self.segments.iter().find(|segment| (segment.start..segment.end).contains(&frame))
    }

    /// The last entry that begins in this frame or before it.
    pub(crate) fn entry_at(&self, frame: u64) -> Option<&Entry> {
        self.entries.iter().rfind(|entry| entry.start / self.format.frame_samples() <= frame)
    }

    /// The first frame for which `old` has other audio. `None` if this programme only continues `old`.
    pub(crate) fn first_change(&self, old: &Self) -> Option<u64> {
        let new = self.segments.iter().find(|segment| old.segments.iter().all(|known| known.id != segment.id))?;
        Some(new.start).filter(|start| *start < old.end())
    }
}
