//! Implements [`Domain`] for the schedule by dispatching each command and event to its aggregate type.

use smallvec::SmallVec;

use super::airplane::Airplane;
use super::airport::Airport;
use super::flight::Flight;
use super::leg::Leg;
use super::rotation::Rotation;
use super::{
    AggregateId, ChildKey, Children, Command, Event, LegId, Refusal, RotationId, UtcTime, codec,
    conflicts, scenario,
};
use crate::domain::{DecodeError, Domain, EventKind, Events, OWN_PART};

/// The events of one command.
pub(super) type Decision = SmallVec<Event, 1>;

/// The flight schedule: airports, airplanes, rotations and flights.
#[derive(Clone, Copy, Debug)]
pub struct Schedule;

/// The state of one aggregate of the schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AggregateState {
    /// The state of an airport.
    Airport(Airport),
    /// The state of an airplane.
    Airplane(Airplane),
    /// The state of a rotation.
    Rotation(Rotation),
    /// The state of a flight.
    Flight(Flight),
    /// An idempotency key, which has no state.
    IdempotencyKey,
    /// The state of a scenario. Only the projections hold its entries.
    Scenario {
        /// Whether it has been created and not dropped.
        exists: bool,
    },
}

/// Defines the accessors for one aggregate type. On a type mismatch, the accessor for commands returns a refusal. The
/// one for events panics, because only a bug can record an event for the wrong type.
macro_rules! aggregate {
    ($get:ident, $get_mut:ident, $variant:ident) => {
        fn $get(&self, id: AggregateId) -> Result<&$variant, Refusal> {
            if let Self::$variant(it) = self { Ok(it) } else { Err(Refusal::WrongAggregate(id)) }
        }

        fn $get_mut(&mut self) -> &mut $variant {
            if let Self::$variant(it) = self {
                it
            } else {
                panic!("event belongs to another aggregate type")
            }
        }
    };
}

impl AggregateState {
    aggregate!(airport, airport_mut, Airport);
    aggregate!(airplane, airplane_mut, Airplane);
    aggregate!(rotation, rotation_mut, Rotation);
    aggregate!(flight, flight_mut, Flight);

    /// Returns the child rows among which `key` belongs. Refuses if their owner does not exist.
    fn children(&self, id: AggregateId, key: ChildKey) -> Result<&Children, Refusal> {
        match self {
            _ if !key.belongs_to(id) => Err(Refusal::WrongAggregate(id)),
            Self::Airport(it) if it.minimum_ground_time().is_some() => Ok(&it.rules),
            Self::Airplane(it) if it.registered().is_some() => Ok(&it.periods),
            _ => Err(Refusal::Missing(id)),
        }
    }

    fn change_scenario(&self, id: AggregateId, event: &Event) -> Result<Decision, Refusal> {
        let Self::Scenario { exists } = self else { return Err(Refusal::WrongAggregate(id)) };
        scenario::decide(id, *exists, event)
    }

    fn revise(&self, id: AggregateId, revision: i64) -> Result<Decision, Refusal> {
        match self {
            Self::Airport(airport) => airport.revise(id, revision),
            Self::Airplane(airplane) => airplane.revise(id, revision),
            Self::Rotation(rotation) => rotation.revise(id, revision),
            Self::Flight(_) | Self::IdempotencyKey | Self::Scenario { .. } => {
                Err(Refusal::WrongAggregate(id))
            }
        }
    }
}

/// Returns the events that set the revision to `revision`: none if it already has that value.
pub(super) fn revised(current: i64, revision: i64) -> Decision {
    if current == revision {
        return Decision::new();
    }
    Decision::from([Event::Revised { revision }])
}

fn record_key(id: AggregateId) -> Result<Decision, Refusal> {
    match id {
        AggregateId::IdempotencyKey(_) => Ok(Decision::from([Event::KeyRecorded])),
        _ => Err(Refusal::WrongAggregate(id)),
    }
}

impl Domain for Schedule {
    type Id = AggregateId;
    type State = AggregateState;
    type Command = Command;
    type Event = Event;
    type Refusal = Refusal;

