//! Finds the entries whose effect can depend on a changed row, and the entries that those depend on in turn.
//!
//! This module mirrors [`super::constraints`], [`super::adoption`], [`super::renumbered_legs`],
//! [`super::partial_flights`] and [`super::designators`]: it must reach every entry that they look up. The earlier view
//! serves as the index of the entries' targets. It lacks the entries in conflict, so the caller lists those as changed.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{RowKey, RowState, ScenarioEntry, ScenarioId};
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::constraints::reference;
use super::partial_flights::related_legs;
use super::placements::{airplanes, is_placed};
use super::rows::{child_keys, leg_in, read_row};
use super::{AppliedScenario, adoption, target};
use crate::undo::Limits;
use crate::undo::fields::Tolerance;
use crate::undo::filing::effective_legs;

/// Applies the entries that depend on the `changed` rows, with the same effects as among all entries. Returns `None` if all
/// entries must be applied, as when a leg adopts an id.
pub(super) fn apply_dependent(
    snapshots @ [plan, _]: [&Snapshot; 2],
    scenario: &ScenarioRow,
    changed: &BTreeSet<RowKey>,
    limits: &Limits,
) -> Result<Option<AppliedScenario>> {
    let entries = dependent_entries(snapshots, scenario.id(), changed, limits)?;
    let adoption = adoption::adopt(plan, scenario, entries, limits)?;
    if !adoption.edits.is_empty() {
        return Ok(None);
    }
    AppliedScenario::merged(plan, scenario, adoption.entries, limits).map(Some)
}

/// Returns the entries of the `changed` rows and of their transitive neighbours, sorted by key.
fn dependent_entries(
    snapshots @ [plan, _]: [&Snapshot; 2],
    scenario: ScenarioId,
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

        // A file that agrees with a retiming changes only the filing, and can put a renumbering in conflict.
        if let RowKey::Filing(flight) = key
            && changed.contains(&key)
        {
            let filed = effective_legs(&plan.filing(flight)?).into_keys().map(RowKey::Leg);
            waiting.extend(filed.filter(|it| seen.insert(*it)));
        }
        entries.extend(entry);
    }
    entries.sort_by_key(|entry| entry.key);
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
        RowKey::Filing(_) => return Ok(Vec::new()),
        _ => {}
    }
    let now = read_row(plan, key)?;
    let wanted = entry.and_then(|it| target(it, now.as_ref(), Tolerance::Merge).ok());
    let wanted = wanted.unwrap_or_else(|| now.clone());
    let mut keys = Vec::new();
    let base = entry.and_then(|it| leg_in(it.before.as_ref()));
    keys.extend(base.map(|leg| RowKey::Filing(leg.designator.flight)));
    // A new owner is absent too if its entry is rejected.
    if wanted.is_none() || now.is_none() {
        keys.extend(child_keys(plan, key)?.into_iter().chain(child_keys(view, key)?));
    }

    let mut rows = vec![now, wanted.clone(), read_row(view, key)?];
    rows.dedup();
    for row in rows.iter().map(Option::as_ref) {
        keys.extend(reference(key, row).map(RowKey::Rotation));
        keys.extend(airplanes(row).into_iter().map(RowKey::Airplane));
    }
    if is_placed(key) {
        return Ok(keys);
    }

    let former = read_row(view.plan(), key)?;
    let legs: Vec<_> = rows.iter().chain([&former]).map(|row| leg_in(row.as_ref())).collect();
    let is_moved =
        legs.iter().any(|leg| leg.map(|it| it.designator) != legs[0].map(|it| it.designator));
    for snapshot in [plan, view] {
        for leg in legs.iter().flatten().filter(|_| is_moved) {
            keys.extend(related_legs(snapshot, &[leg])?);
        }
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
            keys.push(RowKey::Assignment(id));
        }
    }
    Ok(keys)
}
