//! Decides which part of a track plays, and how it meets the next one.

use std::{ops::Range, time::Duration};

use autoradio_machine::library::{Playlist, Track};
use serde::{Deserialize, Serialize};

use super::{Entry, OutputFormat};

/// This much remains of a long silence at each of its ends.
const SILENCE_KEPT_US: u64 = 1_000_000;
/// An ending lasts at most this long after a measured segue point. The rest is inaudible below the next track.
const TAIL_MAX: Duration = Duration::from_secs(6);

/// Samples of a file that an entry leaves out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Gap {
    /// The samples of the entry before the gap.
    pub at: u64,
    pub length: u64,
}

/// The ending of an entry that has a segue point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Segue {
    /// The samples after the segue point, unless the next entry is too short for them.
    pub tail: u64,
    /// Whether the tail fades out, because the sound would go on after it.
    pub fades: bool,
    /// Whether a person chose the point. It then holds whatever the playlists' crossfades are.
    pub is_set: bool,
}

/// The ends of an entry that lie in the middle of its sound. The mixer fades them, whatever the joint is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cuts {
    pub at_start: bool,
    pub at_end: bool,
}

impl Cuts {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The part of a file that plays, in samples.
#[derive(Default)]
pub(super) struct Extent {
    pub offset: u64,
    pub length: u64,
    pub gaps: Vec<Gap>,
    pub cuts: Cuts,
    pub overlap_max: u64,
    pub segue: Option<Segue>,
}

impl Extent {
    /// A show's file keeps its silences, so that it follows the clock.
    pub(super) fn of_file(format: OutputFormat, track: &Track, passed_ms: u64) -> Self {
        let [offset, stop] = [passed_ms * 1_000, track.levels.length_us].map(|us| samples(format, us));
        let cuts = Cuts { at_start: offset > 0, at_end: false };
        Self { offset, length: stop.saturating_sub(offset).max(format.frame_samples()), cuts, ..Self::default() }
    }

    pub(super) fn of_track(format: OutputFormat, track: &Track, playlist: &Playlist) -> Self {
        let levels = track.cued_levels();
        let offset = samples(format, levels.start_us);
        let left_out = track.silences.iter().map(|silence| {
            let first_us = silence.start_us.max(levels.start_us).saturating_add(SILENCE_KEPT_US);
            let end_us = silence.end_us.min(levels.end_us).saturating_sub(SILENCE_KEPT_US);
            samples(format, first_us)..samples(format, end_us)
        });
        let left_out: Vec<Range<u64>> = left_out.filter(|range| !range.is_empty()).collect();
        let in_entry = |sample: u64| {
            let skipped: u64 = left_out.iter().map(|it| it.end.min(sample).saturating_sub(it.start)).sum();
            sample.saturating_sub(offset + skipped)
        };
        let gaps = left_out.iter().map(|it| Gap { at: in_entry(it.start), length: it.end - it.start }).collect();
        let length = in_entry(samples(format, levels.end_us)).max(format.frame_samples());
        let crossfade = crossfade(format, playlist, length);
        let is_set = track.cues.segue_us.is_some();
        let ends_early = levels.end_us < track.levels.end_us;
        let cuts = Cuts { at_start: levels.start_us > track.levels.start_us, at_end: ends_early };
        if !is_set && !playlist.uses_segues() {
            return Self { offset, length, gaps, cuts, overlap_max: crossfade, segue: None };
        }
        let mut point = levels.segue_us.map_or(length - crossfade, |us| in_entry(samples(format, us)).clamp(1, length));
        let mut end = length;
        if !is_set {
            point = point.max(length / 2);
            end = end.min(point + format.samples(TAIL_MAX));
        }
        let segue = Segue { tail: end - point, fades: ends_early || end < length || levels.segue_us.is_none(), is_set };
        Self { offset, length: end, gaps, cuts, overlap_max: segue.tail, segue: Some(segue) }
    }
}

fn samples(format: OutputFormat, us: u64) -> u64 {
    format.samples(Duration::from_micros(us))
}

fn crossfade(format: OutputFormat, playlist: &Playlist, length: u64) -> u64 {
    format.samples(Duration::from_millis(playlist.crossfade_ms().into())).min(length / 2)
}

impl Entry {
    /// Moves this entry, which starts at the end of `last`, back into the ending of `last`.
    pub(super) fn overlap(&mut self, last: &Self, format: OutputFormat, playlist: &Playlist) {
        let segue = last.segue.filter(|_| !last.is_cut);
        let is_at_full_level = playlist.uses_segues() || segue.is_some_and(|segue| segue.is_set);
        // At most two entries play at a time.
        let room = last.overlap_max.min(self.length - self.overlap_max);
        if segue.is_some() && is_at_full_level {
            self.fade_in = room;
            self.start = last.ending();
        } else {
            self.fade_in = room.min(crossfade(format, playlist, self.length));
            self.start -= self.fade_in;
        }
        self.starts_at_full_level = is_at_full_level && self.fade_in > 0;
    }

    /// Fits this entry's ending to the entry that follows it.
    pub(super) fn make_way_for(&mut self, next: &Self) {
        let Some(segue) = self.segue else {
            self.fade_out = next.fade_in;
            return;
        };
        if next.starts_at_full_level {
            self.set_tail(next.fade_in);
        }
        self.fade_out = match segue.fades || self.overlap_max < segue.tail {
            true => self.overlap_max,
            false if next.starts_at_full_level => 0,
            false => next.fade_in,
        };
    }

    /// Gives the entry its whole tail again, because the entry after it is no longer planned.
    pub(super) fn restore_tail(&mut self) {
        if let Some(segue) = self.segue.filter(|_| !self.is_cut && self.placement.full_length.is_none()) {
            self.set_tail(segue.tail);
            self.fade_out = if segue.fades { segue.tail } else { 0 };
        }
    }

    fn set_tail(&mut self, tail: u64) {
        self.length = self.length - self.overlap_max + tail;
        self.overlap_max = tail;
    }

    /// The parts between the gaps: the samples of the timeline, and the first sample in the file.
    pub(super) fn parts(&self) -> Vec<(Range<u64>, u64)> {
        let (mut parts, mut first, mut in_file) = (Vec::new(), 0, self.offset);
        for gap in self.gaps.iter().take_while(|gap| gap.at < self.length) {
            parts.push((self.start + first..self.start + gap.at, in_file));
            in_file += gap.at.saturating_sub(first) + gap.length;
            first = gap.at;
        }
        parts.push((self.start + first..self.end(), in_file));
        parts
    }
}
