//! Encodes commands and refusals for transfer between the client's node and the shard leader. They are never stored,
//! and both nodes use the same version of the peer protocol.

use uuid::Uuid;

use super::{
    child, event, id, leg, read_aircraft_type, read_ground_time, read_option, read_time_zone,
    write_aircraft_type, write_ground_time, write_time_zone,
};
use crate::domain::{DecodeError, EventKind};
use crate::schedule::value::{LegId, RotationId};
use crate::schedule::{AggregateId, Command, Filing, Leg, Refusal};
use crate::varint::{Reader, write_bytes, write_signed, write_unsigned};

pub(in crate::schedule) fn encode(command: &Command, out: &mut Vec<u8>) {
    out.push(tag_of(command));

    match command {
        Command::RegisterAirport(time) | Command::ChangeAirportMinimumGroundTime(time) => {
            write_ground_time(*time, out);
        }
        Command::SetAirportTimeZone(time_zone) => write_time_zone(*time_zone, out),
        Command::RegisterAirplane { aircraft_type, minimum_ground_time } => {
            write_aircraft_type(*aircraft_type, out);
            write_ground_time(*minimum_ground_time, out);
        }
        Command::ChangeAirplane { aircraft_type, minimum_ground_time, rotation } => {
            write_option(aircraft_type.as_ref(), out, |it, out| write_aircraft_type(*it, out));
            write_option(minimum_ground_time.as_ref(), out, |it, out| write_ground_time(*it, out));
            write_option(rotation.as_ref(), out, |it, out| write_rotation(it.as_ref(), out));
        }
        Command::RemoveAirport
        | Command::RemoveAirplane
        | Command::RemoveRotation
        | Command::RequireRotation
        | Command::RecordKey => {}
        Command::AssignRotation(rotation) | Command::AddRotation(rotation) => {
            out.extend_from_slice(rotation.0.as_bytes());
        }
        Command::UnassignRotation(rotation) => write_rotation(rotation.as_ref(), out),
        Command::Revise(revision) => write_signed(*revision, out),
        Command::CreateRotation(name) | Command::RenameRotation(name) => {
            write_option(name.as_ref(), out, |it, out| write_bytes(it.as_bytes(), out));
        }
        Command::AddLeg(leg) | Command::ScheduleOpenLeg(leg) => leg::encode(leg, out),
        Command::RescheduleLeg { leg, expected } | Command::RescheduleOpenLeg { leg, expected } => {
            leg::encode(leg, out);
            write_option(expected.as_ref(), out, |it, out| leg::encode(it, out));
        }
        Command::RemoveLeg { id, expected } | Command::RemoveOpenLeg { id, expected } => {
            out.extend_from_slice(id.0.as_bytes());
            write_option(expected.as_ref(), out, |it, out| leg::encode(it, out));
        }
        Command::FileFlight { filing, replaced } => {
            write_bytes(filing.stored(), out);
            write_option(replaced.as_ref(), out, |it, out| {
                out.extend_from_slice(&it.to_be_bytes());
            });
        }
        Command::AddChild(row) | Command::ChangeChild(row) => child::write_row(row, out),
        Command::RemoveChild(key) => child::write_key(*key, out),
        Command::ChangeScenario(change) => {
            let mut payload = Vec::new();
            let kind = event::encode(change, &mut payload);
            write_unsigned(kind.event_type.into(), out);
            write_unsigned(kind.schema_version.into(), out);
            write_bytes(&payload, out);
        }
    }
}

fn tag_of(command: &Command) -> u8 {
    match command {
        Command::RegisterAirport(_) => 1,
        Command::ChangeAirportMinimumGroundTime(_) => 2,
        Command::RemoveAirport => 3,
        Command::SetAirportTimeZone(_) => 4,

        Command::RegisterAirplane { .. } => 16,
        Command::ChangeAirplane { .. } => 17,
        Command::RemoveAirplane => 18,
        Command::AssignRotation(_) => 19,
        Command::UnassignRotation(_) => 20,
        Command::AddRotation(_) => 21,

        Command::CreateRotation(_) => 32,
        Command::RenameRotation(_) => 33,
        Command::RemoveRotation => 34,
        Command::RequireRotation => 35,
        Command::AddLeg(_) => 36,
        Command::RescheduleLeg { .. } => 37,
        Command::RemoveLeg { .. } => 38,

        Command::ScheduleOpenLeg(_) => 48,
        Command::RescheduleOpenLeg { .. } => 49,
        Command::RemoveOpenLeg { .. } => 50,
        Command::FileFlight { .. } => 51,

        Command::Revise(_) => 64,
        Command::RecordKey => 80,
        Command::AddChild(_) => 96,
        Command::ChangeChild(_) => 97,
        Command::RemoveChild(_) => 98,
        Command::ChangeScenario(_) => 112,
    }
}

