//! The rows that a scenario shows on one snapshot of the plan, and the step to a later snapshot.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AggregateId, Event, RowKey, ScenarioEntry};
use rotabase_projection::history::Subject;
use rotabase_projection::history::state::HistoricalState;
use rotabase_projection::{Commits, Count, ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::dependencies::apply_dependent;
use super::rows::{States, child_keys, entry_in, read_row, read_state, row_in, states, with_rows};
use super::{AppliedScenario, ENTRY_BYTES, Edits, target};
use crate::undo::Limits;
use crate::undo::fields::Tolerance;
use crate::undo::state::State;

/// The number of events that even an empty scenario follows one by one.
const FOLLOWED_EVENTS_MIN: usize = 32;

/// The number of entries that can be applied in the time that following one event takes.
const ENTRIES_PER_EVENT: u64 = 4;

/// A scenario's rows on one snapshot of the plan.
#[derive(Debug)]
pub struct ScenarioView {
    /// The scenario.
    pub scenario: ScenarioRow,
    /// The plan with the entries that are not in conflict.
    pub snapshot: Snapshot,
    /// The entries in conflict, sorted by key.
    pub conflicts: Vec<ScenarioEntry>,
    /// See [`AppliedScenario::adopted`].
    pub adopted: Edits,
    /// A number of events in the log, after which no event has changed an entry, its row or its conflict.
    pub unchanged_since: u64,
}

/// The numbers of rows in conflict that a transaction has edited.
#[derive(Debug, Default)]
pub struct EditedConflicts {
    /// The rows in which it has replaced an earlier change.
    pub replaced: usize,
    /// The rows that are still in conflict, so that their edits have no effect yet.
    pub remaining: usize,
}

impl ScenarioView {
    /// Applies all entries of `scenario` to `plan`.
    pub fn new(plan: &Snapshot, scenario: ScenarioRow, limits: &Limits) -> Result<Self> {
        let applied = AppliedScenario::of(plan, &scenario, limits)?;
        let rows = applied.effective().map(|it| (it.entry.key, it.shown()));
        let shown = with_rows(plan, &applied.states, rows, limits)?;
        let targets = stored_states(shown, &applied, plan, limits)?;
        Ok(Self {
            scenario,
            snapshot: plan.with_states(plan, &Commits::default(), targets, limits)?,
            conflicts: applied.conflicts(),
            adopted: applied.adopted,
            unchanged_since: plan.count(Count::Events)?,
        })
    }

    /// Returns the approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        self.snapshot.own_bytes() + (self.conflicts.len() + self.adopted.len()) * ENTRY_BYTES
    }

    /// Returns the number of events beyond which [`Self::new`] is faster than [`Self::advanced`].
    pub fn followed_events_max(&self) -> usize {
        FOLLOWED_EVENTS_MIN
            + usize::try_from(self.scenario.entries / ENTRIES_PER_EVENT).unwrap_or(0)
    }

    /// Returns the result of [`Self::new`] for a later `plan`, from the events since this view. Returns `None` if all
    /// entries must be applied.
    pub fn advanced(&self, plan: &Snapshot, limits: &Limits) -> Result<Option<Self>> {
        // Following an airport's minimum ground time would revalidate all of its legs twice.
        let is_cheap = |id: &AggregateId, _: &Event| !matches!(id, AggregateId::Airport(_));
        let commits =
            self.snapshot.plan().commits_until(plan, self.followed_events_max(), is_cheap)?;
        let (Some(commits), Some(scenario)) = (commits, plan.scenario(self.scenario.id())?) else {
            return Ok(None);
        };
        let Some(mut changed) = self.changed_rows(commits.events()) else { return Ok(None) };
        // An airport's deletion has taken its rules along, so they return with it.
        for key in changed.clone().into_iter().filter(|it| matches!(it, RowKey::Airport(_))) {
            changed
                .extend(child_keys(plan, key)?.into_iter().chain(child_keys(&self.snapshot, key)?));
        }
        let Some(applied) = self.reapplied(plan, &scenario, &changed, limits)? else {
            return Ok(None);
        };

        let mut rows: BTreeMap<_, _> =
            applied.entries.iter().map(|it| (it.entry.key, it.shown())).collect();
        let others = || changed.iter().copied().filter(|key| applied.entry(*key).is_none());
        let planned = states(plan, others())?;
        for key in others() {
            rows.insert(key, row_in(&planned, plan, key)?);
        }
        let known = states(&self.snapshot, rows.keys().copied())?;
        let shown = with_rows(&self.snapshot, &known, rows, limits)?;

        let (targets, conflicts) =
            (stored_states(shown, &applied, plan, limits)?, applied.conflicts());
        let is_unchanged = (&scenario, &conflicts) == (&self.scenario, &self.conflicts)
            && changed.iter().all(|key| applied.entry(*key).is_none());
        Ok(Some(Self {
            scenario,
            snapshot: self.snapshot.with_states(plan, &commits, targets, limits)?,
            conflicts,
            adopted: Edits::new(),
            unchanged_since: if is_unchanged {
                self.unchanged_since
            } else {
                plan.count(Count::Events)?
            },
        }))
    }

    /// Returns the entries in conflict in `plan`, which is this view's plan with the scenario's uncommitted `events`.
    pub fn conflicts_after<'e>(
        &self,
        plan: &Snapshot,
        events: impl Iterator<Item = (AggregateId, &'e Event)>,
        limits: &Limits,
    ) -> Result<Vec<ScenarioEntry>> {
        let scenario = ScenarioRow { changed_at: plan.newest(), ..self.scenario.clone() };
        let changed = self.changed_rows(events).filter(|it| it.len() <= self.followed_events_max());
        if let Some(changed) = changed
            && let Some(applied) = self.reapplied(plan, &scenario, &changed, limits)?
        {
            return Ok(applied.conflicts());
        }
        Ok(AppliedScenario::of(plan, &scenario, limits)?.conflicts())
    }

    /// Returns the entry for a row, if it is in conflict.
    pub fn conflict(&self, key: RowKey) -> Option<&ScenarioEntry> {
        entry_in(&self.conflicts, key)
    }

    /// Compares the entries in conflict with those in `plan`, which has a transaction's events and the sorted `conflicts`.
    pub fn edited_conflicts(
        &self,
        plan: &Snapshot,
        conflicts: &[ScenarioEntry],
    ) -> Result<EditedConflicts> {
        let mut edited = EditedConflicts::default();
        for old in &self.conflicts {
            let key = old.key;
            let row = match plan.scenario_entry(self.scenario.id(), key)? {
                Some(new) => new.after,
                None => read_row(plan, key)?,
            };
            let differs = |before| ScenarioEntry { key, before, after: row.clone() }.is_change();
            if !differs(old.after.clone()) {
                continue;
            }

            let is_kept = target(old, row.as_ref(), Tolerance::Any).is_ok_and(|it| !differs(it));
            edited.replaced += usize::from(!is_kept);
            edited.remaining += usize::from(entry_in(conflicts, key).is_some());
        }
        Ok(edited)
    }

    /// Returns the rows whose entries or whose values in the plan `events` change, or `None` if they empty the scenario.
    fn changed_rows<'e>(
        &self,
        events: impl Iterator<Item = (AggregateId, &'e Event)>,
    ) -> Option<BTreeSet<RowKey>> {
        let (own, mut keys) = (AggregateId::Scenario(self.scenario.id()), BTreeSet::new());
        for (id, event) in events {
            match event {
                _ if id != own => keys.extend(RowKey::of(id, event)),
                Event::ScenarioEntryStored(entry) => keys.extend([entry.key]),
                Event::ScenarioEntryRemoved(key) => keys.extend([*key]),
                _ => return None,
            }
        }
        Some(keys)
    }

    /// Applies the entries that are in conflict or depend on the `changed` rows. Returns `None` if all entries must be applied.
    fn reapplied(
        &self,
        plan: &Snapshot,
        scenario: &ScenarioRow,
        changed: &BTreeSet<RowKey>,
        limits: &Limits,
    ) -> Result<Option<AppliedScenario>> {
        if !self.adopted.is_empty() {
            return Ok(None);
        }
        let keys = changed.iter().copied().chain(self.conflicts.iter().map(|it| it.key)).collect();
        apply_dependent([plan, &self.snapshot], scenario, &keys, limits)
    }
}

