//! The seeded RNG behind all random choices.

use std::ops::{Deref, DerefMut, RangeInclusive};

use autoradio_placement::seeded_hash::{self, mix};

/// A seeded RNG with helpers for the simulation.
#[derive(Clone, Debug)]
pub(crate) struct Rng(seeded_hash::Rng);

impl Deref for Rng {
    type Target = seeded_hash::Rng;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Rng {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Rng {
    /// Derives a separate RNG for each purpose, so that drawing from one does not affect the others.
    pub(crate) fn of(seed: u64, purpose: &str, number: u64) -> Self {
        let hash = purpose.bytes().fold(seed ^ mix(number), |h, b| mix(h ^ u64::from(b)));
        Self(seeded_hash::Rng::new(hash))
    }

    pub(crate) fn within(&mut self, range: RangeInclusive<u64>) -> u64 {
        let (start, end) = range.into_inner();
        start + self.below(end.saturating_sub(start) + 1)
    }

    /// Returns true with a probability of `per_mille` in a thousand.
    pub(crate) fn chance(&mut self, per_mille: u64) -> bool {
        self.below(1_000) < per_mille
    }

    pub(crate) fn pick<T: Copy>(&mut self, items: &[T]) -> Option<T> {
        let at = usize::try_from(self.below(items.len() as u64)).unwrap_or(0);
        items.get(at).copied()
    }
}
