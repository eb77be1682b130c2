//! Carries the caches of a short-lived fold over to the next one, such as from one statement of a transaction to the next.

use rotabase_engine::memory_scale::MemoryScale;
use rotabase_engine::schedule::RotationId;
use rustc_hash::FxHashMap;

use super::{AirplaneCache, AssignmentCache, Fold, LegOrderCache};
use crate::layout::rows::{Result, WriteRows};

/// The rows that earlier folds of uncommitted events have read. The caches are valid only as long as these folds are
/// the only change to the snapshot.
#[derive(Debug, Default)]
pub struct FoldCaches {
    airplanes: AirplaneCache,
    orders: LegOrderCache,
    assignments: AssignmentCache,
    lookups: FxHashMap<RotationId, usize>,
}

impl FoldCaches {
    /// Returns the approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        const ROTATION_BYTES: usize = 96;
        let rotations = self.airplanes.by_rotation.len() + self.lookups.len();
        self.orders.bytes() + self.assignments.bytes() + rotations * ROTATION_BYTES
    }
}

impl<R: WriteRows> Fold<R> {
    /// Scales the caches of a new fold.
    pub(crate) fn with_scale(mut self, scale: MemoryScale) -> Self {
        (self.orders.scale, self.assignments.scale) = (scale, scale);
        self
    }

    /// Empties the large caches of a settled fold.
    pub(crate) fn evict_caches(&mut self) {
        self.orders.clear();
        self.assignments.clear();
    }

    /// Creates a fold that continues from the state in `rows`, which `caches` must match.
    pub(crate) fn resume(rows: R, caches: FoldCaches) -> Self {
        let FoldCaches { airplanes, orders, assignments, lookups } = caches;
        Self { airplanes, orders, assignments, lookups, ..Self::new(rows) }
    }

    /// Settles the fold, and returns its rows and the caches that match them.
    pub(crate) fn suspend(mut self) -> Result<(R, FoldCaches)> {
        self.settle()?;
        let Self { rows, airplanes, orders, assignments, lookups, .. } = self;
        Ok((rows, FoldCaches { airplanes, orders, assignments, lookups }))
    }
}
