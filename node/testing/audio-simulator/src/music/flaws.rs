//! Splits a listener's audio into passages of tracks, and finds where they do not follow each other as planned.

use std::ops::Range;

use super::{
    CROSSFADE_MS, Library, SONGS,
    library::JINGLE,
    tone::{BLOCK_MS, BLOCK_SAMPLES, Detector},
};

/// The measured positions within a passage differ by less than this. An MP3 frame has 26 ms.
const POSITION_TOLERANCE_MS: u64 = 10;
/// The library finds the ends of a track's sound to within this.
const HANDOVER_TOLERANCE_MS: u64 = 60;
/// The blocks at a joint have parts of two passages, so up to this much can belong to neither.
const JOINT_MS: u64 = 3 * BLOCK_MS;
/// Fewer blocks can look like a passage by chance.
const PASSAGE_BLOCKS_MIN: usize = 3;

/// An uninterrupted part of a track. During a crossfade, the louder track counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Passage {
    /// The song's number from 1 to 6, or 0 for the jingle.
    pub track: u8,
    /// The positions in the track.
    pub track_ms: Range<u64>,
    /// Where the passage begins in the listener's audio.
    pub start_ms: u64,
}

impl Passage {
    /// Where the passage ends in the listener's audio.
    pub(crate) fn end_ms(&self) -> u64 {
        self.start_ms + self.track_ms.end - self.track_ms.start
    }

    pub(crate) fn is_song(&self) -> bool {
        self.track != JINGLE
    }

    /// Where the track would have begun in the listener's audio.
    fn zero_ms(&self) -> i64 {
        self.start_ms.cast_signed() - self.track_ms.start.cast_signed()
    }

    fn is_in_step_with(&self, other: &Self) -> bool {
        self.track == other.track && self.zero_ms().abs_diff(other.zero_ms()) <= POSITION_TOLERANCE_MS
    }
}

/// A difference from music that plays on by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    /// This many ms were no music.
    Gap(u64),
    /// A track continued this many ms later.
    Lost(u64),
    /// The music went back by this many ms.
    Repeated(u64),
    /// A track was left `rest_ms` before its end, for another one at `start_ms`, or without the planned overlap.
    /// `resumes` is set if the listener had left that other track there.
    Cut { rest_ms: u64, start_ms: u64, resumes: bool },
    /// The second song followed the first.
    WrongOrder(u8, u8),
    /// A song came with another title.
    WrongTitle(u8),
}

/// `samples` are mono, at the library's rate.
pub(crate) fn passages(samples: &[i16]) -> Vec<Passage> {
    let detector = Detector::new();
    let measure = |(index, block): (u64, &[i16; BLOCK_SAMPLES])| {
        let (track, middle_ms) = detector.locate(block)?;
        let first_ms = middle_ms.checked_sub(BLOCK_MS / 2)?;
        Some(Passage { track, track_ms: first_ms..first_ms + BLOCK_MS, start_ms: index * BLOCK_MS })
    };
    let blocks = Vec::from_iter((0..).zip(samples.as_chunks().0).filter_map(measure));
    let continues =
        |one: &Passage, next: &Passage| one.is_in_step_with(next) && next.start_ms <= one.end_ms() + JOINT_MS;
    let mut passages: Vec<Passage> = Vec::new();
    for run in blocks.chunk_by(continues).filter(|run| run.len() >= PASSAGE_BLOCKS_MIN) {
        // The blocks in a fade or at a joint are less exact, so the median gives the position.
        let mut zeros_ms = Vec::from_iter(run.iter().map(Passage::zero_ms));
        zeros_ms.sort_unstable();
        let position_ms = |at_ms: u64| at_ms.saturating_add_signed(-zeros_ms[run.len() / 2]);
        let (start_ms, end_ms) = (run[0].start_ms, run[run.len() - 1].end_ms());
        let new = Passage { track: run[0].track, track_ms: position_ms(start_ms)..position_ms(end_ms), start_ms };
        match passages.last_mut().filter(|last| continues(last, &new)) {
            Some(last) => last.track_ms.end = last.track_ms.start + end_ms - last.start_ms,
            None => passages.push(new),
        }
    }
    passages
}

/// The flaws of `length_ms` of audio, each with its place in that audio. A gap's place is its end.
pub(crate) fn flaws(passages: &[Passage], length_ms: u64, library: &Library, is_in_order: bool) -> Vec<(u64, Flaw)> {
    let mut found = Vec::new();
    for (index, next) in passages.iter().enumerate() {
        let earlier = &passages[..index];
        let gap_ms = next.start_ms.saturating_sub(earlier.last().map_or(0, Passage::end_ms));
        // The audio may begin with the last blocks of a passage, which are too few to count.
        let gap = (gap_ms > if index == 0 { 2 * JOINT_MS } else { JOINT_MS }).then_some(Flaw::Gap(gap_ms));
        let jump = jump(earlier, next, gap.is_some(), library);
        let is_new_track = match jump {
            Some(Flaw::Cut { resumes, .. }) => !resumes,
            Some(_) => false,
            None => gap.is_none(),
        };
        let order = earlier.iter().rfind(|it| it.is_song()).filter(|last| {
            let is_wrong = if is_in_order { next.track != last.track % SONGS + 1 } else { next.track == last.track };
            is_new_track && next.is_song() && is_wrong
        });
        let order = order.map(|last| Flaw::WrongOrder(last.track, next.track));
        found.extend([gap, jump, order].into_iter().flatten().map(|flaw| (next.start_ms, flaw)));
    }
    let rest_ms = length_ms.saturating_sub(passages.last().map_or(0, Passage::end_ms));
    found.extend((rest_ms > 2 * JOINT_MS).then_some((length_ms, Flaw::Gap(rest_ms))));
    found
}

