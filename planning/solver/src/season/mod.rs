//! Puts a season's flights on a fleet of one type. The goals are, in order: the most legs, the most onward links, and
//! equal block hours. Assigned legs and maintenance periods stay as they are.
//!
//! An airplane's assigned legs divide its time into *slots*. Its *checks*, which are the periods with an airport, divide
//! each slot into *gaps*.
//!
//! 1. `cover` chooses the flights by a minimum-cost `flow`, in which any airplane can replace another.
//! 2. `connect` finds a route through that flow for each gap, so that every airplane reaches its own checks. `deal`
//!    distributes the rest of the flow among the airplanes that have no further obligations.
//! 3. `recover` runs the search of repairs around the flights that step 2 has lost.
//! 4. `exchange` swaps flights between two airplanes, to restore links and to balance the hours.
//! 5. `leftover` inserts the flights that still fit, and explains the others.
//!
//! The legs and links are optimal if the airplanes have no periods, bans or assigned legs, and equal minimum ground times.
//! Otherwise the problem is NP-hard. Steps 2 to 4 then count their work instead of their time, and so stay deterministic.
//!
//! `upkeep` builds on these steps to add ferry flights and to move assigned legs.
//!
//! The plan ends an existing violation if it can, even where that costs legs. If no flights lead to a check that is
//! already missed, the airplane keeps flying.

mod bound;
mod connect;
mod cover;
mod deal;
mod exchange;
mod ferries;
mod flights;
mod flow;
mod gap;
mod leftover;
mod recover;
mod slot;
mod timeline;
mod upkeep;

use std::ops::Range;

pub(crate) use self::bound::open_legs_min;
use self::cover::Cover;
pub use self::ferries::{FerryRules, NEW_FERRY};
use self::flights::Flights;
pub use self::leftover::explain;
use self::slot::{Score, Slot, Turn};
use self::timeline::Timeline;
pub use self::upkeep::{Replanner, Routing, Task};
use crate::problem::{Airport, Flight, Period};

/// The maximum number of times that steps 1 to 3 run. Each repetition omits checks or airplanes that have failed.
const ATTEMPTS_MAX: usize = 3;

/// The airplanes of one type, and the flights to assign to them.
#[derive(Clone, Debug, Default)]
pub struct Fleet {
    /// The airplanes.
    pub airplanes: Vec<Airplane>,
    /// The flights, ordered by first departure. Only those of a [`Task`] can have an owner.
    pub flights: Vec<Flight>,
    /// The time over which block hours are compared. The airport of a period that starts later is only a preference,
    /// because further flights can still lead there.
    pub season: Range<i64>,
    /// The number of steps that the search may take for this fleet.
    pub steps_max: usize,
}

/// An airplane with its obligations.
#[derive(Clone, Debug, Default)]
pub struct Airplane {
    /// Its minimum ground time.
    pub minimum: i64,
    /// Its flights during the season and the nearest one on each side, in departure order.
    pub assigned: Vec<Flight>,
    /// Its maintenance periods.
    pub periods: Vec<Period>,
    /// The airports from which it is banned.
    pub banned: Vec<Airport>,
    /// See [`crate::Airplane::exit`].
    pub exit: Option<crate::Exit>,
}

impl Airplane {
    /// Returns the times before, between and after the assigned flights.
    fn turns(&self) -> impl Iterator<Item = Turn<'_>> {
        (0..=self.assigned.len()).map(|at| Turn {
            leg: self.assigned[..at].last().map(Flight::last),
            next: self.assigned.get(at).map(Flight::first),
        })
    }
    fn without_legs(&self) -> crate::Airplane {
        let Self { minimum, exit, .. } = *self;
        let (periods, banned) = (self.periods.clone(), self.banned.clone());
        crate::Airplane { minimum, periods, banned, exit, ..crate::Airplane::default() }
    }
}

/// The reason why a flight has no airplane. A later reason means that an airplane came closer to flying it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shortage {
    /// The fleet has no airplanes.
    NoAirplane,
    /// Legs, minimum ground times or maintenance occupy all airplanes that are not banned from the flight's airports.
    AllBusy,
    /// The free airplanes are at other airports.
    NoneAtAirport,
    /// An airplane could depart, but would miss its next leg or check.
    NeededElsewhere,
}

/// The result of [`plan`].
#[derive(Clone, Debug)]
pub struct SeasonPlan {
    /// For each flight, the index of its airplane or the reason why it has none.
    pub airplanes: Vec<Result<usize, Shortage>>,
    /// The checks that keep an airplane on the ground because no flights lead to them, each with the airplane's index.
    pub unreachable: Vec<(usize, Period)>,
}

/// Plans a fleet, or returns `None` once `stopped` returns true. The plan adds no violation.
pub fn plan(fleet: &Fleet, stopped: &dyn Fn() -> bool) -> Option<SeasonPlan> {
    if fleet.airplanes.is_empty() || fleet.flights.is_empty() {
        let airplanes = vec![Err(Shortage::NoAirplane); fleet.flights.len()];
        return Some(SeasonPlan { airplanes, unreachable: Vec::new() });
    }

    let flights = Flights::of(fleet);
    let mut slots = Slot::all(fleet, &flights);
    give_up_unreachable(&mut slots, &flights, stopped)?;

    let mut slots = route(slots, &flights, fleet.steps_max, stopped)?;
    exchange::improve(fleet, &flights, &mut slots, stopped)?;
    let airplanes = leftover::finish(fleet, &flights, &mut slots, stopped)?;

    let unreachable = slots.iter().filter_map(|it| Some((it.owner, it.grounding_check(&flights)?)));
    Some(SeasonPlan { airplanes, unreachable: unreachable.collect() })
}

/// Lets the slots give up the checks and legs to which no flights lead.
fn give_up_unreachable(
    slots: &mut [Slot],
    flights: &Flights<'_>,
    stopped: &dyn Fn() -> bool,
) -> Option<()> {
    for slot in slots {
        while let Some(missed) = gap::first_unreachable(slot, flights) {
            proceed(stopped)?;
            slot.give_up(missed, flights);
        }
    }
    Some(())
}

/// Returns the slots with valid routes.
fn route(
    mut slots: Vec<Slot>,
    flights: &Flights<'_>,
    mut steps_max: usize,
    stopped: &dyn Fn() -> bool,
) -> Option<Vec<Slot>> {
    let mut attempts = Vec::new();
    for _ in 0..ATTEMPTS_MAX {
        let gaps = gap::usable(&slots, flights);
        let timeline = Timeline::new(flights, &gaps);
        let cover = Cover::best(flights, &slots, &gaps, &timeline, stopped)?;
        let starts = connect::route_gaps(flights, &mut slots, &gaps, &timeline, &cover, stopped)?;
        deal::distribute(flights, &mut slots, &gaps, &cover, &starts);

        steps_max /= 2;
        recover::search_windows(flights, &mut slots, &cover, steps_max, stopped)?;
        let has_given_up = recover::end_violations(flights, &mut slots, &cover, stopped)?;
        attempts.push(slots.clone());
        if !has_given_up {
            break;
        }
        for slot in &mut slots {
            slot.route.clear();
        }
    }

    attempts.into_iter().max_by_key(|slots| {
        let score: Score = slots.iter().map(|slot| slot.score(flights)).sum();
        (score.legs, score.links)
    })
}

/// Returns `None` if the work should stop.
fn proceed(stopped: &dyn Fn() -> bool) -> Option<()> {
    (!stopped()).then_some(())
}
