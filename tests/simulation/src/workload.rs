//! Generates statements on a few airports, airplanes, rotations and flights, so that clients conflict.
//!
//! Almost every accepted command emits exactly one event, so a statement's event count is predictable. The rotations of
//! a group are always renamed together, so differing names reveal a partially visible statement.
//!
//! One airport per shard has only two values and is often removed. Its commands are often empty or refused.

use std::sync::atomic::{AtomicI64, Ordering};

use rotabase_engine::position::ShardId;
use rotabase_engine::schedule::{
    AggregateId, AirportCode, BlockTime, ChildRow, Command, DayOfOrigin, FlightDesignator,
    FlightId, FlightNumber, GroundTimeRule, Leg, LegId, MaintenancePeriod, MinimumGroundTime,
    PeriodId, Registration, RotationId, Schedule, Suffix, UtcTime,
};
use rotabase_queries::projection::Snapshot;
use rotabase_raft::placement::shard_of;
use uuid::Uuid;

use crate::planning::move_line;
use crate::random::SeededRandom;
use crate::shape::{Shape, StatementKind};

/// The shards of each group of rotations that are renamed together, modulo the number of shards.
const GROUPS: [&[u16]; 3] = [&[0, 1], &[0, 1, 2], &[2, 1]];

/// The number of lists that transactions append to.
const LISTS: u16 = 4;

/// The maximum number of statements in one pipeline.
const SERIES_MAX: usize = 6;

const HOUR: i64 = 3_600_000_000;

/// A list of commands that commit atomically.
pub(crate) type Statement = Vec<(AggregateId, Command)>;

/// Generates random statements.
#[derive(Debug)]
pub(crate) struct Workload {
    airports: Vec<AirportCode>,
    airplanes: Vec<Registration>,
    /// Rotations that are renamed together.
    groups: Vec<Vec<RotationId>>,
    /// The rotations that hold legs, spread evenly over the shards.
    rotations: Vec<RotationId>,
    /// One rotation in each shard, which shows that the shard accepts writes after the faults.
    probes: Vec<RotationId>,
    /// The airport of each shard whose values repeat.
    repeated_airports: Vec<AggregateId>,
    /// The rotations whose names hold the lists. Only list transactions rename them.
    pub(crate) lists: Vec<RotationId>,
    /// The number of hours in which legs depart.
    hours: u64,
    /// The source of unique names and ground times.
    next: AtomicI64,
}

impl Workload {
    pub(crate) fn new(shape: &Shape) -> Self {
        let airport = |code: &str| code.parse().expect("an airport code");
        let airplane = |registration: &str| registration.parse().expect("a registration");
        let shards = shape.shards;
        let mut unused = (1_u128..).map(|number| RotationId(Uuid::from_u128(number)));
        let mut rotation_in = |shard: u16| {
            let is_there = |id: &RotationId| {
                shard_of::<Schedule>(&AggregateId::Rotation(*id), shards).0 == shard % shards
            };
            unused.find(is_there).expect("each shard gets some")
        };
        let repeated = |shard| AggregateId::Airport(airport_in('R', ShardId(shard), shards));

        Self {
            airports: ["FRA", "MUC", "JFK", "LHR"].map(airport).to_vec(),
            airplanes: ["D-AIZA", "D-AIZB", "D-AIZC"].map(airplane).to_vec(),
            groups: GROUPS.map(|it| it.iter().copied().map(&mut rotation_in).collect()).to_vec(),
            rotations: (0..shape.rotations).map(&mut rotation_in).collect(),
            probes: (0..shards).map(&mut rotation_in).collect(),
            lists: (0..LISTS).map(&mut rotation_in).collect(),
            repeated_airports: (0..shards).map(repeated).collect(),
            hours: shape.hours,
            next: AtomicI64::new(1),
        }
    }

    fn next(&self) -> i64 {
        self.next.fetch_add(1, Ordering::Relaxed)
    }

    fn ground_time(&self) -> MinimumGroundTime {
        MinimumGroundTime::new(0, 0, self.next()).expect("not negative")
    }

    fn name(&self) -> Option<String> {
        Some(format!("R{}", self.next()))
    }

