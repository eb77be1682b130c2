//! Plans the fleets of a call with `replan` or `ferry_cost`.
//!
//! Each round builds the solver's task from the current [`Holdings`], exactly as a later call would build it from the
//! stored plan. The rounds end when no task improves, and balancing moves no stored leg, so such a call changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AircraftType, Leg, LegId, UtcTime};
use rotabase_projection::AirplaneRow;
use rotabase_solver::season::{Replanner, Shortage};
use rotabase_values::datetime::DAY;
use rotabase_values::error::Result;

use super::ferries::FerryLegs;
use super::fleet::cancellable;
use super::holdings::{Holder, Holdings};
use super::model::worth;
use super::route::{Plan, Route};
use super::selection::Selection;
use super::task::FleetTask;

/// The maximum number of rounds for one fleet. Each lowers the cost, and about five are usual.
const ROUNDS_MAX: usize = 200;

/// The maximum number of attempts to reassign flights, each without those that failed before. It also limits the plans
/// with further kept legs, and the times that the fleets are balanced.
const ATTEMPTS_MAX: usize = 8;

type Types = BTreeSet<Option<AircraftType>>;

pub(super) fn solve_all(selection: &Selection<'_>, new_id: &dyn Fn() -> LegId) -> Result<Plan> {
    let season = selection.legs;
    let time = (season.window.from, season.window.to.max(UtcTime(selection.time.end)));
    let routes = Route::read_all(selection, time)?;
    let stored = Holdings::of(selection, &routes);
    let types = routes.iter().filter(|it| !it.is_skipped).map(|it| it.airplane.aircraft_type);
    let mut upkeep =
        Upkeep { selection, routes: &routes, types: types.collect(), replanners: BTreeMap::new() };

    let mut holdings = stored.clone();
    if season.options.replan {
        holdings.drop_ferries_in_curfews(selection, &routes);
        holdings.keep_named_legs(selection);
        for _ in 0..ATTEMPTS_MAX {
            holdings = upkeep.replan_all(holdings, &stored)?;

            // A later call also keeps the named legs that have only just got their airplane.
            if !holdings.keep_named_legs(selection) {
                break;
            }
        }
    } else {
        upkeep.extend(&mut holdings, &upkeep.types)?;
        let exchanged = upkeep.balance(&mut holdings, &stored)?;
        upkeep.extend(&mut holdings, &exchanged)?;
    }

    let mut plan = Plan { routes, ..Plan::default() };
    plan.move_legs(selection, &stored, &holdings);
    plan.add_ferries(selection, &holdings, new_id)?;

    let mut left = holdings.flights(selection);
    left.retain(|flight| holdings.legs[flight[0]] == Holder::Open);
    for (flight, shortage) in selection.explain(&plan.routes, &left, &selection.time)? {
        // A flight that fits is left only for a check after the window, which the reasons ignore.
        plan.left.entry(shortage.unwrap_or(Shortage::NeededElsewhere)).or_default().extend(flight);
    }
    Ok(plan)
}

struct Upkeep<'u> {
    selection: &'u Selection<'u>,
    routes: &'u [Route],
    /// The types that have airplanes to plan.
    types: Types,
    replanners: BTreeMap<Option<AircraftType>, Replanner>,
}

