//! Rebuilds aggregate state from the projections, so that a transaction can decide commands without contacting the
//! shards.

use std::collections::BTreeSet;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{
    AggregateId, AggregateState, Command, Event, LegId, RotationId, Schedule,
};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::projection::{Since, Snapshot, part_of};

/// An aggregate's state within a transaction, including the transaction's own events.
///
/// Each command for a flight concerns one open leg and is independent of the others. A flight's legs are therefore
/// loaded on demand.
#[derive(Debug)]
pub(super) struct CachedAggregate {
    pub(super) state: AggregateState,
    pub(super) version: Version,
    /// The legs of a flight that have been looked up, whether or not they exist.
    looked_up: BTreeSet<LegId>,
}

impl CachedAggregate {
    /// Loads an aggregate from `base`, without the transaction's events.
    pub(super) fn load(id: &AggregateId, base: &Snapshot) -> Result<Self> {
        let mut state = Schedule::initial(id);
        match id {
            AggregateId::Airport(code) => {
                if let Some(row) = base.airport(*code)? {
                    let minimum_ground_time = row.minimum_ground_time;
                    Schedule::evolve(&mut state, &Event::AirportRegistered { minimum_ground_time });
                    if let time_zone @ Some(_) = row.time_zone {
                        let changed = Event::AirportTimeZoneChanged { time_zone };
                        Schedule::evolve(&mut state, &changed);
                    }
                    Schedule::evolve(&mut state, &Event::Revised { revision: row.revision });
                }
            }
            AggregateId::Airplane(registration) => {
                if let Some(row) = base.airplane(*registration)? {
                    let (aircraft_type, minimum_ground_time) =
                        (row.aircraft_type, row.minimum_ground_time);
                    let registered =
                        Event::AirplaneRegistered { aircraft_type, minimum_ground_time };
                    Schedule::evolve(&mut state, &registered);
                    for flown in base.rotations_of_airplane(*registration)? {
                        let (rotation, beside) = (flown.rotation, true);
                        Schedule::evolve(&mut state, &Event::RotationAssigned { rotation, beside });
                    }
                    Schedule::evolve(&mut state, &Event::Revised { revision: row.revision });
                }
            }
            AggregateId::Rotation(rotation) => load_rotation(*rotation, base, &mut state)?,
            AggregateId::Flight(flight) => {
                let filing = base.filing(*flight)?;
                Schedule::evolve(&mut state, &Event::FlightFiled(filing));
            }
        }
        Ok(Self { state, version: base.version(id)?, looked_up: BTreeSet::new() })
    }

    /// Loads an open leg into a flight's state, if the flight has that leg.
    pub(super) fn look_up(&mut self, id: &AggregateId, leg: LegId, base: &Snapshot) -> Result<()> {
        if !matches!(id, AggregateId::Flight(_)) || !self.looked_up.insert(leg) {
            return Ok(());
        }
        if let Some(row) = base.leg(leg)?
            && row.owner.aggregate() == *id
        {
            Schedule::evolve(&mut self.state, &Event::OpenLegScheduled(Box::new(row.leg)));
        }
        Ok(())
    }

    /// Returns the approximate memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        const LOOKED_UP_BYTES: usize = 24;
        size_of::<Self>()
            + Schedule::state_bytes(&self.state)
            + self.looked_up.len() * LOOKED_UP_BYTES
    }
}

/// Returns an aggregate's state in a snapshot. The state of a flight omits its legs.
pub(crate) fn stored_state(id: &AggregateId, snapshot: &Snapshot) -> Result<AggregateState> {
    Ok(CachedAggregate::load(id, snapshot)?.state)
}

fn load_rotation(id: RotationId, base: &Snapshot, state: &mut AggregateState) -> Result<()> {
    let Some(row) = base.rotation(id)? else { return Ok(()) };
    Schedule::evolve(state, &Event::RotationCreated { name: row.name });
    Schedule::evolve(state, &Event::Revised { revision: row.revision });
    for row in base.legs_of_rotation(id)? {
        let AggregateState::Rotation(rotation) = &*state else { continue };
        if rotation.leg(row.leg.id).is_some() || rotation.overlapping(row.leg.block, None).is_some()
        {
            let message = format!("the stored legs of rotation {id} do not match its events");
            return Err(SqlError::internal(message));
        }
        Schedule::evolve(state, &Event::LegAdded(Box::new(row.leg)));
    }
    Ok(())
}

/// Returns the open leg that a command concerns, if any.
pub(super) fn leg_of_command(command: &Command) -> Option<LegId> {
    match command {
        Command::ScheduleOpenLeg(leg) | Command::RescheduleOpenLeg { leg, .. } => Some(leg.id),
        Command::CancelOpenLeg { id, .. } => Some(*id),
        _ => None,
    }
}

/// Returns whether another transaction has changed, after `version`, a row that one of `events` also changes.
pub(super) fn is_overtaken<'e>(
    mut events: impl Iterator<Item = &'e Event>,
    since: &Since,
    version: Version,
) -> bool {
    events.any(|event| match part_of(event) {
        Some(part) => since.has_changed(part, version),
        None => since.has_itself_changed(version),
    })
}

/// Returns the command that produces `event` from the state in which the event was decided.
pub(crate) fn command_of(event: Event) -> Command {
    match event {
        Event::AirportRegistered { minimum_ground_time } => {
            Command::RegisterAirport(minimum_ground_time)
        }
        Event::AirportMinimumGroundTimeChanged { minimum_ground_time } => {
            Command::ChangeAirportMinimumGroundTime(minimum_ground_time)
        }
        Event::AirportTimeZoneChanged { time_zone } => Command::SetAirportTimeZone(time_zone),
        Event::AirportRemoved => Command::RemoveAirport,
        Event::AirplaneRegistered { aircraft_type, minimum_ground_time } => {
            Command::RegisterAirplane { aircraft_type, minimum_ground_time }
        }
        Event::AirplaneChanged { aircraft_type, minimum_ground_time } => Command::ChangeAirplane {
            aircraft_type: Some(aircraft_type),
            minimum_ground_time: Some(minimum_ground_time),
            rotation: None,
        },
        Event::Revised { revision } => Command::Revise(revision),
        Event::AirplaneRemoved => Command::RemoveAirplane,
        Event::RotationAssigned { rotation, beside: true } => Command::AddRotation(rotation),
        // Assign an airplane's only rotation with the command that all releases support.
        Event::RotationAssigned { rotation, beside: false } => Command::AssignRotation(rotation),
        Event::RotationUnassigned { rotation } => Command::UnassignRotation(Some(rotation)),
        Event::RotationCreated { name } => Command::CreateRotation(name),
        Event::RotationRenamed { name } => Command::RenameRotation(name),
        Event::RotationRemoved => Command::RemoveRotation,
        Event::LegAdded(leg) => Command::AddLeg(leg),
        Event::LegRescheduled(leg) | Event::LegRedesignated(leg) => {
            Command::RescheduleLeg { leg, expected: None }
        }
        Event::LegRemoved { id } => Command::RemoveLeg { id, expected: None },
        Event::OpenLegScheduled(leg) => Command::ScheduleOpenLeg(leg),
        Event::OpenLegRescheduled(leg) | Event::OpenLegRedesignated(leg) => {
            Command::RescheduleOpenLeg { leg, expected: None }
        }
        Event::OpenLegCancelled { id } => Command::CancelOpenLeg { id, expected: None },
        Event::FlightFiled(filing) => Command::FileFlight { filing, replaced: None },
    }
}