    fn initial(id: &AggregateId) -> AggregateState {
        match id {
            AggregateId::Airport(_) => AggregateState::Airport(Airport::default()),
            AggregateId::Airplane(_) => AggregateState::Airplane(Airplane::default()),
            AggregateId::Rotation(_) => AggregateState::Rotation(Rotation::default()),
            AggregateId::Flight(_) => AggregateState::Flight(Flight::default()),
            AggregateId::IdempotencyKey(_) => AggregateState::IdempotencyKey,
            AggregateId::Scenario(_) => AggregateState::Scenario { exists: false },
        }
    }

    fn decide(
        id: &AggregateId,
        state: &AggregateState,
        command: &Command,
    ) -> Result<Events<Self>, Refusal> {
        let id = *id;
        match command {
            Command::RegisterAirport(minimum_ground_time) => {
                state.airport(id)?.register(id, *minimum_ground_time)
            }
            Command::ChangeAirportMinimumGroundTime(minimum_ground_time) => {
                state.airport(id)?.change(id, *minimum_ground_time)
            }
            Command::SetAirportTimeZone(time_zone) => {
                state.airport(id)?.set_time_zone(id, *time_zone)
            }
            Command::RemoveAirport => state.airport(id)?.remove(id),

            Command::RegisterAirplane { aircraft_type, minimum_ground_time } => {
                state.airplane(id)?.register(id, *aircraft_type, *minimum_ground_time)
            }
            Command::ChangeAirplane { aircraft_type, minimum_ground_time, rotation } => {
                state.airplane(id)?.change(id, *aircraft_type, *minimum_ground_time, *rotation)
            }
            Command::RemoveAirplane => state.airplane(id)?.remove(id),
            Command::AssignRotation(rotation) => state.airplane(id)?.assign_rotation(id, *rotation),
            Command::AddRotation(rotation) => state.airplane(id)?.add_rotation(id, *rotation),
            Command::UnassignRotation(only) => state.airplane(id)?.unassign_rotation(id, *only),

            Command::CreateRotation(name) => state.rotation(id)?.create(id, name.as_deref()),
            Command::RenameRotation(name) => state.rotation(id)?.rename(id, name.as_deref()),
            Command::RemoveRotation => state.rotation(id)?.remove(id),
            Command::Revise(revision) => state.revise(id, *revision),
            Command::RequireRotation => state.rotation(id)?.require(id),
            Command::AddLeg(leg) => state.rotation(id)?.add_leg(id, leg),
            Command::RescheduleLeg { leg, expected } => {
                state.rotation(id)?.reschedule_leg(id, leg, expected.as_deref())
            }
            Command::RemoveLeg { id: leg, expected } => {
                state.rotation(id)?.remove_leg(id, *leg, expected.as_deref())
            }

            Command::ScheduleOpenLeg(leg) if leg.flight() != id => Err(Refusal::WrongAggregate(id)),
            Command::ScheduleOpenLeg(leg) => state.flight(id)?.schedule(leg),
            Command::RescheduleOpenLeg { leg, expected } => {
                state.flight(id)?.reschedule(leg, expected.as_deref())
            }
            Command::RemoveOpenLeg { id: leg, expected } => {
                state.flight(id)?.remove(*leg, expected.as_deref())
            }
            Command::FileFlight { filing, replaced } => {
                state.flight(id)?.file(id, filing, *replaced)
            }
            Command::RecordKey => record_key(id),
            Command::ChangeScenario(event) => state.change_scenario(id, event),

            Command::AddChild(row) => state.children(id, row.key())?.add(id, row),
            Command::ChangeChild(row) => state.children(id, row.key())?.change(id, row),
            Command::RemoveChild(key) => state.children(id, *key)?.remove(id, *key),
        }
    }

    /// A part is a table row: a leg, identified by its id, or the aggregate's own row.
    fn changed_part(command: &Command) -> Option<u128> {
        match command {
            Command::RescheduleLeg { leg, .. } | Command::RescheduleOpenLeg { leg, .. } => {
                Some(leg.id.0.as_u128())
            }
            Command::RemoveLeg { id, .. } | Command::RemoveOpenLeg { id, .. } => {
                Some(id.0.as_u128())
            }
            Command::RegisterAirport(_)
            | Command::RegisterAirplane { .. }
            | Command::CreateRotation(_)
            | Command::RequireRotation
            | Command::AddLeg(_)
            | Command::ScheduleOpenLeg(_)
            | Command::RecordKey => None,
            Command::AddRotation(rotation) | Command::UnassignRotation(Some(rotation)) => {
                Some(rotation.0.as_u128())
            }
            _ => Some(command.child_key().map_or(OWN_PART, super::ChildKey::part)),
        }
    }

