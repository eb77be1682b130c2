//! The rules for one airplane: where it starts, when it can fly a flight, and the exact cost of its route.
//!
//! A tolerated violation is identified by its legs and its period, as in verdicts. It is free only while they stay the same.

use std::collections::BTreeMap;

use crate::problem::{
    Airplane, Airport, Flight, LINK_REWARD, Leg, OPEN_LEG_COST, Options, Period, Problem,
    VIOLATION_COST, count,
};

/// The costs that a search minimises.
#[derive(Clone, Copy)]
pub(crate) struct Objective {
    pub(crate) options: Options,
    /// The extra cost of a leg that loses its airplane.
    lost: i64,
    /// The extra cost of taking a pinned flight from its owner.
    pub(crate) unpinned: i64,
    /// The cost of a tolerated ferry flight that follows another leg than before.
    shifted: i64,
    /// Whether open legs from anywhere may lead to an airplane's first leg.
    pub(crate) allows_lead_in: bool,
    /// Whether an airplane without a leg before the window may start at any airport.
    starts_anywhere: bool,
    /// Whether an airplane may keep its own flights at airports from which it is banned.
    tolerates_bans: bool,
}

impl Objective {
    pub(crate) fn of_repair(options: Options) -> Self {
        Self {
            options,
            lost: 0,
            // More than any other remedy, and less than a violation.
            unpinned: VIOLATION_COST / 2,
            // More than most swaps, and less than a lost leg.
            shifted: options.ferry_cost.min(OPEN_LEG_COST / 2),
            allows_lead_in: false,
            starts_anywhere: false,
            tolerates_bans: true,
        }
    }

    /// Returns the objective in which any harm costs more than assigning all open legs saves.
    pub(crate) fn of_fitting(problem: &Problem) -> Self {
        let legs: usize = problem.flights.iter().map(|flight| flight.legs.len()).sum();
        let harm = VIOLATION_COST + OPEN_LEG_COST * count(legs);
        let options = Options { max_delay: 0, delay_unit: 1, ferry_cost: harm };
        Self {
            lost: harm - OPEN_LEG_COST,
            unpinned: harm,
            shifted: harm,
            allows_lead_in: true,
            ..Self::of_repair(options)
        }
    }

    /// Returns the objective for a part of a season, in which a missed check and a break each cost `ferry_cost`.
    pub(crate) fn of_season(ferry_cost: i64) -> Self {
        let options = Options { max_delay: 0, delay_unit: 1, ferry_cost };
        Self { starts_anywhere: true, tolerates_bans: false, ..Self::of_repair(options) }
    }

    pub(crate) fn open_cost(&self, flight: &Flight) -> i64 {
        let lost = if flight.owner.is_some() { self.lost } else { 0 };
        flight.worth() + lost * count(flight.legs.len())
    }
}

/// Two consecutive legs of a tolerant airplane with a break or too little time between them.
pub(crate) struct ToleratedTurn {
    /// The id of the second leg.
    pub(crate) next: usize,
    /// The arrival airport of the first leg.
    pub(crate) airport: Airport,
    ground_time: i64,
    /// The longest turn time of an airplane on which the violation is no worse.
    turn_time_max: i64,
}

/// The tolerated turns by the id of their first leg.
pub(crate) type ToleratedTurns = BTreeMap<usize, ToleratedTurn>;

/// Finds the tolerated turns, given each airplane's current legs.
pub(crate) fn tolerated_turns(problem: &Problem, current: &[Vec<Leg>]) -> ToleratedTurns {
    let mut turns = ToleratedTurns::new();
    for (airplane, legs) in problem.airplanes.iter().zip(current).filter(|it| it.0.is_tolerant) {
        let all = || airplane.before.iter().chain(legs).chain(&airplane.after);
        for (leg, next) in all().zip(all().skip(1)) {
            if leg.to != next.from || next.departure < airplane.ready(leg) {
                let ground_time = next.departure.saturating_sub(leg.arrival);
                let turn_time_max = airplane.turn_time(leg).max(ground_time);
                let turn =
                    ToleratedTurn { next: next.id, airport: leg.to, ground_time, turn_time_max };
                turns.insert(leg.id, turn);
            }
        }
    }
    turns
}

