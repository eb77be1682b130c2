//! Lists the ferry flights that would end the breaks and the missed checks of a route, and the checks and legs that no
//! ferry flight reaches in time. Also finds the ferry flight that would bring an idle airplane to a lost flight.

use crate::problem::{Airport, Leg, Plan};
use crate::rules::{Departure, Flown, Rules};

/// The durations that decide whether a ferry flight fits.
pub struct FerryTimes<'t> {
    /// Returns the block time of the airplane with an index from one airport to another.
    pub block_time: &'t dyn Fn(usize, Airport, Airport) -> i64,
    /// The minimum ground time after a ferry flight to each airport. Missing entries are zero.
    pub minimums: Vec<i64>,
}

/// A flight that an airplane needs and has the time for, and that is not in the schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ferry {
    /// The index of the airplane.
    pub airplane: usize,
    /// The departure airport.
    pub from: Airport,
    /// The arrival airport.
    pub to: Airport,
    /// The start and the end of the longest time in which the airplane is free for it.
    pub free: (i64, i64),
    /// Its earliest departure in that time.
    pub departure: i64,
    /// The arrival after that departure.
    pub arrival: i64,
}

/// A check or a leg that an airplane misses even with ferry flights.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unreachable {
    /// The index of the airplane.
    pub airplane: usize,
    /// The airport at which the airplane is.
    pub from: Airport,
    /// The airport of the check, or the departure airport of the leg.
    pub to: Airport,
    /// The start of the check, or the departure of the leg.
    pub due: i64,
    /// Whether it is a check.
    pub is_check: bool,
}

/// The remedies for the breaks and the missed checks of a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ferries {
    /// The ferry flights. An airplane can fly all of its own.
    pub flights: Vec<Ferry>,
    /// The checks and legs that these flights leave out.
    pub unreachable: Vec<Unreachable>,
    /// The further ferry flights that would each bring an idle airplane to a lost flight, with the index of that flight.
    pub of_idle_airplanes: Vec<(Ferry, usize)>,
    /// Whether an airplane would rejoin more of its flights if ferry flights were cheap.
    pub lower_cost_keeps_legs: bool,
}

/// An airplane on the ground.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    pub(crate) airport: Airport,
    /// The end of its last leg or check.
    since: i64,
    /// Its earliest departure.
    ready: i64,
}

impl Position {
    /// Returns the position after a leg, or before the first one. An airplane that can start anywhere has none.
    pub(crate) fn after(rules: &Rules<'_>, leg: Option<&Leg>) -> Option<Self> {
        let start = rules.problem.start;
        let Some(leg) = leg else {
            return rules.origins().next().map(|airport| Self::at(airport, start));
        };
        let (since, ready) = (leg.arrival.max(start), rules.airplane.ready(leg).max(start));
        Some(Self { airport: leg.to, since, ready })
    }

    pub(crate) fn at(airport: Airport, time: i64) -> Self {
        Self { airport, since: time, ready: time }
    }
}

/// Plans the ferry flights of one airplane.
pub(crate) struct FerryPlanner<'p> {
    pub(crate) rules: &'p Rules<'p>,
    pub(crate) times: &'p FerryTimes<'p>,
}

