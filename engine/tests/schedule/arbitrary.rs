//! Proptest strategies for the schedule's values, commands and events.

use proptest::option;
use proptest::prelude::*;
use rotabase_engine::schedule::{
    AggregateId, AircraftType, AirportCode, BlockTime, Carrier, ChildRow, Command, DayOfOrigin,
    Event, FiledLegs, Filing, FlightDesignator, FlightId, FlightNumber, GroundTimeRule, Leg, LegId,
    MaintenancePeriod, MinimumGroundTime, PeriodId, Registration, RotationId, RowKey, RowState,
    ScenarioEntry, ServiceType, Suffix, TimeZoneName, UtcTime,
};
use uuid::Uuid;

fn airport() -> impl Strategy<Value = AirportCode> {
    "[A-Z]{3}".prop_map(|text| text.parse().unwrap())
}

fn flight() -> impl Strategy<Value = FlightId> {
    ("[A-Z0-9]{2,3}", 1..10_000_i64, "[A-Z]?").prop_map(|(carrier, number, suffix)| FlightId {
        carrier: carrier.parse::<Carrier>().unwrap(),
        number: FlightNumber::new(number).unwrap(),
        suffix: suffix.parse::<Suffix>().unwrap(),
    })
}

fn aircraft_type() -> impl Strategy<Value = Option<AircraftType>> {
    option::of("[A-Z0-9]{1,4}").prop_map(|text| text.map(|text| text.parse().unwrap()))
}

fn uuid() -> impl Strategy<Value = Uuid> {
    any::<u128>().prop_map(Uuid::from_u128)
}

pub(crate) fn id() -> impl Strategy<Value = AggregateId> {
    prop_oneof![
        airport().prop_map(AggregateId::Airport),
        "[A-Z0-9-]{1,10}"
            .prop_map(|text| AggregateId::Airplane(text.parse::<Registration>().unwrap())),
        uuid().prop_map(|uuid| AggregateId::Rotation(RotationId(uuid))),
        flight().prop_map(AggregateId::Flight),
    ]
}

fn block() -> impl Strategy<Value = BlockTime> {
    let minutes = (-9_000_000..20_000_000_i64, 1..2000_i64).prop_map(|(start, length)| {
        (UtcTime(start * 60_000_000), UtcTime((start + length) * 60_000_000))
    });
    let any = (any::<i64>(), any::<i64>())
        .prop_map(|(one, other)| (UtcTime(one.min(other)), UtcTime(one.max(other))));
    let infinite = Just((UtcTime(i64::MIN), UtcTime(i64::MAX)));
    prop_oneof![4 => minutes, 2 => any, 1 => infinite]
        .prop_filter_map("a leg takes time", |(departure, arrival)| {
            BlockTime::new(departure, arrival)
        })
}

pub(crate) fn leg() -> impl Strategy<Value = Leg> {
    let designator = (flight(), airport(), prop_oneof![-9000..20_000_i32, any::<i32>()]).prop_map(
        |(flight, departure_airport, day)| FlightDesignator {
            flight,
            departure_airport,
            day_of_origin: DayOfOrigin(day),
        },
    );
    let revision = prop_oneof![Just(1), any::<i64>()];
    let numbers = (any::<i32>(), -720..840_i32, 1..20_i32, any::<i32>(), revision);
    let operating_carrier = option::of("[A-Z][A-Z0-9]");
    let types = ("[A-Z]", aircraft_type(), operating_carrier, any::<bool>());
    (uuid(), designator, airport(), block(), numbers, types).prop_map(
        |(
            id,
            designator,
            arrival_airport,
            block,
            (departure_offset, arrival_offset, sequence, variation, revision),
            (service, aircraft_type, operating_carrier, is_pinned),
        )| Leg {
            id: LegId(id),
            designator,
            arrival_airport,
            block,
            departure_utc_offset_minutes: departure_offset,
            arrival_utc_offset_minutes: arrival_offset,
            leg_sequence: sequence,
            itinerary_variation: variation,
            service_type: service.parse::<ServiceType>().unwrap(),
            aircraft_type,
            operating_carrier: operating_carrier.map(|it| it.parse().unwrap()),
            revision,
            is_pinned,
        },
    )
}

