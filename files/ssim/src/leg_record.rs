//! Interprets a flight leg record (type 3), and checks it against its carrier record and its flight's earlier legs.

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

/// Minutes per day.
const DAY: i32 = 1440;

/// The state of a carrier block. An unreadable field of the carrier record is `None`, which disables its checks.
#[derive(Debug, Default)]
pub(super) struct Block {
    pub(super) airline: Option<([u8; 3], Carrier)>,
    pub(super) mode: Option<TimeMode>,
    pub(super) validity: Option<(i32, Limit)>,
    /// The legs read so far for each flight and itinerary variation, by [`Key::flight`].
    flights: FxHashMap<u64, Progress>,
    pub(super) last_leg: LastLeg,
    /// Whether the legs are not preceded by a carrier record.
    pub(super) is_outside: bool,
    /// Whether the block has an unreadable leg record.
    pub(super) has_unread: bool,
}

impl Block {
    /// Creates an implicit block for legs without a carrier record.
    pub(super) fn outside(mode: Option<TimeMode>) -> Self {
        Self { mode, is_outside: true, ..Self::default() }
    }
}

/// The most recent leg record, to which segment data records belong.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum LastLeg {
    /// The block has no leg record yet.
    #[default]
    None,
    /// The record was unreadable.
    Unknown,
    /// The record is deferred until the end of the block.
    Waiting,
    /// The record's key: bytes 2 to 14 and byte 128.
    Known([u8; 14]),
}

/// The legs read so far of one flight and itinerary variation. The next leg is checked against them.
#[derive(Clone, Copy, Debug)]
struct Progress {
    /// The sequence number of the latest leg.
    sequence: u8,
    /// Whether the latest leg was valid. If it was not, the next leg is not checked against it.
    known: bool,
    arrival_airport: [u8; 3],
    /// The latest leg's arrival, in minutes from midnight UTC of the day of origin.
    arrival_minutes: i32,
    /// The bit set of the sequence numbers read so far.
    seen: u128,
    first: First,
}

/// The values of a flight's first leg that its later legs depend on.
#[derive(Clone, Copy, Debug)]
struct First {
    from: Limit,
    days: u8,
    /// The local departure date minus the departure date in the file's time mode.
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

/// An interpreted leg record.
pub(super) struct Meaning {
    pub(super) expansion: Expansion,
    pub(super) spelling: Spelling,
}

/// Whether a leg record must be deferred until its flight's first leg has been read. The first leg's local date is the
/// day of origin, and its period determines blank date variations.
pub(super) fn needs_first_leg(record: Record<'_>, block: &Block) -> bool {
    let specifies_days = block.mode == Some(TimeMode::Local) && !record.is_blank(193, 194);
    if record.bytes(12, 13) == b"01" || specifies_days {
        return false;
    }
    // Errors are discarded here. They are reported when the record is read.
    let key = leg_fields::key(record, block.airline, &mut Findings::new(false));
    key.is_ok_and(|key| !block.flights.get(&key.flight()).is_some_and(|flight| flight.has(1)))
}

/// Parses and checks a leg record. Returns `None` if it yields no legs, or if a bad carrier record prevents its
/// interpretation.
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
    let earliest = earliest_days(&fields, mode, before);
    let departure_days = departure_days(record, key, &fields, first, earliest, findings)?;
    let bounds = Bounds { validity: block.validity, horizon: options.horizon, departure_days };
    let Some(period) = operation::period(record, &fields, bounds, findings)? else {
        return Ok(None);
    };
    if key.sequence == 1 {
        // In local time, a first leg that is delayed past midnight keeps its flight's date.
        let delay_days = if mode == TimeMode::Local { departure_days } else { 0 };
        operation::check_validity(record, &period, delay_days, block.validity, findings)?;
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

/// Returns bytes 2 to 14 and byte 128 of a leg record, which its segment data records repeat.
fn leg_key(record: Record<'_>) -> [u8; 14] {
    let mut key = [record.byte(128); 14];
    key[..13].copy_from_slice(record.bytes(2, 14));
    key
}

/// Checks that the legs of an itinerary variation are numbered consecutively from 01, without duplicates.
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
        let fault = record.fault(10, 13, "E328", text);
        return findings.allow(
            fault,
            "duplicate records for one leg and itinerary variation are all imported",
        );
    }
    if key.sequence != last + 1 && !has_unread {
        let text = format!("leg sequence number: {:02} expected", last + 1);
        let fault = record.fault(12, 13, "E304", text);
        return findings.allow(fault, "legs of a flight are out of order or missing");
    }
    Ok(())
}

