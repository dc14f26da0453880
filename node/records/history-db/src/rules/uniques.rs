//! Counts distinct listeners: exactly while the set is small, and otherwise with a HyperLogLog sketch.
//!
//! A set covers at most one day, because the key of the hashes changes daily. The sketch is written here because its
//! registers are a stored format that must stay readable for as long as the totals are kept.

use serde::{Deserialize, Serialize};

const INDEX_BITS: u32 = 14;
const REGISTERS: usize = 1 << INDEX_BITS;
const MAX_RANK: usize = 65 - INDEX_BITS as usize;
/// The largest exact set in the daily totals. It is about as large as a sketch.
const MAX_STORED: usize = 2048;
/// The largest exact set during a query.
const MAX_EXACT: usize = 250_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Uniques {
    /// The first `distinct` hashes are sorted and distinct.
    Exact { hashes: Vec<u64>, distinct: usize },
    /// `count` is the exact size of the set that the sketch was made from, until something is added.
    Sketch { registers: Vec<u8>, count: Option<u64> },
    /// The size of a set whose hashes were erased.
    Counted { count: u64, is_estimate: bool },
}

/// Whether sorted hashes were made with more than one key, so that a listener may have several. A daily key is marked
/// in the 16 highest bits, of which the first is set.
fn has_several_keys(hashes: &[u64]) -> bool {
    let key = |hash: &u64| (hash >> 63 == 1).then_some(hash >> 48);
    hashes.first().map(key) != hashes.last().map(key)
}

impl Default for Uniques {
    fn default() -> Self {
        Self::Exact { hashes: Vec::new(), distinct: 0 }
    }
}

impl Uniques {
    pub(crate) fn insert(&mut self, hash: u64) {
        match self {
            Self::Exact { hashes, distinct } => {
                hashes.push(hash);
                if hashes.len() > distinct.saturating_mul(2).max(64) {
                    self.compact(MAX_EXACT);
                }
            }
            Self::Sketch { registers, count } => {
                *count = None;
                observe(registers, hash);
            }
            Self::Counted { count, .. } => *self = Self::Counted { count: *count + 1, is_estimate: true },
        }
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        match (&mut *self, other) {
            (Self::Exact { hashes, .. }, _) if hashes.is_empty() => *self = other.clone(),
            (_, Self::Exact { hashes, .. }) => hashes.iter().for_each(|hash| self.insert(*hash)),
            (Self::Counted { .. }, _) | (_, Self::Counted { .. }) => {
                *self = Self::Counted { count: self.count().0 + other.clone().count().0, is_estimate: true };
            }
            (Self::Exact { .. }, Self::Sketch { .. }) => {
                let exact = std::mem::replace(self, other.clone());
                self.merge(&exact);
            }
            (Self::Sketch { registers, count }, Self::Sketch { registers: others, .. }) => {
                *count = None;
                registers.iter_mut().zip(others).for_each(|(own, other)| *own = (*own).max(*other));
            }
        }
    }

    /// Reduces the set to the size that daily totals may have.
    pub(crate) fn shrink(&mut self) {
        self.compact(MAX_STORED);
    }

    /// Erases the hashes, and keeps their number.
    pub(crate) fn forget(&mut self) {
        let (count, is_estimate) = self.count();
        *self = Self::Counted { count, is_estimate };
    }

    /// Returns the count, and whether it is an estimate.
    pub(crate) fn count(&mut self) -> (u64, bool) {
        self.compact(MAX_EXACT);
        match self {
            Self::Exact { hashes, .. } => (hashes.len() as u64, has_several_keys(hashes)),
            Self::Counted { count, is_estimate } => (*count, *is_estimate),
            Self::Sketch { count: Some(count), .. } => (*count, false),
            Self::Sketch { registers, .. } => (estimate(registers).round() as u64, true),
        }
    }

    fn compact(&mut self, limit: usize) {
        let Self::Exact { hashes, distinct } = self else { return };
        hashes.sort_unstable();
        hashes.dedup();
        *distinct = hashes.len();
        if hashes.len() > limit {
            let mut registers = vec![0; REGISTERS];
            hashes.iter().for_each(|hash| observe(&mut registers, *hash));
            *self = Self::Sketch { registers, count: (!has_several_keys(hashes)).then_some(hashes.len() as u64) };
        }
    }
}

fn observe(registers: &mut [u8], hash: u64) {
    // SplitMix64's finalizer, because listener hashes do not use all 64 bits.
    let hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    let hash = hash ^ (hash >> 31);
    let rank = ((hash << INDEX_BITS).leading_zeros() as u8 + 1).min(MAX_RANK as u8);
    if let Some(register) = registers.get_mut((hash >> (64 - INDEX_BITS)) as usize) {
        *register = (*register).max(rank);
    }
}

/// Otmar Ertl's improved estimator, which needs no table of bias corrections. Its term for saturated registers is
/// omitted, because it only matters near 2^64 listeners.
fn estimate(registers: &[u8]) -> f64 {
    let mut ranks = [0_u32; MAX_RANK + 1];
    for rank in registers {
        ranks[usize::from(*rank).min(MAX_RANK)] += 1;
    }
    let size = REGISTERS as f64;
    let used = ranks[1..].iter().rev().fold(0.0, |sum, count| (sum + f64::from(*count)) / 2.0);
    let mut power = f64::from(ranks[0]) / size;
    let mut empty = power;
    for step in 0..32 {
        power *= power;
        empty += power * 2_f64.powi(step);
    }
    size * size / (2.0 * std::f64::consts::LN_2 * (used + size * empty))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(hashes: std::ops::Range<u64>) -> Uniques {
        let mut set = Uniques::default();
        hashes.for_each(|hash| set.insert(hash));
        set.shrink();
        set
    }

    #[test]
    fn one_stored_set_keeps_its_exact_count() {
        let mut sum = Uniques::default();
        sum.merge(&stored(0..30_000));
        sum.merge(&Uniques::default());
        assert_eq!(sum.count(), (30_000, false));
    }

    #[test]
    fn hashes_of_several_keys_give_an_estimate() {
        const KEYS: [u64; 3] = [0, 0x8001 << 48, 0x8002 << 48];
        for size in [10, 5_000] {
            for (first, second) in [(0, 1), (1, 1), (1, 2)] {
                let mut set = Uniques::default();
                (0..size).for_each(|number| set.insert(KEYS[if number < 4 { first } else { second }] + number));
                set.shrink();
                set.forget();
                let (count, is_estimate) = set.count();
                assert!(is_estimate == (first != second) && count.abs_diff(size) <= size / 40, "{count} of {size}");
            }
        }
    }

    #[test]
    fn unions_are_exact_for_small_sets_and_close_for_large_ones() {
        for size in [2048, 2049, 10_000, 30_000, 100_000] {
            let mut sum = stored(0..100);
            sum.merge(&stored(0..size));
            sum.merge(&stored(size / 2..size + size / 2));
            let (count, estimated) = sum.count();
            let expected = size + size / 2;
            assert_eq!(estimated, size > 2048);
            assert!(count.abs_diff(expected) <= u64::from(estimated) * expected / 40, "{count} for {expected}");
        }
    }
}
