//! Counts distinct listeners: exactly while the set is small, and otherwise with a HyperLogLog sketch.
//!
//! Unique listeners cannot be summed, so each day's totals keep such a set. The sketch is written here because its
//! registers are a stored format that must stay readable for as long as the totals are kept.

use serde::{Deserialize, Serialize};

const INDEX_BITS: u32 = 14;
const REGISTERS: usize = 1 << INDEX_BITS;
const MAX_RANK: usize = 65 - INDEX_BITS as usize;
/// The largest exact set in the daily totals. It is about as large as a sketch.
const MAX_STORED: usize = 2048;
/// The largest exact set during a query.
const MAX_EXACT: usize = 250_000;
/// The number of hashes that the exact sets of one result's rows share.
const MAX_SHARED: usize = 1_000_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Uniques {
    /// The first `distinct` hashes are sorted and distinct.
    Exact { hashes: Vec<u64>, distinct: usize },
    /// `count` is the exact size of the set that the sketch was made from, until something is added.
    Sketch { registers: Vec<u8>, count: Option<u64> },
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
        }
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        match (&mut *self, other) {
            (Self::Exact { hashes, .. }, _) if hashes.is_empty() => *self = other.clone(),
            (_, Self::Exact { hashes, .. }) => hashes.iter().for_each(|hash| self.insert(*hash)),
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

    /// Reduces the set to its share of the memory, if it is one of `rows` sets that grow at the same time.
    pub(crate) fn shrink_to_share(&mut self, rows: usize) {
        let limit = (MAX_SHARED / rows.max(1)).max(MAX_STORED);
        if matches!(self, Self::Exact { distinct, .. } if *distinct > limit) {
            self.compact(limit);
        }
    }

    /// Returns the count, and whether it is an estimate.
    pub(crate) fn count(&mut self) -> (u64, bool) {
        self.compact(MAX_EXACT);
        match self {
            Self::Exact { hashes, .. } => (hashes.len() as u64, false),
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
            *self = Self::Sketch { registers, count: Some(hashes.len() as u64) };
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
    fn rows_of_a_large_result_fall_back_to_estimates() {
        for (rows, is_estimate) in [(10, false), (400, true)] {
            let mut sum = Uniques::default();
            for day in 0..8 {
                sum.merge(&stored(day * 1000..(day + 1) * 1000));
                sum.shrink_to_share(rows);
            }
            let (count, estimated) = sum.count();
            assert!(estimated == is_estimate && count.abs_diff(8000) < 200, "{count} with {rows} rows");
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
