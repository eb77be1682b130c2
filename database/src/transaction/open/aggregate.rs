//! Relates a transaction's events to the stored aggregates, so that it can decide commands without contacting the
//! shards.

use rotabase_engine::schedule::{AggregateId, AggregateState, ChildKey, ChildRow, Command, Event};
use rotabase_queries::error::Result;
use rotabase_queries::projection::Snapshot;

use super::partial::PartialAggregate;

/// Returns an aggregate's state in a snapshot. The state of a flight omits its legs.
pub(crate) fn stored_state(id: &AggregateId, snapshot: &Snapshot) -> Result<AggregateState> {
    let mut aggregate = PartialAggregate::load(id, snapshot)?;
    aggregate.load_all(snapshot)?;
    Ok(aggregate.state)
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
        Event::KeyRecorded => Command::RecordKey,
        Event::ScenarioCreated(_)
        | Event::ScenarioEntryStored(_)
        | Event::ScenarioEntryRemoved(_)
        | Event::ScenarioMerged
        | Event::ScenarioDropped => Command::ChangeScenario(Box::new(event)),
        Event::FlightFiled(filing) => Command::FileFlight { filing, replaced: None },
        Event::MaintenancePeriodAdded(it) => Command::AddChild(Box::new(ChildRow::Period(*it))),
        Event::MaintenancePeriodChanged(it) => {
            Command::ChangeChild(Box::new(ChildRow::Period(*it)))
        }
        Event::MaintenancePeriodRemoved { id } => Command::RemoveChild(ChildKey::Period(id)),
        Event::GroundTimeRuleAdded(it) => Command::AddChild(Box::new(ChildRow::Rule(*it))),
        Event::GroundTimeRuleChanged(it) => Command::ChangeChild(Box::new(ChildRow::Rule(*it))),
        Event::GroundTimeRuleRemoved { aircraft_type } => {
            Command::RemoveChild(ChildKey::Rule(aircraft_type))
        }
    }
}
