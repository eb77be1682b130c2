//! The binary encoding of events. Type numbers and existing layouts never change. A new layout gets a new schema
//! version, and the decoder upcasts older versions.
//!
//! | Event | Encoding |
//! | --- | --- |
//! | Leg events, version 1 | No leg sequence or itinerary variation. Both are read as 1. |
//! | Leg events, versions 2 to 5 | Version 2 adds those two fields, version 3 the operating carrier, version 4 a revision other than 1, and version 5 the pin. The writer uses the oldest version that can hold the leg. |
//! | `LegRedesignated`, `OpenLegRedesignated`, `ScenarioEntryStored` | Version 1 holds legs up to version 4, and version 2 a pinned leg. |
//! | `RotationAssigned`, version 2 | The same bytes as version 1. The airplane keeps its other rotations. |
//! | `AirportTimeZoneChanged` | Length and name of the zone. Length 0 means null. |
//! | `MaintenancePeriodAdded`, `MaintenancePeriodChanged` | Id, three bytes of the airport or zeros, then start, end and revision as signed varints. A flag byte precedes the length and text of the description. |
//! | `GroundTimeRuleAdded`, `GroundTimeRuleChanged` | Aircraft type and minimum as in the airplane's events, then the revision as a signed varint |
//! | `ScenarioCreated` | The name, a flag and the comment, and the role, each text with its length |
//! | `ScenarioEntryStored`, `ScenarioEntryRemoved` | The key: 1 and an aggregate's id, 2 with an id and a child's key, or 3 and a leg's id. A stored entry continues with two rows, each after a flag (`codec/scenario.rs`). |
//! | The same events under the numbers 117 and 118 | The key is 4 and a registration, 5 and a rotation's id, or 6 and a period's id. The earlier numbers stored assignments and periods by airplane. |
//! | `ScenarioEntryBackdated` | The leg's id, and the timestamp as a varint |
//! | `Revised` | Sets the revision of an airport, airplane or rotation, which is otherwise counted from its events. |

use uuid::Uuid;

use super::{
    child, leg, read_aircraft_type, read_ground_time, read_time_zone, scenario,
    write_aircraft_type, write_ground_time, write_time_zone,
};
use crate::domain::{DecodeError, EventKind};
use crate::env::Timestamp;
use crate::schedule::value::{LegId, PeriodId, RotationId};
use crate::schedule::{Event, Filing, Leg, NewScenario, RowState, ScenarioEntry};
use crate::varint::{Reader, write_signed, write_unsigned};

/// The description of a stored event type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventType {
    /// The type number, which never changes.
    pub number: u16,
    /// The name, as shown in `events.event_type`.
    pub name: &'static str,
    /// The latest schema version. All versions from 1 up to it can be read. An event is written in the oldest version
    /// that can represent it.
    pub schema_version: u16,
}

/// The second type numbers of the events of a scenario's entries, for airplanes, assignments and maintenance periods.
const FLEET_ENTRY_STORED: u16 = 117;
const FLEET_ENTRY_REMOVED: u16 = 118;

/// Defines the table of event types with their numbers and latest schema versions. The macro also generates an
/// exhaustive `match`, so an event that is missing from the table is a compile error.
macro_rules! event_types {
    ($($name:ident = $number:literal $(or $second:ident)? version $version:literal;)*) => {
        /// All event types.
        pub const EVENT_TYPES: &[EventType] =
            &[$(
                EventType { number: $number, name: stringify!($name), schema_version: $version },
                $(EventType { number: $second, name: stringify!($name), schema_version: 1 },)?
            )*];

        fn kind_of(event: &Event) -> EventKind {
            match event {
                $(Event::$name { .. } => EventKind { event_type: $number, schema_version: $version },)*
            }
        }
    };
}