impl Upkeep<'_> {
    /// Adds open flights and ferry flights to some fleets.
    fn extend(&self, holdings: &mut Holdings, types: &Types) -> Result<()> {
        for aircraft_type in types {
            let fleet = FleetTask::of(self.selection, self.routes, holdings, *aircraft_type)?;
            let routing = cancellable(self.selection.limits, |stopped| fleet.task.extend(stopped))?;
            fleet.apply(&routing, holdings);
        }
        Ok(())
    }

    /// Exchanges flights within each fleet, and returns the fleets that have changed.
    fn balance(&self, holdings: &mut Holdings, stored: &Holdings) -> Result<Types> {
        let (stored, mut changed) = (stored.routes(), Types::new());
        for aircraft_type in &self.types {
            let fleet = FleetTask::of(self.selection, self.routes, holdings, *aircraft_type)?;
            let routing = fleet.balance(&stored, self.selection.limits)?;
            if routing.is_better {
                fleet.apply(&routing, holdings);
                changed.insert(*aircraft_type);
            }
        }
        Ok(changed)
    }

    /// Lowers the cost of all fleets, and balances them. An exchange can allow a cheaper plan, so the rounds come last.
    fn replan_all(&mut self, holdings: Holdings, stored: &Holdings) -> Result<Holdings> {
        let mut holdings = self.settle(holdings, self.types.clone(), stored)?;
        for _ in 0..ATTEMPTS_MAX {
            let exchanged = self.balance(&mut holdings, stored)?;
            if exchanged.is_empty() {
                break;
            }

            let balanced = holdings.legs.clone();
            holdings = self.settle(holdings, exchanged, stored)?;
            if holdings.legs == balanced {
                break;
            }
        }
        Ok(holdings)
    }

    /// Improves some fleets, joins divided flights, and returns flights to their own types.
    fn settle(
        &mut self,
        mut holdings: Holdings,
        types: Types,
        stored: &Holdings,
    ) -> Result<Holdings> {
        self.replan(&mut holdings, types)?;
        let divided = holdings.divided_flights(self.selection, stored);
        holdings = self.reassign(&holdings, divided)?.unwrap_or(holdings);
        while let Some(returned) = self.return_to_own_types(&holdings)? {
            holdings = returned;
        }
        Ok(holdings)
    }

    /// Improves the `pending` fleets until none gains, and the fleets whose legs they open.
    fn replan(&mut self, holdings: &mut Holdings, mut pending: Types) -> Result<()> {
        while let Some(aircraft_type) = pending.pop_first() {
            let borrowed = self.on_other_types(holdings);
            let replanner = self.replanners.entry(aircraft_type).or_default();
            for _ in 0..ROUNDS_MAX {
                let fleet = FleetTask::of(self.selection, self.routes, holdings, aircraft_type)?;
                let routing = cancellable(self.selection.limits, |stopped| {
                    replanner.improve(&fleet.task, stopped)
                })?;
                if !routing.is_better {
                    break;
                }
                fleet.apply(&routing, holdings);
                holdings.release_open_ferries(self.selection);
            }

            let opened = borrowed.iter().filter(|flight| holdings.legs[flight[0]] == Holder::Open);
            pending.extend(opened.map(|flight| self.leg(flight[0]).aircraft_type));
        }
        Ok(())
    }

    /// Returns a plan in which some flights have left another type's airplane for their own type.
    fn return_to_own_types(&mut self, holdings: &Holdings) -> Result<Option<Holdings>> {
        let mut flights = self.on_other_types(holdings);
        let continuing = holdings.continuing_legs(self.selection);
        flights.retain(|flight| !continuing.contains(&flight[0]));
        self.reassign(holdings, flights)
    }

    /// Returns a plan in which some of the `flights` were opened and assigned again, if that adds no violation, costs
    /// no legs and moves no kept one. All are opened at once, because two fleets may have to trade.
    fn reassign(
        &mut self,
        holdings: &Holdings,
        mut flights: Vec<Vec<usize>>,
    ) -> Result<Option<Holdings>> {
        flights.retain(|flight| !holdings.is_kept(flight));
        for _ in 0..ATTEMPTS_MAX {
            if flights.is_empty() {
                break;
            }
            let (mut trial, mut types) = (holdings.clone(), Types::new());
            for leg in flights.iter().flatten() {
                types.extend(self.airplane(holdings, *leg).map(|it| it.aircraft_type));
                types.insert(self.leg(*leg).aircraft_type);
                trial.legs[*leg] = Holder::Open;
            }
            self.replan(&mut trial, types)?;

            let released = flights.len();
            flights.retain(|flight| trial.legs[flight[0]] != Holder::Open);
            if flights.len() < released {
                continue;
            }
            if holdings.keeps_legs_in(&trial) && self.harm(&trial)? <= self.harm(holdings)? {
                return Ok(Some(trial));
            }

            // The flights around the legs that lose their airplane are the likely cause.
            let departure = |leg: usize| self.leg(leg).block.departure().0;
            let lost = trial.open_legs().filter(|leg| holdings.legs[*leg] != Holder::Open);
            let lost: BTreeSet<i64> = lost.map(departure).collect();
            flights.retain(|flight| {
                let time = departure(flight[0]);
                lost.range(time.saturating_sub(DAY)..=time.saturating_add(DAY)).next().is_none()
            });
            if flights.len() == released {
                break;
            }
        }
        Ok(None)
    }

    /// Returns the flights that an airplane of another type has, although their own type has airplanes.
    fn on_other_types(&self, holdings: &Holdings) -> Vec<Vec<usize>> {
        let mut flights = holdings.flights(self.selection);
        flights.retain(|flight| {
            let own = self.leg(flight[0]).aircraft_type;
            self.airplane(holdings, flight[0]).is_some_and(|it| it.aircraft_type != own)
                && own.is_some()
                && self.types.contains(&own)
        });
        flights
    }

    /// Returns the number of violations, and the cost of the left legs.
    fn harm(&self, holdings: &Holdings) -> Result<(i64, i64)> {
        let mut violations = 0;
        for aircraft_type in &self.types {
            violations += FleetTask::of(self.selection, self.routes, holdings, *aircraft_type)?
                .task
                .violations();
        }
        Ok((violations, holdings.open_legs().map(|leg| worth(self.leg(leg))).sum()))
    }

    fn leg(&self, at: usize) -> &Leg {
        &self.selection.legs.all()[at]
    }

    fn airplane(&self, holdings: &Holdings, leg: usize) -> Option<AirplaneRow> {
        holdings.legs[leg].route().map(|route| self.routes[route].airplane)
    }
}

