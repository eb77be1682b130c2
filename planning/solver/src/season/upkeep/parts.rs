//! Repairs a plan in overlapping parts, between which every airplane returns to its own flights.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::ops::Range;

use super::Task;
use super::draft::{Draft, Mixed};
use super::line::{Line, ferries_during};
use crate::problem::{Flight, Leg, OPEN_LEG_COST, Problem, VIOLATION_COST};
use crate::rules::{Departure, Objective, Routes, Rules};
use crate::search::{Effort, search};
use crate::season::cover::Cover;
use crate::season::flights::Flights;
use crate::season::slot::Slot;
use crate::solve::parts;

/// The maximum product of the airplanes and the legs of one search.
const SIZE_MAX: usize = 250_000;

/// The maximum number of airplanes in one search. A larger fleet is divided, or its parts would last only hours.
const AIRPLANES_MAX: usize = 128;

/// The limits of one search.
const STEPS_MAX: usize = 400_000_000;
const IDLE_PASSES_MAX: usize = 2;

/// The highest cost of a ferry flight in the search, at which two of them still cost less than a violation.
const FERRY_COST_MAX: i64 = VIOLATION_COST / 5;

fn ranges(task: &Task) -> Vec<Range<usize>> {
    let airplanes = task.fleet.airplanes.len().max(1);
    let groups = airplanes.div_ceil(AIRPLANES_MAX);
    parts(&task.fleet.flights, SIZE_MAX / airplanes.div_ceil(groups) * groups, task.part_duration)
}

pub(super) fn has_mostly_open_part(task: &Task) -> bool {
    let open = |flights: &[Flight]| flights.iter().filter(|it| it.owner.is_none()).count();
    ranges(task).into_iter().any(|range| 2 * open(&task.fleet.flights[range.clone()]) > range.len())
}

/// Improves each part that is not `settled`, and adds those that stay unchanged to that set.
pub(super) fn repair(
    task: &Task,
    draft: &mut Draft<'_>,
    settled: &mut BTreeSet<u64>,
    stopped: &dyn Fn() -> bool,
) -> Option<()> {
    let groups = task.fleet.airplanes.len().div_ceil(AIRPLANES_MAX);
    for range in ranges(task) {
        for group in 0..groups {
            let part = Part::of(draft, range.clone(), |owner| owner % groups == group);
            let fingerprint = part.fingerprint();
            if part.flights.is_empty() || part.lines.is_empty() || settled.contains(&fingerprint) {
                continue;
            }

            let current =
                Draft { flights: &part.flights, rules: draft.rules, lines: part.lines.clone() };
            let repaired = solve(&current, task.turn_max, stopped)?;
            if repaired.cost() < current.cost() {
                part.store(repaired.lines, draft);
            } else {
                settled.insert(fingerprint);
            }
        }
    }
    Some(())
}

/// Some lines of a draft, cut to a range of its flights.
struct Part {
    range: Range<usize>,
    /// The flights of these lines and the open ones, and their positions in the draft.
    flights: Vec<Flight>,
    flight_sources: Vec<usize>,
    /// The lines, whose routes refer to `flights`, and their positions in the draft.
    lines: Vec<Line>,
    line_sources: Vec<usize>,
}

impl Part {
    fn of(draft: &Draft<'_>, range: Range<usize>, includes: impl Fn(usize) -> bool) -> Self {
        let all = draft.flights;
        let owners = draft.owners();
        let mut flight_sources: Vec<usize> = range.clone().collect();
        flight_sources.retain(|flight| owners[*flight].is_none_or(&includes));
        let flights = flight_sources.iter().map(|flight| all[*flight].clone()).collect();

        let [from, until] = [range.start, range.end - 1].map(|it| all[it].first().departure);
        let (mut lines, mut line_sources) = (Vec::new(), Vec::new());
        for (at, line) in draft.lines.iter().enumerate().filter(|it| includes(it.1.slot.owner)) {
            let positions = line.slot.positions(&range);
            let around = line.slot.around(positions.clone(), all);
            if positions.is_empty() && (until < around.starts() || around.ends() <= from) {
                continue;
            }
            let mut slot = line.slot.part(positions, all);
            for flight in &mut slot.route {
                *flight = flight_sources.partition_point(|it| it < flight);
            }
            lines.push(Line {
                slot,
                ferries: line.ferries[ferries_during(&line.ferries, around)].to_vec(),
            });
            line_sources.push(at);
        }
        Self { range, flights, flight_sources, lines, line_sources }
    }

    fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.flights.hash(&mut hasher);
        for Line { slot, ferries } in &self.lines {
            (slot.owner, &slot.airplane, &slot.route, ferries).hash(&mut hasher);
        }
        hasher.finish()
    }

    fn store(&self, lines: Vec<Line>, draft: &mut Draft<'_>) {
        for (at, Line { slot, ferries }) in self.line_sources.iter().zip(lines) {
            let line = &mut draft.lines[*at];
            line.ferries.splice(ferries_during(&line.ferries, slot.bounds()), ferries);
            let positions = line.slot.positions(&self.range);
            line.slot.route.splice(positions, slot.route.iter().map(|it| self.flight_sources[*it]));
        }
    }
}