pub(in crate::schedule) fn decode(bytes: &[u8]) -> Result<Command, DecodeError> {
    let mut reader = Reader::new("a command", bytes);
    let from = &mut reader;
    let command = match from.byte()? {
        1 => Command::RegisterAirport(read_ground_time(from)?),
        2 => Command::ChangeAirportMinimumGroundTime(read_ground_time(from)?),
        3 => Command::RemoveAirport,
        4 => Command::SetAirportTimeZone(read_time_zone(from)?),

        16 => Command::RegisterAirplane {
            aircraft_type: read_aircraft_type(from)?,
            minimum_ground_time: read_ground_time(from)?,
        },
        17 => Command::ChangeAirplane {
            aircraft_type: read_option(from, read_aircraft_type)?,
            minimum_ground_time: read_option(from, read_ground_time)?,
            rotation: read_option(from, |from| read_option(from, read_rotation))?,
        },
        18 => Command::RemoveAirplane,
        19 => Command::AssignRotation(read_rotation(from)?),
        20 => Command::UnassignRotation(read_option(from, read_rotation)?),
        21 => Command::AddRotation(read_rotation(from)?),

        32 => Command::CreateRotation(read_option(from, read_name)?),
        33 => Command::RenameRotation(read_option(from, read_name)?),
        34 => Command::RemoveRotation,
        35 => Command::RequireRotation,
        36 => Command::AddLeg(read_leg(from)?),
        37 => {
            Command::RescheduleLeg { leg: read_leg(from)?, expected: read_option(from, read_leg)? }
        }
        38 => Command::RemoveLeg { id: read_leg_id(from)?, expected: read_option(from, read_leg)? },

        48 => Command::ScheduleOpenLeg(read_leg(from)?),
        49 => Command::RescheduleOpenLeg {
            leg: read_leg(from)?,
            expected: read_option(from, read_leg)?,
        },
        50 => Command::RemoveOpenLeg {
            id: read_leg_id(from)?,
            expected: read_option(from, read_leg)?,
        },
        51 => Command::FileFlight {
            filing: Filing::from_stored(from.bytes()?)?,
            replaced: read_option(from, |from| from.array().map(u32::from_be_bytes))?,
        },

        64 => Command::Revise(from.signed()?),
        80 => Command::RecordKey,
        96 => Command::AddChild(Box::new(child::read_row(from)?)),
        97 => Command::ChangeChild(Box::new(child::read_row(from)?)),
        98 => Command::RemoveChild(child::read_key(from)?),
        112 => {
            let kind =
                EventKind { event_type: from.unsigned_as()?, schema_version: from.unsigned_as()? };
            Command::ChangeScenario(Box::new(event::decode(kind, from.bytes()?)?))
        }
        tag => return Err(from.error(format!("unknown command tag {tag}"))),
    };

    reader.finish()?;
    Ok(command)
}

pub(in crate::schedule) fn encode_refusal(refusal: &Refusal, out: &mut Vec<u8>) {
    let aggregate = |tag: u8, aggregate: &AggregateId, out: &mut Vec<u8>| {
        out.push(tag);
        id::encode(aggregate, out);
    };
    let leg_id = |tag: u8, leg: &LegId, out: &mut Vec<u8>| {
        out.push(tag);
        out.extend_from_slice(leg.0.as_bytes());
    };

    match refusal {
        Refusal::AlreadyExists(it) => aggregate(1, it, out),
        Refusal::Missing(it) => aggregate(2, it, out),
        Refusal::LegsOverlap { added, existing } => {
            out.push(3);
            leg::encode(added, out);
            leg::encode(existing, out);
        }
        Refusal::LegExists(it) => leg_id(4, it, out),
        Refusal::LegMissing(it) => leg_id(5, it, out),
        Refusal::LegChanged(it) => leg_id(6, it, out),
        Refusal::RotationHasLegs(it) => aggregate(7, it, out),
        Refusal::DesignatorChanged(it) => leg_id(8, it, out),
        Refusal::WrongAggregate(it) => aggregate(9, it, out),
        Refusal::FilingChanged(it) => aggregate(10, it, out),
        Refusal::SeveralRotations(it) => aggregate(11, it, out),
        Refusal::ChildExists(owner, key) | Refusal::ChildMissing(owner, key) => {
            out.push(if matches!(refusal, Refusal::ChildExists(..)) { 12 } else { 13 });
            child::write_key(*key, out);
            id::encode(owner, out);
        }
    }
}

