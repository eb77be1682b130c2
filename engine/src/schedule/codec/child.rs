//! The binary encoding of maintenance periods and ground time rules.

use uuid::Uuid;

use super::{read_aircraft_type, read_ground_time, write_aircraft_type, write_ground_time};
use crate::domain::DecodeError;
use crate::schedule::{
    AircraftType, AirportCode, BlockTime, ChildKey, ChildRow, GroundTimeRule, MaintenancePeriod,
    PeriodId, UtcTime,
};
use crate::varint::{Reader, write_bytes, write_signed};

const PERIOD: u8 = 1;
const RULE: u8 = 2;

pub(super) fn write_period(period: &MaintenancePeriod, out: &mut Vec<u8>) {
    out.extend_from_slice(period.id.0.as_bytes());
    out.extend_from_slice(&period.airport.map_or([0; 3], |it| it.stored()));
    write_signed(period.time.departure().0, out);
    write_signed(period.time.arrival().0, out);
    write_signed(period.revision, out);
    out.push(u8::from(period.description.is_some()));
    if let Some(description) = &period.description {
        write_bytes(description.as_bytes(), out);
    }
}

pub(super) fn read_period(reader: &mut Reader<'_>) -> Result<MaintenancePeriod, DecodeError> {
    let id = PeriodId(Uuid::from_bytes(reader.array()?));
    let airport = match reader.array()? {
        [0, 0, 0] => None,
        code => {
            Some(AirportCode::from_stored(&code).ok_or_else(|| reader.error("invalid airport"))?)
        }
    };
    let time = BlockTime::new(UtcTime(reader.signed()?), UtcTime(reader.signed()?));
    let time = time.ok_or_else(|| reader.error("a period does not end after its start"))?;
    let revision = reader.signed()?;
    let description = match reader.byte()? {
        0 => None,
        1 => Some(reader.text()?.to_owned()),
        flag => return Err(reader.error(format!("invalid boolean {flag}"))),
    };
    Ok(MaintenancePeriod { id, airport, time, description, revision })
}

pub(super) fn write_rule(rule: &GroundTimeRule, out: &mut Vec<u8>) {
    write_aircraft_type(Some(rule.aircraft_type), out);
    write_ground_time(rule.minimum_ground_time, out);
    write_signed(rule.revision, out);
}

pub(super) fn read_rule(reader: &mut Reader<'_>) -> Result<GroundTimeRule, DecodeError> {
    Ok(GroundTimeRule {
        aircraft_type: read_rule_type(reader)?,
        minimum_ground_time: read_ground_time(reader)?,
        revision: reader.signed()?,
    })
}

pub(super) fn read_rule_type(reader: &mut Reader<'_>) -> Result<AircraftType, DecodeError> {
    read_aircraft_type(reader)?.ok_or_else(|| reader.error("a rule has no aircraft type"))
}

/// Writes a byte for the kind of row, and then the row.
pub(super) fn write_row(row: &ChildRow, out: &mut Vec<u8>) {
    match row {
        ChildRow::Period(period) => {
            out.push(PERIOD);
            write_period(period, out);
        }
        ChildRow::Rule(rule) => {
            out.push(RULE);
            write_rule(rule, out);
        }
    }
}

pub(super) fn read_row(reader: &mut Reader<'_>) -> Result<ChildRow, DecodeError> {
    match reader.byte()? {
        PERIOD => read_period(reader).map(ChildRow::Period),
        RULE => read_rule(reader).map(ChildRow::Rule),
        kind => Err(reader.error(format!("unknown kind of row {kind}"))),
    }
}

/// Writes a byte for the kind of row, and then the key.
pub(super) fn write_key(key: ChildKey, out: &mut Vec<u8>) {
    match key {
        ChildKey::Period(id) => {
            out.push(PERIOD);
            out.extend_from_slice(id.0.as_bytes());
        }
        ChildKey::Rule(aircraft_type) => {
            out.push(RULE);
            write_aircraft_type(Some(aircraft_type), out);
        }
    }
}

pub(super) fn read_key(reader: &mut Reader<'_>) -> Result<ChildKey, DecodeError> {
    match reader.byte()? {
        PERIOD => Ok(ChildKey::Period(PeriodId(Uuid::from_bytes(reader.array()?)))),
        RULE => read_rule_type(reader).map(ChildKey::Rule),
        kind => Err(reader.error(format!("unknown kind of row {kind}"))),
    }
}
