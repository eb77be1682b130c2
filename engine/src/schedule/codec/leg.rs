//! The binary encoding of legs, in all schema versions.
//!
//! A typical leg takes about 45 bytes. The id and the codes have fixed widths. Times are relative to the day of origin,
//! and are stored in minutes if both are whole minutes.

use uuid::Uuid;

use crate::domain::DecodeError;
use crate::schedule::value::{
    AircraftType, AirportCode, BlockTime, Carrier, DayOfOrigin, FlightNumber, LegId, ServiceType,
    Suffix, UtcTime,
};
use crate::schedule::{FlightDesignator, FlightId, Leg};
use crate::varint::{Reader, write_signed, write_unsigned};

/// Flag: times are in minutes instead of microseconds.
const MINUTES: u8 = 1;
/// Flag: a suffix follows the flight number.
const SUFFIX: u8 = 2;
/// Flag: an aircraft type follows the service type.
const AIRCRAFT_TYPE: u8 = 4;
/// Flag: an operating carrier is present (version 3 and later).
const OPERATING_CARRIER: u8 = 8;
/// Flag: a revision other than 1 is the last field (version 4 and later).
const REVISION: u8 = 16;
/// Flag: the leg is pinned (version 5).
const PINNED: u8 = 32;

const MINUTE_MICROSECONDS: i64 = 60_000_000;
const DAY_MINUTES: i64 = 1440;
const DAY_MICROSECONDS: i64 = DAY_MINUTES * MINUTE_MICROSECONDS;

/// Returns the schema version in which to write `leg`: the oldest version from 2 on that can represent it.
pub(super) fn version(leg: &Leg) -> u16 {
    match leg {
        Leg { is_pinned: true, .. } => 5,
        Leg { revision: 2.. | ..=0, .. } => 4,
        Leg { operating_carrier: Some(_), .. } => 3,
        _ => 2,
    }
}

/// Appends a leg in its [`version`].
pub(super) fn encode(leg: &Leg, out: &mut Vec<u8>) {
    let FlightDesignator { flight, departure_airport, day_of_origin } = leg.designator;
    let times = (leg.block.departure().whole_minutes(), leg.block.arrival().whole_minutes());

    let mut flags = 0;
    if matches!(times, (Some(_), Some(_))) {
        flags |= MINUTES;
    }
    if flight.suffix != Suffix::NONE {
        flags |= SUFFIX;
    }
    if leg.aircraft_type.is_some() {
        flags |= AIRCRAFT_TYPE;
    }
    if leg.operating_carrier.is_some() {
        flags |= OPERATING_CARRIER;
    }
    if leg.revision != 1 {
        flags |= REVISION;
    }
    if leg.is_pinned {
        flags |= PINNED;
    }
    out.push(flags);

    out.extend_from_slice(leg.id.0.as_bytes());
    out.extend_from_slice(&flight.carrier.stored());
    out.extend_from_slice(&flight.number.get().to_be_bytes());
    if flight.suffix != Suffix::NONE {
        out.push(flight.suffix.stored());
    }
    out.extend_from_slice(&departure_airport.stored());
    out.extend_from_slice(&leg.arrival_airport.stored());

    // Each time is relative to the value before it, which keeps the varints short.
    let day = i64::from(day_of_origin.0);
    write_signed(day, out);
    if let (Some(departure), Some(arrival)) = times {
        write_signed(departure - day * DAY_MINUTES, out);
        write_unsigned((arrival - departure).cast_unsigned(), out);
    } else {
        // Wrapping arithmetic is lossless for every timestamp, because the decoder wraps back.
        let departure = leg.block.departure().0;
        let arrival = leg.block.arrival().0;
        write_signed(departure.wrapping_sub(day.wrapping_mul(DAY_MICROSECONDS)), out);
        write_unsigned(arrival.wrapping_sub(departure).cast_unsigned(), out);
    }

    write_signed(i64::from(leg.departure_utc_offset_minutes), out);
    write_signed(i64::from(leg.arrival_utc_offset_minutes), out);
    write_signed(i64::from(leg.leg_sequence), out);
    write_signed(i64::from(leg.itinerary_variation), out);
    out.extend_from_slice(&leg.service_type.stored());

    if let Some(aircraft_type) = leg.aircraft_type {
        out.extend_from_slice(&aircraft_type.stored());
    }
    if let Some(carrier) = leg.operating_carrier {
        out.extend_from_slice(&carrier.stored());
    }
    if leg.revision != 1 {
        write_signed(leg.revision, out);
    }
}

