//! Assigns airplanes to unassigned rotations with a greedy algorithm that adds no violation.
//!
//! An airplane qualifies if it has the aircraft type of the rotation's legs, its minimum ground time allows every turn
//! of the rotation, it is free for the whole rotation and the minimum ground times around it, and it connects at the
//! right airports with its previous and next rotation. It must also meet its maintenance periods, and must not be
//! banned from an airport of the rotation.
//!
//! Rotations are processed in departure order. An airplane without an earlier rotation is the last choice. Otherwise
//! the airplane with the largest minimum is chosen, which saves the faster ones for rotations with short turns, and
//! then the one that has been ready longest. An assignment can make an earlier rotation connect, so the remaining
//! rotations are retried until none fits.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use rotabase_engine::schedule::{
    AggregateId, AircraftType, AirportCode, Command, Registration, RotationId,
};
use rotabase_executor::tables::CommandRequest;
use rotabase_executor::tables::command::request;
use rotabase_projection::Snapshot;
use rotabase_projection::assignment::AssignedRotation;
use rotabase_projection::key::table;
use rotabase_projection::row::{AirplaneRow, RotationRow};
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;
use rustc_hash::{FxHashMap, FxHashSet};

use super::closures::{Closure, Closures};
use super::ground::{GroundMinimums, all_rows};
use super::maintenance::Maintenance;
use super::new_turns::NewTurns;
use super::open_rotations::{Equipment, OpenRotation, Span, open_rotations};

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
    /// Every airplane of this type that otherwise qualifies would miss a maintenance period.
    Maintenance(AircraftType),
    /// Every airplane of this type that otherwise qualifies is banned from an airport of the rotation, such as this one.
    Banned(AircraftType, AirportCode),
    /// A ground time within the rotation is below the minimum of the airplanes.
    ShortTurn {
        /// The aircraft type.
        ty: AircraftType,
        /// The airport of the shortest turn.
        airport: AirportCode,
        /// Its ground time in microseconds.
        ground: i64,
        /// Whether this holds for every airplane of the type, and not only for the available ones.
        of_all: bool,
    },
}

/// The result of [`assign`].
#[derive(Clone, Debug, Default)]
pub struct Assigned {
    /// The new assignments.
    pub airplanes: Vec<(Registration, RotationId)>,
    /// The name of each rotation that remains unassigned, or its id if it has no name, with the reason.
    pub left: Vec<(String, LeftBecause)>,
    /// The number of rotations that were skipped because all their legs are surface transport.
    pub surface: usize,
    /// The aggregates that must not change until the assignments are stored, or these could add violations.
    pub depends_on: BTreeSet<AggregateId>,
    /// The airports at which the assignments create turns without a minimum ground time.
    lacking_minimums: BTreeSet<AirportCode>,
}

impl Assigned {
    /// Returns the commands that make the assignments.
    pub fn commands(&self) -> impl Iterator<Item = CommandRequest> {
        self.airplanes.iter().flat_map(|(registration, rotation)| {
            [
                request(AggregateId::Rotation(*rotation), Command::RequireRotation),
                request(AggregateId::Airplane(*registration), Command::AddRotation(*rotation)),
            ]
        })
    }
}

/// Tries to choose an airplane for each rotation that has legs but no airplane. Fails with 55000 if that creates a turn
/// without a minimum ground time.
pub fn assign(snapshot: &Snapshot, closures: &[Closure], cancel: &Cancel) -> Result<Assigned> {
    let closures = Closures::bans_of(snapshot, closures, cancel)?;
    let minimums = GroundMinimums::read(snapshot)?;
    let mut assigned: FxHashMap<Registration, Vec<Span>> = FxHashMap::default();
    let mut taken: FxHashSet<RotationId> = FxHashSet::default();
    for it in all_rows(snapshot, table::ASSIGNMENTS, AssignedRotation::decode)? {
        taken.insert(it.rotation);
        let span = it.ends.map(|ends| Span::new(&ends, &minimums));
        assigned.entry(it.registration).or_default().extend(span);
    }
    let mut rotations = all_rows(snapshot, table::ROTATIONS, RotationRow::decode)?;
    rotations.retain(|row| row.legs > 0 && !taken.contains(&row.id));
    let open = open_rotations(snapshot, rotations, &minimums, &closures, cancel)?;
    closures.check_uses(&open.iter().flat_map(|it| &it.uses).copied().collect())?;

    let airplanes = all_rows(snapshot, table::AIRPLANES, AirplaneRow::decode)?;
    let mut fleet = Fleet::default();
    for row in &airplanes {
        let Some(ty) = row.aircraft_type else { continue };
        let flies = assigned.remove(&row.registration).unwrap_or_default();
        let minimum = row.minimum_ground_time.microseconds();
        let banned = closures.banned_airports(row);
        let airplane = Airplane { banned, ..Airplane::new(row.registration, minimum, flies) };
        fleet.entry(ty).or_default().push(airplane);
    }
    let maintenance = Maintenance::read(snapshot, &open, cancel)?;
    let mut assigned = match_up(open, &mut fleet, &maintenance, cancel)?;

    let mut turns = NewTurns::new(snapshot, &minimums);
    turns.add_airports(assigned.lacking_minimums.iter().copied());
    turns.check()?;

    if !assigned.airplanes.is_empty() {
        // A rotation is assigned by a command to the airplane, so any airplane could take one of these rotations.
        assigned
            .depends_on
            .extend(airplanes.iter().map(|it| AggregateId::Airplane(it.registration)));
    }
    Ok(assigned)
}

