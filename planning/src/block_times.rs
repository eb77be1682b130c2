//! Derives the block times of ferry flights from the legs of the schedule. Times are in microseconds.

use std::cmp::Reverse;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BinaryHeap};

use rotabase_airports::distance;
use rotabase_engine::schedule::{
    AircraftType, AirportCode, Leg, POSITIONING, RotationId, is_automatic,
};
use rotabase_projection::LegRow;
use rotabase_projection::memory::Reservation;
use rotabase_values::datetime::{HOUR, MINUTE};
use rotabase_values::error::Result;
use rustc_hash::FxHashSet;

use crate::open_legs::is_flown;

/// The part of a block time that does not grow with the distance: taxiing, the climb and the approach.
const FIXED_TIME: i64 = 30 * MINUTE;

/// The duration of which an estimate is a multiple.
const ESTIMATE_UNIT: i64 = 5 * MINUTE;

/// The fastest pace of an estimate, which is about the cruise speed of a jet. Very short routes suggest any pace.
const FASTEST: Pace = Pace { time: HOUR, kilometres: 950 };

/// An aircraft type, a departure airport and an arrival airport.
type Route = (Option<AircraftType>, AirportCode, AirportCode);

pub(crate) fn route_of(leg: &Leg) -> Route {
    (leg.aircraft_type, leg.designator.departure_airport, leg.arrival_airport)
}

/// Collects the block times of legs.
#[derive(Debug, Default)]
pub(crate) struct Samples {
    all: BTreeMap<Route, Vec<i64>>,
    positioning: BTreeMap<Route, Vec<i64>>,
}

impl Samples {
    /// The memory for one leg, with the spare capacity of its lists.
    const LEG_BYTES: usize = 4 * size_of::<i64>();

    /// Adds a stored leg, unless it is a code share outside the `flown` rotations, which are those with an airplane.
    pub(crate) fn add_row(
        &mut self,
        row: &LegRow,
        flown: &FxHashSet<RotationId>,
        memory: &mut Reservation,
    ) -> Result<()> {
        let has_airplane = || row.rotation().is_some_and(|it| flown.contains(&it));
        if row.leg.operating_carrier.is_none() || has_airplane() {
            memory.grow(Self::LEG_BYTES)?;
            self.add(&row.leg);
        }
        Ok(())
    }

    /// Adds a leg, unless it is surface transport or an automatic flight. The caller omits code shares without an airplane.
    pub(crate) fn add(&mut self, leg: &Leg) {
        if !is_flown(leg) || is_automatic(leg) {
            return;
        }

        let route = route_of(leg);
        let time = leg.block.arrival().0.saturating_sub(leg.block.departure().0);
        self.all.entry(route).or_default().push(time);
        if leg.service_type.as_str() == POSITIONING {
            self.positioning.entry(route).or_default().push(time);
        }
    }
}

/// The block times and the number of legs of each route and aircraft type.
#[derive(Debug, Default)]
pub(crate) struct BlockTimes {
    /// The median of each route, and that of its positioning legs.
    medians: BTreeMap<Route, i64>,
    positioning: BTreeMap<Route, i64>,
    paces: BTreeMap<Option<AircraftType>, Pace>,
    overall_pace: Pace,
    /// The shortest time of any type from each airport to its neighbours. Both directions have the same one.
    shortest: BTreeMap<AirportCode, BTreeMap<AirportCode, i64>>,
    departures: BTreeMap<(Option<AircraftType>, AirportCode), usize>,
}

impl BlockTimes {
    pub(crate) fn of(mut samples: Samples) -> Self {
        let mut times = Self::default();
        for (route, all) in &mut samples.positioning {
            times.positioning.insert(*route, median(all));
        }

        for (route @ (aircraft_type, from, to), mut all) in samples.all {
            let Some(least) = all.iter().copied().min() else { continue };
            let median = median(&mut all);
            times.medians.insert(route, median);
            let positioning = samples.positioning.get(&route).map_or(0, Vec::len);
            *times.departures.entry((aircraft_type, from)).or_default() += all.len() - positioning;
            if let Some(kilometres) = distance(from, to) {
                times.paces.entry(aircraft_type).or_default().add(median, kilometres);
                times.overall_pace.add(median, kilometres);
            }
            for (one, other) in [(from, to), (to, from)] {
                let shortest = times.shortest.entry(one).or_default().entry(other).or_insert(least);
                *shortest = least.min(*shortest);
            }
        }
        times
    }

