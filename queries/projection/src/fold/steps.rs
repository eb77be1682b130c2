//! Maintains the rows derived from an airplane's rotations: the first and last leg of each, and the violations between
//! them. A *step* is the connection from one rotation to the next.
//!
//! A change only marks an airplane as *due*. [`Fold::settle`] then recomputes each due airplane once. The result
//! therefore does not depend on the order of the changes, and a change in the middle of a rotation costs nothing here.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{Registration, RotationId};
use rustc_hash::FxHashMap;

use super::Fold;
use super::assignment_cache::{AirplaneSteps, ViolationChange};
use crate::layout::count::Count;
use crate::layout::key::Key;
use crate::layout::row::{RotationLeg, corrupted};
use crate::layout::rows::{Direction, Range, Result, WriteRows};
use crate::rules::assignment::{
    AssignedRotation, Ends, StepCheck, assignments_of, decode_keys, encode_keys,
};
use crate::violations::Kind;

/// The airplanes and rotations to recompute in the next [`Fold::settle`].
#[derive(Debug, Default)]
pub(super) struct PendingRecomputation {
    /// Airplanes whose violations between rotations may have changed, each with whether all of its rotations must be
    /// rechecked. Otherwise only its assignments have changed.
    airplanes: BTreeMap<Registration, bool>,
    /// Rotations whose first leg, last leg or set of airplanes changed.
    rotations: BTreeSet<RotationId>,
    /// The first and last legs of rotations that were read already, or that the bulk fold changed, whose writes cannot
    /// be read back.
    ends: FxHashMap<RotationId, Option<Ends>>,
}

impl PendingRecomputation {
    /// Returns whether there is nothing to recompute.
    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.airplanes.is_empty() && self.rotations.is_empty()
    }
}

impl<R: WriteRows> Fold<R> {
    /// Marks the violations between an airplane's rotations for recomputation.
    pub(super) fn mark_airplane_due(&mut self, registration: Registration) {
        self.due.airplanes.insert(registration, true);
    }

    /// Records that an assignment was deleted.
    pub(super) fn mark_unassigned(&mut self, registration: Registration, rotation: RotationId) {
        self.assignments.update(registration, rotation, None);
        self.due.airplanes.entry(registration).or_default();
        self.mark_rotation_due(rotation);
    }

    /// Marks a rotation's assignments for recomputation.
    pub(super) fn mark_rotation_due(&mut self, rotation: RotationId) {
        self.due.rotations.insert(rotation);
    }

    /// Records a rotation's first and last leg, so that [`Fold::settle`] need not read them again.
    pub(super) fn ends_read(&mut self, rotation: RotationId, ends: Option<Ends>) {
        self.due.ends.insert(rotation, ends);
    }

    /// Marks a rotation whose first or last leg changed, if it has an airplane.
    pub(super) fn ends_changed(&mut self, rotation: RotationId) -> Result<()> {
        self.due.ends.remove(&rotation);
        if !self.airplanes_of(rotation)?.is_empty() {
            self.mark_rotation_due(rotation);
        }
        Ok(())
    }

    /// Like [`Self::ends_changed`], but also records the new first and last leg, because the bulk fold's writes cannot
    /// be read back.
    pub(super) fn ends_replaced(
        &mut self,
        rotation: RotationId,
        before: Option<Ends>,
        after: Option<Ends>,
    ) -> Result<()> {
        if !self.airplanes_of(rotation)?.is_empty() {
            self.due.ends.insert(rotation, after);
            if before != after {
                self.mark_rotation_due(rotation);
            }
        }
        Ok(())
    }

    /// Marks the airplanes of a rotation. Called when the minimum ground time changes at an airport where the rotation
    /// starts or ends.
    pub(super) fn steps_may_change(&mut self, rotation: RotationId) -> Result<()> {
        for (registration, _) in self.airplanes_of(rotation)? {
            self.mark_airplane_due(registration);
        }
        Ok(())
    }

