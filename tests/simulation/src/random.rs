//! The simulation's only source of randomness: one seed, and generators that are split from it.

use std::ops::Deref;

use rotabase_engine::env::Random;
use rotabase_tests::random::SplitMix;

/// A seeded generator that simulated nodes can use as their [`Random`].
#[derive(Debug)]
pub struct SeededRandom(SplitMix);

impl SeededRandom {
    /// Creates the generator for a seed.
    pub fn new(seed: u64) -> Self {
        Self(SplitMix::new(seed))
    }

    /// Derives an independent generator.
    pub(crate) fn split(&self) -> Self {
        Self::new(self.roll())
    }
}

impl Deref for SeededRandom {
    type Target = SplitMix;

    fn deref(&self) -> &SplitMix {
        &self.0
    }
}

impl Random for SeededRandom {
    fn next_u64(&self) -> u64 {
        self.roll()
    }
}
