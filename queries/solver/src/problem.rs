//! The input of the solver, and the exact cost of a plan. Times and durations have any one unit.

/// The cost of a violation. A leg that changes airplanes costs 1.
pub const VIOLATION_COST: i64 = 10_000;

/// The cost of a leg without an airplane.
pub const OPEN_LEG_COST: i64 = 100;

/// The number of an airport. The numbers of a problem should be dense.
pub type Airport = u16;

/// For each flight, the index of its airplane, or `None` if it is open.
pub type Plan = Vec<Option<usize>>;

/// A nonstop leg.
#[derive(Clone, Copy, Debug)]
pub struct Leg {
    /// The departure time.
    pub departure: i64,
    /// The arrival time, which is later.
    pub arrival: i64,
    /// The departure airport.
    pub from: Airport,
    /// The arrival airport.
    pub to: Airport,
    /// The minimum ground time that the arrival airport requires after this leg.
    pub minimum: i64,
}

/// Connected legs that move together.
#[derive(Clone, Debug)]
pub struct Flight {
    /// At least one leg, in departure order.
    pub legs: Vec<Leg>,
    /// The index of the airplane that has the flight now, if any.
    pub owner: Option<usize>,
    /// Whether the flight continues outside the window. It then stays with its owner, unless that causes a violation.
    pub is_pinned: bool,
}

/// A time in which an airplane cannot fly.
#[derive(Clone, Copy, Debug)]
pub struct Period {
    /// The start.
    pub starts: i64,
    /// The end.
    pub ends: i64,
    /// The airport at which the airplane must be, if any.
    pub airport: Option<Airport>,
}

/// An airplane with the legs around the window, which cannot change.
#[derive(Clone, Debug, Default)]
pub struct Airplane {
    /// Its minimum ground time.
    pub minimum: i64,
    /// Its last leg before the window.
    pub before: Option<Leg>,
    /// Its first leg after the window.
    pub after: Option<Leg>,
    /// Its maintenance periods. Those outside the time from `before` to `after` are ignored.
    pub periods: Vec<Period>,
}

/// The airplanes of a fleet, and its flights in a window of time.
#[derive(Clone, Debug, Default)]
pub struct Problem {
    /// The airplanes.
    pub airplanes: Vec<Airplane>,
    /// The flights, ordered by first departure.
    pub flights: Vec<Flight>,
}

impl Flight {
    pub(crate) fn first(&self) -> &Leg {
        &self.legs[0]
    }

    pub(crate) fn last(&self) -> &Leg {
        &self.legs[self.legs.len() - 1]
    }

    /// Returns the cost of giving the flight to an airplane or leaving it open, without that of violations.
    pub(crate) fn cost(&self, airplane: Option<usize>) -> i64 {
        let per_leg = match airplane {
            None => OPEN_LEG_COST,
            Some(_) => i64::from(self.owner.is_some() && self.owner != airplane),
        };
        per_leg * count(self.legs.len())
    }
}

pub(crate) fn count(length: usize) -> i64 {
    i64::try_from(length).expect("a length fits in i64")
}

impl Period {
    pub(crate) fn overlaps(&self, leg: &Leg) -> bool {
        leg.departure < self.ends && self.starts < leg.arrival
    }
}

impl Airplane {
    /// Returns the earliest departure after a leg.
    pub(crate) fn ready(&self, leg: &Leg) -> i64 {
        leg.arrival.saturating_add(leg.minimum.max(self.minimum))
    }

    /// Returns the airport at which the airplane must be during a period, if the route in the window decides that.
    pub(crate) fn due_at(&self, period: &Period) -> Option<Airport> {
        period.airport.filter(|_| {
            self.before.is_none_or(|leg| leg.arrival <= period.starts)
                && self.after.is_none_or(|leg| period.ends <= leg.departure)
        })
    }

    /// Counts the violations that depend on the airplane's legs in the window, which must be in departure order.
    pub fn violations(&self, legs: &[Leg]) -> i64 {
        let all: Vec<&Leg> = self.before.iter().chain(legs).chain(&self.after).collect();
        let turns = all.windows(2).map(|pair| {
            i64::from(pair[0].to != pair[1].from)
                + i64::from(pair[1].departure < self.ready(pair[0]))
        });
        let periods = self.periods.iter().map(|period| {
            let earlier = &legs[..legs.partition_point(|leg| leg.departure < period.ends)];
            let overlaps = earlier.iter().rev().take_while(|leg| period.overlaps(leg)).count();
            let last = earlier.last().or(self.before.as_ref());
            let position = last.map(|leg| leg.to).or(all.first().map(|leg| leg.from));
            let is_elsewhere = self.due_at(period).zip(position).is_some_and(|(due, at)| due != at);
            count(overlaps).max(i64::from(is_elsewhere))
        });
        turns.chain(periods).sum()
    }
}

impl Problem {
    /// Returns the plan in which every flight stays where it is.
    pub fn current(&self) -> Plan {
        self.flights.iter().map(|flight| flight.owner).collect()
    }

    /// Returns each airplane's legs in a plan.
    pub fn legs(&self, plan: &[Option<usize>]) -> Vec<Vec<Leg>> {
        let mut legs = vec![Vec::new(); self.airplanes.len()];
        for (flight, airplane) in self.flights.iter().zip(plan) {
            if let Some(airplane) = airplane {
                legs[*airplane].extend(&flight.legs);
            }
        }
        legs
    }

    /// Returns the cost of a plan in which no airplane's legs overlap.
    pub fn cost(&self, plan: &[Option<usize>]) -> i64 {
        let routes = self.airplanes.iter().zip(self.legs(plan));
        let violations: i64 = routes.map(|(airplane, legs)| airplane.violations(&legs)).sum();
        let flights =
            self.flights.iter().zip(plan).map(|(flight, airplane)| flight.cost(*airplane));
        VIOLATION_COST * violations + flights.sum::<i64>()
    }
}