event_types! {
    AirportRegistered = 1 version 1;
    AirportMinimumGroundTimeChanged = 2 version 1;
    AirportRemoved = 3 version 1;
    AirportTimeZoneChanged = 4 version 1;
    AirplaneRegistered = 16 version 1;
    AirplaneChanged = 17 version 1;
    AirplaneRemoved = 18 version 1;
    RotationAssigned = 19 version 2;
    RotationUnassigned = 20 version 1;
    RotationCreated = 32 version 1;
    RotationRenamed = 33 version 1;
    RotationRemoved = 34 version 1;
    LegAdded = 35 version 5;
    LegRescheduled = 36 version 5;
    LegRemoved = 37 version 1;
    LegRedesignated = 38 version 2;
    OpenLegScheduled = 48 version 5;
    OpenLegRescheduled = 49 version 5;
    OpenLegRemoved = 50 version 1;
    FlightFiled = 51 version 1;
    OpenLegRedesignated = 52 version 2;
    Revised = 64 version 1;
    KeyRecorded = 80 version 1;
    MaintenancePeriodAdded = 96 version 1;
    MaintenancePeriodChanged = 97 version 1;
    MaintenancePeriodRemoved = 98 version 1;
    GroundTimeRuleAdded = 99 version 1;
    GroundTimeRuleChanged = 100 version 1;
    GroundTimeRuleRemoved = 101 version 1;
    ScenarioCreated = 112 version 1;
    ScenarioEntryStored = 113 or FLEET_ENTRY_STORED version 2;
    ScenarioEntryRemoved = 114 or FLEET_ENTRY_REMOVED version 1;
    ScenarioMerged = 115 version 1;
    ScenarioDropped = 116 version 1;
    ScenarioEntryBackdated = 119 version 1;
}

/// Returns the name of an event type, as shown in `events.event_type`.
pub fn event_name(event_type: u16) -> Option<&'static str> {
    EVENT_TYPES.iter().find(|it| it.number == event_type).map(|it| it.name)
}

pub(in crate::schedule) fn encode(event: &Event, out: &mut Vec<u8>) -> EventKind {
    match event {
        Event::AirportRegistered { minimum_ground_time }
        | Event::AirportMinimumGroundTimeChanged { minimum_ground_time } => {
            write_ground_time(*minimum_ground_time, out);
        }
        Event::AirportTimeZoneChanged { time_zone } => write_time_zone(*time_zone, out),
        Event::AirplaneRegistered { aircraft_type, minimum_ground_time }
        | Event::AirplaneChanged { aircraft_type, minimum_ground_time } => {
            write_aircraft_type(*aircraft_type, out);
            write_ground_time(*minimum_ground_time, out);
        }
        Event::AirportRemoved
        | Event::AirplaneRemoved
        | Event::RotationRemoved
        | Event::KeyRecorded
        | Event::ScenarioMerged
        | Event::ScenarioDropped => {}
        Event::ScenarioCreated(scenario) => scenario.encode(out),
        Event::ScenarioEntryStored(entry) => {
            entry.encode(out);
            return kind_of_entry(entry, kind_of(event));
        }
        Event::ScenarioEntryRemoved(key) => {
            key.encode(out);
            if key.is_of_fleet() {
                return EventKind { event_type: FLEET_ENTRY_REMOVED, ..kind_of(event) };
            }
        }
        Event::ScenarioEntryBackdated { id, as_of } => {
            out.extend_from_slice(id.0.as_bytes());
            write_unsigned(as_of.0, out);
        }
        Event::RotationAssigned { rotation, beside } => {
            out.extend_from_slice(rotation.0.as_bytes());
            // Schema versions 1 and 2 have the same payload. The version number itself encodes `beside`, so that older
            // releases reject such an event instead of misreading it.
            return EventKind { schema_version: 1 + u16::from(*beside), ..kind_of(event) };
        }
        Event::RotationUnassigned { rotation } => out.extend_from_slice(rotation.0.as_bytes()),
        Event::RotationCreated { name } | Event::RotationRenamed { name } => {
            write_name(name.as_deref(), out);
        }
        Event::LegAdded(leg)
        | Event::LegRescheduled(leg)
        | Event::OpenLegScheduled(leg)
        | Event::OpenLegRescheduled(leg) => {
            leg::encode(leg, out);
            return EventKind { schema_version: leg::version(leg), ..kind_of(event) };
        }
        Event::LegRedesignated(leg) | Event::OpenLegRedesignated(leg) => {
            leg::encode(leg, out);
            return EventKind { schema_version: 1 + u16::from(leg.is_pinned), ..kind_of(event) };
        }
        Event::Revised { revision } => write_signed(*revision, out),
        Event::LegRemoved { id } | Event::OpenLegRemoved { id } => {
            out.extend_from_slice(id.0.as_bytes());
        }
        Event::FlightFiled(filing) => out.extend_from_slice(filing.stored()),
        Event::MaintenancePeriodAdded(period) | Event::MaintenancePeriodChanged(period) => {
            child::write_period(period, out);
        }
        Event::MaintenancePeriodRemoved { id } => out.extend_from_slice(id.0.as_bytes()),
        Event::GroundTimeRuleAdded(rule) | Event::GroundTimeRuleChanged(rule) => {
            child::write_rule(rule, out);
        }
        Event::GroundTimeRuleRemoved { aircraft_type } => {
            write_aircraft_type(Some(*aircraft_type), out);
        }
    }

    kind_of(event)
}

