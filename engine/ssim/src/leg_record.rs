//! The flight leg record (type 3): what it means, and how it agrees with its carrier and with the legs before it.

use rotabase_engine::schedule::{
    BlockTime, Carrier, DayOfOrigin, FlightDesignator, FlightId, FlightNumber, Leg, LegId, UtcTime,
};
use rustc_hash::FxHashMap;

use super::attributes::Spelling;
use super::error::Fault;
use super::expansion::Expansion;
use super::findings::Findings;
use super::leg_fields::{self, Fields, Key};
use super::operation::{self, Bounds};
use super::reader::SsimOptions;
use super::record::Record;
use super::value::{self, Limit, TimeMode};

/// Minutes of a day.
const DAY: i32 = 1440;

/// What is known of a carrier block. What its carrier record did not say readably is none, and not checked.
#[derive(Debug, Default)]
pub(super) struct Block {
    pub(super) airline: Option<([u8; 3], Carrier)>,
    pub(super) mode: Option<TimeMode>,
    pub(super) validity: Option<(i32, Limit)>,
    /// How far each flight and itinerary variation has come.
    flights: FxHashMap<u64, Progress>,
    pub(super) last_leg: LastLeg,
    /// Whether no carrier record stands before it.
    pub(super) is_outside: bool,
    /// Whether some leg record of it could not be read.
    pub(super) has_unread: bool,
}

impl Block {
    /// Legs without a carrier record, in this time mode if it is known.
    pub(super) fn outside(mode: Option<TimeMode>) -> Self {
        Self { mode, is_outside: true, ..Self::default() }
    }
}

/// The leg record before a segment data record.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum LastLeg {
    /// There is none in the block.
    #[default]
    None,
    /// It could not be read.
    Unknown,
    /// It waits for others.
    Waiting,
    /// Its bytes 2 to 14 and 128.
    Known([u8; 14]),
}

/// What has come of a flight and itinerary variation, and what its next leg is checked against.
#[derive(Clone, Copy, Debug)]
struct Progress {
    /// The last leg.
    sequence: u8,
    /// Whether it was read; if not, its successor is not checked against it.
    known: bool,
    arrival_airport: [u8; 3],
    /// Its arrival in UTC, in minutes from the midnight at which the day of origin starts.
    arrival_minutes: i32,
    /// The legs that have come, by bits.
    seen: u128,
    first: First,
}

/// What later legs need to know of the first leg.
#[derive(Clone, Copy, Debug)]
struct First {
    from: Limit,
    days: u8,
    /// Its local date of departure minus its date of departure in the file's time mode.
    local_days: i32,
}

impl Progress {
    fn has(&self, sequence: u8) -> bool {
        self.seen & bit(sequence) != 0
    }
}

fn bit(sequence: u8) -> u128 {
    1 << sequence
}

/// What a leg record means.
pub(super) struct Meaning {
    pub(super) expansion: Expansion,
    pub(super) spelling: Spelling,
}

/// Whether a leg record can only be understood once the first leg of its flight has come: its day of origin is that
/// leg's local date, and blank date variations follow from that leg's period.
pub(super) fn needs_first_leg(record: Record<'_>, block: &Block) -> bool {
    let says_days = block.mode == Some(TimeMode::Local) && !record.is_blank(193, 194);
    if record.bytes(12, 13) == b"01" || says_days {
        return false;
    }
    // What is wrong with it is said when it is read.
    let key = leg_fields::key(record, block.airline, &mut Findings::new(false));
    key.is_ok_and(|key| !block.flights.get(&key.flight()).is_some_and(|flight| flight.has(1)))
}