/// A period for which the route in the window decides whether the airplane is at the right airport.
#[derive(Clone, Copy)]
pub(crate) struct Check {
    pub(crate) starts: i64,
    pub(crate) ends: i64,
    pub(crate) airport: Airport,
    /// The cost of missing it.
    pub(crate) cost: i64,
    /// The id of the leg with which missing it is tolerated.
    pub(crate) tolerated_with: Option<usize>,
}

/// A flight of a route, with the departure time of its first leg.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Departure {
    pub(crate) flight: usize,
    pub(crate) time: i64,
}

/// The route of each airplane.
pub(crate) type Routes = Vec<Vec<Departure>>;

/// A flight as one airplane flies it.
#[derive(Clone, Copy)]
pub(crate) struct Flown {
    /// The first and the last leg, with their new times.
    pub(crate) first: Leg,
    pub(crate) last: Leg,
    /// The cost of the move, the delays and the stops.
    pub(crate) cost: i64,
}

pub(crate) struct Rules<'p> {
    pub(crate) problem: &'p Problem,
    pub(crate) objective: Objective,
    pub(crate) turns: &'p ToleratedTurns,
    pub(crate) airplane: &'p Airplane,
    pub(crate) index: usize,
    /// The airplane's current first leg, if it has none before the window.
    pub(crate) first: Option<Leg>,
    /// The airport of its last period that starts before the window, if it has no leg before the window.
    pub(crate) position: Option<Airport>,
    /// The start of each period in ascending order, with the latest end up to it.
    pub(crate) blocked: Vec<(i64, i64)>,
    /// The checks, ordered by start.
    pub(crate) checks: Vec<Check>,
    /// The airport from which a break at the window's end is tolerated.
    tolerated_end: Option<Airport>,
    /// Whether the airplane should keep each flight.
    pinned: Vec<bool>,
}

impl<'p> Rules<'p> {
    /// `own` are the current legs of the airplane with this index.
    pub(crate) fn new(
        problem: &'p Problem,
        objective: Objective,
        turns: &'p ToleratedTurns,
        (index, own): (usize, &[Leg]),
    ) -> Self {
        let airplane = &problem.airplanes[index];
        let Airplane { before, after, is_tolerant, .. } = *airplane;
        let mut periods = airplane.periods.clone();
        periods.sort_by_key(|period| period.starts);
        let blocked = periods.iter().scan(i64::MIN, |latest, period| {
            *latest = period.ends.max(*latest);
            Some((period.starts, *latest))
        });
        let first = own.first().copied().or(after);
        let first = first.filter(|_| before.is_none() && !objective.starts_anywhere);
        let check = |period: &Period| {
            let airport = period.airport.filter(|_| {
                before.is_none_or(|leg| leg.arrival <= period.starts)
                    && after.is_none_or(|leg| period.ends <= leg.departure)
            })?;
            let last = own[..own.partition_point(|leg| leg.departure < period.ends)].last();
            // A tolerated overlap is pinned, and a period with an overlap has no wrong location.
            if is_tolerant && last.is_some_and(|leg| period.overlaps(leg)) {
                return None;
            }
            let last = last.copied().or(before).map(|leg| (leg.id, leg.to));
            let position = last.or(first.map(|leg| (leg.id, leg.from)));
            let tolerated_with =
                position.filter(|it| is_tolerant && it.1 != airport).map(|it| it.0);
            let cost = tolerated_with.map_or(objective.options.ferry_cost, |_| objective.shifted);
            Some(Check { starts: period.starts, ends: period.ends, airport, cost, tolerated_with })
        };
        let past = periods.iter().filter(|it| before.is_none() && it.starts < problem.start);
        let mut rules = Self {
            problem,
            objective,
            turns,
            airplane,
            index,
            first,
            position: past.filter_map(|period| period.airport).next_back(),
            blocked: blocked.collect(),
            checks: periods.iter().filter_map(check).collect(),
            tolerated_end: own.last().copied().or(before).map(|it| it.to).filter(|_| is_tolerant),
            pinned: Vec::new(),
        };
        // After a breakdown at a stop, the rest of the flight is free to move.
        let is_pinned = |flight: &Flight| {
            let stays =
                || if rules.is_blocked(&flight.legs) { is_tolerant } else { flight.is_pinned };
            flight.owner == Some(index) && (flight.is_kept || stays())
        };
        rules.pinned = problem.flights.iter().map(is_pinned).collect();
        rules
    }

