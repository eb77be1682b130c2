//! The binary encoding of scenarios and their entries. The key of an entry determines the layout of its two rows.

use uuid::Uuid;

use super::{
    child, id, leg, read_aircraft_type, read_ground_time, read_option, read_time_zone,
    write_aircraft_type, write_ground_time, write_time_zone,
};
use crate::domain::DecodeError;
use crate::schedule::{
    AggregateId, ChildKey, ChildRow, Filing, LegId, NewScenario, PeriodId, Registration,
    RotationId, RowKey, RowState, ScenarioEntry,
};
use crate::varint::{Reader, write_bytes, write_count, write_signed};

/// The key is the id of an aggregate.
const AGGREGATE: u8 = 1;
/// The key is the id of an aggregate and the key of one of its child rows.
const CHILD: u8 = 2;
/// The key is the id of a leg.
const LEG: u8 = 3;
/// The key is the registration of an airplane, whose rows lack its assignments.
const AIRPLANE: u8 = 4;
/// The key is the id of a rotation, whose rows are its airplanes.
const ASSIGNMENT: u8 = 5;
/// The key is the id of a maintenance period.
const PERIOD: u8 = 6;

impl RowKey {
    /// Returns whether 0.1 had no such key, so that the events of its entries have their own type numbers.
    pub(super) fn is_of_fleet(self) -> bool {
        matches!(self, Self::Airplane(_) | Self::Assignment(_) | Self::Period(_))
    }

    /// Appends the key's binary form.
    pub fn encode(self, out: &mut Vec<u8>) {
        let mut write_id = |kind: u8, id: Uuid| {
            out.push(kind);
            out.extend_from_slice(id.as_bytes());
        };
        let owner = match self {
            Self::Leg(id) => return write_id(LEG, id.0),
            Self::Assignment(id) => return write_id(ASSIGNMENT, id.0),
            Self::Period(id) => return write_id(PERIOD, id.0),
            Self::Airplane(registration) => {
                out.push(AIRPLANE);
                return write_registration(registration, out);
            }
            Self::Airport(code) | Self::Rule(code, _) => AggregateId::Airport(code),
            Self::OnAirplane(it, _) => AggregateId::Airplane(it),
            Self::Rotation(id) => AggregateId::Rotation(id),
            Self::Filing(flight) => AggregateId::Flight(flight),
        };
        let mut encoded = Vec::new();
        id::encode(&owner, &mut encoded);
        out.push(if self.child().is_some() { CHILD } else { AGGREGATE });
        write_bytes(&encoded, out);
        if let Some(key) = self.child() {
            child::write_key(key, out);
        }
    }
}

pub(super) fn read_key(reader: &mut Reader<'_>) -> Result<RowKey, DecodeError> {
    let (owner, child) = match reader.byte()? {
        LEG => return Ok(RowKey::Leg(LegId(Uuid::from_bytes(reader.array()?)))),
        ASSIGNMENT => return Ok(RowKey::Assignment(RotationId(Uuid::from_bytes(reader.array()?)))),
        PERIOD => return Ok(RowKey::Period(PeriodId(Uuid::from_bytes(reader.array()?)))),
        AIRPLANE => return Ok(RowKey::Airplane(read_registration(reader)?)),
        AGGREGATE => (id::decode(reader.bytes()?)?, None),
        CHILD => (id::decode(reader.bytes()?)?, Some(child::read_key(reader)?)),
        kind => return Err(reader.error(format!("unknown kind of key {kind}"))),
    };
    Ok(match (owner, child) {
        (AggregateId::Airport(code), None) => RowKey::Airport(code),
        (AggregateId::Airport(code), Some(ChildKey::Rule(ty))) => RowKey::Rule(code, ty),
        (AggregateId::Airplane(it), None) => RowKey::OnAirplane(it, None),
        (AggregateId::Airplane(it), Some(ChildKey::Period(id))) => RowKey::OnAirplane(it, Some(id)),
        (AggregateId::Rotation(id), None) => RowKey::Rotation(id),
        (AggregateId::Flight(flight), None) => RowKey::Filing(flight),
        _ => return Err(reader.error("the key belongs to no table")),
    })
}

impl ScenarioEntry {
    /// Appends the entry's binary form.
    pub fn encode(&self, out: &mut Vec<u8>) {
        self.key.encode(out);
        for row in [&self.before, &self.after] {
            out.push(u8::from(row.is_some()));
            if let Some(row) = row {
                write_row(row, out);
            }
        }
    }

    /// Decodes the output of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new("an entry of a scenario", bytes);
        let key = read_key(&mut reader)?;
        let mut row = || read_option(&mut reader, |reader| read_row(key, reader));
        let entry = Self { key, before: row()?, after: row()? };
        reader.finish()?;
        Ok(entry)
    }
}

impl NewScenario {
    /// Appends the binary form of the attributes.
    pub fn encode(&self, out: &mut Vec<u8>) {
        write_bytes(self.name.as_bytes(), out);
        write_text(self.comment.as_deref(), out);
        write_bytes(self.created_by.as_bytes(), out);
    }

