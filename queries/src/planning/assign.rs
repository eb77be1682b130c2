//! Assigns airplanes to unassigned rotations with a greedy algorithm.
//!
//! An airplane qualifies if it has the aircraft type of the rotation's legs, is free for the whole rotation and the
//! minimum ground times around it, and connects at the right airports with its previous and next rotation. Rotations
//! are processed in departure order. Among the qualifying airplanes, the one that has been ready longest is chosen. An
//! airplane without an earlier rotation is the last choice.

use std::ops::ControlFlow;

use rotabase_engine::schedule::{
    AggregateId, AircraftType, AirportCode, Command, LegId, Registration, RotationId,
};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::error::Result;
use crate::projection::assignment::{AssignedRotation, Ends};
use crate::projection::key::{Key, table};
use crate::projection::row::{AirplaneRow, AirportRow, RotationRow};
use crate::projection::rows::{Direction, Range, ReadRows};
use crate::projection::{RotationLeg, Snapshot};
use crate::tables::CommandRequest;

/// The number of legs per batch of lookups. Each batch reads the store in key order.
const LOOKUP_BATCH: usize = 1 << 14;

/// The reason why a rotation remains unassigned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeftBecause {
    /// At least one of the rotation's legs has no aircraft type, or the legs have different types.
    NoType,
    /// No airplane has this type.
    NoAirplane(AircraftType),
    /// Every airplane of this type has another rotation that overlaps this one or leaves too little ground time.
    NoneFree(AircraftType),
    /// No free airplane of this type connects with the rotation's first and last airport. The code is that of the first
    /// airport.
    NoneThere(AircraftType, AirportCode),
}

/// The result of [`assign`].
#[derive(Clone, Debug, Default)]
pub struct Assigned {
    /// The new assignments.
    pub airplanes: Vec<(Registration, RotationId)>,
    /// The name of each rotation that remains unassigned, or its id if it has no name, with the reason.
    pub left: Vec<(String, LeftBecause)>,
}

impl Assigned {
    /// Returns the commands that make the assignments.
    pub fn commands(&self) -> impl Iterator<Item = CommandRequest> {
        self.airplanes.iter().flat_map(|(registration, rotation)| {
            let request = |id, command| CommandRequest { id, expected_version: None, command };
            [
                request(AggregateId::Rotation(*rotation), Command::RequireRotation),
                request(AggregateId::Airplane(*registration), Command::AddRotation(*rotation)),
            ]
        })
    }
}

/// Tries to choose an airplane for each rotation that has legs but no airplane.
pub fn assign(snapshot: &Snapshot) -> Result<Assigned> {
    let mut flown: FxHashMap<Registration, Vec<Ends>> = FxHashMap::default();
    let mut taken: FxHashSet<RotationId> = FxHashSet::default();
    for it in all(snapshot, table::ASSIGNMENTS, AssignedRotation::decode)? {
        taken.insert(it.rotation);
        flown.entry(it.registration).or_default().extend(it.ends);
    }
    let mut rotations = all(snapshot, table::ROTATIONS, RotationRow::decode)?;
    rotations.retain(|row| row.legs > 0 && !taken.contains(&row.id));
    let open = open_rotations(snapshot, rotations)?;
    let airports = all(snapshot, table::AIRPORTS, AirportRow::decode)?;
    let minimum = |row: AirportRow| (row.code, row.minimum_ground_time.microseconds());
    let minimums: FxHashMap<_, _> = airports.into_iter().map(minimum).collect();
    let mut fleet: FxHashMap<AircraftType, Vec<Airplane>> = FxHashMap::default();
    for row in all(snapshot, table::AIRPLANES, AirplaneRow::decode)? {
        let Some(ty) = row.aircraft_type else { continue };
        let mut flies = flown.remove(&row.registration).unwrap_or_default();
        flies.sort_unstable_by_key(|ends| ends.first.departure);
        let minimum = row.minimum_ground_time.microseconds();
        fleet.entry(ty).or_default().push(Airplane::new(row.registration, minimum, flies));
    }
    Ok(match_up(open, &mut fleet, &minimums))
}

