//! Repairs a window of time, or fits its open legs: solves each fleet, and reports the changed legs.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AircraftType, AirportCode, Leg, LegId, Registration, RotationId};
use rotabase_projection::violations::{Identity, Violation, ViolationLookup};
use rotabase_projection::{MaintenanceProblem, Period, Snapshot};
use rotabase_solver as solver;
use rotabase_values::context::Cancel;
use rotabase_values::datetime::{HOUR, MINUTE};
use rotabase_values::error::{Result, SqlError, error};

use super::ferries::{FerryFlight, IdleAirplane, Unreachable};
use super::fleet::{Fleets, Purpose, REPAIR_SIZE_MAX, RoutingWindow};
use super::line::{Line, Window};
use super::model::Model;
use super::rerouting::{Destination, Placement, Rerouting, check_new_turns, shortened_stops};
use crate::clocks::Clocks;
use crate::closures::{Closures, Restrictions};
use crate::ground::GroundMinimums;

/// The longest delay that a repair can be allowed, in microseconds.
pub const REPAIR_DELAY_MAX: i64 = 12 * HOUR;

/// The cost of a ferry flight if none is given: that of any other violation.
pub const FERRY_COST_DEFAULT: i64 = solver::VIOLATION_COST;

/// The delay of one leg that costs as much as moving it.
pub(super) const DELAY_UNIT: i64 = 5 * MINUTE;

/// The arguments of `repair_routing`.
#[derive(Clone, Debug)]
pub struct Repair {
    /// The legs that may change.
    pub window: RoutingWindow,
    /// The longest delay of a leg in microseconds, from zero to [`REPAIR_DELAY_MAX`].
    pub max_delay: i64,
    /// The airplanes whose violations to end, or `None` for all.
    pub registrations: Option<BTreeSet<Registration>>,
    /// The positive cost of a break at the window's end, and of a missed maintenance airport.
    pub ferry_cost: i64,
}

/// The changes of a repair or a fitting.
#[derive(Clone, Debug, Default)]
pub struct RoutingChanges {
    /// The number of legs that change airplanes.
    pub moved: usize,
    /// The legs that lose their airplane, in departure order.
    pub opened: Vec<Leg>,
    /// The number of open legs that get an airplane.
    pub assigned: usize,
    /// The delayed legs with their old times, in departure order, and their delays in microseconds.
    pub delayed: Vec<(Leg, i64)>,
    /// The number of open legs in the window that stay open, without those in `opened`. A repair with a scope does not
    /// count them.
    pub left_open: usize,
    /// The number of pinned legs in the window that stay on their airplane, in the fleets that leave legs open.
    pub pinned_legs: usize,
    /// The airplanes that stay unchanged because their rotations conflict.
    pub skipped: Vec<Registration>,
    /// The airplanes without a known position that get legs, and the airports at which they must start.
    pub assumed_positions: Vec<(Registration, AirportCode)>,
    /// The requested aircraft types that no airplane has.
    pub unknown_types: BTreeSet<AircraftType>,
    /// The number of the fleets' legs in the window that stay at airports from which their airplane is banned.
    pub ban_breaches: usize,
    /// The kept legs that leave their airplane, each with that airplane.
    pub taken_kept_legs: Vec<(Leg, Registration)>,
}

/// The result of [`repair`].
#[derive(Clone, Debug, Default)]
pub struct Repaired {
    /// The changes.
    pub changes: RoutingChanges,
    /// The ferry flights that the airplanes need, in the order of time.
    pub ferry_flights: Vec<FerryFlight>,
    /// The checks and legs that no ferry flight reaches, in the order of time.
    pub unreachable: Vec<Unreachable>,
    /// The airplanes that a ferry flight could bring to an opened leg, in the order of these legs.
    pub idle_airplanes: Vec<IdleAirplane>,
    /// Whether a `ferry_cost` of 500 would let an airplane rejoin opened legs.
    pub lower_ferry_cost_keeps_legs: bool,
    /// The fleets' violations in the window that are not tolerated, each with its `detail` in `schedule_violations`.
    pub remaining: Vec<(Violation, String)>,
    /// The number of violations in the window that airplanes outside the scope had before, and that still exist.
    pub tolerated: usize,
}

