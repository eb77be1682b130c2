//! Finds the entries whose effect can depend on a changed row, and the entries that those depend on in turn.
//!
//! This module mirrors [`super::constraints`], [`super::adoption`], [`super::renumbered_legs`] and
//! [`super::moves`]: it must reach every entry that they look up. The earlier view serves as the index of the
//! entries' targets. It lacks the entries in conflict, so the caller lists those as changed.
//!
//! Following every move of an airplane would reach the whole fleet. A move that applies needs only one of its entries,
//! so the other entries of a rotation are read only if it has changed or is held back.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{RowKey, RowState, ScenarioEntry, ScenarioId};
use rotabase_engine::sort::SharedSort as _;
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::constraints::references;
use super::moves::{Movable, MoveIndex};
use super::rows::{leg_in, states, subject_of};
use super::{AppliedScenario, adoption, target};
use crate::undo::Limits;
use crate::undo::fields::Tolerance;
use crate::undo::filing::effective_legs;

/// The number of times that entries are applied to find the moves that are held back. Each time adds their other entries.
const ROUNDS_MAX: usize = 3;

/// Applies the entries that depend on the `changed` rows, with the same effects as among all entries. Returns `None` if all
/// entries must be applied, as when a leg adopts an id.
pub(super) fn apply_dependent(
    snapshots @ [plan, _]: [&Snapshot; 2],
    scenario: &ScenarioRow,
    index: &MoveIndex,
    mut changed: BTreeSet<RowKey>,
    limits: &Limits,
) -> Result<Option<AppliedScenario>> {
    for _ in 0..ROUNDS_MAX {
        let entries = dependent_entries(snapshots, scenario.id(), index, &changed, limits)?;
        let adoption = adoption::adopt(plan, scenario, entries, limits)?;
        if !adoption.edits.is_empty() {
            return Ok(None);
        }

        let applied = AppliedScenario::new(plan, adoption.entries, Tolerance::Merge, limits)?;
        let held = applied.fleet.held.keys().flat_map(|row| index.keys(*row));
        let missing: Vec<_> = held.filter(|key| applied.entry(*key).is_none()).collect();
        if missing.is_empty() {
            return Ok(Some(applied));
        }
        changed.extend(missing);
    }
    Ok(None)
}

/// Returns the entries of the `changed` rows and of their transitive neighbours, sorted by key.
fn dependent_entries(
    snapshots @ [plan, _]: [&Snapshot; 2],
    scenario: ScenarioId,
    index: &MoveIndex,
    changed: &BTreeSet<RowKey>,
    limits: &Limits,
) -> Result<Vec<ScenarioEntry>> {
    let (mut seen, mut entries) = (changed.clone(), Vec::new());
    let mut waiting: Vec<RowKey> = changed.iter().copied().collect();
    while let Some(key) = waiting.pop() {
        limits.check()?;
        let entry = plan.scenario_entry(scenario, key)?;
        if entry.is_some() || changed.contains(&key) {
            let found = neighbours(snapshots, key, entry.as_ref())?;
            waiting.extend(found.into_iter().filter(|it| seen.insert(*it)));
        }

        let moved = match key {
            RowKey::Period(_, id) => Some(Movable::Period(id)),
            RowKey::Rotation(id) if changed.contains(&key) => Some(Movable::Rotation(id)),
            _ => None,
        };
        let related = moved.into_iter().flat_map(|row| index.keys(row));
        waiting.extend(related.filter(|it| seen.insert(*it)));

        // A file that agrees with a retiming changes only the filing, and can put a renumbering in conflict.
        if let RowKey::Filing(flight) = key
            && changed.contains(&key)
        {
            let filed = effective_legs(&plan.filing(flight)?).into_keys().map(RowKey::Leg);
            waiting.extend(filed.filter(|it| seen.insert(*it)));
        }
        entries.extend(entry);
    }
    entries.sort_shared_by_key(|entry| entry.key);
    Ok(entries)
}

/// Returns the rows of the plan and of the earlier view that share a constraint or a designator with the row `key`.
fn neighbours(
    [plan, view]: [&Snapshot; 2],
    key: RowKey,
    entry: Option<&ScenarioEntry>,
) -> Result<Vec<RowKey>> {
    match key {
        RowKey::Rule(code, _) => return Ok(vec![RowKey::Airport(code)]),
        RowKey::Period(registration, _) => return Ok(vec![RowKey::Airplane(registration)]),
        RowKey::Filing(_) => return Ok(Vec::new()),
        RowKey::Airport(_) | RowKey::Airplane(_) | RowKey::Rotation(_) | RowKey::Leg(_) => {}
    }
    let (planned, shown) = (states(plan, [key].into_iter())?, states(view, [key].into_iter())?);
    let (planned, shown) = (&planned[&subject_of(key)], &shown[&subject_of(key)]);
    let now = planned.row(key);
    let wanted = entry.and_then(|it| target(it, now.as_ref(), Tolerance::Merge).ok());
    let wanted = wanted.unwrap_or_else(|| now.clone());
    let mut keys = Vec::new();
    let base = entry.and_then(|it| leg_in(it.before.as_ref()));
    keys.extend(base.map(|leg| RowKey::Filing(leg.designator.flight)));
    // A new owner is absent too if its entry is rejected.
    if wanted.is_none() || now.is_none() {
        keys.extend(planned.child_keys(key).chain(shown.child_keys(key)));
    }
    let mut rows = vec![now, wanted.clone(), shown.row(key)];
    rows.dedup();
    let own = entry.filter(|_| matches!(key, RowKey::Airplane(_))).map(|it| &it.after);
    for row in rows.iter().chain(own) {
        keys.extend(references(row.as_ref()).iter().copied().map(RowKey::Rotation));
    }
    for snapshot in [plan, view] {
        for row in rows.iter().flatten() {
            let RowState::Leg(rotation, leg) = row else { continue };
            keys.push(RowKey::Filing(leg.designator.flight));
            let twins = snapshot.legs_by_designator(&leg.designator)?;
            keys.extend(twins.iter().map(|it| RowKey::Leg(it.leg.id)));
            if let Some(rotation) = rotation {
                let others = snapshot.legs_overlapping(*rotation, leg.block)?;
                keys.extend(others.iter().map(|it| RowKey::Leg(it.id)));
            }
        }
        if let (RowKey::Rotation(id), None) = (key, &wanted) {
            keys.extend(snapshot.rotation_legs(id)?.iter().map(|it| RowKey::Leg(it.id)));
            let airplanes = snapshot.airplanes_of_rotation(id)?;
            keys.extend(airplanes.iter().map(|it| RowKey::Airplane(it.registration)));
        }
    }
    Ok(keys)
}