/// Returns the cheapest plan that the search finds for a part. It skips the search if the flow shows no gain.
fn solve<'d>(current: &Draft<'d>, turn_max: i64, stopped: &dyn Fn() -> bool) -> Option<Draft<'d>> {
    let mut best = current.clone();
    best.reroute(stopped)?;
    let slots = best.reachable_slots(stopped)?;
    let flights = Flights::of_slots(best.flights, &slots, best.rules);
    let cover = Cover::of_slots(&flights, &slots, stopped)?;

    let mut reachable = best.clone();
    for (line, slot) in reachable.lines.iter_mut().zip(&slots) {
        line.slot.airplane.clone_from(&slot.airplane);
    }
    let cost = reachable.cost();
    let price = cost.price + best.flights.iter().map(Flight::worth).sum::<i64>();
    if cost.violations == 0 && cost.missed_checks == 0 && price <= cover.cost_min {
        return Some(best);
    }

    let mut proposal = propose(&best, &slots, cover.ferries, turn_max, stopped)?;
    proposal.reroute(stopped)?;
    Some(if proposal.cost() < best.cost() { proposal } else { best })
}

/// Searches from a `known` plan. The airplanes can take its ferry flights and the `offered` ones.
fn propose<'d>(
    known: &Draft<'d>,
    slots: &[Slot],
    offered: Vec<Leg>,
    turn_max: i64,
    stopped: &dyn Fn() -> bool,
) -> Option<Draft<'d>> {
    let ferry_cost = known.rules.map(|rules| rules.cost.min(FERRY_COST_MAX));
    let ferries = known.lines.iter().flat_map(|line| &line.ferries).copied().chain(offered);
    let mixed =
        Mixed::new(&searched_flights(known, turn_max), ferries.collect(), -ferry_cost.unwrap_or(0));
    let airplanes = slots.iter().map(|slot| slot.airplane.clone()).collect();
    let problem = Problem { start: i64::MIN, airplanes, flights: mixed.flights.clone() };

    // Rerouting ends a violation with about two ferry flights, which can each displace a leg.
    let violation_cost = ferry_cost.map_or(VIOLATION_COST, |cost| 2 * (cost + OPEN_LEG_COST));
    let objective = Objective::of_season(violation_cost);
    let rules = Rules::without_legs(&problem, objective);

    let departure =
        |flight: usize| Departure { flight, time: problem.flights[flight].first().departure };
    let routes = mixed.routes(&known.lines).into_iter().zip(slots).map(|(route, slot)| {
        route.into_iter().filter(|it| slot.can_fly(&problem.flights[*it])).map(departure).collect()
    });
    let routes: Routes = routes.collect();
    let effort = Effort { idle_passes_max: IDLE_PASSES_MAX, ..Effort::of_steps(STEPS_MAX) };
    let routes = search(&problem, &rules, Some(&routes), effort, stopped)?;

    let mut proposal = known.clone();
    for (line, route) in proposal.lines.iter_mut().zip(routes) {
        mixed.set_route(line, route.into_iter().map(|it| it.flight));
    }
    Some(proposal)
}

/// Returns the flights with lines as their owners, and with the plan's own turns as links. These replace the links that
/// contradict them, and those between different airplanes. The search would otherwise move legs just to restore these.
fn searched_flights(draft: &Draft<'_>, turn_max: i64) -> Vec<Flight> {
    let owners: BTreeMap<usize, usize> =
        draft.flights.iter().filter_map(|it| Some((it.first().id, it.owner?))).collect();
    let turns = planned_turns(draft.flights, turn_max);
    let taken: BTreeSet<usize> = turns.values().copied().collect();

    let mut flights = draft.flights.to_vec();
    for flight in &mut flights {
        let (owner, departure) = (flight.owner, flight.first().departure);
        let holds = |Line { slot, .. }: &Line| {
            Some(slot.owner) == owner && departure < slot.bounds().ends()
        };
        flight.owner = draft.lines.iter().position(holds);

        let is_free = |next: &usize| {
            !taken.contains(next) && owner.zip(owners.get(next)).is_none_or(|(a, b)| a == *b)
        };
        for leg in &mut flight.legs {
            leg.onward = turns.get(&leg.id).copied().or(leg.onward.filter(is_free));
        }
    }
    flights
}

/// Returns the id of the leg that follows each flight on its owner within `turn_max`, by the id of the flight's last leg.
fn planned_turns(flights: &[Flight], turn_max: i64) -> BTreeMap<usize, usize> {
    let (mut turns, mut last_legs) = (BTreeMap::new(), BTreeMap::new());
    for flight in flights.iter().filter(|it| it.owner.is_some()) {
        let next = flight.first();
        if let Some(leg) = last_legs.insert(flight.owner, flight.last())
            && leg.to == next.from
            && (leg.minimum..=turn_max).contains(&next.departure.saturating_sub(leg.arrival))
        {
            turns.insert(leg.id, next.id);
        }
    }
    turns
}