    fn added_key(event: &Event) -> Option<u128> {
        match event {
            Event::LegAdded(leg) | Event::OpenLegScheduled(leg) => Some(leg.id.0.as_u128()),
            _ => None,
        }
    }

    /// Only legs are compared by value.
    fn encode_part(state: &AggregateState, part: u128) -> Option<Vec<u8>> {
        let id = LegId(uuid::Uuid::from_u128(part));
        let leg = match state {
            AggregateState::Rotation(rotation) => rotation.leg(id),
            AggregateState::Flight(flight) => flight.leg(id),
            _ => None,
        };
        leg.map(codec::encode_leg)
    }

    fn is_reference(command: &Command) -> bool {
        matches!(command, Command::RequireRotation)
    }

    fn has_child_rows(id: &AggregateId) -> bool {
        matches!(id, AggregateId::Airplane(_) | AggregateId::Airport(_))
    }

    fn lock_home(part: u128) -> Option<AggregateId> {
        (part != OWN_PART).then_some(AggregateId::Rotation(super::RotationId(uuid::Uuid::max())))
    }

    /// Assignments and periods move between airplanes. Their home differs from that of legs, which can have the same ids.
    fn child_lock_home(owner: &AggregateId) -> Option<AggregateId> {
        let home = super::RotationId(uuid::Uuid::from_u128(u128::MAX - 1));
        matches!(owner, AggregateId::Airplane(_)).then_some(AggregateId::Rotation(home))
    }

    fn fits(state: &AggregateState, event: &Event) -> bool {
        conflicts::fits(state, event)
    }

    fn evolve(state: &mut AggregateState, event: &Event) {
        match event {
            Event::AirportRegistered { minimum_ground_time } => {
                state.airport_mut().registered(*minimum_ground_time);
            }
            Event::AirportMinimumGroundTimeChanged { minimum_ground_time } => {
                state.airport_mut().changed(*minimum_ground_time);
            }
            Event::AirportTimeZoneChanged { time_zone } => {
                state.airport_mut().time_zone_changed(*time_zone);
            }
            Event::AirportRemoved => state.airport_mut().removed(),

            Event::AirplaneRegistered { aircraft_type, minimum_ground_time } => {
                state.airplane_mut().was_registered(*aircraft_type, *minimum_ground_time);
            }
            Event::AirplaneChanged { aircraft_type, minimum_ground_time } => {
                state.airplane_mut().changed(*aircraft_type, *minimum_ground_time);
            }
            Event::AirplaneRemoved => state.airplane_mut().removed(),
            Event::RotationAssigned { rotation, beside } => {
                state.airplane_mut().rotation_assigned(*rotation, *beside);
            }
            Event::RotationUnassigned { rotation } => {
                state.airplane_mut().rotation_unassigned(*rotation);
            }
            Event::Revised { revision } => match state {
                AggregateState::Airport(airport) => airport.revised(*revision),
                AggregateState::Airplane(airplane) => airplane.revised(*revision),
                AggregateState::Rotation(rotation) => rotation.revised(*revision),
                AggregateState::Flight(_)
                | AggregateState::IdempotencyKey
                | AggregateState::Scenario { .. } => {
                    unreachable!("the aggregate has no revision")
                }
            },

            Event::RotationCreated { name } => state.rotation_mut().created(name.as_deref()),
            Event::RotationRenamed { name } => state.rotation_mut().renamed(name.as_deref()),
            Event::RotationRemoved => state.rotation_mut().removed(),
            Event::LegAdded(leg) => state.rotation_mut().leg_added(**leg),
            Event::LegRescheduled(leg) | Event::LegRedesignated(leg) => {
                state.rotation_mut().leg_rescheduled(**leg);
            }
            Event::LegRemoved { id } => {
                state.rotation_mut().leg_removed(*id);
            }

            Event::OpenLegScheduled(leg) => state.flight_mut().scheduled(**leg),
            Event::OpenLegRescheduled(leg) | Event::OpenLegRedesignated(leg) => {
                state.flight_mut().rescheduled(**leg);
            }
            Event::OpenLegRemoved { id } => state.flight_mut().removed(*id),
            Event::FlightFiled(filing) => state.flight_mut().filed(filing.clone()),
            Event::KeyRecorded
            | Event::ScenarioEntryStored(_)
            | Event::ScenarioEntryRemoved(_)
            | Event::ScenarioEntryBackdated { .. }
            | Event::ScenarioMerged => {}
            Event::ScenarioCreated(_) => *state = AggregateState::Scenario { exists: true },
            Event::ScenarioDropped => *state = AggregateState::Scenario { exists: false },

            Event::MaintenancePeriodAdded(_)
            | Event::MaintenancePeriodChanged(_)
            | Event::MaintenancePeriodRemoved { .. } => state.airplane_mut().periods.apply(event),
            Event::GroundTimeRuleAdded(_)
            | Event::GroundTimeRuleChanged(_)
            | Event::GroundTimeRuleRemoved { .. } => state.airport_mut().rules.apply(event),
        }
    }

