//! The binary encoding of aggregate states for snapshots. An unreadable snapshot is ignored, so the format may change
//! together with its version byte. Only the latest format of each aggregate type is read.

use super::{
    child, leg, read_aircraft_type, read_ground_time, read_time_zone, write_aircraft_type,
    write_ground_time, write_time_zone,
};
use crate::domain::{DecodeError, Domain};
use crate::schedule::airplane::{Airplane, RegisteredAirplane, Rotations};
use crate::schedule::domain::AggregateState;
use crate::schedule::flight::Flight;
use crate::schedule::rotation::Rotation;
use crate::schedule::{AggregateId, Command, Filing, Leg, RotationId, Schedule};
use crate::varint::{Reader, write_bytes, write_count, write_signed};

/// The format version of a flight without a filing.
const VERSION_FLIGHT: u8 = 1;

/// The format version of a flight whose legs are followed by a filing.
const VERSION_FILED: u8 = 2;

/// The format version of airports and rotations.
const VERSION: u8 = 3;

/// The format version of airplanes.
const VERSION_AIRPLANE: u8 = 4;

/// The format version of an airport or airplane whose fields are followed by a count and that many child rows.
const VERSION_CHILDREN: u8 = 5;

/// The aggregate does not exist.
const ABSENT: u8 = 0;
/// The aggregate exists without its optional field (an airport's time zone or a rotation's name).
const PRESENT: u8 = 1;
/// The aggregate exists and its optional field is present.
const PRESENT_WITH_OPTION: u8 = 2;

pub(in crate::schedule) fn encode(state: &AggregateState, out: &mut Vec<u8>) {
    let children = match state {
        AggregateState::Airport(airport) => Some(airport.rules()),
        AggregateState::Airplane(airplane) => Some(airplane.periods()),
        _ => None,
    };
    let children = children.filter(|it| it.rows().len() > 0);
    out.push(match state {
        _ if children.is_some() => VERSION_CHILDREN,
        AggregateState::Flight(flight) if !flight.filing().is_empty() => VERSION_FILED,
        AggregateState::Flight(_) => VERSION_FLIGHT,
        AggregateState::Airplane(_) => VERSION_AIRPLANE,
        _ => VERSION,
    });

    match state {
        AggregateState::Airport(airport) => {
            let Some(minimum_ground_time) = airport.minimum_ground_time() else {
                return out.push(ABSENT);
            };
            let time_zone = airport.time_zone();
            out.push(if time_zone.is_some() { PRESENT_WITH_OPTION } else { PRESENT });
            write_signed(airport.revision(), out);
            write_ground_time(minimum_ground_time, out);
            if time_zone.is_some() {
                write_time_zone(time_zone, out);
            }
        }
        AggregateState::Airplane(airplane) => {
            let Some(registered) = airplane.registered() else { return out.push(ABSENT) };
            out.push(PRESENT);
            write_signed(registered.revision, out);
            write_aircraft_type(registered.aircraft_type, out);
            write_ground_time(registered.minimum_ground_time, out);
            write_count(registered.rotations.len(), out);
            for RotationId(uuid) in &registered.rotations {
                out.extend_from_slice(uuid.as_bytes());
            }
        }
        AggregateState::Rotation(rotation) => {
            if !rotation.exists() {
                return out.push(ABSENT);
            }
            out.push(if rotation.name().is_some() { PRESENT_WITH_OPTION } else { PRESENT });
            write_signed(rotation.revision(), out);
            if let Some(name) = rotation.name() {
                write_bytes(name.as_bytes(), out);
            }
            write_count(rotation.leg_count(), out);
            rotation.legs().for_each(|it| leg::encode(it, out));
        }
        AggregateState::Flight(flight) => {
            write_count(flight.leg_count(), out);
            flight.legs().for_each(|it| leg::encode(it, out));
            if !flight.filing().is_empty() {
                out.extend_from_slice(flight.filing().stored());
            }
        }
        AggregateState::IdempotencyKey => {}
        AggregateState::Scenario { exists } => out.push(if *exists { PRESENT } else { ABSENT }),
    }

    if let Some(children) = children {
        write_count(children.rows().len(), out);
        children.rows().for_each(|row| child::write_row(row, out));
    }
}

/// Returns whether [`decode`] reads a format version for the aggregate's type.
pub(in crate::schedule) fn is_current_version(id: &AggregateId, version: u8) -> bool {
    match id {
        AggregateId::Flight(_) => matches!(version, VERSION_FLIGHT | VERSION_FILED),
        AggregateId::Airplane(_) => matches!(version, VERSION_AIRPLANE | VERSION_CHILDREN),
        AggregateId::Airport(_) => matches!(version, VERSION | VERSION_CHILDREN),
        _ => version == VERSION,
    }
}