/// Computes the cheapest routing of the legs in a window. `new_id` generates the ids of new rotations.
pub fn repair(
    snapshot: &Snapshot,
    repair: &Repair,
    restrictions: &Restrictions,
    cancel: &Cancel,
    new_id: &mut dyn FnMut() -> RotationId,
) -> Result<(Rerouting, Repaired)> {
    let Repair { window, max_delay, registrations, ferry_cost } = repair;
    for registration in registrations.iter().flatten() {
        check_in_fleet(snapshot, window, *registration)?;
    }
    let purpose = registrations.as_ref().map_or(Purpose::Repair, Purpose::RepairOf);
    let mut fleets = window.read(snapshot, purpose, cancel)?;
    let options =
        solver::Options { max_delay: *max_delay, delay_unit: DELAY_UNIT, ferry_cost: *ferry_cost };
    let mut repaired = Repaired::default();
    let (rerouting, changes) =
        reroute(snapshot, window, restrictions, &mut fleets, cancel, new_id, |model| {
            if let Some(scope) = registrations {
                model.tolerate_others(scope);
            }
            if *max_delay > 0 {
                model.read_continuations(snapshot, cancel)?;
            }
            let Some(mut solution) = solve_fleet(model, options, cancel) else { return Ok(None) };
            if solution.may_need_ferries {
                let (flights, ferries) =
                    model.plan_ferries(snapshot, options, &mut solution.plan, cancel)?;
                repaired.ferry_flights.extend(flights);
                repaired
                    .unreachable
                    .extend(ferries.unreachable.iter().map(|it| model.unreachable(it)));
                let idle = ferries.of_idle_airplanes.iter();
                repaired
                    .idle_airplanes
                    .extend(idle.map(|(ferry, flight)| model.idle_airplane(ferry, *flight)));
                repaired.lower_ferry_cost_keeps_legs |= ferries.lower_cost_keeps_legs;
            }
            Ok(Some(solution.plan))
        })?;
    repaired.changes = changes;
    repaired.ferry_flights.sort_by_key(|it| (it.free_from, it.registration));
    repaired.unreachable.sort_by_key(|it| (it.due, it.registration));
    repaired.idle_airplanes.sort_by_key(|it| (it.leg.block.departure(), it.registration));
    let after = snapshot.with(snapshot.newest(), &rerouting.events()?)?;
    repaired.add_violations([snapshot, &after], repair, &fleets, cancel)?;
    Ok((rerouting, repaired))
}

/// Repairs one fleet, or returns `None` once the statement is cancelled. A through flight is split only if it would
/// otherwise be lost as a whole, and `model` then gets its parts.
fn solve_fleet(
    model: &mut Model<'_>,
    options: solver::Options,
    cancel: &Cancel,
) -> Option<solver::Solution> {
    let solve =
        |model: &Model<'_>| solver::repair(&model.problem, options, &|| cancel.check().is_err());
    let mut solution = solve(model)?;
    if let Some(split) = model.split_at_breakdowns(&solution.plan)
        && let Some(cheaper) = solve(&split).filter(|it| it.cost < solution.cost)
    {
        (*model, solution) = (split, cheaper);
    }
    Some(solution)
}

/// Assigns as many open legs of a window as possible. Opens and delays no leg, and adds no violation.
pub fn fit(
    snapshot: &Snapshot,
    window: &RoutingWindow,
    restrictions: &Restrictions,
    cancel: &Cancel,
    new_id: &mut dyn FnMut() -> RotationId,
) -> Result<(Rerouting, RoutingChanges)> {
    let mut fleets = window.read(snapshot, Purpose::Fitting, cancel)?;
    reroute(snapshot, window, restrictions, &mut fleets, cancel, new_id, |model| {
        Ok(solver::fit(&model.problem, REPAIR_SIZE_MAX, &|| cancel.check().is_err()))
    })
}

