//! Estimates the duration of a ferry flight from the legs of the schedule.

use std::cmp::Reverse;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BinaryHeap};

use crate::problem::{Airport, Problem};

/// The known block times between airports, and the airports' minimum ground times.
#[derive(Clone, Debug, Default)]
pub struct FerryTimes {
    /// The shortest block time of each route. Both directions have the same one.
    routes: BTreeMap<(Airport, Airport), i64>,
    minimums: Vec<i64>,
}

impl FerryTimes {
    /// Starts with the routes of a problem. `minimums` has the minimum ground time after a ferry flight to each airport.
    /// Missing entries are zero.
    pub fn new(problem: &Problem, minimums: Vec<i64>) -> Self {
        let mut times = Self { routes: BTreeMap::new(), minimums };
        for leg in problem.all_legs() {
            times.add_route(leg.from, leg.to, leg.arrival.saturating_sub(leg.departure));
        }
        times
    }

    /// Adds the block time of another leg.
    pub fn add_route(&mut self, from: Airport, to: Airport, block_time: i64) {
        for route in [(from, to), (to, from)] {
            let shortest = self.routes.entry(route).or_insert(block_time);
            *shortest = block_time.min(*shortest);
        }
    }

    pub(crate) fn minimum(&self, airport: Airport) -> i64 {
        self.minimums.get(usize::from(airport)).copied().unwrap_or(0)
    }

    /// Returns the block time of a route. A nonstop flight on an unknown route takes at most as long as the legs of a
    /// connection. Without a connection, the estimate is the longest known route.
    pub(crate) fn block_time(&self, from: Airport, to: Airport) -> i64 {
        let known = self.routes.get(&(from, to)).copied();
        known.unwrap_or_else(|| self.block_times(from, &[to])[0])
    }

    /// Returns whether a leg connects two airports, in either direction.
    pub fn has_route(&self, from: Airport, to: Airport) -> bool {
        self.routes.contains_key(&(from, to))
    }

    /// Returns the block times from one airport to several others.
    pub fn block_times(&self, from: Airport, destinations: &[Airport]) -> Vec<i64> {
        let connections = self.connections(from);
        let longest = self.routes.values().copied().max().unwrap_or(0);
        let known = |to: &Airport| self.routes.get(&(from, *to)).or(connections.get(to)).copied();
        destinations.iter().map(|to| known(to).unwrap_or(longest)).collect()
    }

    /// Returns the lowest total block time of routes that lead from an airport to each other one.
    fn connections(&self, from: Airport) -> BTreeMap<Airport, i64> {
        let mut waiting = BinaryHeap::from([Reverse((0_i64, from))]);
        let mut times = BTreeMap::new();
        while let Some(Reverse((time, airport))) = waiting.pop() {
            if let Entry::Vacant(entry) = times.entry(airport) {
                entry.insert(time);
                for ((_, next), more) in self.routes.range((airport, 0)..=(airport, Airport::MAX)) {
                    waiting.push(Reverse((time.saturating_add(*more), *next)));
                }
            }
        }
        times
    }
}
