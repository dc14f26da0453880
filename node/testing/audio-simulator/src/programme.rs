//! Compares what a listener receives from playout with an undisturbed run. This module does no IO.

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
};

/// Marks the frames that the undisturbed run has too.
pub(crate) const PLAYOUT_LETTER: char = 'P';

pub(crate) fn fingerprint(frame: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(frame)
}

/// The frames and titles of one connection. Frames are numbered from 0.
#[derive(Debug, Default)]
pub(crate) struct Programme {
    /// Each frame's fingerprint and number.
    frames: BTreeSet<(u64, u64)>,
    /// Each title, with the number of its first frame.
    titles: Vec<(u64, String)>,
}

impl Programme {
    pub(crate) fn push(&mut self, fingerprint: u64, title: &str) {
        let number = self.frames.len() as u64;
        self.frames.insert((fingerprint, number));
        if self.titles.last().is_none_or(|(_, last)| last != title) {
            self.titles.push((number, title.into()));
        }
    }

    /// The number of a frame. A track that plays twice can give the same bytes twice, so the nearest match counts.
    pub(crate) fn find(&self, fingerprint: u64, expected: u64) -> Option<u64> {
        let matches = self.frames.range((fingerprint, 0)..=(fingerprint, u64::MAX));
        matches.map(|(_, number)| *number).min_by_key(|number| number.abs_diff(expected))
    }

    /// Whether these titles follow each other, and the first one is current within `tolerance` frames of `number`.
    pub(crate) fn has_titles(&self, titles: &[&str], number: u64, tolerance: u64) -> bool {
        let index = |number: u64| self.titles.partition_point(|(first, _)| *first <= number).saturating_sub(1);
        let from = |at: usize| self.titles[at..].iter().map(|(_, title)| title.as_str()).take(titles.len());
        (index(number.saturating_sub(tolerance))..=index(number + tolerance))
            .any(|at| from(at).eq(titles.iter().copied()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn programme() -> Programme {
        let mut programme = Programme::default();
        (0..40).for_each(|number| programme.push(number % 30, ["a", "b", "c", "a"][number as usize / 10]));
        programme
    }

    #[test]
    fn frame_that_occurs_twice_gets_the_nearer_number() {
        let found = [(5, 3), (5, 33), (77, 3)].map(|(fingerprint, expected)| programme().find(fingerprint, expected));
        assert_eq!(found, [Some(5), Some(35), None]);
    }

    #[test]
    fn titles_must_be_in_time_and_in_order() {
        let has = |titles: &[&str], number| programme().has_titles(titles, number, 2);
        assert!(has(&["a"], 11) && has(&["b", "c", "a"], 8));
        assert!(!has(&["a"], 12) && !has(&["b", "a"], 15) && !has(&["c", "a", "b"], 25));
    }
}
