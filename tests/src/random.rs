//! A seeded random number generator, so that a failing test can be replayed from its seed.

use std::sync::Mutex;
use std::time::Duration;

use uuid::Uuid;

/// The `SplitMix64` generator (public domain). Its output depends only on the seed and the number of calls.
#[derive(Debug)]
pub struct SplitMix(Mutex<u64>);

impl SplitMix {
    /// Creates the generator for a seed.
    pub fn new(seed: u64) -> Self {
        let random = Self(Mutex::new(seed));
        // Seeds are small consecutive numbers, so mix them before use.
        let mixed = random.roll() ^ random.roll().rotate_left(17);
        Self(Mutex::new(mixed))
    }

    /// Returns the next 64 random bits.
    pub fn roll(&self) -> u64 {
        let mut state = self.0.lock().expect("no roll panics");
        *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns a number below `bound`.
    pub fn below(&self, bound: u64) -> u64 {
        self.roll() % bound.max(1)
    }

    /// Returns an index into a slice of the given length.
    pub fn index(&self, length: usize) -> usize {
        let length = u64::try_from(length).expect("a length");
        usize::try_from(self.below(length)).expect("below a length")
    }

    /// Returns one element of a non-empty slice.
    pub fn pick<'t, T>(&self, of: &'t [T]) -> &'t T {
        &of[self.index(of.len())]
    }

    /// Returns true with a probability of `of_thousand` / 1000.
    pub fn chance(&self, of_thousand: u64) -> bool {
        self.below(1000) < of_thousand
    }

    /// Returns a duration in `from..to` milliseconds.
    pub fn milliseconds(&self, from: u64, to: u64) -> Duration {
        Duration::from_millis(from + self.below(to.saturating_sub(from)))
    }

    /// Returns a UUID of 128 random bits.
    pub fn uuid(&self) -> Uuid {
        Uuid::from_u64_pair(self.roll(), self.roll())
    }
}