/// The airplanes by aircraft type.
type Fleet = FxHashMap<AircraftType, Vec<Airplane>>;

/// An airplane with its minimum ground time in microseconds and its rotations in departure order.
#[derive(Clone, Debug)]
struct Airplane {
    registration: Registration,
    minimum: i64,
    flies: Vec<Span>,
    /// The airplane's rotations that overlap the next one in departure order. Such a rotation can still be in progress
    /// after the next one has ended.
    overlapping: Vec<Span>,
    /// The airports from which it is banned.
    banned: BTreeSet<AirportCode>,
}

/// How well an airplane's other rotations suit a rotation, ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// The rotation fits. The values are the airplane's minimum ground time, and the time at which that ends after the
    /// previous rotation.
    Ready(Reverse<i64>, i64),
    /// The rotation fits, and the airplane has no earlier rotation. The value is its minimum ground time.
    New(Reverse<i64>),
    /// The airplane is free, but its previous or next rotation is at a different airport.
    Elsewhere,
    Busy,
}

impl Airplane {
    fn new(registration: Registration, minimum: i64, mut flies: Vec<Span>) -> Self {
        // The violations between rotations are checked in this order.
        flies.sort_unstable_by_key(|span| (span.departure, span.rotation));
        let pairs = flies.windows(2).filter(|it| it[0].arrival > it[1].departure);
        let overlapping = pairs.map(|it| it[0]).collect();
        Self { registration, minimum, flies, overlapping, banned: BTreeSet::new() }
    }

    /// Returns an airport of the rotation from which the airplane is banned.
    fn ban(&self, rotation: &OpenRotation) -> Option<AirportCode> {
        rotation.uses.iter().map(|(airport, _)| *airport).find(|it| self.banned.contains(it))
    }

    /// Returns whether the airplane can fly the rotation's turns without a new violation.
    fn can_turn(&self, rotation: &OpenRotation) -> bool {
        rotation.shortest_turn.is_none_or(|(ground, _)| self.minimum <= ground)
    }

    fn fit(&self, span: &Span) -> Fit {
        let (before, after) = self.neighbours(span);
        let ready = |it: &Span| it.arrival.saturating_add(it.airport_minimum.max(self.minimum));
        let blocks = |it: &Span| it.departure <= span.departure && span.departure < ready(it);
        if before.is_some_and(blocks)
            || after.is_some_and(|it| it.departure < ready(span))
            || self.overlapping.iter().any(blocks)
        {
            return Fit::Busy;
        }
        let is_there = before.is_none_or(|it| it.destination == span.origin)
            && after.is_none_or(|it| span.destination == it.origin);
        match before {
            _ if !is_there => Fit::Elsewhere,
            Some(before) => Fit::Ready(Reverse(self.minimum), ready(before)),
            None => Fit::New(Reverse(self.minimum)),
        }
    }

    /// Returns the airplane's rotations that depart directly before and after a rotation.
    fn neighbours(&self, span: &Span) -> (Option<&Span>, Option<&Span>) {
        let (before, after) = self.flies.split_at(self.position(span));
        (before.last(), after.first())
    }

    /// Returns the index at which a rotation would be inserted into `self.flies`.
    fn position(&self, span: &Span) -> usize {
        // Most rotations are appended.
        if self.flies.last().is_none_or(|it| it.departure <= span.departure) {
            return self.flies.len();
        }
        self.flies.partition_point(|it| it.departure <= span.departure)
    }
}

fn match_up(
    mut open: Vec<OpenRotation>,
    fleet: &mut Fleet,
    maintenance: &Maintenance,
    cancel: &Cancel,
) -> Result<Assigned> {
    let count = open.len();
    open.retain(|rotation| rotation.equipment != Equipment::Surface);
    let mut assigned = Assigned { surface: count - open.len(), ..Assigned::default() };
    // The passes alternate in direction, so that one pass extends a sequence of rotations all the way.
    loop {
        let count = open.len();
        open.retain(|it| cancel.check().is_err() || !place(it, fleet, maintenance, &mut assigned));
        cancel.check()?;
        if open.len() == count {
            break;
        }
        open.reverse();
    }
    open.sort_by_key(|rotation| (rotation.span.departure, rotation.span.rotation));
    for rotation in open {
        cancel.check()?;
        let reason = explain(&rotation, fleet);
        assigned.left.push((rotation.name, reason));
    }
    Ok(assigned)
}

