//! Runs the exchanges of a new season on a finished plan, including its ferry flights.

use super::cost::Cost;
use super::draft::{Draft, Mixed};
use super::{Routing, Task};
use crate::season::exchange;

impl Task {
    /// Exchanges flights to undo moves, restore links and balance the hours, in that order. Moves are counted from the
    /// `stored_owner` of each leg id, so a stored plan stays as it is. Returns `None` once `stopped` returns true.
    pub fn balance(
        &self,
        stored_owner: &dyn Fn(usize) -> Option<usize>,
        stopped: &dyn Fn() -> bool,
    ) -> Option<Routing> {
        let current = Draft::of(self);
        let ferries = current.lines.iter().flat_map(|line| &line.ferries).copied();
        let mut mixed = Mixed::new(current.flights, ferries.collect(), 0);
        for flight in &mut mixed.flights {
            flight.owner = flight.legs.iter().find_map(|leg| stored_owner(leg.id));
        }

        let routes = mixed.routes(&current.lines);
        let mut slots: Vec<_> =
            current.lines.iter().map(|line| line.without_missed_checks(current.flights)).collect();
        for (slot, route) in slots.iter_mut().zip(&routes) {
            slot.route.clone_from(route);
        }
        exchange::improve(&self.fleet, &mixed.flights, &mut slots, stopped)?;

        let mut draft = current.clone();
        for (line, slot) in draft.lines.iter_mut().zip(&slots) {
            mixed.set_route(line, slot.route.iter().copied());
        }

        // An exchange does not see the missed checks of an airplane that it leaves without legs.
        let faults = |draft: &Draft<'_>| Cost { price: 0, ..draft.cost() };
        let has_changed = slots.iter().map(|slot| &slot.route).ne(&routes);
        let is_better = has_changed && faults(&draft) <= faults(&current);
        Some(if is_better { draft } else { current }.into_routing(self, is_better))
    }
}
