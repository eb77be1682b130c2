//! Finds the cheapest fixes for the violations of one kind and leg, and verifies each against the projections.

use std::collections::BTreeSet;
use std::ops::Range;

use rotabase_engine::schedule::{LegId, Registration, RotationId, UtcTime};
use rotabase_executor::tables::violations_of;
use rotabase_projection::key::table;
use rotabase_projection::verdict::Limits;
use rotabase_projection::violations::{Identity, Violation};
use rotabase_projection::{AirplaneRow, LegRow, MaintenanceProblem, ShortTurn, Snapshot};
use rotabase_solver::OPEN_LEG_COST;
use rotabase_values::datetime::{HOUR, MINUTE};
use rotabase_values::error::{Result, SqlError, SqlState, error};
use rotabase_values::wording::counted;
use uuid::Uuid;

use super::candidates::{CheckedLine, Exchange};
use super::line::{Line, Window};
use super::repair::DELAY_UNIT;
use super::rerouting::{LegChange, Placement, Rerouting, shortened_stops};
use crate::check::ShortenedStop;
use crate::closures::{Closure, Closures};
use crate::delay::{Delay, delay};
use crate::ground::{GroundMinimums, all_rows};

/// The maximum time between the departures of the violation's leg and of a leg that changes airplanes.
const REACH: i64 = 48 * HOUR;

/// The maximum number of fixes per action.
const FIXES_PER_ACTION: usize = 5;

/// The maximum number of candidates that are verified for one action and airplane. One that passes the check in memory
/// fails only if its airplane has conflicting rotations.
const TRIALS_MAX: usize = 16;

/// The age up to which a violation belongs to the day of operation. Fixes of an older one correct or study the past.
const RECENT: i64 = 24 * HOUR;

/// The arguments of `suggest_fixes`.
pub(super) struct Wanted<'a> {
    pub(super) kind: &'a str,
    pub(super) leg: LegId,
    /// In microseconds.
    pub(super) max_delay: i64,
    pub(super) not_before: Option<UtcTime>,
    pub(super) now: UtcTime,
    /// The rows of `planning_closures`.
    pub(super) closures: Vec<Closure>,
}

/// A verified fix.
pub(super) struct Suggestion {
    pub(super) action: &'static str,
    pub(super) description: String,
    pub(super) changes: Vec<(LegRow, LegChange)>,
}

impl Suggestion {
    pub(super) fn cost(&self) -> i64 {
        let costs = self.changes.iter().map(|(_, change)| match change {
            LegChange::Move(_) => 1,
            LegChange::Open => OPEN_LEG_COST,
            LegChange::Delay(by) => (by - 1) / DELAY_UNIT + 1,
        });
        costs.sum()
    }

    /// Returns the number of pinned legs that the fix moves or opens.
    fn pinned_legs(&self) -> usize {
        let moved = self.changes.iter().filter(|(_, it)| !matches!(it, LegChange::Delay(_)));
        moved.filter(|(row, _)| row.leg.is_pinned).count()
    }

    fn rank(&self) -> (bool, i64) {
        (self.pinned_legs() > 0, self.cost())
    }
}

/// Returns the fixes in the order of their cost, but those that move a pinned leg last.
/// Fails with P0002 if there is no such violation.
pub(super) fn suggest(
    snapshot: &Snapshot,
    wanted: &Wanted<'_>,
    limits: &Limits,
) -> Result<Vec<Suggestion>> {
    let Some(row) = snapshot.leg(wanted.leg)? else { return Err(no_violation(wanted)) };
    if wanted.kind == "designator" && snapshot.legs_by_designator(&row.leg.designator)?.len() > 1 {
        return Ok(Vec::new());
    }
    let Some(rotation) = row.rotation() else { return Err(no_violation(wanted)) };
    let is_wanted = |it: &Violation| it.kind() == wanted.kind && it.leg() == wanted.leg;
    let violations: Vec<Violation> = violations_of(snapshot, rotation)?.filter(is_wanted).collect();
    let (registration, due) = match violations.first().ok_or_else(|| no_violation(wanted))? {
        Violation::Turn(it) => {
            (it.registration, snapshot.leg(it.next_leg)?.unwrap_or(row).leg.block.departure())
        }
        Violation::Maintenance(it) if it.problem == MaintenanceProblem::Overlap => {
            (Some(it.period.registration), it.departure)
        }
        Violation::Maintenance(it) => {
            (Some(it.period.registration), it.departure.max(it.period.starts()))
        }
        Violation::Designator(_) | Violation::Airplane(_) => return Ok(Vec::new()),
    };
    // A leg that a violation holds up has not departed, even if its time has passed.
    let is_recent = due.0 > wanted.now.0 - RECENT;
    let not_before = wanted.not_before.unwrap_or(if is_recent {
        due.min(wanted.now)
    } else {
        UtcTime(i64::MIN)
    });
    let airplanes = snapshot.airplanes_of_rotation(rotation)?;
    let airplane =
        airplanes.into_iter().find(|it| registration.is_none_or(|own| own == it.registration));
    let departure = row.leg.block.departure().0;
    let window =
        (UtcTime(departure.saturating_sub(REACH)), UtcTime(departure.saturating_add(REACH + 1)));
    let line = match airplane {
        Some(airplane) => Line::of_airplane(snapshot, airplane, window)?,
        None => Line::of_rotation(snapshot, rotation, window)?,
    };
    let minimums = GroundMinimums::read(snapshot)?;
    let closures = Closures::bans_of(snapshot, &wanted.closures, limits.cancel())?;
    let own = CheckedLine::new(&line, &minimums, &closures, not_before);
    let targets = violations.iter().map(Identity::of).collect();
    let search = Search { snapshot, wanted, not_before, limits, closures, targets, own };
    let mut fixes = search.exchanges(window)?;
    let moved = fixes.iter().flat_map(|it| &it.changes);
    search.closures.check_legs(moved.map(|(row, _)| &row.leg))?;

    fixes.extend(search.delay(&row, &violations)?);
    fixes.extend(search.opening()?);
    fixes.sort_by_key(Suggestion::rank);
    for fix in fixes.iter_mut().filter(|it| it.pinned_legs() > 0) {
        let legs = counted(fix.pinned_legs(), "pinned leg", "pinned legs");
        fix.description = format!("{} (moves {legs})", fix.description);
    }
    Ok(fixes)
}