pub(in crate::schedule) fn decode_refusal(bytes: &[u8]) -> Result<Refusal, DecodeError> {
    let mut reader = Reader::new("a refusal", bytes);
    let from = &mut reader;
    let refusal = match from.byte()? {
        1 => Refusal::AlreadyExists(read_aggregate(from)?),
        2 => Refusal::Missing(read_aggregate(from)?),
        3 => Refusal::LegsOverlap { added: read_leg(from)?, existing: read_leg(from)? },
        4 => Refusal::LegExists(read_leg_id(from)?),
        5 => Refusal::LegMissing(read_leg_id(from)?),
        6 => Refusal::LegChanged(read_leg_id(from)?),
        7 => Refusal::RotationHasLegs(read_aggregate(from)?),
        8 => Refusal::DesignatorChanged(read_leg_id(from)?),
        9 => Refusal::WrongAggregate(read_aggregate(from)?),
        10 => Refusal::FilingChanged(read_aggregate(from)?),
        11 => Refusal::SeveralRotations(read_aggregate(from)?),
        tag @ (12 | 13) => {
            let key = child::read_key(from)?;
            let owner = read_aggregate(from)?;
            if tag == 12 {
                Refusal::ChildExists(owner, key)
            } else {
                Refusal::ChildMissing(owner, key)
            }
        }
        tag => return Err(from.error(format!("unknown refusal tag {tag}"))),
    };
    reader.finish()?;
    Ok(refusal)
}

fn write_option<T>(value: Option<&T>, out: &mut Vec<u8>, write: impl FnOnce(&T, &mut Vec<u8>)) {
    out.push(u8::from(value.is_some()));
    if let Some(value) = value {
        write(value, out);
    }
}

fn write_rotation(rotation: Option<&RotationId>, out: &mut Vec<u8>) {
    write_option(rotation, out, |it, out| out.extend_from_slice(it.0.as_bytes()));
}

fn read_leg(reader: &mut Reader<'_>) -> Result<Box<Leg>, DecodeError> {
    leg::decode(reader).map(Box::new)
}

fn read_leg_id(reader: &mut Reader<'_>) -> Result<LegId, DecodeError> {
    Ok(LegId(Uuid::from_bytes(reader.array()?)))
}

fn read_rotation(reader: &mut Reader<'_>) -> Result<RotationId, DecodeError> {
    Ok(RotationId(Uuid::from_bytes(reader.array()?)))
}

fn read_name(reader: &mut Reader<'_>) -> Result<String, DecodeError> {
    reader.text().map(str::to_owned)
}

