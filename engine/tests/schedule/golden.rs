//! Checks that every schema version of every event stays readable.
//!
//! `tests/golden/<event>.v<version>` holds the type number, the payload in hexadecimal and its JSON rendering. A new
//! event or version fails until it has a file. `UPDATE_GOLDENFILES=1` writes missing files but never overwrites one.

use std::fmt::Write as _;
use std::path::PathBuf;

use rotabase_engine::domain::{Domain, EventKind};
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    BlockTime, DayOfOrigin, EVENT_TYPES, Event, EventType, FiledLegs, Filing, FlightDesignator,
    FlightId, FlightNumber, GroundTimeRule, Leg, LegId, MaintenancePeriod, MinimumGroundTime,
    NewScenario, PeriodId, RotationId, RowKey, RowState, ScenarioEntry, Schedule, UtcTime,
    leg_of_event, payload_json,
};
use uuid::Uuid;

/// The second numbers of two events. `fleet_entries.golden` has the three lines of a golden file for each kind of key.
const FLEET_NUMBERS: [u16; 2] = [117, 118];

fn leg() -> Leg {
    let flight = FlightId {
        carrier: "LH".parse().unwrap(),
        number: FlightNumber::new(400).unwrap(),
        suffix: "D".parse().unwrap(),
    };
    let day_of_origin = DayOfOrigin::from_calendar(2026, 3, 29).unwrap();
    let time = |minutes| UtcTime::at_minute(day_of_origin, minutes).unwrap();
    Leg {
        id: LegId(Uuid::from_u128(0x0123_4567_89ab_cdef_0123_4567_89ab_cdef)),
        designator: FlightDesignator {
            flight,
            departure_airport: "FRA".parse().unwrap(),
            day_of_origin,
        },
        arrival_airport: "JFK".parse().unwrap(),
        block: BlockTime::new(time(505), time(1025)).unwrap(),
        departure_utc_offset_minutes: 120,
        arrival_utc_offset_minutes: -240,
        leg_sequence: 2,
        itinerary_variation: 3,
        service_type: "J".parse().unwrap(),
        aircraft_type: Some("74H".parse().unwrap()),
        operating_carrier: Some("LX".parse().unwrap()),
        revision: 3,
        is_pinned: true,
    }
}

/// Returns a sample event that needs the type's latest schema version. The files of older versions were written when
/// those were current.
fn newest(event_type: &EventType) -> Event {
    let minimum_ground_time = MinimumGroundTime::new(0, 1, 2_700_000_000).unwrap();
    let rotation = RotationId(Uuid::from_u128(0xfedc_ba98_7654_3210_fedc_ba98_7654_3210));
    let aircraft_type = Some("32N".parse().unwrap());
    let period = MaintenancePeriod {
        id: PeriodId(rotation.0),
        airport: "FRA".parse().ok(),
        time: leg().block,
        description: Some("A check".to_owned()),
        revision: 2,
    };
    let rule =
        GroundTimeRule { aircraft_type: "32N".parse().unwrap(), minimum_ground_time, revision: 3 };
    match event_type.name {
        "AirportRegistered" => Event::AirportRegistered { minimum_ground_time },
        "AirportMinimumGroundTimeChanged" => {
            Event::AirportMinimumGroundTimeChanged { minimum_ground_time }
        }
        "AirportTimeZoneChanged" => {
            Event::AirportTimeZoneChanged { time_zone: "America/New_York".parse().ok() }
        }
        "AirportRemoved" => Event::AirportRemoved,
        "AirplaneRegistered" => Event::AirplaneRegistered { aircraft_type, minimum_ground_time },
        "AirplaneChanged" => Event::AirplaneChanged { aircraft_type: None, minimum_ground_time },
        "AirplaneRemoved" => Event::AirplaneRemoved,
        "RotationAssigned" => Event::RotationAssigned { rotation, beside: true },
        "RotationUnassigned" => Event::RotationUnassigned { rotation },
        "RotationCreated" => Event::RotationCreated { name: Some("R \"101\"".to_owned()) },
        "RotationRenamed" => Event::RotationRenamed { name: None },
        "RotationRemoved" => Event::RotationRemoved,
        "LegAdded" => Event::LegAdded(Box::new(leg())),
        "LegRescheduled" => Event::LegRescheduled(Box::new(leg())),
        "LegRedesignated" => Event::LegRedesignated(Box::new(leg())),
        "OpenLegRedesignated" => Event::OpenLegRedesignated(Box::new(leg())),
        "KeyRecorded" => Event::KeyRecorded,
        "Revised" => Event::Revised { revision: -300 },
        "LegRemoved" => Event::LegRemoved { id: leg().id },
        "OpenLegScheduled" => Event::OpenLegScheduled(Box::new(leg())),
        "OpenLegRescheduled" => Event::OpenLegRescheduled(Box::new(leg())),
        "OpenLegRemoved" => Event::OpenLegRemoved { id: leg().id },
        "FlightFiled" => {
            let first = leg().designator.day_of_origin.0;
            let days = [0, 1, 7].map(|later| DayOfOrigin(first + later)).to_vec();
            Event::FlightFiled(Filing::of(&[FiledLegs {
                leg: leg(),
                attributes: [1, 0xff].into(),
                days,
            }]))
        }
        "MaintenancePeriodAdded" => Event::MaintenancePeriodAdded(Box::new(period)),
        "MaintenancePeriodChanged" => {
            let period = MaintenancePeriod { airport: None, description: None, ..period };
            Event::MaintenancePeriodChanged(Box::new(period))
        }
        "MaintenancePeriodRemoved" => Event::MaintenancePeriodRemoved { id: period.id },
        "GroundTimeRuleAdded" => Event::GroundTimeRuleAdded(Box::new(rule)),
        "GroundTimeRuleChanged" => Event::GroundTimeRuleChanged(Box::new(rule)),
        "GroundTimeRuleRemoved" => {
            Event::GroundTimeRuleRemoved { aircraft_type: rule.aircraft_type }
        }
        other => of_scenario(other, rotation, period.id),
    }
}

