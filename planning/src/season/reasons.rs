//! Explains why legs have no airplane, for the notice of `plan_season` and the view `unassigned_legs`.

use std::collections::BTreeSet;
use std::ops::Range;

use rotabase_engine::schedule::{Leg, UtcTime};
use rotabase_projection::key::table;
use rotabase_projection::{AirplaneRow, Snapshot};
use rotabase_solver::season::{self, Fleet, Shortage};
use rotabase_values::error::Result;
use rustc_hash::FxHashMap;

use super::SeasonOptions;
use super::fleet::cancellable;
use super::model::Model;
use super::route::Route;
use super::selection::{LINK_MARGIN, SeasonLegs, Selection};
use crate::closures::Restrictions;
use crate::ground::all_rows;
use crate::routing::RoutingWindow;
use crate::undo::Limits;

/// Returns the text of a reason.
pub fn reason(shortage: Shortage) -> &'static str {
    match shortage {
        Shortage::NoAirplane => "no airplane of this type",
        Shortage::AllBusy => "all airplanes busy",
        Shortage::NoneAtAirport => "no airplane at the airport",
        Shortage::NeededElsewhere => "airplane needed elsewhere",
    }
}

/// Returns the reason why each of `legs` has no airplane, or `not planned` if its flight fits into the plan as it is.
/// Each call scans all legs of the snapshot. Closures are ignored.
pub fn unassigned_reasons(
    snapshot: &Snapshot,
    legs: &[Leg],
    limits: &Limits,
) -> Result<Vec<&'static str>> {
    let departures = || legs.iter().map(|leg| leg.block.departure().0);
    let Some((first, last)) = departures().min().zip(departures().max()) else {
        return Ok(Vec::new());
    };
    let airplanes = all_rows(snapshot, table::AIRPLANES, AirplaneRow::decode)?;
    let mut types: BTreeSet<_> = legs.iter().filter_map(|leg| leg.aircraft_type).collect();
    types.retain(|ty| airplanes.iter().any(|it| it.aircraft_type == Some(*ty)));

    // The flight of a leg can begin earlier.
    let window = RoutingWindow {
        from: UtcTime(first.saturating_sub(LINK_MARGIN)),
        to: UtcTime(last.saturating_add(1)),
        aircraft_types: Some(types),
    };
    let season = SeasonLegs::read(
        snapshot,
        &window,
        SeasonOptions::default(),
        &Restrictions::default(),
        limits,
    )?;
    let selection = Selection::of(snapshot, &season, &airplanes, limits)?;
    let time = (UtcTime(selection.time.start), UtcTime(selection.time.end));
    let routes = Route::read_all(&selection, time)?;

    let mut reasons = FxHashMap::default();
    for (flight, shortage) in selection.explain(&routes, &selection.flights, &season.schedule)? {
        let text = shortage.map_or("not planned", reason);
        reasons.extend(flight.iter().map(|leg| (season.all()[*leg].id, text)));
    }

    let without_fleet = reason(Shortage::NoAirplane);
    Ok(legs.iter().map(|leg| reasons.get(&leg.id).copied().unwrap_or(without_fleet)).collect())
}

impl Selection<'_> {
    /// Returns each of `flights` with the reason why no airplane can add it to its route, or `None` if one can.
    pub(super) fn explain<'l>(
        &self,
        routes: &[Route],
        flights: &'l [Vec<usize>],
        season: &Range<i64>,
    ) -> Result<Vec<(&'l [usize], Option<Shortage>)>> {
        let mut explained = Vec::new();
        for (aircraft_type, flights) in self.by_type(flights) {
            let mut routes: Vec<&Route> = routes.iter().collect();
            routes
                .retain(|it| aircraft_type.is_some() && it.airplane.aircraft_type == aircraft_type);
            if routes.is_empty() {
                explained.extend(flights.into_iter().map(|it| (it, Some(Shortage::NoAirplane))));
                continue;
            }

            routes.retain(|route| !route.is_skipped);
            let mut model = Model::new(self);
            let fleet =
                Fleet { season: season.clone(), ..model.fleet(routes.into_iter(), &flights) };
            let shortages = cancellable(self.limits, |stopped| season::explain(&fleet, stopped))?;
            explained.extend(flights.into_iter().zip(shortages));
        }
        Ok(explained)
    }
}