/// Reads a leg record and checks it. None if it has no legs, or if it cannot be told what it means because its carrier
/// record is bad.
pub(super) fn read(
    record: Record<'_>,
    block: &mut Block,
    options: &SsimOptions,
    findings: &mut Findings,
) -> Result<Option<Meaning>, Fault> {
    block.last_leg = LastLeg::Known(leg_key(record));
    let key = match leg_fields::key(record, block.airline, findings) {
        Ok(key) => key,
        Err(fault) => {
            block.has_unread = true;
            return Err(fault);
        }
    };
    let before = block.flights.get(&key.flight()).copied();
    let placed = check_sequence(record, key, before, block.has_unread, findings);
    let unknown = Progress {
        sequence: key.sequence,
        known: false,
        arrival_airport: [0; 3],
        arrival_minutes: 0,
        seen: before.map_or(0, |before| before.seen) | bit(key.sequence),
        first: First { from: Limit::Open, days: 0, local_days: 0 },
    };
    if !matches!(&placed, Err(fault) if fault.code == "E328") {
        block.flights.insert(key.flight(), unknown);
    }
    placed?;
    let fields = leg_fields::fields(record, findings)?;
    let Some(mode) = block.mode else { return Ok(None) };
    if findings.is_strict() && (block.airline.is_none() || block.validity.is_none()) {
        return Ok(None);
    }
    let before = before.filter(|before| key.sequence > 1 && before.known);
    let own = First { from: fields.from, days: fields.days, local_days: local_days(&fields, mode) };
    let first = before.filter(|before| before.has(1)).map_or(own, |before| before.first);
    let departure_days = departure_days(record, key, &fields, first, findings)?;
    let bounds = Bounds { validity: block.validity, horizon: options.horizon, departure_days };
    let Some(period) = operation::period(record, &fields, bounds, findings)? else {
        return Ok(None);
    };
    if key.sequence == 1 {
        operation::check_validity(record, &period, block.validity, findings)?;
    }
    let (departure, arrival) = times(record, &fields, mode, departure_days, findings)?;
    let origin = departure_days * DAY;
    if let Some(before) = before.filter(|before| before.sequence + 1 == key.sequence) {
        check_connection(record, &fields, &before, origin + departure, findings)?;
    }
    let reached = Progress {
        known: true,
        arrival_airport: fields.arrival.airport.stored(),
        arrival_minutes: origin + arrival,
        first,
        ..unknown
    };
    block.flights.insert(key.flight(), reached);
    let expansion = Expansion {
        leg: template(key, &fields),
        period,
        departure_days: departure_days - first.local_days,
        departure_minutes: i64::from(departure),
        arrival_minutes: i64::from(arrival),
    };
    Ok(Some(Meaning { expansion, spelling: spelling(record, &fields, mode) }))
}

/// Bytes 2 to 14 and 128 of a leg record.
fn leg_key(record: Record<'_>) -> [u8; 14] {
    let mut key = [record.byte(128); 14];
    key[..13].copy_from_slice(record.bytes(2, 14));
    key
}

/// Legs of a flight and itinerary variation come as 01, 02, 03, each once.
fn check_sequence(
    record: Record<'_>,
    key: Key,
    before: Option<Progress>,
    has_unread: bool,
    findings: &mut Findings,
) -> Result<(), Fault> {
    let last = before.map_or(0, |before| before.sequence);
    if before.is_some_and(|before| before.has(key.sequence)) {
        let text = "flight, itinerary variation and leg sequence occur twice in the block";
        let fault = Fault::field(record, 10, 13, "E328", text);
        return findings
            .allow(fault, "several records for one leg and itinerary variation all count");
    }
    if key.sequence != last + 1 && !has_unread {
        let text = format!("leg sequence number: {:02} expected", last + 1);
        let fault = Fault::field(record, 12, 13, "E304", text);
        return findings.allow(fault, "legs of a flight are out of order or not all there");
    }
    Ok(())
}

/// The days from the day of origin to departure, in the file's time mode. Where the record does not say, the period of
/// a later leg is that of the first leg, moved.
fn departure_days(
    record: Record<'_>,
    key: Key,
    fields: &Fields,
    first: First,
    findings: &mut Findings,
) -> Result<i32, Fault> {
    let Some(departure) = fields.departure.days else {
        let (Limit::Day(first_from), Limit::Day(from)) = (first.from, fields.from) else {
            return Ok(0);
        };
        let moved = from - first_from;
        let follows =
            (0..=7).contains(&moved) && fields.days == value::days_moved(first.days, moved);
        return Ok(if follows { moved } else { 0 });
    };
    if key.sequence == 1 && departure != 0 {
        let text = "date variation of departure: the first leg departs on the day of origin";
        let fault = Fault::field(record, 193, 193, "E322", text);
        findings.allow(fault, "first legs depart on another day than their day of origin")?;
    }
    Ok(departure)
}

