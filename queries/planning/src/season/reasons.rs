//! Explains why legs have no airplane, for the notice of `plan_season` and the view `unassigned_legs`.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{Leg, UtcTime};
use rotabase_projection::key::table;
use rotabase_projection::{AirplaneRow, Snapshot};
use rotabase_solver::season::{self, Fleet, Shortage};
use rotabase_values::error::Result;
use rustc_hash::FxHashMap;

use super::SeasonOptions;
use super::fleet::cancellable;
use super::model::Model;
use super::selection::{LINK_MARGIN, SeasonLegs, Selection};
use crate::ground::{GroundMinimums, all_rows};
use crate::routing::{Line, RoutingWindow};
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
/// Each call scans all legs of the snapshot.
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
        aircraft_types: Some(types.clone()),
    };
    let season = SeasonLegs::read(snapshot, &window, SeasonOptions::default(), limits)?;
    let minimums = GroundMinimums::read(snapshot)?;
    let selection = Selection::of(snapshot, &season, &minimums, limits)?;
    let time = (UtcTime(selection.time.start), UtcTime(selection.time.end));

    let mut reasons = FxHashMap::default();
    for aircraft_type in types.into_iter().map(Some) {
        let mut model = Model::new(&selection, &minimums);
        let mut fleet = Fleet { season: season.schedule.clone(), ..Fleet::default() };
        for airplane in airplanes.iter().filter(|it| it.aircraft_type == aircraft_type) {
            let line = Line::of_airplane(snapshot, *airplane, time)?;
            if !line.has_conflict {
                fleet.airplanes.push(model.airplane(&line, line.rows.iter().map(|row| &row.leg)));
            }
        }
        let flights = selection.flights.iter();
        let flights = flights.filter(|it| season.all()[it[0]].aircraft_type == aircraft_type);
        fleet.flights = flights.map(|legs| model.new_flight(legs)).collect();

        let shortages = cancellable(limits, |stopped| season::explain(&fleet, stopped))?;
        for (flight, shortage) in fleet.flights.iter().zip(shortages) {
            let text = shortage.map_or("not planned", reason);
            reasons.extend(flight.legs.iter().map(|leg| (season.all()[leg.id].id, text)));
        }
    }

    let without_fleet = reason(Shortage::NoAirplane);
    Ok(legs.iter().map(|leg| reasons.get(&leg.id).copied().unwrap_or(without_fleet)).collect())
}
