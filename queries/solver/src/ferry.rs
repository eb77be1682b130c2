//! Lists the ferry flights that would end the breaks and the missed checks of a route.

use crate::problem::{Airport, Leg};
use crate::rules::{Check, Rules};

/// A flight that an airplane needs, and that is not in the schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ferry {
    /// The index of the airplane.
    pub airplane: usize,
    /// The departure airport.
    pub from: Airport,
    /// The arrival airport.
    pub to: Airport,
    /// The start and the end of the longest time in which the airplane is free for it. They are equal if there is none.
    pub free: (i64, i64),
}

/// Returns the ferry flights for an airplane's legs, without those for tolerated violations. A missed check needs one
/// flight to its airport, and another to the next leg.
pub(crate) fn ferries(rules: &Rules<'_>, legs: &[Leg]) -> Vec<Ferry> {
    let (mut ferries, mut last) = (Vec::new(), rules.airplane.before.as_ref());
    let costly = |last, next| rules.ground_cost(last, Some(next)) > 0;
    for next in legs {
        if costly(last, next) {
            add_ferries(rules, last, Some(next), &mut ferries);
        }
        last = Some(next);
    }
    if rules.end_cost(legs.last()) > 0 {
        add_ferries(rules, last, rules.airplane.after.as_ref(), &mut ferries);
    }
    ferries
}

fn add_ferries(rules: &Rules<'_>, leg: Option<&Leg>, next: Option<&Leg>, all: &mut Vec<Ferry>) {
    // A recorded position is itself one of the checks.
    let origin = rules.first.filter(|_| rules.position.is_none()).map(|it| (it.from, i64::MIN));
    let mut position = leg.map(|leg| (leg.to, leg.arrival)).or(origin);
    // No flight can reach a check that has ended before the window.
    let is_relevant = |it: &&Check| leg.is_none() || rules.problem.start < it.ends;
    let checks = rules
        .checks_between(leg, next)
        .filter(is_relevant)
        .map(|it| (it.airport, it.starts, it.ends));
    for (to, until, ends) in checks.chain(next.map(|leg| (leg.from, leg.departure, leg.departure)))
    {
        if let Some((from, since)) = position.filter(|(from, _)| *from != to) {
            let free = longest_free_time(rules, since.max(rules.problem.start).min(until), until);
            all.push(Ferry { airplane: rules.index, from, to, free });
        }
        position = Some((to, ends));
    }
}

/// Returns the longest part of a time in which the airplane has no period.
pub(crate) fn longest_free_time(rules: &Rules<'_>, mut from: i64, until: i64) -> (i64, i64) {
    let mut longest = (until, until);
    let periods = rules.blocked.iter().copied().take_while(|(starts, _)| *starts < until);
    for (starts, ends) in periods.chain([(until, until)]) {
        if starts.saturating_sub(from) > longest.1.saturating_sub(longest.0) {
            longest = (from, starts);
        }
        from = from.max(ends);
    }
    longest
}
