//! The points at which airplanes become ready at an airport, or leave it. A *node* is an airport at one such time.
//!
//! Nodes are numbered in the order of time. Each airport has a first node before the season and a last one after it.

use super::flights::Flights;
use super::gap::Gap;
use crate::problem::Airport;

#[derive(Default)]
pub(super) struct Timeline {
    /// The time and the airport of each node.
    pub(super) nodes: Vec<(i64, Airport)>,
    /// The following node at the same airport.
    pub(super) next: Vec<Option<usize>>,
    /// The preceding one.
    pub(super) previous: Vec<Option<usize>>,
    /// The node from which each flight departs.
    pub(super) departures: Vec<usize>,
    /// The first node at which an airplane can be ready after each flight.
    pub(super) arrivals: Vec<usize>,
    by_airport: Vec<Vec<usize>>,
}

impl Timeline {
    pub(super) fn new(flights: &Flights<'_>, gaps: &[Gap]) -> Self {
        let mut nodes: Vec<(i64, Airport)> =
            flights.iter().map(|it| (it.first().departure, it.first().from)).collect();
        nodes.extend(flights.iter().map(|it| (flights.ready(it.last()), it.last().to)));
        nodes.extend(gaps.iter().filter_map(|gap| Some((gap.starts, gap.from?))));
        nodes.extend(gaps.iter().filter_map(|gap| Some((gap.due(flights), gap.to?))));
        nodes.extend(flights.airports.iter().flat_map(|it| [(i64::MIN, *it), (i64::MAX, *it)]));
        nodes.sort_unstable();
        nodes.dedup();

        let mut next = vec![None; nodes.len()];
        let mut previous = Vec::with_capacity(nodes.len());
        let mut by_airport = vec![Vec::<usize>::new(); flights.airports.len()];
        for (node, (_, airport)) in nodes.iter().enumerate() {
            let earlier = &mut by_airport[usize::from(*airport)];
            if let Some(previous) = earlier.last() {
                next[*previous] = Some(node);
            }
            previous.push(earlier.last().copied());
            earlier.push(node);
        }

        let mut timeline = Self { nodes, next, previous, by_airport, ..Self::default() };
        for flight in flights.iter() {
            let (first, last) = (flight.first(), flight.last());
            timeline.departures.push(timeline.node(first.from, first.departure));
            timeline.arrivals.push(timeline.node(last.to, flights.ready(last)));
        }
        timeline
    }

    /// Returns the first node of an airport at or after a time.
    pub(super) fn node(&self, airport: Airport, time: i64) -> usize {
        let nodes = &self.by_airport[usize::from(airport)];
        nodes[nodes.partition_point(|node| self.nodes[*node].0 < time)]
    }

    /// Returns the last node of an airport at or before a time.
    pub(super) fn node_until(&self, airport: Airport, time: i64) -> usize {
        let nodes = &self.by_airport[usize::from(airport)];
        nodes[nodes.partition_point(|node| self.nodes[*node].0 <= time) - 1]
    }

    /// Returns the nodes that an airplane stays past while it waits from one node until a later one.
    pub(super) fn wait(&self, from: usize, until: usize) -> impl Iterator<Item = usize> {
        let nodes = std::iter::successors(Some(from), |node| self.next[*node]);
        nodes.take_while(move |node| *node < until)
    }

    /// Turns the change at each node into the total of its airport up to that node.
    pub(super) fn accumulate(&self, counts: &mut [i32]) {
        for (node, next) in self.next.iter().enumerate() {
            if let Some(next) = next {
                counts[*next] += counts[node];
            }
        }
    }
}
