//! A cache of the assignments of airplanes with many rotations. Without it, each change to one rotation would read all
//! of them from the store. It always matches the rows, so eviction only costs time.

use rotabase_engine::schedule::{Registration, RotationId};
use rustc_hash::FxHashMap;

use super::super::assignment::AssignedRotation;

/// The minimum number of rotations of a cached airplane. Fewer are cheap to read.
const ROTATIONS_MIN: usize = if cfg!(test) { 2 } else { 32 };

/// The maximum total number of cached assignments: about 16 MB.
const CACHED_ASSIGNMENTS_MAX: usize = 1 << 17;

/// The assignments of cached airplanes.
#[derive(Debug, Default)]
pub(super) struct AssignmentCache {
    by_airplane: FxHashMap<Registration, CachedAirplane>,
    /// The total length of the `flown` lists.
    assignments: usize,
}

#[derive(Debug)]
struct CachedAirplane {
    flown: Vec<AssignedRotation>,
    /// The rows that have changed since `flown` was cached, with `None` for deleted ones. Each settle empties it.
    changed: FxHashMap<RotationId, Option<AssignedRotation>>,
}

impl AssignmentCache {
    /// Records that an assignment was written, or deleted if `row` is `None`.
    pub(super) fn update(
        &mut self,
        registration: Registration,
        rotation: RotationId,
        row: Option<AssignedRotation>,
    ) {
        if let Some(airplane) = self.by_airplane.get_mut(&registration) {
            airplane.changed.insert(rotation, row);
        }
    }

    /// Evicts an airplane, and returns its current assignments if it was cached. The unchanged ones keep their order.
    pub(super) fn take(&mut self, registration: Registration) -> Option<Vec<AssignedRotation>> {
        let CachedAirplane { mut flown, changed } = self.by_airplane.remove(&registration)?;
        self.assignments -= flown.len();
        flown.retain(|it| !changed.contains_key(&it.rotation));
        flown.extend(changed.into_values().flatten());
        Some(flown)
    }

    /// Caches all assignments of an airplane that is not cached, if their number is within the limits. A full cache is
    /// cleared first.
    pub(super) fn remember(&mut self, registration: Registration, flown: &[AssignedRotation]) {
        if !(ROTATIONS_MIN..=CACHED_ASSIGNMENTS_MAX).contains(&flown.len()) {
            return;
        }
        if self.assignments + flown.len() > CACHED_ASSIGNMENTS_MAX {
            *self = Self::default();
        }
        self.assignments += flown.len();
        let airplane = CachedAirplane { flown: flown.to_vec(), changed: FxHashMap::default() };
        self.by_airplane.insert(registration, airplane);
    }
}
