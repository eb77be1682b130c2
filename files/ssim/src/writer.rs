//! Writes legs as an SSIM file in local time or UTC.
//!
//! Legs arrive in flight order. The writer groups an airline's legs into series, and writes them when the next airline
//! begins. Each [`Section`] of the airline becomes one carrier block, in which the records of a flight are adjacent.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{
    AggregateId, AirportCode, Carrier, DAY_MINUTES, DayOfOrigin, FiledLegs, FlightId, Leg, UtcTime,
};

use super::attributes::SsimAttributes;
use super::chain::{self, Chain, Moment, Shape, Written};
use super::codeshare;
use super::error::ERRORS_MAX;
use super::export_scope::ExportScope;
use super::operator;
use super::record::{DEFAULT_CLASSES, EQUIPMENT_VARIES, Line, RECORD_BYTES};
use super::sections::{Heading, Section, Sections};
use super::segment::Segment;
use super::series;
use super::value::{self, TimeMode};
use super::variations::{self, Series};

/// The airline designator for a file without legs, which still needs a carrier record.
const NO_AIRLINE: &str = "XX";

/// The panic message for values that `chain` has validated.
const CHECKED: &str = "checked when the chain was built";

/// The number of records in a tape block. Zero records pad the file to block boundaries.
const BLOCK_RECORDS: u64 = 5;

/// The error for a leg that SSIM cannot represent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("could not write leg {} as SSIM: {reason}", .leg.label())]
pub struct SsimExportError {
    /// The leg that was omitted.
    pub leg: Box<Leg>,
    /// The limit of the format that the leg exceeds.
    pub reason: &'static str,
}

impl SsimExportError {
    /// The reason for a leg whose times have seconds.
    pub const SECONDS: &str = "its times are not whole minutes";

    /// The reason for a leg whose times are too far from its day of origin.
    pub const DISTANT_ORIGIN: &str = "it departs or arrives more than a week after its day of origin, or more than a day before it";

    /// The reason for a leg that takes more than a day.
    pub const BLOCK_TIME: &str = "its block time exceeds 24 hours";

    /// The reason for a leg with a UTC offset that no record can state.
    pub const OFFSET: &str = "its UTC offset is not between -1200 and +1400";

    /// The reason for a leg whose carrier is no airline designator.
    pub const CARRIER: &str = "its carrier has three characters and one is a digit";

    /// The reason for a leg whose aircraft type is no IATA code.
    pub const AIRCRAFT_TYPE: &str = "its aircraft type does not have three characters";

    /// The reason for a leg whose year has no unambiguous form of two digits.
    pub const YEAR: &str = "its day of origin is not between 1970 and 2069";

    /// The reason for the first leg of a flight with more series than itinerary variations. It counts for all its legs.
    pub const SERIES: &str = "its flight has more than 990 series";

    /// Like [`Self::reason_for`], but returns all limits that the leg exceeds.
    pub fn reasons_for(leg: &Leg) -> impl Iterator<Item = &'static str> + use<> {
        chain::exceeded_limits(leg, &chain::unchecked_shape(leg, None))
    }

    /// Returns the limit of the format that a leg exceeds, if its own values prevent an export.
    pub fn reason_for(leg: &Leg) -> Option<&'static str> {
        chain::shape(leg, None).err()
    }

    /// Returns the additional limit of a file in UTC that a leg exceeds, if any.
    #[doc(hidden)]
    pub fn utc_reason_for(leg: &Leg) -> Option<&'static str> {
        // The flight's UTC date can precede its day of origin, which adds one to the date variations.
        let latest = UtcTime::at_minute(leg.designator.day_of_origin, 7 * DAY_MINUTES)?;
        (leg.block.arrival() > latest)
            .then_some("it arrives more than a week after its day of origin")
    }

    pub(super) fn new(leg: &Leg, reason: &'static str) -> Self {
        Self { leg: Box::new(*leg), reason }
    }
}

/// The legs that were omitted from a file because SSIM cannot represent them. A receiver may cancel them, so do not
/// send such a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SsimLeftOut {
    /// The number of omitted legs.
    pub count: u64,
    /// The errors of the first [`ERRORS_MAX`] omitted legs.
    pub first: Vec<SsimExportError>,
}

impl SsimLeftOut {
    pub(super) fn add(&mut self, error: SsimExportError) {
        self.count += 1;
        if self.first.len() < ERRORS_MAX {
            self.first.push(error);
        }
    }

