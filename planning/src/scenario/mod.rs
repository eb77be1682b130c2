//! Applies the entries of a scenario to the plan, and computes the entries for edited rows.
//!
//! ```text
//! entries ──fields that differ, on the plan's rows──▶ targets ──constraints──▶ view or commands, and conflicts
//! ```
//!
//! Applying an entry is undoing the change from the scenario's row to the plan's earlier row, so this module shares the
//! comparison of fields and the commands with [`crate::undo`]. Unlike an undo, it accepts a field that already has its
//! target value, merges a leg's route and times as one unit, and skips each entry that is in conflict.
//!
//! A filing merges by day and variation, or later files would treat merged values as edits. A deletion ignores rotation,
//! pin and variation, because planners, repairs and files change them without changing the flight.

mod adoption;
mod companions;
mod conflict;
mod constraints;
mod deleted_imports;
mod dependencies;
mod designators;
mod earlier_changes;
mod edits;
mod exported_rows;
mod exports;
mod filed_change;
mod moved_legs;
mod old_entries;
mod partial_flights;
mod placements;
mod renumbered_legs;
pub mod replay;
mod rows;
mod shared_imports;
mod view;
#[cfg(test)]
mod view_tests;

use std::collections::{BTreeMap, BTreeSet};

pub use conflict::EntryConflict;
use conflict::Reason;
pub use deleted_imports::{deleted_imports, replaced_deletions};
pub use designators::backdated_entries;
pub use edits::{Edits, Writes, check_size, drop_entry, record_edits};
pub use exports::{HistorySteps, committed_rows, may_be_stale_export};
use placements::is_placed;
use rotabase_engine::schedule::{Leg, RowKey, RowState, ScenarioEntry, ScenarioId};
use rotabase_executor::tables::CommandRequest;
use rotabase_projection::memory::Reservation;
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::{Result, SqlError, SqlState};
use rows::{
    States, child_of, filing_of, filing_row, leg_in, name, read_state, row_in, states, with_rows,
};
pub use view::{EditedConflicts, ScenarioView};

use crate::undo::commands::valid_commands;
use crate::undo::fields::{Conflict, Tolerance, revert_child};
use crate::undo::filing::{Days, is_equivalent, revert_days};
use crate::undo::state::State;
use crate::undo::{self, Limits, SubjectUndo, SubjectUndos, obstacle};

/// The maximum number of scenarios in a database.
pub const SCENARIOS_MAX: usize = 1000;

/// The maximum number of entries in a scenario. A node holds the rows of all of them in memory.
pub const ENTRIES_MAX: u64 = 50_000;

/// The approximate memory that applying one entry needs: four rows, a state and a command.
const ENTRY_BYTES: usize = 1536;

/// Returns the scenario called `name`. Fails with 42704 if there is none.
pub fn find(snapshot: &Snapshot, name: &str) -> Result<ScenarioRow> {
    snapshot.scenario(ScenarioId::of(name))?.ok_or_else(|| {
        SqlError::new(SqlState::UNDEFINED_OBJECT, format!("scenario \"{name}\" does not exist"))
            .with_hint(
                "The relation scenarios lists the names. \
                 An empty rotabase.scenario selects the plan.",
            )
    })
}

/// An entry with its effect on the current plan.
#[derive(Debug)]
pub struct AppliedEntry {
    /// The entry. A leg that the plan has also added has the plan's id.
    pub entry: ScenarioEntry,
    /// The reason why the entry has no effect. A filing still has an effect on its other days.
    pub conflict: Option<EntryConflict>,
    /// The plan's row.
    now: Option<RowState>,
    /// The row that the scenario shows.
    target: Option<RowState>,
}

impl AppliedEntry {
    fn new(entry: ScenarioEntry, now: Option<RowState>, tolerance: Tolerance) -> Self {
        let (target, reason) = if let (RowKey::Filing(_), Tolerance::Merge) = (entry.key, tolerance)
        {
            let (filing, days) = merge_filing(&entry, now.as_ref());
            (filing, (!days.is_empty()).then_some(Reason::Filing(days)))
        } else {
            match target(&entry, now.as_ref(), tolerance) {
                Ok(target) => (target, None),
                Err(reason) => (now.clone(), Some(reason)),
            }
        };
        let mut applied = Self { entry, conflict: None, now, target };
        applied.conflict = reason.map(|reason| EntryConflict { row: applied.name(), reason });
        applied
    }

    /// Names the row in a message.
    fn name(&self) -> String {
        name(self.entry.key, [self.entry.after.as_ref(), self.entry.before.as_ref()])
    }

    /// Puts the entry in conflict, so that the scenario shows the plan's row.
    fn reject(&mut self, reason: Reason) {
        self.target.clone_from(&self.now);
        let row = self.name();
        self.conflict.get_or_insert(EntryConflict { row, reason });
    }

