//! The contents of a recording file in memory.

use autoradio_machine::{MountName, UniqueId};
use autoradio_media::{
    EpochStart, Frame, FrameKind,
    hls::{SegmentMark, playlist::Entry},
};
use serde::{Deserialize, Serialize};

use crate::file_name::{FileInfo, RecordedSource};

/// The properties that all frames of a file share.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Description {
    pub mount: MountName,
    /// Has no source. In a merge epoch too, `continues` is the frame that the origin played before.
    pub epoch: EpochStart,
    pub keep_s: u64,
    pub is_fallback: bool,
    pub is_for_rewind: bool,
    #[serde(default, skip_serializing_if = "UniqueId::is_none")]
    pub mount_id: UniqueId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<RecordedSource>,
}

impl Description {
    /// Describes a finished file of `bytes` that holds the blocks from `first` to `last`.
    pub(crate) fn file(&self, first: &Block, last: &Block, bytes: u64) -> FileInfo {
        FileInfo {
            epoch: self.epoch.epoch,
            first_seq: first.first_seq(),
            last_seq: last.last_seq(),
            start_ms: first.start_us / 1_000,
            end_ms: last.end_us().max(first.start_us) / 1_000,
            continues: self.epoch.continues,
            keep_s: self.keep_s,
            bytes,
            is_fallback: self.is_fallback,
            is_for_rewind: self.is_for_rewind,
            is_open: false,
            mount_id: self.mount_id,
            source: self.source,
        }
    }
}

/// The start of an HLS segment in a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedMark {
    /// The mark as the origin set it.
    pub mark: SegmentMark,
    /// When the mark's frame was on air, in milliseconds since 1970.
    pub time_ms: u64,
    /// The playlist entry of the segment that ends at this mark. `None` if HLS cannot carry the codec, or if the
    /// recording node lacked a part of that segment.
    pub previous: Option<Entry>,
}

/// One or more consecutive frames that were written together, normally one second of audio.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Block {
    /// When the first frame was on air, in microseconds since 1970.
    pub start_us: u64,
    /// The sum of the frames' durations, or the time in which they arrived if their durations are unknown.
    pub duration_us: u64,
    /// The codec headers that the first frame needs.
    pub header: Option<Frame>,
    pub frames: Vec<Frame>,
    pub marks: Vec<RecordedMark>,
}

impl Block {
    pub(crate) fn first_seq(&self) -> u64 {
        self.frames.first().map_or(0, |frame| frame.position.seq)
    }

    pub(crate) fn last_seq(&self) -> u64 {
        self.frames.last().map_or(0, |frame| frame.position.seq)
    }

    pub(crate) fn end_us(&self) -> u64 {
        self.start_us.saturating_add(self.duration_us)
    }

    /// Keeps the frames from `first_seq` to `last_seq`. Returns `None` if there are none.
    pub(crate) fn slice(mut self, first_seq: u64, last_seq: u64) -> Option<Self> {
        let end = self.frames.partition_point(|frame| frame.position.seq <= last_seq);
        let start = self.frames.partition_point(|frame| frame.position.seq < first_seq).min(end);
        for frame in self.frames.drain(end..) {
            self.duration_us = self.duration_us.saturating_sub(frame.duration_us.into());
        }
        for frame in self.frames.drain(..start) {
            self.start_us = self.start_us.saturating_add(frame.duration_us.into());
            self.duration_us = self.duration_us.saturating_sub(frame.duration_us.into());
            if frame.kind == FrameKind::Header {
                self.header = Some(frame);
            }
        }
        self.marks.retain(|recorded| (first_seq..=last_seq).contains(&recorded.mark.frame.seq));
        (!self.frames.is_empty()).then_some(self)
    }
}

/// A file, or a part of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Contents {
    pub description: Description,
    pub blocks: Vec<Block>,
}
