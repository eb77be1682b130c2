//! Serialises event payloads, rows and legs as JSON. Keys are the SQL column names.
//!
//! The text is exactly as PostgreSQL prints `jsonb`, so a query sends it without parsing it. Every object must therefore
//! write its keys in `jsonb` order: by length, then bytewise.

use std::fmt::Display;
use std::io;

use serde::ser::{Serialize, SerializeMap, Serializer};

use super::{
    ChildRow, Event, FiledLegs, Filing, FilingLayer, FlightDesignator, FlightId, GroundTimeRule,
    Leg, MaintenancePeriod, Registration, RotationId, RowState, UtcTime,
};

/// The initial size of a text's buffer in bytes, which suffices for a leg.
const EXPECTED_BYTES: usize = 640;

/// Returns the payload of an event.
pub fn payload_json(event: &Event) -> String {
    jsonb_text(&AsObject(event))
}

/// Returns a row in the form of the histories: the payload of the event that would create it, with its rotations or time
/// zone. The revision only counts changes, and is omitted.
pub fn row_json(row: &RowState) -> String {
    jsonb_text(&AsObject(row))
}

/// Returns a leg in the form of the leg feed: all its fields, its rotation and the `related` values.
pub fn leg_json(leg: &Leg, rotation: Option<RotationId>, related: Related<'_>) -> String {
    jsonb_text(&AsObject(LegIn(leg, LegForm::Feed(rotation, related))))
}

/// The values of a leg that belong to other aggregates.
#[derive(Clone, Copy, Debug)]
pub struct Related<'a> {
    /// The airplanes that have the leg's rotation.
    pub registrations: &'a [Registration],
    /// The seats in the filing of the leg's flight, if known.
    pub filed_seats: Option<i32>,
}

/// Serialises a value with the spacing of `jsonb`. Its keys must be strings, in the order of `jsonb`.
pub fn jsonb_text(value: &impl Serialize) -> String {
    let mut text = Vec::with_capacity(EXPECTED_BYTES);
    let mut serializer = serde_json::Serializer::with_formatter(&mut text, JsonbSpacing);
    value.serialize(&mut serializer).expect("the keys are strings");
    String::from_utf8(text).expect("JSON is UTF-8")
}

/// A value that is serialised as a JSON object. Domain types do not implement `Serialize`, because their stored and
/// transmitted forms differ.
struct AsObject<T>(T);

/// Writes the fields of an object.
trait Fields {
    fn write<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error>;
}

impl<T: Fields> Serialize for AsObject<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        self.0.write(&mut map)?;
        map.end()
    }
}

impl Fields for &Event {
    fn write<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        match self {
            Event::AirportRegistered { minimum_ground_time }
            | Event::AirportMinimumGroundTimeChanged { minimum_ground_time } => {
                map.serialize_entry("minimum_ground_time", &Text(minimum_ground_time))
            }
            Event::AirportTimeZoneChanged { time_zone } => {
                map.serialize_entry("time_zone", &time_zone.map(Text))
            }
            Event::AirplaneRegistered { aircraft_type, minimum_ground_time }
            | Event::AirplaneChanged { aircraft_type, minimum_ground_time } => {
                map.serialize_entry("aircraft_type", &aircraft_type.map(Text))?;
                map.serialize_entry("minimum_ground_time", &Text(minimum_ground_time))
            }
            Event::AirportRemoved
            | Event::AirplaneRemoved
            | Event::RotationRemoved
            | Event::KeyRecorded
            | Event::ScenarioMerged
            | Event::ScenarioDropped => Ok(()),

            Event::ScenarioCreated(scenario) => {
                map.serialize_entry("name", &scenario.name)?;
                map.serialize_entry("comment", &scenario.comment)
            }
            Event::ScenarioEntryStored(entry) => {
                map.serialize_entry("key", &Text(entry.key))?;
                map.serialize_entry("after", &entry.after.as_ref().map(AsObject))?;
                map.serialize_entry("before", &entry.before.as_ref().map(AsObject))?;
                map.serialize_entry("relation", entry.key.table())
            }
            Event::ScenarioEntryBackdated { id, as_of } => {
                map.serialize_entry("key", &Text(id))?;
                map.serialize_entry("as_of", &Text(UtcTime(as_of.microseconds())))
            }
            Event::ScenarioEntryRemoved(key) => {
                map.serialize_entry("key", &Text(key))?;
                map.serialize_entry("relation", key.table())
            }

            Event::RotationAssigned { rotation, .. }
            | Event::RotationUnassigned { rotation, .. } => {
                map.serialize_entry("rotation_id", &Text(rotation))
            }
            Event::RotationCreated { name } | Event::RotationRenamed { name } => {
                map.serialize_entry("name", name)
            }

            Event::LegAdded(leg)
            | Event::LegRescheduled(leg)
            | Event::OpenLegScheduled(leg)
            | Event::OpenLegRescheduled(leg)
            | Event::LegRedesignated(leg)
            | Event::OpenLegRedesignated(leg) => LegIn(leg, LegForm::Payload).write(map),
            Event::Revised { revision } => map.serialize_entry("revision", revision),
            Event::LegRemoved { id } | Event::OpenLegRemoved { id } => {
                map.serialize_entry("id", &Text(id))
            }
            Event::FlightFiled(filing) => write_filing(filing, map),

            Event::MaintenancePeriodAdded(period) | Event::MaintenancePeriodChanged(period) => {
                write_period(period, Some(period.revision), map)
            }
            Event::MaintenancePeriodRemoved { id } => map.serialize_entry("id", &Text(id)),
            Event::GroundTimeRuleAdded(rule) | Event::GroundTimeRuleChanged(rule) => {
                map.serialize_entry("revision", &rule.revision)?;
                write_rule(rule, map)
            }
            Event::GroundTimeRuleRemoved { aircraft_type } => {
                map.serialize_entry("aircraft_type", &Text(aircraft_type))
            }
        }
    }
}

