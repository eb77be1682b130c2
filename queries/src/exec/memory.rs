//! The memory and disk budgets of a statement. Sorts, hash tables and materialised rows reserve memory, and spill files
//! reserve disk space.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use rotabase_engine::db::DiskReserve;

use crate::error::{Result, SqlError, SqlState};

/// The memory limit and usage shared by all operators of a statement.
#[derive(Debug)]
pub(crate) struct Budget {
    used: AtomicUsize,
    max: usize,
}

impl Budget {
    /// Creates a budget of `max` bytes.
    pub(crate) fn new(max: usize) -> Arc<Self> {
        Arc::new(Self { used: AtomicUsize::new(0), max })
    }
}

/// The size limit and usage shared by all temporary files of a statement.
#[derive(Debug)]
pub(crate) struct DiskBudget {
    used: AtomicU64,
    max: u64,
    /// The free-space reserve of the database's disk.
    reserve: Option<Arc<DiskReserve>>,
}

impl DiskBudget {
    /// Creates a budget of `max` bytes. Writes also fail once the disk's free space is down to `reserve`.
    pub(crate) fn new(max: u64, reserve: Option<Arc<DiskReserve>>) -> Arc<Self> {
        Arc::new(Self { used: AtomicU64::new(0), max, reserve })
    }
}

/// The part of a [`DiskBudget`] that one temporary file or the runs of one sort use, released on drop.
#[derive(Debug)]
pub(crate) struct DiskShare {
    budget: Arc<DiskBudget>,
    bytes: u64,
}

impl DiskShare {
    /// Creates an empty share.
    pub(crate) fn new(budget: &Arc<DiskBudget>) -> Self {
        Self { budget: Arc::clone(budget), bytes: 0 }
    }

    /// Grows the share by `bytes`. Fails with 53400 if that exceeds the budget, or with 53100 if the disk's free space
    /// is down to the reserve.
    pub(crate) fn grow(&mut self, bytes: usize) -> Result<()> {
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
    /// Creates an empty reservation.
    pub(crate) fn new(budget: &Arc<Budget>) -> Self {
        Self { budget: Arc::clone(budget), bytes: 0 }
    }

    /// Returns a new, empty reservation against the same budget.
    pub(crate) fn sibling(&self) -> Self {
        Self::new(&self.budget)
    }

    /// The size of the whole budget, in bytes.
    pub(crate) fn budget_bytes(&self) -> usize {
        self.budget.max
    }

    /// Reserves `bytes` more, or fails with 53200.
    pub(crate) fn grow(&mut self, bytes: usize) -> Result<()> {
        if self.try_grow(bytes) {
            return Ok(());
        }
        let max = self.budget.max;
        Err(SqlError::new(SqlState::OUT_OF_MEMORY, "out of memory").with_detail(format!(
            "The statement needs more than the {max} bytes that one statement may hold for sorting, hashing and materialised rows."
        )))
    }

    /// Reserves `bytes` more if the budget allows it, and returns whether it did.
    pub(crate) fn try_grow(&mut self, bytes: usize) -> bool {
        let before = self.budget.used.fetch_add(bytes, Ordering::Relaxed);
        if before.saturating_add(bytes) > self.budget.max {
            self.budget.used.fetch_sub(bytes, Ordering::Relaxed);
            return false;
        }
        self.bytes += bytes;
        true
    }

    /// Like [`Reservation::try_grow`], but limits this reservation to half of the memory that other reservations leave
    /// free. Operators that can spill use it to leave memory for the operators that consume their rows.
    pub(crate) fn try_grow_spillable(&mut self, bytes: usize) -> bool {
        let others = self.budget.used.load(Ordering::Relaxed).saturating_sub(self.bytes);
        let left = self.budget.max.saturating_sub(others);
        self.bytes.saturating_add(bytes) <= left / 2 && self.try_grow(bytes)
    }

    /// Reserves `bytes` even if that exceeds the budget. An operator needs at least one row to make progress.
    pub(crate) fn take(&mut self, bytes: usize) {
        self.budget.used.fetch_add(bytes, Ordering::Relaxed);
        self.bytes += bytes;
    }

    /// Releases all reserved memory.
    pub(crate) fn clear(&mut self) {
        self.budget.used.fetch_sub(self.bytes, Ordering::Relaxed);
        self.bytes = 0;
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.clear();
    }
}