fn of_scenario(name: &str, rotation: RotationId, period: PeriodId) -> Event {
    match name {
        "ScenarioCreated" => Event::ScenarioCreated(Box::new(NewScenario {
            name: "one_less".to_owned(),
            comment: Some("Asia".to_owned()),
            created_by: "planner".to_owned(),
        })),
        "ScenarioEntryStored" => Event::ScenarioEntryStored(Box::new(ScenarioEntry {
            key: RowKey::Leg(leg().id),
            before: Some(RowState::Leg(None, Box::new(leg()))),
            after: Some(RowState::Leg(Some(rotation), Box::new(leg()))),
        })),
        "ScenarioEntryRemoved" => {
            Event::ScenarioEntryRemoved(RowKey::OnAirplane("D-AIZA".parse().unwrap(), Some(period)))
        }
        "ScenarioEntryBackdated" => Event::ScenarioEntryBackdated {
            id: leg().id,
            as_of: Timestamp(Timestamp::from_microseconds(leg().block.departure().0).0 + 1),
        },
        "ScenarioMerged" => Event::ScenarioMerged,
        "ScenarioDropped" => Event::ScenarioDropped,
        unknown => panic!("{unknown} has no golden event: add one"),
    }
}

/// Returns the id of the leg that an event concerns.
fn leg_of(event: &Event) -> Option<LegId> {
    match event {
        Event::LegAdded(leg)
        | Event::LegRescheduled(leg)
        | Event::OpenLegScheduled(leg)
        | Event::OpenLegRescheduled(leg)
        | Event::LegRedesignated(leg)
        | Event::OpenLegRedesignated(leg) => Some(leg.id),
        Event::LegRemoved { id } | Event::OpenLegRemoved { id } => Some(*id),
        _ => None,
    }
}

fn path(name: &str, version: u16) -> PathBuf {
    PathBuf::from(std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets this variable"))
        .join(format!("tests/golden/{name}.v{version}"))
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").unwrap();
        text
    })
}

fn from_hexadecimal(text: &str) -> Vec<u8> {
    (0..text.len())
        .step_by(2)
        .map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap())
        .collect()
}

#[test]
fn every_version_of_every_event_decodes() {
    for event_type in EVENT_TYPES.iter().filter(|it| !FLEET_NUMBERS.contains(&it.number)) {
        for version in 1..=event_type.schema_version {
            let path = path(event_type.name, version);
            let newest = newest(event_type);
            let mut payload = Vec::new();
            let written = Schedule::encode_event(&newest, &mut payload);
            assert_eq!(
                written,
                EventKind {
                    event_type: event_type.number,
                    schema_version: event_type.schema_version
                }
            );
            if !path.exists()
                && version == event_type.schema_version
                && std::env::var_os("UPDATE_GOLDENFILES").is_some()
            {
                let text = format!(
                    "{}\n{}\n{}\n",
                    event_type.number,
                    hexadecimal(&payload),
                    payload_json(&newest)
                );
                std::fs::write(&path, text).unwrap();
            }
            let golden = std::fs::read_to_string(&path)
                .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            let [number, stored, meaning]: [&str; 3] =
                golden.lines().collect::<Vec<_>>().try_into().unwrap();
            assert_eq!(
                number,
                event_type.number.to_string(),
                "the number of {} never changes",
                event_type.name
            );
            let kind = EventKind { event_type: event_type.number, schema_version: version };
            let read = Schedule::decode_event(kind, &from_hexadecimal(stored)).unwrap();
            assert_eq!(payload_json(&read), meaning, "{}", path.display());
            let about = leg_of_event(kind, &from_hexadecimal(stored));
            assert_eq!(about, leg_of(&read), "{}", path.display());
            if version == event_type.schema_version {
                assert_eq!(read, newest, "{}", path.display());
                assert_eq!(
                    hexadecimal(&payload),
                    stored,
                    "the newest shape of {} is frozen",
                    event_type.name
                );
            }
        }
    }
}