    /// Returns the number of a type's legs from an airport, without its positioning legs.
    pub(crate) fn departures(
        &self,
        aircraft_type: Option<AircraftType>,
        from: AirportCode,
    ) -> usize {
        self.departures.get(&(aircraft_type, from)).copied().unwrap_or(0)
    }

    /// Returns the block time of a route that the type flies, in either direction. A planner's own positioning legs
    /// come first, so that a corrected ferry flight sets the time of the next one.
    pub(crate) fn scheduled(&self, route @ (aircraft_type, from, to): Route) -> Option<i64> {
        let direct = self.positioning.get(&route).or(self.medians.get(&route));
        direct.or(self.medians.get(&(aircraft_type, to, from))).copied()
    }

    /// Returns the block times of a type's ferry flights from one airport to several others.
    pub(crate) fn ferry_times(
        &self,
        aircraft_type: Option<AircraftType>,
        from: AirportCode,
        destinations: &[AirportCode],
    ) -> Vec<i64> {
        let pace = self.paces.get(&aircraft_type).filter(|it| it.kilometres > 0);
        let pace = pace.unwrap_or(&self.overall_pace);

        let mut without_distance = None;
        let time = |to: &AirportCode| {
            if let Some(known) = self.scheduled((aircraft_type, from, *to)) {
                return known;
            }

            let at_pace = |pace: &Pace| pace.block_time(distance(from, *to)?);
            let estimate = at_pace(pace).unwrap_or_else(|| {
                let (connections, longest) = without_distance
                    .get_or_insert_with(|| (self.connections(from), self.longest()));
                connections.get(to).copied().unwrap_or(*longest)
            });
            estimate.max(at_pace(&FASTEST).unwrap_or(0))
        };
        destinations.iter().map(time).collect()
    }

    /// Returns the shortest time from an airport to each one that legs lead to: nonstop, or else with connections.
    fn connections(&self, from: AirportCode) -> BTreeMap<AirportCode, i64> {
        let neighbours = |airport| self.shortest.get(&airport).into_iter().flatten();
        let mut waiting = BinaryHeap::from([Reverse((0_i64, from))]);
        let mut times = BTreeMap::new();
        while let Some(Reverse((time, airport))) = waiting.pop() {
            if let Entry::Vacant(entry) = times.entry(airport) {
                entry.insert(time);
                for (next, more) in neighbours(airport) {
                    waiting.push(Reverse((time.saturating_add(*more), *next)));
                }
            }
        }

        times.extend(neighbours(from));
        times
    }

    fn longest(&self) -> i64 {
        self.shortest.values().flat_map(BTreeMap::values).copied().max().unwrap_or(0)
    }
}

/// The total distance of some routes, and their total block time without [`FIXED_TIME`].
#[derive(Debug, Default)]
struct Pace {
    time: i64,
    kilometres: i64,
}

impl Pace {
    fn add(&mut self, block_time: i64, kilometres: i32) {
        self.time = self.time.saturating_add((block_time - FIXED_TIME).max(0));
        self.kilometres += i64::from(kilometres);
    }

    fn block_time(&self, kilometres: i32) -> Option<i64> {
        let divisor = i128::from(self.kilometres) * i128::from(ESTIMATE_UNIT);
        let product = i128::from(self.time) * i128::from(kilometres);
        let units = (product + divisor - 1).checked_div(divisor)?;
        i64::try_from(i128::from(FIXED_TIME) + units * i128::from(ESTIMATE_UNIT)).ok()
    }
}

