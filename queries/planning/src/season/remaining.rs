//! Finds the violations that remain in the window of a call.
//!
//! It checks the planned legs in memory, because applying a season's commands to a snapshot would double the call's work.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{Leg, LegId, Registration, RotationId};
use rotabase_engine::sort::SharedSort as _;
use rotabase_projection::finding::Finding;
use rotabase_projection::finding_scan::FindingScan;
use rotabase_projection::key::table;
use rotabase_projection::{
    AirplaneLegs, AirplaneRow, MaintenanceProblem, Period, RotationLeg, Snapshot,
};
use rotabase_values::error::Result;
use uuid::Uuid;

use super::route::Plan;
use super::selection::SeasonLegs;
use crate::ground::GroundMinimums;
use crate::routing::{Line, RoutingWindow};
use crate::undo::Limits;

/// The number of stored violations read at a time.
const SCAN_ROWS: usize = 4096;

/// The violations of the selected types in the window, after the call.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Remaining {
    /// Their number.
    pub violations: usize,
    /// The number of those that other routes could end, unlike shared designators.
    pub of_routes: usize,
    /// The checks during which the airplane is at another airport, in the order of time.
    pub missed_checks: Vec<Period>,
    /// The legs before the window that overlap a period within it, in departure order. The plan assumes that they fly.
    pub grounded_legs: Vec<(Registration, Leg)>,
}

impl Remaining {
    pub(super) fn of(
        snapshot: &Snapshot,
        season: &SeasonLegs,
        airplanes: &[AirplaneRow],
        plan: &Plan,
        minimums: &GroundMinimums,
        limits: &Limits,
    ) -> Result<Self> {
        let window = &season.window;
        let routes: BTreeMap<_, _> = plan.routes.iter().map(|it| (it.registration(), it)).collect();
        let (mut remaining, mut conflicting) = (Self::default(), BTreeSet::new());
        for airplane in airplanes.iter().filter(|it| window.includes_type(it.aircraft_type)) {
            limits.check()?;
            let route = routes.get(&airplane.registration);
            let mut line = match route {
                Some(route) if season.options.has_any() => route.line.clone(),
                _ => Line::of_airplane(snapshot, *airplane, (window.from, window.to))?,
            };
            if line.has_conflict && (!season.options.replan || route.is_none_or(|it| it.is_skipped))
            {
                conflicting
                    .extend(line.legs.iter().map(|leg| (airplane.registration, leg.rotation)));
            }

            if let Some(route) = route {
                let lost: BTreeSet<LegId> =
                    route.lost.iter().map(|at| season.all()[*at].id).collect();
                line.legs.retain(|leg| !lost.contains(&leg.id));
                line.legs.extend(
                    route.gained().map(|it| RotationLeg::of(RotationId(Uuid::nil()), &it.leg)),
                );
            }
            remaining.add_line(line, window, minimums);
        }
        remaining.missed_checks.sort_shared_by_key(|it| (it.starts(), it.registration, it.airport));
        remaining.grounded_legs.sort_shared_by_key(|(it, leg)| (leg.block.departure(), *it));

        let mut scan = FindingScan::of_tables([table::DESIGNATOR, table::AIRPLANE].into_iter());
        while let findings = scan.read(snapshot, SCAN_ROWS)?
            && !findings.is_empty()
        {
            limits.check()?;
            for finding in findings {
                if let Finding::Airplane(it) = finding {
                    remaining.of_routes +=
                        usize::from(conflicting.contains(&(it.registration, it.rotation)));
                } else if snapshot.leg(finding.leg())?.is_some_and(|row| window.contains(&row.leg))
                {
                    remaining.violations += 1;
                }
            }
        }
        remaining.violations += remaining.of_routes;
        Ok(remaining)
    }

    fn add_line(&mut self, line: Line, window: &RoutingWindow, minimums: &GroundMinimums) {
        let own_minimum = line.minimum();
        let legs = AirplaneLegs::new(line.legs);
        for (leg, next) in legs.all().iter().zip(legs.all().iter().skip(1)) {
            if window.from <= next.departure && leg.departure < window.to {
                let minimum = minimums.at(leg.arrival_airport, leg.aircraft_type).max(own_minimum);
                self.of_routes += usize::from(leg.arrival_airport != next.departure_airport);
                self.of_routes +=
                    usize::from(next.departure.0 < leg.arrival.0.saturating_add(minimum));
            }
        }

        let mut grounded = BTreeMap::new();
        for period in
            line.periods.iter().filter(|it| window.from < it.ends() && it.starts() < window.to)
        {
            for violation in legs.check(period) {
                self.of_routes += 1;
                if violation.problem != MaintenanceProblem::Overlap {
                    self.missed_checks.push(*period);
                } else if violation.departure < window.from {
                    grounded.insert(violation.leg, period.registration);
                }
            }
        }

        let rows = line.rows.iter();
        self.grounded_legs.extend(rows.filter_map(|it| Some((*grounded.get(&it.leg.id)?, it.leg))));
    }
}
