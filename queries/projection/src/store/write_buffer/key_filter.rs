//! A Bloom filter over the keys in the write buffer, so that the lookup of an unchanged row searches no run.

use std::hash::BuildHasher as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rustc_hash::FxBuildHasher;

/// The number of 64-bit words. It gives about 2% false positives with the 400,000 keys of a full buffer.
const WORDS: usize = 1 << 16;

/// A Bloom filter that sets three bits of one word per key. Clones share the bits, so the keys of a later batch appear
/// as false positives in earlier views.
#[derive(Clone)]
pub(super) struct KeyFilter(Arc<[AtomicU64]>);

impl std::fmt::Debug for KeyFilter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeyFilter").finish_non_exhaustive()
    }
}

impl KeyFilter {
    /// Creates an empty filter.
    pub(super) fn new() -> Self {
        Self((0..WORDS).map(|_| AtomicU64::new(0)).collect())
    }

    /// Adds a key. The lock that publishes a view orders this before the view's reads.
    pub(super) fn insert(&self, key: &[u8]) {
        let (word, bits) = self.locate(key);
        word.fetch_or(bits, Ordering::Relaxed);
    }

    /// Returns false only if the key was never added.
    pub(super) fn may_contain(&self, key: &[u8]) -> bool {
        let (word, bits) = self.locate(key);
        word.load(Ordering::Relaxed) & bits == bits
    }

    fn locate(&self, key: &[u8]) -> (&AtomicU64, u64) {
        let [low, high, first, second, third, ..] = FxBuildHasher.hash_one(key).to_le_bytes();
        let word = &self.0[usize::from(u16::from_le_bytes([low, high])) % WORDS];
        (word, (1 << (first % 64)) | (1 << (second % 64)) | (1 << (third % 64)))
    }
}
