//! The memory and disk budgets of a statement. Sorts, hash tables and materialised rows reserve memory, and spill files
//! reserve disk space. The memory comes from the node's [`MemoryPool`].

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use parking_lot::Mutex;
use rotabase_engine::db::DiskReserve;
use rotabase_values::error::{Result, SqlError, SqlState, error};

use super::memory_pool::{MemoryPool, PoolShare};

/// The memory that a statement may use without the pool, so that small statements still run when it is exhausted.
pub const UNPOOLED_BYTES: usize = 64 << 10;

/// The unit in which a statement draws on the pool. Smaller steps would make all statements contend for it.
const DRAW_BYTES: usize = 256 << 10;

/// An operator that can spill obeys the pool's threshold for spilling once it has this much. With less, it would write
/// a file for every few rows.
pub const SPILLING_BYTES_MIN: usize = 4 << 20;

/// The memory limit and usage shared by all operators of a statement.
#[derive(Debug)]
pub struct Budget {
    used: AtomicUsize,
    max: usize,
    /// The use up to which `share` is large enough.
    covered: AtomicUsize,
    share: Mutex<PoolShare>,
    pool: Arc<MemoryPool>,
}

impl Budget {
    /// Creates a budget of `max` bytes, which it draws from `pool` as they are needed.
    pub fn new(max: usize, pool: &Arc<MemoryPool>) -> Arc<Self> {
        Arc::new(Self {
            used: AtomicUsize::new(0),
            max,
            covered: AtomicUsize::new(UNPOOLED_BYTES),
            share: Mutex::new(PoolShare::new(pool)),
            pool: Arc::clone(pool),
        })
    }

    /// Adds `bytes`, unless the statement would use more than `max` or the pool more than `pool_max`.
    fn try_add(&self, bytes: usize, max: usize, pool_max: usize) -> bool {
        let used = self.used.fetch_add(bytes, Ordering::Relaxed).saturating_add(bytes);
        let fits =
            used <= max && (used <= self.covered.load(Ordering::Relaxed) || self.cover(pool_max));
        if !fits {
            self.used.fetch_sub(bytes, Ordering::Relaxed);
        }
        fits
    }

    fn release(&self, bytes: usize) {
        let used = self.used.fetch_sub(bytes, Ordering::Relaxed) - bytes;
        if self.covered.load(Ordering::Relaxed) > used + 2 * DRAW_BYTES {
            self.cover(self.pool.max_bytes());
        }
    }

    /// Adjusts the share of the pool to the current use. Returns whether the pool had enough memory.
    fn cover(&self, pool_max: usize) -> bool {
        let mut share = self.share.lock();
        let pooled = self.used.load(Ordering::Relaxed).saturating_sub(UNPOOLED_BYTES);
        let is_covered = share.try_resize(pooled.next_multiple_of(DRAW_BYTES), pool_max);
        self.covered.store(share.bytes() + UNPOOLED_BYTES, Ordering::Relaxed);
        is_covered
    }
}

/// The size limit and usage shared by all temporary files of a statement.
#[derive(Debug)]
pub struct DiskBudget {
    used: AtomicU64,
    max: u64,
    /// The free-space reserve of the database's disk.
    reserve: Option<Arc<DiskReserve>>,
}

impl DiskBudget {
    /// Creates a budget of `max` bytes. Writes also fail once the disk's free space is down to `reserve`.
    pub fn new(max: u64, reserve: Option<Arc<DiskReserve>>) -> Arc<Self> {
        Arc::new(Self { used: AtomicU64::new(0), max, reserve })
    }
}

/// The part of a [`DiskBudget`] that one temporary file or the runs of one sort use, released on drop.
#[derive(Debug)]
pub struct DiskShare {
    budget: Arc<DiskBudget>,
    bytes: u64,
}

impl DiskShare {
    /// Creates an empty share.
    pub fn new(budget: &Arc<DiskBudget>) -> Self {
        Self { budget: Arc::clone(budget), bytes: 0 }
    }

