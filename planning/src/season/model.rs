//! Translates legs, periods and airplanes for the solver.

use rotabase_engine::schedule::{AircraftType, Leg, POSITIONING, is_automatic};
use rotabase_projection::Period;
use rotabase_solver as solver;
use rotabase_solver::season::{Airplane, Fleet, NEW_FERRY};

use super::ferries::Ferry;
use super::route::{PlannedLeg, Route};
use super::selection::Selection;
use crate::ground::continues;
use crate::routing::{AirportNumbers, Line};

/// The cost of leaving a positioning flight, which carries no load.
const LEFT_POSITIONING_COST: i64 = 10;

/// Returns the cost of leaving a leg without an airplane, in a call with an option.
pub(super) fn worth(leg: &Leg) -> i64 {
    if leg.service_type.as_str() == POSITIONING {
        LEFT_POSITIONING_COST
    } else {
        solver::OPEN_LEG_COST
    }
}

/// Translates one fleet for the solver. The id of a leg is its index.
pub(super) struct Model<'m> {
    selection: &'m Selection<'m>,
    pub(super) airports: AirportNumbers,
    /// An id above all indexes and all ids so far, for an assigned leg that the season lacks.
    unused_id: usize,
}

impl<'m> Model<'m> {
    pub(super) fn new(selection: &'m Selection<'m>) -> Self {
        let unused_id = selection.legs.all().len();
        Self { selection, airports: AirportNumbers::default(), unused_id }
    }

    /// Returns the airplane of a line, with the legs that it has to keep and without its bans.
    pub(super) fn airplane<'l>(
        &mut self,
        line: &Line,
        legs: impl Iterator<Item = &'l PlannedLeg>,
    ) -> Airplane {
        let legs: Vec<&PlannedLeg> = legs.collect();
        let assigned = legs.chunk_by(|one, next| continues(&one.leg, &next.leg)).map(|legs| {
            solver::Flight::open(legs.iter().map(|leg| self.assigned_leg(leg)).collect())
        });
        Airplane {
            minimum: line.minimum(),
            assigned: assigned.collect(),
            periods: line.periods.iter().map(|period| self.period(period)).collect(),
            ..Airplane::default()
        }
    }

    /// Returns the airplanes of some routes with their planned legs, and the flights to add to them.
    pub(super) fn fleet<'r>(
        &mut self,
        routes: impl Iterator<Item = &'r Route> + Clone,
        flights: &[&[usize]],
    ) -> Fleet {
        let airplanes = routes.clone().map(|route| self.airplane(&route.line, route.legs.iter()));
        let mut fleet = Fleet {
            airplanes: airplanes.collect(),
            flights: flights.iter().map(|legs| self.new_flight(legs)).collect(),
            season: self.selection.time.clone(),
            steps_max: 0,
        };
        self.add_bans(&mut fleet, routes);
        fleet
    }

    /// Bans the airplane of each route from airports. Only those that already have a number count.
    pub(super) fn add_bans<'r>(&self, fleet: &mut Fleet, routes: impl Iterator<Item = &'r Route>) {
        for (airplane, route) in fleet.airplanes.iter_mut().zip(routes) {
            airplane.banned =
                self.selection.legs.closures.banned(&route.airplane, &self.airports.codes);
            airplane.exit = self.exit(route);
        }
    }

    /// Returns how an airplane leaves an airport from which it is banned, if it is there when the window begins. To end
    /// that breach would ground the airplane. A ferry flight replaces a departure that breaks a further closure.
    fn exit(&self, Route { airplane, line, .. }: &Route) -> Option<solver::Exit> {
        let season = self.selection.legs;
        let at = line.rows.iter().position(|row| season.window.includes_departure(&row.leg))?;
        let (earlier, first) = (line.legs[..at].last(), &line.legs[at]);

        let periods = line.periods.iter().filter(|it| it.ends() <= first.departure);
        let position = earlier.map(|leg| leg.arrival_airport);
        let position = position.or_else(|| periods.filter_map(|it| it.airport).next_back());

        let is_banned = |airport| season.closures.is_banned(airplane, airport);
        let airport = position.filter(|it| *it == first.departure_airport && is_banned(*it))?;
        let (stored, all) = (*season.assigned.get(&first.id)?, season.all());

        let mut flight =
            std::iter::successors(Some(stored), |it| self.selection.links.through[*it]);
        let is_closed = flight.any(|at| is_banned(all[at].arrival_airport))
            || (is_automatic(&all[stored])
                && season.closures.breaks_curfew(airplane.aircraft_type, &all[stored]));
        if !(is_closed && season.options.replan && season.options.ferry_cost.is_some()) {
            return Some(solver::Exit::Leg(stored));
        }

        let mut numbered = self.airports.codes.iter().zip(0..);
        numbered.find(|(code, _)| **code == airport).map(|(_, number)| solver::Exit::Ferry(number))
    }

    pub(super) fn period(&mut self, period: &Period) -> solver::Period {
        let airport = period.airport.map(|code| self.airports.number(code));
        solver::Period { starts: period.starts().0, ends: period.ends().0, airport }
    }

    pub(super) fn new_flight(&mut self, legs: &[usize]) -> solver::Flight {
        let all = self.selection.legs.all();
        solver::Flight::open(legs.iter().map(|at| self.leg(*at, &all[*at])).collect())
    }

    /// Returns a ferry flight of a fleet.
    pub(super) fn ferry(&mut self, ferry: &Ferry, fleet: Option<AircraftType>) -> solver::Leg {
        let aircraft_type =
            ferry.stored.map_or(fleet, |at| self.selection.legs.all()[at].aircraft_type);
        solver::Leg {
            id: ferry.stored.unwrap_or(NEW_FERRY),
            departure: ferry.block.departure().0,
            arrival: ferry.block.arrival().0,
            from: self.airports.number(ferry.from),
            to: self.airports.number(ferry.to),
            minimum: self.selection.minimums.at(ferry.to, aircraft_type),
            onward: None,
            worth: 0,
        }
    }

    fn assigned_leg(&mut self, planned: &PlannedLeg) -> solver::Leg {
        self.unused_id += 1;
        let has_airplane =
            |at: &usize| planned.kept_in.is_some() || self.selection.legs.has_airplane(*at);
        self.leg(planned.index.filter(has_airplane).unwrap_or(self.unused_id), &planned.leg)
    }

    fn leg(&mut self, id: usize, leg: &Leg) -> solver::Leg {
        let onward = self.selection.onward.get(id).copied().flatten();
        let worth =
            if self.selection.legs.options.has_any() { worth(leg) } else { solver::OPEN_LEG_COST };
        solver::Leg { onward, worth, ..self.airports.leg(id, leg, &self.selection.minimums) }
    }
}
