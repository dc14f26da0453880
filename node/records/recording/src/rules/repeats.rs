//! Finds the frames that both branches of a fork have recorded, where their times are too close to separate them.

use std::collections::{BTreeMap, VecDeque};

use autoradio_media::{Container, Frame, FrameKind, unspliced_packets};
use bytes::Bytes;

use super::clock::GAP_MS;

/// Bounds the remembered frames if their times do not advance.
const RECENT_MAX: usize = 4_096;

/// Compares the start of a branch with the end of the previous one.
#[derive(Debug, Default)]
pub(crate) struct Repeats {
    /// The last join points, with their times. They span twice the time in which a frame counts as repeated, so
    /// periodic audio such as silence occurs more than once.
    recent: VecDeque<(u64, Container, Bytes)>,
    /// The content of those join points at the last fork, and its time if it occurred only once.
    at_fork: BTreeMap<Vec<Bytes>, Option<u64>>,
    fork_ms: u64,
    /// Whether frames depend on the join point before them. The branch may lack some that follow its last one.
    has_dependent_frames: bool,
}

impl Repeats {
    pub(crate) fn begin_branch(&mut self) {
        self.at_fork.clear();
        for (time_ms, container, data) in
            self.recent.iter().rev().skip(std::mem::take(&mut self.has_dependent_frames).into())
        {
            let content = self.at_fork.entry(unspliced_packets(*container, data));
            content.and_modify(|time| *time = None).or_insert(Some(*time_ms));
        }
        self.at_fork.remove(&Vec::new());
        self.fork_ms = self.recent.iter().map(|(time_ms, ..)| *time_ms).max().unwrap_or(0);
    }

    /// Whether the frame is a join point that the previous branch had at about the same time. Each one matches once.
    pub(crate) fn take(&mut self, time_ms: u64, container: Container, frame: &Frame) -> bool {
        let mut earlier_ms = || self.at_fork.remove(&unspliced_packets(container, &frame.data))?;
        frame.kind == FrameKind::Join
            && time_ms < self.fork_ms + GAP_MS
            && earlier_ms().is_some_and(|earlier_ms| earlier_ms.abs_diff(time_ms) < GAP_MS)
    }

    /// Remembers a frame that the reader has received.
    pub(crate) fn record(&mut self, time_ms: u64, container: Container, frame: &Frame) {
        self.has_dependent_frames |= frame.kind == FrameKind::Continue && frame.duration_us > 0;
        if frame.kind == FrameKind::Join {
            self.recent.push_back((time_ms, container, frame.data.clone()));
        }
        while self.recent.len() > RECENT_MAX
            || self.recent.front().is_some_and(|it| it.0.abs_diff(time_ms) > 2 * GAP_MS)
        {
            self.recent.pop_front();
        }
    }
}
