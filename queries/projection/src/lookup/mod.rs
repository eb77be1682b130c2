//! Typed lookups on a snapshot, for code that builds commands without going through SQL.

pub(crate) mod changes;
mod dated_legs;
mod flight_changes;
#[doc(hidden)]
pub mod flights;
pub(crate) mod leg_ids;
pub(crate) mod leg_reader;
mod nearby_rotations;
pub(crate) mod neighbours;
pub(crate) mod scenarios;
pub(crate) mod time_zones;

use parking_lot::Mutex;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{
    AggregateId, AirportCode, FlightDesignator, LegId, Registration, RotationId, Schedule,
};
use rotabase_engine::threshold::Threshold;

use crate::history::{Row, Subject};
use crate::layout::count::Count;
use crate::layout::encoded::{AirplaneKey, RotationAirplaneKey};
use crate::layout::key::{DesignatorKey, Key, LegKey, designator_key, in_order, leg_key, table};
use crate::layout::row::{
    AirplaneRow, AirportRow, Fields, LegRow, RotationLeg, RotationRow, Sharing, corrupted,
};
use crate::layout::rows::{Direction, Range, ReadRows, Result, all};
use crate::resources::parallel::{pieces, sort_parallel, threads_for};
use crate::rules::assignment::{AssignedRotation, assignments_of};
use crate::store::snapshot::{CachedRows, Snapshot};

/// The number of keys per work item in a parallel lookup.
const LOOKUP_BATCH: Threshold = Threshold::new(if cfg!(test) { 8 } else { 1 << 14 }, 1);

impl Snapshot {
    /// Returns the latest applied version of an aggregate, or 0 if it has no events.
    pub fn version(&self, aggregate: &AggregateId) -> Result<Version> {
        let mut encoded = Vec::with_capacity(32);
        Schedule::encode_id(aggregate, &mut encoded);
        Ok(Version(self.get(&Key::version(&encoded), |value| Fields(value).uint8())?.unwrap_or(0)))
    }

    /// Returns the number of rows in a relation.
    pub fn count(&self, count: Count) -> Result<u64> {
        count.read(self)
    }

    /// Returns the airport with this code, if it is registered.
    pub fn airport(&self, code: AirportCode) -> Result<Option<AirportRow>> {
        self.row(&Key::airport(code), AirportRow::decode)
    }

    /// Returns the airplane with this registration, if it is registered.
    pub fn airplane(&self, registration: Registration) -> Result<Option<AirplaneRow>> {
        self.row(&Key::airplane(registration), AirplaneRow::decode)
    }

    /// Returns the registrations of all airplanes.
    pub fn registrations(&self) -> Result<Vec<Registration>> {
        all(self, table::AIRPLANES, |key, _| AirplaneKey(key).registration())
    }

    /// Returns the airplanes assigned to a rotation, ordered by registration.
    pub fn airplanes_of_rotation(&self, rotation: RotationId) -> Result<Vec<AirplaneRow>> {
        let range = Range::prefix(Key::airplanes_of(rotation));
        let registrations = CachedRows(self).decode_all(range, registration_of)?;
        let row = |registration| {
            self.airplane(registration)?
                .ok_or_else(|| corrupted("an index refers to a missing airplane"))
        };
        registrations.into_iter().map(row).collect()
    }

    /// Returns the lowest registration among the airplanes assigned to a rotation.
    pub fn first_airplane_of(&self, rotation: RotationId) -> Result<Option<Registration>> {
        first_airplane(&CachedRows(self), rotation)
    }

    /// Returns the rotations assigned to an airplane, ordered by id.
    pub fn rotations_of_airplane(
        &self,
        registration: Registration,
    ) -> Result<Vec<AssignedRotation>> {
        assignments_of(self, registration)
    }

    /// Returns the assignment of a rotation to an airplane, if it exists.
    pub fn assigned_rotation(
        &self,
        registration: Registration,
        rotation: RotationId,
    ) -> Result<Option<AssignedRotation>> {
        self.row(&Key::assignment(registration, rotation), AssignedRotation::decode)
    }

    /// Returns the rotation with this id, if it exists.
    pub fn rotation(&self, id: RotationId) -> Result<Option<RotationRow>> {
        self.row(&Key::rotation(id), RotationRow::decode)
    }

    /// Returns up to `rows_max` rotations with this name, ordered by id. Names need not be unique.
    pub fn rotations_named(&self, name: &str, rows_max: usize) -> Result<Vec<RotationId>> {
        let mut range = Range::prefix(Key::rotations_named(name));
        let id_at = range.from.len();
        self.chunk(&mut range, rows_max, |key, _| Ok(RotationId(Fields(&key[id_at..]).uuid()?)))
    }

