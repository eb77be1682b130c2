//! Translates one fleet's [`Holdings`] into a task for the solver, and its result back.

use rotabase_engine::schedule::{AircraftType, AirportCode, BlockTime, UtcTime};
use rotabase_projection::memory::Reservation;
use rotabase_solver as solver;
use rotabase_solver::season::{FerryRules, Fleet, NEW_FERRY, Routing, Task};
use rotabase_values::datetime::{DAY, HOUR, MINUTE};
use rotabase_values::error::Result;

use super::ferries::Ferry;
use super::fleet::{cancellable, steps_max};
use super::holdings::{Holder, Holdings};
use super::model::Model;
use super::route::Route;
use super::selection::Selection;
use super::turns::TURN_MAX;
use crate::undo::Limits;

/// The longest time that one search repairs. Most airplanes of a fleet meet within a week.
const PART_DURATION: i64 = 7 * DAY;

/// The local hours between which a ferry flight avoids departing and arriving, if it has the time.
const NIGHT: [i64; 2] = [22 * HOUR, 6 * HOUR];

/// The delay that a ferry flight to a check should be able to absorb. Until it leaves, a spare can serve in a repair.
const CHECK_MARGIN: i64 = 3 * HOUR;

/// The memory for the solver's copies of a flight, and for those of a block time.
const FLIGHT_BYTES: usize = 600;
const BLOCK_TIME_BYTES: usize = 16;

pub(super) struct FleetTask {
    pub(super) task: Task,
    /// The index of the route of each of the task's airplanes.
    routes: Vec<usize>,
    /// The code of each of its airports.
    airports: Vec<AirportCode>,
    memory: Reservation,
}

impl FleetTask {
    pub(super) fn of(
        selection: &Selection<'_>,
        all_routes: &[Route],
        holdings: &Holdings,
        aircraft_type: Option<AircraftType>,
    ) -> Result<Self> {
        let is_member =
            |route: &Route| route.airplane.aircraft_type == aircraft_type && !route.is_skipped;
        let routes: Vec<usize> =
            (0..all_routes.len()).filter(|at| is_member(&all_routes[*at])).collect();
        let mut model = Model::new(selection);
        let mut fleet = Fleet { season: selection.time.clone(), ..Fleet::default() };

        let (continuing, mut total) = (holdings.continuing_legs(selection), 0);
        for legs in holdings.flights(selection) {
            total += legs.len();
            let holder = holdings.legs[legs[0]];
            let owner = holder.route().and_then(|route| routes.binary_search(&route).ok());
            let has_type = aircraft_type.is_some()
                && selection.legs.all()[legs[0]].aircraft_type == aircraft_type;
            if owner.is_some() || (holder == Holder::Open && has_type) {
                let is_pinned =
                    !has_type || continuing.contains(&legs[0]) || holdings.is_kept(&legs);
                fleet.flights.push(solver::Flight { owner, is_pinned, ..model.new_flight(&legs) });
            }
        }
        fleet.steps_max = steps_max(fleet.flights.len(), total);

        for route in routes.iter().map(|at| &all_routes[*at]) {
            let fixed = route
                .legs
                .iter()
                .filter(|it| it.index.is_none_or(|at| holdings.legs[at] == Holder::Fixed));
            fleet.airplanes.push(model.airplane(&route.line, fixed));
        }

        let mut ferries = Vec::new();
        for route in &routes {
            let own = holdings.ferries[*route].iter();
            ferries.push(own.map(|ferry| model.ferry(ferry, aircraft_type)).collect());
        }
        model.add_bans(&mut fleet, routes.iter().map(|at| &all_routes[*at]));
        let task =
            Task { fleet, ferries, rules: None, part_duration: PART_DURATION, turn_max: TURN_MAX };

        // The unused ferry flights come last. A later call lacks them, and must give the airports the same numbers.
        let (all, holders) = (selection.legs.all(), holdings.routes());
        let stored = holdings.stored_ferries().filter(|at| {
            all[*at].aircraft_type == aircraft_type
                && holders[*at].is_none_or(|route| routes.binary_search(&route).is_ok())
                && !selection.legs.closures.breaks_curfew(aircraft_type, &all[*at])
        });
        let stored =
            stored.map(|at| model.ferry(&Ferry::of_stored(at, &all[at]), aircraft_type)).collect();

        let memory = selection.limits.reservation();
        let mut fleet = Self { task, routes, airports: model.airports.codes, memory };
        fleet.memory.grow(FLIGHT_BYTES * fleet.task.fleet.flights.len())?;
        fleet.add_ferry_rules(selection, aircraft_type, stored)?;
        Ok(fleet)
    }

    fn add_ferry_rules(
        &mut self,
        selection: &Selection<'_>,
        aircraft_type: Option<AircraftType>,
        stored: Vec<solver::Leg>,
    ) -> Result<()> {
        let season = selection.legs;
        let Some(cost) = season.options.ferry_cost else { return Ok(()) };
        self.memory.grow(BLOCK_TIME_BYTES * self.airports.len().pow(2))?;

        let (airports, times) = (self.airports.iter().copied(), &season.block_times);
        let block_times = |from| times.ferry_times(aircraft_type, from, &self.airports);
        let night = |airport| Vec::from_iter(season.clocks.curfew(airport, NIGHT));
        self.task.rules = Some(FerryRules {
            cost,
            window: season.window.first_ferry_departure(&season.schedule).0..season.window.to.0,
            unit: MINUTE,
            block_times: airports.clone().map(block_times).collect(),
            minimums: airports.clone().map(|it| selection.minimums.at(it, aircraft_type)).collect(),
            departures: airports.clone().map(|it| times.departures(aircraft_type, it)).collect(),
            lead_max: DAY,
            check_margin: CHECK_MARGIN,
            curfews: season.closures.curfews(aircraft_type, &self.airports),
            nights: solver::Curfews(airports.map(night).collect()),
            stored,
        });
        Ok(())
    }

    /// Returns the task's exchanges. `stored` has the route of each leg before the call.
    pub(super) fn balance(&self, stored: &[Option<usize>], limits: &Limits) -> Result<Routing> {
        let owner = |leg: usize| self.routes.binary_search(&(*stored.get(leg)?)?).ok();
        cancellable(limits, |stopped| self.task.balance(&owner, stopped))
    }

    pub(super) fn apply(&self, routing: &Routing, holdings: &mut Holdings) {
        for (flight, owner) in self.task.fleet.flights.iter().zip(&routing.owners) {
            for leg in &flight.legs {
                holdings.legs[leg.id] =
                    owner.map_or(Holder::Open, |it| Holder::Route(self.routes[it]));
            }
        }

        let ferry = |leg: &solver::Leg| Ferry {
            stored: Some(leg.id).filter(|id| *id != NEW_FERRY),
            from: self.airports[usize::from(leg.from)],
            to: self.airports[usize::from(leg.to)],
            block: BlockTime::new(UtcTime(leg.departure), UtcTime(leg.arrival))
                .expect("a leg takes time"),
        };
        for (route, ferries) in self.routes.iter().zip(&routing.ferries) {
            holdings.ferries[*route] = ferries.iter().map(ferry).collect();
        }
    }
}
