//! Ends the violations of a draft and regains its lost flights, with the search that also solves repairs.
//!
//! That search needs memory and time for each pair of an airplane and a flight. It therefore gets *windows*: some
//! airplanes and a range of flights around one fault. The result for a window is kept unless it is worse.

use std::ops::Range;

use super::cover::Cover;
use super::flights::Flights;
use super::proceed;
use super::slot::{Score, Slot, open_flights};
use crate::network::{Network, real};
use crate::problem::{OPEN_LEG_COST, Problem, VIOLATION_COST, count};
use crate::rules::{Departure, Objective, Routes, Rules};
use crate::search::{Effort, Random, search};
use crate::sweep::Sweep;

/// The flights per airplane in the windows of successive rounds. Short windows are cheap, and long ones let airplanes
/// meet that seldom do.
const WINDOW_LENGTHS: [usize; 3] = [16, 32, 64];

/// The maximum numbers of slots and of open flights in a window.
const WINDOW_SLOTS_MAX: usize = 16;
const WINDOW_OPEN_FLIGHTS_MAX: usize = 2000;

/// The number of steps for a window, for each pair of a slot and a flight.
const STEPS_PER_PAIR: usize = 1000;

/// The number of rounds without improvement after which the search ends.
const IDLE_ROUNDS_MAX: usize = 6;

/// Searches around violations and lost flights until none remains, or for about `steps_max` steps.
pub(super) fn search_windows(
    flights: &Flights<'_>,
    slots: &mut [Slot],
    cover: &Cover,
    steps_max: usize,
    stopped: &dyn Fn() -> bool,
) -> Option<()> {
    let airplanes = slots.chunk_by(|slot, next| slot.owner == next.owner).count();
    let flown = cover.is_flown.iter().filter(|is_flown| **is_flown).count();
    let mut draft = Draft::new(flights, slots, cover);
    draft.take_lost_flights(stopped)?;

    let mut idle_rounds = 0;
    for per_airplane in WINDOW_LENGTHS.into_iter().cycle() {
        let before = draft.score();
        let is_optimal = before.violations.0 == 0 && !draft.may_gain(0..flights.len());
        if is_optimal || idle_rounds == IDLE_ROUNDS_MAX || draft.steps >= steps_max {
            break;
        }

        let length = per_airplane * airplanes.max(1) * flights.len() / flown.max(1);
        draft.round(length, steps_max, stopped)?;
        idle_rounds = if draft.score() > before { 0 } else { idle_rounds + 1 };
    }
    Some(())
}

/// Makes every route valid, and lets it take the lost flights that it can. Returns whether a slot had to give up a check
/// or its whole route.
pub(super) fn end_violations(
    flights: &Flights<'_>,
    slots: &mut [Slot],
    cover: &Cover,
    stopped: &dyn Fn() -> bool,
) -> Option<bool> {
    let mut draft = Draft::new(flights, slots, cover);
    let mut has_given_up = false;
    for at in 0..draft.slots.len() {
        while draft.slots[at].closed_by.is_none() {
            let Some(violation) = draft.slots[at].violations(flights).next() else { break };
            proceed(stopped)?;
            draft.reroute_alone(at, |_| true);

            // An airplane without legs has no violations, so the empty route can hide a failure.
            let slot = &draft.slots[at];
            let hidden =
                slot.route.is_empty().then_some(violation).filter(|it| it.check().is_some());
            let Some(violation) = slot.violations(flights).next().or(hidden) else { break };
            draft.replace(at, 0..draft.slots[at].route.len(), Vec::new());
            draft.slots[at].give_up(violation, flights);
            has_given_up = true;
        }
    }

    draft.take_lost_flights(stopped)?;
    Some(has_given_up)
}

/// A plan that may still have violations.
struct Draft<'d> {
    flights: &'d Flights<'d>,
    slots: &'d mut [Slot],
    cover: &'d Cover,
    is_open: Vec<bool>,
    random: Random,
    steps: usize,
}

/// A reason to search around a flight.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Fault {
    flight: usize,
    /// The slot that has a violation at the time of the flight, or `None` if the flight is lost.
    slot: Option<usize>,
}

impl<'d> Draft<'d> {
    fn new(flights: &'d Flights<'_>, slots: &'d mut [Slot], cover: &'d Cover) -> Self {
        let is_open = open_flights(slots, flights);
        Self { flights, slots, cover, is_open, random: Random::default(), steps: 0 }
    }