/// Returns the type number and the oldest schema version that can hold an entry, given the `latest` kind of its event.
fn kind_of_entry(entry: &ScenarioEntry, latest: EventKind) -> EventKind {
    let mut rows = entry.before.iter().chain(&entry.after);
    let has_pin = rows.any(|it| matches!(it, RowState::Leg(_, leg) if leg.is_pinned));
    let event_type = if entry.key.is_of_fleet() { FLEET_ENTRY_STORED } else { latest.event_type };
    EventKind { event_type, schema_version: 1 + u16::from(has_pin) }
}

pub(in crate::schedule) fn decode(kind: EventKind, payload: &[u8]) -> Result<Event, DecodeError> {
    let EventKind { event_type, schema_version } = kind;
    let what = event_name(event_type).unwrap_or("an event");
    let mut reader = Reader::new(what, payload);

    let event = match (event_type, schema_version) {
        (1, 1) => Event::AirportRegistered { minimum_ground_time: read_ground_time(&mut reader)? },
        (2, 1) => Event::AirportMinimumGroundTimeChanged {
            minimum_ground_time: read_ground_time(&mut reader)?,
        },
        (3, 1) => Event::AirportRemoved,
        (4, 1) => Event::AirportTimeZoneChanged { time_zone: read_time_zone(&mut reader)? },

        (16, 1) => Event::AirplaneRegistered {
            aircraft_type: read_aircraft_type(&mut reader)?,
            minimum_ground_time: read_ground_time(&mut reader)?,
        },
        (17, 1) => Event::AirplaneChanged {
            aircraft_type: read_aircraft_type(&mut reader)?,
            minimum_ground_time: read_ground_time(&mut reader)?,
        },
        (18, 1) => Event::AirplaneRemoved,
        (19, version @ 1..=2) => Event::RotationAssigned {
            rotation: RotationId(read_uuid(&mut reader)?),
            beside: version == 2,
        },
        (20, 1) => Event::RotationUnassigned { rotation: RotationId(read_uuid(&mut reader)?) },

        (32, 1) => Event::RotationCreated { name: read_name(&mut reader)? },
        (33, 1) => Event::RotationRenamed { name: read_name(&mut reader)? },
        (34, 1) => Event::RotationRemoved,
        (35, version @ 1..=5) => Event::LegAdded(read_leg(version, &mut reader)?),
        (36, version @ 1..=5) => Event::LegRescheduled(read_leg(version, &mut reader)?),
        (37, 1) => Event::LegRemoved { id: LegId(read_uuid(&mut reader)?) },
        (38, 1..=2) => Event::LegRedesignated(Box::new(leg::decode(&mut reader)?)),

        (48, version @ 1..=5) => Event::OpenLegScheduled(read_leg(version, &mut reader)?),
        (49, version @ 1..=5) => Event::OpenLegRescheduled(read_leg(version, &mut reader)?),
        (50, 1) => Event::OpenLegRemoved { id: LegId(read_uuid(&mut reader)?) },
        (51, 1) => Event::FlightFiled(Filing::from_stored(reader.take(reader.remaining())?)?),
        (52, 1..=2) => Event::OpenLegRedesignated(Box::new(leg::decode(&mut reader)?)),

        (64, 1) => Event::Revised { revision: reader.signed()? },
        (80, 1) => Event::KeyRecorded,

        (96, 1) => Event::MaintenancePeriodAdded(Box::new(child::read_period(&mut reader)?)),
        (97, 1) => Event::MaintenancePeriodChanged(Box::new(child::read_period(&mut reader)?)),
        (98, 1) => Event::MaintenancePeriodRemoved { id: PeriodId(read_uuid(&mut reader)?) },
        (99, 1) => Event::GroundTimeRuleAdded(Box::new(child::read_rule(&mut reader)?)),
        (100, 1) => Event::GroundTimeRuleChanged(Box::new(child::read_rule(&mut reader)?)),
        (101, 1) => {
            Event::GroundTimeRuleRemoved { aircraft_type: child::read_rule_type(&mut reader)? }
        }

        (112, 1) => return Ok(Event::ScenarioCreated(Box::new(NewScenario::decode(payload)?))),
        (113, 1..=2) | (FLEET_ENTRY_STORED, 1) => {
            return Ok(Event::ScenarioEntryStored(ScenarioEntry::decode(payload)?.into()));
        }
        (114 | FLEET_ENTRY_REMOVED, 1) => {
            Event::ScenarioEntryRemoved(scenario::read_key(&mut reader)?)
        }
        (115, 1) => Event::ScenarioMerged,
        (116, 1) => Event::ScenarioDropped,
        (119, 1) => Event::ScenarioEntryBackdated {
            id: LegId(Uuid::from_bytes(reader.array()?)),
            as_of: Timestamp(reader.unsigned()?),
        },

        _ => {
            return Err(
                reader.error(format!("unknown event type {event_type} version {schema_version}"))
            );
        }
    };

    reader.finish()?;
    Ok(event)
}

