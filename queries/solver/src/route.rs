//! Finds the cheapest route of one airplane, in one sweep over the departures and ready times of the flights.
//!
//! A wait at an airport misses the periods that are due elsewhere and start during it. That number is the difference of
//! two running counts, so a flight can carry its share: it adds the count at its departure, and subtracts the count at its
//! arrival. A route's cost is then the sum over its flights, plus a cost for the airport at which it ends.

use std::collections::BTreeMap;

use crate::problem::{Airplane, Airport, Flight, Problem, VIOLATION_COST, count};

/// The extra cost of opening a pinned flight: more than any other remedy, and less than a violation.
const PINNED_COST: i64 = VIOLATION_COST / 2;

/// Converts a cost for arithmetic with prices.
#[expect(clippy::as_conversions, clippy::cast_precision_loss, reason = "costs are far below 2^53")]
pub(crate) fn real(cost: i64) -> f64 {
    cost as f64
}

/// An airplane's periods, arranged for binary search.
struct Periods {
    /// The start of each period in ascending order, with the latest end up to it.
    blocked: Vec<(i64, i64)>,
    /// The sorted starts of the periods that are due at an airport: of all, and by airport.
    due: Vec<i64>,
    due_at: BTreeMap<Airport, Vec<i64>>,
}

impl Periods {
    fn of(airplane: &Airplane) -> Self {
        let mut sorted = airplane.periods.clone();
        sorted.sort_by_key(|period| period.starts);
        let mut all = Self { blocked: Vec::new(), due: Vec::new(), due_at: BTreeMap::new() };
        let mut latest = i64::MIN;
        for period in sorted {
            latest = latest.max(period.ends);
            all.blocked.push((period.starts, latest));
            if let Some(airport) = airplane.due_at(&period) {
                all.due.push(period.starts);
                all.due_at.entry(airport).or_default().push(period.starts);
            }
        }
        all
    }

    fn overlap(&self, departure: i64, arrival: i64) -> bool {
        let earlier = &self.blocked[..self.blocked.partition_point(|it| it.0 < arrival)];
        earlier.last().is_some_and(|(_, ends)| departure < *ends)
    }

    /// Returns the cost of the periods that start before `time` and are due at another airport.
    fn missed(&self, airport: Airport, time: i64) -> i64 {
        let before = |starts: &Vec<i64>| count(starts.partition_point(|it| *it < time));
        VIOLATION_COST * (before(&self.due) - self.due_at.get(&airport).map_or(0, before))
    }
}

/// A departure of a flight, or the time at which the airplane is ready after it.
#[derive(Clone, Copy)]
struct Step {
    flight: usize,
    airport: Airport,
    /// The cost of the flight for a departure, and `None` for a ready time.
    cost: Option<f64>,
}

/// The flights that one airplane can fly, and their costs.
pub(crate) struct Network {
    steps: Vec<Step>,
    /// The airport at which the airplane starts, or `None` for any.
    start: Option<Airport>,
    /// The cost of each flight. It is `None` if the flight would cause a violation other than a wrong location.
    costs: Vec<Option<i64>>,
    /// The cost of ending at each airport after a flight.
    ends: Vec<i64>,
    /// The cost of the route without flights.
    idle: i64,
}

/// The state of a sweep, which is kept to save allocations.
pub(crate) struct Sweep {
    /// The cheapest way to be ready at each airport, and to have flown each flight: its cost and the flight before.
    airports: Vec<(f64, Option<usize>)>,
    flights: Vec<(f64, Option<usize>)>,
    /// The number of steps of all sweeps so far.
    pub(crate) steps: usize,
}

impl Sweep {
    pub(crate) fn new(problem: &Problem) -> Self {
        let around = problem.airplanes.iter().flat_map(|it| it.before.iter().chain(&it.after));
        let legs = problem.flights.iter().flat_map(|flight| &flight.legs).chain(around);
        let airports = legs.map(|leg| usize::from(leg.from.max(leg.to)) + 1).max().unwrap_or(0);
        let flights = vec![(0.0, None); problem.flights.len()];
        Self { airports: vec![(0.0, None); airports], flights, steps: 0 }
    }
}