    /// Returns the statements that create the initial schedule.
    pub(crate) fn foundation(&self) -> Vec<Statement> {
        let mut statements: Vec<Statement> = Vec::new();
        for airport in &self.airports {
            let command = Command::RegisterAirport(self.ground_time());
            statements.push(vec![(AggregateId::Airport(*airport), command)]);
        }
        for airplane in &self.airplanes {
            let command = Command::RegisterAirplane {
                aircraft_type: None,
                minimum_ground_time: self.ground_time(),
            };
            statements.push(vec![(AggregateId::Airplane(*airplane), command)]);
        }
        let create = |id: &RotationId, name: Option<String>| {
            (AggregateId::Rotation(*id), Command::CreateRotation(name))
        };
        for group in &self.groups {
            let name = self.name();
            statements.push(group.iter().map(|id| create(id, name.clone())).collect());
        }
        for rotation in self.rotations.iter().chain(&self.probes).chain(&self.lists) {
            statements.push(vec![create(rotation, None)]);
        }
        statements
    }

    /// Returns statements that write to every shard. They must succeed once the faults have stopped.
    pub(crate) fn everything(&self) -> Vec<Statement> {
        let rename = |id: &RotationId, name: Option<String>| {
            (AggregateId::Rotation(*id), Command::RenameRotation(name))
        };
        let mut statements: Vec<Statement> = Vec::new();
        let rotations = self.rotations.iter().chain(&self.probes);
        statements.extend(rotations.map(|id| vec![rename(id, self.name())]));
        for group in &self.groups {
            let name = self.name();
            statements.push(group.iter().map(|id| rename(id, name.clone())).collect());
        }
        statements.extend(self.airports.iter().map(|airport| vec![self.change_airport(*airport)]));
        statements.extend(self.airplanes.iter().map(|id| vec![self.change_airplane(*id)]));
        statements
    }

    /// Returns a statement that changes a rotation in the shard with the given number.
    pub(crate) fn probe(&self, shard: usize) -> Statement {
        vec![(AggregateId::Rotation(self.probes[shard]), Command::RenameRotation(self.name()))]
    }

    fn change_airport(&self, airport: AirportCode) -> (AggregateId, Command) {
        let command = Command::ChangeAirportMinimumGroundTime(self.ground_time());
        (AggregateId::Airport(airport), command)
    }

    fn change_airplane(&self, airplane: Registration) -> (AggregateId, Command) {
        let minimum_ground_time = Some(self.ground_time());
        let (aircraft_type, rotation) = (None, None);
        let command = Command::ChangeAirplane { aircraft_type, minimum_ground_time, rotation };
        (AggregateId::Airplane(airplane), command)
    }

    /// Generates a random statement. Existing legs are picked from `seen`.
    pub(crate) fn statement(
        &self,
        kind: StatementKind,
        random: &SeededRandom,
        seen: &Snapshot,
    ) -> Statement {
        match kind {
            StatementKind::RepeatValue => {
                (0..=random.below(2)).map(|_| self.repeat_value(random)).collect()
            }
            StatementKind::WriteChild => vec![self.write_child(random)],
            StatementKind::RenameGroup => self.rename_group(random),
            StatementKind::ChangeGroundTime if random.chance(500) => {
                vec![self.change_airport(*random.pick(&self.airports))]
            }
            StatementKind::ChangeGroundTime => {
                vec![self.change_airplane(*random.pick(&self.airplanes))]
            }
            StatementKind::Assign => {
                let rotation = *random.pick(&self.rotations);
                let command = match random.below(5) {
                    0 => Command::AssignRotation(rotation),
                    1 => Command::UnassignRotation(Some(rotation)),
                    _ => Command::AddRotation(rotation),
                };
                vec![(AggregateId::Airplane(*random.pick(&self.airplanes)), command)]
            }
            StatementKind::AddLeg => vec![self.add_leg(random)],
            StatementKind::RemoveLeg => self.remove_leg(random, seen),
            StatementKind::MoveLeg => self.move_leg(random, seen),
            StatementKind::MoveLine => self.move_line(random, seen),
            StatementKind::AddOpenLeg => {
                let leg = self.leg(random);
                vec![(leg.flight(), Command::ScheduleOpenLeg(Box::new(leg)))]
            }
        }
    }

    /// Adds a new leg to a random rotation.
    pub(crate) fn add_leg(&self, random: &SeededRandom) -> (AggregateId, Command) {
        let command = Command::AddLeg(Box::new(self.leg(random)));
        (AggregateId::Rotation(*random.pick(&self.rotations)), command)
    }