/// Gives a rotation to the best airplane that qualifies. Returns whether there is one.
fn place(
    rotation: &OpenRotation,
    fleet: &mut Fleet,
    maintenance: &Maintenance,
    assigned: &mut Assigned,
) -> bool {
    let (Equipment::Type(ty), span) = (rotation.equipment, rotation.span) else { return false };
    let airplanes = fleet.get_mut(&ty).into_iter().flatten();
    let airplanes = airplanes.filter(|it| it.can_turn(rotation) && it.ban(rotation).is_none());
    let fits = airplanes.map(|it| (it.fit(&span), it)).filter(|(fit, _)| *fit < Fit::Elsewhere);
    let fits = fits.filter(|(_, it)| {
        let neighbours = <[_; 2]>::from(it.neighbours(&span)).map(|it| it.map(|it| it.rotation));
        maintenance.allows(it.registration, neighbours, span.rotation)
    });
    // The airplanes are ordered by registration, and the first of equal ones is chosen.
    let Some((_, airplane)) = fits.min_by_key(|(fit, _)| *fit) else { return false };
    let (before, after) = airplane.neighbours(&span);
    let rotations = before.into_iter().chain([&span]).chain(after);
    assigned.depends_on.extend(rotations.map(|it| AggregateId::Rotation(it.rotation)));
    assigned.depends_on.extend([span.origin, span.destination].map(AggregateId::Airport));
    if airplane.minimum == 0 {
        let arrivals = before.into_iter().chain(after.map(|_| &span));
        let lacking = arrivals.filter(|it| !it.has_airport_minimum);
        assigned.lacking_minimums.extend(lacking.map(|it| it.destination));
    }

    assigned.airplanes.push((airplane.registration, span.rotation));
    airplane.flies.insert(airplane.position(&span), span);
    true
}

/// Returns the reason why no airplane qualifies for a rotation.
fn explain(rotation: &OpenRotation, fleet: &Fleet) -> LeftBecause {
    let Equipment::Type(ty) = rotation.equipment else { return LeftBecause::NoType };
    let airplanes = fleet.get(&ty).map_or(&[][..], Vec::as_slice);
    let Some(best) = airplanes.iter().map(|it| it.fit(&rotation.span)).min() else {
        return LeftBecause::NoAirplane(ty);
    };

    let is_available =
        |it: &&Airplane| it.can_turn(rotation) && it.fit(&rotation.span) < Fit::Elsewhere;
    // An airplane without a ban sorts first. Only its maintenance can have excluded it.
    if let Some(ban) = airplanes.iter().filter(is_available).map(|it| it.ban(rotation)).min() {
        return ban.map_or(LeftBecause::Maintenance(ty), |it| LeftBecause::Banned(ty, it));
    }

    let of_all = !airplanes.iter().any(|it| it.can_turn(rotation));
    match rotation.shortest_turn {
        Some((ground, airport)) if of_all || best < Fit::Elsewhere => {
            LeftBecause::ShortTurn { ty, airport, ground, of_all }
        }
        _ if best == Fit::Busy => LeftBecause::NoneFree(ty),
        _ => LeftBecause::NoneThere(ty, rotation.span.origin),
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    /// Returns a rotation of one leg with the given number, airports and times.
    fn rotation(at: u128, [from, to]: [&str; 2], departure: i64, arrival: i64) -> OpenRotation {
        let span = Span {
            rotation: RotationId(Uuid::from_u128(at)),
            departure,
            arrival,
            origin: from.parse().unwrap(),
            destination: to.parse().unwrap(),
            airport_minimum: if to == "FRA" { 10 } else { 0 },
            has_airport_minimum: to == "FRA",
        };
        let equipment = Equipment::Type("320".parse().unwrap());
        OpenRotation {
            name: format!("R{at}"),
            span,
            equipment,
            shortest_turn: None,
            uses: BTreeSet::new(),
        }
    }

    fn airplane(registration: &str, flies: &[OpenRotation]) -> Airplane {
        let flies = flies.iter().map(|it| it.span).collect();
        Airplane::new(registration.parse().unwrap(), 5, flies)
    }

    fn matched(
        open: Vec<OpenRotation>,
        fleet: Vec<Airplane>,
    ) -> (Vec<(String, u128)>, Vec<String>) {
        let ty = "320".parse().unwrap();
        let found = match_up(
            open,
            &mut FxHashMap::from_iter([(ty, fleet)]),
            &Maintenance::default(),
            &Cancel::default(),
        )
        .unwrap();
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
        assert_eq!(left, ["R1 NoneFree(320)", "R2 NoneFree(320)"], "R3 now occupies the airplane");
    }
}
