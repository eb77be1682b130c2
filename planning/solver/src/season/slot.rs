//! The time between two assigned legs of an airplane, with its new flights and the rules that they must meet.

use std::cmp::Reverse;
use std::iter::Sum;
use std::ops::Range;

use super::Fleet;
use super::flights::Flights;
use crate::problem::{Airplane, Airport, Flight, Leg, Period, count};

#[derive(Clone, Default)]
pub(super) struct Slot {
    /// The index of the airplane in the fleet.
    pub(super) owner: usize,
    /// The airplane with the legs around the slot, and with the periods between them in the order of their starts.
    pub(super) airplane: Airplane,
    /// The latest end of the periods up to each one.
    latest_ends: Vec<i64>,
    /// The first check after the season, if the slot is the airplane's last.
    pub(super) destination: Option<Destination>,
    /// The new flights in departure order.
    pub(super) route: Vec<usize>,
    /// The violation for which the slot gets no route.
    pub(super) closed_by: Option<Violation>,
    /// Whether the airplane keeps flying if it cannot reach a check.
    pub(super) may_miss_checks: bool,
}

/// The airport at which an airplane should end the season.
#[derive(Clone, Copy)]
pub(super) struct Destination {
    pub(super) airport: Airport,
    /// The positive time from the end of the season until the airplane is due there.
    pub(super) due_in: u64,
}

/// A fault in the ground time between two legs.
#[derive(Clone, Copy)]
pub(super) enum Violation {
    /// The airplane is at another airport during this check.
    Check(Period),
    /// The airplane is at another airport, or not ready, for a departure at this time.
    Turn(i64),
}

impl Violation {
    pub(super) fn check(self) -> Option<Period> {
        match self {
            Self::Check(period) => Some(period),
            Self::Turn(_) => None,
        }
    }

    pub(super) fn time(self) -> i64 {
        match self {
            Self::Check(period) => period.starts,
            Self::Turn(departure) => departure,
        }
    }
}

/// The quality of routes. A greater score is better.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Score {
    pub(super) violations: Reverse<usize>,
    pub(super) legs: usize,
    pub(super) links: usize,
}

impl Sum for Score {
    fn sum<I: Iterator<Item = Self>>(scores: I) -> Self {
        scores.fold(Self::default(), |total, score| Self {
            violations: Reverse(total.violations.0 + score.violations.0),
            legs: total.legs + score.legs,
            links: total.links + score.links,
        })
    }
}

/// Two consecutive legs of an airplane. `None` means that it has no leg on that side.
#[derive(Clone, Copy)]
pub(super) struct Turn<'l> {
    pub(super) leg: Option<&'l Leg>,
    pub(super) next: Option<&'l Leg>,
}

impl Turn<'_> {
    pub(super) fn starts(self) -> i64 {
        self.leg.map_or(i64::MIN, |leg| leg.arrival)
    }

    pub(super) fn ends(self) -> i64 {
        self.next.map_or(i64::MAX, |leg| leg.departure)
    }

    pub(super) fn keeps_link(self) -> bool {
        self.leg.zip(self.next).is_some_and(|(leg, next)| leg.onward == Some(next.id))
    }
}

impl Slot {
    /// Returns the slots that are long enough for a flight, ordered by airplane and time.
    pub(super) fn all(fleet: &Fleet, flights: &Flights<'_>) -> Vec<Self> {
        let mut slots = Vec::new();
        for (owner, airplane) in fleet.airplanes.iter().enumerate() {
            let mut season = Self::of(owner, airplane.without_legs());
            season.ignore_checks_after(fleet.season.end);

            for turn in airplane.turns().filter(|it| flights.any_between(it.starts(), it.ends())) {
                let destination = season.destination.filter(|_| turn.next.is_none());
                slots.push(Self { destination, ..season.between(turn) });
            }
        }
        slots
    }

    /// Returns the empty slot between the two legs of an airplane.
    pub(super) fn of(owner: usize, mut airplane: Airplane) -> Self {
        airplane.periods.sort_by_key(|it| (it.starts, it.ends, it.airport));
        let whole = Self::new(owner, airplane);
        whole.between(whole.bounds())
    }

    /// Returns the slot with other periods.
    pub(super) fn with_periods(&self, mut periods: Vec<Period>) -> Self {
        periods.sort_by_key(|it| (it.starts, it.ends, it.airport));
        let Self { airplane, latest_ends, .. } =
            Self::new(self.owner, Airplane { periods, ..self.airplane.clone() });
        Self { airplane, latest_ends, ..self.clone() }
    }