    /// Calls `visitor` with the id and name of each named rotation.
    pub fn visit_rotation_names(&self, visitor: &mut dyn FnMut(RotationId, &str)) -> Result<()> {
        self.each(&Range::table(table::ROTATIONS), |key, value| {
            let row = RotationRow::decode(key, value)?;
            if let Some(name) = &row.name {
                visitor(row.id, name);
            }
            Ok(())
        })
    }

    /// Returns the leg with this id, if it exists.
    pub fn leg(&self, id: LegId) -> Result<Option<LegRow>> {
        leg(self, id)
    }

    /// Returns the time at which each leg id was first committed to the plan, even if the leg is deleted now.
    pub fn legs_created(
        &self,
        ids: impl IntoIterator<Item = LegId>,
    ) -> Result<Vec<Option<Timestamp>>> {
        let histories = ids.into_iter().map(|id| Range::prefix(Subject::Leg(id).key()));
        self.firsts(histories, |key, value| Ok(Row::decode(key, value)?.first.timestamp))
    }

    /// Returns the leg for each id, in input order. The keys are sorted first, so that neighbouring rows are read
    /// together.
    pub fn legs(&self, ids: &[LegId]) -> Result<Vec<Option<LegRow>>> {
        let keys = (0..).zip(ids).map(|(at, id)| (leg_key(*id), at));
        let mut keys: Vec<(LegKey, usize)> = keys.collect();
        keys.sort_unstable_by_key(|it| (in_order(&it.0), it.1));
        let same: Vec<_> = keys.chunk_by(|a, b| a.0 == b.0).collect();
        let distinct: Vec<&[u8]> = same.iter().map(|same| same[0].0.as_slice()).collect();
        let mut legs = vec![None; ids.len()];
        self.walk(&distinct, &mut |number, value| {
            let row = LegRow::decode(distinct[number], value)?;
            same[number].iter().for_each(|(_, at)| legs[*at] = Some(row));
            Ok(())
        })?;
        Ok(legs)
    }

    /// Returns the legs of a rotation in departure order.
    pub fn legs_of_rotation(&self, rotation: RotationId) -> Result<Vec<LegRow>> {
        let ids: Vec<LegId> = self.rotation_legs(rotation)?.iter().map(|leg| leg.id).collect();
        self.indexed_legs(&ids)
    }

    /// Returns the times and airports of a rotation's legs in departure order, from the index alone.
    pub fn rotation_legs(&self, rotation: RotationId) -> Result<Vec<RotationLeg>> {
        rotation_legs(self, rotation)
    }

    /// Returns the legs with a designator, ordered by id. More than one leg means a designator violation.
    pub fn legs_by_designator(&self, designator: &FlightDesignator) -> Result<Vec<LegRow>> {
        let ids = match self.get(&Key::designator(designator), Sharing::decode)? {
            None => Vec::new(),
            Some(Sharing::One(leg)) => vec![leg],
            Some(Sharing::Many(_)) => self.ids_sharing(designator)?,
        };
        ids.into_iter().map(|id| self.indexed_leg(id)).collect()
    }

    /// Returns the ids of the legs that share a designator. The result is empty if the designator is unique.
    pub(super) fn ids_sharing(&self, designator: &FlightDesignator) -> Result<Vec<LegId>> {
        let legs = Range::prefix(Key::designator_violations(designator));
        self.decode_all(legs, |key, _| Ok(LegId(Fields(&key[16..]).uuid()?)))
    }

    /// Looks up many designators and returns the results in input order. Reads each row once, in key order.
    pub fn legs_by_designators(
        &self,
        designators: &[FlightDesignator],
    ) -> Result<Vec<DesignatorLegs>> {
        let crew = threads_for(designators.len());
        let mut keys: Vec<(DesignatorKey, usize)> =
            designators.iter().map(designator_key).zip(0..).collect();
        sort_parallel(&mut keys, |it| (in_order(&it.0), it.1));
        let found = Mutex::new(vec![DesignatorLegs::None; designators.len()]);
        let keys_of = pieces(&keys, LOOKUP_BATCH.get(), |a, b| a.0 == b.0);
        let mut legs = Vec::with_capacity(keys.len());
        for of_piece in crew.each(keys_of, |keys| self.legs_of_keys(keys, &found)) {
            legs.append(&mut of_piece?);
        }
        drop(keys);
        sort_parallel(&mut legs, |it| (in_order(&it.0), it.1));
        let legs_of = pieces(&legs, LOOKUP_BATCH.get(), |a, b| a.0 == b.0);
        let read = crew.each(legs_of, |legs| self.rows_of_legs(legs, &found));
        read.into_iter().collect::<Result<()>>()?;
        Ok(found.into_inner())
    }

