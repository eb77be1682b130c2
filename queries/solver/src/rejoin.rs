//! Lets a stranded airplane rejoin its own flights with a ferry flight.
//!
//! The search allows a break only at the end of a route. An airplane that misses its flight to another base would thus
//! lose all flights from there, although one ferry flight keeps them.

use crate::ferry::longest_free_time;
use crate::problem::{Assignment, Leg, Plan, VIOLATION_COST};
use crate::rules::{Departure, Rules};

/// Gives an airplane back the runs of its lost flights that are worth more than a ferry flight to their start. `legs` are
/// its legs in the plan, and the rules must allow no delay.
pub(crate) fn rejoin(rules: &Rules<'_>, legs: &[Leg], plan: &mut Plan) {
    let Some(first) = rules.airplane.before.as_ref().or(legs.first()) else { return };
    let later = &legs[usize::from(rules.airplane.before.is_none())..];
    let nexts = later.iter().map(Some).chain([rules.airplane.after.as_ref()]);
    for (last, next) in [first].into_iter().chain(later).zip(nexts) {
        for flight in best_run(rules, last, next, plan) {
            let delays = vec![0; rules.problem.flights[flight].legs.len()];
            plan[flight] = Some(Assignment { airplane: rules.index, delays });
        }
    }
}

/// Returns the lost flights between two legs that save the most, if a ferry flight can reach the first of them.
fn best_run(rules: &Rules<'_>, last: &Leg, next: Option<&Leg>, plan: &Plan) -> Vec<usize> {
    let flights = &rules.problem.flights;
    let is_lost = |at: &usize| plan[*at].is_none() && flights[*at].owner == Some(rules.index);
    let is_between = |at: &usize| {
        last.arrival <= flights[*at].first().departure
            && next.is_none_or(|next| flights[*at].last().arrival <= next.departure)
    };
    let (mut run, mut best) = (Vec::new(), (0, 0));
    let (mut onward, mut saved) = (next, rules.ground_cost(Some(last), next));
    for at in (0..flights.len()).rev().filter(is_lost).filter(is_between) {
        let (flight, first) = (&flights[at], flights[at].first());
        let flown = rules.fly(Departure { flight: at, time: first.departure }, |_| ());
        if flown.is_none_or(|it| it.cost > 0) || rules.ground_cost(Some(flight.last()), onward) > 0
        {
            continue;
        }
        run.push(at);
        (onward, saved) = (Some(first), saved + rules.objective.open_cost(flight));
        // The break costs a ferry flight instead of a violation.
        let checks = rules.ground_cost(Some(last), onward) - VIOLATION_COST;
        let gain = saved - rules.objective.options.ferry_cost - checks;
        if gain > best.0 && last.to != first.from && has_time_for_ferry(rules, last, first) {
            best = (gain, run.len());
        }
    }
    run.truncate(best.1);
    run
}

/// Returns whether a ferry flight fits between two legs. It takes as long as the fastest leg between their airports, or
/// else as the longest leg of the window.
fn has_time_for_ferry(rules: &Rules<'_>, last: &Leg, next: &Leg) -> bool {
    let legs = || rules.problem.flights.iter().flat_map(|flight| &flight.legs);
    let block_time = |leg: &Leg| leg.arrival.saturating_sub(leg.departure);
    let route = (last.to, next.from);
    let alike = legs().filter(|leg| (leg.from, leg.to) == route || (leg.to, leg.from) == route);
    let model =
        alike.min_by_key(|leg| block_time(leg)).or(legs().max_by_key(|leg| block_time(leg)));
    let ready = rules.airplane.ready(last).max(rules.problem.start).min(next.departure);
    let (from, until) = longest_free_time(rules, ready, next.departure);
    model.is_some_and(|leg| {
        until - from >= block_time(leg).saturating_add(rules.airplane.turn_time(leg))
    })
}