    /// Returns the rules of all airplanes, as if none had a current leg or a tolerated turn.
    pub(crate) fn without_legs(problem: &'p Problem, objective: Objective) -> Vec<Self> {
        static NO_TURNS: ToleratedTurns = ToleratedTurns::new();
        let airplanes = 0..problem.airplanes.len();
        airplanes.map(|at| Self::new(problem, objective, &NO_TURNS, (at, &[]))).collect()
    }

    /// Returns the reward for keeping all pinned flights.
    pub(crate) fn pinned_reward(&self) -> i64 {
        self.objective.unpinned * count(self.pinned.iter().filter(|is_pinned| **is_pinned).count())
    }

    /// Returns the latest end of the periods that overlap a leg.
    fn blocked_until(&self, leg: &Leg) -> Option<i64> {
        let earlier = &self.blocked[..self.blocked.partition_point(|it| it.0 < leg.arrival)];
        earlier.last().map(|(_, ends)| *ends).filter(|ends| leg.departure < *ends)
    }

    /// Returns a longer delay to try, if a period or a curfew rules out this one.
    fn longer_delay(&self, leg: &Leg, delay: i64) -> Option<i64> {
        match self.blocked_until(&leg.delayed(delay)) {
            Some(ends) => Some(ends.saturating_sub(leg.departure)),
            None => self.airplane.curfews.longer_delay(leg, delay),
        }
    }

    /// Returns whether one of the legs overlaps a period.
    pub(crate) fn is_blocked(&self, legs: &[Leg]) -> bool {
        legs.iter().any(|leg| self.blocked_until(leg).is_some())
    }

    /// Returns the airports at which an airplane without a leg before the window can start. None means any.
    pub(crate) fn origins(&self) -> impl Iterator<Item = Airport> {
        self.position.into_iter().chain(self.first.map(|leg| leg.from))
    }

    /// Returns the tolerated turn after a leg if this airplane may make it, with the earliest departure of its second leg.
    pub(crate) fn tolerated_turn(&self, leg: &Leg) -> Option<(&'p ToleratedTurn, i64)> {
        let turn = self.turns.get(&leg.id).filter(|_| self.airplane.is_tolerant)?;
        let turn_time = self.airplane.turn_time(leg);
        let ready = leg.arrival.saturating_add(turn_time.min(turn.ground_time));
        (turn_time <= turn.turn_time_max).then_some((turn, ready))
    }

    /// Returns the earliest departure of `next` after `leg`, and whether their turn is tolerated.
    fn ready_for(&self, leg: &Leg, next: &Leg) -> (i64, bool) {
        let tolerated = self.tolerated_turn(leg).filter(|(turn, _)| turn.next == next.id);
        tolerated.map_or_else(|| (self.airplane.ready(leg), false), |(_, ready)| (ready, true))
    }

    /// Flies a flight as early as possible from `time` on, and passes each leg's delay to `delayed`. Returns `None` if a
    /// delay would be too long, if the flight is excluded, or if the airplane is banned from one of the airports.
    pub(crate) fn fly(
        &self,
        Departure { flight: at, time }: Departure,
        mut delayed: impl FnMut(i64),
    ) -> Option<Flown> {
        let (flight, options) = (&self.problem.flights[at], &self.objective.options);
        let is_own = flight.owner == Some(self.index);
        if self.airplane.excluded.binary_search(&at).is_ok() {
            return None;
        }
        let tolerates_ban = is_own && self.objective.tolerates_bans;
        if !tolerates_ban && !flight.legs.iter().all(|leg| self.airplane.may_serve(leg)) {
            return None;
        }

        let tolerates_overlap = self.airplane.is_tolerant && is_own;
        let mut cost = flight.assignment_cost(self.index, self.airplane);
        cost -= self.objective.unpinned * i64::from(self.pinned[at]);
        let (mut first, mut last) = (None, None);
        for leg in &flight.legs {
            let ready = last.as_ref().map_or(time, |last| self.ready_for(last, leg).0);
            let mut delay = ready.saturating_sub(leg.departure).max(0);
            while delay <= options.max_delay
                && (delay > 0 || !tolerates_overlap)
                && let Some(longer) = self.longer_delay(leg, delay)
            {
                delay = longer;
            }
            if delay > options.max_delay {
                return None;
            }
            delayed(delay);
            let leg = leg.delayed(delay);
            cost += options.delay_cost(delay);
            cost += last.as_ref().map_or(0, |last| self.ground_cost(Some(last), Some(&leg)));
            (first, last) = (first.or(Some(leg)), Some(leg));
        }
        let last = last.filter(|leg| flight.continues_at.is_none_or(|time| leg.arrival <= time));
        Some(Flown { first: first?, last: last?, cost })
    }