/// Sorts some times, and returns their median.
fn median(times: &mut [i64]) -> i64 {
    times.sort_unstable();
    i64::midpoint(times[(times.len() - 1) / 2], times[times.len() / 2])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Approximate block times in minutes, of a short-haul and a long-haul type.
    const NETWORK: &str = "320 FRA MUC 55, 320 FRA HAM 65, 320 FRA VIE 85, 320 FRA LHR 100, 320 FRA FCO 110, \
        320 FRA ARN 130, 320 FRA MAD 160, 320 FRA LIS 190, 320 FRA ATH 170, 320 FRA CAI 250, 320 MUC CDG 100, \
        359 FRA JFK 520, 359 FRA SIN 740, 359 FRA DEL 470, 359 FRA GRU 720, 359 FRA DXB 385";

    fn code(text: &str) -> AirportCode {
        text.parse().unwrap()
    }

    fn network() -> BTreeMap<Route, Vec<i64>> {
        let route = |text: &str| {
            let words: Vec<&str> = text.split(' ').collect();
            let minutes: i64 = words[3].parse().unwrap();
            ((words[0].parse().ok(), code(words[1]), code(words[2])), vec![minutes * MINUTE])
        };
        NETWORK.split(", ").map(route).collect()
    }

    /// Returns the median error in percent, when each route in turn is hidden in both directions.
    fn hidden_route_error(routes: &BTreeMap<Route, Vec<i64>>) -> i64 {
        let mut errors = Vec::new();
        for (&(aircraft_type, from, to), times) in routes {
            let mut all = routes.clone();
            all.retain(|it, _| ![(from, to), (to, from)].contains(&(it.1, it.2)));
            let others = BlockTimes::of(Samples { all, ..Samples::default() });

            let actual = median(&mut times.clone());
            errors.push(
                100 * (others.ferry_times(aircraft_type, from, &[to])[0] - actual).abs() / actual,
            );
        }
        median(&mut errors)
    }

    #[test]
    fn hidden_routes_are_estimated_within_15_percent() {
        let error = hidden_route_error(&network());
        assert!(error < 15, "{error}%");
    }

    #[test]
    #[ignore = "needs $SAMPLE_FILES/data/seasons"]
    fn hidden_routes_of_real_seasons_are_estimated_within_15_percent() {
        let samples = std::env::var("SAMPLE_FILES").expect("SAMPLE_FILES must name a directory");
        let manifest = std::env::var("CARGO_MANIFEST_DIR").unwrap();
        let root = std::path::Path::new(&manifest).join("..");
        for name in ["bq_2026_regional.ssim", "gna_2005_season_utc.ssim"] {
            let file = std::fs::read_to_string(root.join(&samples).join("data/seasons").join(name));
            let (mut routes, mut is_local) = (BTreeMap::<Route, Vec<i64>>::new(), false);
            for record in file.unwrap().lines() {
                is_local |= record.starts_with("2L");
                if !record.starts_with('3') {
                    continue;
                }

                let number = |at: usize| record[at..at + 2].parse::<i64>().unwrap();
                let minutes = |at: usize| 60 * number(at) + number(at + 2);
                let offset = |at: usize| {
                    if &record[at..=at] == "-" { -minutes(at + 1) } else { minutes(at + 1) }
                };
                let shift = if is_local { offset(65) - offset(47) } else { 0 };
                let time = (minutes(57) - minutes(43) - shift).rem_euclid(24 * 60) * MINUTE;
                let route =
                    (record[72..75].parse().ok(), code(&record[36..39]), code(&record[54..57]));
                routes.entry(route).or_default().push(time);
            }

            let error = hidden_route_error(&routes);
            println!("{name}: {error}%");
            assert!(error < 15, "{name}: {error}%");
        }
    }

    #[test]
    fn estimate_falls_back_to_all_types_and_then_to_connections() {
        let mut all = network();
        all.insert(("320".parse().ok(), code("MUC"), code("XXA")), vec![70 * MINUTE]);
        let times = BlockTimes::of(Samples { all, ..Samples::default() });
        let minutes = |aircraft_type: &str, to| {
            times.ferry_times(aircraft_type.parse().ok(), code("FRA"), &[code(to)])[0] / MINUTE
        };

        assert_eq!(minutes("320", "CGN"), 45);
        assert_eq!([minutes("320", "TLV"), minutes("E90", "TLV")], [280, 255]);
        assert_eq!(minutes("320", "XXA"), 55 + 70);
        assert_eq!(minutes("320", "XXB"), 740);
    }
}