    fn as_result(&self) -> Result<(), SsimExportError> {
        self.first.first().map_or(Ok(()), |error| Err(error.clone()))
    }
}

/// The choices for the carrier records of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CarrierOptions {
    /// Whether the schedule's status is confirmed instead of planned.
    pub is_confirmed: bool,
    /// Whether legs are eligible for electronic tickets by default. `None` leaves the field blank.
    pub e_ticketing: Option<bool>,
}

/// The report about a finished file.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SsimWritten {
    /// The omitted legs.
    pub left_out: SsimLeftOut,
    /// Descriptions of the first [`ERRORS_MAX`] segment data records that are omitted, because their flight no longer
    /// reaches the off point.
    pub ended_segments: Vec<String>,
    /// The number of all such records.
    pub ended_segment_count: usize,
    /// The number of the first record of each run of one flight's records.
    flight_starts: Vec<(u64, FlightId)>,
}

impl SsimWritten {
    fn add_ended_segment(
        &mut self,
        flight: FlightId,
        series: &Series<'_>,
        shape: &Shape,
        segment: &Segment<'_>,
    ) {
        self.ended_segment_count += 1;
        if self.ended_segments.len() < ERRORS_MAX
            && let (Some(board), Some(off)) =
                segment.points(shape.departure_airport, shape.arrival_airport)
        {
            let [from, to] = [series.period.from, series.period.to].map(DayOfOrigin);
            let days =
                if from == to { format!("on {from}") } else { format!("from {from} to {to}") };
            self.ended_segments.push(format!(
                "{} {board}-{off} {days}: element {}",
                AggregateId::Flight(flight),
                segment.element().trim_start_matches('0')
            ));
        }
    }

    /// Returns the flight of the leg or segment data record with this 1-based number.
    pub fn flight_of_record(&self, record: u64) -> Option<FlightId> {
        let started = self.flight_starts.partition_point(|(first, _)| *first <= record);
        self.flight_starts[..started].last().map(|(_, flight)| *flight)
    }
}

/// A streaming writer of SSIM files.
#[derive(Debug)]
pub struct SsimWriter {
    created: UtcTime,
    mode: TimeMode,
    selects_flights: bool,
    flight: Option<FlightId>,
    legs: Vec<Written>,
    /// The filing of the current flight, if the caller has supplied it.
    filing: Option<Vec<FiledLegs>>,
    /// The current airline's chains on days whose routes differ from the filed ones.
    rerouted: BTreeMap<FlightId, BTreeSet<Chain>>,
    options: CarrierOptions,
    written: SsimWritten,
    /// The current airline's flights. Its sections are known only after the last one.
    flights: Vec<FlightChains>,
    /// The number of records written so far, including zero records.
    records: u64,
    serial: u32,
    /// The airline whose trailer is pending. A trailer states whether another block follows, so it is written late.
    trailer: Option<Carrier>,
    sections: BTreeMap<Carrier, Sections>,
}

/// The chains of a flight, each with its days of origin in ascending order.
#[derive(Debug)]
struct FlightChains {
    /// The leg that an error about the whole flight names.
    first: Leg,
    chains: BTreeMap<Chain, Vec<i32>>,
}

impl FlightChains {
    fn series_in(&self, section: Section) -> Vec<Series<'_>> {
        let mut series = Vec::new();
        for (chain, days) in &self.chains {
            let start = days.partition_point(|day| *day < section.days.0);
            let end = days.partition_point(|day| *day <= section.days.1);
            if start < end {
                series.append(&mut variations::series_of(chain, &days[start..end]));
            }
        }
        series
    }
}

/// A leg's day of origin, departure airport and arrival airport.
type DatedRoute = (i32, AirportCode, AirportCode);

fn dated_route(leg: &Leg) -> DatedRoute {
    (leg.designator.day_of_origin.0, leg.designator.departure_airport, leg.arrival_airport)
}

/// Returns a leg's departure and arrival, with days counted from the day of origin.
fn moments(shape: &Shape, mode: TimeMode) -> (Moment, Moment) {
    if mode == TimeMode::Utc { shape.utc_moments() } else { shape.moments() }.expect(CHECKED)
}

