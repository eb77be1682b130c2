//! Maintains the rows derived from an airplane's rotations: the first and last leg of each, and the violations between
//! them. A *step* is the connection from one rotation to the next.
//!
//! A change only marks an airplane as *due*. [`Fold::settle`] then recomputes each due airplane once. The result
//! therefore does not depend on the order of the changes, and a change in the middle of a rotation costs nothing here.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{Registration, RotationId};
use rustc_hash::FxHashMap;

use super::super::assignment::{
    AssignedRotation, Ends, assignments_of, check_rotations, decode_keys, encode_keys,
};
use super::super::count::Count;
use super::super::key::{Key, table};
use super::super::row::{RotationLeg, corrupted};
use super::super::rows::{Direction, Range, Result, WriteRows};
use super::Fold;

/// The airplanes and rotations to recompute in the next [`Fold::settle`].
#[derive(Debug, Default)]
pub(super) struct PendingRecomputation {
    /// Airplanes whose violations between rotations may have changed.
    airplanes: BTreeSet<Registration>,
    /// Rotations whose first leg, last leg or set of airplanes changed.
    rotations: BTreeSet<RotationId>,
    /// The first and last legs of rotations changed by the bulk fold, whose writes cannot be read back.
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
        self.due.airplanes.insert(registration);
    }

    /// Marks a rotation's assignments for recomputation.
    pub(super) fn mark_rotation_due(&mut self, rotation: RotationId) {
        self.due.rotations.insert(rotation);
    }

    /// Marks a rotation whose first or last leg changed, if it has an airplane.
    pub(super) fn ends_changed(&mut self, rotation: RotationId) -> Result<()> {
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

    /// Marks the airplanes of the rotation that starts with `next`. Called when the minimum ground time of that leg's
    /// departure airport changes.
    pub(super) fn step_may_change(&mut self, next: &RotationLeg) -> Result<()> {
        for (registration, _) in self.airplanes_of(next.rotation)? {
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
                let flown = AssignedRotation { registration, rotation, ends, is_taken };
                self.rows.put(flown.key(), &flown.encode());
                self.flown.update(registration, rotation, Some(flown));
                airplanes.insert(registration);
            }
        }
        airplanes.into_iter().try_for_each(|registration| self.settle_airplane(registration))
    }

    /// Returns a rotation's first and last leg, or `None` if it has no legs.
    fn ends_of(&self, rotation: RotationId) -> Result<Option<Ends>> {
        if let Some(legs) = self.orders.get(rotation) {
            return Ok(legs
                .first()
                .zip(legs.last())
                .map(|(first, last)| Ends { first: *first, last: *last }));
        }
        let legs = Range::prefix(Key::legs_of(rotation));
        let end = |direction| self.rows.first(&legs, direction, RotationLeg::decode);
        let ends = end(Direction::Forward)?.zip(end(Direction::Backward)?);
        Ok(ends.map(|(first, last)| Ends { first, last }))
    }

    /// Recomputes the violations between an airplane's rotations, and replaces the stored ones.
    fn settle_airplane(&mut self, registration: Registration) -> Result<()> {
        let mut flown = match self.flown.take(registration) {
            Some(flown) => flown,
            None => assignments_of(&self.rows, registration)?,
        };
        if self.remembers_orders {
            // Sorting here leaves the next sort, and that of `check_rotations`, almost nothing to move.
            flown.sort_by_key(AssignedRotation::order);
            self.flown.remember(registration, &flown);
        }
        let row = self.airplane(registration)?;
        let minimum = row.map(|row| row.minimum_ground_time).unwrap_or_default();
        let found =
            check_rotations(registration, minimum, flown, &mut |airport| self.airport(airport))?;
        let list = Key::steps_of(registration);
        let before = self.rows.get(&list, decode_keys)?.unwrap_or_default();
        if before.is_empty() && found.is_empty() {
            return Ok(());
        }
        let mut gone: BTreeSet<Key> = before.into_iter().collect();
        let found: BTreeMap<Key, Key> = found.into_iter().collect();
        for (key, value) in &found {
            if !gone.remove(key) {
                self.count(counted(key)?, 1);
            }
            self.rows.put(key.clone(), value);
        }
        for key in gone {
            self.count(counted(&key)?, -1);
            self.rows.delete(key);
        }
        if found.is_empty() {
            self.rows.delete(list);
        } else {
            self.rows.put(list, &encode_keys(found.keys()));
        }
        Ok(())
    }
}

/// Returns the row count that a violation's key contributes to.
fn counted(key: &Key) -> Result<Count> {
    match key.first() {
        Some(&table::CONTINUITY) => Ok(Count::ContinuityViolations),
        Some(&table::GROUND_TIME) => Ok(Count::GroundTimeViolations),
        Some(&table::AIRPLANE) => Ok(Count::AirplaneViolations),
        _ => Err(corrupted("unexpected violation type for consecutive legs")),
    }
}