/// How the position jumps between the last of the `earlier` passages and `next`.
fn jump(earlier: &[Passage], next: &Passage, has_gap: bool, library: &Library) -> Option<Flaw> {
    let (last, before) = earlier.split_last()?;
    if !has_gap && is_handover(last, next, library) {
        return None;
    }
    let moved = |lost_ms: i64| {
        if lost_ms > 0 { Flaw::Lost(lost_ms.unsigned_abs()) } else { Flaw::Repeated(lost_ms.unsigned_abs()) }
    };
    let resumes = |earlier: &Passage| {
        earlier.track == next.track && earlier.track_ms.end.abs_diff(next.track_ms.start) <= JOINT_MS
    };
    match (last.track == next.track, has_gap) {
        (true, true) if resumes(last) => return None,
        (true, true) if next.track_ms.start > CROSSFADE_MS + JOINT_MS => {
            return Some(moved(next.track_ms.start.cast_signed() - last.track_ms.end.cast_signed()));
        }
        (true, false) => return Some(moved(last.zero_ms() - next.zero_ms())),
        _ => {}
    }
    let goes_back = before.last().is_some_and(|it| it.track == next.track && is_handover(it, last, library));
    if goes_back && !has_gap && next.track_ms.start > CROSSFADE_MS + JOINT_MS {
        return before.last().map(|it| moved(it.zero_ms() - next.zero_ms()));
    }
    Some(Flaw::Cut {
        rest_ms: library.length_ms(last.track).saturating_sub(last.track_ms.end),
        start_ms: next.track_ms.start,
        resumes: before.iter().any(resumes),
    })
}

/// Whether the second track begins exactly where the first one's crossfade or segue does.
fn is_handover(last: &Passage, next: &Passage, library: &Library) -> bool {
    let due_ms = last.zero_ms() + library.handover_ms(last.track, next.track).cast_signed();
    next.zero_ms().abs_diff(due_ms) <= HANDOVER_TOLERANCE_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLES_PER_MS: usize = 8;

    /// Songs that follow each other with crossfades.
    fn mix(library: &Library, songs: &[u8]) -> Vec<i16> {
        let (mut mixed, fade) = (Vec::new(), CROSSFADE_MS as usize * SAMPLES_PER_MS);
        for song in songs {
            let audible = library.tracks[usize::from(*song)].audible();
            let overlap = fade.min(mixed.len());
            let start = mixed.len() - overlap;
            for (at, (old, new)) in mixed[start..].iter_mut().zip(audible).enumerate() {
                let share = at as f64 / fade as f64;
                *old = (f64::from(*old) * (1.0 - share) + f64::from(*new) * share) as i16;
            }
            mixed.extend(&audible[overlap..]);
        }
        mixed
    }

    /// The flaws after the audio in `replaced_ms` has been replaced.
    fn flaws_of(songs: &[u8], replaced_ms: Range<usize>, with: impl Fn(&[i16]) -> Vec<i16>) -> Vec<Flaw> {
        let library = Library::new(5, false);
        let mut samples = mix(&library, songs);
        let replaced = replaced_ms.start * SAMPLES_PER_MS..replaced_ms.end * SAMPLES_PER_MS;
        samples.splice(replaced.clone(), with(&samples[replaced]));
        let length_ms = (samples.len() / SAMPLES_PER_MS) as u64;
        flaws(&passages(&samples), length_ms, &library, true).into_iter().map(|(_, flaw)| flaw).collect()
    }

    #[test]
    fn songs_in_order_have_no_flaw_and_any_other_song_has_one() {
        let unchanged = |songs: &[u8]| flaws_of(songs, 0..0, |_| Vec::new());
        assert_eq!(unchanged(&[5, 6, 1, 2, 3, 4]), []);
        assert_eq!(unchanged(&[1, 3, 3]), [Flaw::WrongOrder(1, 3), Flaw::WrongOrder(3, 3)]);
    }

    #[test]
    fn one_lost_or_repeated_mp3_frame_is_found() {
        assert!(matches!(flaws_of(&[1, 2], 4_000..4_026, |_| Vec::new())[..], [Flaw::Lost(24..=28)]));
        assert!(matches!(flaws_of(&[1, 2], 4_000..4_026, |part| part.repeat(2))[..], [Flaw::Repeated(24..=28)]));
    }

    #[test]
    fn pause_is_a_gap_and_silence_in_place_of_music_also_loses_it() {
        assert!(matches!(flaws_of(&[1], 4_000..4_000, |_| vec![0; 8_000])[..], [Flaw::Gap(850..=1_200)]));
        let muted = flaws_of(&[1], 4_000..5_000, |part| vec![0; part.len()]);
        assert!(matches!(muted[..], [Flaw::Gap(850..=1_200), Flaw::Lost(850..=1_200)]), "{muted:?}");
    }

    #[test]
    fn jumps_across_a_crossfade_are_found() {
        let at_ms = Library::new(5, false).handover_ms(1, 2) as usize;
        let lost = flaws_of(&[1, 2], at_ms - 1_000..at_ms + 3_000, |_| Vec::new());
        assert!(matches!(lost[..], [Flaw::Cut { rest_ms: 2_850..=3_200, start_ms: 2_850..=3_200, .. }]), "{lost:?}");
        let repeated = flaws_of(&[1, 2], at_ms - 1_000..at_ms + 3_000, |part| part.repeat(2));
        assert!(matches!(repeated[..], [Flaw::Repeated(3_995..=4_005)]), "{repeated:?}");
    }
}
