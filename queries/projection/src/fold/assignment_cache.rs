//! An airplane's rotations in departure order with the violations between them, and a cache of these for airplanes with
//! many rotations. A change to one rotation then rechecks only the rotations next to it. The cache always matches the
//! rows, so eviction only costs time.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use rotabase_engine::memory_scale::MemoryScale;
use rotabase_engine::schedule::{Registration, RotationId, UtcTime};
use rotabase_engine::threshold::Threshold;
use rustc_hash::FxHashMap;

use crate::layout::key::{Key, table};
use crate::layout::rows::{Range, Result};
use crate::rules::assignment::{AssignedRotation, OVERLAPS_REPORTED_MAX, StepCheck, ViolationRows};
use crate::violations::Kind;

/// The minimum number of rotations of a cached airplane. Fewer are cheap to read.
const ROTATIONS_MIN: Threshold = Threshold::new(if cfg!(test) { 2 } else { 32 }, 1);

/// The approximate memory use of one assignment or violation, in bytes.
const ROW_BYTES: usize = 320;

/// The maximum total number of cached assignments and violations: 40 MB.
const CACHED_ROWS_MAX: Threshold = Threshold::new(1 << 17, 2);

/// The sort key of a rotation with legs: its first departure and its id.
type Position = (UtcTime, RotationId);

/// The cached airplanes.
#[derive(Debug, Default)]
pub(super) struct AssignmentCache {
    by_airplane: FxHashMap<Registration, AirplaneSteps>,
    /// The total of [`AirplaneSteps::rows`].
    rows: usize,
    pub(super) scale: MemoryScale,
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

    /// Evicts an airplane, and returns it if it was cached.
    pub(super) fn take(&mut self, registration: Registration) -> Option<AirplaneSteps> {
        let airplane = self.by_airplane.remove(&registration)?;
        self.rows -= airplane.rows();
        Some(airplane)
    }

    /// Caches an airplane that is not cached, if its size is within the limits. A full cache is cleared first.
    pub(super) fn remember(&mut self, registration: Registration, airplane: AirplaneSteps) {
        let rows_max = self.scale.of(CACHED_ROWS_MAX.get());
        if airplane.rotations.len() < ROTATIONS_MIN.get() || airplane.rows() > rows_max {
            return;
        }
        if self.rows + airplane.rows() > rows_max {
            self.clear();
        }
        self.rows += airplane.rows();
        self.by_airplane.insert(registration, airplane);
    }

    /// Empties the cache.
    pub(super) fn clear(&mut self) {
        *self = Self { scale: self.scale, ..Self::default() };
    }

    /// Returns the approximate memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.rows * ROW_BYTES
    }
}

/// A changed violation row.
#[derive(Debug)]
pub(super) enum ViolationChange {
    Added(Key, Key),
    Updated(Key, Key),
    Removed(Key),
}

/// The rotations of one airplane that have legs, and the stored violations between them.
#[derive(Debug, Default)]
pub(super) struct AirplaneSteps {
    rotations: BTreeMap<Position, AssignedRotation>,
    /// The first departure of each entry of `rotations`.
    departures: FxHashMap<RotationId, UtcTime>,
    /// The stored violation rows. A value is empty if it has not been read.
    violations: BTreeMap<Key, Key>,
    /// The assignments that have changed since the last check, with `None` for deleted ones.
    changed: BTreeMap<RotationId, Option<AssignedRotation>>,
}

impl AirplaneSteps {
    /// Creates the state from the stored assignments and the keys of the stored violations.
    pub(super) fn new(assignments: Vec<AssignedRotation>, violations: Vec<Key>) -> Self {
        let violations = violations.into_iter().map(|key| (key, Key::default())).collect();
        let mut steps = Self { violations, ..Self::default() };
        for assignment in assignments {
            steps.insert(assignment);
        }
        steps
    }

    /// Returns the keys of the violations in ascending order.
    pub(super) fn violation_keys(&self) -> impl Iterator<Item = &Key> {
        self.violations.keys()
    }