impl Plan {
    /// Moves the stored legs whose airplane differs between two holdings, and finds the unneeded automatic flights.
    fn move_legs(&mut self, selection: &Selection<'_>, stored: &Holdings, planned: &Holdings) {
        let (before, after) = (stored.routes(), planned.routes());
        for route in &mut self.routes {
            let lost =
                route.legs.extract_if(.., |it| it.index.is_some_and(|at| before[at] != after[at]));
            route.lost = lost.filter_map(|it| it.index).collect();
        }

        let ferries = planned.stored_ferries().map(|at| vec![at]);
        for mut flight in planned.flights(selection).into_iter().chain(ferries) {
            flight.retain(|at| before[*at] != after[*at]);
            if let Some(route) = flight.first().and_then(|at| after[*at]) {
                self.routes[route].gain_flight(&flight, selection.legs.all());
            }
        }
        self.deleted = planned.stored_ferries().filter(|at| after[*at].is_none()).collect();
    }

    /// Adds the new ferry flights, which get their numbers in the order of time.
    fn add_ferries(
        &mut self,
        selection: &Selection<'_>,
        holdings: &Holdings,
        new_id: &dyn Fn() -> LegId,
    ) -> Result<()> {
        let mut added = Vec::new();
        for (route, ferries) in holdings.ferries.iter().enumerate() {
            added.extend(ferries.iter().filter(|it| it.stored.is_none()).map(|it| (route, it)));
        }
        if added.is_empty() {
            return Ok(());
        }
        added.sort_by_key(|(route, ferry)| (ferry.block.departure(), *route));

        let mut legs = FerryLegs::new(selection.snapshot, selection.legs, &self.deleted)?;
        for (route, ferry) in added {
            let route = &mut self.routes[route];
            let leg = legs.leg(ferry, route.airplane.aircraft_type, new_id())?;
            route.gain(&leg, None, &leg);
        }
        Ok(())
    }
}
