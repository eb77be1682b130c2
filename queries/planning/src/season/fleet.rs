//! Passes the airplanes and flights of each aircraft type to the solver.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AircraftType, Leg, Registration, UtcTime};
use rotabase_engine::sort::SharedSort as _;
use rotabase_projection::{AirplaneRow, Period, Snapshot};
use rotabase_solver::season::{self, Fleet, Shortage};
use rotabase_values::error::Result;

use super::model::Model;
use super::selection::Selection;
use crate::ground::GroundMinimums;
use crate::routing::Line;
use crate::undo::Limits;

/// The steps that the search may take for a whole call, and its further steps for each flight. The fleets share them in
/// proportion to their flights.
const STEPS_PER_CALL: usize = 400_000_000;
const STEPS_PER_FLIGHT: usize = 40_000;

/// An airplane with its stored legs and its new flights.
pub(super) struct Route<'s> {
    pub(super) airplane: AirplaneRow,
    pub(super) line: Line,
    /// The legs of each new flight, in departure order.
    pub(super) flights: Vec<&'s [usize]>,
}

#[derive(Default)]
pub(super) struct Plan<'s> {
    /// The airplanes of the selected types, ordered by registration.
    pub(super) routes: Vec<Route<'s>>,
    /// The legs that get no airplane, in departure order.
    pub(super) left: BTreeMap<Shortage, Vec<usize>>,
    /// The periods that keep an airplane on the ground because no flights lead to their airport.
    pub(super) unreachable: Vec<Period>,
}

impl Route<'_> {
    pub(super) fn registration(&self) -> Registration {
        self.airplane.registration
    }

    /// Returns the new legs in departure order.
    pub(super) fn legs(&self) -> impl DoubleEndedIterator<Item = usize> {
        self.flights.iter().copied().flatten().copied()
    }

    /// Returns the number of the line's stored legs that precede a new one.
    pub(super) fn position(&self, leg: &Leg) -> usize {
        self.line.legs.partition_point(|stored| stored.departure < leg.block.departure())
    }
}

pub(super) fn solve_all<'s>(
    snapshot: &Snapshot,
    selection: &'s Selection<'_>,
    airplanes: &[AirplaneRow],
    minimums: &GroundMinimums,
    limits: &Limits,
) -> Result<Plan<'s>> {
    let mut plan = Plan::default();
    if selection.flights.is_empty() {
        return Ok(plan);
    }

    let time = (UtcTime(selection.time.start), UtcTime(selection.time.end));
    for &airplane in airplanes {
        limits.check()?;
        if selection.legs.window.includes_type(airplane.aircraft_type) {
            let mut line = Line::of_airplane(snapshot, airplane, time)?;
            // The ids of the periods must not decide the numbers of the airports, which break ties.
            line.periods.sort_shared_by_key(|it| (it.starts(), it.ends(), it.airport));
            plan.routes.push(Route { airplane, line, flights: Vec::new() });
        }
    }

    let mut by_type: BTreeMap<Option<AircraftType>, Vec<&[usize]>> = BTreeMap::new();
    for flight in &selection.flights {
        by_type.entry(selection.legs.all()[flight[0]].aircraft_type).or_default().push(flight);
    }
    for (aircraft_type, flights) in by_type {
        plan.solve(Model::new(selection, minimums), aircraft_type, &flights, limits)?;
    }

    plan.left.values_mut().for_each(|legs| legs.sort_unstable());
    Ok(plan)
}

impl<'s> Plan<'s> {
    fn solve(
        &mut self,
        mut model: Model<'_>,
        aircraft_type: Option<AircraftType>,
        flights: &[&'s [usize]],
        limits: &Limits,
    ) -> Result<()> {
        let mut routes: Vec<&mut Route<'s>> = self.routes.iter_mut().collect();
        routes.retain(|it| aircraft_type.is_some() && it.airplane.aircraft_type == aircraft_type);
        let least = if routes.is_empty() { Shortage::NoAirplane } else { Shortage::AllBusy };
        routes.retain(|route| !route.line.has_conflict);

        let steps_per_flight = STEPS_PER_FLIGHT + STEPS_PER_CALL / model.selection.flights.len();
        let fleet = Fleet {
            airplanes: routes.iter().map(|route| model.airplane(&route.line)).collect(),
            flights: flights.iter().map(|legs| model.new_flight(legs)).collect(),
            season: model.selection.time.clone(),
            steps_max: flights.len().saturating_mul(steps_per_flight),
        };
        let solution = season::plan(&fleet, &|| limits.check().is_err());
        limits.check()?;
        let solution = solution.expect("only a cancellation stops the solver");

        for (flight, airplane) in flights.iter().zip(solution.airplanes) {
            match airplane {
                Ok(airplane) => routes[airplane].flights.push(flight),
                Err(shortage) => self.left.entry(shortage.max(least)).or_default().extend(*flight),
            }
        }
        for (airplane, check) in solution.unreachable {
            let mut periods = routes[airplane].line.periods.iter();
            self.unreachable.extend(periods.find(|period| model.period(period) == check));
        }
        Ok(())
    }
}
