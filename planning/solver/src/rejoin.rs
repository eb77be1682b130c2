//! Lets a stranded airplane rejoin its own flights with a ferry flight.
//!
//! The search allows a break only at the end of a route. An airplane that misses its flight to another base would thus
//! lose all flights from there, although one ferry flight keeps them.

use crate::ferry::{Ferries, FerryPlanner, Position, stays};
use crate::problem::{Airport, Leg, Plan, VIOLATION_COST};
use crate::rules::{Departure, Rules};

/// The cost at which a ferry flight is worth five legs.
pub(crate) const CHEAP_FERRY_COST: i64 = 500;

/// Gives an airplane back the runs of its lost flights that are worth more than a ferry flight to their start. `legs` are
/// its legs in the plan, and the rules must allow no delay.
pub(crate) fn rejoin(planner: &FerryPlanner<'_>, legs: &[Leg], plan: &mut Plan) {
    let rules = planner.rules;
    for (last, next) in stays(rules, legs) {
        for flight in best_run(planner, last, next, plan) {
            plan[flight] = Some(rules.problem.flights[flight].on_time(rules.index));
        }
    }
}

/// Gives an airplane back each lost flight that replaces one of its ferry flights. The arguments are those of [`rejoin`].
pub(crate) fn replace_ferries(planner: &FerryPlanner<'_>, mut legs: Vec<Leg>, plan: &mut Plan) {
    let rules = planner.rules;
    let ferries_of = |legs: &[Leg]| {
        let mut ferries = Ferries::default();
        planner.add_route(legs, &mut ferries);
        ferries
    };
    let mut needed = ferries_of(&legs);
    for (at, flight) in rules.problem.flights.iter().enumerate() {
        let (first, last) = (flight.first(), flight.last());
        let mut same_route =
            needed.flights.iter().filter(|it| (it.from, it.to) == (first.from, last.to));
        let is_lost = plan[at].is_none() && flight.owner == Some(rules.index);
        if !is_lost
            || !same_route.any(|it| it.free.0 <= first.departure && last.arrival <= it.free.1)
        {
            continue;
        }
        let flown = rules.fly(Departure { flight: at, time: first.departure }, |_| ());
        if flown.is_none_or(|it| it.cost > 0)
            || rules.airplane.legs_around(&legs, [first, last]).is_none()
        {
            continue;
        }
        let (earlier, later) =
            legs.split_at(legs.partition_point(|it| it.departure < first.departure));
        let longer: Vec<Leg> = earlier.iter().chain(&flight.legs).chain(later).copied().collect();
        let rest = ferries_of(&longer);
        if rest.flights.len() < needed.flights.len() && rest.unreachable == needed.unreachable {
            plan[at] = Some(flight.on_time(rules.index));
            (legs, needed) = (longer, rest);
        }
    }
}

/// Returns the lost flights between two legs that save the most, if a ferry flight can reach the first of them.
fn best_run(
    planner: &FerryPlanner<'_>,
    last: Option<&Leg>,
    next: Option<&Leg>,
    plan: &Plan,
) -> Vec<usize> {
    let rules = planner.rules;
    let Some(here) = Position::after(rules, last) else { return Vec::new() };
    let flights = &rules.problem.flights;
    let ferry_cost = match rules.objective.options.ferry_cost {
        // The default cost is that of a violation, but a ferry flight before the first leg causes none.
        cost if last.is_none() && cost <= VIOLATION_COST => cost.min(CHEAP_FERRY_COST),
        cost if cost < VIOLATION_COST => cost,
        _ => return Vec::new(),
    };
    let is_lost = |at: &usize| plan[*at].is_none() && flights[*at].owner == Some(rules.index);
    let is_between = |at: &usize| {
        last.is_none_or(|last| last.arrival <= flights[*at].first().departure)
            && next.is_none_or(|next| flights[*at].last().arrival <= next.departure)
    };
    let (mut run, mut best) = (Vec::new(), (0, 0));
    let mut onward = next;
    let mut saved = if last.is_some() {
        rules.ground_cost(last, next)
    } else {
        // No violation shows that an airplane is at the wrong airport for its first leg.
        let is_stranded = next.is_some_and(|leg| leg.from != here.airport);
        ferry_cost * i64::from(is_stranded) + missed_checks(rules, here.airport, last, next)
    };
    for at in (0..flights.len()).rev().filter(is_lost).filter(is_between) {
        let (flight, first) = (&flights[at], flights[at].first());
        let flown = rules.fly(Departure { flight: at, time: first.departure }, |_| ());
        if flown.is_none_or(|it| it.cost > 0) || rules.ground_cost(Some(flight.last()), onward) > 0
        {
            continue;
        }
        run.push(at);
        onward = Some(first);
        saved += rules.objective.open_cost(flight);
        saved += rules.objective.unpinned * i64::from(flight.is_kept);
        let gain = saved - ferry_cost - missed_checks(rules, here.airport, last, onward);
        if gain > best.0 && planner.ferry(here, (first.from, first.departure)).is_some() {
            best = (gain, run.len());
        }
    }
    run.truncate(best.1);
    run
}

/// Returns the cost of the checks that an airplane misses at `airport` between two legs.
fn missed_checks(
    rules: &Rules<'_>,
    airport: Airport,
    last: Option<&Leg>,
    next: Option<&Leg>,
) -> i64 {
    rules.checks_between(last, next).filter(|it| it.airport != airport).map(|it| it.cost).sum()
}
