//! Applies the events of airplanes, including rotation assignments.

use rotabase_engine::schedule::{AircraftType, MinimumGroundTime, Registration, RotationId};

use super::Fold;
use crate::layout::count::Count;
use crate::layout::key::Key;
use crate::layout::row::AirplaneRow;
use crate::layout::rows::{Result, WriteRows};
use crate::rules::assignment::{AssignedRotation, assignments_of};

impl<R: WriteRows> Fold<R> {
    pub(super) fn register_airplane(
        &mut self,
        registration: Registration,
        aircraft_type: Option<AircraftType>,
        minimum_ground_time: MinimumGroundTime,
    ) -> Result<()> {
        let row = AirplaneRow { registration, aircraft_type, minimum_ground_time, revision: 1 };
        if self.airplane(registration)?.is_some() {
            return self.change_airplane(registration, |existing| *existing = row);
        }

        self.rows.put(Key::airplane(registration), &row.encode());
        self.count(Count::Airplanes, 1);
        Ok(())
    }

    pub(super) fn change_airplane(
        &mut self,
        registration: Registration,
        change: impl FnOnce(&mut AirplaneRow),
    ) -> Result<()> {
        let Some(before) = self.airplane(registration)? else { return Ok(()) };
        let mut after = before;
        change(&mut after);
        self.rows.put(Key::airplane(registration), &after.encode());
        let minimums = (before.minimum_ground_time, after.minimum_ground_time);
        if minimums.0 != minimums.1 {
            for assigned in assignments_of(&self.rows, registration)? {
                let was = Some(minimums.0);
                let is = Some(minimums.1);
                self.set_rotation_airplane(assigned.rotation, registration, was, is)?;
            }
            self.mark_airplane_due(registration);
        }
        Ok(())
    }

    pub(super) fn remove_airplane(&mut self, registration: Registration) -> Result<()> {
        if self.airplane(registration)?.is_none() {
            return Ok(());
        }
        for assigned in assignments_of(&self.rows, registration)? {
            self.unassign_rotation(registration, assigned.rotation)?;
        }
        self.rows.delete(Key::airplane(registration));
        self.count(Count::Airplanes, -1);
        Ok(())
    }

    /// Assigns a rotation to an airplane.
    pub(super) fn assign_rotation(
        &mut self,
        registration: Registration,
        rotation: RotationId,
    ) -> Result<()> {
        let Some(row) = self.airplane(registration)? else { return Ok(()) };
        // `Fold::settle` fills in `ends` and `is_taken` later.
        let assigned = AssignedRotation { registration, rotation, ends: None, is_taken: false };
        if self.rows.get(&assigned.key(), |_| Ok(()))?.is_some() {
            return Ok(());
        }

        self.rows.put(assigned.key(), &assigned.encode());
        self.count(Count::AirplaneRotations, 1);
        self.mark_rotation_due(rotation);
        let minimum = Some(row.minimum_ground_time);
        self.set_rotation_airplane(rotation, registration, None, minimum)
    }

    /// Unassigns a rotation from an airplane.
    pub(super) fn unassign_rotation(
        &mut self,
        registration: Registration,
        rotation: RotationId,
    ) -> Result<()> {
        let Some(row) = self.airplane(registration)? else { return Ok(()) };
        let key = Key::assignment(registration, rotation);
        let assigned = self.rows.row(&key, AssignedRotation::decode)?;
        let Some(assigned) = assigned else { return Ok(()) };

        self.mark_assignment(&assigned)?;
        self.index_empty(&assigned, false)?;
        self.rows.delete(key);
        self.count(Count::AirplaneRotations, -1);
        self.mark_unassigned(registration, rotation);
        let minimum = Some(row.minimum_ground_time);
        self.set_rotation_airplane(rotation, registration, minimum, None)
    }

    /// Updates the index of airplanes by rotation, and rechecks the rotation's ground times. `before` and `after` are
    /// the airplane's minimum, or `None` while it is not assigned.
    fn set_rotation_airplane(
        &mut self,
        rotation: RotationId,
        registration: Registration,
        before: Option<MinimumGroundTime>,
        after: Option<MinimumGroundTime>,
    ) -> Result<()> {
        let mut airplanes = self.airplanes_of(rotation)?;
        airplanes.retain(|(other, _)| *other != registration);
        let others = !airplanes.is_empty();
        let key = Key::rotation_airplane(rotation, registration);
        self.rows.set(key, after.map(|minimum| Key::default().minimum(minimum)).as_deref());
        airplanes.extend(after.map(|minimum| (registration, minimum)));
        airplanes.sort_unstable_by_key(|(registration, _)| *registration);
        self.remember_airplanes(rotation, airplanes);
        self.rotation_airplane_changed(rotation, registration, before, after, others)
    }

    pub(super) fn airplane(&self, registration: Registration) -> Result<Option<AirplaneRow>> {
        self.rows.row(&Key::airplane(registration), AirplaneRow::decode)
    }
}
