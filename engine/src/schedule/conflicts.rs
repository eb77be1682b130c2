//! Events that were decided on an outdated state, as in a log with repeated versions.
//!
//! Most of them still fit the state that precedes them in the log. That includes a leg which overlaps another, because
//! a [`super::Rotation`] can hold both.

use super::{AggregateId, AggregateState, Command, Event, Schedule};
use crate::domain::{Domain, Events};

/// Returns whether the rows that an event changes exist in `state`, and those that it adds do not.
pub(super) fn fits(state: &AggregateState, event: &Event) -> bool {
    use Event::*;

    let adds_child = matches!(event, MaintenancePeriodAdded(_) | GroundTimeRuleAdded(_));
    let fits_children = |children: &super::Children| {
        event.child_key().is_none_or(|key| children.get(key).is_none() == adds_child)
    };

    match state {
        AggregateState::Airport(airport) => match (airport.minimum_ground_time(), event) {
            (registered, AirportRegistered { .. }) => registered.is_none(),
            (None, _) => false,
            (Some(_), AirportRemoved) => airport.rules.rows().len() == 0,
            (Some(_), _) => fits_children(&airport.rules),
        },
        AggregateState::Airplane(airplane) => match (airplane.registered(), event) {
            (registered, AirplaneRegistered { .. }) => registered.is_none(),
            (None, _) => false,
            (Some(it), AirplaneRemoved) => {
                it.rotations.is_empty() && airplane.periods.rows().len() == 0
            }
            (Some(it), RotationAssigned { rotation, beside }) => {
                !it.has_rotation(*rotation) && (*beside || it.rotations.is_empty())
            }
            (Some(it), RotationUnassigned { rotation }) => it.has_rotation(*rotation),
            (Some(_), _) => fits_children(&airplane.periods),
        },
        AggregateState::Rotation(rotation) => match event {
            RotationCreated { .. } => !rotation.exists(),
            _ if !rotation.exists() => false,
            RotationRemoved => rotation.leg_count() == 0,
            LegAdded(leg) => rotation.leg(leg.id).is_none(),
            _ => event.leg_id().is_none_or(|id| rotation.leg(id).is_some()),
        },
        AggregateState::Flight(flight) => match event {
            OpenLegScheduled(leg) => flight.leg(leg.id).is_none(),
            _ => event.leg_id().is_none_or(|id| flight.leg(id).is_some()),
        },
        AggregateState::Scenario { exists } => *exists != matches!(event, ScenarioCreated(_)),
        AggregateState::IdempotencyKey => true,
    }
}

/// Returns the events that replace one which does not fit `state`.
///
/// A second insert of a row becomes an update. A change of a deleted row has no effect. A rotation exists as long as it
/// has legs, so that no leg is lost.
pub fn resolve_conflict(
    id: &AggregateId,
    state: &AggregateState,
    event: &Event,
) -> Events<Schedule> {
    let command = match event.clone() {
        Event::LegAdded(_) if matches!(state, AggregateState::Rotation(it) if !it.exists()) => {
            return [Event::RotationCreated { name: None }, event.clone()].into_iter().collect();
        }
        // A command would refuse an overlap. This event also covers a leg that keeps its designator.
        Event::LegAdded(leg) => return [Event::LegRedesignated(leg)].into(),
        Event::OpenLegScheduled(leg) => Command::RescheduleOpenLeg { leg, expected: None },
        Event::RotationCreated { name } => Command::RenameRotation(name),
        Event::AirportRegistered { minimum_ground_time } => {
            Command::ChangeAirportMinimumGroundTime(minimum_ground_time)
        }
        Event::AirplaneRegistered { aircraft_type, minimum_ground_time } => {
            Command::ChangeAirplane {
                aircraft_type: Some(aircraft_type),
                minimum_ground_time: Some(minimum_ground_time),
                rotation: None,
            }
        }
        Event::RotationAssigned { rotation, .. } => Command::AddRotation(rotation),
        // These commands also remove the rows that were added concurrently.
        Event::AirportRemoved => Command::RemoveAirport,
        Event::AirplaneRemoved => Command::RemoveAirplane,
        other => match other.child() {
            Some(row) => Command::ChangeChild(Box::new(row)),
            None => return Events::<Schedule>::new(),
        },
    };

    // A refusal means that the row has been deleted.
    Schedule::decide(id, state, &command).unwrap_or_default()
}
