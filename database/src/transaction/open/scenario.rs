//! A transaction in a scenario. Its base is one snapshot of the plan with the scenario's entries applied, and never
//! advances. Statements then run as in any transaction. COMMIT stores entries for the written rows in place of the events.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Event, RowKey, ScenarioEntry, ScenarioId};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::exec::{Part, ReadSet};
use rotabase_queries::planning::scenario::{
    AppliedScenario, Replaced, ScenarioView, check_size, deleted_imports, record_edits,
    replaced_deletions,
};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::undo::Limits;
use rotabase_raft::Request;

use super::aggregate::BareRevisions;
use super::draft::{Basis, Draft, PendingEvent};
use super::unchanged_rows::{Access, UnchangedRows};
use super::view::View;
use super::{CommitRequest, OpenTransaction};
use crate::state::node::leg_ids::LegIdSource;
use crate::state::node::scenario_views::SharedView;

/// The schedule that a transaction belongs to.
#[derive(Debug)]
pub(crate) enum Scope {
    Plan,
    Scenario(Arc<SharedView>),
}

/// The conflicts that a session has been warned of.
#[derive(Debug, Default)]
pub(crate) struct ReportedConflicts {
    /// The scenario that the session has stayed in since its latest transaction, and its number of conflicts then.
    pub(crate) latest: Option<(ScenarioId, usize)>,
    /// Whether the client shows the conflicts by itself.
    pub(crate) is_silent: bool,
}

impl ReportedConflicts {
    /// Returns a warning if `view` has conflicts that the session has not been warned of.
    pub(crate) fn warning(&mut self, view: &ScenarioView) -> Option<SqlError> {
        let id = view.scenario.id();
        let count = view.conflicts.len();
        let known = self.latest.replace((id, count)).filter(|it| it.0 == id);
        (!self.is_silent && count > known.map_or(0, |it| it.1)).then(|| {
            let name = &view.scenario.attributes.name;
            let rows = rows(count);
            conflict_warning(format!("scenario \"{name}\" has {rows} in conflict with the plan"))
        })
    }
}

fn conflict_warning(message: String) -> SqlError {
    SqlError::new(SqlState::WARNING, message)
        .with_detail(
            "The scenario shows the plan's values for the rows in conflict, and cannot be merged.",
        )
        .with_hint("scenario_changes() lists the conflicts.")
}

fn rows(count: usize) -> String {
    if count == 1 { "1 row".to_owned() } else { format!("{count} rows") }
}

/// Returns the numbers of violations that merging `applied` into `plan` adds and ends.
pub(crate) fn merge_effects(
    applied: &AppliedScenario,
    plan: &Snapshot,
    limits: &Limits,
) -> Result<(usize, usize)> {
    let commands = applied.commands(plan, limits)?.into_iter();
    let requests: Vec<_> = commands.map(|it| Request::new(it.id, it.command)).collect();
    let mut draft = Draft::default();
    draft
        .decide(&requests, Basis { base: plan, is_source: true })
        .map_err(|error| error!(INTERNAL_ERROR, "a scenario could not be applied: {error:?}"))?;
    Ok(plan.trial_counts(draft.events())?)
}

impl OpenTransaction {
    /// Returns the schedule that the transaction belongs to, once a statement has read or written a table.
    pub(crate) fn scope(&self) -> Option<&Scope> {
        self.scope.as_ref()
    }

    pub(crate) fn in_scenario(&self) -> bool {
        matches!(self.scope, Some(Scope::Scenario(_)))
    }

    /// Binds the transaction to the plan.
    pub(crate) fn enter_plan(&mut self) {
        self.scope = Some(Scope::Plan);
    }

    /// Binds the transaction to a scenario. It must not have read or written a table.
    pub(crate) fn enter_scenario(&mut self, base: Arc<SharedView>) {
        self.view = View::default();
        self.view.begin(base.snapshot.clone(), base.snapshot.positions().clone());
        self.scope = Some(Scope::Scenario(base));
    }

    /// Returns the scenario as the transaction found it.
    fn scenario(&self) -> Result<&Arc<SharedView>> {
        match &self.scope {
            Some(Scope::Scenario(base)) => Ok(base),
            _ => Err(SqlError::internal("the transaction is not in a scenario")),
        }
    }

    /// Returns the plan's snapshot, and the events that record the transaction's writes in its scenario.
    fn scenario_events(
        &mut self,
        now: i64,
        limits: &Limits,
    ) -> Result<(Snapshot, Vec<PendingEvent>)> {
        let base = Arc::clone(self.scenario()?);
        let scenario = &base.scenario;
        let plan = base.snapshot.plan().clone();
        check_size(&plan, scenario, self.draft.events(), limits)?;

        let view = self.snapshot(now)?;
        let id = AggregateId::Scenario(scenario.id());
        // Reverting an import is no decision to delete its rows.
        let kept = match &self.view.restored {
            Some(restored) => restored.clone(),
            None => deleted_imports([&base.snapshot, &view], self.draft.events(), limits)?,
        };
        let events = record_edits(&base, &view, &self.written_keys(), &kept, limits)?;
        let versions = (plan.version(&id)?.0 + 1..).map(Version);
        let events = events.into_iter().zip(versions).map(|(event, version)| (id, version, event));
        Ok((plan, events.collect()))
    }

