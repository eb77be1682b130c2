//! Parses the fields of a flight leg record (type 3). Checks that involve other records are in `leg_record`.

use rotabase_engine::schedule::{
    AircraftType, AirportCode, Carrier, FlightId, FlightNumber, ServiceType, Suffix,
};

use super::error::Fault;
use super::findings::Findings;
use super::record::{EQUIPMENT_VARIES, Record};
use super::value::{self, Limit};

/// The fields that identify a leg record within its carrier block.
#[derive(Clone, Copy, Debug)]
pub(super) struct Key {
    pub(super) carrier: Carrier,
    pub(super) suffix: Suffix,
    pub(super) number: u32,
    pub(super) variation: u32,
    pub(super) sequence: u8,
}

impl Key {
    /// Packs carrier, flight number, suffix and itinerary variation into 53 bits.
    pub(super) fn flight(self) -> u64 {
        let [one, two, three] = self.carrier.stored();
        let flight =
            (u32::from(self.suffix.stored() & 0x1f) << 14 | self.number) << 10 | self.variation;
        u64::from(u32::from_be_bytes([0, one, two, three])) << 29 | u64::from(flight)
    }
}

/// The parsed fields of a leg record, other than its [`Key`].
pub(super) struct Fields {
    pub(super) service_type: ServiceType,
    pub(super) from: Limit,
    pub(super) to: Limit,
    pub(super) days: u8,
    pub(super) fortnightly: bool,
    pub(super) departure: Point,
    pub(super) arrival: Point,
    /// `None` for `EQV`, and for a blank field outside strict mode.
    pub(super) aircraft_type: Option<AircraftType>,
}

/// The fields of a departure or an arrival.
pub(super) struct Point {
    pub(super) airport: AirportCode,
    /// The aircraft time, in minutes of the day.
    pub(super) time: i32,
    /// The passenger time, in minutes of the day. `None` if it is blank.
    pub(super) passenger_time: Option<i32>,
    pub(super) offset: i32,
    /// The date variation, in days after the day of origin. `None` if it is blank.
    pub(super) days: Option<i32>,
}

/// Parses an airline designator: 2 letters or digits and a blank, or 3 letters.
pub(super) fn carrier(bytes: [u8; 3]) -> Option<Carrier> {
    let alphanumeric = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit();
    match bytes {
        [one, two, b' '] if alphanumeric(one) && alphanumeric(two) => {
            Carrier::from_stored(&[one, two])
        }
        [..] if bytes.iter().all(u8::is_ascii_uppercase) => Carrier::from_stored(&bytes),
        _ => None,
    }
}

/// Parses the key of a leg record. `airline` is the designator of the enclosing carrier block.
pub(super) fn key(
    record: Record<'_>,
    airline: Option<([u8; 3], Carrier)>,
    findings: &mut Findings,
) -> Result<Key, Fault> {
    let suffix = match record.byte(2) {
        b' ' => Some(Suffix::NONE),
        letter => Suffix::from_stored(letter),
    };
    let Some(suffix) = suffix else {
        return Err(record.fault(2, 2, "E300", "operational suffix: neither blank nor a letter"));
    };
    let carrier = read_carrier(record, airline, findings)?;
    let number = read_number(record, findings)?;
    let variation = read_variation(record, findings)?;
    let sequence = value::digits(record.bytes(12, 13)).filter(|sequence| *sequence > 0);
    let Some(sequence) = sequence.and_then(|it| u8::try_from(it).ok()) else {
        return Err(record.fault(12, 13, "E304", "leg sequence number: not 01 to 99"));
    };
    Ok(Key { carrier, suffix, number, variation, sequence })
}

fn read_number(record: Record<'_>, findings: &mut Findings) -> Result<u32, Fault> {
    if let Some(number) = value::flight_number(record.array(6)) {
        return Ok(number);
    }
    let text = "flight number: not a right-justified number from 1 to 9999";
    let fault = record.fault(6, 9, "E302", text);
    let Some(number) = value::loose_number(record.bytes(6, 9)) else { return Err(fault) };
    findings.allow(fault, "flight numbers that are not right-justified are accepted")?;
    Ok(number)
}

fn read_carrier(
    record: Record<'_>,
    airline: Option<([u8; 3], Carrier)>,
    findings: &mut Findings,
) -> Result<Carrier, Fault> {
    let bytes = record.array(3);
    if let Some((airline, carrier)) = airline
        && airline == bytes
    {
        return Ok(carrier);
    }
    let fault = |text| record.fault(3, 5, "E301", text);
    if airline.is_some() {
        findings.allow(
            fault("airline designator: does not match the carrier record"),
            "legs whose airline differs from the carrier record keep their own airline",
        )?;
    }
    let other = "airline designator: not 2 letters or digits, or 3 letters";
    carrier(bytes).ok_or_else(|| fault(other))
}

