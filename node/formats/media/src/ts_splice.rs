//! Splices remuxed transport streams: their time stamps and continuity counters run on.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{
    Container, Cut, FrameKind, MountLog, SpliceKind,
    ts::{Counters, Header, frame},
    video::timeline::Timeline,
};

/// Rewrites a source's frames to continue the log. Frames that were not remuxed pass unchanged.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct TsSplice {
    joint: SpliceKind,
    header: Header,
    timeline: Option<Timeline>,
    counters: Counters,
}

impl TsSplice {
    pub(crate) fn new(joint: SpliceKind, log: &MountLog) -> Self {
        let mut splice = Self { joint, header: Header::default(), timeline: None, counters: Counters::default() };
        if let Some(header) = log.newest().filter(|_| joint == SpliceKind::Continued).and_then(|it| log.header_for(it))
        {
            (splice.header, splice.timeline) = (Header::decode(&header.data).unwrap_or_default(), Timeline::after(log));
            // Every stream but the rarest has a packet in the last two groups of pictures.
            let from = log.frames().rev().filter(|frame| frame.kind == FrameKind::Join).nth(1);
            let frames = log.frames_from(from.map(|frame| frame.position).unwrap_or_default());
            frames.filter(|it| frame::start(&it.data).is_some()).for_each(|frame| splice.counters.follow(&frame.data));
        }
        splice
    }

    pub(crate) fn joint(&self) -> SpliceKind {
        self.joint
    }

    pub(crate) fn skip(&mut self, time: Duration) {
        self.timeline.iter_mut().for_each(|timeline| timeline.skip(time));
    }

    pub(crate) fn push(&mut self, cut: Cut) -> Vec<Cut> {
        if cut.kind == FrameKind::Header {
            match &mut self.timeline {
                Some(timeline) => timeline.begin(cut.data.clone()),
                None => self.timeline = Timeline::new(Container::Ts, cut.data.clone(), None),
            }
            return self.set_header(Header::decode(&cut.data).unwrap_or_default()).into_iter().collect();
        }
        let Some(timeline) = self.timeline.as_mut().filter(|_| frame::start(&cut.data).is_some()) else {
            self.timeline = None;
            return self.set_header(Header::default()).into_iter().chain([cut]).collect();
        };
        let numbered = timeline.push(cut).into_iter().map(|cut| {
            let mut data = Vec::from(cut.data);
            self.counters.number(&mut data);
            Cut { data: data.into(), ..cut }
        });
        numbered.collect()
    }

    /// Returns the header's frame if the format has changed.
    fn set_header(&mut self, header: Header) -> Option<Cut> {
        if self.joint == SpliceKind::Continued && self.header.change_to(&header).is_some() {
            self.joint = SpliceKind::NewChain;
        }
        (std::mem::replace(&mut self.header, header) != self.header).then(|| self.header.cut())
    }
}
