//! Cancellation and the memory limit of the verdict functions.

use std::sync::Arc;

use rotabase_values::context::Cancel;
use rotabase_values::error::Result;

use crate::resources::memory::Reservation;

/// The smallest and the largest batch, in items.
const BATCH_ITEMS: (usize, usize) = (64, 1 << 16);

/// The cancel flag and the memory budget of the calling statement.
#[derive(Clone, Debug)]
pub struct Limits {
    cancel: Cancel,
    /// An empty reservation, used to create further reservations on the same budget.
    memory: Arc<Reservation>,
}

impl Limits {
    /// Creates limits that use the budget of `memory`.
    pub fn new(cancel: &Cancel, memory: Reservation) -> Self {
        Self { cancel: cancel.clone(), memory: Arc::new(memory) }
    }

    /// Fails with 57014 once the statement is cancelled or has timed out.
    pub fn check(&self) -> Result<()> {
        self.cancel.check()
    }

    /// Returns the cancel flag.
    pub fn cancel(&self) -> &Cancel {
        &self.cancel
    }

    /// Returns a new, empty reservation on the statement's memory budget.
    pub fn reservation(&self) -> Reservation {
        self.memory.sibling()
    }

    /// Returns the number of items per batch: the memory limit divided by `item_bytes`, clamped to [`BATCH_ITEMS`].
    pub(crate) fn batch_size(&self, item_bytes: usize) -> usize {
        (self.memory.budget_bytes() / item_bytes).clamp(BATCH_ITEMS.0, BATCH_ITEMS.1)
    }
}

/// The estimated size of one entry of a `BTreeMap<K, V>`, whose nodes are about two thirds full.
pub(super) const fn map_entry_bytes<K, V>() -> usize {
    (size_of::<K>() + size_of::<V>()) * 3 / 2 + 8
}

/// Reserves memory for the peak length of a collection that grows and shrinks.
#[derive(Debug)]
pub(super) struct PeakReservation {
    memory: Reservation,
    item_bytes: usize,
    peak: usize,
}

impl PeakReservation {
    pub(super) fn new(limits: &Limits, item_bytes: usize) -> Self {
        Self { memory: limits.reservation(), item_bytes, peak: 0 }
    }

    /// Extends the reservation to `items`, or fails with 53200.
    pub(super) fn cover(&mut self, items: usize) -> Result<()> {
        if items > self.peak {
            self.memory.grow((items - self.peak) * self.item_bytes)?;
            self.peak = items;
        }
        Ok(())
    }
}