    /// Applies the changed assignments, and returns the resulting changes to the violations. With `checks_all`, rechecks
    /// the unaffected rotations too.
    pub(super) fn check(
        &mut self,
        check: &mut StepCheck<'_>,
        checks_all: bool,
    ) -> Result<Vec<ViolationChange>> {
        let affected = self.apply_changes();
        if !checks_all {
            let positions = affected.iter().filter_map(|id| self.position_of(*id));
            let found = self.violations_of(positions, check)?;
            // At the limit, the reported overlaps of a rotation depend on all earlier rotations.
            let new = found.iter().filter(|(key, _)| key[0] == table::AIRPLANE).count();
            if self.keys_under(Key::table(table::AIRPLANE)).count() + new
                < OVERLAPS_REPORTED_MAX.get()
            {
                let prefixes = |id: RotationId| {
                    Kind::by_rotation().map(move |it| Key::table(it.table).uuid(id.0))
                };
                let before =
                    affected.into_iter().flat_map(prefixes).flat_map(|it| self.keys_under(it));
                let before = before.cloned().collect();
                return Ok(self.replace(before, found));
            }
        }
        let found = self.violations_of(self.rotations.keys().copied(), check)?;
        let before = self.violations.keys().cloned().collect();
        Ok(self.replace(before, found))
    }

    fn rows(&self) -> usize {
        self.rotations.len() + self.violations.len()
    }

    fn insert(&mut self, assignment: AssignedRotation) -> Option<Position> {
        let position = (assignment.ends?.first.departure, assignment.rotation);
        self.departures.insert(assignment.rotation, position.0);
        self.rotations.insert(position, assignment);
        Some(position)
    }

    fn position_of(&self, rotation: RotationId) -> Option<Position> {
        Some((*self.departures.get(&rotation)?, rotation))
    }

    fn keys_under(&self, prefix: Key) -> impl Iterator<Item = &Key> {
        self.violations.range::<[u8], _>(Range::prefix(prefix).bounds()).map(|(key, _)| key)
    }

    /// Applies the changed assignments, and returns the rotations whose violations they can affect: the changed ones,
    /// their predecessors, and those that are still in progress when one of them departs.
    fn apply_changes(&mut self) -> BTreeSet<RotationId> {
        let mut affected = BTreeSet::new();
        let mut positions = BTreeSet::new();
        for (rotation, row) in std::mem::take(&mut self.changed) {
            affected.insert(rotation);
            if let Some(departure) = self.departures.remove(&rotation) {
                self.rotations.remove(&(departure, rotation));
                positions.insert((departure, rotation));
            }
            positions.extend(row.and_then(|row| self.insert(row)));
        }
        let predecessors = positions.iter().filter_map(|it| self.rotations.range(..it).next_back());
        affected.extend(predecessors.map(|(_, it)| it.rotation));
        // A rotation that overlaps a later one also overlaps its successor, so it already has an airplane violation.
        let keys = self.keys_under(Key::table(table::AIRPLANE));
        let overlapping = keys.filter_map(|key| uuid::Uuid::from_slice(key.get(1..17)?).ok());
        for position in overlapping.filter_map(|id| self.position_of(RotationId(id))) {
            let next = positions.range((Excluded(position), Unbounded)).next();
            let ends = self.rotations[&position].ends;
            if next.zip(ends).is_some_and(|(next, ends)| next.0 < ends.last.arrival) {
                affected.insert(position.1);
            }
        }
        affected
    }

    /// Returns the violations of the rotations at `positions` with their successors.
    fn violations_of(
        &self,
        positions: impl Iterator<Item = Position>,
        check: &mut StepCheck<'_>,
    ) -> Result<ViolationRows> {
        let mut rows = ViolationRows::new();
        let mut overlaps_max = OVERLAPS_REPORTED_MAX.get();
        for position in positions {
            let mut onward = self.rotations.range(position..).map(|(_, it)| it);
            if let Some(rotation) = onward.next() {
                check.rotation(rotation, onward, &mut overlaps_max, &mut rows)?;
            }
        }
        Ok(rows)
    }