/// Returns the date of a flight from its day of origin and its first leg.
fn flight_date(day: i32, first: &Shape, mode: TimeMode) -> i32 {
    if mode == TimeMode::Utc { day + moments(first, mode).0.days } else { day }
}

impl SsimWriter {
    /// Creates a writer for a file with the creation time `created`.
    pub fn new(created: UtcTime) -> Self {
        Self {
            created,
            mode: TimeMode::Local,
            selects_flights: false,
            flight: None,
            legs: Vec::new(),
            filing: None,
            rerouted: BTreeMap::new(),
            options: CarrierOptions::default(),
            written: SsimWritten::default(),
            flights: Vec::new(),
            records: 0,
            serial: 0,
            trailer: None,
            sections: BTreeMap::new(),
        }
    }

    /// Makes the writer use UTC instead of local time.
    #[must_use]
    pub fn in_utc(self) -> Self {
        Self { mode: TimeMode::Utc, ..self }
    }

    /// Sets the choices for the carrier records.
    #[must_use]
    pub fn with_options(self, options: CarrierOptions) -> Self {
        Self { options, ..self }
    }

    /// Extends the period of an airline's schedule to the date of a cancelled leg, so that a receiver that replaces the
    /// schedule cancels it too. Call this before adding legs.
    pub fn cover_cancelled(&mut self, leg: &Leg) {
        let Ok(shape) = chain::shape(leg, None) else { return };
        // A later leg does not show the UTC date of its flight.
        if self.mode == TimeMode::Utc && leg.leg_sequence > 1 {
            return;
        }

        let day = leg.designator.day_of_origin.0;
        let sections = self.sections.entry(leg.carrier()).or_default();
        sections.covered.insert((day, flight_date(day, &shape, self.mode)));
    }

    /// Declares that the file lacks a leg of an airline on a day of origin, so that a receiver cancels no leg of that day.
    /// Call this before adding legs.
    pub fn omit(&mut self, carrier: Carrier, day: DayOfOrigin) {
        self.sections.entry(carrier).or_default().omitted.insert(day.0);
    }

    /// Declares that the file lacks positioning flights of an airline, so that a receiver cancels none of those.
    pub fn omit_ferries(&mut self, carrier: Carrier) {
        self.sections.entry(carrier).or_default().omits_ferries = true;
    }

    /// Declares that the file has only selected flights, so that a receiver cancels no others. [`Self::omit`] is then
    /// needed only for the legs of these flights. Call this before adding legs.
    pub fn omit_other_flights(&mut self) {
        self.selects_flights = true;
    }

    /// Adds a leg without attributes, and appends any completed records to `out`. Legs must arrive in flight order. The
    /// error for an unrepresentable leg may be returned by a later call or by [`Self::finish`].
    pub fn leg(&mut self, leg: &Leg, out: &mut Vec<u8>) -> Result<(), SsimExportError> {
        self.leg_with(leg, None, out);
        self.written.left_out.as_result()
    }

    /// Adds a leg with its attributes, and appends any completed records to `out`. Legs must arrive in flight order. An
    /// unrepresentable leg is omitted and reported by [`Self::finish_with`].
    pub fn leg_with(&mut self, leg: &Leg, attributes: Option<&SsimAttributes>, out: &mut Vec<u8>) {
        let flight = leg.designator.flight;
        if let Some(before) = self.flight.filter(|before| *before != flight) {
            assert!(before < flight, "legs are sorted by flight");
            self.end_flight();
            if before.carrier != flight.carrier {
                self.end_airline(before.carrier, out);
            }
        }
        self.flight = Some(flight);
        if self.mode == TimeMode::Utc
            && let Some(reason) = SsimExportError::utc_reason_for(leg)
        {
            return self.written.left_out.add(SsimExportError::new(leg, reason));
        }
        self.legs.push((*leg, attributes.cloned()));
    }

