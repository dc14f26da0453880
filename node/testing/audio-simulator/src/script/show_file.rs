//! Checks a finished file that a show relays. Each of its frames carries its number.

use std::ops::Range;

use super::{Difference, TOLERANCE_MS};
use crate::station::recorder::FORMAT;

/// The time after the file's end within which the music must return.
const RETURN_MS_MAX: u64 = 3_000;

/// Whether a time without any track is the one in which the file must be on air. The listener may leave during the
/// file, after `left_ms`.
pub(super) fn fills(file: &Range<u64>, gap: &Range<u64>, left_ms: u64) -> bool {
    gap.start.abs_diff(file.start) <= TOLERANCE_MS
        && (left_ms.min(file.end - TOLERANCE_MS)..file.end + RETURN_MS_MAX).contains(&gap.end)
}

/// A listener must have got each frame once, and in order. `numbers` has those that it got.
pub(crate) fn check(file: &Range<u64>, numbers: &[u64]) -> Vec<Difference> {
    let count = FORMAT.frames(file.end - file.start);
    let expected = [0].into_iter().chain(numbers.iter().map(|number| number + 1));
    let pairs = expected.zip(numbers.iter().copied().chain([count]));
    let jumps = pairs.filter(|(expected, got)| expected != got);
    jumps.map(|(at, got)| (file.start + FORMAT.ms(at), format!("the file jumps from frame {at} to {got}"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_that_restarts_or_lacks_a_part_is_found() {
        let (file, count) = (60_000..70_000, FORMAT.frames(10_000));
        let jumps = |parts: [Range<u64>; 2]| check(&file, &Vec::from_iter(parts.into_iter().flatten())).len();
        assert_eq!(jumps([0..100, 100..count]), 0);
        for parts in [[0..100, 0..count], [0..100, 101..count], [1..100, 100..count], [0..100, 100..count - 1]] {
            assert_eq!(jumps(parts), 1);
        }
    }
}