    fn open_slots(&self) -> impl Iterator<Item = (usize, &Slot)> {
        self.slots.iter().enumerate().filter(|(_, slot)| slot.closed_by.is_none())
    }

    fn score(&self) -> Score {
        self.open_slots().map(|(_, slot)| slot.score(self.flights)).sum()
    }

    /// Returns whether the best plan may have a flight, as far as the cover shows.
    fn is_wanted(&self, flight: usize) -> bool {
        self.cover.is_flown[flight] || !self.cover.is_upper_bound
    }

    /// Returns whether the best plan may have more legs among some flights.
    fn may_gain(&self, range: Range<usize>) -> bool {
        let planned = self.flights.legs_of(range.clone().filter(|it| !self.is_open[*it]));
        planned < self.flights.legs_of(range.filter(|it| self.is_wanted(*it)))
    }

    /// Returns the faults in the order of time.
    fn faults(&self) -> Vec<Fault> {
        let lost = (0..self.flights.len()).filter(|it| self.is_open[*it] && self.is_wanted(*it));
        let mut faults: Vec<Fault> = lost.map(|flight| Fault { flight, slot: None }).collect();
        for (at, slot) in self.open_slots() {
            faults.extend(slot.violations(self.flights).map(|violation| {
                let earlier = self.flights.departing(i64::MIN, violation.time());
                Fault { flight: earlier.end.saturating_sub(1), slot: Some(at) }
            }));
        }
        faults.sort_unstable();
        faults
    }

    /// Searches overlapping windows of `length` flights, which together contain all faults.
    fn round(&mut self, length: usize, steps_max: usize, stopped: &dyn Fn() -> bool) -> Option<()> {
        let faults = self.faults();
        self.steps += self.flights.len();

        let mut rest = faults.as_slice();
        while let Some(first) = rest.first().filter(|_| self.steps < steps_max) {
            let start = first.flight.saturating_sub(length / 4 + self.random.below(length / 2));
            let range = start..self.flights.len().min(start + length);
            let inside;
            (inside, rest) =
                rest.split_at(rest.partition_point(|it| it.flight <= start + length - length / 4));

            if inside.iter().any(|it| it.slot.is_some()) || self.may_gain(range.clone()) {
                let slots = self.choose_slots(&range, inside);
                self.search_window(&slots, range, stopped)?;
            }
        }
        Some(())
    }

    /// Returns the slots for a window. Up to half are those with violations, and the others are random.
    fn choose_slots(&mut self, range: &Range<usize>, faults: &[Fault]) -> Vec<usize> {
        let [from, until] =
            [range.start, range.end - 1].map(|flight| self.flights[flight].first().departure);
        let overlaps = |slot: &Slot| slot.bounds().starts() <= until && from < slot.bounds().ends();
        let mut slots: Vec<usize> =
            self.open_slots().filter(|(_, slot)| overlaps(slot)).map(|(at, _)| at).collect();
        self.steps += self.slots.len();
        self.random.shuffle(&mut slots);

        let is_faulty = |slot: &mut usize| faults.iter().any(|it| it.slot == Some(*slot));
        let mut chosen: Vec<usize> =
            slots.extract_if(.., is_faulty).take(WINDOW_SLOTS_MAX / 2).collect();
        chosen.extend(slots);
        chosen.truncate(WINDOW_SLOTS_MAX);
        chosen
    }

    fn search_window(
        &mut self,
        slots: &[usize],
        range: Range<usize>,
        stopped: &dyn Fn() -> bool,
    ) -> Option<()> {
        let positions = |slot: &Slot| slot.positions(&range);
        let parts = slots.iter().map(|at| &self.slots[*at]);
        let mut parts: Vec<Slot> = parts.map(|it| it.part(positions(it), self.flights)).collect();
        let before: Score = parts.iter().map(|part| part.score(self.flights)).sum();

        let mut open: Vec<usize> = range.clone().filter(|it| self.is_open[*it]).collect();
        open.sort_by_key(|flight| !self.cover.is_flown[*flight]);
        open.truncate(WINDOW_OPEN_FLIGHTS_MAX);
        let window = Window::new(self.flights, &parts, open);
        let steps = STEPS_PER_PAIR * parts.len() * window.flights.len();
        self.steps += steps;

        let known: Routes = parts.iter().map(|part| window.departures(&part.route)).collect();
        let rules = window.rules(VIOLATION_COST);
        let routes =
            search(&window.problem, &rules, Some(&known), Effort::of_steps(steps), stopped)?;
        for (part, route) in parts.iter_mut().zip(&routes) {
            part.route = window.route(route);
        }

        let can_fly = |part: &Slot| part.route.iter().all(|it| part.can_fly(&self.flights[*it]));
        let after: Score = parts.iter().map(|part| part.score(self.flights)).sum();
        if after >= before && parts.iter().all(can_fly) {
            for at in slots {
                self.replace(*at, positions(&self.slots[*at]), Vec::new());
            }
            for (at, part) in slots.iter().zip(parts) {
                self.replace(*at, positions(&self.slots[*at]), part.route);
            }
        }
        Some(())
    }