/// Extracts the leg id from an encoded event without decoding the rest.
/// Returns `None` if the event concerns no leg or the payload is too short.
///
/// ```
/// # use rotabase_engine::domain::Domain as _;
/// # use rotabase_engine::schedule::{Event, LegId, Schedule, leg_of_event};
/// let id = LegId(uuid::Uuid::from_u128(7));
/// let mut payload = Vec::new();
/// let kind = Schedule::encode_event(&Event::LegRemoved { id }, &mut payload);
/// assert_eq!(leg_of_event(kind, &payload), Some(id));
/// ```
pub fn leg_of_event(kind: EventKind, payload: &[u8]) -> Option<LegId> {
    let at = match (kind.event_type, kind.schema_version) {
        (35 | 36 | 37 | 48 | 49 | 50, 1) => 0,
        // The id follows the flags byte.
        (35 | 36 | 48 | 49, 2..=5) | (38 | 52, 1..=2) => 1,
        _ => return None,
    };
    let id = payload.get(at..at + 16)?;
    Uuid::from_slice(id).ok().map(LegId)
}

/// Reads a leg and upcasts it to the latest version.
fn read_leg(version: u16, reader: &mut Reader<'_>) -> Result<Box<Leg>, DecodeError> {
    let leg = if version == 1 { leg::decode_v1(reader)? } else { leg::decode(reader)? };
    Ok(Box::new(leg))
}

fn read_uuid(reader: &mut Reader<'_>) -> Result<Uuid, DecodeError> {
    reader.array().map(Uuid::from_bytes)
}

/// Writes a presence flag and then the name, which extends to the end of the payload.
fn write_name(name: Option<&str>, out: &mut Vec<u8>) {
    out.push(u8::from(name.is_some()));
    out.extend_from_slice(name.unwrap_or_default().as_bytes());
}

fn read_name(reader: &mut Reader<'_>) -> Result<Option<String>, DecodeError> {
    match reader.byte()? {
        0 => Ok(None),
        1 => {
            let name = reader.take(reader.remaining())?;
            let name =
                std::str::from_utf8(name).map_err(|_| reader.error("a name is not valid UTF-8"))?;
            Ok(Some(name.to_owned()))
        }
        flag => Err(reader.error(format!("invalid boolean {flag}"))),
    }
}
