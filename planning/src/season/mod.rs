//! Puts the legs without an airplane on the fleet, for `plan_season`.
//!
//! `selection` reads the legs and joins them into flights. Each aircraft type is then solved by itself (`fleet`), or
//! in rounds if the call has options (`upkeep`). `rotations` turns the resulting `route` of each airplane
//! into commands, and `report` explains it.

mod ferries;
mod fleet;
mod holdings;
mod model;
mod parked;
mod reasons;
mod remaining;
mod report;
mod rotations;
mod route;
mod selection;
mod task;
mod turns;
mod upkeep;

use rotabase_engine::schedule::{AggregateId, Leg, LegId, RotationId, is_automatic};
use rotabase_projection::key::table;
use rotabase_projection::{AirplaneRow, Snapshot};
use rotabase_values::datetime::HOUR;
use rotabase_values::error::Result;

pub use self::parked::Parked;
pub use self::reasons::{reason, unassigned_reasons};
use self::remaining::Planned;
pub use self::remaining::Remaining;
pub use self::report::{AddedFerry, AirplaneHours, SeasonReport};
use self::rotations::Commands;
use self::route::Plan;
pub use self::selection::SeasonLegs;
use self::selection::Selection;
use crate::ground::all_rows;
use crate::new_turns::NewTurns;
pub use crate::open_legs::needs_planning;
use crate::routing::Rerouting;
use crate::undo::Limits;
pub use rotabase_solver::season::Shortage;

/// The options of `plan_season`.
#[derive(Clone, Copy, Debug, Default)]
pub struct SeasonOptions {
    /// Whether assigned legs may move or become open.
    pub replan: bool,
    /// The positive cost of an automatic ferry flight, or `None` to add and delete no legs.
    pub ferry_cost: Option<i64>,
}

impl SeasonOptions {
    fn has_any(self) -> bool {
        self.replan || self.ferry_cost.is_some()
    }
}

/// Plans the selected legs. `new_id` generates the ids of new rotations, and `new_leg_id` random ones for legs.
pub fn plan_season(
    snapshot: &Snapshot,
    legs: &SeasonLegs,
    limits: &Limits,
    new_id: &dyn Fn() -> RotationId,
    new_leg_id: &dyn Fn() -> LegId,
) -> Result<(Rerouting, SeasonReport)> {
    let airplanes = all_rows(snapshot, table::AIRPLANES, AirplaneRow::decode)?;
    let selection = Selection::of(snapshot, legs, &airplanes, limits)?;
    let plan = if legs.options.has_any() {
        upkeep::solve_all(&selection, new_leg_id)?
    } else {
        fleet::solve_all(&selection)?
    };

    check_facts(&selection, &plan)?;

    let mut commands = Commands::new(snapshot, legs, new_id);
    for route in &plan.routes {
        limits.check()?;
        commands.assign(route)?;
    }
    commands.open(plan.left.values().flatten().copied());
    commands.delete(&plan.deleted);

    let mut report = SeasonReport::of(&selection, &plan);
    let planned = Planned {
        snapshot,
        moves: &commands.moves,
        window: &legs.window,
        minimums: &selection.minimums,
        closures: &legs.closures,
        limits,
    };
    let deleted = plan.deleted.iter().map(|at| legs.all()[*at].id).collect();
    report.remaining = planned.remaining(&airplanes, &deleted)?;
    report.dissolved = commands.dissolve(&selection.minimums, limits)?;
    report.rotations = commands.created();

    // Any airplane could take a dissolved rotation in the meantime, and its legs would then no longer be selected.
    let mut rerouting = commands.finish()?;
    if !report.dissolved.is_empty() {
        let airplanes = airplanes.iter().map(|it| AggregateId::Airplane(it.registration));
        rerouting.depends_on.extend(airplanes);
    }
    Ok((rerouting, report))
}

/// Fails if a plan relies on a closure that matches no airplane, or on a missing minimum ground time.
fn check_facts(selection: &Selection<'_>, plan: &Plan) -> Result<()> {
    let legs = selection.legs;
    let selected = legs.all().iter().enumerate().filter(|(at, leg)| {
        legs.window.contains(leg) && (legs.options.replan || !legs.has_airplane(*at))
    });
    let gained = plan.routes.iter().flat_map(|route| route.gained().map(|it| &it.leg));
    legs.closures.check_legs(selected.map(|(_, leg)| leg).chain(gained))?;

    let mut turns = NewTurns::new(selection.snapshot, &selection.minimums);
    for route in &plan.routes {
        for [one, next] in route.legs.array_windows() {
            let is_new = one.kept_in.is_none() || next.kept_in.is_none();
            // The schedule itself states the turn before an onward flight, or within a flight.
            let linked = one.index.and_then(|at| selection.links.next[at]);
            let is_stated = linked.is_some() && linked == next.index;
            if is_new && !is_stated && !is_long_ferry_stop(&one.leg, &next.leg) {
                turns.add_flown(&route.airplane, &one.leg, &next.leg)?;
            }
        }
    }
    turns.check()
}

/// Returns whether a stop beside an automatic flight is longer than any turn takes. It needs no minimum, because planners
/// cannot foresee the airports of such flights.
fn is_long_ferry_stop(leg: &Leg, next: &Leg) -> bool {
    const LONG_STOP: i64 = 6 * HOUR;
    (is_automatic(leg) || is_automatic(next))
        && next.block.departure().0.saturating_sub(leg.block.arrival().0) >= LONG_STOP
}