/// Returns -1 if a leg can follow the one `before` on the eve of the day of origin, as east of the date line, and else 0.
fn earliest_days(fields: &Fields, mode: TimeMode, before: Option<Progress>) -> i32 {
    let on_the_eve = fields.departure.time - fields.departure.offset - DAY;
    -i32::from(mode == TimeMode::Local && before.is_some_and(|it| it.arrival_minutes <= on_the_eve))
}

/// Returns the days from the day of origin to the departure, in the file's time mode. A blank date variation is
/// inferred from how far the leg's period is shifted against the first leg's.
fn departure_days(
    record: Record<'_>,
    key: Key,
    fields: &Fields,
    first: First,
    earliest: i32,
    findings: &mut Findings,
) -> Result<i32, Fault> {
    let Some(departure) = fields.departure.days else {
        let (Limit::Day(first_from), Limit::Day(from)) = (first.from, fields.from) else {
            return Ok(0);
        };
        let moved = from - first_from;
        let follows =
            (earliest..=7).contains(&moved) && fields.days == value::days_moved(first.days, moved);
        return Ok(if follows { moved } else { 0 });
    };
    if key.sequence == 1 && departure != 0 {
        let text = "date variation of departure: the first leg departs on the day of origin";
        let fault = record.fault(193, 193, "E322", text);
        findings.allow(fault, "first legs do not depart on their day of origin")?;
    }
    Ok(departure)
}

/// Returns the local departure date minus the departure date in the file's time mode.
fn local_days(fields: &Fields, mode: TimeMode) -> i32 {
    match mode {
        TimeMode::Local => 0,
        TimeMode::Utc => (fields.departure.time + fields.departure.offset).div_euclid(DAY),
    }
}

/// Returns the departure and arrival, in minutes from midnight UTC of the departure date.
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
    let Some(arrival_days) = fields.arrival.days else {
        // Only one arrival at this time of day gives a positive block time of at most one day.
        let minutes = (arrival - departure - 1).rem_euclid(DAY) + 1;
        let offsets = [fields.departure.offset, fields.arrival.offset].map(i64::from);
        if operation::needs_arrival_day(i64::from(minutes), offsets) {
            let (hours, minutes) = (minutes / 60, minutes % 60);
            let text = format!(
                "aircraft arrival time: {hours}:{minutes:02} hours after the departure, \
                 which needs the day of the arrival in byte 194"
            );
            return Err(record.fault(58, 61, "E321", text));
        }
        return Ok((departure, departure + minutes));
    };

    let arrival = arrival + (arrival_days - departure_days) * DAY;
    let minutes = arrival - departure;
    if (1..=DAY).contains(&minutes) {
        return Ok((departure, arrival));
    }
    let text = format!("date variation of arrival: the leg would take {minutes} minutes");
    let fault = record.fault(194, 194, "E321", text);
    if minutes < 1 || !is_surface(fields) {
        return Err(fault);
    }
    findings.allow(fault, "surface legs take more than 24 hours, so they cannot be exported")?;
    Ok((departure, arrival))
}

/// Returns whether the service type or the equipment is that of a truck, a bus or a train.
fn is_surface(fields: &Fields) -> bool {
    matches!(fields.service_type.as_str(), "U" | "V")
        || fields.aircraft_type.is_some_and(|it| matches!(it.as_str(), "RFS" | "BUS" | "TRN"))
}

/// Checks that a leg continues the previous leg of its flight. `departure` is in minutes from the day of origin.
fn check_connection(
    record: Record<'_>,
    fields: &Fields,
    before: &Progress,
    departure: i32,
    findings: &mut Findings,
) -> Result<(), Fault> {
    if before.arrival_airport != fields.departure.airport.stored() {
        let text = "departure station: not the arrival station of the previous leg";
        let fault = record.fault(37, 39, "E323", text);
        return findings.allow(
            fault,
            "legs of a flight do not depart from the arrival station of the previous leg",
        );
    }
    if departure >= before.arrival_minutes {
        return Ok(());
    }
    let fault = record.fault(44, 47, "E324", "departure: before the previous leg arrives");
    if fields.departure.days.is_none() && !findings.allows_early_departures {
        // This is ambiguous: the leg may belong to the previous day's flight, or its period may be that of the first
        // leg.
        return Err(fault);
    }
    findings.allow(fault, "legs of a flight depart before the previous leg arrives")
}

/// Builds the leg that holds the values common to all dates of the record.
fn template(key: Key, fields: &Fields) -> Leg {
    let number =
        FlightNumber::new(i64::from(key.number)).expect("the parser accepts only 1 to 9999");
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
        itinerary_variation: i32::try_from(key.variation)
            .expect("an itinerary variation is at most 999"),
        service_type: fields.service_type,
        aircraft_type: fields.aircraft_type,
        operating_carrier: None,
        revision: 1,
        is_pinned: false,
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