    /// Supplies the filing of the flight whose leg was added last. On days with other routes than the filed ones, segment
    /// data gets new point indicators, and is omitted if the flight no longer reaches its off point.
    pub fn set_filing<'f>(&mut self, runs: impl Iterator<Item = &'f FiledLegs>) {
        self.filing = Some(runs.cloned().collect());
    }

    /// Writes the rest of the file. Fails if any leg was omitted.
    pub fn finish(self, out: &mut Vec<u8>) -> Result<(), SsimExportError> {
        self.finish_with(out).as_result()
    }

    /// Writes the rest of the file, and returns the omitted legs.
    pub fn finish_with(self, out: &mut Vec<u8>) -> SsimLeftOut {
        self.finish_with_report(out).left_out
    }

    /// Writes the rest of the file, and returns the report about it.
    pub fn finish_with_report(mut self, out: &mut Vec<u8>) -> SsimWritten {
        self.end_flight();
        if let Some(flight) = self.flight {
            self.end_airline(flight.carrier, out);
        }
        if self.records == 0 {
            let airline = self.flight.map(|flight| flight.carrier);
            let airline = airline.unwrap_or_else(|| {
                NO_AIRLINE.parse().expect("the placeholder is a valid airline designator")
            });
            let (today, _) = self.today();
            let scope = ExportScope::default();
            self.write_block(airline, Heading { period: (today, today), scope }, &[], out);
        }
        self.write_trailer(b'E', out);
        self.written
    }

    /// Returns the days of origin on which the current flight's routes differ from the filed ones.
    fn take_rerouted_days(&mut self) -> BTreeSet<i32> {
        let Some(mut runs) = self.filing.take() else { return BTreeSet::new() };
        let current: BTreeSet<DatedRoute> = self.legs.iter().map(|it| dated_route(&it.0)).collect();
        let Some((first, last)) = current.first().zip(current.last()) else {
            return BTreeSet::new();
        };

        // A filing can cover many seasons, but only the exported days have chains.
        let mut filed = BTreeSet::new();
        for run in &mut runs {
            run.days.retain(|day| (first.0..=last.0).contains(&day.0));
            filed.extend(run.dated().map(|leg| dated_route(&leg)));
        }
        filed.symmetric_difference(&current).map(|route| route.0).collect()
    }

    /// Groups the current flight's legs into chains.
    fn end_flight(&mut self) {
        let Some(flight) = self.flight else { return };
        let rerouted_days = self.take_rerouted_days();
        let sections = self.sections.entry(flight.carrier).or_default();
        let first = self.legs.first().map(|(leg, _)| *leg);
        let chains = chain::chains(std::mem::take(&mut self.legs), &mut self.written.left_out);

        for (chain, days) in &chains {
            let shift = flight_date(0, &chain.legs[0], self.mode);
            sections.covered.extend(days.iter().map(|day| (*day, day + shift)));

            // A leg that the export's condition excludes still operates, and so do its segments.
            if days.iter().any(|day| rerouted_days.contains(day) && !sections.omitted.contains(day))
            {
                self.rerouted.entry(flight).or_default().insert(chain.clone());
            }
        }
        if let Some(first) = first.filter(|_| !chains.is_empty()) {
            self.flights.push(FlightChains { first, chains });
        }
    }

    fn end_airline(&mut self, carrier: Carrier, out: &mut Vec<u8>) {
        let sections = self.sections.remove(&carrier).unwrap_or_default();
        let flights = std::mem::take(&mut self.flights);
        if flights.is_empty() {
            return;
        }

        for section in sections.divide() {
            let heading = sections.heading(section, self.mode, self.selects_flights);
            let block = self.series_of(section, &flights);
            // A complete section without series cancels all its flights.
            if !block.is_empty() || section.is_complete {
                self.write_block(carrier, heading, &block, out);
            }
        }
        self.rerouted.clear();
    }

    /// Returns the numbered series of a section, without the flights that have too many.
    fn series_of<'c>(
        &mut self,
        section: Section,
        flights: &'c [FlightChains],
    ) -> Vec<(FlightId, Series<'c>)> {
        let mut block = Vec::new();
        for chains in flights {
            let mut series = chains.series_in(section);
            if variations::renumber(&mut series).is_ok() {
                block.extend(series.into_iter().map(|it| (chains.first.designator.flight, it)));
                continue;
            }

            let legs = series.iter().flat_map(|it| it.period.dates().flat_map(|_| &it.chain.legs));
            self.written.left_out.add(SsimExportError::new(&chains.first, SsimExportError::SERIES));
            self.written.left_out.count += legs.skip(1).map(|_| 1).sum::<u64>();
        }
        block
    }

    fn write_block(
        &mut self,
        carrier: Carrier,
        heading: Heading,
        block: &[(FlightId, Series<'_>)],
        out: &mut Vec<u8>,
    ) {
        if self.records == 0 {
            self.write_header(out);
        }
        self.write_trailer(b'C', out);
        self.write_carrier(carrier, heading, out);
        for (flight, series) in block {
            let starts = &mut self.written.flight_starts;
            if starts.last().is_none_or(|(_, last)| last != flight) {
                starts.push((self.records + 1, *flight));
            }
            for at in 0..series.chain.legs.len() {
                self.write_leg(*flight, series, at, out);
            }
        }
        while !self.records.is_multiple_of(BLOCK_RECORDS) {
            self.write_zeros(1, out);
        }
        self.trailer = Some(carrier);
    }

    fn write_header(&mut self, out: &mut Vec<u8>) {
        let mut line = Line::new(b'1');
        line.put(2, b"AIRLINE STANDARD SCHEDULE DATA SET");
        line.put(41, b"1");
        line.put(192, b"001");
        self.write(&line, "", out);
        self.write_zeros(4, out);
    }

    fn write_carrier(&mut self, carrier: Carrier, heading: Heading, out: &mut Vec<u8>) {
        let (today, minutes) = self.today();
        let (from, to) = heading.period;
        let mut line = Line::new(b'2');
        line.put(2, if self.mode == TimeMode::Utc { b"U" } else { b"L" });
        line.put(3, carrier.as_str().as_bytes());
        line.put(15, &date(from));
        line.put(22, &date(to));
        line.put(29, &date(today));
        line.put(36, b"SCHEDULE");
        line.put(72, if self.options.is_confirmed { b"C" } else { b"P" });
        heading.scope.put(&mut line);
        if let Some(is_eligible) = self.options.e_ticketing {
            line.put(189, if is_eligible { b"ET" } else { b"EN" });
        }
        line.put(191, &value::time_text(minutes));
        self.write(&line, "", out);
        self.write_zeros(4, out);
    }

    fn write_leg(&mut self, flight: FlightId, series: &Series<'_>, at: usize, out: &mut Vec<u8>) {
        let shape = &series.chain.legs[at];
        let mut leg = leg_line(flight, series, at, self.mode);
        let segments = || shape.attributes.iter().flat_map(SsimAttributes::segments);
        let named = shape.attributes.as_ref().and_then(operator::of_attributes);
        // If a planner has changed the operating carrier, the leg overrides the imported attributes.
        let is_as_named =
            named.filter(|it| *it != flight.carrier) == shape.service.operating_carrier;
        let is_rerouted = self.rerouted.get(&flight).is_some_and(|it| it.contains(series.chain));
        let loses_operator = is_rerouted
            && shape.service.operating_carrier.is_some()
            && segments().any(|it| {
                operator::is_named_by(it.element())
                    && it.indicators_on(&series.chain.legs, at).is_none()
            });
        if !is_as_named || loses_operator {
            operator::put(&mut leg, shape.service.operating_carrier);
            if is_as_named && shape.attributes.as_ref().is_some_and(SsimAttributes::is_wet_lease) {
                leg.put(149, b"S");
            }
        }
        self.write(&leg, "", out);

        for segment in segments().filter(|it| is_as_named || !operator::is_named_by(it.element())) {
            let mut line = Line::new(b'4');
            line.put(2, leg.bytes(2, 14));
            line.put(28, leg.bytes(128, 128));
            segment.put(&mut line, shape.departure_airport, shape.arrival_airport);
            if is_rerouted {
                let Some(indicators) = segment.indicators_on(&series.chain.legs, at) else {
                    self.written.add_ended_segment(flight, series, shape, &segment);
                    continue;
                };
                line.put(29, indicators.as_bytes());
            }
            // Earlier releases stored the flights of a message in the message's form, which has no blanks.
            let element = segment.element().parse().ok().filter(|_| !segment.data.contains(' '));
            for data in codeshare::record_data(element.unwrap_or(0), segment.data) {
                self.write(&line, &data, out);
            }
        }
    }

    /// Writes the pending trailer, if any, with the continuation code `code`.
    fn write_trailer(&mut self, code: u8, out: &mut Vec<u8>) {
        let Some(carrier) = self.trailer.take() else { return };
        let mut line = Line::new(b'5');
        line.put(3, carrier.as_str().as_bytes());
        line.put(188, &six_digits(self.serial));
        line.put(194, &[code]);
        self.write(&line, "", out);
        self.write_zeros(4, out);
    }

    /// Writes a record with the next serial number. A non-empty `text` fills the data field of a segment record, and
    /// may be non-ASCII.
    fn write(&mut self, line: &Line, text: &str, out: &mut Vec<u8>) {
        self.serial = if self.serial == 999_999 { 2 } else { self.serial + 1 };
        self.records += 1;
        let (before, after) =
            if text.is_empty() { (194, 195) } else { (39, 40 + text.chars().count()) };
        out.extend_from_slice(line.bytes(1, before));
        out.extend_from_slice(text.as_bytes());
        out.extend_from_slice(line.bytes(after, 194));
        out.extend_from_slice(&six_digits(self.serial));
        out.push(b'\n');
    }

    fn write_zeros(&mut self, count: u64, out: &mut Vec<u8>) {
        for _ in 0..count {
            self.records += 1;
            out.extend_from_slice(&[b'0'; RECORD_BYTES]);
            out.push(b'\n');
        }
    }

    fn today(&self) -> (i32, u32) {
        const MINUTE: i64 = 60_000_000;
        let minutes = self.created.0.div_euclid(MINUTE);
        let day = i32::try_from(minutes.div_euclid(1440)).unwrap_or_default();
        // If the clock is outside the years that SSIM can represent, use 2000-01-01.
        (
            if value::date_text(day).is_some() { day } else { 0 },
            u32::try_from(minutes.rem_euclid(1440)).expect("minutes of a day are not negative"),
        )
    }
}

/// Builds the record for the leg at index `at` of a series.
fn leg_line(flight: FlightId, series: &Series<'_>, at: usize, mode: TimeMode) -> Line {
    let shape = &series.chain.legs[at];
    let (departure, arrival) = moments(shape, mode);
    let period = series::shifted(series.period, departure.days);

    let mut line = Line::new(b'3');
    line.put(2, flight.suffix.to_string().as_bytes());
    line.put(3, flight.carrier.as_str().as_bytes());
    line.put(6, format!("{:4}", flight.number.get()).as_bytes());
    line.put(10, &value::two_digits(series.variation));
    if series.variation > 99 {
        line.put(128, &value::two_digits(series.variation / 100)[1..]);
    }
    line.put(12, &value::two_digits(u32::try_from(at + 1).expect("a flight has at most 99 legs")));
    line.put(14, shape.service.service_type.as_str().as_bytes());
    line.put(15, &date(period.from));
    line.put(22, &date(period.to));
    line.put(29, &value::days_text(period.days));
    line.put(36, if period.fortnightly { b"2" } else { b" " });
    line.put(37, shape.departure_airport.as_str().as_bytes());
    line.put(40, &clock(departure));
    line.put(44, &clock(departure));
    line.put(48, &variation(shape.departure_offset));
    line.put(55, shape.arrival_airport.as_str().as_bytes());
    line.put(58, &clock(arrival));
    line.put(62, &clock(arrival));
    line.put(66, &variation(shape.arrival_offset));
    line.put(
        73,
        shape.service.aircraft_type.as_ref().map_or(EQUIPMENT_VARIES, |it| it.as_str()).as_bytes(),
    );
    if let Some(attributes) = &shape.attributes {
        attributes.put(&mut line, departure.minutes, arrival.minutes);
    } else {
        line.put(76, DEFAULT_CLASSES.as_bytes());
    }
    // In UTC, date variations count from the flight's UTC date.
    let first_days = |mode| moments(&series.chain.legs[0], mode).0.days;
    let shift = first_days(TimeMode::Local) - first_days(mode);
    let days = [departure.days + shift, arrival.days + shift].map(value::date_variation_text);
    line.put(193, &days.map(|it| it.expect(CHECKED)));
    line
}

fn clock(moment: Moment) -> [u8; 4] {
    value::time_text(u32::try_from(moment.minutes).expect("minutes of a day are not negative"))
}

fn variation(minutes: i32) -> [u8; 5] {
    value::variation_text(minutes).expect(CHECKED)
}

fn date(day: i32) -> [u8; 7] {
    value::date_text(day).expect(CHECKED)
}

fn six_digits(number: u32) -> [u8; 6] {
    let mut digits = [0; 6];
    for (pair, power) in digits.as_chunks_mut::<2>().0.iter_mut().zip([10_000, 100, 1]) {
        pair.copy_from_slice(&value::two_digits(number / power));
    }
    digits
}
