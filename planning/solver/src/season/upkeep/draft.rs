//! The lines of all airplanes, and their translation from a [`Task`] and into a [`Routing`].

use std::collections::BTreeSet;

use super::cost::Cost;
use super::line::{Line, ferries_during};
use super::{Routing, Task, reroute};
use crate::problem::{Airport, Flight, Leg};
use crate::season::flights::Flights;
use crate::season::slot::{Slot, Turn};
use crate::season::{FerryRules, NEW_FERRY, give_up_unreachable, proceed};

#[derive(Clone)]
pub(super) struct Draft<'d> {
    /// The flights, with the owners from which moves are counted.
    pub(super) flights: &'d [Flight],
    pub(super) rules: Option<&'d FerryRules>,
    /// The lines, ordered by airplane and time.
    pub(super) lines: Vec<Line>,
}

impl<'d> Draft<'d> {
    /// Returns the current plan, without the lines that no step could change.
    pub(super) fn of(task: &'d Task) -> Self {
        let flights = Flights::of(&task.fleet);
        let mut owned = vec![Vec::new(); task.fleet.airplanes.len()];
        for (at, flight) in flights.iter().enumerate() {
            if let Some(owner) = flight.owner {
                owned[owner].push(at);
            }
        }

        let mut lines = Vec::new();
        for (owner, airplane) in task.fleet.airplanes.iter().enumerate() {
            let season = Slot::of(owner, airplane.without_legs());
            let (mut route, mut ferries) =
                (owned[owner].as_slice(), task.ferries[owner].as_slice());
            for turn in airplane.turns() {
                let until = Turn { leg: None, ..turn };
                let (own, own_ferries);
                (own, route) = route.split_at(
                    route.partition_point(|it| flights[*it].first().departure < turn.ends()),
                );
                (own_ferries, ferries) = ferries.split_at(ferries_during(ferries, until).end);

                let mut line = Line { slot: season.between(turn), ferries: own_ferries.to_vec() };
                line.slot.route = own.to_vec();
                close_ends(&mut line, task, &flights);
                let is_empty = own.is_empty() && own_ferries.is_empty();
                if !is_empty
                    || flights.any_between(turn.starts(), turn.ends())
                    || line.cost(&flights, None) != Cost::ZERO
                {
                    lines.push(line);
                }
            }
        }
        Self { flights: &task.fleet.flights, rules: task.rules.as_ref(), lines }
    }

    pub(super) fn cost(&self) -> Cost {
        self.lines.iter().map(|line| line.cost(self.flights, self.rules)).sum()
    }

    /// Returns the airplane of each flight.
    pub(super) fn owners(&self) -> Vec<Option<usize>> {
        let mut owners = vec![None; self.flights.len()];
        for Line { slot, .. } in &self.lines {
            for flight in &slot.route {
                assert!(owners[*flight].replace(slot.owner).is_none(), "a flight has one airplane");
            }
        }
        owners
    }

    /// Gives each line its cheapest route over its own and the open flights, until none gains by that.
    pub(super) fn reroute(&mut self, stopped: &dyn Fn() -> bool) -> Option<()> {
        let (flights, rules) = (self.flights, self.rules);
        let owners = self.owners();
        let mut open: BTreeSet<usize> =
            (0..flights.len()).filter(|it| owners[*it].is_none()).collect();

        let mut has_changed = true;
        while std::mem::take(&mut has_changed) {
            for line in &mut self.lines {
                proceed(stopped)?;
                let bounds = line.slot.bounds();
                let first = flights.partition_point(|it| it.first().departure < bounds.starts());
                let during = open
                    .range(first..)
                    .take_while(|it| flights[**it].first().departure < bounds.ends());
                let offered = line.slot.route.iter().chain(during).copied();

                let rerouted = reroute::cheapest(line, flights, offered, rules);
                if rerouted.cost(flights, rules) < line.cost(flights, rules) {
                    open.extend(&line.slot.route);
                    for flight in &rerouted.slot.route {
                        open.remove(flight);
                    }
                    *line = rerouted;
                    has_changed = true;
                }
            }
        }
        Some(())
    }

    /// Returns an empty slot for each line, in which the checks that the airplane cannot reach have no airport.
    pub(super) fn reachable_slots(&self, stopped: &dyn Fn() -> bool) -> Option<Vec<Slot>> {
        let mut slots = Vec::new();
        for line in &self.lines {
            proceed(stopped)?;
            let mut slot = if self.rules.is_some() {
                let own = line.slot.route.iter().copied();
                reroute::cheapest(line, self.flights, own, self.rules)
                    .without_missed_checks(self.flights)
            } else {
                line.slot.clone()
            };
            slot.route.clear();
            slot.may_miss_checks = true;
            slots.push(slot);
        }

        if self.rules.is_none() {
            let flights = Flights::of_slots(self.flights, &slots, None);
            give_up_unreachable(&mut slots, &flights, stopped)?;
        }
        Some(slots)
    }

    /// Returns the routing of this draft if it is better than the `current` one, and otherwise that one's.
    pub(super) fn finish(self, current: &Self, task: &Task) -> Routing {
        let is_better = self.cost() < current.cost();
        if is_better { self } else { current.clone() }.into_routing(task, is_better)
    }