fn no_violation(wanted: &Wanted<'_>) -> SqlError {
    error!(NO_DATA_FOUND, "leg {} has no violation of kind \"{}\"", wanted.leg, wanted.kind)
        .with_hint("Pass the columns \"kind\" and \"leg_id\" of a row of schedule_violations.")
}

struct Search<'a> {
    snapshot: &'a Snapshot,
    wanted: &'a Wanted<'a>,
    not_before: UtcTime,
    limits: &'a Limits,
    closures: Closures,
    /// The violations that a fix must end.
    targets: BTreeSet<Identity>,
    own: CheckedLine<'a>,
}

impl Search<'_> {
    /// Returns the first of the candidates that ends all targets, and adds no violation or impossible through stop.
    fn first_verified(
        &self,
        candidates: impl Iterator<Item = Result<Suggestion>>,
    ) -> Result<Option<Suggestion>> {
        for candidate in candidates.take(TRIALS_MAX) {
            let candidate = candidate?;
            let placements: Vec<_> = candidate.changes.iter().map(Placement::of).collect();
            let stops = shortened_stops(self.snapshot, &placements, self.limits.cancel())?;
            if stops.iter().any(ShortenedStop::is_impossible) {
                continue;
            }

            let ids = (0..=u128::MAX).rev().map(|id| RotationId(Uuid::from_u128(id)));
            // The trial reads the rotation again, and reports any error.
            let mut unused = ids.filter(|id| !matches!(self.snapshot.rotation(*id), Ok(Some(_))));
            let mut new_id = || unused.next().expect("some rotation id is unused");
            let rerouting =
                Rerouting::of(self.snapshot, placements, self.limits.cancel(), &mut new_id)?;
            let trial = self.snapshot.trial(&rerouting.events()?)?;
            if trial.added.is_empty() && trial.ended.is_superset(&self.targets) {
                return Ok(Some(candidate));
            }
        }
        Ok(None)
    }

    /// Returns the cheapest swaps and reassignments, each with another airplane of the type.
    fn exchanges(&self, window: Window) -> Result<Vec<Suggestion>> {
        let own = self.own.line;
        let Some(airplane) = own.airplane.filter(|_| !own.has_conflict) else {
            return Ok(Vec::new());
        };
        let (mut swaps, mut reassignments) = (Vec::new(), Vec::new());
        for row in all_rows(self.snapshot, table::AIRPLANES, AirplaneRow::decode)? {
            if row.aircraft_type != airplane.aircraft_type
                || row.registration == airplane.registration
            {
                continue;
            }
            self.limits.check()?;
            let line = Line::of_airplane(self.snapshot, row, window)?;
            if line.has_conflict {
                continue;
            }
            let other = CheckedLine::new(&line, self.own.minimums, &self.closures, self.not_before);
            let lines = [(airplane.registration, own), (row.registration, &line)];
            let found = self.own.smallest_exchanges(&other, &self.targets, self.limits)?;
            let [swap, reassignment] = found.map(|runs| runs.map(|runs| exchange(lines, runs)));
            swaps.extend(swap);
            reassignments.extend(reassignment);
        }
        let mut fixes = Vec::new();
        for mut candidates in [swaps, reassignments] {
            candidates.sort_by_key(Suggestion::rank);
            let verified = candidates
                .into_iter()
                .filter_map(|it| self.first_verified([Ok(it)].into_iter()).transpose());
            fixes.extend(verified.take(FIXES_PER_ACTION).collect::<Result<Vec<_>>>()?);
        }
        Ok(fixes)
    }

    fn opening(&self) -> Result<Option<Suggestion>> {
        let open = |run: Range<usize>| {
            let rows = &self.own.line.rows[run];
            let changes = rows.iter().map(|row| (*row, LegChange::Open)).collect();
            Suggestion { action: "open", description: format!("Unassign {}", legs(rows)), changes }
        };
        self.first_verified(self.own.openings(&self.targets, self.limits).map(|run| run.map(open)))
    }

    /// Returns the delay that lengthens the short turn after `row`, or that moves it behind the periods that it overlaps.
    fn delay(&self, row: &LegRow, violations: &[Violation]) -> Result<Option<Suggestion>> {
        let delays = violations.iter().filter_map(|violation| match violation {
            Violation::Turn(it) => {
                let ShortTurn { required, ground_time_microseconds, .. } = it.short_turn()?;
                Some((
                    required.microseconds().saturating_sub(ground_time_microseconds),
                    it.next_leg,
                ))
            }
            Violation::Maintenance(it) if it.problem == MaintenanceProblem::Overlap => {
                Some((it.period.ends().0.saturating_sub(row.leg.block.departure().0), it.leg))
            }
            _ => None,
        });
        let Some((by, leg)) = delays.max().filter(|(by, _)| *by <= self.wanted.max_delay) else {
            return Ok(None);
        };
        let delayed =
            match delay(self.snapshot, Delay { leg, by, propagates: true }, self.limits.cancel()) {
                // No leg can wait for the end of an endless period.
                Err(error) if error.state == SqlState::DATETIME_FIELD_OVERFLOW => None,
                delayed => delayed?,
            };
        let Some(delayed) = delayed else { return Ok(None) };
        if !delayed
            .entered_curfews(self.snapshot, &self.wanted.closures, self.limits.cancel())?
            .is_empty()
        {
            return Ok(None);
        }
        let mut changes = Vec::new();
        for (before, after) in &delayed.legs {
            let (was, is) = (before.leg.block.departure(), after.block.departure());
            if was < self.not_before || is.0 - was.0 > self.wanted.max_delay {
                return Ok(None);
            }
            changes.push((*before, LegChange::Delay(is.0 - was.0)));
        }
        let Some(((first, _), later)) = changes.split_first() else { return Ok(None) };
        let minutes = (by - 1) / MINUTE + 1;
        let description =
            format!("Delay {} by {}:{:02}", first.leg.label(), minutes / 60, minutes % 60);
        let description = match later.len() {
            0 => description,
            1 => format!("{description}, which delays 1 more leg"),
            more => format!("{description}, which delays {more} more legs"),
        };
        self.first_verified([Ok(Suggestion { action: "delay", description, changes })].into_iter())
    }
}

