//! Test support: a model that turns random actions into events with the real domain rules, and an in-memory feed.

#![expect(missing_docs, reason = "the names describe the test data")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use proptest::prelude::*;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::{Domain, EventKind};
use rotabase_engine::entry::{CommitStep, CommittedEntry, Entry, Metadata, StoredEvent};
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, ShardId, Version};
use rotabase_engine::schedule::{
    AggregateId, AggregateState as State, AircraftType, AirportCode, BlockTime, ChildKey, ChildRow,
    Command, DayOfOrigin, Event, FlightDesignator, FlightId, FlightNumber, GroundTimeRule, Leg,
    LegId, MaintenancePeriod, MinimumGroundTime, PeriodId, Registration, RotationId, Schedule,
    Suffix, UtcTime,
};
use uuid::Uuid;

/// One minute in microseconds.
pub const MINUTE: i64 = 60_000_000;

/// An event with its aggregate, version and timestamp.
#[derive(Clone, Debug)]
pub struct Happened {
    pub aggregate: AggregateId,
    pub version: Version,
    pub timestamp: Timestamp,
    pub event: Event,
}

/// A planner's action. Entities are identified by small numbers, so that random actions often affect the same ones.
#[derive(Clone, Copy, Debug)]
pub enum Action {
    RegisterAirport(u8, u8),
    ChangeAirport(u8, u8),
    SetTimeZone(u8, u8),
    RemoveAirport(u8),
    RegisterAirplane(u8, u8),
    ChangeAirplane(u8, u8),
    RemoveAirplane(u8),
    Assign(u8, u8),
    // Assigns a rotation and keeps the airplane's other rotations.
    Add(u8, u8),
    Unassign(u8),
    CreateRotation(u8, u8),
    RenameRotation(u8, u8),
    RemoveRotation(u8),
    Schedule { leg: u8, flight: u8, day: u8, from: u8, to: u8, departure: u8, minutes: u8 },
    Reschedule { leg: u8, to: u8, departure: u8, minutes: u8 },
    // Changes only the aircraft type of a leg.
    Retype(u8, u8),
    // Moves a leg twice in one statement. `None` makes it an open leg.
    Move(u8, [Option<u8>; 2]),
    Delete(u8),
    // Adds or changes a period. Airport 3 means none.
    SetPeriod { airplane: u8, id: u8, airport: u8, start: u8, minutes: u8 },
    RemovePeriod(u8, u8),
    // Adds or changes the rule of an airport for an aircraft type.
    SetRule(u8, u8, u8),
    RemoveRule(u8, u8),
}

