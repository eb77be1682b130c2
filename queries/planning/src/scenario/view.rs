//! The rows that a scenario shows on one snapshot of the plan, and the step to a later snapshot.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Event, RowKey, RowState, ScenarioEntry};
use rotabase_projection::history::Subject;
use rotabase_projection::history::state::HistoricalState;
use rotabase_projection::{Commits, Count, ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::dependencies::apply_dependent;
use super::moves::{self, FleetConflicts, Movable, MoveIndex, airplane_of};
use super::rows::{states, subject_of};
use super::{AppliedScenario, ENTRY_BYTES, Edits};
use crate::undo::Limits;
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
    pub(super) fleet: FleetConflicts,
    pub(super) index: MoveIndex,
}

/// The changes in conflict that a transaction replaces, because it has written their rows.
#[derive(Debug, Default)]
pub struct Replaced {
    /// The number of those rows.
    pub rows: usize,
    /// Their entries. An airplane's entry has only the replaced parts.
    pub entries: Vec<ScenarioEntry>,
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
            index: MoveIndex::of(applied.entries.iter().map(|it| &it.entry)),
            adopted: applied.adopted,
            fleet: applied.fleet,
            unchanged_since: plan.count(Count::Events)?,
        })
    }

    /// Returns the approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        let entries = self.conflicts.len() + self.adopted.len() + self.fleet.held.len();
        self.snapshot.own_bytes() + self.index.bytes() + entries * ENTRY_BYTES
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
        let Some((applied, index)) = self.reapplied(plan, &scenario, &changed, limits)? else {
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
            fleet: applied.fleet,
            index,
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
            && let Some((applied, _)) = self.reapplied(plan, &scenario, &changed, limits)?
        {
            return Ok(applied.conflicts());
        }
        Ok(AppliedScenario::of(plan, &scenario, limits)?.conflicts())
    }

    /// Returns the changes in conflict that a transaction with `events` replaces.
    pub fn replaced(&self, events: &[(AggregateId, Version, Event)]) -> Result<Replaced> {
        if self.conflicts.is_empty() {
            return Ok(Replaced::default());
        }
        let written = events.iter().filter_map(|(id, _, event)| RowKey::of(*id, event));
        let (fleet, others): (BTreeSet<_>, _) = written.partition(|it| airplane_of(*it).is_some());
        let entries = self.conflicts.iter().filter(|it| others.contains(&it.key));
        let mut entries: Vec<_> = entries.cloned().collect();

        let mut rows = entries.len();
        if !fleet.is_empty() && self.conflicts.iter().any(|it| airplane_of(it.key).is_some()) {
            let view = self.snapshot.with(self.snapshot.newest(), events)?;
            let (count, parts) = moves::replaced(self, &view, &fleet)?;
            rows += count;
            entries.extend(parts);
        }
        Ok(Replaced { rows, entries })
    }

    /// Returns the rows whose entries or whose values in the plan `events` change, or `None` if they empty the scenario.
    fn changed_rows<'e>(
        &self,
        events: impl Iterator<Item = (AggregateId, &'e Event)>,
    ) -> Option<BTreeSet<RowKey>> {
        let (own, mut keys) = (AggregateId::Scenario(self.scenario.id()), BTreeSet::new());
        for (id, event) in events {
            // Losing and regaining a rotation leaves an airplane's row as it was, but can make it the target of a move.
            if let Event::RotationAssigned { rotation, .. } = event {
                keys.extend(self.index.keys(Movable::Rotation(*rotation)));
            }
            keys.extend(match event {
                _ if id != own => RowKey::of(id, event),
                Event::ScenarioEntryStored(entry) => Some(entry.key),
                Event::ScenarioEntryRemoved(key) => Some(*key),
                _ => return None,
            });
        }
        Some(keys)
    }

    /// Applies the entries that are in conflict or depend on the `changed` rows, and returns them with the index for
    /// `plan`. Returns `None` if all entries must be applied.
    fn reapplied(
        &self,
        plan: &Snapshot,
        scenario: &ScenarioRow,
        changed: &BTreeSet<RowKey>,
        limits: &Limits,
    ) -> Result<Option<(AppliedScenario, MoveIndex)>> {
        if !self.adopted.is_empty() {
            return Ok(None);
        }
        let plans = [self.snapshot.plan(), plan];
        let (index, moved) = self.index.advanced(plans, scenario.id(), changed)?;
        let mut keys = changed.clone();
        keys.extend(self.conflicts.iter().map(|it| it.key));
        keys.extend(moved.iter().chain(self.fleet.held.keys()).flat_map(|row| index.keys(*row)));

        let applied = apply_dependent([plan, &self.snapshot], scenario, &index, keys, limits)?;
        Ok(applied.map(|applied| (applied, index)))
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