    /// Makes the airports of the periods after a time a mere preference.
    pub(super) fn ignore_checks_after(&mut self, time: i64) {
        for later in self.airplane.periods.iter_mut().filter(|it| it.starts > time) {
            let due_in = later.starts.abs_diff(time);
            let check = later.airport.take().map(|airport| Destination { airport, due_in });
            self.destination = self.destination.or(check);
        }
    }

    fn new(owner: usize, airplane: Airplane) -> Self {
        let ends = airplane.periods.iter().scan(i64::MIN, |latest, period| {
            *latest = period.ends.max(*latest);
            Some(*latest)
        });
        Self { owner, latest_ends: ends.collect(), airplane, ..Self::default() }
    }

    /// Returns an empty slot for the time between two legs.
    pub(super) fn between(&self, turn: Turn<'_>) -> Self {
        // A period that overlaps a leg has no wrong location.
        let periods = self.periods_during(turn.starts(), turn.ends()).map(|period| {
            let is_inside = turn.starts() <= period.starts && period.ends <= turn.ends();
            Period { airport: period.airport.filter(|_| is_inside), ..*period }
        });
        let airplane = Airplane {
            minimum: self.airplane.minimum,
            before: turn.leg.copied(),
            after: turn.next.copied(),
            periods: periods.collect(),
            banned: self.airplane.banned.clone(),
            exit: self.airplane.exit,
            ..Airplane::default()
        };
        Self::new(self.owner, airplane)
    }

    /// Returns the slot in which only the flights at some positions of the route can change.
    pub(super) fn part(&self, positions: Range<usize>, flights: &[Flight]) -> Self {
        let around = self.around(positions.clone(), flights);
        Self { route: self.route[positions].to_vec(), ..self.between(around) }
    }

    /// Returns the positions in the route of the flights in a range.
    pub(super) fn positions(&self, flights: &Range<usize>) -> Range<usize> {
        let position = |flight| self.route.partition_point(|it| *it < flight);
        position(flights.start)..position(flights.end)
    }

    /// Returns the legs before and after some positions of the route.
    pub(super) fn around<'l>(&'l self, positions: Range<usize>, flights: &'l [Flight]) -> Turn<'l> {
        let leg = self.route[..positions.start].last().map(|it| flights[*it].last());
        let next = self.route.get(positions.end).map(|it| flights[*it].first());
        Turn { leg: leg.or(self.bounds().leg), next: next.or(self.bounds().next) }
    }

