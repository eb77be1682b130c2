//! What a subject was at an instant, from its history.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{AggregateId, Event, Filing, Leg, Registration, RotationId};

use super::super::row::{AirplaneRow, AirportRow, LegOwner};
use super::super::rows::Range;
use super::{Record, Subject};

/// The aggregates that hold a leg, each with when it came to hold it and what the leg is there.
pub(crate) type Claims = BTreeMap<LegOwner, (Timestamp, Leg)>;

/// What a rotation is without its legs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NamedRotation {
    pub(crate) name: Option<String>,
    pub(crate) revision: i64,
}

/// An airplane with the rotations that it flies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FlyingAirplane {
    pub(crate) row: AirplaneRow,
    /// In the order in which it got them.
    pub(crate) rotations: Vec<RotationId>,
}

/// What a subject was at an instant; nothing if there was no such thing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Then {
    Airport(Option<AirportRow>),
    Airplane(Registration, Option<FlyingAirplane>),
    Rotation(Option<NamedRotation>),
    Leg(Claims),
    Filing(Filing),
}

impl Then {
    /// A subject without events.
    pub(crate) fn unknown(subject: Subject) -> Self {
        match subject {
            Subject::Airport(_) => Self::Airport(None),
            Subject::Airplane(registration) => Self::Airplane(registration, None),
            Subject::Rotation(_) => Self::Rotation(None),
            Subject::Leg(_) => Self::Leg(Claims::new()),
            Subject::Filing(_) => Self::Filing(Filing::default()),
        }
    }

    /// Applies the next event of the subject.
    pub(crate) fn apply(&mut self, record: &Record) {
        match self {
            Self::Airport(airport) => change_airport(airport, record),
            Self::Airplane(registration, airplane) => {
                change_airplane(airplane, *registration, record);
            }
            Self::Rotation(rotation) => change_rotation(rotation, record),
            Self::Leg(claims) => claim(claims, &record.aggregate, record.timestamp, &record.event),
            Self::Filing(filing) => {
                if let Event::FlightFiled(filed) = &record.event {
                    *filing = filed.clone();
                }
            }
        }
    }
}

/// Applies an event to the claims to its leg.
pub(crate) fn claim(
    claims: &mut Claims,
    aggregate: &AggregateId,
    timestamp: Timestamp,
    event: &Event,
) {
    let Some(owner) = owner(aggregate) else { return };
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
        Event::LegRemoved { .. } | Event::OpenLegCancelled { .. } => {
            claims.remove(&owner);
        }
        _ => {}
    }
}

/// The claim that counts: the newest.
pub(crate) fn newest(claims: &Claims) -> Option<(LegOwner, Timestamp, Leg)> {
    let newest = claims.iter().max_by_key(|(owner, (claimed, _))| (*claimed, **owner));
    newest.map(|(owner, (claimed, leg))| (*owner, *claimed, *leg))
}

/// Applies an event to its airport.
fn change_airport(airport: &mut Option<AirportRow>, record: &Record) {
    match (&record.event, airport.as_mut(), &record.aggregate) {
        (Event::AirportRegistered { minimum_ground_time }, _, AggregateId::Airport(code)) => {
            *airport = Some(AirportRow::registered(*code, *minimum_ground_time));
        }
        (Event::AirportRemoved, ..) => *airport = None,
        (event, Some(row), _) => row.change(event),
        (_, None, _) => {}
    }
}

/// Applies an event to its airplane.
fn change_airplane(
    airplane: &mut Option<FlyingAirplane>,
    registration: Registration,
    record: &Record,
) {
    match (&record.event, airplane.as_mut()) {
        (Event::AirplaneRegistered { aircraft_type, minimum_ground_time }, _) => {
            let row = AirplaneRow {
                registration,
                aircraft_type: *aircraft_type,
                minimum_ground_time: *minimum_ground_time,
                revision: 1,
            };
            *airplane = Some(FlyingAirplane { row, rotations: Vec::new() });
        }
        (Event::AirplaneRemoved, _) => *airplane = None,
        (event, Some(airplane)) => {
            airplane.row.change(event);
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

/// Applies an event to the name of its rotation.
fn change_rotation(rotation: &mut Option<NamedRotation>, record: &Record) {
    match (&record.event, rotation.as_mut()) {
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

fn owner(aggregate: &AggregateId) -> Option<LegOwner> {
    match aggregate {
        AggregateId::Rotation(rotation) => Some(LegOwner::Rotation(*rotation)),
        AggregateId::Flight(flight) => Some(LegOwner::Flight(*flight)),
        AggregateId::Airport(_) | AggregateId::Airplane(_) => None,
    }
}

/// The keys of a subject's history up to an instant.
pub(crate) fn until(subject: Subject, at: Timestamp) -> Range {
    let key = subject.key();
    let to = match at.0.checked_add(1) {
        Some(next) => Some(key.clone().uint8(next)),
        None => key.clone().successor(),
    };
    Range { from: key, to }
}