    /// Returns the row that the scenario shows. Its revision counts the edits of the plan and those of the scenario.
    fn shown(&self) -> Option<RowState> {
        let both = self.entry.before.as_ref().zip(self.entry.after.as_ref());
        // The target of a period already has a revision for each airplane.
        let Some((before, after)) =
            both.filter(|_| self.target != self.now && !is_placed(self.entry.key))
        else {
            return self.target.clone();
        };
        let edits = after.revision().wrapping_sub(before.revision());
        self.target.as_ref().map(|it| it.clone().with_revision(it.revision().wrapping_add(edits)))
    }
}

/// Returns the result of applying a filing's entry to the plan's filing `now`, and the days that are in conflict.
fn merge_filing(entry: &ScenarioEntry, now: Option<&RowState>) -> (Option<RowState>, Days) {
    let filings = [entry.after.as_ref(), entry.before.as_ref(), now].map(filing_of);
    let (filing, days) = revert_days(filings.each_ref(), Tolerance::Merge);
    (filing_row(filing), days)
}

/// Returns the one leg that results if both sides have added equal legs. It has the rotation and the pin that either side
/// gave it.
fn added_twice(rows: [Option<&RowState>; 3]) -> Option<RowState> {
    let [Some(RowState::Leg(own, added)), None, Some(RowState::Leg(planned, leg))] = rows else {
        return None;
    };
    let fits = own.zip(*planned).is_none_or(|(own, planned)| own == planned);
    let merged = Leg { is_pinned: added.is_pinned || leg.is_pinned, ..**leg };
    (fits && is_equivalent(added, leg)).then(|| RowState::Leg(own.or(*planned), Box::new(merged)))
}

/// Returns the result of applying an entry to the plan's row `now`, or the reason for a conflict.
fn target(
    entry: &ScenarioEntry,
    now: Option<&RowState>,
    tolerance: Tolerance,
) -> Result<Option<RowState>, Reason> {
    let (key, rows) = (entry.key, [entry.after.as_ref(), entry.before.as_ref(), now]);
    let explain = |conflict| match conflict {
        _ if matches!(key, RowKey::Assignment(_)) => Reason::Field("airplane"),
        Conflict::Field(_) if matches!(key, RowKey::Filing(_)) => Reason::Filing(Days::new()),
        // The plan has never edited this row, so it was added with the other value.
        Conflict::Field(_) if entry.after.is_none() && now.is_some_and(|it| it.revision() == 1) => {
            Reason::Added
        }
        Conflict::Field(field) if entry.after.is_none() => Reason::FieldOfDeleted(field),
        Conflict::Field(field) => Reason::Field(field),
        Conflict::Deleted => Reason::Deleted,
        Conflict::Recreated => Reason::Added,
    };
    if is_placed(key) {
        return placements::target(rows, tolerance).map_err(explain);
    }
    if !entry.is_listed() {
        return Ok(now.cloned());
    }
    if let Some(child) = key.child() {
        let row = revert_child(child, rows.map(child_of), tolerance);
        return Ok(row.map_err(explain)?.map(RowState::Child));
    }
    let mut states = rows.map(|row| State::of_row(key, row));
    if tolerance == Tolerance::Merge {
        if let Some(leg) = added_twice(rows) {
            return Ok(Some(leg));
        }
        match &mut states {
            // No repair, pin or file that renumbers variations changes the flight that the scenario cancels.
            [State::Leg(None), State::Leg(Some(was)), State::Leg(Some(is))] => {
                (was.rotation, was.leg.is_pinned) = (is.rotation, is.leg.is_pinned);
                was.leg.itinerary_variation = is.leg.itinerary_variation;
            }
            // A pin alone does not oppose the plan's cancellation.
            [State::Leg(Some(own)), State::Leg(Some(was)), State::Leg(None)]
                if own.rotation == was.rotation && own.leg.eq_as_filed(&was.leg) =>
            {
                return Ok(None);
            }
            _ => {}
        }
    }
    let state = undo::back(states.each_ref(), tolerance).map_err(explain)?;
    match (state.row(key), state) {
        (None, State::Leg(Some(_))) => Err(Reason::Times),
        (row, _) => Ok(row),
    }
}

/// The entries of a scenario, compared with one snapshot of the plan.
#[derive(Debug)]
pub struct AppliedScenario {
    /// The entries, sorted by key. They include those that are not [listed](ScenarioEntry::is_listed).
    pub entries: Vec<AppliedEntry>,
    /// The plan's states that were read for the entries.
    states: States,
    /// The differences between `entries` and the stored entries, which the next write to the scenario must store.
    pub adopted: Edits,
    _memory: Reservation,
}

impl AppliedScenario {
    /// Compares the entries of `scenario` with `plan`, and finds all conflicts.
    pub fn of(plan: &Snapshot, scenario: &ScenarioRow, limits: &Limits) -> Result<Self> {
        let adoption = adoption::entries(plan, scenario, limits)?;
        let applied = Self::merged(plan, scenario, adoption.entries, limits)?;
        Ok(Self { adopted: adoption.edits, ..applied })
    }

