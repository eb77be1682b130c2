//! Applies the events of maintenance periods and ground time rules, and maintains the maintenance violations.
//!
//! A changed leg, assignment or period only marks a time of its airplane. [`Fold::settle`] then rechecks the periods
//! that this time can affect. Nothing is marked while there are no periods.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{
    AggregateId, ChildKey, ChildRow, Children, Registration, RotationId, UtcTime,
};

use super::{Fold, mismatch};
use crate::layout::count::Count;
use crate::layout::key::Key;
use crate::layout::row::RotationLeg;
use crate::layout::rows::{Result, WriteRows};
use crate::rules::assignment::{AssignedRotation, Ends, assignments_of};
use crate::rules::children::{children_of, encode, key_of, prefix_of};
use crate::rules::maintenance::{AirplaneLegs, Period};
use crate::rules::maintenance_rows::ViolatedPeriod;

/// The earliest departure and the latest arrival of changed legs, or the times of changed periods.
type Times = (UtcTime, UtcTime);

/// The times to recheck in the next [`Fold::settle`].
#[derive(Debug, Default)]
pub(super) struct MaintenanceDue {
    rotations: BTreeMap<RotationId, Times>,
    airplanes: BTreeMap<Registration, Times>,
    /// Whether any airplane has a period, if that is known.
    has_periods: Option<bool>,
}

fn widen<K: Ord>(due: &mut BTreeMap<K, Times>, key: K, (from, to): Times) {
    let known = due.entry(key).or_insert((from, to));
    *known = (known.0.min(from), known.1.max(to));
}

impl<R: WriteRows> Fold<R> {
    /// Replaces a child row of `owner`, or removes it for `None`.
    pub(super) fn set_child(
        &mut self,
        owner: AggregateId,
        key: ChildKey,
        row: Option<&ChildRow>,
    ) -> Result<()> {
        let (prefix, count) = prefix_of(owner).ok_or_else(|| mismatch(&owner))?;
        // The recheck compares the airport's old and new minimums, so copy the old ones before the write.
        let before = match owner {
            AggregateId::Airport(code) => Some((code, self.minimums(code)?.clone())),
            _ => None,
        };

        let stored = key_of(prefix, key);
        let existed = self.rows.get(&stored, |_| Ok(()))?.is_some();
        self.rows.set(stored, row.map(encode).as_deref());

        // Lookups skip a table whose stored count is zero, so this count cannot be deferred.
        self.count(count, i64::from(row.is_some()) - i64::from(existed));
        self.write_count(count)?;

        match (owner, key, before) {
            (_, ChildKey::Rule(_), Some((code, before))) => self.minimums_changed(code, before),
            (AggregateId::Airplane(registration), ChildKey::Period(id), _) => {
                match (existed, row) {
                    (false, Some(_)) => self.rows.put(Key::period_airplane(id, registration), &[]),
                    (true, None) => self.rows.delete(Key::period_airplane(id, registration)),
                    _ => {}
                }

                self.maintenance.has_periods = None;
                if let Some(ChildRow::Period(period)) = row {
                    let times = (period.time.departure(), period.time.arrival());
                    widen(&mut self.maintenance.airplanes, registration, times);
                }

                // Drop the period's violations. If it still exists, the recheck of its times finds them again.
                let key = Key::maintenance_of(registration).uuid(id.0);
                if let Some(was) = self.rows.row(&key, ViolatedPeriod::decode)? {
                    self.rows.delete(key);
                    self.count(Count::MaintenanceViolations, -was.count());
                }
                Ok(())
            }
            _ => Err(mismatch(&owner)),
        }
    }

    /// Replaces all child rows of `owner`.
    pub(super) fn restore_children(&mut self, owner: AggregateId, then: &Children) -> Result<()> {
        let now = children_of(&self.rows, owner)?;
        now.differences(then).try_for_each(|(key, _, row)| self.set_child(owner, key, row))
    }

    /// Returns whether any airplane has a maintenance period.
    fn has_periods(&mut self) -> Result<bool> {
        let known = match self.maintenance.has_periods {
            Some(known) => known,
            None => Count::MaintenancePeriods.read(&self.rows)? > 0,
        };
        Ok(*self.maintenance.has_periods.insert(known))
    }

    /// Returns whether changes to a rotation's legs can affect maintenance violations.
    pub(super) fn may_meet_periods(&mut self, rotation: RotationId) -> Result<bool> {
        Ok(self.has_periods()? && !self.airplanes_of(rotation)?.is_empty())
    }

    /// Marks the time of a leg that enters or leaves its rotation.
    pub(super) fn mark_leg(&mut self, leg: &RotationLeg) -> Result<()> {
        if self.has_periods()? {
            widen(&mut self.maintenance.rotations, leg.rotation, (leg.departure, leg.arrival));
        }
        Ok(())
    }

    /// Marks the time of a rotation that an airplane gains or loses.
    pub(super) fn mark_assignment(&mut self, assigned: &AssignedRotation) -> Result<()> {
        if let Some(Ends { first, last }) = assigned.ends
            && self.has_periods()?
        {
            let times = (first.departure, last.arrival);
            widen(&mut self.maintenance.airplanes, assigned.registration, times);
        }
        Ok(())
    }

    /// Rechecks the marked times. The first and last legs of all assignments must be settled.
    pub(super) fn settle_maintenance(&mut self) -> Result<()> {
        let mut airplanes = std::mem::take(&mut self.maintenance.airplanes);
        for (rotation, times) in std::mem::take(&mut self.maintenance.rotations) {
            for (registration, _) in self.airplanes_of(rotation)? {
                widen(&mut airplanes, registration, times);
            }
        }
        airplanes
            .into_iter()
            .try_for_each(|(airplane, times)| self.recheck_periods(airplane, times))
    }

    fn recheck_periods(&mut self, registration: Registration, (from, to): Times) -> Result<()> {
        let mut periods = Period::read_all(&self.rows, registration)?;
        if periods.is_empty() {
            return Ok(());
        }

        // The change can affect only the periods between the nearest legs on its two sides.
        let assigned = assignments_of(&self.rows, registration)?;
        let around = AirplaneLegs::read(&self.rows, &assigned, (from, to))?;
        let before = around.all()[..around.departing_before(from)].last();
        let after = around.all().get(around.departing_before(to));
        periods.retain(|period| period.lies_between(before, after));
        let times =
            periods.iter().map(Period::starts).min().zip(periods.iter().map(Period::ends).max());
        let Some(times) = times else { return Ok(()) };

        let legs = AirplaneLegs::read(&self.rows, &assigned, times)?;
        let mut found = ViolatedPeriod::find(&legs, &periods);
        let checked: BTreeSet<_> = periods.iter().map(|period| period.id).collect();
        for was in ViolatedPeriod::read_all(&self.rows, registration)? {
            let id = was.period().id;
            // Different legs can give the same number of overlaps. Such a row is written again, because trials and
            // notifications compare only the periods whose rows were written.
            if was.count() == 1 && found.get(&id) == Some(&was) {
                found.remove(&id);
            } else if checked.contains(&id) {
                self.rows.delete(was.key());
                self.count(Count::MaintenanceViolations, -was.count());
            }
        }

        for is in found.values() {
            self.rows.put(is.key(), &is.encode());
            self.count(Count::MaintenanceViolations, is.count());
        }
        Ok(())
    }
}