    /// Looks up sorted designator keys, each paired with its index in `found`. Returns the leg key and the index for
    /// each unique designator, and records shared designators in `found`.
    fn legs_of_keys(
        &self,
        keys: &[(DesignatorKey, usize)],
        found: &Mutex<Vec<DesignatorLegs>>,
    ) -> Result<Vec<(LegKey, usize)>> {
        let mut legs = Vec::with_capacity(keys.len());
        let same: Vec<_> = keys.chunk_by(|a, b| a.0 == b.0).collect();
        let distinct: Vec<&[u8]> = same.iter().map(|same| same[0].0.as_slice()).collect();
        self.walk(&distinct, &mut |number, value| {
            match Sharing::decode(value)? {
                Sharing::One(leg) => {
                    legs.extend(same[number].iter().map(|(_, at)| (leg_key(leg), *at)));
                }
                Sharing::Many(legs) => {
                    let mut found = found.lock();
                    same[number].iter().for_each(|(_, at)| found[*at] = DesignatorLegs::Many(legs));
                }
            }
            Ok(())
        })?;
        Ok(legs)
    }

    /// Reads the rows for sorted leg keys and stores each at its index in `found`.
    fn rows_of_legs(
        &self,
        legs: &[(LegKey, usize)],
        found: &Mutex<Vec<DesignatorLegs>>,
    ) -> Result<()> {
        let same: Vec<_> = legs.chunk_by(|a, b| a.0 == b.0).collect();
        let distinct: Vec<&[u8]> = same.iter().map(|same| same[0].0.as_slice()).collect();
        let mut rows = Vec::with_capacity(distinct.len());
        self.walk(&distinct, &mut |number, value| {
            rows.push(LegRow::decode(distinct[number], value)?);
            Ok(())
        })?;
        if rows.len() < distinct.len() {
            return Err(corrupted("an index refers to a missing leg"));
        }
        let mut found = found.lock();
        for (same, row) in same.iter().zip(rows) {
            same.iter().for_each(|(_, at)| found[*at] = DesignatorLegs::One(row));
        }
        Ok(())
    }

    /// Returns legs that an index refers to.
    pub fn indexed_legs(&self, ids: &[LegId]) -> Result<Vec<LegRow>> {
        let rows: Option<Vec<LegRow>> = self.legs(ids)?.into_iter().collect();
        rows.ok_or_else(|| corrupted("an index refers to a missing leg"))
    }

    fn indexed_leg(&self, id: LegId) -> Result<LegRow> {
        self.leg(id)?.ok_or_else(|| corrupted("an index refers to a missing leg"))
    }
}

/// The result of looking up a designator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DesignatorLegs {
    /// No leg has the designator.
    None,
    /// Exactly one leg has the designator.
    One(LegRow),
    /// The number of legs that share the designator, at least two.
    Many(u64),
}

/// Returns the leg with this id, if it exists.
pub(crate) fn leg(rows: &impl ReadRows, id: LegId) -> Result<Option<LegRow>> {
    rows.row(&leg_key(id), LegRow::decode)
}

/// Returns the times and airports of a rotation's legs in departure order, from the index alone.
pub(crate) fn rotation_legs(
    rows: &impl ReadRows,
    rotation: RotationId,
) -> Result<Vec<RotationLeg>> {
    rows.decode_all(Range::prefix(Key::legs_of(rotation)), RotationLeg::decode)
}

/// Like [`rotation_legs`], for each of many rotations.
pub(crate) fn legs_of_rotations(
    rows: &impl ReadRows,
    rotations: impl IntoIterator<Item = RotationId>,
) -> impl Iterator<Item = Result<Vec<RotationLeg>>> {
    let ranges = rotations.into_iter().map(|id| Range::prefix(Key::legs_of(id)));
    rows.chunks(ranges, usize::MAX, RotationLeg::decode)
}

pub(crate) fn first_airplane(
    rows: &impl ReadRows,
    rotation: RotationId,
) -> Result<Option<Registration>> {
    rows.first(&Range::prefix(Key::airplanes_of(rotation)), Direction::Forward, registration_of)
}

/// Decodes a row of the airplanes of rotations.
fn registration_of(key: &[u8], _: &[u8]) -> Result<Registration> {
    RotationAirplaneKey(key).registration()
}