    pub(crate) fn repeated_airport(&self, shard: ShardId) -> AggregateId {
        self.repeated_airports[usize::from(shard.0)]
    }

    pub(crate) fn repeats_values(&self, statement: &Statement) -> bool {
        statement.iter().any(|(id, _)| self.repeated_airports.contains(id))
    }

    fn repeat_value(&self, random: &SeededRandom) -> (AggregateId, Command) {
        let value = repeated_value(random.chance(500));
        let command = match random.below(6) {
            0 => Command::RemoveAirport,
            1 | 2 => Command::RegisterAirport(value),
            _ => Command::ChangeAirportMinimumGroundTime(value),
        };
        (*random.pick(&self.repeated_airports), command)
    }

    /// Returns the number of events that a statement emits on commit, if it is predictable.
    pub(crate) fn events(&self, statement: &Statement) -> Option<usize> {
        // The event count of these commands depends on the airplane's current rotations.
        let is_certain = |command: &Command| {
            !matches!(
                command,
                Command::AssignRotation(_) | Command::AddRotation(_) | Command::UnassignRotation(_)
            )
        };
        (!self.repeats_values(statement) && statement.iter().all(|(_, it)| is_certain(it)))
            .then_some(statement.len())
    }

    /// Adds, changes or removes a maintenance period or a ground time rule.
    fn write_child(&self, random: &SeededRandom) -> (AggregateId, Command) {
        let (owner, row) = if random.chance(650) {
            let (id, leg) = (PeriodId(Uuid::from_u128(random.below(2).into())), self.leg(random));
            let airport = random.chance(500).then_some(leg.arrival_airport);
            let period = MaintenancePeriod {
                id,
                airport,
                time: leg.block,
                description: self.name(),
                revision: 0,
            };
            (AggregateId::Airplane(*random.pick(&self.airplanes)), ChildRow::Period(period))
        } else {
            let aircraft_type = "320".parse().expect("an aircraft type");
            let rule = GroundTimeRule {
                aircraft_type,
                minimum_ground_time: self.ground_time(),
                revision: 0,
            };
            (AggregateId::Airport(*random.pick(&self.airports)), ChildRow::Rule(rule))
        };
        let command = match random.below(5) {
            0 => Command::RemoveChild(row.key()),
            1 | 2 => Command::ChangeChild(Box::new(row)),
            _ => Command::AddChild(Box::new(row)),
        };
        (owner, command)
    }

    /// Generates statements to pipeline. No domain rule rejects them, and consecutive ones usually go to different
    /// shards.
    pub(crate) fn series(&self, random: &SeededRandom) -> Vec<Statement> {
        let rename = |_| {
            let id = AggregateId::Rotation(*random.pick(&self.rotations));
            vec![(id, Command::RenameRotation(self.name()))]
        };
        (0..2 + random.index(SERIES_MAX - 1)).map(rename).collect()
    }

    /// Renames the first few rotations but one, so that some pipelined statements must wait for it and others need not.
    pub(crate) fn rename_most(&self, random: &SeededRandom) -> Statement {
        let first = &self.rotations[..self.rotations.len().min(SERIES_MAX)];
        let spared = *random.pick(first);
        let renamed = first.iter().filter(|id| **id != spared);
        let rename =
            |id: &RotationId| (AggregateId::Rotation(*id), Command::RenameRotation(self.name()));
        renamed.map(rename).collect()
    }

    /// Renames the rotations of one group, or sometimes of all groups.
    pub(crate) fn rename_group(&self, random: &SeededRandom) -> Statement {
        let mut statement = Vec::new();
        let first = random.index(self.groups.len());
        let groups = if random.chance(250) { 0..self.groups.len() } else { first..first + 1 };
        for group in &self.groups[groups] {
            let name = self.name();
            for id in group {
                let command = Command::RenameRotation(name.clone());
                statement.push((AggregateId::Rotation(*id), command));
            }
        }
        statement
    }

    fn remove_leg(&self, random: &SeededRandom, seen: &Snapshot) -> Statement {
        let rotation = *random.pick(&self.rotations);
        let legs = seen.legs_of_rotation(rotation).unwrap_or_default();
        if legs.is_empty() {
            return vec![self.add_leg(random)];
        }
        let command = Command::RemoveLeg { id: random.pick(&legs).leg.id, expected: None };
        vec![(AggregateId::Rotation(rotation), command)]
    }

