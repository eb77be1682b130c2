//! Computes the edits in a scenario that SQL cannot express: reverting one step, and deciding conflicts for the scenario.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{RowKey, RowState, ScenarioEntry};
use rotabase_executor::tables::CommandRequest;
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::{Result, SqlError, SqlState};

use super::constraints::{enforce, reference};
use super::filed_change::FiledChange;
use super::placements::without_airplane;
use super::rows::{child_keys, filing_of, filing_row, read_row, row_in, states};
use super::{AppliedScenario, adoption, merge_filing, partial_flights, renumbered_legs};
use crate::undo::Limits;
use crate::undo::fields::{PlacedLeg, Tolerance};
use crate::undo::offsets::RestoredZones;

/// An edit of the rows that a scenario shows.
#[derive(Clone, Debug)]
pub enum Replay {
    /// Reverts an earlier transaction.
    Revert {
        /// The rows that it changed, sorted by key.
        rows: Vec<ScenarioEntry>,
        /// The entries in conflict and the deletions of imported rows that it replaced.
        replaced: Vec<ScenarioEntry>,
    },
    /// Applies the entries with these relations and keys over the plan's values. Rows in their way yield.
    Prevail(BTreeSet<(String, String)>),
}

impl Replay {
    /// Returns the commands for `view`, which shows `scenario`. Fails with 55000 if a row is in conflict.
    pub fn commands(
        &self,
        view: &Snapshot,
        scenario: &ScenarioRow,
        limits: &Limits,
    ) -> Result<Vec<CommandRequest>> {
        let (entries, tolerance, message) = match self {
            Self::Revert { rows, .. } => {
                let reversed = rows.iter().cloned().map(|ScenarioEntry { key, before, after }| {
                    ScenarioEntry { key, before: after, after: before }
                });
                (reversed.collect(), Tolerance::ExpectedOrTarget, "the step cannot be reverted")
            }
            Self::Prevail(keys) => {
                let mut entries = adoption::entries(view.plan(), scenario, limits)?.entries;
                renumbered_legs::prevail(view.plan(), &mut entries)?;
                let edited: BTreeSet<RowKey> = entries.iter().map(|it| it.key).collect();
                let is_chosen =
                    |key: RowKey| keys.contains(&(key.table().to_owned(), key.to_string()));
                let partial = partial_flights::find(view.plan(), scenario, &entries, limits)?;
                entries.retain(|it| is_chosen(it.key));
                entries.extend(reverted_imports(view, &entries, &edited)?);
                entries.extend(partial.into_iter().filter(|it| is_chosen(it.0)).map(|it| it.1));
                (
                    with_consequences(view, entries, limits)?,
                    Tolerance::Any,
                    "the scenario's values cannot be kept",
                )
            }
        };
        let mut applied = AppliedScenario::compared(view, entries, tolerance, limits)?;
        enforce(&mut applied, view, limits)?;
        if let Some(conflict) = applied.entries.iter().find_map(|it| it.conflict.as_ref()) {
            let error = SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message);
            return Err(match self {
                Self::Revert { .. } => error.with_detail(conflict.describe("A later change")),
                Self::Prevail(_) => error.with_detail(conflict.to_string()).with_hint(
                    "Add the missing airplane or airport to the scenario, \
                     or keep the plan's values.",
                ),
            });
        }
        if matches!(self, Self::Revert { .. }) {
            derive_offsets(&mut applied, view)?;
        }
        applied.commands(view, limits)
    }
}

/// Corrects the UTC offsets of the legs that a reverted step restores, as an undo does.
fn derive_offsets(applied: &mut AppliedScenario, snapshot: &Snapshot) -> Result<()> {
    let placed = |row: &Option<RowState>| match row {
        Some(RowState::Leg(rotation, leg)) => Some(PlacedLeg::of(leg, *rotation)),
        _ => None,
    };
    for index in 0..applied.entries.len() {
        let it = &applied.entries[index];
        let legs = [&it.entry.after, &it.now, &it.target].map(placed);
        let [Some(found), Some(now), Some(mut back)] = legs else { continue };

        let restored = |code| applied.entry(RowKey::Airport(code))?.target.as_ref();
        RestoredZones { snapshot, restored: &restored }
            .derive_offsets([&found, &now], &mut back)?;
        applied.entries[index].target = Some(RowState::Leg(back.rotation, Box::new(back.leg)));
    }
    Ok(())
}

