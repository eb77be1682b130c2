//! Decides which moves apply.
//!
//! If one side moves a row, and the other moves it elsewhere, deletes it or edits the period, the row is in conflict. So
//! is a move with a part that cannot apply. All its parts are then *held back*, and exactly one entry lists the conflict,
//! so that dropping one listed conflict never removes another.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{Registration, RotationId, RowKey};
use rotabase_projection::Snapshot;
use rotabase_projection::history::Subject;
use rotabase_values::error::Result;

use super::airplane_entry::{displaced, with_rotations};
use super::plan_history::PlanHistory;
use super::{Movable, Move, Part, airplane_of, airplanes_with, parts};
use crate::scenario::conflict::{EntryConflict, OwnChange, Reason, RivalChange};
use crate::scenario::constraints::{has_rotation, references};
use crate::scenario::{AppliedEntry, AppliedScenario};
use crate::undo::Limits;
use crate::undo::fields::difference;

/// A move that has no effect.
#[derive(Clone, Debug)]
pub(in crate::scenario) struct HeldMove {
    pub(super) parts: Move,
    /// The entry that lists the conflict: that of the addition, if there is one.
    pub(in crate::scenario) listed_at: RowKey,
    /// `None` for a removal that only shares the conflict of its airplane's deletion.
    pub(in crate::scenario) reason: Option<Reason>,
    /// The other airplanes to which the plan has moved the row from an airplane of the move.
    pub(super) rivals: Vec<Registration>,
}

/// The conflicts of airplanes, assignments and maintenance periods.
#[derive(Clone, Debug, Default)]
pub(in crate::scenario) struct FleetConflicts {
    pub(in crate::scenario) held: BTreeMap<Movable, HeldMove>,
    /// The airplanes and periods whose own rows are in conflict, and not as parts of a move.
    pub(super) rejected: BTreeSet<RowKey>,
}

impl AppliedScenario {
    /// Returns the entry of one part of a move.
    fn part(&self, row: Movable, airplane: Registration) -> &AppliedEntry {
        self.entry(row.key(airplane)).expect("a move consists of entries")
    }

    fn is_planned(&self, row: Movable, airplane: Registration) -> bool {
        row.is_in(self.part(row, airplane).now.as_ref())
    }

    /// Returns the airplanes on which the scenario expects a row that the plan no longer has there.
    fn vacated(&self, it: &Move) -> impl Iterator<Item = Registration> {
        it.from.iter().chain(&it.edited).copied().filter(|at| !self.is_planned(it.row, *at))
    }

    /// Returns the airplanes to which only the scenario adds a row.
    fn destinations(&self, it: &Move) -> impl Iterator<Item = Registration> {
        it.to.iter().copied().filter(|at| !self.is_planned(it.row, *at))
    }

    /// Returns the moves. Each has the other airplanes that have its row, if the plan lacks it where the move expects it.
    fn moves(&self, plan: &Snapshot, limits: &Limits) -> Result<Vec<(Move, Vec<Registration>)>> {
        let moves = Move::all(self.entries.iter().map(|it| &it.entry));
        // If the plan has made the whole move, a further airplane is a second assignment.
        let can_differ = |it: &&Move| it.to.is_empty() || self.destinations(it).next().is_some();
        let left = moves.iter().filter(|it| self.vacated(it).next().is_some()).filter(can_differ);
        let mut planned = airplanes_with(plan, left.map(|it| it.row), limits)?;

        let with_rivals = |mut it: Move| {
            let mut rivals = planned.remove(&it.row).unwrap_or_default();
            rivals.retain(|rival| it.airplanes().all(|own| own != *rival));
            // An edit merges by field while the period stays on its airplane.
            it.edited.retain(|at| !self.is_planned(it.row, *at));
            (it, rivals)
        };
        Ok(moves.into_iter().map(with_rivals).collect())
    }

