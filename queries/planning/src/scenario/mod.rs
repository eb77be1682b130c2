//! Applies the entries of a scenario to the plan, and computes the entries for edited rows.
//!
//! ```text
//! entries ──fields that differ, on the plan's rows──▶ targets ──constraints──▶ commands and conflicts
//! ```
//!
//! Applying an entry is undoing the change from the scenario's row to the plan's earlier row, so this module shares the
//! comparison of fields and the commands with [`crate::undo`]. Unlike an undo, it accepts a field that already has its
//! target value, and it skips each entry that is in conflict.

mod constraints;
pub mod replay;
mod rows;

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{Event, RowKey, RowState, ScenarioEntry, ScenarioId};
use rotabase_executor::tables::CommandRequest;
use rotabase_projection::history::Subject;
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::{Result, SqlError, SqlState};
use rows::{child_of, name, states, subject_of};

use crate::undo::commands::valid_commands;
use crate::undo::fields::{Conflict, Tolerance, revert_child};
use crate::undo::state::State;
use crate::undo::{self, Stopped, SubjectUndo, SubjectUndos, check};

/// The maximum number of scenarios in a database.
pub const SCENARIOS_MAX: usize = 1000;

/// The maximum number of entries in a scenario. Every transaction in the scenario applies all of them.
pub const ENTRIES_MAX: u64 = 50_000;

/// Returns the scenario called `name`. Fails with 42704 if there is none.
pub fn find(snapshot: &Snapshot, name: &str) -> Result<ScenarioRow> {
    snapshot.scenario(ScenarioId::of(name))?.ok_or_else(|| {
        SqlError::new(SqlState::UNDEFINED_OBJECT, format!("scenario \"{name}\" does not exist"))
            .with_hint("The relation scenarios lists the names. An empty rotabase.scenario selects the plan.")
    })
}

/// An entry with its effect on the current plan.
#[derive(Debug)]
pub struct AppliedEntry {
    /// The stored entry.
    pub entry: ScenarioEntry,
    /// The reason why the entry has no effect, as a sentence.
    pub conflict: Option<String>,
    /// The plan's row.
    now: Option<RowState>,
    /// The row that the scenario shows.
    target: Option<RowState>,
}

impl AppliedEntry {
    fn new(entry: ScenarioEntry, now: Option<RowState>, tolerance: Tolerance) -> Self {
        let (target, conflict) = match target(&entry, now.as_ref(), tolerance) {
            Ok(target) => (target, None),
            Err(reason) => (now.clone(), Some(reason)),
        };
        Self { entry, conflict, now, target }
    }

    /// Names the row in a message.
    fn name(&self) -> String {
        name(self.entry.key, [self.entry.after.as_ref(), self.entry.before.as_ref()])
    }

    /// Puts the entry in conflict, so that the scenario shows the plan's row.
    fn reject(&mut self, reason: String) {
        self.target.clone_from(&self.now);
        self.conflict.get_or_insert(reason);
    }

    /// Returns the revision that the scenario shows. It counts the edits of the plan and those of the scenario.
    fn revision(&self) -> Option<i64> {
        let (after, target) = (self.entry.after.as_ref()?, self.target.as_ref()?);
        let edits =
            self.entry.before.as_ref().map(|it| after.revision().wrapping_sub(it.revision()));
        Some(target.revision().wrapping_add(edits.unwrap_or(0)))
    }
}

/// Returns the result of applying an entry to the plan's row `now`, or the reason for a conflict.
fn target(
    entry: &ScenarioEntry,
    now: Option<&RowState>,
    tolerance: Tolerance,
) -> Result<Option<RowState>, String> {
    let (key, rows) = (entry.key, [entry.after.as_ref(), entry.before.as_ref(), now]);
    let name = || name(key, [rows[0], rows[1]]);
    let explain = |conflict| match conflict {
        Conflict::Field(_) if matches!(key, RowKey::Filing(_)) => {
            format!("The plan has also changed {}.", name())
        }
        Conflict::Field(field) if entry.after.is_none() => {
            format!("The plan has changed the {field} of {}, which the scenario deletes.", name())
        }
        Conflict::Field(field) => format!("The plan has also changed the {field} of {}.", name()),
        Conflict::Deleted => format!("The plan has deleted {}.", name()),
        Conflict::Recreated => format!("The plan has also added {}, with other values.", name()),
    };
    if let Some(child) = key.child() {
        let row = revert_child(child, rows.map(child_of), tolerance);
        return Ok(row.map_err(explain)?.map(RowState::Child));
    }
    let states = rows.map(|row| State::of_row(key, row));
    let state = undo::back(states.each_ref(), tolerance).map_err(explain)?;
    match (state.row(key), state) {
        (None, State::Leg(Some(_))) => {
            Err(format!("With the plan's new times, {} would not arrive after it departs.", name()))
        }
        (row, _) => Ok(row),
    }
}

