//! The frames of a source that have not been played yet.

use std::collections::VecDeque;

use autoradio_text::Title;

use crate::{Cut, FrameKind, NumberedItem, StreamItem};

/// Bytes counted for each item in addition to its data, so that the size limit also bounds the number of empty items.
const OVERHEAD_BYTES: usize = size_of::<NumberedItem>();

/// A queue of stream items that can be trimmed at the front without losing the current headers or title.
#[derive(Debug, Default)]
pub(super) struct Queue {
    items: VecDeque<NumberedItem>,
    audio_us: i64,
    bytes: usize,
    /// The headers in effect at the front of the queue.
    header: Option<StreamItem>,
    /// The newest title that was dropped.
    title: Option<StreamItem>,
    /// The title in effect at the front of the queue.
    front_title: Option<Title>,
    /// [`NumberedItem::next`] of the last item that left the queue.
    next: u64,
    /// Whether the frames lack reliable durations. They are then played as they arrive.
    pub(super) is_untimed: bool,
    /// Whether there is a discontinuity between the end of the log and the first queued frame.
    pub(super) needs_splice: bool,
    /// Whether playing stops before the next join point.
    pub(super) stops_at_join_point: bool,
}

fn cost(item: &NumberedItem) -> (i64, usize) {
    (item.item.duration_us().into(), item.item.data().len() + OVERHEAD_BYTES)
}

fn kind(item: &NumberedItem) -> Option<FrameKind> {
    match &item.item {
        StreamItem::Cut(Cut { kind, .. }) => Some(*kind),
        StreamItem::Title(_) | StreamItem::End => None,
    }
}

fn is_title(item: &NumberedItem) -> bool {
    matches!(item.item, StreamItem::Title(_))
}

impl Queue {
    pub(super) fn audio_us(&self) -> i64 {
        self.audio_us
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn front(&self) -> Option<&NumberedItem> {
        self.items.front()
    }

    /// Whether a decoder can start at any of the frames.
    pub(super) fn has_join_point(&self) -> bool {
        self.items.iter().any(|item| matches!(kind(item), Some(FrameKind::Join | FrameKind::Header)))
    }

    /// Whether a decoder can start at the first item.
    pub(super) fn starts_stream(&self) -> bool {
        self.front().is_some_and(|item| matches!(kind(item), Some(FrameKind::Join | FrameKind::Header)))
    }

    /// Whether other audio can be inserted before the first item.
    pub(super) fn starts_at_join_point(&self) -> bool {
        self.front().is_some_and(|item| kind(item) == Some(FrameKind::Join))
    }

    pub(super) fn push(&mut self, item: NumberedItem) {
        let (us, bytes) = cost(&item);
        (self.audio_us, self.bytes) = (self.audio_us + us, self.bytes + bytes);
        self.items.push_back(item);
    }

    pub(super) fn pop(&mut self) -> Option<NumberedItem> {
        let item = self.items.pop_front()?;
        let (us, bytes) = cost(&item);
        (self.audio_us, self.bytes, self.next) = (self.audio_us - us, self.bytes - bytes, item.next);
        if kind(&item) == Some(FrameKind::Header) {
            self.header = Some(item.item.clone());
        } else if let StreamItem::Title(title) = &item.item {
            self.front_title = Some(title.clone());
        }
        Some(item)
    }

    /// The title of the first queued frame, given the source's `newest` title.
    pub(super) fn opening_title(&self, newest: Option<&Title>) -> Option<Title> {
        let has_title = self.items.iter().any(is_title);
        self.front_title.as_ref().or(newest.filter(|_| !has_title)).cloned()
    }

    /// Moves the newest item to the front, if it is the source's first title.
    pub(super) fn advance_first_title(&mut self) {
        let mut items = self.items.iter();
        if self.front_title.is_none() && items.next_back().is_some_and(is_title) && !items.any(is_title) {
            self.items.rotate_right(1);
        }
    }

    /// Drops the first item.
    pub(super) fn discard(&mut self) {
        if let Some(NumberedItem { item: title @ StreamItem::Title(_), .. }) = self.pop() {
            self.title = Some(title);
        }
    }

    /// Drops the items before the newest join point that leaves at least `keep_us` queued. Returns whether any were
    /// dropped.
    pub(super) fn keep_newest(&mut self, keep_us: i64) -> bool {
        let (mut left_us, mut count) = (self.audio_us, 0);
        for (index, item) in self.items.iter().enumerate() {
            if left_us < keep_us {
                break;
            }
            if kind(item) == Some(FrameKind::Join) {
                count = index;
            }
            left_us -= cost(item).0;
        }
        (0..count).for_each(|_| self.discard());
        count > 0
    }

    /// The duration of the items before the first join point, or of all items if there is none.
    pub(super) fn before_join_point_us(&self) -> i64 {
        self.items.iter().take_while(|item| kind(item) != Some(FrameKind::Join)).map(|item| cost(item).0).sum()
    }

    /// Drops the items before the first join point. Returns whether a join point was found.
    pub(super) fn seek_join_point(&mut self) -> bool {
        while self.front().is_some_and(|item| kind(item) != Some(FrameKind::Join)) {
            self.discard();
        }
        self.front().is_some()
    }

    /// Returns the title and headers that must precede the front of the queue after other audio or a skip.
    pub(super) fn preamble(&mut self) -> Vec<NumberedItem> {
        let items = self.title.take().into_iter().chain(self.header.clone());
        items.map(|item| NumberedItem { next: self.next, item }).collect()
    }

    /// Sets the current codec headers of a stream that was handed over from the previous process.
    pub(super) fn set_header(&mut self, header: Option<Cut>) {
        self.header = header.map(StreamItem::Cut);
    }
}
