//! Reconstructs the state of a leg, rotation, airplane, airport or filing at a point in time by replaying its events.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    AggregateId, Children, Event, Filing, Leg, Registration, RotationId,
};

use super::{Record, Subject};
use crate::layout::row::{AirplaneRow, AirportRow, LegOwner};
use crate::layout::rows::Range;

/// The aggregates that hold a leg, each with the time at which it acquired the leg and the leg's fields in that
/// aggregate.
pub(crate) type LegClaims = BTreeMap<LegOwner, (Timestamp, Leg)>;

/// A rotation's own fields, without its legs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedRotation {
    pub name: Option<String>,
    pub revision: i64,
}

/// An airport with its ground time rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AirportWithRules {
    pub row: AirportRow,
    pub rules: Children,
}

/// An airplane with its assigned rotations and its maintenance periods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AirplaneWithRotations {
    pub row: AirplaneRow,
    /// In order of assignment.
    pub rotations: Vec<RotationId>,
    pub periods: Children,
}

/// The state of a subject at a point in time. The contents are `None` or empty if the subject did not exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HistoricalState {
    Airport(Option<AirportWithRules>),
    Airplane(Registration, Option<AirplaneWithRotations>),
    Rotation(Option<NamedRotation>),
    Leg(LegClaims),
    Filing(Filing),
}

impl HistoricalState {
    /// Returns the state of a subject before its first event.
    pub fn unknown(subject: Subject) -> Self {
        match subject {
            Subject::Airport(_) => Self::Airport(None),
            Subject::Airplane(registration) => Self::Airplane(registration, None),
            Subject::Rotation(_) => Self::Rotation(None),
            Subject::Leg(_) => Self::Leg(LegClaims::new()),
            Subject::Filing(_) => Self::Filing(Filing::default()),
        }
    }

    /// Returns the maintenance periods or ground time rules, if the subject is an existing airplane or airport.
    pub fn children(&self) -> Option<&Children> {
        match self {
            Self::Airport(Some(airport)) => Some(&airport.rules),
            Self::Airplane(_, Some(airplane)) => Some(&airplane.periods),
            _ => None,
        }
    }

    /// Applies the next event of the subject.
    pub fn apply(&mut self, record: &Record) {
        self.apply_event(&record.aggregate, record.timestamp, &record.event);
    }

    /// Like [`Self::apply`], without the event's metadata.
    pub fn apply_event(&mut self, aggregate: &AggregateId, timestamp: Timestamp, event: &Event) {
        match self {
            Self::Airport(airport) => change_airport(airport, aggregate, event),
            Self::Airplane(registration, airplane) => {
                change_airplane(airplane, *registration, event);
            }
            Self::Rotation(rotation) => change_rotation(rotation, event),
            Self::Leg(claims) => claim(claims, aggregate, timestamp, event),
            Self::Filing(filing) => {
                if let Event::FlightFiled(filed) = event {
                    *filing = filed.clone();
                }
            }
        }
    }
}

/// Applies a leg event to the claims on that leg.
pub(crate) fn claim(
    claims: &mut LegClaims,
    aggregate: &AggregateId,
    timestamp: Timestamp,
    event: &Event,
) {
    let Some(owner) = LegOwner::of(aggregate) else { return };
    match event {
        Event::LegAdded(leg) | Event::OpenLegScheduled(leg) => {
            claims.insert(owner, (timestamp, **leg));
        }
        Event::LegRescheduled(leg)
        | Event::OpenLegRescheduled(leg)
        | Event::LegRedesignated(leg)
        | Event::OpenLegRedesignated(leg) => {
            if let Some((_, held)) = claims.get_mut(&owner) {
                *held = **leg;
            }
        }
        Event::LegRemoved { .. } | Event::OpenLegRemoved { .. } => {
            claims.remove(&owner);
        }
        _ => {}
    }
}

/// Returns the newest claim, which is the visible one.
pub fn newest(claims: &LegClaims) -> Option<(LegOwner, Timestamp, Leg)> {
    let newest = claims.iter().max_by_key(|(owner, (claimed, _))| (*claimed, **owner));
    newest.map(|(owner, (claimed, leg))| (*owner, *claimed, *leg))
}

/// Applies an event to an airport's state.
fn change_airport(airport: &mut Option<AirportWithRules>, aggregate: &AggregateId, event: &Event) {
    match (event, airport.as_mut(), aggregate) {
        (Event::AirportRegistered { minimum_ground_time }, _, AggregateId::Airport(code)) => {
            let row = AirportRow::registered(*code, *minimum_ground_time);
            *airport = Some(AirportWithRules { row, rules: Children::default() });
        }
        (Event::AirportRemoved, ..) => *airport = None,
        (event, Some(airport), _) => {
            airport.row.change(event);
            airport.rules.apply(event);
        }
        (_, None, _) => {}
    }
}

/// Applies an event to an airplane's state.
fn change_airplane(
    airplane: &mut Option<AirplaneWithRotations>,
    registration: Registration,
    event: &Event,
) {
    match (event, airplane.as_mut()) {
        (Event::AirplaneRegistered { aircraft_type, minimum_ground_time }, _) => {
            let row = AirplaneRow {
                registration,
                aircraft_type: *aircraft_type,
                minimum_ground_time: *minimum_ground_time,
                revision: 1,
            };
            *airplane = Some(AirplaneWithRotations {
                row,
                rotations: Vec::new(),
                periods: Children::default(),
            });
        }
        (Event::AirplaneRemoved, _) => *airplane = None,
        (event, Some(airplane)) => {
            airplane.row.change(event);
            airplane.periods.apply(event);
            match event {
                Event::RotationAssigned { rotation, .. } => airplane.rotations.push(*rotation),
                Event::RotationUnassigned { rotation } => {
                    airplane.rotations.retain(|it| it != rotation);
                }
                _ => {}
            }
        }
        (_, None) => {}
    }
}

/// Applies an event to a rotation's name and revision.
fn change_rotation(rotation: &mut Option<NamedRotation>, event: &Event) {
    match (event, rotation.as_mut()) {
        (Event::RotationCreated { name }, _) => {
            *rotation = Some(NamedRotation { name: name.clone(), revision: 1 });
        }
        (Event::RotationRenamed { name }, Some(row)) => {
            row.name.clone_from(name);
            row.revision = row.revision.wrapping_add(1);
        }
        (Event::Revised { revision }, Some(row)) => row.revision = *revision,
        (Event::RotationRemoved, _) => *rotation = None,
        _ => {}
    }
}

/// Returns the key range of a subject's history after time `at`.
pub fn after(subject: Subject, at: Timestamp) -> Range {
    Range { from: subject.key().uint8(at.0.saturating_add(1)), to: subject.key().successor() }
}

/// Returns the key range of a subject's history up to and including time `at`.
pub fn until(subject: Subject, at: Timestamp) -> Range {
    let key = subject.key();
    let to = match at.0.checked_add(1) {
        Some(next) => Some(key.clone().uint8(next)),
        None => key.clone().successor(),
    };
    Range { from: key, to }
}