impl FerryPlanner<'_> {
    /// Adds the remedies for the airplane's legs, without those for tolerated violations.
    pub(crate) fn add_route(&self, legs: &[Leg], all: &mut Ferries) {
        for (leg, next) in costly_stays(self.rules, legs) {
            self.add_stay(leg, next, all);
        }
    }

    /// Adds the remedies for the time between two legs. A missed check needs one flight to its airport, and another to
    /// the next leg. It is left out if the airplane has no time for either.
    pub(crate) fn add_stay(&self, leg: Option<&Leg>, next: Option<&Leg>, all: &mut Ferries) {
        let (rules, airplane) = (self.rules, self.rules.index);
        // No flight can reach a check that has ended before the window.
        let checks = rules.checks_between(leg, next).filter(|it| rules.problem.start < it.ends);
        let checks: Vec<_> = checks.collect();
        let first_check = checks.first().map(|it| Position::at(it.airport, it.ends));
        let Some(origin) = Position::after(rules, leg).or(first_check) else { return };
        let (mut here, departure) = (origin, next.map(|it| (it.from, it.departure)));
        for (at, check) in checks.iter().enumerate() {
            let (from, to, due) = (here.airport, check.airport, check.starts);
            let there = Position::at(to, check.ends.max(here.since));
            let there = Position { ready: there.ready.max(here.ready), ..there };
            // The detour must lose neither the next leg nor a check that the airplane meets by staying.
            let met = checks[at + 1..].iter().find(|it| it.airport == origin.airport);
            let mut later = met.map(|it| (it.airport, it.starts)).into_iter().chain(departure);
            let loses = later.any(|stop| self.reaches(here, stop) && !self.reaches(there, stop));
            if loses || !self.reaches(here, (to, due)) {
                all.unreachable.push(Unreachable { airplane, from, to, due, is_check: true });
            } else {
                all.flights.extend(self.ferry(here, (to, due)));
                here = there;
            }
        }
        let from = here.airport;
        let Some((to, due)) = departure.filter(|(to, _)| *to != from) else { return };
        match self.ferry(here, (to, due)) {
            Some(ferry) => all.flights.push(ferry),
            None => all.unreachable.push(Unreachable { airplane, from, to, due, is_check: false }),
        }
    }

    /// Returns the ferry flight to the first flight that another airplane loses in `plan`, and that fits between this
    /// airplane's `legs`. The second value is the index of that flight.
    pub(crate) fn reach_lost_flight(&self, legs: &[Leg], plan: &Plan) -> Option<(Ferry, usize)> {
        let rules = self.rules;
        let mut lost = rules.problem.flights.iter().enumerate().filter(|(at, flight)| {
            plan[*at].is_none() && flight.owner.is_some_and(|owner| owner != rules.index)
        });

        lost.find_map(|(at, flight)| {
            let ferry = [0, rules.objective.options.max_delay].into_iter().find_map(|delay| {
                let time = flight.first().departure.saturating_add(delay);
                self.reach_flight(legs, &rules.fly(Departure { flight: at, time }, |_| ())?)
            });
            Some((ferry?, at))
        })
    }

    /// Returns the ferry flight to a further flight, if the airplane then still reaches its own legs and checks.
    fn reach_flight(&self, legs: &[Leg], Flown { first, last, .. }: &Flown) -> Option<Ferry> {
        let [previous, next] = self.rules.airplane.legs_around(legs, [first, last])?;

        let mut detour = Ferries::default();
        self.add_stay(previous, Some(first), &mut detour);
        let ferry = detour.flights.pop().filter(|it| it.to == first.from)?;
        self.add_stay(Some(last), next, &mut detour);

        let mut direct = Ferries::default();
        self.add_stay(previous, next, &mut direct);
        let is_missed_anyway = |missed: &Unreachable| {
            direct.unreachable.iter().any(|it| (it.to, it.due) == (missed.to, missed.due))
        };
        detour.unreachable.iter().all(is_missed_anyway).then_some(ferry)
    }

    pub(crate) fn reaches(&self, here: Position, (to, due): (Airport, i64)) -> bool {
        here.airport == to || self.ferry(here, (to, due)).is_some()
    }

    /// Returns the flight to another airport, if it and the ground time after it fit between the periods before `due`,
    /// and no closure forbids it.
    pub(crate) fn ferry(&self, here: Position, (to, due): (Airport, i64)) -> Option<Ferry> {
        let (rules, from) = (self.rules, here.airport);
        if from == to {
            return None;
        }
        let block_time = (self.times.block_time)(rules.index, from, to);
        let minimum = self.times.minimums.get(usize::from(to)).copied().unwrap_or(0);
        let leg = Leg { arrival: block_time, from, to, minimum, ..Leg::default() };
        if !rules.airplane.may_serve(&leg) {
            return None;
        }

        // The longest usable time so far, with the times that bound it and its earliest flight.
        let mut best = (0, (due, due), leg);
        let mut since = here.since;
        let periods = rules.blocked.iter().copied().take_while(|(starts, _)| *starts < due);
        for (starts, ends) in periods.chain([(due, due)]) {
            let ready = since.max(here.ready);
            if let Some(open) = rules.airplane.curfews.first_open(leg.delayed(ready), 1)
                && let usable = starts.saturating_sub(open.departure)
                && usable > best.0
            {
                let free_from = if open.departure > ready { open.departure } else { since };
                best = (usable, (free_from, starts), open);
            }
            since = since.max(ends);
        }

        let (usable, free, Leg { departure, arrival, .. }) = best;
        let needed = rules.airplane.ready(&leg).max(1);
        let ferry = Ferry { airplane: rules.index, from, to, free, departure, arrival };
        (usable >= needed).then_some(ferry)
    }
}

/// Returns the consecutive legs around each time on the ground, where `None` means that there is no leg on that side.
pub(crate) fn stays<'l>(
    rules: &'l Rules<'l>,
    legs: &'l [Leg],
) -> impl Iterator<Item = (Option<&'l Leg>, Option<&'l Leg>)> {
    let earlier = [rules.airplane.before.as_ref()].into_iter().chain(legs.iter().map(Some));
    earlier.zip(legs.iter().map(Some).chain([rules.airplane.after.as_ref()]))
}

/// Returns the [`stays`] with a violation that is not tolerated, or before a first leg from another airport.
pub(crate) fn costly_stays<'l>(
    rules: &'l Rules<'l>,
    legs: &'l [Leg],
) -> impl Iterator<Item = (Option<&'l Leg>, Option<&'l Leg>)> {
    stays(rules, legs).filter(move |(leg, next)| {
        if legs.is_empty() {
            return rules.end_cost(None) > 0;
        }
        let is_elsewhere =
            |first: &Leg| rules.first.is_some() && rules.origins().all(|it| it != first.from);
        rules.ground_cost(*leg, *next) > 0 || (leg.is_none() && next.is_some_and(is_elsewhere))
    })
}