    /// Like [`Self::of`], for some `entries`, which are sorted by key.
    fn merged(
        plan: &Snapshot,
        scenario: &ScenarioRow,
        entries: Vec<ScenarioEntry>,
        limits: &Limits,
    ) -> Result<Self> {
        let partial = partial_flights::find(plan, scenario, &entries, limits)?;
        let partial: BTreeMap<_, _> = partial.into_iter().collect();
        let mut applied = Self::compared(plan, entries, Tolerance::Merge, limits)?;
        for it in applied.entries.iter_mut().filter(|it| it.target != it.now) {
            if let Some(ScenarioEntry { key, before, after }) = partial.get(&it.entry.key) {
                it.reject(Reason::PartialFlight(name(*key, [before.as_ref(), after.as_ref()])));
            }
        }
        designators::reject_duplicates(&mut applied, plan, scenario, limits)?;
        constraints::enforce(&mut applied, plan, limits)?;
        Ok(applied)
    }

    /// Compares each of the sorted entries `stored` with its own row in `plan`. The result can still break constraints.
    fn compared(
        plan: &Snapshot,
        stored: Vec<ScenarioEntry>,
        tolerance: Tolerance,
        limits: &Limits,
    ) -> Result<Self> {
        let mut memory = limits.reservation();
        memory.take(stored.len() * ENTRY_BYTES)?;
        let states = states(plan, stored.iter().map(|entry| entry.key))?;
        let planned = |key: RowKey| row_in(&states, plan, key);

        let mut rejected = BTreeMap::new();
        if tolerance == Tolerance::Merge {
            for entry in stored.iter().filter(|it| matches!(it.key, RowKey::Leg(_))) {
                limits.check()?;
                let now = planned(entry.key)?;
                if renumbered_legs::is_in_conflict(plan, &stored, entry, now.as_ref())? {
                    rejected.insert(entry.key, Reason::Renumbered);
                }
            }
        }

        let apply = |entry: ScenarioEntry| -> Result<AppliedEntry> {
            limits.check()?;
            let key = entry.key;
            let mut applied = AppliedEntry::new(entry, planned(key)?, tolerance);
            if let Some(reason) = rejected.remove(&key) {
                applied.reject(reason);
            }
            Ok(applied)
        };
        let entries = stored.into_iter().map(apply).collect::<Result<_>>()?;
        Ok(Self { entries, states, adopted: Edits::new(), _memory: memory })
    }

    /// Returns the number of entries that users see.
    pub fn listed(&self) -> usize {
        self.entries.iter().filter(|it| it.entry.is_listed()).count()
    }

    /// Names a row in a message. A rotation has its name in the scenario, or else in `plan`.
    fn row_name(&self, plan: &Snapshot, key: RowKey) -> Result<String> {
        Ok(match (key, self.entry(key)) {
            (RowKey::Assignment(id), _) => match self.entry(RowKey::Rotation(id)) {
                Some(rotation) => rotation.name(),
                None => {
                    obstacle::rotation(id, plan.rotation(id)?.and_then(|it| it.name).as_deref())
                }
            },
            (_, Some(entry)) => entry.name(),
            (_, None) => name(key, [rows::read_row(plan, key)?.as_ref(), None]),
        })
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
    pub fn commands(&self, plan: &Snapshot, limits: &Limits) -> Result<Vec<CommandRequest>> {
        let rows = self.effective().map(|it| (it.entry.key, it.target.clone()));
        let mut works = SubjectUndos::new();
        for (subject, back) in with_rows(plan, &self.states, rows, limits)? {
            let known = self.states.get(&subject).cloned();
            let now = known.map_or_else(|| read_state(plan, subject), Ok)?;
            works.insert(subject, SubjectUndo { now, back });
        }
        valid_commands(plan, &works, limits)
    }

    /// Returns the entries that are in conflict.
    pub fn conflicts(&self) -> Vec<ScenarioEntry> {
        self.entries.iter().filter(|it| it.conflict.is_some()).map(|it| it.entry.clone()).collect()
    }

    /// Names the legs that the scenario adds or moves next to a leg of `plan` with the same designator.
    pub fn duplicates(&self, plan: &Snapshot, limits: &Limits) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for it in self.effective() {
            let Some(leg) = leg_in(it.target.as_ref()) else { continue };
            if leg_in(it.now.as_ref()).is_some_and(|now| now.has_flight_and_day_of(leg)) {
                continue;
            }

            limits.check()?;
            let keeps = |other: &AppliedEntry| matches!(&other.target, Some(RowState::Leg(_, it)) if it.designator == leg.designator);
            let planned = plan.legs_by_designator(&leg.designator)?;
            if planned.iter().any(|row| self.entry(RowKey::Leg(row.leg.id)).is_none_or(keeps)) {
                names.push(format!("{} (id {})", it.name(), leg.id));
            }
        }
        Ok(names)
    }
}

/// Returns the rows with these keys in two snapshots, including rows that do not differ.
pub fn compare(
    before: &Snapshot,
    after: &Snapshot,
    keys: &BTreeSet<RowKey>,
) -> Result<Vec<ScenarioEntry>> {
    let (old, new) = (states(before, keys.iter().copied())?, states(after, keys.iter().copied())?);
    let entry = |&key: &RowKey| {
        let (before, after) = (row_in(&old, before, key)?, row_in(&new, after, key)?);
        Ok(ScenarioEntry { key, before, after })
    };
    keys.iter().map(entry).collect()
}
