//! Looks up the violations of single rotations and legs.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use rotabase_engine::schedule::{Leg, LegId, Registration, RotationId};
use rotabase_engine::threshold::Threshold;
use rustc_hash::FxHashMap;

use super::kind::Kind;
use super::scan::Violations;
use super::violation::Violation;
use crate::layout::count::Count;
use crate::layout::key::{Key, REGISTRATION_BYTES, table};
use crate::layout::row::{Fields, RotationLeg, Sharing, corrupted};
use crate::layout::rows::{Direction, Range, ReadRows, Result};
use crate::lookup::{leg, rotation_legs};
use crate::rules::conflicts::DesignatorViolation;
use crate::rules::maintenance_rows::{AirplaneMaintenance, ViolatedPeriods};

/// The threshold for finding a rotation's designator violations. If the whole schedule has at most this many of them
/// per leg of the rotation, scanning them all is cheaper than one lookup per leg.
const SHARED_A_LEG: Threshold<u64> = Threshold::new(16, 1);

/// The number of airplanes and violated periods beyond which a lookup forgets them: about 4 MiB.
const REMEMBERED_ROWS_MAX: Threshold = Threshold::new(1 << 15, 2);

/// Lookups that read each airplane's violated periods only once. All calls must pass the rows of the same snapshot.
#[derive(Debug, Default)]
pub struct ViolationLookup {
    periods: FxHashMap<Registration, ViolatedPeriods>,
    remembered_rows: usize,
}

impl ViolationLookup {
    /// Returns the violations of a rotation: those stored under its id, and the maintenance and designator violations
    /// of its legs.
    pub fn of_rotation(
        &mut self,
        rows: &impl ReadRows,
        rotation: RotationId,
    ) -> Result<Violations> {
        let mut stored = Vec::new();
        for Kind { table, count, .. } in Kind::by_rotation() {
            stored.extend(read_while(rows, count, Key::table(table).uuid(rotation.0), |_| true)?);
        }

        let maintenance = self.maintenance(rows, rotation, |it| it.of_rotation(rows, rotation))?;
        let designators = designator_violations(rows, rotation)?;
        Ok(Box::new(stored.into_iter().chain(maintenance).chain(designators)))
    }

    /// Returns the violations whose [`Violation::leg`] is `id`, in the order of a full scan.
    pub fn of_leg(&mut self, rows: &impl ReadRows, id: LegId) -> Result<Violations> {
        let Some(row) = leg(rows, id)? else { return Ok(Box::new(std::iter::empty())) };
        let designator = designator_violation(rows, &row.leg)?;
        let Some(rotation) = row.rotation() else { return Ok(Box::new(designator.into_iter())) };

        let leg = RotationLeg::of(rotation, &row.leg);
        let read = |count, prefix| read_while(rows, count, prefix, |it| it.leg() == id);
        let mut stored = Vec::new();
        for kind in Kind::of_turns() {
            stored.extend(read(kind.count, Key::turn(kind.table, rotation, leg.departure, id))?);
        }
        stored.extend(designator);

        // All conflicts of a rotation belong to its first leg.
        let conflicts = Key::table(table::AIRPLANE).uuid(rotation.0);
        stored.extend(read(Count::AirplaneViolations, conflicts)?);

        let maintenance = self.maintenance(rows, rotation, |it| Ok(it.of_leg(leg)))?;
        Ok(Box::new(stored.into_iter().chain(maintenance)))
    }

    /// Returns the maintenance violations that `select` finds for each airplane of a rotation.
    fn maintenance(
        &mut self,
        rows: &impl ReadRows,
        rotation: RotationId,
        select: impl Fn(&ViolatedPeriods) -> Result<AirplaneMaintenance>,
    ) -> Result<Violations> {
        let mut selected = Vec::new();
        if Count::MaintenanceViolations.read(rows)? > 0 {
            let mut airplanes = Range::prefix(Key::airplanes_of(rotation));
            let decode = |key: &[u8], _: &[u8]| Fields(&key[17..]).code(REGISTRATION_BYTES);
            for airplane in rows.chunk(&mut airplanes, usize::MAX, decode)? {
                selected.push(select(self.periods_of(rows, airplane)?)?);
            }
        }

        let violations = selected.into_iter().flat_map(AirplaneMaintenance::into_violations);
        Ok(Box::new(violations.map(Violation::Maintenance)))
    }

    fn periods_of(
        &mut self,
        rows: &impl ReadRows,
        airplane: Registration,
    ) -> Result<&ViolatedPeriods> {
        if !self.periods.contains_key(&airplane) {
            if self.remembered_rows > REMEMBERED_ROWS_MAX.get() {
                *self = Self::default();
            }
            let periods = ViolatedPeriods::read(rows, airplane)?;
            self.remembered_rows += 1 + periods.len();
            self.periods.insert(airplane, periods);
        }
        Ok(&self.periods[&airplane])
    }
}

/// Reads the violations under a key prefix until `is_wanted` rejects one. `count` is the counter of their table.
fn read_while(
    rows: &impl ReadRows,
    count: Count,
    prefix: Key,
    is_wanted: impl Fn(&Violation) -> bool,
) -> Result<Vec<Violation>> {
    let mut violations = Vec::new();
    // The counter is a cached row, whereas even an empty range costs a seek in every file.
    if count.read(rows)? == 0 {
        return Ok(violations);
    }

    rows.visit(&Range::prefix(prefix), Direction::Forward, &mut |key, value| {
        let violation = Violation::decode(key, value)?;
        if !is_wanted(&violation) {
            return Ok(ControlFlow::Break(()));
        }
        violations.push(violation);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(violations)
}

/// Returns the designator violations of a rotation's legs.
fn designator_violations(rows: &impl ReadRows, rotation: RotationId) -> Result<Vec<Violation>> {
    let mut violations = Vec::new();
    let shared = Count::DesignatorViolations.read(rows)?;
    if shared == 0 {
        return Ok(violations);
    }

    let legs = rotation_legs(rows, rotation)?;
    if shared <= u64::try_from(legs.len()).unwrap_or(u64::MAX).saturating_mul(SHARED_A_LEG.get()) {
        let legs: BTreeSet<LegId> = legs.iter().map(|leg| leg.id).collect();
        rows.each(&Range::table(table::DESIGNATOR), |key, value| {
            let violation = Violation::decode(key, value)?;
            if legs.contains(&violation.leg()) {
                violations.push(violation);
            }
            Ok(())
        })?;
        return Ok(violations);
    }

    for RotationLeg { id, .. } in legs {
        let row = leg(rows, id)?.ok_or_else(|| corrupted("an index refers to a missing leg"))?;
        violations.extend(designator_violation(rows, &row.leg)?);
    }
    Ok(violations)
}

fn designator_violation(rows: &impl ReadRows, leg: &Leg) -> Result<Option<Violation>> {
    let violation = DesignatorViolation { designator: leg.designator, leg: leg.id };
    let sharing = rows.get(&Key::designator(&leg.designator), Sharing::decode)?;
    Ok(matches!(sharing, Some(Sharing::Many(_))).then_some(Violation::Designator(violation)))
}