impl Fields for &RowState {
    fn write<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        match self {
            RowState::Airport { minimum_ground_time, time_zone, revision: _ } => {
                if let Some(zone) = time_zone {
                    map.serialize_entry("time_zone", &Text(zone))?;
                }
                map.serialize_entry("minimum_ground_time", &Text(minimum_ground_time))
            }
            RowState::Airplane { aircraft_type, minimum_ground_time, revision: _ } => {
                map.serialize_entry("aircraft_type", &aircraft_type.map(Text))?;
                map.serialize_entry("minimum_ground_time", &Text(minimum_ground_time))
            }
            RowState::Assignment(airplanes) => {
                map.serialize_entry("registrations", &Texts(airplanes))
            }
            RowState::Period(rows) => write_placed_period(rows, map),
            RowState::AirplaneWithRotations {
                aircraft_type,
                minimum_ground_time,
                rotations,
                revision: _,
            } => {
                if rotations.len() > 1 {
                    map.serialize_entry("rotations", &Texts(rotations))?;
                }
                // A history lists the oldest assignment first, so that assigning another rotation does not change this field.
                map.serialize_entry("rotation_id", &rotations.first().map(Text))?;
                map.serialize_entry("aircraft_type", &aircraft_type.map(Text))?;
                map.serialize_entry("minimum_ground_time", &Text(minimum_ground_time))
            }
            RowState::Rotation { name, revision: _ } => map.serialize_entry("name", name),
            RowState::Leg(rotation, leg) => LegIn(leg, LegForm::History(*rotation)).write(map),
            RowState::Child(ChildRow::Period(period)) => write_period(period, None, map),
            RowState::Child(ChildRow::Rule(rule)) => write_rule(rule, map),
            RowState::Filing(filing) => write_filing(filing, map),
        }
    }
}

fn write_filing<M: SerializeMap>(filing: &Filing, map: &mut M) -> Result<(), M::Error> {
    let runs = filing.legs().expect("validated during decoding");
    let runs: Vec<_> =
        runs.iter().map(|run| AsObject(LegIn(&run.leg, LegForm::Run(run)))).collect();
    map.serialize_entry("legs", &runs)
}

fn write_period<M: SerializeMap>(
    period: &MaintenancePeriod,
    revision: Option<i64>,
    map: &mut M,
) -> Result<(), M::Error> {
    map.serialize_entry("id", &Text(period.id))?;
    map.serialize_entry("airport", &period.airport.map(Text))?;
    map.serialize_entry("ends_at", &Text(period.time.arrival()))?;
    if let Some(revision) = revision {
        map.serialize_entry("revision", &revision)?;
    }
    map.serialize_entry("starts_at", &Text(period.time.departure()))?;
    map.serialize_entry("description", &period.description)
}

/// Writes a period's values on its first airplane, and its airplanes. If another one has other values, `by_registration`
/// lists those of each.
fn write_placed_period<M: SerializeMap>(
    rows: &[(Registration, MaintenancePeriod)],
    map: &mut M,
) -> Result<(), M::Error> {
    let Some((_, first)) = rows.first() else { return Ok(()) };
    write_period(first, None, map)?;
    map.serialize_entry("registrations", &rows.iter().map(|it| Text(it.0)).collect::<Vec<_>>())?;

    if rows.iter().all(|(_, period)| period.has_values_of(first)) {
        return Ok(());
    }
    let periods: Vec<_> = rows.iter().map(|(_, period)| AsObject(period)).collect();
    map.serialize_entry("by_registration", &periods)
}