/// Describes an exchange between two airplanes.
fn exchange(lines: [(Registration, &Line); 2], [own, theirs]: Exchange) -> Suggestion {
    let [(one, own_line), (other, their_line)] = lines;
    let rows = |line: &Line, run: Range<usize>| line.rows[run].to_vec();
    let (given, taken) = (rows(own_line, own), rows(their_line, theirs));
    let (action, mut description) = match (given.is_empty(), taken.is_empty()) {
        (false, false) => {
            ("swap", format!("Swap {} of {one} with {} of {other}", legs(&given), legs(&taken)))
        }
        (false, true) => ("reassign", format!("Move {} from {one} to {other}", legs(&given))),
        (true, _) => ("reassign", format!("Move {} from {other} to {one}", legs(&taken))),
    };
    if let Some(LegRow { leg, .. }) = given.first()
        && !their_line.has_position(leg.block.departure())
    {
        let airport = leg.designator.departure_airport;
        description = format!("{description}, which is assumed to be at {airport}");
    }

    let given = given.into_iter().map(|row| (row, LegChange::Move(other)));
    let changes = given.chain(taken.into_iter().map(|row| (row, LegChange::Move(one)))).collect();
    Suggestion { action, description, changes }
}

/// Names a run by its legs, or by its first and last leg.
fn legs(rows: &[LegRow]) -> String {
    match rows {
        [] => String::new(),
        [only] => only.leg.label().to_string(),
        [first, last] => format!("{} and {}", first.leg.label(), last.leg.label()),
        [first, .., last] => {
            format!("the {} legs from {} to {}", rows.len(), first.leg.label(), last.leg.label())
        }
    }
}
