//! The input and the output of the solver. Times and durations have any one unit.

use crate::curfew::Curfews;
use crate::season::NEW_FERRY;

/// The cost of a violation. A leg that changes airplanes costs 1.
pub const VIOLATION_COST: i64 = 10_000;

/// The cost of a leg without an airplane.
pub const OPEN_LEG_COST: i64 = 100;

/// The further cost of giving a leg to an airplane of another type. Seats and crews then differ, so up to twenty moves
/// within the type are better.
const SUBSTITUTION_COST: i64 = 20;

/// The reward for flying a leg's onward leg next.
pub(crate) const LINK_REWARD: i64 = 4;

/// The number of an airport. The numbers of a problem should be dense.
pub type Airport = u16;

/// For each flight, its airplane and delays, or `None` if it is open.
pub type Plan = Vec<Option<Assignment>>;

/// The airplane of a flight in a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assignment {
    /// The index of the airplane.
    pub airplane: usize,
    /// The delay of each leg.
    pub delays: Vec<i64>,
}

/// A nonstop leg.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Leg {
    /// A number that no other leg of the problem has.
    pub id: usize,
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
    /// The id of the leg that the same airplane should fly next. No two legs name the same one.
    pub onward: Option<usize>,
    /// The cost of leaving the leg open, which is usually [`OPEN_LEG_COST`]. It is negative for an optional ferry flight.
    pub worth: i64,
}

/// Connected legs that move together.
#[derive(Clone, Debug, Default, Hash)]
pub struct Flight {
    /// At least one leg, in departure order.
    pub legs: Vec<Leg>,
    /// The index of the airplane that has the flight now, if any.
    pub owner: Option<usize>,
    /// Whether the owner also flies a part of the flight outside the window. The flight then leaves its owner only to
    /// avoid a violation.
    pub is_pinned: bool,
    /// Whether a planner wants the owner to keep the flight. It then counts as pinned in a repair, even during a period.
    pub is_kept: bool,
    /// The departure of a leg that continues the flight but is not among `legs`. No delay may pass it.
    pub continues_at: Option<i64>,
    /// The number of the aircraft type of each leg that has one. It is empty unless the fleet has several types.
    pub aircraft_types: Vec<usize>,
}

/// A time in which an airplane cannot fly. `A` identifies an airport.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Period<A = Airport> {
    /// The start.
    pub starts: i64,
    /// The end.
    pub ends: i64,
    /// The airport at which the airplane must be, if any.
    pub airport: Option<A>,
}

impl<A: Copy + PartialEq> Period<A> {
    /// Returns whether this check overlaps a shorter one at another airport.
    pub fn displaces(&self, other: &Self) -> bool {
        self.airport.zip(other.airport).is_some_and(|(own, other)| own != other)
            && self.starts.max(other.starts) < self.ends.min(other.ends)
            && other.ends.abs_diff(other.starts) < self.ends.abs_diff(self.starts)
    }
}

/// An airplane with the legs around the window, which cannot change.
#[derive(Clone, Debug, Default, Hash)]
pub struct Airplane {
    /// The number of its type, as in [`Flight::aircraft_types`].
    pub aircraft_type: usize,
    /// Its minimum ground time.
    pub minimum: i64,
    /// The minimum ground time of its type at each airport. Missing entries are zero.
    pub type_minimums: Vec<i64>,
    /// Its last leg before the window.
    pub before: Option<Leg>,
    /// Its first leg after the window.
    pub after: Option<Leg>,
    /// Its maintenance periods. Those outside the time from `before` to `after` are ignored.
    pub periods: Vec<Period>,
    /// Whether its existing violations are tolerated: they cost nothing, and do not get worse.
    pub is_tolerant: bool,
    /// The airports from which it is banned. It gets no leg that touches one of them.
    pub banned: Vec<Airport>,
    /// The flight that is exempt from the bans, because the airplane needs it to leave such an airport.
    pub exit: Option<Exit>,
    /// The indexes of the flights that a repair must not give it, in ascending order.
    pub excluded: Vec<usize>,
    /// The curfews that its delays and ferry flights avoid.
    pub curfews: Curfews,
}

/// The way out of an airport from which an airplane is banned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Exit {
    /// The stored leg with this id.
    Leg(usize),
    /// A new ferry flight from this airport to one without a ban.
    Ferry(Airport),
}

/// The airplanes of a fleet, and its flights in a window of time.
#[derive(Clone, Debug, Default)]
pub struct Problem {
    /// The start of the window.
    pub start: i64,
    /// The airplanes.
    pub airplanes: Vec<Airplane>,
    /// The flights, ordered by first departure.
    pub flights: Vec<Flight>,
}

/// The limits and costs of a repair.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The longest delay of a leg.
    pub max_delay: i64,
    /// The positive length of a leg's delay that costs 1. A started unit counts in full.
    pub delay_unit: i64,
    /// The cost of a break at the window's end, and of a missed maintenance airport.
    pub ferry_cost: i64,
}