    /// Replaces the violations at the keys `before` with `found`.
    fn replace(&mut self, mut before: BTreeSet<Key>, found: ViolationRows) -> Vec<ViolationChange> {
        let mut changes = Vec::new();
        for (key, value) in found {
            before.remove(&key);
            match self.violations.insert(key.clone(), value.clone()) {
                None => changes.push(ViolationChange::Added(key, value)),
                Some(stored) if stored != value => {
                    changes.push(ViolationChange::Updated(key, value));
                }
                Some(_) => {}
            }
        }
        for key in before {
            self.violations.remove(&key);
            changes.push(ViolationChange::Removed(key));
        }
        changes
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rotabase_model::{leg_of, minimum, registration, rotation};

    use super::*;
    use crate::layout::row::RotationLeg;
    use crate::rules::assignment::{Ends, check_rotations};

    /// Returns a rotation of one leg that departs from the airport `from`.
    fn assigned(number: u8, (from, departure, minutes): (u8, u8, u8)) -> AssignedRotation {
        let leg = leg_of(number, 0, 0, from, 1, departure, minutes);
        let leg = RotationLeg::of(rotation(number), &leg);
        AssignedRotation {
            registration: registration(0),
            rotation: rotation(number),
            ends: Some(Ends { first: leg, last: leg }),
            is_taken: minutes == 7,
        }
    }

    /// Checks `steps`, applies the changes to `stored`, and returns the number of steps between rotations that it checked.
    fn check(steps: &mut AirplaneSteps, stored: &mut BTreeMap<Key, Key>) -> usize {
        let mut checked = 0;
        let airport = &mut |_: &RotationLeg| {
            checked += 1;
            Ok(None.into())
        };
        let mut check = StepCheck { registration: registration(0), minimum: minimum(1), airport };
        for change in steps.check(&mut check, false).unwrap() {
            match change {
                ViolationChange::Added(key, value) => assert!(stored.insert(key, value).is_none()),
                ViolationChange::Updated(key, value) => {
                    assert!(stored.insert(key, value).is_some());
                }
                ViolationChange::Removed(key) => assert!(stored.remove(&key).is_some()),
            }
        }
        checked
    }

    fn assert_complete(all: &BTreeMap<u8, AssignedRotation>, stored: &BTreeMap<Key, Key>) {
        let all = all.values().copied().collect();
        let expected = check_rotations(registration(0), minimum(1), all, &mut |_| Ok(None.into()));
        assert_eq!(*stored, expected.unwrap().into_iter().collect());
    }

    #[test]
    fn a_new_rotation_is_checked_only_against_its_neighbours() {
        let (mut steps, mut stored) = (AirplaneSteps::default(), BTreeMap::new());
        for number in (0..200).step_by(2).chain([101]) {
            steps.changed.insert(rotation(number), Some(assigned(number, (0, number, 3))));
            assert!(check(&mut steps, &mut stored) <= 2);
        }
        assert_eq!(stored.keys().filter(|key| key[0] == table::CONTINUITY).count(), 100);
    }

    #[test]
    fn overlaps_beyond_the_limit_match_a_complete_check() {
        let (mut steps, mut stored) = (AirplaneSteps::default(), BTreeMap::new());
        let mut all = BTreeMap::new();
        let mut change = |numbers: std::ops::Range<u8>, is_assigned: bool| {
            for number in numbers {
                let row = is_assigned.then(|| assigned(number, (0, 0, 60)));
                all.remove(&number);
                all.extend(row.map(|row| (number, row)));
                steps.changed.insert(rotation(number), row);
            }
            check(&mut steps, &mut stored);
            assert_complete(&all, &stored);
            stored.len()
        };
        assert!(change(1..142, true) < OVERLAPS_REPORTED_MAX.get());
        assert_eq!(change(0..1, true), OVERLAPS_REPORTED_MAX.get());
        assert!(change(0..1, false) < OVERLAPS_REPORTED_MAX.get());
    }

    proptest! {
        #[test]
        fn local_checks_match_a_complete_check(
            batches in prop::collection::vec(
                prop::collection::vec((0u8..12, prop::option::weighted(0.8, (0u8..2, 0u8..40, 1u8..40))), 1..4),
                1..30,
            ),
        ) {
            let (mut steps, mut stored) = (AirplaneSteps::default(), BTreeMap::new());
            let mut all = BTreeMap::new();
            for batch in batches {
                for (number, leg) in batch {
                    let row = leg.map(|leg| assigned(number, leg));
                    all.remove(&number);
                    all.extend(row.map(|row| (number, row)));
                    steps.changed.insert(rotation(number), row);
                }
                check(&mut steps, &mut stored);
                assert_complete(&all, &stored);
            }
        }
    }
}
