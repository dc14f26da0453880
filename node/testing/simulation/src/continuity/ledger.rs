//! Records all claims and frames, checks invariants 2 and 3 on them, and collects the report.

use std::{collections::BTreeMap, fmt::Arguments};

use autoradio_media::{Cut, FrameKind, Position};
use autoradio_placement::seeded_hash::mix;
use bytes::Bytes;

use super::{Check, FRAME_US, Report};

/// The content of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Audio {
    Source {
        encoder: u8,
        number: u64,
    },
    /// A frame of the fallback or of silence. Its content is unique to the node that produced it.
    Filler {
        node: u8,
        number: u64,
    },
}

impl Audio {
    fn code(self) -> u64 {
        match self {
            Self::Source { encoder, number } => number << 16 | u64::from(encoder) << 8,
            Self::Filler { node, number } => number << 16 | u64::from(node) << 8 | 1,
        }
    }

    pub(super) fn cut(self) -> Cut {
        Cut { kind: FrameKind::Join, duration_us: FRAME_US, data: Bytes::copy_from_slice(&self.code().to_le_bytes()) }
    }

    pub(super) fn of(data: &[u8]) -> Self {
        let number = u64::from_le_bytes(data.try_into().expect("every frame has eight bytes")) >> 16;
        if data[0] == 0 { Self::Source { encoder: data[1], number } } else { Self::Filler { node: data[1], number } }
    }
}

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) now: u64,
    pub(super) is_printed: bool,
    pub(super) report: Report,
    origins: BTreeMap<u64, usize>,
    /// The frames of each epoch, by sequence number.
    frames: BTreeMap<u64, Vec<Audio>>,
}

impl Ledger {
    pub(super) fn note(&mut self, kind: &'static str, details: Arguments<'_>) {
        self.count(kind);
        if self.is_printed {
            println!("{:>6} {kind}: {details}", self.now);
        }
    }

    pub(super) fn count(&mut self, kind: &'static str) {
        *self.report.counts.entry(kind).or_default() += 1;
    }

    pub(super) fn fail(&mut self, check: Check, details: Arguments<'_>) {
        if !self.report.findings.contains_key(&check) {
            self.note("FAILED", format_args!("{check:?}: {details}"));
            self.report.findings.insert(check, format!("at {} ms, {details}", self.now));
        }
    }

    pub(super) fn claimed(&mut self, node: usize, epoch: u64) {
        if let Some(other) = self.origins.insert(epoch, node) {
            self.fail(Check::OneOriginPerEpoch, format_args!("nodes {other} and {node} claimed epoch {epoch:x}"));
        }
    }

    /// Records and checks a frame that a node has accepted. `previous` is the position of the node's preceding frame.
    pub(super) fn accepted(&mut self, node: usize, previous: Option<Position>, position: Position, audio: Audio) {
        self.report.trace = mix(self.report.trace ^ self.now ^ position.epoch).wrapping_add(audio.code());
        if previous >= Some(position) {
            self.fail(Check::EpochOrder, format_args!("node {node} accepted {position:x?} after {previous:x?}"));
        }
        let frames = self.frames.entry(position.epoch).or_default();
        match frames.get(position.seq as usize).copied() {
            None => frames.push(audio),
            Some(first) if first == audio => {}
            Some(first) => self.fail(Check::SameBytes, format_args!("{position:x?} is {first:?} and {audio:?}")),
        }
    }
}