fn all<T>(
    snapshot: &Snapshot,
    table: u8,
    decode: impl Fn(&[u8], &[u8]) -> crate::projection::rows::Result<T>,
) -> Result<Vec<T>> {
    let mut rows = Vec::new();
    snapshot.visit(&Range::prefix(Key::table(table)), Direction::Forward, &mut |key, value| {
        rows.push(decode(key, value)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(rows)
}

/// A rotation without an airplane.
#[derive(Clone, Debug)]
struct OpenRotation {
    id: RotationId,
    name: String,
    ends: Ends,
    /// The aircraft type, if all legs have the same one.
    ty: Option<AircraftType>,
}

/// Reads each rotation's first leg, last leg and aircraft type, and sorts the rotations by departure.
fn open_rotations(snapshot: &Snapshot, rows: Vec<RotationRow>) -> Result<Vec<OpenRotation>> {
    let (mut open, mut legs) = (Vec::with_capacity(rows.len()), Vec::new());
    let mut types = RotationTypes::default();
    for row in rows {
        let within = snapshot.rotation_legs(row.id)?;
        let Some((first, last)) = within.first().copied().zip(within.last().copied()) else {
            continue;
        };
        legs.extend(within.iter().map(|leg: &RotationLeg| (leg.id, open.len())));
        if legs.len() >= LOOKUP_BATCH {
            types.look_up(snapshot, &mut legs)?;
        }
        let name = row.name.unwrap_or_else(|| row.id.to_string());
        open.push(OpenRotation { id: row.id, name, ends: Ends { first, last }, ty: None });
    }
    types.look_up(snapshot, &mut legs)?;
    for (at, rotation) in open.iter_mut().enumerate() {
        rotation.ty = types.0.get(&at).copied().flatten();
    }
    open.sort_by_key(|rotation| (rotation.ends.first.departure, rotation.id));
    Ok(open)
}

/// The common aircraft type of each rotation's legs, by rotation index. `None` if the types differ or are missing.
#[derive(Default)]
struct RotationTypes(FxHashMap<usize, Option<AircraftType>>);

impl RotationTypes {
    fn look_up(&mut self, snapshot: &Snapshot, legs: &mut Vec<(LegId, usize)>) -> Result<()> {
        let ids: Vec<LegId> = legs.iter().map(|(id, _)| *id).collect();
        let found = snapshot.legs(&ids)?;
        for ((_, rotation), row) in legs.drain(..).zip(found) {
            let ty = row.and_then(|row| row.leg.aircraft_type);
            let known = self.0.entry(rotation).or_insert(ty);
            *known = known.filter(|known| Some(*known) == ty);
        }
        Ok(())
    }
}

/// An airplane with its minimum ground time in microseconds and its rotations in departure order.
#[derive(Clone, Debug)]
struct Airplane {
    registration: Registration,
    minimum: i64,
    flies: Vec<Ends>,
    /// The airplane's rotations that overlap the next one in departure order. Such a rotation can still be in progress
    /// after the next one has ended.
    overlapping: Vec<Ends>,
}

/// How well an airplane suits a rotation, ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// The airplane qualifies. The value is the time at which its minimum ground time after the previous rotation ends,
    /// in microseconds since 2000-01-01 UTC.
    Ready(i64),
    /// The airplane qualifies, and has no earlier rotation.
    New,
    /// The airplane is free, but its previous or next rotation is at a different airport.
    Elsewhere,
    Busy,
}

impl Airplane {
    fn new(registration: Registration, minimum: i64, flies: Vec<Ends>) -> Self {
        let pairs = flies.windows(2).filter(|it| it[0].last.arrival > it[1].first.departure);
        let overlapping = pairs.map(|it| it[0]).collect();
        Self { registration, minimum, flies, overlapping }
    }

    fn fit(&self, ends: &Ends, minimums: &FxHashMap<AirportCode, i64>) -> Fit {
        let at = self.place(ends);
        let (before, after) = (at.checked_sub(1).map(|at| self.flies[at]), self.flies.get(at));
        let ready = |leg: &RotationLeg| {
            let airport = minimums.get(&leg.arrival_airport).copied().unwrap_or_default();
            leg.arrival.0.saturating_add(airport.max(self.minimum))
        };
        let follows = |leg: &RotationLeg, next: &RotationLeg| ready(leg) <= next.departure.0;
        let is_free = before.is_none_or(|it| follows(&it.last, &ends.first))
            && after.is_none_or(|it| follows(&ends.last, &it.first));
        let is_in_progress = |it: &Ends| {
            it.first.departure <= ends.first.departure && ends.first.departure < it.last.arrival
        };
        if !is_free || self.overlapping.iter().any(is_in_progress) {
            return Fit::Busy;
        }
        let connects =
            |leg: &RotationLeg, next: &RotationLeg| leg.arrival_airport == next.departure_airport;
        let is_there = before.is_none_or(|it| connects(&it.last, &ends.first))
            && after.is_none_or(|it| connects(&ends.last, &it.first));
        match before {
            _ if !is_there => Fit::Elsewhere,
            Some(before) => Fit::Ready(ready(&before.last)),
            None => Fit::New,
        }
    }

    /// Returns the index at which a rotation would be inserted into the airplane's rotations, `self.flies`.
    fn place(&self, ends: &Ends) -> usize {
        self.flies.partition_point(|it| it.first.departure <= ends.first.departure)
    }
}

fn match_up(
    open: Vec<OpenRotation>,
    fleet: &mut FxHashMap<AircraftType, Vec<Airplane>>,
    minimums: &FxHashMap<AirportCode, i64>,
) -> Assigned {
    let mut assigned = Assigned::default();
    for OpenRotation { id, name, ends, ty } in open {
        let Some(ty) = ty else {
            assigned.left.push((name, LeftBecause::NoType));
            continue;
        };
        let airplanes = fleet.get_mut(&ty).map_or(&mut [][..], |airplanes| airplanes);
        let fits = airplanes.iter_mut().map(|it| (it.fit(&ends, minimums), it));
        let best = fits.min_by_key(|(fit, airplane)| (*fit, airplane.registration));
        match best {
            None => assigned.left.push((name, LeftBecause::NoAirplane(ty))),
            Some((Fit::Busy, _)) => assigned.left.push((name, LeftBecause::NoneFree(ty))),
            Some((Fit::Elsewhere, _)) => {
                let from = ends.first.departure_airport;
                assigned.left.push((name, LeftBecause::NoneThere(ty, from)));
            }
            Some((Fit::Ready(_) | Fit::New, airplane)) => {
                let at = airplane.place(&ends);
                airplane.flies.insert(at, ends);
                assigned.airplanes.push((airplane.registration, id));
            }
        }
    }
    assigned
}

#[cfg(test)]
mod tests {
    use rotabase_engine::schedule::UtcTime;
    use uuid::Uuid;

    use super::*;

    /// Returns a rotation of one leg with the given number, airports and times.
    fn rotation(at: u128, [from, to]: [&str; 2], departure: i64, arrival: i64) -> OpenRotation {
        let leg = RotationLeg {
            rotation: RotationId(Uuid::from_u128(at)),
            id: LegId(Uuid::from_u128(at)),
            departure: UtcTime(departure),
            arrival: UtcTime(arrival),
            departure_airport: from.parse().unwrap(),
            arrival_airport: to.parse().unwrap(),
        };
        let (name, ty) = (format!("R{at}"), "320".parse().ok());
        OpenRotation { id: leg.rotation, name, ends: Ends { first: leg, last: leg }, ty }
    }

    fn airplane(registration: &str, flies: &[OpenRotation]) -> Airplane {
        let flies = flies.iter().map(|it| it.ends).collect();
        Airplane::new(registration.parse().unwrap(), 5, flies)
    }

    fn matched(
        open: Vec<OpenRotation>,
        fleet: Vec<Airplane>,
    ) -> (Vec<(String, u128)>, Vec<String>) {
        let ty = "320".parse().unwrap();
        let minimums = FxHashMap::from_iter([("FRA".parse().unwrap(), 10)]);
        let found = match_up(open, &mut FxHashMap::from_iter([(ty, fleet)]), &minimums);
        let airplanes = found.airplanes.iter().map(|(it, id)| (it.to_string(), id.0.as_u128()));
        let left = found.left.iter().map(|(name, why)| format!("{name} {why:?}"));
        (airplanes.collect(), left.collect())
    }

    #[test]
    fn airplane_that_has_been_ready_longest_is_assigned_first() {
        let fleet = vec![
            airplane("A", &[rotation(90, ["MUC", "FRA"], 0, 40)]),
            airplane("B", &[rotation(91, ["MUC", "FRA"], 0, 30)]),
            airplane("C", &[]),
        ];
        let open = vec![
            rotation(1, ["FRA", "JFK"], 50, 60),
            rotation(2, ["FRA", "JFK"], 51, 61),
            rotation(3, ["FRA", "JFK"], 52, 62),
            rotation(4, ["FRA", "JFK"], 53, 63),
            rotation(5, ["JFK", "FRA"], 64, 70),
            rotation(6, ["JFK", "FRA"], 65, 70),
        ];
        let (airplanes, left) = matched(open, fleet);
        let expected = [("B", 1), ("A", 2), ("C", 3), ("B", 6)].map(|(it, id)| (it.to_owned(), id));
        assert_eq!(airplanes, expected);
        // All airplanes are in the air when R4 departs, and none has had its minimum ground time when R5 does.
        assert_eq!(left, ["R4 NoneFree(320)", "R5 NoneFree(320)"]);
    }

    #[test]
    fn an_airplane_is_busy_until_its_longest_rotation_ends() {
        let flies = [rotation(90, ["MUC", "FRA"], 0, 100), rotation(91, ["MUC", "FRA"], 10, 20)];
        let open = vec![rotation(1, ["FRA", "JFK"], 50, 60)];
        let (airplanes, left) = matched(open, vec![airplane("A", &flies)]);
        assert_eq!(airplanes, []);
        assert_eq!(left, ["R1 NoneFree(320)"]);
    }

    #[test]
    fn assigned_rotation_must_connect_with_the_next_one() {
        let later = rotation(90, ["MUC", "FRA"], 100, 110);
        let (airplanes, left) = matched(
            vec![
                rotation(1, ["FRA", "JFK"], 10, 20),
                rotation(2, ["FRA", "MUC"], 10, 98),
                rotation(3, ["FRA", "MUC"], 10, 95),
            ],
            vec![airplane("A", &[later])],
        );
        assert_eq!(airplanes, [("A".to_owned(), 3)]);
        assert_eq!(left, ["R1 NoneThere(320, FRA)", "R2 NoneFree(320)"]);
    }
}