/// Parses the itinerary variation, including its overflow digit in byte 128.
fn read_variation(record: Record<'_>, findings: &mut Findings) -> Result<u32, Fault> {
    let hundreds = match record.byte(128) {
        b' ' => 0,
        digit @ b'0'..=b'9' => u32::from(digit - b'0') * 100,
        _ => {
            let text = "itinerary variation overflow: neither blank nor a digit";
            return Err(record.fault(128, 128, "E319", text));
        }
    };
    let field = record.bytes(10, 11);
    let variation = value::digits(field).map(|variation| hundreds + variation);
    if let Some(variation) = variation.filter(|variation| *variation > 0) {
        return Ok(variation);
    }
    let fault = record.fault(10, 11, "E303", "itinerary variation identifier: not 01 to 99");
    let is_blank = field.iter().all(|byte| matches!(byte, b' ' | b'0'));
    let Some(variation) = value::loose_number(field).or(is_blank.then_some(1)) else {
        return Err(fault);
    };
    findings.allow(
        fault,
        "itinerary variation identifiers that are not 01 to 99 are read as their number, or 01",
    )?;
    Ok(hundreds + variation)
}

/// Parses all fields of a leg record except its key.
pub(super) fn fields(record: Record<'_>, findings: &mut Findings) -> Result<Fields, Fault> {
    let Some(service_type) = ServiceType::from_stored(record.bytes(14, 14)) else {
        return Err(record.fault(14, 14, "E305", "service type: not a letter"));
    };
    let Some(from) = value::limit(record.array(15)) else {
        return Err(record.fault(15, 21, "E306", "period of operation from: not a valid date"));
    };
    let Some(to) = value::limit(record.array(22)) else {
        return Err(record.fault(22, 28, "E307", "period of operation to: not a valid date"));
    };
    let days = read_days(record, findings)?;
    let fortnightly = match record.byte(36) {
        b' ' => false,
        b'2' => true,
        byte => {
            let fault = record.fault(36, 36, "E311", "frequency rate: neither blank nor 2");
            if byte != b'1' {
                return Err(fault);
            }
            findings.allow(fault, "a frequency rate of 1 is read as every week")?;
            false
        }
    };
    let mut departure = read_departure(record, findings)?;
    let mut arrival = read_arrival(record, departure.airport, findings)?;
    let aircraft_type = read_aircraft_type(record, findings)?;
    if record.is_blank(76, 95) && record.is_blank(173, 192) {
        let text = "booking classes and aircraft configuration: both blank";
        let fault = record.fault(76, 95, "E318", text);
        findings.allow(fault, "legs have neither booking classes nor an aircraft configuration")?;
    }
    check_onward_flight(record, findings)?;
    (departure.days, arrival.days) = read_date_variations(record, findings)?;
    Ok(Fields { service_type, from, to, days, fortnightly, departure, arrival, aircraft_type })
}

fn read_days(record: Record<'_>, findings: &mut Findings) -> Result<u8, Fault> {
    if let Some(days) = value::days(record.array(29)) {
        return Ok(days);
    }
    let text = "days of operation: not digits in their weekday positions";
    let fault = record.fault(29, 35, "E309", text);
    let Some(days) = value::loose_days(record.array(29)) else { return Err(fault) };
    findings.allow(fault, "days of operation in the wrong position are read by their digits")?;
    Ok(days)
}

fn read_departure(record: Record<'_>, findings: &mut Findings) -> Result<Point, Fault> {
    let Some(airport) = AirportCode::from_stored(record.bytes(37, 39)) else {
        return Err(record.fault(37, 39, "E313", "departure station: not three letters"));
    };
    let passenger_time = value::time(record.array(40));
    if passenger_time.is_none() {
        allow_blank_time(record, 40, "passenger departure time: not HHMM", findings)?;
    }
    let Some(time) = value::time(record.array(44)) else {
        return Err(record.fault(44, 47, "E315", "aircraft departure time: not HHMM"));
    };
    let Some(offset) = value::variation(record.array(48)) else {
        return Err(record.fault(48, 52, "E316", "UTC variation at departure: not -1200 to +1400"));
    };
    Ok(Point { airport, time, passenger_time, offset, days: None })
}

