//! Turns the play log into chapters.

use std::ops::Range;

use autoradio_machine::library::{Chapter, Episode};

/// A shorter play is the end of the previous show's song, or the start of the next one's.
const CHAPTER_MS_MIN: u64 = 2_000;

/// Maps the time of a broadcast to positions in its episode, which lacks the interruptions.
#[derive(Debug, Default)]
pub(crate) struct Positions {
    /// The time at which each batch of frames was on air, and its positions in microseconds.
    batches: Vec<(u64, Range<u64>)>,
}

impl Positions {
    /// Appends audio that was on air from `time_ms` on.
    pub(crate) fn push(&mut self, time_ms: u64, duration_us: u64) {
        let start_us = self.batches.last().map_or(0, |(_, positions)| positions.end);
        self.batches.push((time_ms, start_us..start_us + duration_us));
    }

    fn position_ms(&self, time_ms: u64) -> u64 {
        let earlier = &self.batches[..self.batches.partition_point(|(start_ms, _)| *start_ms <= time_ms)];
        earlier.last().map_or(0, |(start_ms, us)| (us.start / 1_000 + (time_ms - start_ms)).min(us.end / 1_000))
    }

    /// The chapters for titles that were on air in these periods.
    pub(crate) fn chapters(&self, mut plays: Vec<(Range<u64>, String)>) -> Vec<Chapter> {
        plays.sort_by_key(|(period, _)| period.start);
        let chapter = |(period, title): (Range<u64>, String)| {
            let start_ms = self.position_ms(period.start);
            let mut title = title.replace(char::is_control, " ").trim().to_owned();
            while title.len() > Episode::TITLE_BYTES_MAX {
                title.pop();
            }
            let is_audible = self.position_ms(period.end) >= start_ms + CHAPTER_MS_MIN && !title.is_empty();
            is_audible.then_some(Chapter { start_ms: if start_ms < CHAPTER_MS_MIN { 0 } else { start_ms }, title })
        };
        let mut chapters: Vec<_> = plays.into_iter().filter_map(chapter).collect();
        // A failover logs the same song twice.
        chapters.dedup_by(|next, kept| next.title == kept.title || next.start_ms == kept.start_ms);
        chapters.truncate(Episode::CHAPTERS_MAX);
        chapters
    }
}
