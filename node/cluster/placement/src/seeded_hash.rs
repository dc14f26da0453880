//! Deterministic hashing and random numbers: the same seed gives the same order on every node.

/// A seeded pseudo-random number generator (SplitMix64, Steele et al. 2014). Not for secrets.
#[derive(Clone, Debug)]
pub struct Rng(u64);

impl Rng {
    /// Creates a generator from a seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// The next number.
    pub fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        mix(self.0)
    }

    /// Returns a number below `bound`, or 0 if `bound` is 0. The statistical bias is less than `bound` / 2^64.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.next_u64().checked_rem(bound).unwrap_or(0)
    }

    /// Shuffles the items (Fisher-Yates).
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let other = usize::try_from(self.below(last as u64 + 1)).unwrap_or(0);
            items.swap(last, other);
        }
    }
}

/// SplitMix64's finalizer: every input bit changes about half of the output bits.
#[must_use]
pub fn mix(mut z: u64) -> u64 {
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// A hash of text that is the same in every version of the program (FNV-1a, finalized by [`mix`]).
pub fn hash(text: &str) -> u64 {
    mix(text.bytes().fold(0xcbf2_9ce4_8422_2325, |h, b| (h ^ u64::from(b)).wrapping_mul(0x0100_0000_01b3)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shuffles_are_uniform_and_repeatable() {
        let mut first = [0u32; 4];
        for seed in 0..4000 {
            let mut items = [0usize, 1, 2, 3];
            Rng::new(seed).shuffle(&mut items);
            let mut again = [0usize, 1, 2, 3];
            Rng::new(seed).shuffle(&mut again);
            assert_eq!(items, again);
            first[items[0]] += 1;
        }
        assert!(first.iter().all(|n| (850..1150).contains(n)), "{first:?}");
    }

    #[test]
    fn hashes_never_change() {
        // Changing the hash would reassign followers during a rolling upgrade.
        assert_eq!((hash(""), hash("/live.ogg")), (17_665_956_581_633_026_203, 7_845_181_469_197_765_962));
    }
}
