//! Passes the airplanes and flights of each aircraft type to the solver, for a call without options.

use rotabase_engine::schedule::{AircraftType, UtcTime};
use rotabase_solver::season::{self, Fleet, Shortage};
use rotabase_values::error::Result;

use super::model::Model;
use super::route::{Plan, Route};
use super::selection::Selection;
use crate::undo::Limits;

/// The steps that the search may take for a whole call, and its further steps for each flight. The fleets share them in
/// proportion to their flights.
const STEPS_PER_CALL: usize = 400_000_000;
const STEPS_PER_FLIGHT: usize = 40_000;

/// Returns the steps for a fleet that has some of the `total` flights of a call.
pub(super) fn steps_max(flights: usize, total: usize) -> usize {
    flights.saturating_mul(STEPS_PER_FLIGHT + STEPS_PER_CALL / total.max(1))
}

/// Runs a function of the solver, which stops once the statement is cancelled.
pub(super) fn cancellable<T>(
    limits: &Limits,
    solve: impl FnOnce(&dyn Fn() -> bool) -> Option<T>,
) -> Result<T> {
    let solution = solve(&|| limits.check().is_err());
    limits.check()?;
    Ok(solution.expect("only a cancellation stops the solver"))
}

pub(super) fn solve_all(selection: &Selection<'_>) -> Result<Plan> {
    let mut plan = Plan::default();
    if selection.flights.is_empty() {
        return Ok(plan);
    }

    let time = (UtcTime(selection.time.start), UtcTime(selection.time.end));
    plan.routes = Route::read_all(selection, time)?;

    for (aircraft_type, flights) in selection.by_type(&selection.flights) {
        plan.solve(selection, aircraft_type, &flights)?;
    }
    Ok(plan)
}

impl Plan {
    fn solve(
        &mut self,
        selection: &Selection<'_>,
        aircraft_type: Option<AircraftType>,
        flights: &[&[usize]],
    ) -> Result<()> {
        let mut model = Model::new(selection);
        let mut routes: Vec<&mut Route> = self.routes.iter_mut().collect();
        routes.retain(|it| aircraft_type.is_some() && it.airplane.aircraft_type == aircraft_type);
        let least = if routes.is_empty() { Shortage::NoAirplane } else { Shortage::AllBusy };
        routes.retain(|route| !route.is_skipped);

        let fleet = Fleet {
            steps_max: steps_max(flights.len(), selection.flights.len()),
            ..model.fleet(routes.iter().map(|route| &**route), flights)
        };
        let solution = cancellable(selection.limits, |stopped| season::plan(&fleet, stopped))?;

        for (flight, airplane) in flights.iter().zip(solution.airplanes) {
            match airplane {
                Ok(airplane) => routes[airplane].gain_flight(flight, selection.legs.all()),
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