    /// Lets each valid route take the lost flights that it can. Unlike a window, this can change a whole season.
    fn take_lost_flights(&mut self, stopped: &dyn Fn() -> bool) -> Option<()> {
        let cover = self.cover;
        if self.score().legs >= cover.legs(self.flights) {
            return Some(());
        }
        for at in 0..self.slots.len() {
            proceed(stopped)?;
            let slot = &self.slots[at];
            if slot.closed_by.is_none() && slot.violations(self.flights).next().is_none() {
                self.reroute_alone(at, |flight| cover.is_flown[flight]);
            }
        }
        Some(())
    }

    /// Gives a slot its best route over its own flights and those open flights that are `offered`.
    fn reroute_alone(&mut self, at: usize, offered: impl Fn(usize) -> bool) {
        let (flights, slot) = (self.flights, &self.slots[at]);
        let during = flights.departing(slot.bounds().starts(), slot.bounds().ends());
        let open = during.filter(|it| self.is_open[*it] && offered(*it));
        let open = open.filter(|it| slot.can_fly(&flights[*it])).collect();
        let window = Window::new(flights, std::slice::from_ref(slot), open);

        // A leg is worth more than all links, and a violation costs more than all legs.
        let leg_reward = OPEN_LEG_COST * count(window.flights.len());
        let rewards = window.problem.flights.iter().map(|it| leg_reward * count(it.legs.len()));
        let rules = window.rules(rewards.clone().sum::<i64>() + leg_reward + 1);
        let costs: Vec<f64> = rewards.map(|reward| -real(reward)).collect();
        let network = Network::new(&rules[0], window.problem.airports());
        let mut departures = Vec::new();
        Sweep::default().cheapest(&network, &costs, &mut departures);

        let mut rerouted = slot.clone();
        rerouted.route = window.route(&departures);
        if rerouted.score(flights) > slot.score(flights) {
            self.replace(at, 0..slot.route.len(), rerouted.route);
        }
    }

    /// Replaces the flights at some positions of a slot's route.
    fn replace(&mut self, slot: usize, positions: Range<usize>, flights: Vec<usize>) {
        for flight in self.slots[slot].route.splice(positions, flights.iter().copied()) {
            self.is_open[flight] = true;
        }
        for flight in flights {
            self.is_open[flight] = false;
        }
    }
}

/// Some slots with their flights and some open ones, as a problem for the search.
struct Window {
    problem: Problem,
    /// The position in the fleet of each of the problem's flights.
    flights: Vec<usize>,
}

impl Window {
    fn new(all: &Flights<'_>, slots: &[Slot], mut flights: Vec<usize>) -> Self {
        flights.extend(slots.iter().flat_map(|slot| &slot.route));
        flights.sort_unstable();
        let problem = Problem {
            start: i64::MIN,
            airplanes: slots.iter().map(|slot| slot.airplane.clone()).collect(),
            flights: flights.iter().map(|flight| all[*flight].clone()).collect(),
        };
        Self { problem, flights }
    }

    fn rules(&self, violation_cost: i64) -> Vec<Rules<'_>> {
        Rules::without_legs(&self.problem, Objective::of_season(violation_cost))
    }

    fn departures(&self, route: &[usize]) -> Vec<Departure> {
        let flights = route.iter().map(|flight| self.flights.partition_point(|it| it < flight));
        let time = |flight: usize| self.problem.flights[flight].first().departure;
        flights.map(|flight| Departure { flight, time: time(flight) }).collect()
    }

    fn route(&self, departures: &[Departure]) -> Vec<usize> {
        departures.iter().map(|departure| self.flights[departure.flight]).collect()
    }
}