/// Converts the states that a scenario shows for the projections.
fn stored_states(
    shown: States,
    applied: &AppliedScenario,
    plan: &Snapshot,
    limits: &Limits,
) -> Result<BTreeMap<Subject, HistoricalState>> {
    let stored = |(subject, mut state): (Subject, State)| {
        limits.check()?;
        count_airplane_edits((subject, &mut state), applied, plan)?;
        Ok((subject, state.stored(subject, plan)?))
    };
    shown.into_iter().map(stored).collect()
}

/// Sets the revision of an airplane that both sides have. The edits that its entry counts include those of its assignments,
/// so they apply as long as either differ from the plan's.
fn count_airplane_edits(
    (subject, state): (Subject, &mut State),
    applied: &AppliedScenario,
    plan: &Snapshot,
) -> Result<()> {
    let (Subject::Airplane(airplane), State::Owner(Some(shown))) = (subject, state) else {
        return Ok(());
    };
    let State::Owner(Some(planned)) = read_state(plan, subject)? else { return Ok(()) };

    let mut revision = planned.row.revision();
    if !planned.has_columns_of(shown) || planned.rotations != shown.rotations {
        let entry = applied.entry(RowKey::Airplane(airplane)).map(|it| &it.entry);
        let rows = entry.and_then(|it| it.before.as_ref().zip(it.after.as_ref()));
        let edits = rows.map(|(before, after)| after.revision().wrapping_sub(before.revision()));
        revision = revision.wrapping_add(edits.unwrap_or(1));
    }
    shown.row = shown.row.clone().with_revision(revision);
    Ok(())
}