    /// Returns the checks between two consecutive legs. `None` means that there is no leg on that side.
    pub(crate) fn checks_between(
        &self,
        leg: Option<&Leg>,
        next: Option<&Leg>,
    ) -> impl Iterator<Item = &Check> {
        let from = leg.map_or(i64::MIN, |leg| leg.arrival);
        let until = next.map_or(i64::MAX, |leg| leg.departure);
        let later = &self.checks[self.checks.partition_point(|it| it.starts < from)..];
        later.iter().take_while(move |it| it.starts < until).filter(move |it| it.ends <= until)
    }

    /// Returns the cost of the break, if any, between an airport and the first leg after the window.
    pub(crate) fn end_break_cost(&self, airport: Airport) -> i64 {
        match self.airplane.after {
            Some(leg) if leg.from == airport => 0,
            Some(_) if self.tolerated_end == Some(airport) => self.objective.shifted,
            Some(_) => self.objective.options.ferry_cost,
            None => 0,
        }
    }

    /// Returns the cost of the violations between two consecutive legs.
    pub(crate) fn ground_cost(&self, leg: Option<&Leg>, next: Option<&Leg>) -> i64 {
        let position = leg.map(|it| (it.id, it.to)).or(next.map(|it| (it.id, it.from)));
        let Some((id, airport)) = position else { return 0 };
        let checks = self.checks_between(leg, next);
        let missed = checks.filter(|it| it.airport != airport && it.tolerated_with != Some(id));
        let mut cost = missed.map(|check| check.cost).sum();
        if let Some((leg, next)) = leg.zip(next) {
            let (ready, is_tolerated) = self.ready_for(leg, next);
            cost += VIOLATION_COST * i64::from(next.departure < ready);
            cost -= LINK_REWARD * i64::from(leg.onward == Some(next.id));
            if leg.to != next.from && !is_tolerated {
                let is_end = self.airplane.after.is_some_and(|after| after.id == next.id);
                cost += if is_end { self.end_break_cost(leg.to) } else { VIOLATION_COST };
            }
        }
        cost
    }

    /// Returns the cost of ending a route with this leg, or of the empty route.
    pub(crate) fn end_cost(&self, last: Option<&Leg>) -> i64 {
        let (last, after) = (last.or(self.airplane.before.as_ref()), self.airplane.after.as_ref());
        if last.is_some() || self.first.is_none() {
            return self.ground_cost(last, after);
        }
        // An airplane that gives up its first legs stays where it is, although no violation would show that.
        let staying_at = |origin: Airport| {
            if after.is_some_and(|leg| leg.from == origin) {
                return self.ground_cost(None, after);
            }
            let missed = self.checks.iter().filter(|check| check.airport != origin);
            self.end_break_cost(origin) + missed.map(|check| check.cost).sum::<i64>()
        };
        self.origins().map(staying_at).min().unwrap_or(0)
    }

    /// Passes each flight of a route to `visit`, with its cost and that of the ground time before it, minus the cost of
    /// leaving it open. Returns the cost of the route's end.
    pub(crate) fn visit_costs(
        &self,
        route: &[Departure],
        mut visit: impl FnMut(Departure, i64),
    ) -> i64 {
        let mut last = None;
        for departure in route {
            let flown = self.fly(*departure, |_| ()).expect("the airplane can fly its route");
            let before = last.or(self.airplane.before);
            let ground = self.ground_cost(before.as_ref(), Some(&flown.first));
            let open = self.objective.open_cost(&self.problem.flights[departure.flight]);
            visit(*departure, flown.cost + ground - open);
            last = Some(flown.last);
        }
        self.end_cost(last.as_ref())
    }
}
