//! Decides the conflicts that an airplane's or a period's entry lists: for the plan, or for the scenario.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{RowKey, ScenarioEntry};
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::airplane_entry::{AirplaneEntry, own_row, with_rotations};
use super::conflicts::HeldMove;
use super::{Movable, Move, MoveIndex, parts};
use crate::scenario::conflict::Reason;
use crate::scenario::constraints::references;
use crate::scenario::dependencies::apply_dependent;
use crate::scenario::{AppliedScenario, Edits, compare, target};
use crate::undo::Limits;
use crate::undo::fields::Tolerance;

/// Returns the edits that drop the conflicts which `entry` lists, or the whole entry if it lists none. Either way, they
/// also drop the parts of the affected moves that other entries hold.
pub(in crate::scenario) fn dropped(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    entry: &ScenarioEntry,
    limits: &Limits,
) -> Result<Edits> {
    let index = MoveIndex::of(plan.scenario_fleet_entries(scenario.id())?.iter());
    let related = parts(entry).into_iter().flat_map(|(row, _)| index.keys(row));
    let keys = related.chain([entry.key]).collect();
    let applied = match apply_dependent([plan, plan], scenario, &index, keys, limits)? {
        Some(applied) => applied,
        None => AppliedScenario::of(plan, scenario, limits)?,
    };

    let held = applied.fleet.held.values().filter(|it| it.listed_at == entry.key);
    let mut moves: Vec<Move> = held.map(|it| it.parts.clone()).collect();
    let is_rejected = applied.fleet.rejected.contains(&entry.key);
    let drops_entry = moves.is_empty() && !is_rejected;
    if drops_entry {
        moves = Move::all(applied.entries.iter().map(|it| &it.entry));
        moves.retain(|it| it.keys().any(|key| key == entry.key));
    }

    let rows: BTreeSet<_> = moves.iter().map(|it| it.row).collect();
    let keys: BTreeSet<_> = moves.iter().flat_map(Move::keys).collect();
    let mut edits = Edits::new();
    for it in applied
        .entries
        .iter()
        .filter(|it| it.entry.key == entry.key || keys.contains(&it.entry.key))
    {
        let key = it.entry.key;
        if matches!(key, RowKey::Period(..)) || (key == entry.key && drops_entry) {
            edits.insert(key, None);
            continue;
        }
        let mut rest = AirplaneEntry::new(key, Some(&it.entry), it.now.as_ref());
        rest.retain(|id| !rows.contains(&Movable::Rotation(id)));
        if key == entry.key && is_rejected {
            rest.drop_own(it.now.as_ref());
        }
        edits.insert(key, rest.joined());
    }
    Ok(edits)
}

/// Returns the changes of `view` that decide the conflicts of the chosen airplanes and periods for the scenario. `applied`
/// has all entries of airplanes, periods and rotations.
pub(in crate::scenario) fn prevailing(
    view: &Snapshot,
    applied: &AppliedScenario,
    is_chosen: &dyn Fn(RowKey) -> bool,
) -> Result<Vec<ScenarioEntry>> {
    let held: Vec<&HeldMove> =
        applied.fleet.held.values().filter(|it| is_chosen(it.listed_at)).collect();
    let rejected: Vec<_> = applied.fleet.rejected.iter().filter(|key| is_chosen(**key)).collect();
    let mut keys: BTreeSet<RowKey> = rejected.iter().map(|key| **key).collect();
    for it in &held {
        keys.extend(it.parts.keys().chain(it.rivals.iter().map(|at| it.parts.row.key(*at))));
    }
    let mut changes: BTreeMap<_, _> =
        compare(view, view, &keys)?.into_iter().map(|it| (it.key, it)).collect();

    for own in rejected.into_iter().filter_map(|key| applied.entry(*key)).map(|it| &it.entry) {
        let Some(change) = changes.get_mut(&own.key) else { continue };
        if let RowKey::Airplane(_) = own.key {
            let [before, after, shown] =
                [&own.before, &own.after, &change.before].map(|row| own_row(row.as_ref()));
            let own = ScenarioEntry { key: own.key, before, after };
            let row = target(&own, shown.as_ref(), Tolerance::Any).unwrap_or(own.after);
            let rotations = references(change.before.as_ref()).iter().copied();
            change.after = with_rotations(row.as_ref(), rotations);
        } else {
            change.clone_from(own);
        }
    }

    for it in held {
        let row = it.parts.row;
        for at in it.parts.from.iter().chain(&it.rivals) {
            changes.entry(row.key(*at)).and_modify(|change| remove(row, change));
        }
        for key in it.parts.to.iter().chain(&it.parts.edited).map(|at| row.key(*at)) {
            if let Some((change, own)) = changes.get_mut(&key).zip(applied.entry(key)) {
                // The plan's rotation yields only if the listed conflict is about it.
                let is_displaced =
                    key == it.listed_at && matches!(it.reason, Some(Reason::Field(_)));
                add(row, change, &own.entry, is_displaced);
            }
        }
    }
    Ok(changes.into_values().filter(ScenarioEntry::is_change).collect())
}

/// Makes a change take `row` from its airplane.
fn remove(row: Movable, change: &mut ScenarioEntry) {
    let shown = change.after.take();
    if let Movable::Rotation(id) = row {
        let others = references(shown.as_ref()).iter().copied().filter(|other| *other != id);
        change.after = with_rotations(shown.as_ref(), others);
    }
}

/// Makes a change give `row` to its airplane, as the scenario's entry `own` does. A deleted airplane returns.
fn add(row: Movable, change: &mut ScenarioEntry, own: &ScenarioEntry, is_displaced: bool) {
    change.after = match row {
        Movable::Period(_) => own.after.clone(),
        Movable::Rotation(id) => {
            let others = references(change.after.as_ref()).iter().copied();
            let airplane = change.after.as_ref().or(own.after.as_ref());
            with_rotations(airplane, others.filter(|_| !is_displaced).chain([id]))
        }
    };
}
