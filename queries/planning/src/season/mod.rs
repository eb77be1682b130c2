//! Puts the legs without an airplane on the fleet, for `plan_season`.
//!
//! `selection` reads the legs and joins them into flights. Each aircraft type is then solved by itself (`fleet`).
//! `rotations` turns the result into commands, and `report` explains it.

mod fleet;
mod model;
mod reasons;
mod report;
mod rotations;
mod selection;

use rotabase_engine::schedule::{AggregateId, RotationId};
use rotabase_projection::key::table;
use rotabase_projection::{AirplaneRow, Snapshot};
use rotabase_values::error::Result;

pub use self::reasons::{reason, unassigned_reasons};
pub use self::report::{AirplaneHours, SeasonReport};
use self::rotations::Commands;
pub use self::selection::SeasonLegs;
use self::selection::Selection;
use crate::ground::{GroundMinimums, all_rows};
pub use crate::open_legs::needs_planning;
use crate::routing::Rerouting;
use crate::undo::Limits;
pub use rotabase_solver::season::Shortage;

/// Plans the selected legs. `new_id` generates the ids of new rotations.
pub fn plan_season(
    snapshot: &Snapshot,
    legs: &SeasonLegs,
    limits: &Limits,
    new_id: &dyn Fn() -> RotationId,
) -> Result<(Rerouting, SeasonReport)> {
    let minimums = GroundMinimums::read(snapshot)?;
    let airplanes = all_rows(snapshot, table::AIRPLANES, AirplaneRow::decode)?;
    let selection = Selection::of(snapshot, legs, &minimums, limits)?;
    let plan = fleet::solve_all(snapshot, &selection, &airplanes, &minimums, limits)?;

    let mut commands = Commands::new(snapshot, legs, new_id);
    for route in &plan.routes {
        limits.check()?;
        commands.assign(route)?;
    }
    commands.open(plan.left.values().flatten().copied());

    let mut report = SeasonReport::of(&selection, &airplanes, &minimums, plan);
    report.dissolved = commands.dissolve(&minimums, limits)?;
    report.rotations = commands.created();

    // Any airplane could take a dissolved rotation in the meantime, and its legs would then no longer be selected.
    let mut rerouting = commands.finish();
    if !report.dissolved.is_empty() {
        let airplanes = airplanes.iter().map(|it| AggregateId::Airplane(it.registration));
        rerouting.depends_on.extend(airplanes);
    }
    Ok((rerouting, report))
}