    /// Returns the routing of this draft. If it `is_better` than the task's, its new ferry flights get their final times.
    pub(super) fn into_routing(mut self, task: &Task, is_better: bool) -> Routing {
        if is_better && let Some(rules) = self.rules {
            let used = self.lines.iter().flat_map(|line| &line.ferries);
            let used: BTreeSet<usize> = used.map(|leg| leg.id).collect();
            let mut unused = rules.stored.clone();
            unused.retain(|leg| !used.contains(&leg.id));
            for line in &mut self.lines {
                line.settle_ferries(self.flights, rules, &mut unused);
            }
        }

        let mut ferries = vec![Vec::new(); task.ferries.len()];
        for line in &self.lines {
            ferries[line.slot.owner].extend(&line.ferries);
        }
        Routing { owners: self.owners(), ferries, is_better }
    }
}

/// Gives an airplane's first line its starting airport, and frees its last line of the checks after the season.
fn close_ends(line: &mut Line, task: &Task, flights: &Flights<'_>) {
    if line.slot.airplane.after.is_none() {
        // A ferry flight that already leads to the next check still serves.
        let end = task.fleet.season.end;
        let last = line.legs(flights).pop().filter(|leg| line.ferries.last() == Some(leg));
        let mut checks = line.slot.airplane.periods.iter().filter(|it| it.airport.is_some());
        let served = last.and_then(|leg| {
            checks.find(|it| leg.arrival <= it.starts).filter(|it| it.airport == Some(leg.to))
        });
        let until = served.map_or(end, |check| check.starts.max(end));
        line.slot.ignore_checks_after(until);
    }

    if line.slot.airplane.before.is_none()
        && let Some(airport) = origin(line, task, flights)
    {
        // All steps start from the leg before a slot, so an imaginary one states the position.
        let position = Leg { id: NEW_FERRY, from: airport, to: airport, ..Leg::default() };
        line.slot.airplane.before =
            Some(Leg { departure: i64::MIN, arrival: i64::MIN + 1, ..position });
    }
}

/// Returns the airport of an airplane's last past check, or else that of its first leg, unless a check precedes that leg.
fn origin(line: &Line, task: &Task, flights: &Flights<'_>) -> Option<Airport> {
    let is_served = |airport: Airport| flights.iter().any(|it| it.first().from == airport);
    // Without ferry flights, a position outside the network would cost a flying airplane all its legs.
    let can_leave = |airport: &Airport| {
        task.rules.is_some() || line.slot.route.is_empty() || is_served(*airport)
    };
    let check_before = |time| {
        line.slot
            .periods_during(i64::MIN, time)
            .filter_map(|it| it.airport)
            .last()
            .filter(can_leave)
    };

    let start = task.rules.as_ref().map_or(task.fleet.season.start, |it| it.window.start);
    check_before(start).or_else(|| {
        // A ferry flight from the airport of a cancelled check gives no position.
        let first = line.legs(flights).into_iter().find(|leg| is_served(leg.from))?;
        check_before(first.departure).is_none().then_some(first.from)
    })
}

/// The flights of a draft together with some ferry flights, for the steps that only know ordinary flights.
pub(super) struct Mixed {
    /// All of them in departure order.
    pub(super) flights: Vec<Flight>,
    /// The position of each in the draft's flights, followed by `ferries`.
    sources: Vec<usize>,
    ferries: Vec<Leg>,
}

impl Mixed {
    /// Gives each ferry flight the same `worth`.
    pub(super) fn new(scheduled: &[Flight], ferries: Vec<Leg>, worth: i64) -> Self {
        let added = ferries.iter().map(|leg| Flight::open(vec![Leg { worth, ..*leg }]));
        let mut all: Vec<_> = scheduled.iter().cloned().chain(added).enumerate().collect();
        all.sort_by_key(|(_, flight)| flight.first().departure);
        let (sources, flights) = all.into_iter().unzip();
        Self { flights, sources, ferries }
    }

    /// Returns the routes of lines whose ferry flights were the first to be mixed in.
    pub(super) fn routes(&self, lines: &[Line]) -> Vec<Vec<usize>> {
        let mut positions = vec![0; self.sources.len()];
        for (position, source) in self.sources.iter().enumerate() {
            positions[*source] = position;
        }

        let mut ferries = self.flights.len() - self.ferries.len()..;
        let route = |line: &Line| {
            let sources =
                line.slot.route.iter().copied().chain(ferries.by_ref().take(line.ferries.len()));
            let mut route: Vec<usize> = sources.map(|source| positions[source]).collect();
            route.sort_unstable();
            route
        };
        lines.iter().map(route).collect()
    }

    /// Replaces the flights and the ferry flights of a line.
    pub(super) fn set_route(&self, line: &mut Line, route: impl Iterator<Item = usize>) {
        line.slot.route.clear();
        line.ferries.clear();
        for source in route.map(|flight| self.sources[flight]) {
            match source.checked_sub(self.flights.len() - self.ferries.len()) {
                Some(ferry) => line.ferries.push(self.ferries[ferry]),
                None => line.slot.route.push(source),
            }
        }
    }
}