/// Reads an aggregate id that extends to the end of the input.
fn read_aggregate(reader: &mut Reader<'_>) -> Result<AggregateId, DecodeError> {
    id::decode(reader.take(reader.remaining())?)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::schedule::{
        BlockTime, ChildKey, ChildRow, DayOfOrigin, FiledLegs, FlightDesignator, FlightId,
        FlightNumber, GroundTimeRule, MaintenancePeriod, MinimumGroundTime, PeriodId, UtcTime,
    };

    pub(crate) fn a_leg() -> Leg {
        let flight = FlightId {
            carrier: "LH".parse().unwrap(),
            number: FlightNumber::new(400).unwrap(),
            suffix: "".parse().unwrap_or_default(),
        };
        Leg {
            id: LegId(Uuid::from_u128(7)),
            designator: FlightDesignator {
                flight,
                departure_airport: "FRA".parse().unwrap(),
                day_of_origin: DayOfOrigin(9000),
            },
            arrival_airport: "JFK".parse().unwrap(),
            block: BlockTime::new(UtcTime(60_000_000), UtcTime(120_000_001)).unwrap(),
            departure_utc_offset_minutes: 60,
            arrival_utc_offset_minutes: -300,
            leg_sequence: 1,
            itinerary_variation: 2,
            service_type: "J".parse().unwrap(),
            aircraft_type: "744".parse().ok(),
            operating_carrier: "LX".parse().ok(),
            revision: 1,
            is_pinned: false,
        }
    }

    fn a_filing() -> Filing {
        let leg = a_leg();
        let days = vec![leg.designator.day_of_origin];
        Filing::of(&[FiledLegs { leg, attributes: [1, 2].into(), days }])
    }

    fn commands() -> Vec<Command> {
        let time = MinimumGroundTime::new(0, 1, 60_000_000).unwrap();
        let rotation = RotationId(Uuid::from_u128(9));
        let id = LegId(Uuid::from_u128(8));
        let period = ChildRow::Period(MaintenancePeriod {
            id: PeriodId(id.0),
            airport: "FRA".parse().ok(),
            time: a_leg().block,
            description: Some("A check".to_owned()),
            revision: 2,
        });
        let aircraft_type = "744".parse().unwrap();
        let rule = ChildRow::Rule(GroundTimeRule {
            aircraft_type,
            minimum_ground_time: time,
            revision: 1,
        });
        vec![
            Command::RemoveChild(period.key()),
            Command::RemoveChild(rule.key()),
            Command::AddChild(Box::new(period)),
            Command::ChangeChild(Box::new(rule)),
            Command::RegisterAirport(time),
            Command::ChangeAirportMinimumGroundTime(time),
            Command::SetAirportTimeZone("Europe/Berlin".parse().ok()),
            Command::SetAirportTimeZone(None),
            Command::RemoveAirport,
            Command::RegisterAirplane { aircraft_type: None, minimum_ground_time: time },
            Command::ChangeAirplane {
                aircraft_type: Some(None),
                minimum_ground_time: None,
                rotation: Some(None),
            },
            Command::ChangeAirplane {
                aircraft_type: Some("744".parse().ok()),
                minimum_ground_time: Some(time),
                rotation: Some(Some(rotation)),
            },
            Command::Revise(-7),
            Command::RecordKey,
            Command::RemoveAirplane,
            Command::AssignRotation(rotation),
            Command::UnassignRotation(None),
            Command::UnassignRotation(Some(rotation)),
            Command::CreateRotation(Some("night".to_owned())),
            Command::RenameRotation(None),
            Command::RemoveRotation,
            Command::RequireRotation,
            Command::AddLeg(Box::new(a_leg())),
            Command::RescheduleLeg { leg: Box::new(a_leg()), expected: Some(Box::new(a_leg())) },
            Command::RemoveLeg { id, expected: None },
            Command::ScheduleOpenLeg(Box::new(a_leg())),
            Command::RescheduleOpenLeg { leg: Box::new(a_leg()), expected: None },
            Command::RemoveOpenLeg { id, expected: Some(Box::new(a_leg())) },
            Command::FileFlight { filing: a_filing(), replaced: Some(5) },
        ]
    }

    #[test]
    fn commands_round_trip_and_truncated_ones_fail() {
        for command in commands() {
            let mut bytes = Vec::new();
            encode(&command, &mut bytes);
            assert_eq!(decode(&bytes).as_ref(), Ok(&command));
            for length in 0..bytes.len() {
                assert!(decode(&bytes[..length]).is_err(), "{command:?} cut at {length}");
            }
        }
    }

    #[test]
    fn refusals_round_trip() {
        let airport = AggregateId::Airport("FRA".parse().unwrap());
        let id = LegId(Uuid::from_u128(8));
        let refusals = [
            Refusal::AlreadyExists(airport),
            Refusal::Missing(airport),
            Refusal::LegsOverlap { added: Box::new(a_leg()), existing: Box::new(a_leg()) },
            Refusal::LegExists(id),
            Refusal::LegMissing(id),
            Refusal::LegChanged(id),
            Refusal::RotationHasLegs(airport),
            Refusal::DesignatorChanged(id),
            Refusal::WrongAggregate(airport),
            Refusal::FilingChanged(airport),
            Refusal::ChildExists(airport, ChildKey::Rule("744".parse().unwrap())),
            Refusal::ChildMissing(airport, ChildKey::Period(PeriodId(id.0))),
        ];
        for refusal in refusals {
            let mut bytes = Vec::new();
            encode_refusal(&refusal, &mut bytes);
            assert_eq!(decode_refusal(&bytes), Ok(refusal));
        }
    }
}
