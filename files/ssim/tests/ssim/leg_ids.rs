//! Tests of the ids of imported legs.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{DayOfOrigin, FlightDesignator, FlightId, FlightNumber, LegId};
use rotabase_ssim::{flight_of_leg_id, leg_id, leg_id_bounds, named_leg_id};

fn designator(text: &str) -> FlightDesignator {
    let (flight, airport) = text.split_once(' ').unwrap();
    let (carrier, rest) = flight.split_at(2);
    let digits = rest.trim_end_matches(|it: char| it.is_ascii_uppercase());
    let number = FlightNumber::new(digits.parse().unwrap());
    let suffix = rest[digits.len()..].parse().unwrap();
    let flight = FlightId { carrier: carrier.parse().unwrap(), number: number.unwrap(), suffix };
    let departure_airport = airport.parse().unwrap();
    FlightDesignator { flight, departure_airport, day_of_origin: DayOfOrigin(0) }
}

/// Returns the id of a flight's leg with this sequence number and itinerary variation on a day.
fn id_on(day: i32, text: &str, sequence: i32, variation: i32) -> LegId {
    let designator = FlightDesignator { day_of_origin: DayOfOrigin(day), ..designator(text) };
    leg_id(&designator, sequence, variation)
}

#[test]
fn different_legs_get_different_ids() {
    let mut ids = BTreeSet::new();
    let mut count = 0;
    for text in ["LH1 FRA", "LH1A FRA", "LH9999Z FRA", "LH1 MUC", "0B1 FRA", "ZZ32 ZZZ"] {
        for (sequence, variation) in [(1, 1), (1, 2), (2, 1), (99, 999), (200, 1), (1, 5000)] {
            for day in [0, 1, 255, 256, 9584, -1, 1 << 19, i32::MIN, i32::MAX] {
                ids.insert(id_on(day, text, sequence, variation));
                count += 1;
            }
        }
    }
    assert_eq!(ids.len(), count);
}

#[test]
fn ids_of_a_flight_sort_by_day_of_origin() {
    let ids: Vec<LegId> = (9000..10_000).map(|day| id_on(day, "LH400 FRA", 1, 1)).collect();
    assert!(ids.is_sorted());
    let flight = |id: &LegId| id.0.as_u128() >> 80;
    assert!(ids.iter().all(|id| flight(id) == flight(&ids[0])));
    assert_eq!(ids[0].0.get_version_num(), 8);
}

#[test]
fn an_id_can_be_shifted_to_another_day() {
    let on = |day| id_on(day, "LH400D FRA", 2, 77);
    for day in [0, 255, 256, 9584, -40_000] {
        assert_eq!(on(9000).days_later(day - 9000), Some(on(day)));
        let (first, last) = leg_id_bounds(&designator("LH400D FRA").flight);
        assert_eq!(flight_of_leg_id(on(day)), Some(designator("LH400D FRA").flight));
        assert!((first..=last).contains(&on(day)));
        let (first, last) = leg_id_bounds(&designator("LH400 FRA").flight);
        assert!(!(first..=last).contains(&on(day)));
    }
    assert_eq!(on(0).days_later(1 << 20), None);
    assert_eq!(named_leg_id(&designator("LH400D FRA"), 2, 77).days_later(1), None);
}

#[test]
fn flights_are_spread_evenly() {
    let mut parts = [0; 16];
    for number in 1..=9999 {
        let [first, ..] = id_on(9584, &format!("LH{number} FRA"), 1, 1).0.into_bytes();
        parts[usize::from(first >> 4)] += 1;
    }
    assert!(parts.iter().all(|flights| (500..750).contains(flights)), "{parts:?}");
}