    /// Returns the conflict, and the airplane that lists it, if the plan has taken the row of a move from the `losers`.
    fn competition(
        &self,
        it: &Move,
        losers: &[Registration],
        rivals: &[Registration],
    ) -> Option<(Registration, Reason)> {
        let vacated = *losers.first()?;
        let (listed_at, own) = match self.destinations(it).next() {
            Some(to) => (to, OwnChange::MovesTo(to)),
            None if it.edited.contains(&vacated) => (vacated, OwnChange::Edits),
            None => (vacated, OwnChange::Deletes),
        };

        let rival = match (rivals.first(), own) {
            (Some(rival), _) => RivalChange::MovedTo(*rival),
            (None, OwnChange::MovesTo(_)) if self.destinations(it).count() == it.to.len() => {
                RivalChange::RemovedFrom(*losers.iter().find(|at| it.from.contains(at))?)
            }
            (None, _) => return None,
        };
        Some((listed_at, Reason::Move { row: it.row, rival, own }))
    }

    /// Returns the conflict, and the airplane that lists it, if a part of a period's move cannot apply.
    fn period_obstacle(&self, it: &Move) -> Option<(Registration, Reason)> {
        let first = *it.to.first().filter(|_| !it.from.is_empty())?;
        let conflict = |at: Registration| self.part(it.row, at).conflict.as_ref();
        if it.from.iter().any(|at| conflict(*at).is_some()) {
            let (rival, own) = (RivalChange::Edited, OwnChange::MovesTo(first));
            return Some((first, Reason::Move { row: it.row, rival, own }));
        }

        it.to.iter().find_map(|&at| {
            let exists = match self.entry(RowKey::Airplane(at)) {
                Some(airplane) => airplane.target.is_some(),
                None => self.states[&Subject::Airplane(at)].owner().is_some(),
            };
            let own = conflict(at).map(|it| it.reason.clone());
            Some((at, own.or((!exists).then_some(Reason::MissingOwner))?))
        })
    }

    /// Returns the conflict, and the airplane that lists it, if the rotation `id` cannot be assigned.
    fn rotation_obstacle(
        &self,
        it: &Move,
        id: RotationId,
        plan: &Snapshot,
    ) -> Result<Option<(Registration, Reason)>> {
        for at in self.destinations(it) {
            let airplane = self.part(it.row, at);
            let reason = if airplane.target.is_none() {
                Reason::Deleted
            } else if displaced(&airplane.entry, airplane.now.as_ref()).is_some() {
                Reason::Field("rotation_id")
            } else if has_rotation(self, id, plan)? {
                continue;
            } else {
                Reason::MissingRotation(id)
            };
            return Ok(Some((at, reason)));
        }
        Ok(None)
    }

    fn entry_mut(&mut self, key: RowKey) -> &mut AppliedEntry {
        let found = self.entries.binary_search_by_key(&key, |it| it.entry.key);
        &mut self.entries[found.expect("a move consists of entries")]
    }
}

/// Returns the conflicts of the rows that a later change has moved or deleted, for entries that revert a step. A
/// scenario has no history, so every other airplane with the row counts as the target of a move.
pub(in crate::scenario) fn contested(
    scenario: &AppliedScenario,
    view: &Snapshot,
    limits: &Limits,
) -> Result<BTreeMap<RowKey, Reason>> {
    let conflict = |(it, rivals): (Move, Vec<_>)| {
        let losers: Vec<_> = scenario.vacated(&it).collect();
        scenario.competition(&it, &losers, &rivals).map(|(at, reason)| (it.row.key(at), reason))
    };
    Ok(scenario.moves(view, limits)?.into_iter().filter_map(conflict).collect())
}

/// Holds back the moves that are in conflict. The airplanes' targets have no assignments yet.
pub(in crate::scenario) fn hold_back(
    scenario: &mut AppliedScenario,
    plan: &Snapshot,
    limits: &Limits,
) -> Result<()> {
    let mut history = PlanHistory::new(plan);
    for (parts, holders) in scenario.moves(plan, limits)? {
        limits.check()?;
        // The history is not needed if neither side has the row on another airplane.
        let can_compete = !parts.to.is_empty() || !holders.is_empty();
        let losers = history.losers(parts.row, scenario.vacated(&parts).filter(|_| can_compete))?;
        let rivals = history.successors(parts.row, &losers, holders)?;
        let conflict = match (scenario.competition(&parts, &losers, &rivals), parts.row) {
            (Some(conflict), _) => Some(conflict),
            (None, Movable::Period(_)) => scenario.period_obstacle(&parts),
            (None, Movable::Rotation(id)) => scenario.rotation_obstacle(&parts, id, plan)?,
        };
        let Some((at, reason)) = conflict else { continue };

        for key in parts.keys().filter(|key| matches!(key, RowKey::Period(..))) {
            let period = scenario.entry_mut(key);
            period.target.clone_from(&period.now);
            period.conflict = None;
        }
        let (row, listed_at) = (parts.row, parts.row.key(at));
        scenario
            .fleet
            .held
            .insert(row, HeldMove { parts, listed_at, reason: Some(reason), rivals });
    }
    Ok(())
}