impl Fields for &MaintenancePeriod {
    fn write<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        write_period(self, None, map)
    }
}

fn write_rule<M: SerializeMap>(rule: &GroundTimeRule, map: &mut M) -> Result<(), M::Error> {
    map.serialize_entry("aircraft_type", &Text(rule.aircraft_type))?;
    map.serialize_entry("minimum_ground_time", &Text(rule.minimum_ground_time))
}

/// A leg in one of its forms.
struct LegIn<'a>(&'a Leg, LegForm<'a>);

/// The place in which a leg appears, with the values that it adds.
#[derive(Clone, Copy)]
enum LegForm<'a> {
    Payload,
    /// The first leg of a filing's run, with its last day and number of days.
    Run(&'a FiledLegs),
    /// A row of a history, which has no revision.
    History(Option<RotationId>),
    Feed(Option<RotationId>, Related<'a>),
}

impl Fields for LegIn<'_> {
    fn write<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        let Self(leg, form) = *self;
        // The pattern is exhaustive, so that a new field cannot be forgotten.
        let Leg {
            id,
            designator: FlightDesignator { flight, departure_airport, day_of_origin },
            arrival_airport,
            block,
            departure_utc_offset_minutes,
            arrival_utc_offset_minutes,
            leg_sequence,
            itinerary_variation,
            service_type,
            aircraft_type,
            operating_carrier,
            revision,
            is_pinned,
        } = leg;
        let FlightId { carrier, number, suffix } = flight;

        map.serialize_entry("id", &Text(id))?;
        if let LegForm::Run(run) = form {
            map.serialize_entry("days", &run.days.len())?;
            if let Some(layer) = FilingLayer::split(&run.attributes).0.name() {
                map.serialize_entry("layer", layer)?;
            }
        }
        map.serialize_entry("suffix", &Text(suffix))?;
        map.serialize_entry("carrier", carrier.as_str())?;
        if !matches!(form, LegForm::History(_)) {
            map.serialize_entry("revision", revision)?;
        }
        if !matches!(form, LegForm::Run(_)) {
            map.serialize_entry("is_pinned", is_pinned)?;
        }
        if let LegForm::Feed(_, related) = form {
            map.serialize_entry("filed_seats", &related.filed_seats)?;
        }
        if let LegForm::History(rotation) | LegForm::Feed(rotation, _) = form {
            map.serialize_entry("rotation_id", &rotation.map(Text))?;
        }

        map.serialize_entry("arrival_time", &Text(block.arrival()))?;
        map.serialize_entry("leg_sequence", leg_sequence)?;
        map.serialize_entry("service_type", service_type.as_str())?;
        map.serialize_entry("aircraft_type", &aircraft_type.map(Text))?;
        map.serialize_entry("day_of_origin", &Text(day_of_origin))?;
        map.serialize_entry("flight_number", &number.get())?;
        if let LegForm::Feed(_, related) = form {
            map.serialize_entry("registrations", &Texts(related.registrations))?;
        }

        map.serialize_entry("departure_time", &Text(block.departure()))?;
        map.serialize_entry("arrival_airport", arrival_airport.as_str())?;
        map.serialize_entry("departure_airport", departure_airport.as_str())?;
        map.serialize_entry("operating_carrier", &operating_carrier.map(Text))?;
        map.serialize_entry("arrival_utc_offset", arrival_utc_offset_minutes)?;
        if let LegForm::Run(run) = form {
            map.serialize_entry("last_day_of_origin", &run.days.last().map(Text))?;
        }
        map.serialize_entry("itinerary_variation", itinerary_variation)?;
        map.serialize_entry("departure_utc_offset", departure_utc_offset_minutes)
    }
}

/// A value that is serialised as the string that it displays.
struct Text<T>(T);

impl<T: Display> Serialize for Text<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

/// Values that are serialised as an array of [`Text`].
struct Texts<'a, T>(&'a [T]);

impl<T: Display> Serialize for Texts<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(Text))
    }
}

/// Puts a space after each comma and colon.
struct JsonbSpacing;

impl serde_json::ser::Formatter for JsonbSpacing {
    fn begin_array_value<W>(&mut self, writer: &mut W, first: bool) -> io::Result<()>
    where
        W: io::Write + ?Sized,
    {
        if first { Ok(()) } else { writer.write_all(b", ") }
    }

    fn begin_object_key<W>(&mut self, writer: &mut W, first: bool) -> io::Result<()>
    where
        W: io::Write + ?Sized,
    {
        self.begin_array_value(writer, first)
    }

    fn begin_object_value<W: io::Write + ?Sized>(&mut self, writer: &mut W) -> io::Result<()> {
        writer.write_all(b": ")
    }
}
