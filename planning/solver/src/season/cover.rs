//! Chooses the flights that the fleet could fly if its airplanes were interchangeable.
//!
//! Airplanes flow through the [`Timeline`]. Flights and links earn rewards. The time from the end of a gap to the start
//! of the airplane's next one is a *duty*, which any airplane can serve, and which earns more than any route.

use super::flights::Flights;
use super::flow::{Arc, Flow, Shortcuts};
use super::gap::{self, Gap};
use super::slot::Slot;
use super::timeline::Timeline;
use super::{FerryRules, proceed};
use crate::problem::{Airport, Leg, OPEN_LEG_COST, Period, count};

/// The worth of a duty, which is more than that of an airplane's legs in a year.
const DUTY_WORTH: i64 = OPEN_LEG_COST << 12;

/// The highest cost of a ferry flight in the flow. A duty is worth the flights to it and back.
const FERRY_COST_MAX: i64 = DUTY_WORTH / 4;

/// The reward for a link. A ferry flight costs 1 more for each doubling of its block time, which stays below that.
const LINK_REWARD: i64 = 64;

pub(super) struct Cover {
    /// Whether each flight is flown.
    pub(super) is_flown: Vec<bool>,
    /// The number of airplanes in a gap that stay past each node.
    pub(super) waiting: Vec<i32>,
    /// Whether no plan has more legs. That is uncertain if a duty was guessed or not served.
    pub(super) is_upper_bound: bool,
    /// The ferry flights.
    pub(super) ferries: Vec<Leg>,
    /// A lower bound for the cost of the left legs and the ferry flights of any plan that meets all checks.
    pub(super) cost_min: i64,
}

/// A time in which one airplane is away from the nodes.
#[derive(Clone, Copy)]
struct Duty {
    leaves: usize,
    /// The node at which the airplane is available again, if any.
    returns: Option<usize>,
    /// Whether the duty represents a period without an airport, and therefore lies within a gap.
    is_guessed: bool,
}

/// The airplanes and the duties of a flow.
struct Demand<'d> {
    flights: &'d Flights<'d>,
    timeline: &'d Timeline,
    /// The first node of each airplane whose position is known.
    positions: Vec<usize>,
    /// The number of airplanes that can start anywhere.
    unplaced: i32,
    duties: Vec<Duty>,
}

impl Cover {
    pub(super) fn of_slots(
        flights: &Flights<'_>,
        slots: &[Slot],
        stopped: &dyn Fn() -> bool,
    ) -> Option<Self> {
        let gaps = gap::usable(slots, flights);
        Self::best(flights, slots, &gaps, &Timeline::new(flights, &gaps), stopped)
    }

    /// Returns the cover with the lowest cost, and among those with the most links.
    pub(super) fn best(
        flights: &Flights<'_>,
        slots: &[Slot],
        gaps: &[Gap],
        timeline: &Timeline,
        stopped: &dyn Fn() -> bool,
    ) -> Option<Self> {
        let mut demand = Demand::new(flights, slots, gaps, timeline);
        let mut cover = demand.solve(stopped)?;

        if !demand.place_periods(slots, gaps, cover.waiting.clone()) {
            let legs_max = cover.legs(flights);
            cover = Self { cost_min: cover.cost_min, ..demand.solve(stopped)? };
            cover.is_upper_bound &= cover.legs(flights) == legs_max;
        }
        if gaps.iter().any(|gap| gap.is_narrowed(flights)) {
            cover.is_upper_bound = false;
            cover.cost_min = 0;
        }
        Some(cover)
    }

    pub(super) fn legs(&self, flights: &Flights<'_>) -> usize {
        flights.legs_of((0..flights.len()).filter(|flight| self.is_flown[*flight]))
    }
}

