//! Splices FLAC epochs into one stream with a single header and consecutive frame numbers.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::frame::FrameHeader;
use crate::{Cut, FrameKind, MountLog, SpliceKind};

/// Joins one epoch's FLAC frames to the stream that listeners have already received.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FlacSplice {
    joint: SpliceKind,
    /// The header that listeners have already received.
    header: Option<Bytes>,
    next_number: u64,
}

impl FlacSplice {
    /// Creates a splicer that continues `log`. `joint` is the splice kind expected from comparing the old and new
    /// content types.
    pub(crate) fn new(joint: SpliceKind, log: &MountLog) -> Self {
        let header = log.newest().and_then(|newest| log.header_for(newest)).map(|header| header.data);
        let last = log.frames().rfind(|frame| frame.kind != FrameKind::Title);
        let last = last.and_then(|frame| FrameHeader::parse(&frame.data));
        Self { joint, header, next_number: last.map_or(0, |last| last.number + last.step()) }
    }

    pub(crate) fn joint(&self) -> SpliceKind {
        self.joint
    }

    /// Renumbers a frame. Returns `None` for a header that listeners already have.
    pub(crate) fn push(&mut self, cut: Cut) -> Option<Cut> {
        if cut.kind == FrameKind::Header {
            match self.header.replace(cut.data.clone()) {
                Some(before) if before == cut.data => return None,
                Some(_) => self.joint = SpliceKind::NewChain,
                None => {}
            }
            self.next_number = 0;
            return Some(cut);
        }
        let (header, number) = (FrameHeader::parse(&cut.data)?, self.next_number);
        self.next_number += header.step();
        if header.number == number { Some(cut) } else { Some(Cut { data: header.renumber(&cut.data, number)?, ..cut }) }
    }
}
