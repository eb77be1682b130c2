//! The minimum ground times that the planning procedures respect.

use std::ops::ControlFlow;

use rotabase_engine::schedule::{AircraftType, AirportCode, Leg, RotationId};
use rotabase_projection::AssignedRotation;
use rotabase_projection::key::{Key, table};
use rotabase_projection::row::{AirplaneRow, AirportRow};
use rotabase_projection::rows::{self, Direction, Range, ReadRows};
use rotabase_projection::{
    AirportMinimum, AirportMinimums, RotationLeg, Snapshot, TurnViolation, check_turn,
};
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;
use rustc_hash::{FxHashMap, FxHashSet};

/// The minimum ground times of each airport, and the smallest one among the airplanes of each type, in microseconds.
#[derive(Clone, Debug, Default)]
pub struct GroundMinimums {
    airports: FxHashMap<AirportCode, AirportMinimums>,
    types: FxHashMap<AircraftType, i64>,
}

impl GroundMinimums {
    /// Reads the minimums of all airports and airplanes.
    pub fn read(snapshot: &Snapshot) -> Result<Self> {
        let mut minimums = Self::default();
        for row in all_rows(snapshot, table::AIRPORTS, AirportRow::decode)? {
            minimums.airports.insert(row.code, snapshot.airport_minimums(row.code)?);
        }
        for row in all_rows(snapshot, table::AIRPLANES, AirplaneRow::decode)? {
            let Some(ty) = row.aircraft_type else { continue };
            let smallest = minimums.types.entry(ty).or_insert(i64::MAX);
            *smallest = row.minimum_ground_time.microseconds().min(*smallest);
        }
        Ok(minimums)
    }

    /// Returns the shortest ground time after a leg that its arrival airport and any airplane of its type allow.
    pub fn after(&self, leg: &Leg) -> i64 {
        let fleet = self.of_fleet(leg.aircraft_type);
        self.at(leg.arrival_airport, leg.aircraft_type).max(fleet.unwrap_or_default())
    }

    /// Returns the smallest minimum among the airplanes of a type, if there are any.
    pub(super) fn of_fleet(&self, aircraft_type: Option<AircraftType>) -> Option<i64> {
        self.types.get(&aircraft_type?).copied()
    }

    /// Returns whether an airport has a minimum after a leg of this type. Zero is the default of an airport, but a
    /// deliberate value in a rule.
    pub(super) fn is_set_at(
        &self,
        airport: AirportCode,
        aircraft_type: Option<AircraftType>,
    ) -> bool {
        let minimum = self.of_airport(airport, aircraft_type);
        matches!(minimum, AirportMinimum::Rule(_)) || minimum.microseconds() > 0
    }

    /// Returns an airport's minimum after a leg of this type, which is zero if the airport is not registered.
    pub(super) fn at(&self, airport: AirportCode, aircraft_type: Option<AircraftType>) -> i64 {
        self.of_airport(airport, aircraft_type).microseconds()
    }

    fn of_airport(
        &self,
        airport: AirportCode,
        aircraft_type: Option<AircraftType>,
    ) -> AirportMinimum {
        self.airports.get(&airport).map_or(None.into(), |it| it.after(aircraft_type))
    }

    /// Returns the violations that the projections would find between two consecutive legs of a rotation.
    pub(super) fn check_turn(
        &self,
        leg: &RotationLeg,
        next: &RotationLeg,
        airplane: Option<&AirplaneRow>,
    ) -> impl Iterator<Item = TurnViolation> {
        let airport = move || self.of_airport(leg.arrival_airport, leg.aircraft_type);
        check_turn(leg, next, airport, airplane.map(|it| (it.registration, it.minimum_ground_time)))
    }

    /// Returns whether `next` can follow `leg` without a violation.
    pub(super) fn connects(
        &self,
        leg: &RotationLeg,
        next: &RotationLeg,
        airplane: Option<&AirplaneRow>,
    ) -> bool {
        self.check_turn(leg, next, airplane).next().is_none()
    }
}

/// Returns whether `next` continues the flight of `leg` on the same day of origin.
pub(super) fn continues(leg: &Leg, next: &Leg) -> bool {
    let (one, other) = (leg.designator, next.designator);
    (one.flight, one.day_of_origin, leg.arrival_airport)
        == (other.flight, other.day_of_origin, other.departure_airport)
        && leg.block.arrival() <= next.block.departure()
}

/// Receives the key and the value of a row.
type RowVisitor<'a, R = rows::Result<()>> = dyn FnMut(&[u8], &[u8]) -> R + 'a;

/// Visits all rows of a large table in key order. Fails with 57014 once the statement is cancelled.
pub(super) fn scan(
    snapshot: &Snapshot,
    table: u8,
    cancel: &Cancel,
    visitor: &mut RowVisitor<'_>,
) -> Result<()> {
    try_scan(snapshot, table, cancel, &mut |key, value| Ok(visitor(key, value)?))
}

/// Like [`scan`], for a visitor that can fail the statement.
pub(super) fn try_scan(
    snapshot: &Snapshot,
    table: u8,
    cancel: &Cancel,
    visitor: &mut RowVisitor<'_, Result<()>>,
) -> Result<()> {
    let mut visited = cancel.check();
    snapshot.visit(&Range::prefix(Key::table(table)), Direction::Forward, &mut |key, value| {
        visited = visitor(key, value).and_then(|()| cancel.check());
        Ok(if visited.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    visited
}

/// Returns the rotations that have an airplane.
pub(super) fn flown_rotations(snapshot: &Snapshot) -> Result<FxHashSet<RotationId>> {
    let assignments = all_rows(snapshot, table::ASSIGNMENTS, AssignedRotation::decode)?;
    Ok(assignments.iter().map(|it| it.rotation).collect())
}

/// Reads all rows of a table in key order.
pub(super) fn all_rows<T>(
    snapshot: &Snapshot,
    table: u8,
    decode: impl Fn(&[u8], &[u8]) -> rows::Result<T>,
) -> Result<Vec<T>> {
    let mut rows = Vec::new();
    snapshot.visit(&Range::prefix(Key::table(table)), Direction::Forward, &mut |key, value| {
        rows.push(decode(key, value)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(rows)
}