/// Returns the entries that revert the plan's import on the days on which a `chosen` filing prevails, so that no flight
/// mixes two files. The `edited` rows have entries of their own.
fn reverted_imports(
    view: &Snapshot,
    chosen: &[ScenarioEntry],
    edited: &BTreeSet<RowKey>,
) -> Result<Vec<ScenarioEntry>> {
    let mut entries = Vec::new();
    for entry in chosen {
        let RowKey::Filing(flight) = entry.key else { continue };
        let planned = view.plan().filing(flight)?;
        let (_, days) = merge_filing(entry, filing_row(planned.clone()).as_ref());
        let [base, own] = [&entry.before, &entry.after].map(|row| filing_of(row.as_ref()));
        let imported: BTreeSet<RowKey> =
            FiledChange::between(&base, &own, &days).iter().map(FiledChange::key).collect();

        for change in FiledChange::between(&planned, &own, &days) {
            let key = change.key();
            if !edited.contains(&key) && !imported.contains(&key) {
                let before = read_row(view, key)?;
                entries.push(ScenarioEntry {
                    key,
                    after: change.applied_to(before.as_ref()),
                    before,
                });
            }
        }
    }
    entries.retain(ScenarioEntry::is_change);
    Ok(entries)
}

/// Adds the entries that let `entries` apply: legs in the way become open, a deleted row takes its assignments and child
/// rows along, and a missing rotation returns without a name.
fn with_consequences(
    view: &Snapshot,
    entries: Vec<ScenarioEntry>,
    limits: &Limits,
) -> Result<Vec<ScenarioEntry>> {
    let shown = states(view, entries.iter().map(|it| it.key))?;
    let row_of = |key: RowKey| row_in(&shown, view, key);

    let (mut yielding, mut chosen) = (Vec::new(), Vec::new());
    for mut entry in entries {
        limits.check()?;
        let now = row_of(entry.key)?;
        let target = super::target(&entry, now.as_ref(), Tolerance::Any).unwrap_or_else(|_| {
            // The scenario's fields do not fit the plan's others, so its whole row applies.
            entry.before = now;
            entry.after.clone()
        });
        let keys = affected(view, entry.key, target.as_ref())?;
        yielding.extend(keys.into_iter().map(|key| (key, entry.key)));
        chosen.push((entry.key, entry));
    }

    let mut all = BTreeMap::new();
    for (key, cause) in yielding {
        limits.check()?;
        let before = all.remove(&key).map_or_else(
            || row_of(key).map(|row| ScenarioEntry { key, before: row.clone(), after: row }),
            Ok,
        )?;
        all.insert(key, yielded(before, cause));
    }
    all.extend(chosen);
    Ok(all.into_values().collect())
}

/// Returns the rows that must change if the row `key` becomes `target`.
fn affected(view: &Snapshot, key: RowKey, target: Option<&RowState>) -> Result<Vec<RowKey>> {
    let mut keys = Vec::new();
    if let Some(id) = reference(key, target)
        && view.rotation(id)?.is_none()
    {
        keys.push(RowKey::Rotation(id));
    }
    match (key, target) {
        (_, Some(RowState::Leg(Some(rotation), leg))) => {
            keys.extend(
                view.legs_overlapping(*rotation, leg.block)?.iter().map(|it| RowKey::Leg(it.id)),
            );
        }
        (RowKey::Rotation(id), None) => {
            keys.extend(view.rotation_legs(id)?.iter().map(|it| RowKey::Leg(it.id)));
            keys.push(RowKey::Assignment(id));
        }
        (_, None) => keys.extend(child_keys(view, key)?),
        _ => {}
    }
    Ok(keys)
}

/// Changes the result of an entry for a row that the row `cause` [affects](affected).
fn yielded(mut entry: ScenarioEntry, cause: RowKey) -> ScenarioEntry {
    match (entry.key, &mut entry.after) {
        (_, Some(RowState::Leg(rotation, _))) => *rotation = None,
        (_, after) if let RowKey::Airplane(airplane) = cause => {
            *after = after.take().and_then(|row| without_airplane(row, airplane));
        }
        (RowKey::Rotation(_), after) => {
            *after = Some(RowState::Rotation { name: None, revision: 1 });
        }
        (_, after) => *after = None,
    }
    entry
}