fn read_arrival(
    record: Record<'_>,
    departure: AirportCode,
    findings: &mut Findings,
) -> Result<Point, Fault> {
    let Some(airport) = AirportCode::from_stored(record.bytes(55, 57)) else {
        return Err(record.fault(55, 57, "E313", "arrival station: not three letters"));
    };
    if airport == departure && !returns(record.byte(14)) {
        let fault = record.fault(55, 57, "E314", "arrival station: same as the departure station");
        findings.allow(fault, "legs arrive at their departure station")?;
    }
    let Some(time) = value::arrival_time(record.array(58)) else {
        return Err(record.fault(58, 61, "E315", "aircraft arrival time: not HHMM"));
    };
    let passenger_time = value::arrival_time(record.array(62));
    if passenger_time.is_none() {
        allow_blank_time(record, 62, "passenger arrival time: not HHMM", findings)?;
    }
    let Some(offset) = value::variation(record.array(66)) else {
        return Err(record.fault(66, 70, "E316", "UTC variation at arrival: not -1200 to +1400"));
    };
    Ok(Point { airport, time, passenger_time, offset, days: None })
}

/// Tolerates a passenger time that failed to parse only if it is blank.
fn allow_blank_time(
    record: Record<'_>,
    first: usize,
    text: &str,
    findings: &mut Findings,
) -> Result<(), Fault> {
    let fault = record.fault(first, first + 3, "E315", text);
    if !record.is_blank(first, first + 3) {
        return Err(fault);
    }
    findings.allow(fault, "passenger times are blank")
}

/// Whether a flight of this service type may return to its departure airport, as test and training flights do.
fn returns(service_type: u8) -> bool {
    matches!(service_type, b'K' | b'P' | b'T' | b'D' | b'W' | b'E' | b'N' | b'I' | b'X')
}

fn read_aircraft_type(
    record: Record<'_>,
    findings: &mut Findings,
) -> Result<Option<AircraftType>, Fault> {
    let bytes = record.bytes(73, 75);
    if bytes == EQUIPMENT_VARIES.as_bytes() {
        return Ok(None);
    }
    if let Some(aircraft_type) = AircraftType::from_stored(bytes) {
        return Ok(Some(aircraft_type));
    }
    let fault = record.fault(73, 75, "E317", "aircraft type: not three letters or digits");
    if !record.is_blank(73, 75) {
        return Err(fault);
    }
    findings.allow(fault, "aircraft types are blank").map(|()| None)
}

/// Validates the onward flight. The field is only a hint for building rotations, so an incomplete one is tolerated.
fn check_onward_flight(record: Record<'_>, findings: &mut Findings) -> Result<(), Fault> {
    if record.is_blank(138, 146) {
        return Ok(());
    }
    let complete =
        carrier(record.array(138)).is_some() && value::flight_number(record.array(141)).is_some();
    let text = if !complete {
        "onward flight: airline or flight number missing"
    } else if !matches!(record.byte(145), b' ' | b'0'..=b'9') {
        "onward flight: layover neither blank nor a digit"
    } else if !matches!(record.byte(146), b' ' | b'A'..=b'Z') {
        "onward flight: suffix neither blank nor a letter"
    } else {
        return Ok(());
    };
    let fault = record.fault(138, 146, "E327", text);
    findings.allow(fault, "incomplete onward flights are kept unchanged")
}

fn read_date_variations(
    record: Record<'_>,
    findings: &mut Findings,
) -> Result<(Option<i32>, Option<i32>), Fault> {
    if record.is_blank(193, 194) {
        return Ok((None, None));
    }
    let mut read = |at, what: &str| {
        let days = value::date_variation(record.byte(at));
        if days.is_some() {
            return Ok(days);
        }
        let text = format!("date variation of {what}: not 0 to 7 or A, or only one given");
        let fault = record.fault(at, at, "E320", text);
        match record.byte(at) {
            b' ' => findings
                .allow(
                    fault,
                    "a blank date variation is derived from the times when the other one is given",
                )
                .map(|()| None),
            b'J' => findings
                .allow(fault, "a date variation of J is read as the day before")
                .map(|()| Some(-1)),
            _ => Err(fault),
        }
    };
    Ok((read(193, "departure")?, read(194, "arrival")?))
}

/// Returns the flight that a bad leg or segment data record names. A missing or extra byte would give another number, so
/// one of the next fields must be at its position.
pub(super) fn flight_of_bad_record(line: &[u8]) -> Option<FlightId> {
    let head = line.get(..28)?.to_ascii_uppercase();
    let has_form = |first: usize, digits: usize, letters: usize| {
        let (number, word) = head[first - 1..][..digits + letters].split_at(digits);
        number.iter().all(u8::is_ascii_digit) && word.iter().all(u8::is_ascii_uppercase)
    };
    if !(has_form(10, 4, 1) || has_form(15, 2, 3) || has_form(22, 2, 3)) {
        return None;
    }

    Some(FlightId {
        carrier: carrier([head[2], head[3], head[4]])?,
        number: FlightNumber::new(i64::from(value::loose_number(&head[5..9])?))?,
        suffix: if head[1] == b' ' { Suffix::NONE } else { Suffix::from_stored(head[1])? },
    })
}
