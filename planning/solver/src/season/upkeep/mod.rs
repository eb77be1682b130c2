//! Improves the plan of a fleet with ferry flights, and by moving its assigned flights.
//!
//! A `draft` holds each airplane's `line` of flights and ferry flights, whose exact `cost` decides between plans. Three
//! steps propose cheaper drafts:
//!
//! - `reroute` gives one airplane its cheapest route over its own and the open flights, with ferry flights anywhere.
//! - `fill` lets the flow choose ferry flights, and plans them together with the open flights as a new season. It makes
//!   a second draft if there are checks at `hangars`.
//! - `parts` runs the search of repairs on each week that costs more than the flow requires.
//!
//! The last two only know some ferry flights, so `reroute` finishes their proposals. When no step gains any more,
//! `balance` improves the goals below the cost.
//!
//! An idle airplane's checks count as missed although no violation shows that, or grounding it would look like a
//! repair. The search spends up to four moves to keep an onward flight or a turn, which partners and crews have already
//! received. It spends none to restore one.

mod balance;
mod cost;
mod draft;
mod fill;
mod hangars;
mod line;
mod parts;
mod reroute;

use std::collections::BTreeSet;

use self::draft::Draft;
use super::{FerryRules, Fleet};
use crate::problem::{Flight, Leg, count};

/// A fleet with its current plan. The flights that have an owner may move, unlike an airplane's `assigned` ones.
#[derive(Clone, Debug)]
pub struct Task {
    /// The airplanes and flights.
    pub fleet: Fleet,
    /// The ferry flights that the plan may move or drop, for each airplane in departure order.
    pub ferries: Vec<Vec<Leg>>,
    /// The rules for ferry flights, if any are allowed.
    pub rules: Option<FerryRules>,
    /// The longest time within which the flights of one search depart.
    pub part_duration: i64,
    /// The longest ground time of a turn that the search tries to keep.
    pub turn_max: i64,
}

/// A plan for a [`Task`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Routing {
    /// The airplane of each flight.
    pub owners: Vec<Option<usize>>,
    /// The ferry flights of each airplane, in departure order.
    pub ferries: Vec<Vec<Leg>>,
    /// Whether the plan is better than the task's. Otherwise they are equal.
    pub is_better: bool,
}

impl Task {
    /// Adds open flights and ferry flights, and moves no flight. Returns `None` once `stopped` returns true.
    pub fn extend(&self, stopped: &dyn Fn() -> bool) -> Option<Routing> {
        fill::around(self, has_owner, self.fleet.steps_max, stopped)
    }

    /// Returns the number of violations around the flights of the current plan.
    pub fn violations(&self) -> i64 {
        let cost = Draft::of(self).cost();
        cost.violations + cost.missed_checks
    }
}

fn has_owner(flight: &Flight) -> bool {
    flight.owner.is_some()
}

/// Improves the plan of one fleet in rounds.
#[derive(Debug, Default)]
pub struct Replanner {
    /// The fingerprints of the parts that the search has failed to improve. They save time, and change no result.
    settled: BTreeSet<u64>,
}

impl Replanner {
    /// Returns the result of the first step that improves the plan, or `None` once `stopped` returns true. The result
    /// depends only on the task, so a plan that no round improves also stays unchanged in a later call.
    pub fn improve(&mut self, task: &Task, stopped: &dyn Fn() -> bool) -> Option<Routing> {
        // The search does not see beyond its part, so new weeks get the flow first.
        let has_new_part = parts::has_mostly_open_part(task);
        if has_new_part {
            let extended = task.extend(stopped)?;
            if extended.is_better {
                return Some(extended);
            }
        }

        let current = Draft::of(task);
        let mut draft = current.clone();
        parts::repair(task, &mut draft, &mut self.settled, stopped)?;
        draft.reroute(stopped)?;
        let mut routing = draft.finish(&current, task);
        if !routing.is_better && !has_new_part {
            routing = fill::around(task, has_owner, 0, stopped)?;
        }

        // A new start moves most legs, and so pays only if the open legs cost more than that.
        let (owned, open): (Vec<_>, Vec<_>) =
            task.fleet.flights.iter().partition(|it| has_owner(it));
        let moves = count(owned.iter().map(|flight| flight.legs.len()).sum());
        if !routing.is_better && open.iter().map(|flight| flight.worth()).sum::<i64>() > moves {
            routing = fill::around(task, |it| it.is_pinned, task.fleet.steps_max, stopped)?;
        }
        Some(routing)
    }
}