impl<'d> Demand<'d> {
    fn new(flights: &'d Flights<'_>, slots: &[Slot], gaps: &[Gap], timeline: &'d Timeline) -> Self {
        let mut demand =
            Self { flights, timeline, positions: Vec::new(), unplaced: 0, duties: Vec::new() };
        let start = |gap: &Gap| Some(timeline.node(gap.from?, gap.starts));

        for gaps in gaps.chunk_by(|gap, next| slots[gap.slot].owner == slots[next.slot].owner) {
            match start(&gaps[0]) {
                Some(node) => demand.positions.push(node),
                None => demand.unplaced += 1,
            }
            for (at, gap) in gaps.iter().enumerate() {
                let Some(airport) = gap.to else { continue };
                let leaves = timeline.node(airport, gap.due(flights));
                let returns = gaps.get(at + 1).and_then(start);
                demand.duties.push(Duty { leaves, returns, is_guessed: false });
            }
        }
        demand
    }

    /// Adds a duty for each period without an airport, at the busiest airport at which an airplane is `waiting` anyway,
    /// or else at the busiest one. Returns whether all periods have found a waiting airplane.
    fn place_periods(&mut self, slots: &[Slot], gaps: &[Gap], mut waiting: Vec<i32>) -> bool {
        let (flights, timeline) = (self.flights, self.timeline);
        let mut has_found_all = true;
        for gap in gaps {
            for period in merged_periods(&slots[gap.slot], gap) {
                let nodes = |airport: Airport| {
                    let due = period.starts.saturating_add(flights.turn_time(airport));
                    let leaves = timeline.node_until(airport, due.min(period.ends - 1));
                    (leaves, timeline.node(airport, period.ends))
                };
                let has_airplane = |airport: &Airport| {
                    let (leaves, returns) = nodes(*airport);
                    timeline.wait(leaves, returns).all(|node| waiting[node] > 0)
                };

                // Without the time for a flight on one side, the period is at that end of the gap.
                let start = gap.from.filter(|_| !flights.any_between(gap.starts, period.starts));
                let end = gap.to.filter(|_| !flights.any_between(period.ends, gap.ends));
                let idle = || flights.airports.iter().copied().find(has_airplane);
                let airport = start.or(end).or_else(idle).unwrap_or(flights.airports[0]);
                has_found_all &= has_airplane(&airport);

                let (leaves, returns) = nodes(airport);
                timeline.wait(leaves, returns).for_each(|node| waiting[node] -= 1);
                self.duties.push(Duty { leaves, returns: Some(returns), is_guessed: true });
            }
        }
        has_found_all
    }

