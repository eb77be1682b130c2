//! The rows that a scenario shows on one snapshot of the plan, and the step to a later snapshot.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AggregateId, Event, RowKey, RowState, ScenarioEntry};
use rotabase_projection::history::Subject;
use rotabase_projection::history::state::HistoricalState;
use rotabase_projection::{Commits, Count, ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::dependencies::dependent_entries;
use super::rows::{states, subject_of};
use super::{AppliedScenario, ENTRY_BYTES, Edits, adoption};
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

impl ScenarioView {
    /// Applies all entries of `scenario` to `plan`.
    pub fn new(plan: &Snapshot, scenario: ScenarioRow, limits: &Limits) -> Result<Self> {
        let mut applied = AppliedScenario::of(plan, &scenario, limits)?;
        let mut shown = std::mem::take(&mut applied.states);
        let edited: BTreeSet<_> = applied.effective().map(|it| subject_of(it.entry.key)).collect();
        shown.retain(|subject, _| edited.contains(subject));
        let targets = target_states(shown, applied.shown_rows(), plan, limits)?;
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
        // An owner's deletion has taken its child rows along, so they return with it.
        let planned = states(plan, changed.iter().copied())?;
        let mut shown = states(&self.snapshot, changed.iter().copied())?;
        for key in changed.clone() {
            changed.extend(
                [&planned, &shown].iter().flat_map(|it| it[&subject_of(key)].child_keys(key)),
            );
        }
        let Some(applied) = self.reapplied(plan, &scenario, &changed, limits)? else {
            return Ok(None);
        };
        shown.extend(states(&self.snapshot, applied.entries.iter().map(|it| it.entry.key))?);
        let rows = changed.iter().map(|key| (*key, planned[&subject_of(*key)].row(*key)));
        let rows: BTreeMap<_, _> = rows.chain(applied.shown_rows()).collect();
        let (targets, conflicts) = (target_states(shown, rows, plan, limits)?, applied.conflicts());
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

    /// Returns the rows whose entries or whose values in the plan `events` change, or `None` if they empty the scenario.
    fn changed_rows<'e>(
        &self,
        events: impl Iterator<Item = (AggregateId, &'e Event)>,
    ) -> Option<BTreeSet<RowKey>> {
        let (own, mut keys) = (AggregateId::Scenario(self.scenario.id()), BTreeSet::new());
        for (id, event) in events {
            keys.extend(match event {
                _ if id != own => RowKey::of(id, event),
                Event::ScenarioEntryStored(entry) => Some(entry.key),
                Event::ScenarioEntryRemoved(key) => Some(*key),
                _ => return None,
            });
        }
        Some(keys)
    }

    /// Applies the entries that are in conflict or depend on the `changed` rows. Returns `None` if they differ from the
    /// stored entries, as when a leg adopts an id.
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
        let entries = dependent_entries([plan, &self.snapshot], scenario.id(), &keys, limits)?;
        let adoption = adoption::adopt(plan, scenario, entries, limits)?;
        let apply = || AppliedScenario::new(plan, adoption.entries, Tolerance::Merge, limits);
        adoption.edits.is_empty().then(apply).transpose()
    }
}

/// Returns the `shown` states with `rows`, which are sorted, so that an owner precedes its child rows.
fn target_states(
    mut shown: BTreeMap<Subject, State>,
    rows: impl IntoIterator<Item = (RowKey, Option<RowState>)>,
    plan: &Snapshot,
    limits: &Limits,
) -> Result<BTreeMap<Subject, HistoricalState>> {
    for (key, row) in rows {
        shown.entry(subject_of(key)).and_modify(|state| state.set_row(key, row));
    }
    let stored = |(subject, state): (Subject, State)| {
        limits.check()?;
        Ok((subject, state.stored(subject, plan)?))
    };
    shown.into_iter().map(stored).collect()
}
