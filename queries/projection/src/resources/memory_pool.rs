//! The memory that all statements, cursors and transactions of a node share.

use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use rotabase_values::context::MemoryShare;
use rotabase_values::error::{Result, SqlError, error};

/// The allocator is purged whenever the use has risen by one part in this many of the pool.
const PURGING_RISE_DIVISOR: usize = 4;

/// Only a share of at least one part in this many of the pool waits for a purge, so short statements never do.
const PURGING_SHARE_DIVISOR: usize = 32;

/// The function that [`set_allocator_purge`] registered. Like the allocator, it belongs to the process.
static ALLOCATOR_PURGE: OnceLock<fn()> = OnceLock::new();

/// Registers a function that returns the allocator's freed memory to the system. Only the first call has an effect.
///
/// An allocator keeps freed memory resident for a while, and cannot reuse scattered small blocks for a large value. A
/// pool therefore calls `purge` while it lends much memory.
pub fn set_allocator_purge(purge: fn()) {
    ALLOCATOR_PURGE.get_or_init(|| purge);
}

/// A cache that holds shares of a [`MemoryPool`] only while no statement needs the memory.
pub trait Evictable: Send + Sync {
    /// Returns the shares that are not in use.
    fn evict(&self);
}

/// The limit and the current use of a node's memory for statements, in bytes.
#[derive(Debug)]
pub struct MemoryPool {
    used: AtomicUsize,
    max: usize,
    /// The part of `used` that temporary tables and views hold.
    temporary: AtomicUsize,
    /// The use beyond which operators spill.
    spilling_from: AtomicUsize,
    /// The lowest use since the last purge of the allocator.
    lowest: AtomicUsize,
    /// Evicting is safe at any point, so the cache need not restrict the auto traits of the pool.
    cache: AssertUnwindSafe<OnceLock<Weak<dyn Evictable>>>,
}

impl MemoryPool {
    /// Creates a pool of `max` bytes.
    pub fn new(max: usize) -> Arc<Self> {
        let (used, cache) = Default::default();
        Arc::new(Self {
            used,
            max,
            temporary: AtomicUsize::new(0),
            spilling_from: (max - max / 4).into(),
            lowest: AtomicUsize::new(0),
            cache,
        })
    }

    /// Registers the cache that is evicted before a request fails. Only the first call has an effect.
    pub fn set_cache(&self, cache: Weak<dyn Evictable>) {
        self.cache.get_or_init(|| cache);
    }

    /// Evicts the cache. Returns whether there is one.
    pub fn evict_cache(&self) -> bool {
        self.cache.get().and_then(Weak::upgrade).inspect(|cache| cache.evict()).is_some()
    }

    /// Creates a pool that is never exhausted.
    pub fn unlimited() -> Arc<Self> {
        Self::new(usize::MAX)
    }

    /// Returns the number of bytes in use.
    pub fn used_bytes(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    /// Returns the size of the pool in bytes.
    pub(crate) fn max_bytes(&self) -> usize {
        self.max
    }

    /// Returns the use beyond which operators spill.
    pub(crate) fn spilling_from(&self) -> usize {
        self.spilling_from.load(Ordering::Relaxed)
    }

    /// Lets the operators that can spill take at most `bytes` more. They always leave a quarter of the pool to others.
    pub fn spill_after(&self, bytes: usize) {
        let from = self.used_bytes().saturating_add(bytes).min(self.max - self.max / 4);
        self.spilling_from.store(from, Ordering::Relaxed);
    }

    /// Records that a share has grown by `growth` to `bytes`. Returns whether the allocator must be purged.
    ///
    /// The pool cannot know how much freed memory is resident, because caches and uncounted allocations also free some.
    /// Each large rise of the use therefore needs a purge.
    fn record_growth(&self, growth: usize, bytes: usize) -> bool {
        let used = self.used_bytes();
        let before = used.saturating_sub(growth);
        let lowest = self.lowest.fetch_min(before, Ordering::Relaxed).min(before);

        let needs_purge = bytes >= self.max / PURGING_SHARE_DIVISOR
            && used - lowest >= self.max / PURGING_RISE_DIVISOR;
        if needs_purge {
            self.lowest.store(used, Ordering::Relaxed);
        }
        needs_purge
    }

    /// Returns error 53200 for a request that the pool cannot satisfy.
    #[cold]
    pub(crate) fn exhausted(&self) -> SqlError {
        error!(OUT_OF_MEMORY, "out of memory")
            .with_detail(format!(
                "The statements, cursors and transactions of this node can hold {} MB together.",
                self.max >> 20
            ))
            .with_hint("Close idle cursors and transactions, or raise memory_limit_bytes.")
    }
}

/// One holder's part of a [`MemoryPool`], which is returned on drop.
#[derive(Debug)]
pub struct PoolShare {
    pool: Arc<MemoryPool>,
    bytes: usize,
}

impl PoolShare {
    /// Creates an empty share.
    pub fn new(pool: &Arc<MemoryPool>) -> Self {
        Self { pool: Arc::clone(pool), bytes: 0 }
    }

