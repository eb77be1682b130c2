//! Derives the block times of ferry flights from the legs of the schedule. Times are in microseconds.

use std::cmp::Reverse;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BinaryHeap};

use rotabase_airports::distance;
use rotabase_engine::schedule::{AircraftType, AirportCode, Leg};
use rotabase_values::datetime::MINUTE;

use crate::open_legs::is_flown;
use crate::season::{POSITIONING, is_automatic};

/// The part of a block time that does not grow with the distance: taxiing, the climb and the approach.
const FIXED_TIME: i64 = 30 * MINUTE;

/// The duration of which an estimate is a multiple.
const ESTIMATE_UNIT: i64 = 5 * MINUTE;

/// An aircraft type, a departure airport and an arrival airport.
type Route = (Option<AircraftType>, AirportCode, AirportCode);

/// Collects the block times of legs.
#[derive(Debug, Default)]
pub(crate) struct Samples {
    all: BTreeMap<Route, Vec<i64>>,
    positioning: BTreeMap<Route, Vec<i64>>,
}

impl Samples {
    /// The memory for one leg, with the spare capacity of its lists.
    pub(crate) const LEG_BYTES: usize = 4 * size_of::<i64>();

    /// Adds a leg, unless it is surface transport or an automatic flight. The caller omits code shares without an airplane.
    pub(crate) fn add(&mut self, leg: &Leg) {
        if !is_flown(leg) || is_automatic(leg) {
            return;
        }

        let route = (leg.aircraft_type, leg.designator.departure_airport, leg.arrival_airport);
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
    pub(crate) fn of(samples: Samples) -> Self {
        let mut times = Self::default();
        for (route, mut all) in samples.positioning {
            times.positioning.insert(route, median(&mut all));
        }

        for (route @ (aircraft_type, from, to), mut all) in samples.all {
            let median = median(&mut all);
            times.medians.insert(route, median);
            *times.departures.entry((aircraft_type, from)).or_default() += all.len();
            if let Some(kilometres) = distance(from, to) {
                times.paces.entry(aircraft_type).or_default().add(median, kilometres);
                times.overall_pace.add(median, kilometres);
            }
            for (one, other) in [(from, to), (to, from)] {
                let shortest =
                    times.shortest.entry(one).or_default().entry(other).or_insert(all[0]);
                *shortest = all[0].min(*shortest);
            }
        }
        times
    }

    /// Returns the number of a type's legs from an airport.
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
            let known = self.scheduled((aircraft_type, from, *to));
            known.or_else(|| pace.block_time(distance(from, *to)?)).unwrap_or_else(|| {
                let (connections, longest) = without_distance
                    .get_or_insert_with(|| (self.connections(from), self.longest()));
                connections.get(to).copied().unwrap_or(*longest)
            })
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
    time: i128,
    kilometres: i128,
}

impl Pace {
    fn add(&mut self, block_time: i64, kilometres: i32) {
        self.time += i128::from((block_time - FIXED_TIME).max(0));
        self.kilometres += i128::from(kilometres);
    }

    fn block_time(&self, kilometres: i32) -> Option<i64> {
        let divisor = self.kilometres * i128::from(ESTIMATE_UNIT);
        let units = (self.time * i128::from(kilometres) + divisor - 1).checked_div(divisor)?;
        i64::try_from(i128::from(FIXED_TIME) + units * i128::from(ESTIMATE_UNIT)).ok()
    }
}

/// Sorts some times, and returns their median.
fn median(times: &mut [i64]) -> i64 {
    times.sort_unstable();
    i64::midpoint(times[(times.len() - 1) / 2], times[times.len() / 2])
}