/// Returns the error for an element of `registrations` that names no airplane.
pub fn unknown_airplane(registration: &str) -> SqlError {
    error!(NO_DATA_FOUND, "airplane \"{registration}\" does not exist")
        .with_detail("Each element of registrations must name an airplane.")
        .with_hint("Pass values of the column \"registration\" of the table \"airplanes\".")
}

fn check_in_fleet(
    snapshot: &Snapshot,
    window: &RoutingWindow,
    registration: Registration,
) -> Result<()> {
    let airplane = snapshot.airplane(registration)?;
    let airplane = airplane.ok_or_else(|| unknown_airplane(registration.as_str()))?;
    let ty = airplane.aircraft_type;
    if window.aircraft_types.as_ref().is_none_or(|types| ty.is_some_and(|ty| types.contains(&ty))) {
        return Ok(());
    }
    let has = ty.map_or("no aircraft type".to_owned(), |ty| format!("type {ty}"));
    Err(error!(INVALID_PARAMETER_VALUE, "airplane {registration} is not in the fleet to repair")
        .with_detail(format!(
            "It has {has}, and only airplanes of the given aircraft_types are repaired."
        ))
        .with_hint("Add its type to aircraft_types, or omit that argument."))
}

/// Solves each fleet with `solve`, which returns no plan once the statement is cancelled.
fn reroute(
    snapshot: &Snapshot,
    window: &RoutingWindow,
    restrictions: &Restrictions,
    fleets: &mut Fleets,
    cancel: &Cancel,
    new_id: &mut dyn FnMut() -> RotationId,
    mut solve: impl FnMut(&mut Model<'_>) -> Result<Option<solver::Plan>>,
) -> Result<(Rerouting, RoutingChanges)> {
    let minimums = GroundMinimums::read(snapshot)?;
    let clocks = Clocks::read(snapshot, window.from)?;
    let closures = Closures::of(snapshot, &restrictions.closures, &clocks, cancel)?;
    let assigned = fleets.lines().flat_map(|line| &line.rows[line.inside.clone()]);
    let open = fleets.fleets.iter().flat_map(|fleet| &fleet.open);
    closures.check_legs(assigned.chain(open).map(|row| &row.leg))?;

    let unknown_types = fleets.unknown_types.clone();
    let mut changes = RoutingChanges { unknown_types, ..RoutingChanges::default() };
    let (mut placements, mut depends_on) = (Vec::new(), BTreeSet::new());
    for fleet in &mut fleets.fleets {
        let skipped = fleet.lines.iter().filter(|line| line.has_conflict);
        changes.skipped.extend(skipped.filter_map(Line::registration));
        let mut model = Model::of(fleet, window, &minimums, &closures);
        model.keep(restrictions);
        let plan = solve(&mut model)?;
        cancel.check()?;
        changes.pinned_legs += plan.as_ref().map_or(0, |it| model.pinned_legs(it));
        changes.assumed_positions.extend(plan.iter().flat_map(|it| model.assumed_positions(it)));
        placements.extend(plan.iter().flat_map(|plan| model.placements(plan, &mut depends_on)));
    }
    check_new_turns(snapshot, &minimums, fleets.lines(), &placements)?;

    placements.sort_by_key(|it| (it.row.leg.block.departure(), it.row.leg.designator));
    for Placement { row, destination, delay } in &placements {
        match destination {
            Destination::Open => changes.opened.push(row.leg),
            Destination::Airplane(_) if row.rotation().is_none() => changes.assigned += 1,
            Destination::Airplane(_) => changes.moved += 1,
            Destination::SameAirplane(_) | Destination::SameRotation => {}
        }
        changes.delayed.extend((*delay > 0).then_some((row.leg, *delay)));
    }
    changes.left_open = fleets.open_legs - changes.assigned;
    changes.add_restricted_legs(fleets, &placements, &closures, restrictions);

    for stop in shortened_stops(snapshot, &placements, cancel)? {
        depends_on.insert(stop.aggregate(snapshot)?);
    }
    Ok((Rerouting { depends_on, ..Rerouting::of(snapshot, placements, cancel, new_id)? }, changes))
}

impl RoutingChanges {
    /// Adds the kept legs that are taken, and the breaches of bans. No leg moves to a banned airplane, so only one that
    /// stays can be a breach.
    fn add_restricted_legs(
        &mut self,
        fleets: &Fleets,
        placements: &[Placement],
        closures: &Closures,
        restrictions: &Restrictions,
    ) {
        let taken: BTreeSet<LegId> =
            placements.iter().filter(|it| it.leaves_airplane()).map(|it| it.row.leg.id).collect();

        for line in fleets.lines() {
            let Some(airplane) = line.airplane else { continue };
            for at in line.inside.clone() {
                let leg = &line.legs[at];
                if !taken.contains(&leg.id) {
                    self.ban_breaches += usize::from(closures.breaches_ban(&airplane, leg));
                } else if restrictions.keeps(&line.rows[at].leg) {
                    self.taken_kept_legs.push((line.rows[at].leg, airplane.registration));
                }
            }
        }
    }
}

impl Repaired {
    /// Adds the violations that the fleets have after the repair.
    fn add_violations(
        &mut self,
        [before, after]: [&Snapshot; 2],
        repair: &Repair,
        fleets: &Fleets,
        cancel: &Cancel,
    ) -> Result<()> {
        let window = (repair.window.from, repair.window.to);
        let is_tolerant = |line: &&Line| {
            let scope = repair.registrations.as_ref().zip(line.registration());
            scope.is_some_and(|(scope, registration)| !scope.contains(&registration))
        };
        let mut tolerated = BTreeSet::new();
        for line in fleets.lines().filter(is_tolerant) {
            tolerated.extend(violations(before, line, window, cancel)?.iter().map(Identity::of));
        }
        for airplane in fleets.lines().filter_map(|line| line.airplane) {
            cancel.check()?;
            let line = Line::of_airplane(after, airplane, window)?;
            for violation in violations(after, &line, window, cancel)? {
                if tolerated.contains(&Identity::of(&violation)) {
                    self.tolerated += 1;
                } else {
                    self.remaining.push((violation, violation.detail(after)?));
                }
            }
        }
        Ok(())
    }
}

/// Returns the violations of a line that lie in its window, or that the legs in the window decide.
fn violations(
    snapshot: &Snapshot,
    line: &Line,
    (from, to): Window,
    cancel: &Cancel,
) -> Result<Vec<Violation>> {
    let turning: BTreeSet<LegId> = line.legs[..line.inside.end].iter().map(|leg| leg.id).collect();
    let inside: BTreeSet<LegId> = line.legs[line.inside.clone()].iter().map(|leg| leg.id).collect();
    let is_own = |registration: Option<Registration>| {
        registration.is_none() || registration == line.registration()
    };
    let periods: BTreeSet<_> = line.periods.iter().map(|it| (it.registration, it.id)).collect();
    let has = |period: &Period| periods.contains(&(period.registration, period.id));
    let (mut seen, mut found) = (BTreeSet::new(), Vec::new());
    let mut lookup = ViolationLookup::default();
    for rotation in line.rotations.iter().filter(|id| seen.insert(**id)) {
        for violation in lookup.of_rotation(snapshot, *rotation)? {
            cancel.check()?;
            let counts = match &violation {
                Violation::Turn(it) => is_own(it.registration) && turning.contains(&it.leg),
                Violation::Airplane(it) => is_own(Some(it.registration)) && line.has_conflict,
                Violation::Maintenance(it) if it.problem == MaintenanceProblem::Overlap => {
                    let is_within = from < it.period.ends() && it.period.starts() < to;
                    let is_near = has(&it.period) && turning.contains(&it.leg);
                    is_own(Some(it.period.registration))
                        && (inside.contains(&it.leg) || (is_within && is_near))
                }
                Violation::Maintenance(it) => has(&it.period),
                Violation::Designator(_) => false,
            };
            found.extend(counts.then_some(violation));
        }
    }
    Ok(found)
}