pub(crate) fn ground_time() -> impl Strategy<Value = MinimumGroundTime> {
    (0..30_i32, -3..3_i32, any::<i64>())
        .prop_filter_map("a ground time is not negative", |(months, days, microseconds)| {
            MinimumGroundTime::new(months, days, microseconds)
        })
}

fn time_zone() -> impl Strategy<Value = Option<TimeZoneName>> {
    option::of("UTC|Europe/Berlin").prop_map(|it| it.map(|it| it.parse().unwrap()))
}

pub(crate) fn event() -> impl Strategy<Value = Event> {
    let rotation = || uuid().prop_map(RotationId);
    let leg_id = || uuid().prop_map(LegId);
    let leg = || leg().prop_map(Box::new);
    let name = || option::of(".{0,20}");
    prop_oneof![
        ground_time()
            .prop_map(|minimum_ground_time| Event::AirportRegistered { minimum_ground_time }),
        ground_time().prop_map(|minimum_ground_time| Event::AirportMinimumGroundTimeChanged {
            minimum_ground_time
        }),
        time_zone().prop_map(|time_zone| Event::AirportTimeZoneChanged { time_zone }),
        Just(Event::AirportRemoved),
        (aircraft_type(), ground_time()).prop_map(|(aircraft_type, minimum_ground_time)| {
            Event::AirplaneRegistered { aircraft_type, minimum_ground_time }
        }),
        (aircraft_type(), ground_time()).prop_map(|(aircraft_type, minimum_ground_time)| {
            Event::AirplaneChanged { aircraft_type, minimum_ground_time }
        }),
        Just(Event::AirplaneRemoved),
        (rotation(), any::<bool>())
            .prop_map(|(rotation, beside)| Event::RotationAssigned { rotation, beside }),
        rotation().prop_map(|rotation| Event::RotationUnassigned { rotation }),
        name().prop_map(|name| Event::RotationCreated { name }),
        name().prop_map(|name| Event::RotationRenamed { name }),
        Just(Event::RotationRemoved),
        leg().prop_map(Event::LegAdded),
        leg().prop_map(Event::LegRescheduled),
        leg().prop_map(Event::LegRedesignated),
        leg().prop_map(Event::OpenLegRedesignated),
        any::<i64>().prop_map(|revision| Event::Revised { revision }),
        leg_id().prop_map(|id| Event::LegRemoved { id }),
        leg().prop_map(Event::OpenLegScheduled),
        leg().prop_map(Event::OpenLegRescheduled),
        leg_id().prop_map(|id| Event::OpenLegRemoved { id }),
        filing().prop_map(Event::FlightFiled),
        child().prop_map(ChildRow::added),
        uuid().prop_map(|id| Event::MaintenancePeriodRemoved { id: PeriodId(id) }),
        entry().prop_map(|it| Event::ScenarioEntryStored(Box::new(it))),
        entry().prop_map(|it| Event::ScenarioEntryRemoved(it.key)),
    ]
}

