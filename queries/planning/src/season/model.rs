//! Translates legs, periods and airplanes for the solver.

use rotabase_engine::schedule::Leg;
use rotabase_projection::Period;
use rotabase_solver as solver;
use rotabase_solver::season::Airplane;

use super::selection::Selection;
use crate::ground::{GroundMinimums, continues};
use crate::routing::{AirportNumbers, Line};

/// Translates one fleet for the solver. The id of a leg is its index.
pub(super) struct Model<'m> {
    pub(super) selection: &'m Selection<'m>,
    minimums: &'m GroundMinimums,
    airports: AirportNumbers,
    /// An id above all indexes and all ids so far, for an assigned leg that the season lacks.
    unused_id: usize,
}

impl<'m> Model<'m> {
    pub(super) fn new(selection: &'m Selection<'m>, minimums: &'m GroundMinimums) -> Self {
        let unused_id = selection.legs.all().len();
        Self { selection, minimums, airports: AirportNumbers::default(), unused_id }
    }

    pub(super) fn airplane(&mut self, line: &Line) -> Airplane {
        let flights = line.rows.chunk_by(|row, next| continues(&row.leg, &next.leg));
        let assigned = flights.map(|rows| {
            solver::Flight::open(rows.iter().map(|row| self.assigned_leg(&row.leg)).collect())
        });
        Airplane {
            minimum: line.minimum(),
            assigned: assigned.collect(),
            periods: line.periods.iter().map(|period| self.period(period)).collect(),
        }
    }

    pub(super) fn period(&mut self, period: &Period) -> solver::Period {
        let airport = period.airport.map(|code| self.airports.number(code));
        solver::Period { starts: period.starts().0, ends: period.ends().0, airport }
    }

    pub(super) fn new_flight(&mut self, legs: &[usize]) -> solver::Flight {
        let all = self.selection.legs.all();
        solver::Flight::open(legs.iter().map(|at| self.leg(*at, &all[*at])).collect())
    }

    pub(super) fn assigned_leg(&mut self, leg: &Leg) -> solver::Leg {
        self.unused_id += 1;
        self.leg(self.selection.legs.assigned.get(&leg.id).copied().unwrap_or(self.unused_id), leg)
    }

    pub(super) fn leg(&mut self, id: usize, leg: &Leg) -> solver::Leg {
        let onward = self.selection.links.next.get(id).copied().flatten();
        solver::Leg { onward, ..self.airports.leg(id, leg, self.minimums) }
    }
}
