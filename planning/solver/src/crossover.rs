//! Combines two valid plans into one that is at least as cheap as either.
//!
//! The flights that an airplane has at the same time in both plans cut its route into stretches. Two stretches are
//! connected if a flight is in one of them in the first plan and in the other in the second. Each connected component can
//! come from either plan, independently of the others. A long window has many independent problems, and no single plan solves
//! all at once.

use crate::rules::{Departure, Routes, Rules};

/// Disjoint sets of stretches. The root of each has the cost that the other plan adds in it.
struct Components {
    parents: Vec<usize>,
    costs: Vec<i64>,
}

impl Components {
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
pub(crate) fn improve(rules: &[Rules<'_>], best: &mut Routes, other: &Routes) -> i64 {
    let flights = rules.first().map_or(0, |it| it.problem.flights.len());
    let differing: Vec<usize> = (0..rules.len()).filter(|at| best[*at] != other[*at]).collect();
    let mut assigned = vec![[None; 2]; flights];
    for (plan, routes) in [&*best, other].into_iter().enumerate() {
        for airplane in &differing {
            for departure in &routes[*airplane] {
                assigned[departure.flight][plan] = Some((*airplane, departure.time));
            }
        }
    }
    // A stretch has the number of the shared flight that it follows. The airplanes' first stretches come after those.
    let count = flights + rules.len();
    let mut components = Components { parents: (0..count).collect(), costs: vec![0; count] };
    let mut stretches = vec![None; flights];
    for (routes, sign) in [(&*best, -1), (other, 1)] {
        for airplane in &differing {
            let mut stretch = flights + airplane;
            let end = rules[*airplane].visit_costs(&routes[*airplane], |departure, cost| {
                let flight = departure.flight;
                components.join(*stretches[flight].get_or_insert(stretch), stretch, sign * cost);
                if assigned[flight][0] == assigned[flight][1] {
                    stretch = flight;
                }
            });
            components.join(stretch, stretch, sign * end);
        }
    }
    let mut changes = |departure: &Departure| {
        let root = stretches[departure.flight].map(|stretch| components.root(stretch));
        root.is_some_and(|root| components.costs[root] < 0)
    };
    for airplane in differing {
        let route = &mut best[airplane];
        route.retain(|departure| !changes(departure));
        route.extend(other[airplane].iter().filter(|departure| changes(departure)));
        route.sort_by_key(|departure| departure.time);
    }
    components.costs.iter().map(|cost| -cost.min(&0)).sum()
}