    /// Decodes the output of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new("a scenario", bytes);
        let name = reader.text()?.to_owned();
        let comment = read_text(&mut reader)?;
        let created_by = reader.text()?.to_owned();
        reader.finish()?;
        Ok(Self { name, comment, created_by })
    }
}

fn write_row(row: &RowState, out: &mut Vec<u8>) {
    match row {
        RowState::Airport { minimum_ground_time, time_zone, revision } => {
            write_ground_time(*minimum_ground_time, out);
            write_time_zone(*time_zone, out);
            write_signed(*revision, out);
        }
        RowState::Airplane { aircraft_type, minimum_ground_time, revision } => {
            write_aircraft_type(*aircraft_type, out);
            write_ground_time(*minimum_ground_time, out);
            write_signed(*revision, out);
        }
        RowState::Assignment(airplanes) => {
            write_count(airplanes.len(), out);
            for registration in airplanes {
                write_registration(*registration, out);
            }
        }
        RowState::Period(rows) => {
            write_count(rows.len(), out);
            for (registration, period) in rows {
                write_registration(*registration, out);
                child::write_period(period, out);
            }
        }
        RowState::AirplaneWithRotations {
            aircraft_type,
            minimum_ground_time,
            rotations,
            revision,
        } => {
            write_aircraft_type(*aircraft_type, out);
            write_ground_time(*minimum_ground_time, out);
            write_count(rotations.len(), out);
            out.extend(rotations.iter().flat_map(|id| id.0.into_bytes()));
            write_signed(*revision, out);
        }
        RowState::Rotation { name, revision } => {
            write_text(name.as_deref(), out);
            write_signed(*revision, out);
        }
        RowState::Leg(rotation, it) => {
            out.push(u8::from(rotation.is_some()));
            out.extend(rotation.iter().flat_map(|id| id.0.into_bytes()));
            leg::encode(it, out);
        }
        RowState::Child(ChildRow::Period(period)) => child::write_period(period, out),
        RowState::Child(ChildRow::Rule(rule)) => child::write_rule(rule, out),
        RowState::Filing(filing) => write_bytes(filing.stored(), out),
    }
}

fn read_row(key: RowKey, reader: &mut Reader<'_>) -> Result<RowState, DecodeError> {
    let rotation = |reader: &mut Reader<'_>| Ok(RotationId(Uuid::from_bytes(reader.array()?)));
    Ok(match key {
        RowKey::Airport(_) => RowState::Airport {
            minimum_ground_time: read_ground_time(reader)?,
            time_zone: read_time_zone(reader)?,
            revision: reader.signed()?,
        },
        RowKey::Airplane(_) => RowState::Airplane {
            aircraft_type: read_aircraft_type(reader)?,
            minimum_ground_time: read_ground_time(reader)?,
            revision: reader.signed()?,
        },
        RowKey::Assignment(_) => RowState::Assignment(read_list(reader, read_registration)?),
        RowKey::Period(_) => RowState::Period(read_list(reader, |reader| {
            Ok((read_registration(reader)?, child::read_period(reader)?))
        })?),
        RowKey::OnAirplane(_, None) => RowState::AirplaneWithRotations {
            aircraft_type: read_aircraft_type(reader)?,
            minimum_ground_time: read_ground_time(reader)?,
            rotations: read_list(reader, rotation)?,
            revision: reader.signed()?,
        },
        RowKey::Rotation(_) => {
            RowState::Rotation { name: read_text(reader)?, revision: reader.signed()? }
        }
        RowKey::Leg(_) => {
            RowState::Leg(read_option(reader, rotation)?, Box::new(leg::decode(reader)?))
        }
        RowKey::OnAirplane(_, Some(_)) => {
            RowState::Child(ChildRow::Period(child::read_period(reader)?))
        }
        RowKey::Rule(..) => RowState::Child(ChildRow::Rule(child::read_rule(reader)?)),
        RowKey::Filing(_) => RowState::Filing(Filing::from_stored(reader.bytes()?)?),
    })
}

/// Reads a count and as many items.
fn read_list<T>(
    reader: &mut Reader<'_>,
    read: impl Fn(&mut Reader<'_>) -> Result<T, DecodeError>,
) -> Result<Vec<T>, DecodeError> {
    (0..reader.unsigned()?).map(|_| read(reader)).collect()
}

fn write_registration(registration: Registration, out: &mut Vec<u8>) {
    write_bytes(registration.as_str().as_bytes(), out);
}

fn read_registration(reader: &mut Reader<'_>) -> Result<Registration, DecodeError> {
    let stored = reader.bytes()?;
    let registration = Registration::from_stored(stored);
    let unpadded = registration.filter(|it| it.as_str().len() == stored.len());
    unpadded.ok_or_else(|| reader.error("invalid registration"))
}

fn write_text(text: Option<&str>, out: &mut Vec<u8>) {
    out.push(u8::from(text.is_some()));
    if let Some(text) = text {
        write_bytes(text.as_bytes(), out);
    }
}

fn read_text(reader: &mut Reader<'_>) -> Result<Option<String>, DecodeError> {
    read_option(reader, |reader| reader.text().map(str::to_owned))
}
