//! Resets a leg, airport, airplane or rotation to a past state, for time travel.
//!
//! These methods use the same code as events do: they release and add claims, and recheck neighbours. The indexes and
//! violations are therefore correct in whichever order the entities are restored.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use rotabase_engine::schedule::{
    AggregateId, AirportCode, Children, LegId, Registration, RotationId,
};

use super::super::assignment::assignments_of;
use super::super::count::Count;
use super::super::history::state::{
    AirplaneWithRotations, AirportWithRules, Claims, NamedRotation,
};
use super::super::key::Key;
use super::super::row::{LegOwner, LegRow};
use super::super::rows::{Direction, Range, Result, WriteRows};
use super::Fold;

impl<R: WriteRows> Fold<R> {
    /// Replaces all claims on a leg with `then`.
    pub(crate) fn restore_leg(&mut self, id: LegId, then: &Claims) -> Result<()> {
        let now = self.holders(id)?;
        let same = then.len() == 1 && now.len() == 1 && then.contains_key(&now[0]);
        if !same {
            for owner in now {
                self.release(owner, id)?;
            }
        }
        for (owner, (claimed, leg)) in then {
            self.claim(*owner, *claimed, leg)?;
        }
        Ok(())
    }

    /// Sets an airport's row and rules, or removes the airport if `then` is `None`.
    pub(crate) fn restore_airport(
        &mut self,
        code: AirportCode,
        then: Option<AirportWithRules>,
    ) -> Result<()> {
        let (row, rules) = then.map(|it| (it.row, it.rules)).unzip();
        self.set_airport(code, row)?;
        self.restore_children(AggregateId::Airport(code), &rules.unwrap_or_default())
    }

    /// Sets an airplane's row, assignments and periods, or removes the airplane if `then` is `None`.
    pub(crate) fn restore_airplane(
        &mut self,
        registration: Registration,
        then: Option<AirplaneWithRotations>,
    ) -> Result<()> {
        let id = AggregateId::Airplane(registration);
        let Some(AirplaneWithRotations { row: then, rotations, periods }) = then else {
            self.restore_children(id, &Children::default())?;
            return self.remove_airplane(registration);
        };
        self.restore_children(id, &periods)?;
        let key = Key::airplane(registration);
        if self.rows.get(&key, |_| Ok(()))?.is_none() {
            self.register_airplane(registration, then.aircraft_type, then.minimum_ground_time);
        }
        self.change_airplane(registration, |row| *row = then)?;
        let mut missing: BTreeSet<RotationId> = rotations.into_iter().collect();
        for assigned in assignments_of(&self.rows, registration)? {
            if !missing.remove(&assigned.rotation) {
                self.unassign_rotation(registration, assigned.rotation)?;
            }
        }
        missing.into_iter().try_for_each(|rotation| self.assign_rotation(registration, rotation))
    }

    /// Creates a rotation if needed, and sets its name and revision. Call this before restoring its legs.
    pub(crate) fn restore_rotation(&mut self, id: RotationId, then: NamedRotation) -> Result<()> {
        let NamedRotation { name, revision } = then;
        if self.rotation(id)?.is_none() {
            self.create_rotation(id, name.clone());
        }
        self.change_rotation(id, |row| (row.name, row.revision) = (name, revision))
    }

    /// Removes a rotation. Call this after removing its legs.
    pub(crate) fn restore_no_rotation(&mut self, id: RotationId) -> Result<()> {
        self.remove_rotation(id)
    }

    /// Sets the version of an aggregate, given its encoded id. Version 0 means that it has no events.
    pub(crate) fn restore_version(&mut self, aggregate: &[u8], version: u64) {
        match version {
            0 => self.rows.delete(Key::version(aggregate)),
            version => self.set_version(aggregate, version),
        }
    }

    /// Reduces the event count by `fewer`.
    pub(crate) fn restore_events(&mut self, fewer: u64) {
        self.count(Count::Events, -i64::try_from(fewer).unwrap_or(i64::MAX));
    }

    /// Returns the aggregates that have a claim on a leg.
    fn holders(&self, id: LegId) -> Result<Vec<LegOwner>> {
        let key = Key::leg(id);
        let shown = self.rows.get(&key, |value| LegRow::decode(&key, value))?;
        let mut holders: Vec<LegOwner> = shown.iter().map(|row| row.owner).collect();
        if shown.is_some_and(|row| row.rivals > 0) {
            let rivals = Range::prefix(Key::rivals(id));
            self.rows.visit(&rivals, Direction::Forward, &mut |key, value| {
                holders.push(LegRow::decode(&key[..17], value)?.owner);
                Ok(ControlFlow::Continue(()))
            })?;
        }
        Ok(holders)
    }
}