/// The entries of a scenario, compared with one snapshot of the plan.
#[derive(Debug)]
pub struct AppliedScenario {
    /// The entries, sorted by key.
    pub entries: Vec<AppliedEntry>,
    /// The plan's state of each subject that has an entry.
    states: BTreeMap<Subject, State>,
}

impl AppliedScenario {
    /// Compares the entries of the scenario `id` with `plan`, and finds all conflicts.
    pub fn of(plan: &Snapshot, id: ScenarioId, stopped: Stopped<'_>) -> Result<Self> {
        Self::new(plan, plan.scenario_entries(id)?, Tolerance::ExpectedOrTarget, stopped)
    }

    /// Like [`Self::of`], for the entries `stored`, which are sorted by key.
    fn new(
        plan: &Snapshot,
        stored: Vec<ScenarioEntry>,
        tolerance: Tolerance,
        stopped: Stopped<'_>,
    ) -> Result<Self> {
        let states = states(plan, stored.iter().map(|entry| entry.key))?;
        check(stopped)?;
        let apply = |entry: ScenarioEntry| {
            let now = states[&subject_of(entry.key)].row(entry.key);
            AppliedEntry::new(entry, now, tolerance)
        };
        let mut applied = Self { entries: stored.into_iter().map(apply).collect(), states };
        constraints::enforce(&mut applied, plan, stopped)?;
        Ok(applied)
    }

    /// Returns the entry for a row, if there is one.
    fn entry(&self, key: RowKey) -> Option<&AppliedEntry> {
        let found = self.entries.binary_search_by_key(&key, |it| it.entry.key);
        found.ok().map(|place| &self.entries[place])
    }

    fn effective(&self) -> impl Iterator<Item = &AppliedEntry> {
        self.entries.iter().filter(|it| it.target != it.now)
    }

    /// Returns the commands that give `plan` the scenario's rows. Each changed row's revision grows by one.
    pub fn commands(&self, plan: &Snapshot) -> Result<Vec<CommandRequest>> {
        let mut works = SubjectUndos::new();
        for AppliedEntry { entry, target, .. } in self.effective() {
            let work = works.entry(subject_of(entry.key)).or_insert_with_key(|subject| {
                let now = &self.states[subject];
                SubjectUndo { now: now.clone(), back: now.clone() }
            });
            work.back.set_row(entry.key, target.clone());
        }
        valid_commands(plan, &works)
    }

    /// Returns the entries that are in conflict.
    pub fn conflicts(&self) -> Vec<ScenarioEntry> {
        self.entries.iter().filter(|it| it.conflict.is_some()).map(|it| it.entry.clone()).collect()
    }

    /// Returns the revision that the scenario shows for each row that it inserts or updates.
    pub fn revisions(&self) -> BTreeMap<RowKey, i64> {
        self.effective().filter_map(|it| Some((it.entry.key, it.revision()?))).collect()
    }
}

/// Returns the rows with these keys in two snapshots, including rows that do not differ.
pub fn compare(
    before: &Snapshot,
    after: &Snapshot,
    keys: &BTreeSet<RowKey>,
) -> Result<Vec<ScenarioEntry>> {
    let both = [states(before, keys.iter().copied())?, states(after, keys.iter().copied())?];
    let entry = |&key: &RowKey| {
        let [before, after] = both.each_ref().map(|states| states[&subject_of(key)].row(key));
        ScenarioEntry { key, before, after }
    };
    Ok(keys.iter().map(entry).collect())
}

/// Returns the events that record the rows `written` of `view` in a scenario of `plan`. A row that equals the plan's gets
/// its entry in `restored`, if any. Fails with 54000 if the scenario would have too many entries.
pub fn record_edits(
    plan: &Snapshot,
    view: &Snapshot,
    scenario: &ScenarioRow,
    written: &BTreeSet<RowKey>,
    restored: &[ScenarioEntry],
) -> Result<Vec<Event>> {
    let restored: BTreeMap<_, _> = restored.iter().map(|it| (it.key, it)).collect();
    let (id, mut count, mut events) = (scenario.id(), scenario.entries, Vec::new());
    for entry in compare(plan, view, written)? {
        let (key, entry) = (entry.key, Some(entry).filter(ScenarioEntry::is_change));
        let entry = entry.or_else(|| restored.get(&key).copied().cloned());
        let stored = if scenario.entries == 0 { None } else { plan.scenario_entry(id, key)? };
        if entry != stored {
            count = count + u64::from(entry.is_some()) - u64::from(stored.is_some());
            events.push(entry.map_or(Event::ScenarioEntryRemoved(key), |it| {
                Event::ScenarioEntryStored(Box::new(it))
            }));
        }
    }
    if count > ENTRIES_MAX {
        let message = format!("a scenario can change at most {ENTRIES_MAX} rows");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
            .with_detail(format!(
                "Scenario \"{}\" would change {count} rows.",
                scenario.attributes.name
            ))
            .with_hint("Restore a backup into another database for a larger study."));
    }
    Ok(events)
}