impl Network {
    pub(crate) fn new(problem: &Problem, index: usize, sweep: &Sweep) -> Self {
        let airplane = &problem.airplanes[index];
        let periods = Periods::of(airplane);
        let costs: Vec<Option<i64>> =
            problem.flights.iter().map(|it| flight_cost(it, (index, airplane), &periods)).collect();
        let mut steps = Vec::new();
        for (flight, (it, cost)) in problem.flights.iter().zip(&costs).enumerate() {
            let Some(cost) = cost else { continue };
            let (first, last, cost) = (it.first(), it.last(), Some(real(*cost)));
            steps.push((first.departure, Step { flight, airport: first.from, cost }));
            steps.push((airplane.ready(last), Step { flight, airport: last.to, cost: None }));
        }
        // An airplane that becomes ready at a departure time can take that flight.
        steps.sort_by_key(|(time, step)| (*time, step.cost.is_some()));
        let ends = (0..=Airport::MAX).take(sweep.airports.len()).map(|airport| {
            let is_broken = airplane.after.is_some_and(|leg| leg.from != airport);
            periods.missed(airport, i64::MAX) + VIOLATION_COST * i64::from(is_broken)
        });
        Self {
            steps: steps.into_iter().map(|(_, step)| step).collect(),
            start: airplane.before.map(|leg| leg.to),
            costs,
            ends: ends.collect(),
            idle: VIOLATION_COST * airplane.violations(&[]),
        }
    }

    /// Returns the cost of a flight on one of the airplane's routes.
    pub(crate) fn cost(&self, flight: usize) -> i64 {
        self.costs[flight].expect("a route has only flights that the airplane can fly")
    }

    /// Returns the cost of ending a route with this flight, or of the empty route.
    pub(crate) fn end_cost(&self, last: Option<&Flight>) -> i64 {
        last.map_or(self.idle, |flight| self.ends[usize::from(flight.last().to)])
    }

    /// Replaces `route` with the cheapest one, and returns its cost. Each flight costs its entry in `extra` more.
    pub(crate) fn cheapest(&self, extra: &[f64], sweep: &mut Sweep, route: &mut Vec<usize>) -> f64 {
        let Sweep { airports, flights, steps } = sweep;
        airports.fill((if self.start.is_some() { f64::INFINITY } else { 0.0 }, None));
        if let Some(start) = self.start {
            airports[usize::from(start)].0 = 0.0;
        }
        for Step { flight, airport, cost } in &self.steps {
            let here = &mut airports[usize::from(*airport)];
            match cost {
                Some(cost) => flights[*flight] = (here.0 + cost + extra[*flight], here.1),
                None if flights[*flight].0 < here.0 => *here = (flights[*flight].0, Some(*flight)),
                None => {}
            }
        }
        *steps += self.steps.len() + airports.len();
        let mut best = (real(self.idle), None);
        for ((cost, last), end) in airports.iter().zip(&self.ends) {
            if last.is_some() && cost + real(*end) < best.0 {
                best = (cost + real(*end), *last);
            }
        }
        route.clear();
        route.extend(std::iter::successors(best.1, |flight| flights[*flight].1));
        route.reverse();
        best.0
    }
}

fn flight_cost(
    flight: &Flight,
    (index, airplane): (usize, &Airplane),
    periods: &Periods,
) -> Option<i64> {
    let is_possible = (!flight.is_pinned || flight.owner == Some(index))
        && airplane.before.is_none_or(|leg| airplane.ready(&leg) <= flight.first().departure)
        && airplane.after.is_none_or(|leg| airplane.ready(flight.last()) <= leg.departure)
        && flight.legs.windows(2).all(|pair| airplane.ready(&pair[0]) <= pair[1].departure)
        && flight.legs.iter().all(|leg| !periods.overlap(leg.departure, leg.arrival));
    let shares = flight
        .legs
        .iter()
        .map(|leg| periods.missed(leg.from, leg.departure) - periods.missed(leg.to, leg.arrival));
    let pinned = PINNED_COST * i64::from(flight.is_pinned);
    is_possible.then(|| flight.cost(Some(index)) + shares.sum::<i64>() - pinned)
}
