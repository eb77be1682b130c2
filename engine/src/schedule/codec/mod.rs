//! The binary encodings of the schedule's ids, events, states, commands and refusals.
//!
//! The encodings are separate from the domain types, so that a refactoring cannot change a stored format.
//! Each module specifies its encoding, and `tests/golden/` keeps a sample of every version of every event.
//! Decoders validate their input: arbitrary bytes yield a value or an error, never a panic.

mod child;
pub(super) mod command;
pub(super) mod event;
pub(super) mod filing;
pub(super) mod id;
mod leg;
mod scenario;
pub(super) mod state;

use super::Leg;
use super::value::{AircraftType, MinimumGroundTime, TimeZoneName};
use crate::domain::DecodeError;
use crate::varint::{Reader, write_bytes, write_signed};

/// Encodes all fields of a leg, as [`Domain::encode_part`](crate::domain::Domain::encode_part) does.
pub fn encode_leg(value: &Leg) -> Vec<u8> {
    let mut out = Vec::with_capacity(size_of::<Leg>());
    leg::encode(value, &mut out);
    out
}

fn write_ground_time(ground_time: MinimumGroundTime, out: &mut Vec<u8>) {
    let (months, days, microseconds) = ground_time.parts();
    write_signed(i64::from(months), out);
    write_signed(i64::from(days), out);
    write_signed(microseconds, out);
}

fn read_ground_time(reader: &mut Reader<'_>) -> Result<MinimumGroundTime, DecodeError> {
    let months = reader.signed_as()?;
    let days = reader.signed_as()?;
    let microseconds = reader.signed()?;
    MinimumGroundTime::new(months, days, microseconds)
        .ok_or_else(|| reader.error("a minimum ground time is negative"))
}

/// Writes four bytes, which are zero for `None`.
fn write_aircraft_type(aircraft_type: Option<AircraftType>, out: &mut Vec<u8>) {
    out.extend_from_slice(&aircraft_type.map_or([0; 4], |it| it.stored()));
}

fn read_aircraft_type(reader: &mut Reader<'_>) -> Result<Option<AircraftType>, DecodeError> {
    match reader.array()? {
        [0, 0, 0, 0] => Ok(None),
        stored => AircraftType::from_stored(&stored)
            .map(Some)
            .ok_or_else(|| reader.error("invalid aircraft type")),
    }
}

/// Writes the length-prefixed name, which is empty for `None`.
fn write_time_zone(time_zone: Option<TimeZoneName>, out: &mut Vec<u8>) {
    write_bytes(time_zone.as_ref().map_or("", TimeZoneName::as_str).as_bytes(), out);
}

fn read_time_zone(reader: &mut Reader<'_>) -> Result<Option<TimeZoneName>, DecodeError> {
    match reader.bytes()? {
        [] => Ok(None),
        name => TimeZoneName::from_stored(name)
            .map(Some)
            .ok_or_else(|| reader.error("invalid time zone name")),
    }
}

fn read_option<T>(
    reader: &mut Reader<'_>,
    read: impl FnOnce(&mut Reader<'_>) -> Result<T, DecodeError>,
) -> Result<Option<T>, DecodeError> {
    match reader.byte()? {
        0 => Ok(None),
        1 => read(reader).map(Some),
        flag => Err(reader.error(format!("invalid boolean {flag}"))),
    }
}
