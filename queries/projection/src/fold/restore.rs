//! Resets a leg, airport, airplane or rotation to another state, for time travel and scenarios.
//!
//! These methods use the same code as events do: they release and add claims, and recheck neighbours. The indexes and
//! violations are therefore correct in whichever order the entities are restored.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{
    AggregateId, AirportCode, Children, LegId, Registration, RotationId,
};

use super::Fold;
use crate::history::Subject;
use crate::history::state::{
    AirplaneWithRotations, AirportWithRules, HistoricalState, LegClaims, NamedRotation,
};
use crate::layout::count::Count;
use crate::layout::key::Key;
use crate::layout::row::LegRow;
use crate::layout::rows::{Range, ReadRows, Result, WriteRows};
use crate::rules::assignment::assignments_of;

impl<R: WriteRows> Fold<R> {
    /// Gives each subject its state. Returns false, and leaves the rows unusable, as soon as `continues` does.
    pub(crate) fn restore_all(
        &mut self,
        states: BTreeMap<Subject, HistoricalState>,
        continues: &dyn Fn(&R) -> bool,
    ) -> Result<bool> {
        // A rotation must exist as long as it has legs, so rotations are restored first and removed last.
        let mut gone = Vec::new();
        for (subject, then) in &states {
            if let (Subject::Rotation(id), HistoricalState::Rotation(rotation)) = (subject, then) {
                match rotation {
                    Some(rotation) => self.restore_rotation(*id, rotation.clone())?,
                    None => gone.push(*id),
                }
            }
        }

        for state in states {
            if !continues(&self.rows) {
                return Ok(false);
            }
            match state {
                (Subject::Leg(id), HistoricalState::Leg(claims)) => {
                    self.restore_leg(id, &claims)?;
                }
                (Subject::Airport(code), HistoricalState::Airport(it)) => {
                    self.restore_airport(code, it)?;
                }
                (_, HistoricalState::Airplane(id, row)) => self.restore_airplane(id, row)?,
                (Subject::Filing(flight), HistoricalState::Filing(it)) => {
                    self.set_filing(flight, &it)?;
                }
                _ => {}
            }
        }

        gone.into_iter().try_for_each(|id| self.remove_rotation(id))?;
        Ok(true)
    }

    /// Replaces all claims on a leg with `then`.
    fn restore_leg(&mut self, id: LegId, then: &LegClaims) -> Result<()> {
        let now = claims_of(&self.rows, id)?;
        if now.len() != 1 || !now.keys().eq(then.keys()) {
            for owner in now.into_keys() {
                self.release(owner, id)?;
            }
        }
        for (owner, (claimed, leg)) in then {
            self.claim(*owner, *claimed, leg)?;
        }
        Ok(())
    }

    /// Sets an airport's row and rules, or removes the airport if `then` is `None`.
    fn restore_airport(&mut self, code: AirportCode, then: Option<AirportWithRules>) -> Result<()> {
        let (row, rules) = then.map(|it| (it.row, it.rules)).unzip();
        self.set_airport(code, row)?;
        self.restore_children(AggregateId::Airport(code), &rules.unwrap_or_default())
    }

    /// Sets an airplane's row, assignments and periods, or removes the airplane if `then` is `None`.
    fn restore_airplane(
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
            self.register_airplane(registration, then.aircraft_type, then.minimum_ground_time)?;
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

    /// Creates a rotation if needed, and sets its name and revision.
    fn restore_rotation(&mut self, id: RotationId, then: NamedRotation) -> Result<()> {
        let NamedRotation { name, revision } = then;
        if self.rotation(id)?.is_none() {
            self.create_rotation(id, name.clone());
        }
        self.change_rotation(id, |row| (row.name, row.revision) = (name, revision))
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
}

/// Returns all claims on a leg.
pub(crate) fn claims_of(rows: &impl ReadRows, id: LegId) -> Result<LegClaims> {
    let claim = |row: LegRow| (row.owner, (row.claimed, row.leg));
    let shown = rows.row(&Key::leg(id), LegRow::decode)?;
    let mut claims: LegClaims = shown.map(claim).into_iter().collect();
    if shown.is_some_and(|row| row.rivals > 0) {
        rows.each(&Range::prefix(Key::rivals(id)), |key, value| {
            claims.extend([claim(LegRow::decode(&key[..17], value)?)]);
            Ok(())
        })?;
    }
    Ok(claims)
}