    /// Recomputes the assignments of the marked rotations, and then the violations of the affected airplanes.
    pub(super) fn settle_airplanes(&mut self) -> Result<()> {
        let PendingRecomputation { mut airplanes, rotations, ends } = std::mem::take(&mut self.due);
        for rotation in rotations {
            let ends = match ends.get(&rotation) {
                Some(ends) => *ends,
                None => self.ends_of(rotation)?,
            };
            for (place, (registration, _)) in self.airplanes_of(rotation)?.into_iter().enumerate() {
                let is_taken = place > 0;
                let assigned = AssignedRotation { registration, rotation, ends, is_taken };
                self.rows.put(assigned.key(), &assigned.encode());
                self.index_empty(&assigned, ends.is_none())?;
                self.mark_assignment(&assigned)?;
                self.assignments.update(registration, rotation, Some(assigned));
                airplanes.entry(registration).or_default();
            }
        }
        airplanes
            .into_iter()
            .try_for_each(|(registration, all)| self.settle_airplane(registration, all))
    }

    /// Adds an assignment to the index of those without legs, or removes it.
    pub(super) fn index_empty(
        &mut self,
        assigned: &AssignedRotation,
        is_empty: bool,
    ) -> Result<()> {
        let key = Key::empty_assignments_of(assigned.registration).uuid(assigned.rotation.0);
        if is_empty {
            self.rows.put(key, &[]);
        } else if self.rows.get(&key, |_| Ok(()))?.is_some() {
            // A tombstone for each rotation would slow the scans of this index.
            self.rows.delete(key);
        }
        Ok(())
    }

    /// Returns a rotation's first and last leg, or `None` if it has no legs.
    fn ends_of(&self, rotation: RotationId) -> Result<Option<Ends>> {
        if let Some(legs) = self.orders.get(rotation) {
            return Ok(Ends::of(legs.first().copied(), legs.last().copied()));
        }
        let legs = Range::prefix(Key::legs_of(rotation));
        let end = |direction| self.rows.first(&legs, direction, RotationLeg::decode);
        Ok(Ends::of(end(Direction::Forward)?, end(Direction::Backward)?))
    }

    /// Recomputes the violations between an airplane's rotations, and replaces the stored ones. Without `checks_all`, a
    /// cached airplane is rechecked only around its changed assignments.
    fn settle_airplane(&mut self, registration: Registration, checks_all: bool) -> Result<()> {
        let list = Key::steps_of(registration);
        let cached = self.assignments.take(registration);
        let checks_all = checks_all || cached.is_none();
        let mut steps = match cached {
            Some(steps) => steps,
            None => AirplaneSteps::new(
                assignments_of(&self.rows, registration)?,
                self.rows.get(&list, decode_keys)?.unwrap_or_default(),
            ),
        };

        let row = self.airplane(registration)?;
        let minimum = row.map_or_default(|row| row.minimum_ground_time);
        let airport = &mut |leg: &RotationLeg| self.minimum_after(leg);
        let changes = steps.check(&mut StepCheck { registration, minimum, airport }, checks_all)?;

        // The list holds only keys, so an updated value does not change it.
        if changes.iter().any(|change| !matches!(change, ViolationChange::Updated(..))) {
            match encode_keys(steps.violation_keys()).as_slice() {
                [] => self.rows.delete(list),
                keys => self.rows.put(list, keys),
            }
        }

        for change in changes {
            match change {
                ViolationChange::Added(key, value) => {
                    self.count(counted(&key)?, 1);
                    self.rows.put(key, &value);
                }
                ViolationChange::Updated(key, value) => self.rows.put(key, &value),
                ViolationChange::Removed(key) => {
                    self.count(counted(&key)?, -1);
                    self.rows.delete(key);
                }
            }
        }

        self.assignments.remember(registration, steps);
        self.rows.limit_memory()
    }
}

/// Returns the row count that a violation's key contributes to.
fn counted(key: &Key) -> Result<Count> {
    let kind = Kind::by_rotation().find(|kind| key.first() == Some(&kind.table));
    Ok(kind.ok_or_else(|| corrupted("unexpected violation type for consecutive legs"))?.count)
}