    /// Returns the assigned legs around the slot.
    pub(super) fn bounds(&self) -> Turn<'_> {
        Turn { leg: self.airplane.before.as_ref(), next: self.airplane.after.as_ref() }
    }

    pub(super) fn turns<'l>(&'l self, flights: &'l [Flight]) -> impl Iterator<Item = Turn<'l>> {
        (0..=self.route.len()).map(|at| self.around(at..at, flights))
    }

    /// Returns the periods that overlap the time from `from` to `until`.
    pub(super) fn periods_during(&self, from: i64, until: i64) -> impl Iterator<Item = &Period> {
        let ended = self.latest_ends.partition_point(|ends| *ends <= from);
        let started = self.airplane.periods[ended..].iter().take_while(move |it| it.starts < until);
        started.filter(move |it| from < it.ends)
    }

    /// Returns the number of missed checks that missing this one counts for. It outweighs the checks that it displaces.
    pub(super) fn weight(&self, check: &Period) -> i64 {
        let overlapping = self.periods_during(check.starts, check.ends);
        1 + count(overlapping.filter(|it| check.displaces(it)).count())
    }

    /// Returns whether the airplane has the time for a turn.
    pub(super) fn is_ready(&self, turn: Turn<'_>) -> bool {
        turn.leg.is_none_or(|leg| self.airplane.ready(leg) <= turn.ends())
    }

    /// Returns the violations of a turn in the order of time.
    pub(super) fn violations_of(&self, turn: Turn<'_>) -> impl Iterator<Item = Violation> {
        let airport = turn.leg.map(|leg| leg.to).or(turn.next.map(|leg| leg.from));
        let periods = self.periods_during(turn.starts(), turn.ends());
        let missed = periods.filter(move |it| is_elsewhere(it, airport));

        let connects = turn.next.is_none_or(|leg| Some(leg.from) == airport) && self.is_ready(turn);
        let broken = (!connects).then_some(Violation::Turn(turn.ends()));
        missed.copied().map(Violation::Check).chain(broken)
    }

    pub(super) fn allows(&self, turn: Turn<'_>) -> bool {
        self.violations_of(turn).next().is_none()
    }

    /// Returns whether a flight avoids the airplane's periods and bans, and the airplane can make its stops.
    pub(super) fn can_fly(&self, flight: &Flight) -> bool {
        flight.legs.iter().all(|leg| self.obstacles(leg) == 0)
            && stops(flight).all(|stop| self.allows(stop))
    }

    /// Returns the number of periods that overlap a leg, plus one if the leg breaches a ban.
    pub(super) fn obstacles(&self, leg: &Leg) -> usize {
        self.periods_during(leg.departure, leg.arrival).count()
            + usize::from(!self.airplane.may_serve(leg))
    }

    /// Returns the violations between the flights of the route.
    pub(super) fn violations<'l>(
        &'l self,
        flights: &'l [Flight],
    ) -> impl Iterator<Item = Violation> {
        self.turns(flights).flat_map(|turn| self.violations_of(turn))
    }

    pub(super) fn score(&self, flights: &Flights<'_>) -> Score {
        Score {
            violations: Reverse(self.violations(flights).count()),
            legs: flights.legs_of(self.route.iter().copied()),
            links: self.turns(flights).filter(|turn| turn.keeps_link()).count(),
        }
    }

    /// Returns the check that gives the airplane's position before the first flight, if no leg does.
    fn starting_check(&self, flights: &[Flight]) -> Option<Period> {
        let past = self.periods_during(i64::MIN, flights[0].first().departure);
        let last = past.filter(|period| period.airport.is_some()).last();
        last.copied().filter(|_| self.airplane.before.is_none())
    }

    /// Accepts that no route avoids a violation. A check that the airplane misses even without new flights may stay
    /// missed, so the last such check up to the violation loses its airport. If there is none, the slot closes.
    /// An airplane that may miss any check gives up the missed one, but first the checks that it displaces.
    pub(super) fn give_up(&mut self, violation: Violation, flights: &[Flight]) {
        let Turn { leg, next } = self.bounds();
        let position = leg.map(|leg| leg.to).or(next.map(|leg| leg.from));
        let start = self.starting_check(flights);
        let displaced = |missed: &Period| {
            let mut earlier = self.periods_during(missed.starts, missed.starts.saturating_add(1));
            earlier.find(|it| missed.displaces(it)).copied()
        };
        let first = violation.check().map(|missed| displaced(&missed).unwrap_or(missed));
        let may_miss = |check: &Period| match first {
            Some(first) if self.may_miss_checks => *check == first,
            _ => is_elsewhere(check, position) && Some(*check) != start,
        };

        let mut periods = self.airplane.periods.iter_mut();
        match periods.rfind(|it| it.starts <= violation.time() && may_miss(it)) {
            Some(check) => check.airport = None,
            None => {
                self.closed_by = Some(violation);
                self.route.clear();
            }
        }
    }

    /// Returns the check that explains why the slot has no flights, if there is one.
    pub(super) fn grounding_check(&self, flights: &Flights<'_>) -> Option<Period> {
        if !self.route.is_empty() {
            return None;
        }
        let periods = || self.airplane.periods.iter().copied();

        // Of two past checks at different airports, the earlier one would become the violation.
        let start = self.starting_check(flights);
        let outdated = start.and_then(|start| {
            periods().find(|it| it.starts < start.starts && is_elsewhere(it, start.airport))
        });

        // An airplane without a position could wait for a remote check from the start, but would never leave.
        let has_position = start.is_some() || self.bounds().leg.or(self.bounds().next).is_some();
        let is_remote = |period: &Period| period.airport.is_some_and(|it| !flights.depart_from(it));
        let remote = if has_position { None } else { periods().find(is_remote) };

        outdated.or(remote).or(self.closed_by.and_then(Violation::check))
    }
}

/// Returns whether a period requires another airport than an airplane's known position.
fn is_elsewhere(period: &Period, position: Option<Airport>) -> bool {
    period.airport.zip(position).is_some_and(|(due, position)| due != position)
}

/// Returns the turns between the legs of a flight.
pub(super) fn stops(flight: &Flight) -> impl Iterator<Item = Turn<'_>> {
    flight.legs.windows(2).map(|legs| Turn { leg: legs.first(), next: legs.last() })
}

/// Returns whether each flight is in none of the routes.
pub(super) fn open_flights(slots: &[Slot], flights: &[Flight]) -> Vec<bool> {
    let mut is_open = vec![true; flights.len()];
    for flight in slots.iter().flat_map(|slot| &slot.route) {
        assert!(is_open[*flight], "a flight has one airplane");
        is_open[*flight] = false;
    }
    is_open
}