pub fn actions(count: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Action>> {
    use Action as A;
    let three = 0u8..3;
    let action = prop_oneof![
        1 => (three.clone(), 0u8..4).prop_map(|(airport, minimum)| A::RegisterAirport(airport, minimum)),
        1 => (three.clone(), 0u8..4).prop_map(|(airport, minimum)| A::ChangeAirport(airport, minimum)),
        1 => (three.clone(), three.clone()).prop_map(|(airport, zone)| A::SetTimeZone(airport, zone)),
        1 => three.clone().prop_map(A::RemoveAirport),
        1 => (three.clone(), 0u8..4).prop_map(|(airplane, minimum)| A::RegisterAirplane(airplane, minimum)),
        1 => (three.clone(), 0u8..4).prop_map(|(airplane, minimum)| A::ChangeAirplane(airplane, minimum)),
        1 => three.clone().prop_map(A::RemoveAirplane),
        2 => (three.clone(), three.clone()).prop_map(|(airplane, rotation)| A::Assign(airplane, rotation)),
        4 => (three.clone(), three.clone()).prop_map(|(airplane, rotation)| A::Add(airplane, rotation)),
        1 => three.clone().prop_map(A::Unassign),
        2 => (three.clone(), 0u8..3).prop_map(|(rotation, name)| A::CreateRotation(rotation, name)),
        1 => (three.clone(), 0u8..3).prop_map(|(rotation, name)| A::RenameRotation(rotation, name)),
        1 => three.clone().prop_map(A::RemoveRotation),
        6 => (0u8..8, 0u8..2, 0u8..2, three.clone(), three.clone(), 0u8..40, 1u8..40).prop_map(
            |(leg, flight, day, from, to, departure, minutes)| A::Schedule { leg, flight, day, from, to, departure, minutes }
        ),
        3 => (0u8..8, three.clone(), 0u8..40, 1u8..40)
            .prop_map(|(leg, to, departure, minutes)| A::Reschedule { leg, to, departure, minutes }),
        8 => (0u8..8, prop::option::weighted(0.8, three.clone()), prop::option::weighted(0.8, three.clone()))
            .prop_map(|(leg, first, second)| A::Move(leg, [first, second])),
        1 => (0u8..8).prop_map(A::Delete),
        4 => (three.clone(), 0u8..3, 0u8..4, 0u8..45, 1u8..30)
            .prop_map(|(airplane, id, airport, start, minutes)| A::SetPeriod { airplane, id, airport, start, minutes }),
        1 => (three.clone(), 0u8..3).prop_map(|(airplane, id)| A::RemovePeriod(airplane, id)),
        2 => (three.clone(), 0u8..2, 0u8..8).prop_map(|(airport, ty, minimum)| A::SetRule(airport, ty, minimum)),
        1 => (three, 0u8..2).prop_map(|(airport, ty)| A::RemoveRule(airport, ty)),
    ];
    prop::collection::vec(action, count)
}

/// Generates the statements of a log with repeated versions. After a common beginning, two lines of statements
/// alternate, and each was decided without the other.
pub fn damaged_history() -> impl Strategy<Value = Vec<Vec<Happened>>> {
    (actions(0..120), actions(20..60), actions(20..60)).prop_map(|(common, one, other)| {
        let mut concurrent = [statements(&common, &one), statements(&common, &other)].concat();
        concurrent.sort_by_key(|statement| statement[0].timestamp);

        let mut history = [statements(&[], &common), concurrent].concat();
        for (timestamp, statement) in (10 << 11..).zip(&mut history) {
            for happened in statement {
                happened.timestamp = Timestamp(timestamp);
            }
        }
        history
    })
}

/// Returns the events of each accepted one of `actions`, when they follow those of `before`.
fn statements(before: &[Action], actions: &[Action]) -> Vec<Vec<Happened>> {
    let skipped = Model::of(before).happened.len();
    let events = Model::of(&[before, actions].concat()).happened;
    events[skipped..].chunk_by(|a, b| a.timestamp == b.timestamp).map(<[_]>::to_vec).collect()
}

pub fn airport(number: u8) -> AirportCode {
    ["FRA", "JFK", "MUC"][usize::from(number)].parse().unwrap()
}

pub fn registration(number: u8) -> Registration {
    ["D-A", "D-AIZA", "N1"][usize::from(number)].parse().unwrap()
}

pub fn rotation(number: u8) -> RotationId {
    RotationId(Uuid::from_u128(u128::from(number) + 100))
}

pub fn leg_id(number: u8) -> LegId {
    LegId(Uuid::from_u128(u128::from(number) + 1))
}

pub fn aircraft_type(number: u8) -> AircraftType {
    ["32N", "744"][usize::from(number % 2)].parse().unwrap()
}

fn period_id(number: u8) -> PeriodId {
    PeriodId(Uuid::from_u128(u128::from(number) + 200))
}

pub fn minimum(number: u8) -> MinimumGroundTime {
    let minutes = i64::from(number) * 5;
    MinimumGroundTime::new(0, 0, minutes * MINUTE).unwrap()
}

/// The state of all aggregates, and the events that they have emitted.
#[derive(Debug, Default)]
pub struct Model {
    aggregates: BTreeMap<AggregateId, (State, Version)>,
    statements: u64,
    pub happened: Vec<Happened>,
}

impl Model {
    /// Creates a model by running the actions. Refused actions are skipped.
    pub fn of(actions: &[Action]) -> Self {
        let mut model = Self::default();
        for action in actions {
            model.act(*action);
        }
        model
    }

    /// Runs an action, unless it is refused.
    pub fn act(&mut self, action: Action) {
        let commands = self.commands(action);
        self.execute(&commands);
    }

    /// Decides all commands and, if none is refused, applies them under one timestamp.
    pub fn execute(&mut self, commands: &[(AggregateId, Command)]) -> bool {
        let mut changed = BTreeMap::new();
        let mut happened = Vec::new();
        self.statements += 1;
        // All statements share one microsecond and differ only in the timestamp's logical counter.
        let timestamp = Timestamp((10 << 11) + self.statements);
        for (id, command) in commands {
            let stored = || {
                self.aggregates
                    .get(id)
                    .cloned()
                    .unwrap_or_else(|| (Schedule::initial(id), Version(0)))
            };
            let (state, version) = changed.entry(*id).or_insert_with(stored);
            let Ok(events) = Schedule::decide(id, state, command) else { return false };
            for event in events {
                Schedule::evolve(state, &event);
                *version = version.next();
                happened.push(Happened { aggregate: *id, version: *version, timestamp, event });
            }
        }
        self.aggregates.extend(changed);
        self.happened.extend(happened);
        true
    }

    /// Returns a leg and the aggregate that holds it.
    fn find(&self, id: LegId) -> Option<(AggregateId, Leg)> {
        self.aggregates.iter().find_map(|(aggregate, (state, _))| {
            let leg = match state {
                State::Rotation(rotation) => rotation.leg(id),
                State::Flight(flight) => flight.leg(id),
                State::Airport(_)
                | State::Airplane(_)
                | State::IdempotencyKey
                | State::Scenario { .. } => None,
            };
            leg.map(|leg| (*aggregate, *leg))
        })
    }

    fn commands(&self, action: Action) -> Vec<(AggregateId, Command)> {
        use AggregateId::{Airplane, Airport, Rotation};
        let name = |name: u8| (name > 0).then(|| format!("R{name}"));
        let one = match action {
            Action::RegisterAirport(code, floor) => {
                (Airport(airport(code)), Command::RegisterAirport(minimum(floor)))
            }
            Action::ChangeAirport(code, floor) => {
                (Airport(airport(code)), Command::ChangeAirportMinimumGroundTime(minimum(floor)))
            }
            Action::SetTimeZone(code, zone) => {
                let zone = ["", "UTC", "Europe/Berlin"][usize::from(zone)].parse().ok();
                (Airport(airport(code)), Command::SetAirportTimeZone(zone))
            }
            Action::RemoveAirport(code) => (Airport(airport(code)), Command::RemoveAirport),
            Action::RegisterAirplane(tail, floor) => {
                let command = Command::RegisterAirplane {
                    aircraft_type: None,
                    minimum_ground_time: minimum(floor),
                };
                (Airplane(registration(tail)), command)
            }
            Action::ChangeAirplane(tail, floor) => {
                let aircraft_type = Some(Some("320".parse().unwrap()));
                let command = Command::ChangeAirplane {
                    aircraft_type,
                    minimum_ground_time: Some(minimum(floor)),
                    rotation: (floor == 0).then_some(None),
                };
                (Airplane(registration(tail)), command)
            }
            Action::RemoveAirplane(tail) => (Airplane(registration(tail)), Command::RemoveAirplane),
            Action::Assign(tail, to) => {
                (Airplane(registration(tail)), Command::AssignRotation(rotation(to)))
            }
            Action::Add(tail, to) => {
                (Airplane(registration(tail)), Command::AddRotation(rotation(to)))
            }
            Action::Unassign(tail) => {
                (Airplane(registration(tail)), Command::UnassignRotation(None))
            }
            Action::CreateRotation(id, text) => {
                (Rotation(rotation(id)), Command::CreateRotation(name(text)))
            }
            Action::RenameRotation(id, text) => {
                (Rotation(rotation(id)), Command::RenameRotation(name(text)))
            }
            Action::RemoveRotation(id) => (Rotation(rotation(id)), Command::RemoveRotation),
            Action::Schedule { leg, flight, day, from, to, departure, minutes } => {
                let leg = leg_of(leg, flight, day, from, to, departure, minutes);
                if self.find(leg.id).is_some() {
                    return Vec::new();
                }
                (leg.flight(), Command::ScheduleOpenLeg(Box::new(leg)))
            }
            Action::Reschedule { leg, to, departure, minutes } => {
                return self.reschedule(leg, to, departure, minutes);
            }
            Action::Retype(leg, ty) => {
                let Some((owner, leg)) = self.find(leg_id(leg)) else { return Vec::new() };
                replace(owner, Leg { aircraft_type: Some(aircraft_type(ty)), ..leg })
            }
            Action::Move(leg, through) => return self.moves(leg, through),
            Action::Delete(leg) => {
                let Some((owner, leg)) = self.find(leg_id(leg)) else { return Vec::new() };
                leave(owner, leg)
            }
            Action::SetPeriod { .. }
            | Action::RemovePeriod(..)
            | Action::SetRule(..)
            | Action::RemoveRule(..) => {
                return self.child_command(action).into_iter().collect();
            }
        };
        vec![one]
    }

    /// Returns the command of an action on a period or a rule.
    fn child_command(&self, action: Action) -> Option<(AggregateId, Command)> {
        let airplane = |number| AggregateId::Airplane(registration(number));
        let (owner, row) = match action {
            Action::SetPeriod { airplane: owner, id, airport: at, start, minutes } => {
                let (id, airport, time) =
                    (period_id(id), (at < 3).then(|| airport(at)), block(start, minutes));
                let description = minutes.is_multiple_of(2).then(|| "A check".to_owned());
                (
                    airplane(owner),
                    ChildRow::Period(MaintenancePeriod {
                        id,
                        airport,
                        time,
                        description,
                        revision: 1,
                    }),
                )
            }
            Action::SetRule(code, ty, floor) => {
                let (aircraft_type, minimum_ground_time) = (aircraft_type(ty), minimum(floor));
                let rule = GroundTimeRule { aircraft_type, minimum_ground_time, revision: 1 };
                (AggregateId::Airport(airport(code)), ChildRow::Rule(rule))
            }
            Action::RemovePeriod(owner, id) => {
                return Some((
                    airplane(owner),
                    Command::RemoveChild(ChildKey::Period(period_id(id))),
                ));
            }
            Action::RemoveRule(code, ty) => {
                let key = ChildKey::Rule(aircraft_type(ty));
                return Some((AggregateId::Airport(airport(code)), Command::RemoveChild(key)));
            }
            _ => return None,
        };
        let exists = match &self.aggregates.get(&owner)?.0 {
            State::Airplane(it) => it.periods().get(row.key()).is_some(),
            State::Airport(it) => it.rules().get(row.key()).is_some(),
            _ => false,
        };
        let command = if exists { Command::ChangeChild } else { Command::AddChild };
        Some((owner, command(Box::new(row))))
    }

    fn reschedule(
        &self,
        leg: u8,
        to: u8,
        departure: u8,
        minutes: u8,
    ) -> Vec<(AggregateId, Command)> {
        let Some((owner, mut leg)) = self.find(leg_id(leg)) else { return Vec::new() };
        leg.arrival_airport = airport(to);
        leg.block = block(departure, minutes);
        leg.aircraft_type = Some(aircraft_type(minutes / 4));
        if minutes.is_multiple_of(4) {
            leg.designator.departure_airport = airport(minutes % 3);
        }
        vec![replace(owner, leg)]
    }

    fn moves(&self, leg: u8, through: [Option<u8>; 2]) -> Vec<(AggregateId, Command)> {
        let Some((mut owner, leg)) = self.find(leg_id(leg)) else { return Vec::new() };
        let mut commands = Vec::new();
        for to in through {
            let to = to.map_or_else(|| leg.flight(), |to| AggregateId::Rotation(rotation(to)));
            if to != owner {
                commands.extend([leave(owner, leg), enter(to, leg)]);
                owner = to;
            }
        }
        commands
    }
}

fn replace(owner: AggregateId, leg: Leg) -> (AggregateId, Command) {
    let leg = Box::new(leg);
    let command = match owner {
        AggregateId::Rotation(_) => Command::RescheduleLeg { leg, expected: None },
        _ => Command::RescheduleOpenLeg { leg, expected: None },
    };
    (owner, command)
}

fn leave(owner: AggregateId, leg: Leg) -> (AggregateId, Command) {
    let expected = Some(Box::new(leg));
    match owner {
        AggregateId::Rotation(_) => (owner, Command::RemoveLeg { id: leg.id, expected }),
        _ => (owner, Command::RemoveOpenLeg { id: leg.id, expected }),
    }
}

fn enter(owner: AggregateId, leg: Leg) -> (AggregateId, Command) {
    match owner {
        AggregateId::Rotation(_) => (owner, Command::AddLeg(Box::new(leg))),
        _ => (owner, Command::ScheduleOpenLeg(Box::new(leg))),
    }
}

pub fn block(departure: u8, minutes: u8) -> BlockTime {
    let departure = i64::from(departure) * 5 * MINUTE;
    BlockTime::new(UtcTime(departure), UtcTime(departure + i64::from(minutes) * MINUTE)).unwrap()
}

/// Returns a leg of flight LH400 or LH401.
pub fn leg_of(leg: u8, flight: u8, day: u8, from: u8, to: u8, departure: u8, minutes: u8) -> Leg {
    let number = FlightNumber::new(400 + i64::from(flight)).unwrap();
    let flight = FlightId { carrier: "LH".parse().unwrap(), number, suffix: Suffix::NONE };
    Leg {
        id: leg_id(leg),
        designator: FlightDesignator {
            flight,
            departure_airport: airport(from),
            day_of_origin: DayOfOrigin(i32::from(day)),
        },
        arrival_airport: airport(to),
        block: block(departure, minutes),
        departure_utc_offset_minutes: 60,
        arrival_utc_offset_minutes: -240,
        leg_sequence: 1,
        itinerary_variation: 1,
        service_type: "J".parse().unwrap(),
        aircraft_type: Some("32N".parse().unwrap()),
        operating_carrier: (leg % 4 == 3).then(|| "LX".parse().unwrap()),
        revision: 1,
        is_pinned: false,
    }
}

/// Returns a leg of a flight of LH in UTC, without an aircraft type. The times are in microseconds.
pub fn plain_leg(id: u128, flight: i64, day: i32, [from, to]: [&str; 2], times: [i64; 2]) -> Leg {
    let number = FlightNumber::new(flight).unwrap();
    Leg {
        id: LegId(Uuid::from_u128(id)),
        designator: FlightDesignator {
            flight: FlightId { carrier: "LH".parse().unwrap(), number, suffix: Suffix::NONE },
            departure_airport: from.parse().unwrap(),
            day_of_origin: DayOfOrigin(day),
        },
        arrival_airport: to.parse().unwrap(),
        block: BlockTime::new(UtcTime(times[0]), UtcTime(times[1])).unwrap(),
        departure_utc_offset_minutes: 0,
        arrival_utc_offset_minutes: 0,
        leg_sequence: 1,
        itinerary_variation: 1,
        service_type: "J".parse().unwrap(),
        aircraft_type: None,
        operating_carrier: None,
        revision: 1,
        is_pinned: false,
    }
}

/// An in-memory feed that maps each aggregate to a fixed shard.
#[derive(Debug)]
pub struct MemoryFeed {
    shards: u16,
    // The maximum number of entries per read.
    read_max: usize,
    // Whether events carry a transaction id.
    transactions: bool,
    logs: Mutex<Logs>,
    grown: Condvar,
}

#[derive(Debug, Default)]
struct Logs {
    entries: BTreeMap<ShardId, Vec<CommittedEntry>>,
    last: BTreeMap<ShardId, u64>,
    generation: u64,
    reads: usize,
}

impl MemoryFeed {
    pub fn new(shards: u16, read_max: usize) -> Arc<Self> {
        let (transactions, logs, grown) = (false, Mutex::default(), Condvar::new());
        Arc::new(Self { shards, read_max, transactions, logs, grown })
    }

    /// Like [`Self::new`], but each event carries its transaction's id.
    pub fn with_transactions(shards: u16, read_max: usize) -> Arc<Self> {
        let (transactions, logs, grown) = (true, Mutex::default(), Condvar::new());
        Arc::new(Self { shards, read_max, transactions, logs, grown })
    }

    pub fn as_feed(self: &Arc<Self>) -> Arc<dyn Feed> {
        self.clone()
    }

    /// Returns the number of reads so far.
    pub fn reads(&self) -> usize {
        self.logs.lock().reads
    }

    pub fn shard_of(&self, aggregate: &AggregateId) -> ShardId {
        let mut encoded = Vec::new();
        Schedule::encode_id(aggregate, &mut encoded);
        let sum: u16 = encoded.iter().map(|byte| u16::from(*byte)).sum();
        ShardId(sum % self.shards)
    }

    /// Appends events. Consecutive events with the same shard and timestamp share an entry.
    pub fn append(&self, happened: &[Happened]) {
        let same_entry = |a: &Happened, b: &Happened| {
            a.timestamp == b.timestamp && self.shard_of(&a.aggregate) == self.shard_of(&b.aggregate)
        };
        let mut logs = self.logs.lock();
        for group in happened.chunk_by(same_entry) {
            let shard = self.shard_of(&group[0].aggregate);
            logs.push(shard, group, CommitStep::Events, self.transactions);
        }
        logs.generation += 1;
        self.grown.notify_all();
    }

    /// Appends one entry to a shard. `step` determines whether it is part of a multi-entry transaction.
    pub fn append_entry(&self, shard: ShardId, happened: &[Happened], step: CommitStep) {
        let mut logs = self.logs.lock();
        logs.push(shard, happened, step, self.transactions);
        logs.generation += 1;
        self.grown.notify_all();
    }
}

impl Logs {
    fn push(&mut self, shard: ShardId, happened: &[Happened], step: CommitStep, named: bool) {
        let last = self.last.entry(shard).or_default();
        // Skip some indexes, as entries without events do in a real log.
        *last += 1 + u64::from(last.is_multiple_of(3));
        let index = LogIndex(*last);
        let metadata = Metadata {
            user: "planner".to_owned(),
            application: "test".to_owned(),
            transaction: named.then(|| transaction_of(happened[0].timestamp)),
            ..Metadata::default()
        };
        let entries = self.entries.entry(shard).or_default();
        let encoded: Vec<_> = happened.iter().map(encoded).collect();
        let stored = happened.iter().zip(&encoded).map(|(it, (aggregate, payload, kind))| {
            StoredEvent { aggregate, version: it.version, kind: *kind, payload, metadata: 0 }
        });
        let entry = Entry {
            timestamp: happened[0].timestamp,
            decided: happened[0].timestamp,
            sequence: u64::try_from(entries.len()).unwrap(),
            metadata: vec![metadata],
            events: stored.collect(),
            step,
        };
        entries.push(CommittedEntry { shard, index, entry: Arc::new(entry) });
    }
}

/// Returns the transaction id for a timestamp. Like a real id, it is a version 7 UUID that contains its creation time.
pub fn transaction_of(timestamp: Timestamp) -> Uuid {
    const UNIX_TO_2000_MILLISECONDS: i64 = 946_684_800_000;
    let made = UNIX_TO_2000_MILLISECONDS + timestamp.microseconds() / 1000;
    let made = u128::try_from(made).unwrap();
    Uuid::from_u128(made << 80 | 7 << 76 | 2 << 62 | u128::from(timestamp.0 & 0xffff_ffff))
}

/// Returns the encoded aggregate id, payload and kind of an event.
fn encoded(happened: &Happened) -> (Vec<u8>, Vec<u8>, EventKind) {
    let (mut aggregate, mut payload) = (Vec::new(), Vec::new());
    Schedule::encode_id(&happened.aggregate, &mut aggregate);
    let kind = Schedule::encode_event(&happened.event, &mut payload);
    (aggregate, payload, kind)
}

impl Feed for MemoryFeed {
    fn shards(&self) -> u16 {
        self.shards
    }

    fn committed(&self, shard: ShardId) -> LogIndex {
        LogIndex(self.logs.lock().last.get(&shard).copied().unwrap_or(0))
    }

    fn read(
        &self,
        shard: ShardId,
        after: LogIndex,
        out: &mut Vec<CommittedEntry>,
    ) -> Result<LogIndex, StoreError> {
        let mut logs = self.logs.lock();
        logs.reads += 1;
        let entries = logs.entries.get(&shard).map_or(&[][..], Vec::as_slice);
        let new = &entries[entries.partition_point(|entry| entry.index <= after)..];
        let given = &new[..new.len().min(self.read_max)];
        out.extend_from_slice(given);
        let committed = LogIndex(logs.last.get(&shard).copied().unwrap_or(0));
        Ok(if given.len() < new.len() {
            given[given.len() - 1].index
        } else {
            committed.max(after)
        })
    }

    fn generation(&self) -> u64 {
        self.logs.lock().generation
    }

    fn wait(&self, seen: u64, timeout: Duration) -> u64 {
        let mut logs = self.logs.lock();
        if logs.generation == seen {
            self.grown.wait_for(&mut logs, timeout);
        }
        logs.generation
    }
}