    /// Returns the pool that the share belongs to.
    pub fn pool(&self) -> &Arc<MemoryPool> {
        &self.pool
    }

    /// Returns the size of the share in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Changes the size to `bytes`, or fails with 53200. Shrinking always succeeds.
    pub fn resize(&mut self, bytes: usize) -> Result<()> {
        if self.try_resize(bytes, self.pool.max) { Ok(()) } else { Err(self.pool.exhausted()) }
    }

    /// Adds `bytes`, or fails with 53200.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.resize(self.bytes.saturating_add(bytes))
    }

    /// Changes the size to `bytes`, unless that raises the use of the whole pool above `used_max`.
    pub(crate) fn try_resize(&mut self, bytes: usize, used_max: usize) -> bool {
        let own = self.bytes;
        let resized = |used: usize| {
            (used - own).checked_add(bytes).filter(|used| bytes < own || *used <= used_max)
        };
        let pool = &self.pool;
        let attempt =
            || pool.used.try_update(Ordering::Relaxed, Ordering::Relaxed, resized).is_ok();
        // Below the pool's own limit, the caller can spill instead.
        let is_resized =
            bytes == own || attempt() || (used_max == pool.max && pool.evict_cache() && attempt());
        if is_resized {
            self.bytes = bytes;
            if bytes > own
                && pool.record_growth(bytes - own, bytes)
                && let Some(purge) = ALLOCATOR_PURGE.get()
            {
                purge();
            }
        }
        is_resized
    }
}

impl MemoryShare for PoolShare {
    fn resize(&mut self, bytes: usize) -> Result<()> {
        Self::resize(self, bytes)
    }
}

impl Drop for PoolShare {
    fn drop(&mut self) {
        self.try_resize(0, 0);
    }
}

/// A share for a temporary table or view. Those outlive their statements, so together they leave a third of the pool free.
#[derive(Debug)]
pub struct TemporaryShare(PoolShare);

impl TemporaryShare {
    /// Takes `bytes` from the pool, or fails with 53200.
    pub fn take(pool: &Arc<MemoryPool>, bytes: usize) -> Result<Self> {
        const HINT: &str = "Temporary tables are kept in memory. Drop or truncate some, \
                            or raise memory_limit_bytes.";

        let mut share = PoolShare::new(pool);
        share.grow(bytes).map_err(|error| error.with_hint(HINT))?;

        let max = pool.max - pool.max / 3;
        let grown = |held: usize| held.checked_add(bytes).filter(|held| *held <= max);
        if pool.temporary.try_update(Ordering::Relaxed, Ordering::Relaxed, grown).is_err() {
            let detail =
                format!("The temporary tables of this node can hold {} MB together.", max >> 20);
            return Err(error!(OUT_OF_MEMORY, "out of memory").with_detail(detail).with_hint(HINT));
        }
        Ok(Self(share))
    }

    /// Returns the size of the share in bytes.
    pub fn bytes(&self) -> usize {
        self.0.bytes
    }
}

impl Drop for TemporaryShare {
    fn drop(&mut self) {
        self.0.pool.temporary.fetch_sub(self.0.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rotabase_values::error::SqlState;

    impl Evictable for parking_lot::Mutex<PoolShare> {
        fn evict(&self) {
            self.lock().resize(0).unwrap();
        }
    }

    #[test]
    fn the_cache_is_evicted_only_for_a_request_that_would_fail() {
        let pool = MemoryPool::new(100);
        let cache = Arc::new(parking_lot::Mutex::new(PoolShare::new(&pool)));
        cache.lock().grow(60).unwrap();
        pool.set_cache(Arc::<parking_lot::Mutex<_>>::downgrade(&cache));
        let mut statement = PoolShare::new(&pool);
        statement.grow(40).unwrap();
        assert!(!statement.try_resize(50, 75));
        assert_eq!(pool.used_bytes(), 100);
        statement.grow(1).unwrap();
        assert_eq!(pool.used_bytes(), 41);
    }

    #[test]
    fn the_allocator_is_purged_at_each_large_rise() {
        let pool = MemoryPool::new(1000);
        let needs_purge = |(from, to): (usize, usize)| {
            pool.used.store(to, Ordering::Relaxed);
            pool.record_growth(to - from, to)
        };
        let growing = [(0, 200), (200, 400), (400, 600), (600, 800)];
        assert_eq!(growing.map(needs_purge), [false, true, false, true]);
        let repeated = [(0, 200), (0, 200), (0, 200), (0, 300)];
        assert_eq!(repeated.map(needs_purge), [false, false, false, true]);
    }

    #[test]
    fn shares_are_limited_together_and_returned_on_drop() {
        let pool = MemoryPool::new(100);
        let (mut first, mut second) = (PoolShare::new(&pool), PoolShare::new(&pool));
        first.grow(70).unwrap();
        assert_eq!(second.grow(31).unwrap_err().state, SqlState::OUT_OF_MEMORY);
        assert!(!second.try_resize(10, 75) && second.try_resize(5, 75));
        assert!(first.try_resize(60, 0), "a share can always shrink");
        drop(first);
        assert_eq!(pool.used_bytes(), 5);
    }
}