pub(in crate::schedule) fn decode(
    id: &AggregateId,
    bytes: &[u8],
) -> Result<AggregateState, DecodeError> {
    let mut reader = Reader::new("a snapshot", bytes);
    let version = reader.byte()?;
    let is_filed = version == VERSION_FILED;
    if !is_current_version(id, version) {
        return Err(reader.error(format!("unknown version {version}")));
    }

    let mut state = match Schedule::initial(id) {
        AggregateState::Airport(mut airport) => {
            let presence = presence(&mut reader)?;
            if presence != ABSENT {
                let revision = reader.signed()?;
                airport.registered(read_ground_time(&mut reader)?);
                if presence == PRESENT_WITH_OPTION {
                    airport.time_zone_changed(read_time_zone(&mut reader)?);
                }
                airport.revised(revision);
            }
            AggregateState::Airport(airport)
        }
        AggregateState::Airplane(_) => AggregateState::Airplane(read_airplane(&mut reader)?),
        AggregateState::Rotation(rotation) => {
            AggregateState::Rotation(read_rotation(rotation, &mut reader)?)
        }
        AggregateState::Flight(flight) => {
            AggregateState::Flight(read_flight(flight, is_filed, &mut reader)?)
        }
        AggregateState::IdempotencyKey => AggregateState::IdempotencyKey,
        AggregateState::Scenario { .. } => {
            AggregateState::Scenario { exists: presence(&mut reader)? != ABSENT }
        }
    };

    // Child rows are added as commands, so that the domain's rules reject an invalid snapshot.
    let children = if version == VERSION_CHILDREN { reader.unsigned()? } else { 0 };
    for _ in 0..children {
        let command = Command::AddChild(Box::new(child::read_row(&mut reader)?));
        let events = Schedule::decide(id, &state, &command);
        for event in events.map_err(|refusal| reader.error(refusal.to_string()))? {
            Schedule::evolve(&mut state, &event);
        }
    }

    reader.finish()?;
    Ok(state)
}

fn presence(reader: &mut Reader<'_>) -> Result<u8, DecodeError> {
    match reader.byte()? {
        presence @ (ABSENT | PRESENT | PRESENT_WITH_OPTION) => Ok(presence),
        other => Err(reader.error(format!("invalid presence marker {other}"))),
    }
}

fn read_airplane(reader: &mut Reader<'_>) -> Result<Airplane, DecodeError> {
    if presence(reader)? == ABSENT {
        return Ok(Airplane::default());
    }
    let revision = reader.signed()?;
    let aircraft_type = read_aircraft_type(reader)?;
    let minimum_ground_time = read_ground_time(reader)?;
    let mut rotations = Rotations::new();
    for _ in 0..reader.unsigned()? {
        rotations.push(RotationId(uuid::Uuid::from_bytes(reader.array()?)));
    }
    if !rotations.is_sorted_by(|one, next| one < next) {
        return Err(reader.error("the rotations of an airplane are out of order"));
    }
    let registered = RegisteredAirplane { aircraft_type, minimum_ground_time, rotations, revision };
    Ok(Airplane::restored(Some(registered)))
}

fn read_rotation(mut rotation: Rotation, reader: &mut Reader<'_>) -> Result<Rotation, DecodeError> {
    let presence = presence(reader)?;
    if presence == ABSENT {
        return Ok(rotation);
    }
    let revision = reader.signed()?;
    rotation.created(if presence == PRESENT_WITH_OPTION { Some(reader.text()?) } else { None });
    rotation.revised(revision);
    if !rotation.restore_legs(&read_legs(reader)?) {
        return Err(reader.error("a leg id occurs twice"));
    }
    Ok(rotation)
}

fn read_flight(
    mut flight: Flight,
    is_filed: bool,
    reader: &mut Reader<'_>,
) -> Result<Flight, DecodeError> {
    if !flight.restore_legs(&read_legs(reader)?) {
        return Err(reader.error("a leg id occurs twice"));
    }
    if is_filed {
        flight.filed(Filing::from_stored(reader.take(reader.remaining())?)?);
    }
    Ok(flight)
}

fn read_legs(reader: &mut Reader<'_>) -> Result<Vec<Leg>, DecodeError> {
    (0..reader.unsigned()?).map(|_| leg::decode(reader)).collect()
}