/// Generates an entry of a scenario, for a row of any table.
fn entry() -> impl Strategy<Value = ScenarioEntry> {
    let values =
        (leg(), ground_time(), time_zone(), option::of(".{0,9}"), child(), filing(), 0..10);
    let row =
        values.prop_map(|(leg, minimum_ground_time, time_zone, name, child, filing, table)| {
            let (code, tail, revision) =
                (leg.arrival_airport, "D-AIZA".parse().unwrap(), leg.revision);
            let (rotation, aircraft_type) = (RotationId(leg.id.0), leg.aircraft_type);
            match (table, &child) {
                (0, _) => (
                    RowKey::Airport(code),
                    RowState::Airport { minimum_ground_time, time_zone, revision },
                ),
                (1, _) => (
                    RowKey::OnAirplane(tail, None),
                    RowState::AirplaneWithRotations {
                        aircraft_type,
                        minimum_ground_time,
                        rotations: vec![rotation],
                        revision,
                    },
                ),
                (2, _) => (RowKey::Rotation(rotation), RowState::Rotation { name, revision }),
                (3, _) => (RowKey::Leg(leg.id), RowState::Leg(name.map(|_| rotation), leg.into())),
                (4, _) => (RowKey::Filing(leg.designator.flight), RowState::Filing(filing)),
                (5, _) => (
                    RowKey::Airplane(tail),
                    RowState::Airplane { aircraft_type, minimum_ground_time, revision },
                ),
                (6, _) => (RowKey::Assignment(rotation), RowState::Assignment(vec![tail])),
                (7, ChildRow::Period(it)) => {
                    (RowKey::OnAirplane(tail, Some(it.id)), RowState::Child(child))
                }
                (_, ChildRow::Period(it)) => {
                    (RowKey::Period(it.id), RowState::Period(vec![(tail, it.clone())]))
                }
                (_, ChildRow::Rule(it)) => {
                    (RowKey::Rule(code, it.aircraft_type), RowState::Child(child))
                }
            }
        });
    (row, any::<[bool; 2]>()).prop_map(|((key, row), exists)| {
        let [before, after] = exists.map(|exists| exists.then(|| row.clone()));
        ScenarioEntry { key, before, after }
    })
}

/// Generates a maintenance period or a ground time rule, with one of two keys each.
fn child() -> impl Strategy<Value = ChildRow> {
    let period = (0..2_u128, leg(), any::<bool>(), option::of(".{0,9}"), 0..3_i64);
    let period = period.prop_map(|(id, leg, has_airport, description, revision)| {
        let (id, airport) =
            (PeriodId(Uuid::from_u128(id)), has_airport.then_some(leg.arrival_airport));
        ChildRow::Period(MaintenancePeriod { id, airport, time: leg.block, description, revision })
    });
    let rule =
        ("320|77W", ground_time(), 0..3_i64).prop_map(|(code, minimum_ground_time, revision)| {
            GroundTimeRule { aircraft_type: code.parse().unwrap(), minimum_ground_time, revision }
        });
    prop_oneof![period, rule.prop_map(ChildRow::Rule)]
}

fn child_command() -> impl Strategy<Value = Command> {
    prop_oneof![
        3 => child().prop_map(|row| Command::AddChild(Box::new(row))),
        2 => child().prop_map(|row| Command::ChangeChild(Box::new(row))),
        1 => child().prop_map(|row| Command::RemoveChild(row.key())),
    ]
}

/// Generates a filing of up to three runs, each with its own days.
fn filing() -> impl Strategy<Value = Filing> {
    let days = prop::collection::btree_set(0..400_i32, 0..9);
    let attributes = prop::collection::vec(any::<u8>(), 0..5);
    let legs = (leg(), days, attributes).prop_map(|(leg, days, attributes)| {
        let first = leg.designator.day_of_origin.0;
        let days = days.into_iter().filter_map(|day| first.checked_add(day + 1));
        let days = std::iter::once(first).chain(days).map(DayOfOrigin).collect();
        FiledLegs { leg, attributes: attributes.into(), days }
    });
    prop::collection::vec(legs, 0..4).prop_map(|legs| Filing::of(&legs))
}

/// Generates legs from a small domain (eight ids, one day, three flights), so that they often collide.
pub(crate) fn small_leg() -> impl Strategy<Value = Leg> {
    (0..8_u128, 0..48_i64, 1..8_i64, 1..4_i64, any::<bool>()).prop_map(
        |(id, start, length, number, other)| {
            let day_of_origin = DayOfOrigin(9584);
            let time =
                |half_hours: i64| UtcTime::at_minute(day_of_origin, half_hours * 30).unwrap();
            let flight = FlightId {
                carrier: "LH".parse().unwrap(),
                number: FlightNumber::new(number).unwrap(),
                suffix: Suffix::NONE,
            };
            Leg {
                id: LegId(Uuid::from_u128(id)),
                designator: FlightDesignator {
                    flight,
                    departure_airport: "FRA".parse().unwrap(),
                    day_of_origin,
                },
                arrival_airport: if other { "MUC" } else { "JFK" }.parse().unwrap(),
                block: BlockTime::new(time(start), time(start + length)).unwrap(),
                departure_utc_offset_minutes: 60,
                arrival_utc_offset_minutes: 60,
                leg_sequence: 1,
                itinerary_variation: 1,
                service_type: "J".parse().unwrap(),
                aircraft_type: None,
                operating_carrier: None,
                revision: 1,
                is_pinned: false,
            }
        },
    )
}

