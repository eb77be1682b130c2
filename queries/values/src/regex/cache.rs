//! The recently compiled patterns of all threads.
//!
//! Each thread compiles its own patterns, so that searches share no lock or counter. One store owns them all, and the
//! threads have only weak references. A busy thread can therefore evict the patterns of an idle one.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::hash::BuildHasher as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use rustc_hash::FxBuildHasher;

use super::{Options, Pattern};

/// The maximum number of patterns per thread.
pub(super) const PATTERNS_MAX: usize = 64;

/// The maximum estimated memory of the patterns of all threads, in bytes.
const BYTES_MAX: usize = 64 << 20;

static STORE: Mutex<Store> = Mutex::new(Store::new(BYTES_MAX));

thread_local! {
    /// The thread's patterns. The newest is last.
    static ENTRIES: RefCell<Vec<Entry>> = const { RefCell::new(Vec::new()) };
}

/// A thread's reference to a pattern. Dropping it removes the pattern from the store.
struct Entry {
    /// The hash of the pattern's text.
    hash: u64,
    key: u64,
    pattern: Weak<Pattern>,
}

impl Drop for Entry {
    fn drop(&mut self) {
        let removed = store().remove(self.key);
        drop(removed);
    }
}

/// The owner of the cached patterns. Its methods return evicted ones, so that they are freed outside the lock.
pub(super) struct Store {
    /// The patterns and their counted bytes. The oldest has the least key.
    patterns: BTreeMap<u64, (Arc<Pattern>, usize)>,
    next_key: u64,
    bytes: usize,
    bytes_max: usize,
}

impl Store {
    pub(super) const fn new(bytes_max: usize) -> Self {
        Self { patterns: BTreeMap::new(), next_key: 0, bytes: 0, bytes_max }
    }

    /// Adds a pattern unless it alone exceeds the limit. Returns its key, and the patterns that it evicts.
    pub(super) fn insert(&mut self, pattern: &Arc<Pattern>) -> (u64, Vec<Arc<Pattern>>) {
        let (key, bytes) = (self.next_key, pattern.bytes());
        self.next_key += 1;
        if bytes <= self.bytes_max {
            self.patterns.insert(key, (Arc::clone(pattern), bytes));
            self.bytes += bytes;
        }

        let mut evicted = Vec::new();
        while self.bytes > self.bytes_max
            && let Some((_, (oldest, bytes))) = self.patterns.pop_first()
        {
            self.bytes -= bytes;
            evicted.push(oldest);
        }
        (key, evicted)
    }

    fn remove(&mut self, key: u64) -> Option<Arc<Pattern>> {
        let (pattern, bytes) = self.patterns.remove(&key)?;
        self.bytes -= bytes;
        Some(pattern)
    }
}

fn store() -> MutexGuard<'static, Store> {
    STORE.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn get(text: &str, options: Options) -> Option<Arc<Pattern>> {
    let hash = FxBuildHasher.hash_one(text);
    ENTRIES.with_borrow(|entries| {
        let similar = entries.iter().rev().filter(|entry| entry.hash == hash);
        let mut patterns = similar.filter_map(|entry| entry.pattern.upgrade());
        patterns.find(|pattern| pattern.text == text && pattern.options == options)
    })
}

/// Adds a pattern as the newest, or counts it again after it has grown.
pub(super) fn insert(pattern: &Arc<Pattern>) {
    ENTRIES.with_borrow_mut(|entries| {
        let (hash, weak) = (FxBuildHasher.hash_one(&*pattern.text), Arc::downgrade(pattern));
        entries.retain(|entry| entry.pattern.strong_count() > 0 && !entry.pattern.ptr_eq(&weak));
        if entries.len() == PATTERNS_MAX {
            entries.remove(0);
        }

        let (key, _evicted) = store().insert(pattern);
        entries.push(Entry { hash, key, pattern: weak });
    });
}