/// Reads a leg of version 2 to 5.
pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Leg, DecodeError> {
    let flags = reader.byte()?;
    if flags & !(MINUTES | SUFFIX | AIRCRAFT_TYPE | OPERATING_CARRIER | REVISION | PINNED) != 0 {
        return Err(reader.error(format!("unknown flags {flags:#04x} of a leg")));
    }

    let id = LegId(Uuid::from_bytes(reader.array()?));
    let carrier = code(reader, |it: &[u8; 3]| Carrier::from_stored(it))?;
    let number = flight_number(reader)?;
    let suffix = if flags & SUFFIX != 0 { suffix(reader)? } else { Suffix::NONE };
    let departure_airport = code(reader, |it: &[u8; 3]| AirportCode::from_stored(it))?;
    let arrival_airport = code(reader, |it: &[u8; 3]| AirportCode::from_stored(it))?;
    let day: i32 = reader.signed_as()?;
    let block = block_time(reader, flags & MINUTES != 0, i64::from(day))?;

    // The remaining fields are read in the order in which they appear here.
    Ok(Leg {
        id,
        designator: FlightDesignator {
            flight: FlightId { carrier, number, suffix },
            departure_airport,
            day_of_origin: DayOfOrigin(day),
        },
        arrival_airport,
        block,
        departure_utc_offset_minutes: reader.signed_as()?,
        arrival_utc_offset_minutes: reader.signed_as()?,
        leg_sequence: reader.signed_as()?,
        itinerary_variation: reader.signed_as()?,
        service_type: code(reader, |it: &[u8; 1]| ServiceType::from_stored(it))?,
        aircraft_type: if flags & AIRCRAFT_TYPE != 0 {
            Some(code(reader, |it: &[u8; 4]| AircraftType::from_stored(it))?)
        } else {
            None
        },
        operating_carrier: if flags & OPERATING_CARRIER != 0 {
            Some(code(reader, |it: &[u8; 3]| Carrier::from_stored(it))?)
        } else {
            None
        },
        revision: if flags & REVISION != 0 { reader.signed()? } else { 1 },
        is_pinned: flags & PINNED != 0,
    })
}

/// Reads a version 1 leg, in which all fields have fixed widths. That version predates SSIM import and has no leg
/// sequence or itinerary variation, so both are set to 1.
pub(super) fn decode_v1(reader: &mut Reader<'_>) -> Result<Leg, DecodeError> {
    let id = LegId(Uuid::from_bytes(reader.array()?));
    let flight = FlightId {
        carrier: code(reader, |it: &[u8; 3]| Carrier::from_stored(it))?,
        number: flight_number(reader)?,
        suffix: suffix(reader)?,
    };
    let departure_airport = code(reader, |it: &[u8; 3]| AirportCode::from_stored(it))?;
    let arrival_airport = code(reader, |it: &[u8; 3]| AirportCode::from_stored(it))?;
    let day_of_origin = DayOfOrigin(i32::from_be_bytes(reader.array()?));
    let departure = UtcTime(i64::from_be_bytes(reader.array()?));
    let arrival = UtcTime(i64::from_be_bytes(reader.array()?));
    Ok(Leg {
        id,
        designator: FlightDesignator { flight, departure_airport, day_of_origin },
        arrival_airport,
        block: BlockTime::new(departure, arrival)
            .ok_or_else(|| reader.error("a leg arrives before it departs"))?,
        departure_utc_offset_minutes: i32::from_be_bytes(reader.array()?),
        arrival_utc_offset_minutes: i32::from_be_bytes(reader.array()?),
        service_type: code(reader, |it: &[u8; 1]| ServiceType::from_stored(it))?,
        aircraft_type: super::read_aircraft_type(reader)?,
        leg_sequence: 1,
        itinerary_variation: 1,
        operating_carrier: None,
        revision: 1,
        is_pinned: false,
    })
}

fn block_time(reader: &mut Reader<'_>, minutes: bool, day: i64) -> Result<BlockTime, DecodeError> {
    let departure = reader.signed()?;
    let length = reader.unsigned()?;
    let block = if minutes {
        let departure = departure.checked_add(day * DAY_MINUTES);
        let arrival = departure.and_then(|departure| departure.checked_add_unsigned(length));
        let time = |minutes: Option<i64>| {
            minutes.and_then(|minutes| minutes.checked_mul(MINUTE_MICROSECONDS)).map(UtcTime)
        };
        time(departure).zip(time(arrival))
    } else {
        let departure = departure.wrapping_add(day.wrapping_mul(DAY_MICROSECONDS));
        departure.checked_add_unsigned(length).map(|arrival| (UtcTime(departure), UtcTime(arrival)))
    };
    block
        .and_then(|(departure, arrival)| BlockTime::new(departure, arrival))
        .ok_or_else(|| reader.error("a leg's times are out of range"))
}

fn code<const N: usize, T>(
    reader: &mut Reader<'_>,
    read: impl FnOnce(&[u8; N]) -> Option<T>,
) -> Result<T, DecodeError> {
    let stored = reader.array()?;
    read(&stored).ok_or_else(|| reader.error("a code is malformed"))
}

fn flight_number(reader: &mut Reader<'_>) -> Result<FlightNumber, DecodeError> {
    let number = u16::from_be_bytes(reader.array()?);
    FlightNumber::new(i64::from(number))
        .ok_or_else(|| reader.error(format!("invalid flight number {number}")))
}

fn suffix(reader: &mut Reader<'_>) -> Result<Suffix, DecodeError> {
    let byte = reader.byte()?;
    Suffix::from_stored(byte).ok_or_else(|| reader.error("invalid suffix"))
}