/// The local date of departure minus the date in the file's time mode.
fn local_days(fields: &Fields, mode: TimeMode) -> i32 {
    match mode {
        TimeMode::Local => 0,
        TimeMode::Utc => (fields.departure.time + fields.departure.offset).div_euclid(DAY),
    }
}

/// Departure and arrival in UTC, in minutes from the midnight at which the date of departure starts.
fn times(
    record: Record<'_>,
    fields: &Fields,
    mode: TimeMode,
    departure_days: i32,
    findings: &mut Findings,
) -> Result<(i32, i32), Fault> {
    let (departure_offset, arrival_offset) = match mode {
        TimeMode::Local => (fields.departure.offset, fields.arrival.offset),
        TimeMode::Utc => (0, 0),
    };
    let departure = fields.departure.time - departure_offset;
    let arrival = fields.arrival.time - arrival_offset;
    // The one date that makes it fly for more than nothing and for a day at most.
    let next = departure + (arrival - departure - 1).rem_euclid(DAY) + 1;
    let Some(arrival_days) = fields.arrival.days else { return Ok((departure, next)) };
    let arrival = arrival + (arrival_days - departure_days) * DAY;
    let minutes = arrival - departure;
    if (1..=DAY).contains(&minutes) {
        return Ok((departure, arrival));
    }
    let text = format!("date variation of arrival: the leg would take {minutes} minutes");
    let fault = Fault::field(record, 194, 194, "E321", text);
    if minutes > DAY {
        // The dates may be right: trucks take days.
        return Err(fault);
    }
    let text = "legs that would arrive before they depart arrive on the next possible date";
    findings.allow(fault, text)?;
    Ok((departure, next))
}

/// Checks a leg that departs at `departure`, in minutes from its day of origin, against the one before it.
fn check_connection(
    record: Record<'_>,
    fields: &Fields,
    before: &Progress,
    departure: i32,
    findings: &mut Findings,
) -> Result<(), Fault> {
    if before.arrival_airport != fields.departure.airport.stored() {
        let text = "departure station: not where the leg before arrives";
        let fault = Fault::field(record, 37, 39, "E323", text);
        return findings
            .allow(fault, "legs of a flight depart elsewhere than the leg before arrives");
    }
    if departure >= before.arrival_minutes {
        return Ok(());
    }
    let fault = Fault::field(record, 44, 47, "E324", "departure: before the leg before arrives");
    if fields.departure.days.is_none() {
        // Either it belongs to the flight of the day before, or its period is that of the flight's first leg.
        return Err(fault);
    }
    findings.allow(fault, "legs of a flight depart before the leg before arrives")
}

/// What legs of the record have in common.
fn template(key: Key, fields: &Fields) -> Leg {
    let number = FlightNumber::new(i64::from(key.number)).expect("1 to 4 digits, above 0");
    Leg {
        id: LegId(uuid::Uuid::nil()),
        designator: FlightDesignator {
            flight: FlightId { carrier: key.carrier, number, suffix: key.suffix },
            departure_airport: fields.departure.airport,
            day_of_origin: DayOfOrigin(0),
        },
        arrival_airport: fields.arrival.airport,
        block: BlockTime::new(UtcTime(0), UtcTime(1)).expect("ordered"),
        departure_utc_offset_minutes: fields.departure.offset,
        arrival_utc_offset_minutes: fields.arrival.offset,
        leg_sequence: i32::from(key.sequence),
        itinerary_variation: i32::try_from(key.variation).expect("at most 999"),
        service_type: fields.service_type,
        aircraft_type: fields.aircraft_type,
        operating_carrier: None,
        revision: 1,
    }
}

fn spelling(record: Record<'_>, fields: &Fields, mode: TimeMode) -> Spelling {
    let offset = if mode == TimeMode::Utc { fields.arrival.offset } else { 0 };
    let starts =
        |minutes: i32, text: &[u8]| text == b"0000" && (minutes + offset).rem_euclid(DAY) == 0;
    Spelling {
        departure: fields.departure.passenger_time.map(|it| it - fields.departure.time),
        arrival: fields.arrival.passenger_time.map(|it| it - fields.arrival.time),
        midnight_starts: starts(fields.arrival.time, record.bytes(58, 61)),
        passenger_midnight_starts: starts(
            fields.arrival.passenger_time.unwrap_or(1),
            record.bytes(62, 65),
        ),
        type_blank: record.is_blank(73, 75),
    }
}