#[test]
fn entries_of_airplanes_assignments_and_periods_are_frozen() {
    let [one, other] = ["D-AIZA", "D-AIZB"].map(|it| it.parse().unwrap());
    let id = Uuid::from_u128(0xfedc_ba98_7654_3210_fedc_ba98_7654_3210);
    let airplane = |aircraft_type: &str, revision| RowState::Airplane {
        aircraft_type: aircraft_type.parse().ok(),
        minimum_ground_time: MinimumGroundTime::default(),
        revision,
    };
    let period = |revision, description: &str| MaintenancePeriod {
        id: PeriodId(id),
        airport: "FRA".parse().ok(),
        time: leg().block,
        description: Some(description.to_owned()),
        revision,
    };
    let rows = [
        (RowKey::Airplane(one), airplane("320", 1), airplane("321", 2)),
        (
            RowKey::Assignment(RotationId(id)),
            RowState::Assignment(vec![one]),
            RowState::Assignment(vec![one, other]),
        ),
        (
            RowKey::Period(PeriodId(id)),
            RowState::Period(vec![(one, period(1, "A"))]),
            RowState::Period(vec![(one, period(1, "A")), (other, period(2, "C"))]),
        ),
    ];

    let mut text = String::new();
    for (key, before, after) in rows {
        let entry = ScenarioEntry { key, before: Some(before), after: Some(after) };
        for event in [Event::ScenarioEntryStored(entry.into()), Event::ScenarioEntryRemoved(key)] {
            let mut payload = Vec::new();
            let kind = Schedule::encode_event(&event, &mut payload);
            let (stored, meaning) = (hexadecimal(&payload), payload_json(&event));
            writeln!(text, "{}\n{stored}\n{meaning}", kind.event_type).unwrap();
            assert_eq!(Schedule::decode_event(kind, &payload), Ok(event));
        }
    }

    let path = path("x", 1).with_file_name("../schedule/fleet_entries.golden");
    if !path.exists() && std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        std::fs::write(&path, &text).unwrap();
    }
    assert_eq!(text, std::fs::read_to_string(path).unwrap());
}

#[test]
fn every_golden_file_has_an_event_version() {
    for file in std::fs::read_dir(path("x", 1).parent().unwrap()).unwrap() {
        let name = file.unwrap().file_name().into_string().unwrap();
        let known = |it: &EventType| {
            (1..=it.schema_version).any(|version| name == format!("{}.v{version}", it.name))
        };
        assert!(EVENT_TYPES.iter().any(known), "{name} is read no more");
    }
}

#[test]
fn version_1_leg_is_upcast_with_defaults() {
    let golden = std::fs::read_to_string(path("LegAdded", 1)).unwrap();
    let stored = from_hexadecimal(golden.lines().nth(1).unwrap());
    let read =
        Schedule::decode_event(EventKind { event_type: 35, schema_version: 1 }, &stored).unwrap();
    assert_eq!(
        read,
        Event::LegAdded(Box::new(Leg {
            leg_sequence: 1,
            itinerary_variation: 1,
            operating_carrier: None,
            revision: 1,
            is_pinned: false,
            ..leg()
        }))
    );
}

#[test]
fn a_leg_is_written_in_the_oldest_version_that_can_hold_it() {
    let unpinned = Leg { is_pinned: false, ..leg() };
    let plain = Leg { operating_carrier: None, revision: 1, ..unpinned };
    for (version, leg) in [(2, plain), (4, unpinned)] {
        for (name, event) in [
            ("LegAdded", Event::LegAdded(Box::new(leg))),
            ("LegRescheduled", Event::LegRescheduled(Box::new(leg))),
            ("OpenLegScheduled", Event::OpenLegScheduled(Box::new(leg))),
            ("OpenLegRescheduled", Event::OpenLegRescheduled(Box::new(leg))),
        ] {
            let mut payload = Vec::new();
            let kind = Schedule::encode_event(&event, &mut payload);
            let golden = std::fs::read_to_string(path(name, version)).unwrap();
            assert_eq!(kind.schema_version, version, "{name}");
            assert_eq!(hexadecimal(&payload), golden.lines().nth(1).unwrap(), "{name}");
        }
    }
}