    /// Grows the share by `bytes`. Fails with 53400 if that exceeds the budget, or with 53100 if the disk's free space
    /// is down to the reserve.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        if self.budget.reserve.as_ref().is_some_and(|reserve| reserve.is_full()) {
            return Err(SqlError::disk_full("could not write a temporary file: the disk is full"));
        }
        let before = self.budget.used.fetch_add(bytes, Ordering::Relaxed);
        self.bytes += bytes;
        if before.saturating_add(bytes) <= self.budget.max {
            return Ok(());
        }
        let limit = self.budget.max / 1024;
        let message = format!("temporary file size exceeds temp_file_limit ({limit}kB)");
        Err(SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, message))
    }
}

impl Drop for DiskShare {
    fn drop(&mut self) {
        self.budget.used.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// Memory reserved from a budget, released on drop.
#[derive(Debug)]
pub struct Reservation {
    budget: Arc<Budget>,
    bytes: usize,
}

impl Reservation {
    /// Returns an empty share of the node's pool, for memory that does not count toward the statement's budget.
    pub(crate) fn pool_share(&self) -> PoolShare {
        PoolShare::new(&self.budget.pool)
    }

    /// Creates an empty reservation.
    pub fn new(budget: &Arc<Budget>) -> Self {
        Self { budget: Arc::clone(budget), bytes: 0 }
    }

    /// Returns a new, empty reservation against the same budget.
    #[must_use]
    #[inline]
    pub fn sibling(&self) -> Self {
        Self::new(&self.budget)
    }

    /// The size of the whole budget, in bytes.
    #[inline]
    pub fn budget_bytes(&self) -> usize {
        self.budget.max
    }

    /// Reserves `bytes` more, or fails with 53200.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        if self.try_grow(bytes) {
            return Ok(());
        }
        let max = self.budget.max;
        if self.budget.used.load(Ordering::Relaxed).saturating_add(bytes) <= max {
            return Err(self.budget.pool.exhausted());
        }
        Err(error!(OUT_OF_MEMORY, "out of memory").with_detail(format!(
            "The statement needs more than the {max} bytes that one statement may hold for \
             sorting, hashing and materialised rows."
        )))
    }

    /// Reserves `bytes` more if the budget allows it, and returns whether it did.
    #[inline]
    pub fn try_grow(&mut self, bytes: usize) -> bool {
        self.try_add(bytes, self.budget.max, self.budget.pool.max_bytes())
    }

    fn try_add(&mut self, bytes: usize, max: usize, pool_max: usize) -> bool {
        let fits = self.budget.try_add(bytes, max, pool_max);
        self.bytes += if fits { bytes } else { 0 };
        fits
    }

    /// Like [`Reservation::try_grow`], but limits this reservation to half of the memory that other reservations leave
    /// free. Operators that can spill use it to leave memory for the operators that consume their rows.
    #[inline]
    pub fn try_grow_spillable(&mut self, bytes: usize) -> bool {
        let others = self.budget.used.load(Ordering::Relaxed).saturating_sub(self.bytes);
        let left = self.budget.max.saturating_sub(others);
        let own = self.bytes.saturating_add(bytes);
        let pool = &self.budget.pool;
        let pool_max =
            if own <= SPILLING_BYTES_MIN { pool.max_bytes() } else { pool.spilling_from() };
        own <= left / 2 && self.try_add(bytes, self.budget.max, pool_max)
    }

    /// Reserves `bytes` even if that exceeds the statement's budget, because an operator needs at least one row to make
    /// progress. Fails with 53200 if the node's pool is exhausted.
    #[inline]
    pub fn take(&mut self, bytes: usize) -> Result<()> {
        let fits = self.try_add(bytes, usize::MAX, self.budget.pool.max_bytes());
        if fits { Ok(()) } else { Err(self.budget.pool.exhausted()) }
    }

    /// Releases all reserved memory.
    #[inline]
    pub fn clear(&mut self) {
        self.budget.release(self.bytes);
        self.bytes = 0;
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.clear();
    }
}