    fn move_leg(&self, random: &SeededRandom, seen: &Snapshot) -> Statement {
        let (from, to) = (*random.pick(&self.rotations), *random.pick(&self.rotations));
        let legs = seen.legs_of_rotation(from).unwrap_or_default();
        if legs.is_empty() || from == to {
            return vec![self.add_leg(random)];
        }
        let leg = random.pick(&legs).leg;
        let remove = Command::RemoveLeg { id: leg.id, expected: Some(Box::new(leg)) };
        let add = Command::AddLeg(Box::new(leg));
        vec![(AggregateId::Rotation(from), remove), (AggregateId::Rotation(to), add)]
    }

    fn move_line(&self, random: &SeededRandom, seen: &Snapshot) -> Statement {
        let rotations = [*random.pick(&self.rotations), *random.pick(&self.rotations)];
        let statement = move_line(random, rotations, seen);
        if statement.is_empty() { vec![self.add_leg(random)] } else { statement }
    }

    /// Returns a new leg with a random id.
    pub(crate) fn leg(&self, random: &SeededRandom) -> Leg {
        let number = FlightNumber::new(400 + i64::try_from(random.below(4)).expect("small"))
            .expect("a number");
        let flight =
            FlightId { carrier: "LH".parse().expect("a carrier"), number, suffix: Suffix::NONE };
        let day_of_origin = DayOfOrigin::from_calendar(2026, 3, 29).expect("a day");
        let hour = i64::try_from(random.below(self.hours)).expect("small");
        let midnight = UtcTime::at_minute(day_of_origin, 0).expect("a minute");
        let departure = UtcTime(midnight.0 + hour * HOUR);
        let arrival = UtcTime(departure.0 + HOUR + HOUR / 2);
        Leg {
            id: LegId(random.uuid()),
            designator: FlightDesignator {
                flight,
                departure_airport: *random.pick(&self.airports),
                day_of_origin,
            },
            arrival_airport: *random.pick(&self.airports),
            block: BlockTime::new(departure, arrival).expect("it arrives later"),
            departure_utc_offset_minutes: 0,
            arrival_utc_offset_minutes: 0,
            leg_sequence: 1,
            itinerary_variation: 1,
            service_type: "J".parse().expect("a service type"),
            aircraft_type: random.chance(500).then(|| "320".parse().expect("an aircraft type")),
            operating_carrier: if hour % 8 == 0 { "LX".parse().ok() } else { None },
            revision: 1,
            is_pinned: false,
        }
    }

    /// Reports a partially visible statement: a group whose rotations have different names.
    pub(crate) fn half(&self, seen: &Snapshot) -> Option<String> {
        let name = |id: &RotationId| {
            let row = seen.rotation(*id).map_err(|error| error.to_string());
            row.map(|row| row.and_then(|row| row.name))
        };
        self.groups.iter().find_map(|group| {
            let names: Vec<_> = group.iter().map(name).collect();
            let differ = names.iter().any(|other| *other != names[0]);
            differ.then(|| format!("half of a statement is shown: {names:?}"))
        })
    }
}

/// Returns the first airport code that starts with `initial` and belongs to `shard`.
pub(crate) fn airport_in(initial: char, shard: ShardId, shards: u16) -> AirportCode {
    let with_second = |second| ('A'..='Z').map(move |third| format!("{initial}{second}{third}"));
    let mut codes =
        ('A'..='Z').flat_map(with_second).map(|it| it.parse().expect("an airport code"));
    let found =
        codes.find(|code| shard_of::<Schedule>(&AggregateId::Airport(*code), shards) == shard);
    found.expect("each shard gets some")
}

/// Returns one of the two ground times of the airports whose values repeat.
pub(crate) fn repeated_value(is_long: bool) -> MinimumGroundTime {
    MinimumGroundTime::new(0, 0, if is_long { 2 * HOUR } else { HOUR }).expect("not negative")
}

/// Whether a statement creates an airport, airplane or rotation of the initial schedule.
pub(crate) fn founds(statement: &Statement) -> bool {
    statement.iter().any(|(_, command)| {
        matches!(
            command,
            Command::CreateRotation(_)
                | Command::RegisterAirport(_)
                | Command::RegisterAirplane { .. }
        )
    })
}