/// Generates commands for one rotation, one airplane, one airport and a few flights. Many of them are refused.
pub(crate) fn command() -> impl Strategy<Value = (AggregateId, Command)> {
    let rotation = || (0..2_u128).prop_map(|it| RotationId(Uuid::from_u128(it)));
    let name = || option::of("[AB]");
    let ground = || {
        (0..3_i64).prop_map(|minutes| MinimumGroundTime::new(0, 0, minutes * 60_000_000).unwrap())
    };
    let aircraft = || option::of("320|77W").prop_map(|it| it.map(|it| it.parse().unwrap()));
    let leg = || small_leg().prop_map(Box::new);
    let of_rotation = prop_oneof![
        2 => name().prop_map(Command::CreateRotation),
        1 => name().prop_map(Command::RenameRotation),
        1 => Just(Command::RemoveRotation),
        1 => (0..3_i64).prop_map(Command::Revise),
        1 => Just(Command::RequireRotation),
        12 => leg().prop_map(Command::AddLeg),
        6 => leg().prop_map(|leg| Command::RescheduleLeg { leg, expected: None }),
        2 => (leg(), leg()).prop_map(|(leg, seen)| Command::RescheduleLeg { leg, expected: Some(seen) }),
        4 => (leg(), any::<bool>()).prop_map(|(it, seen)| Command::RemoveLeg { id: it.id, expected: seen.then_some(it) }),
    ];
    let of_airplane = prop_oneof![
        (aircraft(), ground()).prop_map(|(aircraft_type, minimum_ground_time)| {
            Command::RegisterAirplane { aircraft_type, minimum_ground_time }
        }),
        (option::of(aircraft()), option::of(ground()), option::of(option::of(rotation())))
            .prop_map(|(aircraft_type, minimum_ground_time, rotation)| {
                Command::ChangeAirplane { aircraft_type, minimum_ground_time, rotation }
            }),
        (0..3_i64).prop_map(Command::Revise),
        Just(Command::RemoveAirplane),
        child_command(),
        rotation().prop_map(Command::AssignRotation),
        rotation().prop_map(Command::AddRotation),
        option::of(rotation()).prop_map(Command::UnassignRotation),
    ];
    let of_airport = prop_oneof![
        ground().prop_map(Command::RegisterAirport),
        ground().prop_map(Command::ChangeAirportMinimumGroundTime),
        time_zone().prop_map(Command::SetAirportTimeZone),
        Just(Command::RemoveAirport),
        child_command(),
        (0..3_i64).prop_map(Command::Revise),
    ];
    let of_flight = prop_oneof![
        2 => leg().prop_map(|it| (it.flight(), Command::ScheduleOpenLeg(it))),
        2 => leg().prop_map(|it| (it.flight(), Command::RescheduleOpenLeg { leg: it, expected: None })),
        1 => leg().prop_map(|it| (it.flight(), Command::RemoveOpenLeg { id: it.id, expected: None })),
        1 => (leg(), filing()).prop_map(|(it, filing)| {
            (it.flight(), Command::FileFlight { filing, replaced: None })
        }),
    ];
    prop_oneof![
        6 => of_rotation.prop_map(|it| (AggregateId::Rotation(RotationId(Uuid::nil())), it)),
        2 => of_airplane.prop_map(|it| (AggregateId::Airplane("D-AIZA".parse().unwrap()), it)),
        1 => of_airport.prop_map(|it| (AggregateId::Airport("FRA".parse().unwrap()), it)),
        2 => of_flight,
    ]
}
