//! Keeps titles and a sender's item numbers in step with audio that is delayed by ffmpeg.

use std::{collections::VecDeque, time::Duration};

use autoradio_media::{Cut, NumberedItem, StreamItem};
use autoradio_text::Title;

/// The longest time that an item waits for its converted audio. That audio may never come: ffmpeg drops damaged frames,
/// and holds the last frames back until its input ends.
const MARKER_TIMEOUT: Duration = Duration::from_secs(1);

/// A point in the source's stream.
#[derive(Debug)]
struct Marker {
    /// The play time of the source's audio up to this point.
    input_us: u64,
    deadline: Duration,
    next: u64,
    title: Option<Title>,
}

/// Maps the play time of ffmpeg's output to points in the source's stream.
#[derive(Debug, Default)]
pub(super) struct Timeline {
    markers: VecDeque<Marker>,
    input_us: u64,
    output_us: u64,
    /// The item number at which a sender would resume after the output so far. `None` before the first input.
    next: Option<u64>,
}

impl Timeline {
    /// Records an item of the source.
    pub(super) fn push_input(&mut self, NumberedItem { next, item }: &NumberedItem, now: Duration) {
        self.next.get_or_insert(next.saturating_sub(1));
        self.input_us += u64::from(item.duration_us());
        let title = match item {
            StreamItem::Title(title) => Some(title.clone()),
            StreamItem::Cut(_) | StreamItem::End => None,
        };
        if title.is_some() || *next > 0 {
            let deadline = now + MARKER_TIMEOUT;
            self.markers.push_back(Marker { input_us: self.input_us, deadline, next: *next, title });
        }
    }

    /// Numbers converted frames, and inserts the titles that are due.
    pub(super) fn push_output(&mut self, cuts: Vec<Cut>, now: Duration) -> Vec<NumberedItem> {
        let mut items = self.take_due(now);
        for cut in cuts {
            self.output_us += u64::from(cut.duration_us);
            let titles = self.take_due(now);
            let next = titles.first().map_or(self.next.unwrap_or_default(), |title| title.next.saturating_sub(1));
            items.push(NumberedItem { next, item: StreamItem::Cut(cut) });
            items.extend(titles);
        }
        items
    }

    /// Whether an item still waits for its audio.
    pub(super) fn has_pending(&self) -> bool {
        !self.markers.is_empty()
    }

    /// Returns the items that are due although no audio has arrived.
    ///
    /// If a sender has made progress, the last item is an empty one that carries its number. A sender ends its stream
    /// only after all its items are acknowledged, so it would otherwise wait for frames that ffmpeg holds back.
    pub(super) fn poll(&mut self, now: Duration) -> Vec<NumberedItem> {
        let (before, mut items) = (self.next, self.take_due(now));
        let advanced = self.next.filter(|_| self.next != before);
        items.extend(advanced.map(|next| NumberedItem { next, item: StreamItem::End }));
        items
    }

    /// Returns the titles whose audio has been converted, or whose deadline has passed.
    fn take_due(&mut self, now: Duration) -> Vec<NumberedItem> {
        let is_due = |marker: &&Marker| marker.input_us <= self.output_us || marker.deadline <= now;
        let count = self.markers.iter().take_while(is_due).count();
        let mut titles = Vec::new();
        for Marker { next, title, .. } in self.markers.drain(..count) {
            self.next = Some(next);
            titles.extend(title.map(|title| NumberedItem { next, item: StreamItem::Title(title) }));
        }
        titles
    }
}

#[cfg(test)]
mod tests {
    use autoradio_media::FrameKind;

    use super::*;

    fn cut(duration_us: u32) -> Cut {
        Cut { kind: FrameKind::Join, duration_us, data: "audio".into() }
    }

    /// A timeline with the items 11 to 14: two frames of 100 µs, a title, and another frame.
    fn timeline() -> Timeline {
        let (mut timeline, frame) = (Timeline::default(), || StreamItem::Cut(cut(100)));
        for (next, item) in (11..).zip([frame(), frame(), StreamItem::Title(Title::decode(b"Song")), frame()]) {
            timeline.push_input(&NumberedItem { next, item }, Duration::ZERO);
        }
        timeline
    }

    fn summary(items: &[NumberedItem]) -> Vec<(u64, bool)> {
        items.iter().map(|it| (it.next, matches!(it.item, StreamItem::Title(_)))).collect()
    }

    #[test]
    fn titles_and_numbers_follow_the_converted_audio() {
        let items = timeline().push_output(vec![cut(75); 4], Duration::ZERO);
        assert_eq!(summary(&items), [(10, false), (11, false), (12, false), (13, true), (14, false)]);
    }

    #[test]
    fn title_and_progress_are_released_even_if_their_audio_is_lost() {
        let mut timeline = timeline();
        assert!(timeline.poll(MARKER_TIMEOUT / 2).is_empty());
        assert_eq!(summary(&timeline.poll(MARKER_TIMEOUT)), [(13, true), (14, false)]);
        assert!(!timeline.has_pending());
    }
}
