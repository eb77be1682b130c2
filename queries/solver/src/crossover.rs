//! Combines two valid plans into one that is at least as cheap as either.
//!
//! The flights that an airplane has in both plans cut its route into stretches. Two stretches are connected if a flight
//! is in one of them in the first plan and in the other in the second. Each connected component can come from either
//! plan, whatever the others do. A long window has many independent problems, and no single plan solves all at once.

use crate::problem::{Plan, Problem};
use crate::route::Network;

/// Disjoint sets of stretches. The root of each has the cost that the other plan adds in it.
#[derive(Default)]
struct Components {
    parents: Vec<usize>,
    costs: Vec<i64>,
}

impl Components {
    fn add(&mut self) -> usize {
        self.parents.push(self.costs.len());
        self.costs.push(0);
        self.costs.len() - 1
    }

    fn root(&mut self, mut stretch: usize) -> usize {
        while self.parents[stretch] != stretch {
            self.parents[stretch] = self.parents[self.parents[stretch]];
            stretch = self.parents[stretch];
        }
        stretch
    }

    /// Joins the components of two stretches, which may be the same, and adds a cost to the result.
    fn join(&mut self, one: usize, other: usize, cost: i64) {
        let (one, other) = (self.root(one), self.root(other));
        self.parents[other] = one;
        let moved = std::mem::take(&mut self.costs[other]);
        self.costs[one] += moved + cost;
    }
}

/// Gives `best` the components in which `other` is cheaper, and returns the cost that this saves.
pub(crate) fn improve(
    problem: &Problem,
    networks: &[Network],
    best: &mut Plan,
    other: &Plan,
) -> i64 {
    let mut components = Components::default();
    let mut stretches: Vec<usize> = networks.iter().map(|_| components.add()).collect();
    let mut last_flights = vec![[None; 2]; networks.len()];
    let mut differing = Vec::new();
    for (at, flight) in problem.flights.iter().enumerate() {
        let airplanes = [best[at], other[at]];
        for (plan, airplane) in airplanes.into_iter().enumerate() {
            if let Some(airplane) = airplane {
                last_flights[airplane][plan] = Some(flight);
            }
        }
        let [was, is] = airplanes;
        let Some((one, another)) = was.or(is).zip(is.or(was)) else { continue };
        if was == is {
            stretches[one] = components.add();
            continue;
        }
        let [was, is] =
            airplanes.map(|it| it.map_or(flight.cost(None), |it| networks[it].cost(at)));
        components.join(stretches[one], stretches[another], is - was);
        differing.push((at, stretches[one]));
    }
    for ((network, stretch), [was, is]) in networks.iter().zip(stretches).zip(last_flights) {
        components.join(stretch, stretch, network.end_cost(is) - network.end_cost(was));
    }
    for (at, stretch) in differing {
        let root = components.root(stretch);
        if components.costs[root] < 0 {
            best[at] = other[at];
        }
    }
    components.costs.iter().map(|cost| -cost.min(&0)).sum()
}