/// Gives the airplanes' targets their assignments, and lists the conflicts of the moves that are held back.
pub(in crate::scenario) fn apply_assignments(
    scenario: &mut AppliedScenario,
    limits: &Limits,
) -> Result<()> {
    while reject_deletions(scenario) {
        limits.check()?;
    }

    let AppliedScenario { entries, fleet, .. } = scenario;
    for it in entries.iter_mut().filter(|it| airplane_of(it.entry.key).is_some()) {
        limits.check()?;
        fleet.rejected.extend(it.conflict.is_some().then_some(it.entry.key));
        if matches!(it.entry.key, RowKey::Airplane(_)) {
            it.target = with_rotations(it.target.as_ref(), assignments(it, fleet));
        }
    }

    let listed = fleet.held.values().filter_map(|it| Some((it.clone(), it.reason.clone()?)));
    for (HeldMove { parts, listed_at, rivals, .. }, reason) in listed.collect::<Vec<_>>() {
        let it = scenario.entry_mut(listed_at);
        let name = it.name();
        if let Some(first) = &mut it.conflict {
            first.further += 1;
        }
        let conflict = it.conflict.get_or_insert_with(|| EntryConflict::new(name, reason));
        let others = parts.to.iter().filter(|at| parts.row.key(**at) != listed_at);
        conflict.linked.extend(others.map(|at| (parts.row, *at)));
        // The reason names the first rival.
        conflict.rivals.extend(rivals.iter().skip(1).map(|at| (parts.row, *at)));
    }
    Ok(())
}

/// Returns the rotations that an airplane has with the moves that apply.
fn assignments(airplane: &AppliedEntry, fleet: &FleetConflicts) -> Vec<RotationId> {
    let [had, has, planned] = [&airplane.entry.before, &airplane.entry.after, &airplane.now]
        .map(|row| references(row.as_ref()));
    let applies = |id: &RotationId| !fleet.held.contains_key(&Movable::Rotation(*id));
    let is_removed =
        |id: &RotationId| had.binary_search(id).is_ok() && has.binary_search(id).is_err();

    let kept = planned.iter().filter(|id| !(is_removed(id) && applies(id)));
    kept.chain(difference(has, had).filter(|id| applies(id))).copied().collect()
}

/// Rejects the deletions of airplanes that keep a rotation. An airplane that stays also keeps the rotations that the
/// scenario does not move elsewhere. Returns whether that holds back further removals.
fn reject_deletions(scenario: &mut AppliedScenario) -> bool {
    let AppliedScenario { entries, fleet, .. } = scenario;
    let mut kept = BTreeMap::new();
    for it in entries.iter_mut().filter(|it| it.entry.after.is_none()) {
        let RowKey::Airplane(_) = it.entry.key else { continue };
        if let Some(&id) = assignments(it, fleet).first() {
            let is_known = Movable::Rotation(id).is_in(it.entry.before.as_ref());
            let reason = Reason::FieldOfDeleted("rotation_id");
            it.reject(if is_known { Reason::RemainingRotation(id) } else { reason });
        }
        if it.conflict.is_some() {
            let removals = parts(&it.entry).into_iter().filter(|(row, part)| {
                *part == Part::Removal
                    && row.is_in(it.now.as_ref())
                    && !fleet.held.contains_key(row)
            });
            kept.extend(removals.map(|(row, _)| (row, it.entry.key)));
        }
    }
    if kept.is_empty() {
        return false;
    }

    let count = fleet.held.len();
    for parts in Move::all(entries.iter().map(|it| &it.entry)) {
        if let Some(&listed_at) = kept.get(&parts.row).filter(|_| parts.to.is_empty()) {
            let held = HeldMove { parts, listed_at, reason: None, rivals: Vec::new() };
            fleet.held.insert(held.parts.row, held);
        }
    }
    fleet.held.len() > count
}