    /// Returns the number of airplanes that appear at each node, less those that leave for a duty.
    fn changes<'a>(&self, duties: impl Iterator<Item = &'a Duty>) -> Vec<i32> {
        let mut changes = vec![0; self.timeline.nodes.len()];
        for node in &self.positions {
            changes[*node] += 1;
        }
        for duty in duties {
            changes[duty.leaves] -= 1;
            if let Some(node) = duty.returns {
                changes[node] += 1;
            }
        }
        changes
    }

    fn solve(&mut self, stopped: &dyn Fn() -> bool) -> Option<Cover> {
        self.duties.sort_by_key(|duty| duty.leaves);
        let network = Network::of(self);
        let excess = network.unplaced - self.unplaced;
        let ferries = self.flights.ferries.map(|rules| FerryArcs { demand: self, rules });
        let shortcuts = ferries.as_ref().map(|it| -> &dyn Shortcuts { it });

        // Each path adds or removes one airplane. A fleet is usually close to the size that serves everything.
        let mut flow;
        if i64::from(excess) <= count(self.positions.len()) + i64::from(self.unplaced) {
            flow = Flow::full(network.nodes, &network.arcs, shortcuts);
            for _ in 0..excess {
                proceed(stopped)?;
                flow.send(network.sink, network.source);
            }
        } else {
            flow = Flow::empty(network.nodes, &network.arcs, shortcuts);
            let unplaced = (0..self.unplaced).map(|_| &network.source);
            for node in self.positions.iter().chain(unplaced) {
                proceed(stopped)?;
                flow.send(*node, network.sink);
            }
        }
        Some(self.cover_of(&network, &flow))
    }

    fn cover_of(&self, network: &Network, flow: &Flow<'_>) -> Cover {
        let timeline = self.timeline;
        let is_used = |arc: &usize| flow.units(*arc) > 0;
        let is_flown: Vec<bool> = network.flight_arcs.iter().map(is_used).collect();

        let duties = self.duties.iter().zip(&network.duty_arcs);
        let served = duties.filter(|(duty, arc)| is_used(arc) && !duty.is_guessed);
        let mut waiting = self.changes(served.map(|(duty, _)| duty));
        for (first_node, count) in waiting[..self.flights.airports.len()].iter_mut().enumerate() {
            *count += flow.units(first_node);
        }
        // Spare airplanes wait where they meet the most others.
        waiting[usize::from(self.flights.airports[0])] += (self.unplaced - network.unplaced).max(0);
        for flight in (0..is_flown.len()).filter(|flight| is_flown[*flight]) {
            waiting[timeline.departures[flight]] -= 1;
            waiting[timeline.arrivals[flight]] += 1;
        }

        let left = self.flights.iter().zip(&is_flown).filter(|(_, is_flown)| !**is_flown);
        let mut cost: i64 = left.map(|(flight, _)| flight.worth()).sum();
        let mut ferries = Vec::new();
        if let Some(rules) = self.flights.ferries {
            for (tail, head) in flow.used_shortcuts() {
                waiting[tail] -= 1;
                waiting[head] += 1;
                cost += rules.cost.min(FERRY_COST_MAX);
                let (time, from) = timeline.nodes[tail];
                ferries.extend(rules.leg(from, timeline.nodes[head].1, time));
            }
        }
        timeline.accumulate(&mut waiting);

        let is_upper_bound = network.duty_arcs.iter().all(is_used);
        let cost_min = if is_upper_bound { cost } else { 0 };
        Cover { is_flown, waiting, is_upper_bound, ferries, cost_min }
    }

    /// Returns the reward for one unit of worth, which exceeds that for all links.
    fn unit_reward(&self) -> i64 {
        LINK_REWARD * (count(self.flights.len()) + 1)
    }
}

/// The ferry flights from each node of the timeline to each other airport.
struct FerryArcs<'f> {
    demand: &'f Demand<'f>,
    rules: &'f FerryRules,
}

impl Shortcuts for FerryArcs<'_> {
    fn earlier(&self, tail: usize) -> Option<usize> {
        *self.demand.timeline.previous.get(tail)?
    }

    fn visit(&self, tail: usize, visit: &mut dyn FnMut(usize, i64)) {
        let Demand { flights, timeline, .. } = self.demand;
        let Some((time, from)) = timeline.nodes.get(tail) else { return };
        let cost = self.rules.cost.min(FERRY_COST_MAX) * self.demand.unit_reward();
        for leg in flights.airports.iter().filter_map(|to| self.rules.leg(*from, *to, *time)) {
            let doublings = ((leg.arrival - leg.departure) / self.rules.unit).ilog2();
            visit(timeline.node(leg.to, flights.ready(&leg)), cost + i64::from(doublings));
        }
    }
}

/// Returns the parts of periods that lie in a gap, with overlapping ones joined.
fn merged_periods(slot: &Slot, gap: &Gap) -> Vec<Period> {
    let mut merged: Vec<Period> = Vec::new();
    for period in slot.periods_during(gap.starts, gap.ends) {
        let (starts, ends) = (period.starts.max(gap.starts), period.ends.min(gap.ends));
        match merged.last_mut() {
            Some(last) if starts <= last.ends => last.ends = ends.max(last.ends),
            _ => merged.push(Period { starts, ends, airport: None }),
        }
    }
    merged
}

/// The arcs of a flow. The first ones lead from the source to each airport, and the first nodes are the timeline's.
#[derive(Default)]
struct Network {
    nodes: usize,
    source: usize,
    sink: usize,
    arcs: Vec<Arc>,
    /// The index of the arc of each flight and duty.
    flight_arcs: Vec<usize>,
    duty_arcs: Vec<usize>,
    /// The number of airplanes without a position that all flights, links and duties together need.
    unplaced: i32,
}