impl Options {
    /// Returns the cost of one leg's delay.
    pub fn delay_cost(&self, delay: i64) -> i64 {
        if delay > 0 { (delay - 1) / self.delay_unit + 1 } else { 0 }
    }
}

impl Leg {
    pub(crate) fn delayed(&self, by: i64) -> Self {
        let (departure, arrival) =
            (self.departure.saturating_add(by), self.arrival.saturating_add(by));
        Self { departure, arrival, ..*self }
    }
}

impl Flight {
    /// Returns a flight that no airplane has.
    pub fn open(legs: Vec<Leg>) -> Self {
        Self { legs, ..Self::default() }
    }

    pub(crate) fn first(&self) -> &Leg {
        &self.legs[0]
    }

    pub(crate) fn last(&self) -> &Leg {
        &self.legs[self.legs.len() - 1]
    }

    pub(crate) fn on_time(&self, airplane: usize) -> Assignment {
        Assignment { airplane, delays: vec![0; self.legs.len()] }
    }

    pub(crate) fn worth(&self) -> i64 {
        self.legs.iter().map(|leg| leg.worth).sum()
    }

    /// Returns the cost of giving the flight to an airplane, without that of delays and violations.
    pub(crate) fn move_cost(&self, airplane: usize) -> i64 {
        i64::from(self.owner.is_some_and(|owner| owner != airplane)) * count(self.legs.len())
    }

    /// Like [`Self::move_cost`], with the cost of the legs whose type a new airplane lacks.
    pub(crate) fn assignment_cost(&self, index: usize, airplane: &Airplane) -> i64 {
        if self.owner == Some(index) {
            return 0;
        }
        let substituted = self.aircraft_types.iter().filter(|it| **it != airplane.aircraft_type);
        self.move_cost(index) + SUBSTITUTION_COST * count(substituted.count())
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
    /// Returns whether the airplane may use both airports of a leg.
    pub(crate) fn may_serve(&self, leg: &Leg) -> bool {
        let exit = if leg.id == NEW_FERRY { Exit::Ferry(leg.from) } else { Exit::Leg(leg.id) };
        !self.banned.contains(&leg.to)
            && (!self.banned.contains(&leg.from) || self.exit == Some(exit))
    }

    /// Returns the legs before and after a further flight from `first` to `last`, if it fits between the airplane's `legs`.
    pub(crate) fn legs_around<'l>(
        &'l self,
        legs: &'l [Leg],
        [first, last]: [&Leg; 2],
    ) -> Option<[Option<&'l Leg>; 2]> {
        let later = legs.partition_point(|it| it.departure < first.departure);
        let previous = legs[..later].last().or(self.before.as_ref());
        let next = legs.get(later).or(self.after.as_ref());
        let fits = previous.is_none_or(|it| self.ready(it) <= first.departure)
            && next.is_none_or(|it| self.ready(last) <= it.departure);
        fits.then_some([previous, next])
    }

    /// Returns the minimum ground time after a leg.
    pub(crate) fn turn_time(&self, leg: &Leg) -> i64 {
        leg.minimum.max(self.minimum_at(leg.to))
    }

    /// Returns the minimum ground time of the airplane and its type at an airport.
    pub(crate) fn minimum_at(&self, airport: Airport) -> i64 {
        self.type_minimums.get(usize::from(airport)).copied().unwrap_or(0).max(self.minimum)
    }

    /// Returns the earliest departure after a leg.
    pub(crate) fn ready(&self, leg: &Leg) -> i64 {
        leg.arrival.saturating_add(self.turn_time(leg))
    }
}

impl Problem {
    /// Returns the plan in which every flight stays where it is.
    pub fn current(&self) -> Plan {
        self.flights.iter().map(|flight| Some(flight.on_time(flight.owner?))).collect()
    }

    /// Returns each airplane's legs in a plan, with their new times and in departure order.
    pub fn legs(&self, plan: &[Option<Assignment>]) -> Vec<Vec<Leg>> {
        let mut legs = vec![Vec::new(); self.airplanes.len()];
        for (flight, assignment) in self.flights.iter().zip(plan) {
            if let Some(Assignment { airplane, delays }) = assignment {
                let delayed = flight.legs.iter().zip(delays).map(|(leg, by)| leg.delayed(*by));
                legs[*airplane].extend(delayed);
            }
        }
        for legs in &mut legs {
            legs.sort_by_key(|leg| leg.departure);
        }
        legs
    }

    /// Returns the legs in and around the window.
    pub(crate) fn all_legs(&self) -> impl Iterator<Item = &Leg> {
        let around = self.airplanes.iter().flat_map(|it| it.before.iter().chain(&it.after));
        self.flights.iter().flat_map(|flight| &flight.legs).chain(around)
    }

    /// Returns a number above that of every leg's and period's airport.
    pub(crate) fn airports(&self) -> usize {
        let due = self.airplanes.iter().flat_map(|it| &it.periods).filter_map(|it| it.airport);
        let highest = self.all_legs().map(|leg| leg.from.max(leg.to)).chain(due).max();
        highest.map_or(0, |airport| usize::from(airport) + 1)
    }
}
