//! The result of planning a season: the legs of each airplane, and those of none.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{DayOfOrigin, Leg, Registration, RotationId, UtcTime};
use rotabase_projection::{AirplaneRow, Period};
use rotabase_solver::season::Shortage;
use rotabase_values::datetime::DAY;
use rotabase_values::error::Result;

use super::selection::Selection;
use crate::ground::continues;
use crate::routing::Line;

#[derive(Default)]
pub(super) struct Plan {
    /// The airplanes of the selected types, ordered by registration.
    pub(super) routes: Vec<Route>,
    /// The legs that get no airplane.
    pub(super) left: BTreeMap<Shortage, Vec<usize>>,
    /// The automatic flights that are no longer needed.
    pub(super) deleted: Vec<usize>,
    /// The periods that keep an airplane on the ground because no flights lead to their airport.
    pub(super) unreachable: Vec<Period>,
}

/// An airplane before and after the call.
pub(super) struct Route {
    pub(super) airplane: AirplaneRow,
    /// The stored legs and the periods.
    pub(super) line: Line,
    /// Whether the airplane stays unchanged because its rotations conflict.
    pub(super) is_skipped: bool,
    /// The planned legs in departure order.
    pub(super) legs: Vec<PlannedLeg>,
    /// The indexes of the stored legs that the airplane gives up.
    pub(super) lost: Vec<usize>,
}

#[derive(Clone, Copy)]
pub(super) struct PlannedLeg {
    pub(super) leg: Leg,
    /// Its index, unless it is a new ferry flight or the season lacks it.
    pub(super) index: Option<usize>,
    /// Its rotation, if the airplane already has the leg.
    pub(super) kept_in: Option<RotationId>,
    /// The day on which its UTC week begins. All legs of a flight have that of the first.
    pub(super) monday: i32,
}

impl Route {
    /// Reads the airplanes of the selected types, with their legs during a time.
    pub(super) fn read_all(
        selection: &Selection<'_>,
        time: (UtcTime, UtcTime),
    ) -> Result<Vec<Self>> {
        let Selection { snapshot, legs: season, airplanes, limits, .. } = *selection;
        let mut routes = Vec::new();
        for &airplane in airplanes.iter().filter(|it| season.window.includes_type(it.aircraft_type))
        {
            limits.check()?;
            let mut line =
                Line::with_known_rows(snapshot, airplane, time, &|id| season.assigned_row(id))?;
            // The ids of the periods must not decide the numbers of the airports, which break ties.
            line.periods.sort_by_key(|it| (it.starts(), it.ends(), it.airport));

            // Replanning separates overlapping rotations, which one retimed leg can cause.
            let is_skipped =
                line.has_conflict && (!season.options.replan || line.shares_rotation(snapshot)?);
            let flights = line.rows.chunk_by(|row, next| continues(&row.leg, &next.leg));
            let mut legs = Vec::with_capacity(line.rows.len());
            for rows in flights {
                legs.extend(rows.iter().map(|row| PlannedLeg {
                    leg: row.leg,
                    index: season.assigned.get(&row.leg.id).copied(),
                    kept_in: row.rotation(),
                    monday: monday(&rows[0].leg),
                }));
            }
            routes.push(Self { airplane, is_skipped, legs, line, lost: Vec::new() });
        }
        Ok(routes)
    }

    pub(super) fn registration(&self) -> Registration {
        self.airplane.registration
    }

    /// Returns the legs that are new to the airplane, in departure order.
    pub(super) fn gained(&self) -> impl DoubleEndedIterator<Item = &PlannedLeg> {
        self.legs.iter().filter(|it| it.kept_in.is_none())
    }

    /// Adds the legs of a flight, by their indexes in `all`.
    pub(super) fn gain_flight(&mut self, flight: &[usize], all: &[Leg]) {
        for at in flight {
            self.gain(&all[*at], Some(*at), &all[flight[0]]);
        }
    }

    /// Adds a leg of the flight that begins with `first`.
    pub(super) fn gain(&mut self, leg: &Leg, index: Option<usize>, first: &Leg) {
        let at = self.legs.partition_point(|it| it.leg.block.departure() < leg.block.departure());
        self.legs.insert(at, PlannedLeg { leg: *leg, index, kept_in: None, monday: monday(first) });
    }
}

pub(super) fn utc_date(time: UtcTime) -> DayOfOrigin {
    let days = time.0.div_euclid(DAY);
    DayOfOrigin(i32::try_from(days).expect("2^63 microseconds are fewer than 2^27 days"))
}

/// Returns the day on which the UTC week of a leg's departure begins.
fn monday(leg: &Leg) -> i32 {
    let date = utc_date(leg.block.departure());
    date.0 - i32::from(date.weekday())
}