impl Network {
    fn of(demand: &Demand<'_>) -> Self {
        let Demand { flights, timeline, duties, .. } = demand;
        let (starting, waiting) = full_flow(demand);
        let source = timeline.nodes.len();
        let (sink, unplaced) = (source + 1, starting.iter().sum());
        let mut network = Self { nodes: sink + 1, source, sink, unplaced, ..Self::default() };
        for (first_node, airplanes) in starting.into_iter().enumerate() {
            network.add_wait(source, first_node, airplanes);
        }

        let unit_reward = demand.unit_reward();
        let mut link_heads = vec![None; flights.len()];
        for (node, (time, _)) in timeline.nodes.iter().enumerate() {
            while let Some(flight) = flights.get(network.flight_arcs.len())
                && flight.first().departure <= *time
            {
                network.add_flight(demand, unit_reward * flight.worth(), &mut link_heads);
            }
            while let Some(duty) = duties.get(network.duty_arcs.len())
                && duty.leaves == node
            {
                network.duty_arcs.push(network.arcs.len());
                let head = duty.returns.unwrap_or(network.sink);
                network.add_reward(node, head, DUTY_WORTH * unit_reward);
            }
            network.add_wait(node, timeline.next[node].unwrap_or(network.sink), waiting[node]);
        }
        network
    }

    /// Adds the next flight. A link leads from a node of its own after one flight to another before the onward flight,
    /// which `link_heads` records.
    fn add_flight(&mut self, demand: &Demand<'_>, reward: i64, link_heads: &mut [Option<usize>]) {
        let flight = self.flight_arcs.len();
        let mut tail = demand.timeline.departures[flight];
        if let Some(linked) = link_heads[flight] {
            self.add_wait(tail, linked, 0);
            tail = linked;
        }

        self.flight_arcs.push(self.arcs.len());
        let arrival = demand.timeline.arrivals[flight];
        let Some(onward) = demand.flights.onward[flight] else {
            return self.add_reward(tail, arrival, reward);
        };
        let (link_tail, link_head) = (self.nodes, self.nodes + 1);
        self.nodes += 2;
        self.add_reward(tail, link_tail, reward);
        self.add_wait(link_tail, arrival, 0);
        self.add_reward(link_tail, link_head, LINK_REWARD);
        assert!(link_heads[onward].replace(link_head).is_none(), "one link leads to a flight");
    }

    fn add_wait(&mut self, tail: usize, head: usize, full_flow: i32) {
        self.arcs.push(Arc { tail, head, capacity: i32::MAX, cost: 0, full_flow });
    }

    fn add_reward(&mut self, tail: usize, head: usize, reward: i64) {
        self.arcs.push(Arc { tail, head, capacity: 1, cost: -reward, full_flow: 1 });
    }
}

/// Returns the smallest flow that serves all flights, links and duties: the unplaced airplanes that start at each
/// airport, and the airplanes that stay past each node.
fn full_flow(demand: &Demand<'_>) -> (Vec<i32>, Vec<i32>) {
    let Demand { flights, timeline, duties, .. } = demand;
    let mut waiting = demand.changes(duties.iter());
    for (flight, onward) in flights.onward.iter().enumerate() {
        waiting[timeline.departures[flight]] -= 1;
        waiting[onward.map_or(timeline.arrivals[flight], |it| timeline.departures[it])] += 1;
    }
    timeline.accumulate(&mut waiting);

    let mut starting = vec![0; flights.airports.len()];
    for ((_, airport), airplanes) in timeline.nodes.iter().zip(&waiting) {
        let missing = &mut starting[usize::from(*airport)];
        *missing = (-airplanes).max(*missing);
    }
    for ((_, airport), airplanes) in timeline.nodes.iter().zip(&mut waiting) {
        *airplanes += starting[usize::from(*airport)];
    }
    (starting, waiting)
}