    fn encode_id(id: &AggregateId, out: &mut Vec<u8>) {
        codec::id::encode(id, out);
    }

    fn decode_id(bytes: &[u8]) -> Result<AggregateId, DecodeError> {
        codec::id::decode(bytes)
    }

    fn encode_event(event: &Event, out: &mut Vec<u8>) -> EventKind {
        codec::event::encode(event, out)
    }

    fn decode_event(kind: EventKind, payload: &[u8]) -> Result<Event, DecodeError> {
        codec::event::decode(kind, payload)
    }

    fn encode_command(command: &Command, out: &mut Vec<u8>) {
        codec::command::encode(command, out);
    }

    fn decode_command(bytes: &[u8]) -> Result<Command, DecodeError> {
        codec::command::decode(bytes)
    }

    fn encode_refusal(refusal: &Refusal, out: &mut Vec<u8>) {
        codec::command::encode_refusal(refusal, out);
    }

    fn decode_refusal(bytes: &[u8]) -> Result<Refusal, DecodeError> {
        codec::command::decode_refusal(bytes)
    }

    fn encode_state(state: &AggregateState, out: &mut Vec<u8>) {
        codec::state::encode(state, out);
    }

    fn decode_state(id: &AggregateId, bytes: &[u8]) -> Result<AggregateState, DecodeError> {
        codec::state::decode(id, bytes)
    }

    fn has_current_state_format(id: &AggregateId, bytes: &[u8]) -> bool {
        bytes.first().is_none_or(|version| codec::state::is_current_version(id, *version))
    }

    fn state_bytes(state: &AggregateState) -> usize {
        // A B-tree node has capacity for eleven entries, but holds six if keys are inserted in ascending order, as legs
        // usually are. A growing hash table is about as full.
        const ROTATION_LEG_BYTES: usize =
            (size_of::<(UtcTime, Leg)>() + size_of::<(LegId, UtcTime)>()) * 11 / 6;
        const FLIGHT_LEG_BYTES: usize = size_of::<Leg>() * 11 / 6;
        let owned = match state {
            AggregateState::IdempotencyKey | AggregateState::Scenario { .. } => 0,
            AggregateState::Airport(airport) => airport.rules.bytes(),
            AggregateState::Airplane(airplane) => {
                let spilled = airplane.registered().filter(|it| it.rotations.spilled());
                spilled.map_or(0, |it| it.rotations.capacity() * size_of::<RotationId>())
                    + airplane.periods.bytes()
            }
            AggregateState::Rotation(rotation) => {
                rotation.name().map_or(0, str::len) + rotation.leg_count() * ROTATION_LEG_BYTES
            }
            AggregateState::Flight(flight) => {
                flight.leg_count() * FLIGHT_LEG_BYTES + flight.filing().stored().len()
            }
        };
        size_of::<AggregateState>() + owned
    }
}