    /// Returns a warning if `events` leave a written row in conflict, or put another one in conflict. The transaction's
    /// view is valid, so only an entry that it lacks because of a conflict can cause that.
    fn new_conflicts(&self, events: &[PendingEvent], limits: &Limits) -> Result<Option<SqlError>> {
        let base = self.scenario()?;
        if base.conflicts.is_empty() {
            return Ok(None);
        }
        let plan = base.snapshot.plan().with(base.snapshot.newest(), events)?;
        let conflicts =
            base.conflicts_after(&plan, events.iter().map(|it| (it.0, &it.2)), limits)?;
        let written = self.written_keys();
        // An airplane's entry keeps the conflicts of the assignments that the transaction has not written.
        let is_kept = |key| matches!(key, RowKey::Airplane(_)) || !written.contains(&key);
        let kept = base.conflicts.iter().filter(|it| is_kept(it.key));
        let known: BTreeSet<RowKey> =
            kept.chain(self.view.restored.iter().flatten()).map(|it| it.key).collect();
        let count = conflicts.iter().filter(|it| !known.contains(&it.key)).count();
        let message =
            format!("the edit puts {} in conflict with other changes of the scenario", rows(count));
        Ok((count > 0).then(|| conflict_warning(message)))
    }

    /// Returns the changes in conflict that the transaction replaces, because it has written their rows.
    pub(crate) fn replaced(&self) -> Result<Replaced> {
        let Some(Scope::Scenario(base)) = &self.scope else { return Ok(Replaced::default()) };
        base.replaced(self.draft.events())
    }

    /// Returns the deletions of imported rows that the transaction replaces, given its `changed` rows.
    pub(crate) fn replaced_deletions(
        &self,
        changed: &[ScenarioEntry],
    ) -> Result<Vec<ScenarioEntry>> {
        let Some(Scope::Scenario(base)) = &self.scope else { return Ok(Vec::new()) };
        replaced_deletions(base.snapshot.plan(), base.scenario.id(), changed)
    }

    /// Makes the commit store each of `entries` whose row the transaction has reverted to the plan's.
    pub(crate) fn restore_entries(&mut self, entries: Vec<ScenarioEntry>) {
        self.view.restored = Some(entries);
    }

    /// Returns a warning if the transaction [replaces entries](Self::replaced).
    pub(crate) fn replaced_conflicts(&self) -> Result<Option<SqlError>> {
        let count = self.replaced()?.rows;
        Ok((count > 0).then(|| {
            error!(WARNING, "the edit replaces the scenario's earlier changes to {}", rows(count))
                .with_detail("Those changes were in conflict with the plan, and had no effect.")
        }))
    }

    /// Makes `scenarios` and `scenario_changes` show the transaction's writes so far.
    pub(crate) fn list_own_entries(&mut self, now: i64, limits: &Limits) -> Result<()> {
        let (plan, events) = self.scenario_events(now, limits)?;
        self.view.show_plan(plan.with(Timestamp::from_microseconds(now), &events)?);
        Ok(())
    }

    /// Like [`Self::finish`], in a scenario. The request holds no event of the plan, and validates only the scenario's
    /// version. Also returns the warnings for the client.
    pub(crate) fn finish_scenario(
        mut self,
        now: i64,
        limits: &Limits,
    ) -> Result<(Option<CommitRequest>, Vec<SqlError>)> {
        let (base, events) = self.scenario_events(now, limits)?;
        let warnings = [self.replaced_conflicts()?, self.new_conflicts(&events, limits)?];
        let warnings = warnings.into_iter().flatten().collect();
        Ok((self.scenario_request(base, events)?, warnings))
    }

    /// Like [`Self::finish_scenario`], for a transaction without events.
    pub(crate) fn finish_unchanged_scenario(self) -> Result<Option<CommitRequest>> {
        if self.unchanged.is_empty() {
            return Ok(None);
        }
        self.scenario_request(self.scenario()?.snapshot.plan().clone(), Vec::new())
    }

    /// Returns the request that stores `events` if the scenario still has its version in the plan's snapshot `base`.
    fn scenario_request(
        &self,
        base: Snapshot,
        events: Vec<PendingEvent>,
    ) -> Result<Option<CommitRequest>> {
        // A statement without effect can take its place at its snapshot, because no client has acted in between.
        if events.is_empty() && self.implicit {
            return Ok(None);
        }

        let id = AggregateId::Scenario(self.scenario()?.scenario.id());
        let request = CommitRequest {
            events,
            revisions: BareRevisions::default(),
            unchanged: UnchangedRows::of(&[(id, Part::Whole)], Access::Held, &base)?,
            bases: [(id, base.version(&id)?)].into(),
            required: Vec::new(),
            pinned: BTreeSet::from([id]),
            undone: Vec::new(),
            reasons: self.draft.reasons(),
            reads: ReadSet::default(),
            first: base.positions().clone(),
            base,
            leg_ids: LegIdSource::Generated,
            serializable: false,
            is_locking: false,
            upserted: super::UpsertedEvents::default(),
            adds_rotations: false,
            replacements: BTreeSet::new(),
        };
        Ok(Some(request))
    }
}

/// Returns the note of a merge for which the client has set none.
pub(crate) fn merge_note<'n>(names: impl Iterator<Item = &'n str>) -> Option<String> {
    names.map(|name| format!("Scenario {name}")).reduce(|all, next| format!("{all}, {next}"))
}

impl CommitRequest {
    /// Returns the [note](merge_note) for the scenarios that the transaction merges, if any.
    pub(crate) fn merge_note(&self) -> Option<String> {
        let merged = self.events.iter().filter_map(|(id, _, event)| match (id, event) {
            (AggregateId::Scenario(id), Event::ScenarioMerged) => self.base.scenario(*id).ok()?,
            _ => None,
        });
        merge_note(merged.collect::<Vec<_>>().iter().map(|it| it.attributes.name.as_str()))
    }
}
