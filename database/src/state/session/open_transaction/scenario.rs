//! A transaction in a scenario. Its base is one snapshot of the plan with the scenario's entries applied, and never
//! advances. Statements then run as in any transaction. COMMIT stores entries for the written rows in place of the events.

use std::collections::BTreeSet;

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Command, Event, RowKey, ScenarioEntry};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{Cancel, ReadSet};
use rotabase_queries::planning::scenario::{AppliedScenario, record_edits};
use rotabase_queries::projection::{FoldCaches, ScenarioRow, Snapshot};
use rotabase_raft::Request;

use super::draft::{Basis, Draft, PendingEvent};
use super::view::{FOLDED_AT_ONCE, View};
use super::{CommitRequest, OpenTransaction};
use crate::state::node::leg_ids::LegIdSource;

/// The schedule that a transaction belongs to.
#[derive(Debug)]
pub(crate) enum Scope {
    Plan,
    Scenario(Box<ScenarioRow>),
}

/// A scenario's rows on one snapshot of the plan.
#[derive(Debug)]
pub(crate) struct ScenarioBase {
    scenario: ScenarioRow,
    snapshot: Snapshot,
    conflicts: Vec<ScenarioEntry>,
}

impl ScenarioBase {
    /// Applies the entries of `scenario` that are not in conflict to `plan`.
    pub(crate) fn new(plan: Snapshot, scenario: ScenarioRow, cancel: &Cancel) -> Result<Self> {
        let applied = AppliedScenario::of(&plan, scenario.id(), &|| cancel.check().is_err())?;
        let (mut snapshot, mut caches) = (plan.clone(), FoldCaches::default());
        for events in events_of(&applied, &plan)?.chunks(FOLDED_AT_ONCE) {
            cancel.check()?;
            snapshot = snapshot.with_more_cached(plan.newest(), events, &mut caches)?;
        }
        Ok(Self { scenario, snapshot: snapshot.above_plan(plan), conflicts: applied.conflicts() })
    }
}

/// Returns the events that give `plan` the scenario's rows and revisions.
fn events_of(applied: &AppliedScenario, plan: &Snapshot) -> Result<Vec<PendingEvent>> {
    let revisions = applied.revisions();
    let commands = applied.commands(plan)?.into_iter().map(|it| Request::new(it.id, it.command));
    let revised = revisions.iter().filter_map(|(key, revision)| {
        let id = match *key {
            RowKey::Airport(code) => AggregateId::Airport(code),
            RowKey::Airplane(registration) => AggregateId::Airplane(registration),
            RowKey::Rotation(id) => AggregateId::Rotation(id),
            _ => return None,
        };
        Some(Request::new(id, Command::Revise(*revision)))
    });
    let (mut draft, requests) = (Draft::default(), commands.chain(revised).collect::<Vec<_>>());
    let decided = draft.decide(&requests, Basis { base: plan, is_source: true });
    decided.map_err(|error| {
        SqlError::internal(format!("a scenario could not be applied: {error:?}"))
    })?;
    let mut events = draft.finish().events;
    for (id, _, event) in &mut events {
        // No command sets the revision of a leg or of a child row.
        let Some(shown) = RowKey::of(*id, event).and_then(|key| revisions.get(&key)) else {
            continue;
        };
        match event {
            Event::LegAdded(leg)
            | Event::LegRescheduled(leg)
            | Event::LegRedesignated(leg)
            | Event::OpenLegScheduled(leg)
            | Event::OpenLegRescheduled(leg)
            | Event::OpenLegRedesignated(leg) => leg.revision = *shown,
            Event::MaintenancePeriodChanged(period) => period.revision = *shown,
            Event::GroundTimeRuleChanged(rule) => rule.revision = *shown,
            _ => {}
        }
    }
    Ok(events)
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
    pub(crate) fn enter_scenario(
        &mut self,
        ScenarioBase { scenario, snapshot, conflicts }: ScenarioBase,
    ) -> Result<()> {
        self.charge.set(snapshot.own_bytes())?;
        self.view = View::default();
        self.view.conflicts = conflicts;
        self.view.scenario_bytes = snapshot.own_bytes();
        let positions = snapshot.positions().clone();
        self.view.begin(snapshot, positions);
        self.scope = Some(Scope::Scenario(Box::new(scenario)));
        Ok(())
    }

    /// Returns the plan's snapshot, and the events that record the transaction's writes in its scenario.
    fn scenario_events(&mut self, now: i64) -> Result<(Snapshot, Vec<PendingEvent>)> {
        let view = self.snapshot(now)?;
        let (Some(Scope::Scenario(scenario)), Some(base)) = (&self.scope, self.view.base()) else {
            return Err(SqlError::internal("the transaction is not in a scenario"));
        };
        let (plan, id) = (base.plan(), AggregateId::Scenario(scenario.id()));
        let events =
            record_edits(plan, &view, scenario, &self.written_keys(), &self.view.restored)?;
        let versions = (plan.version(&id)?.0 + 1..).map(Version);
        Ok((
            plan.clone(),
            events.into_iter().zip(versions).map(|(event, version)| (id, version, event)).collect(),
        ))
    }

    /// Returns the entries in conflict that the transaction replaces, because it has written their rows.
    pub(crate) fn replaced_entries(&self) -> impl Iterator<Item = &ScenarioEntry> {
        let conflicts = &self.view.conflicts;
        let written = if conflicts.is_empty() { BTreeSet::new() } else { self.written_keys() };
        conflicts.iter().filter(move |it| written.contains(&it.key))
    }

    /// Makes the commit store each of `entries` whose row the transaction has reverted to the plan's.
    pub(crate) fn restore_entries(&mut self, entries: Vec<ScenarioEntry>) {
        self.view.restored = entries;
    }

    /// Returns a warning if the transaction [replaces entries](Self::replaced_entries).
    pub(crate) fn replaced_conflicts(&self) -> Option<SqlError> {
        let count = self.replaced_entries().count();
        let rows = if count == 1 { "1 row".to_owned() } else { format!("{count} rows") };
        (count > 0).then(|| {
            SqlError::new(
                SqlState::WARNING,
                format!("the edit replaces the scenario's earlier changes to {rows}"),
            )
            .with_detail("Those changes were in conflict with the plan, and had no effect.")
        })
    }

    /// Makes `scenarios` and `scenario_changes` show the transaction's writes so far.
    pub(crate) fn list_own_entries(&mut self, now: i64) -> Result<()> {
        let (plan, events) = self.scenario_events(now)?;
        self.view.show_plan(plan.with(Timestamp::from_microseconds(now), &events)?);
        Ok(())
    }

    /// Like [`Self::finish`], in a scenario. The request holds no event of the plan, and validates only the scenario's
    /// version.
    pub(crate) fn finish_scenario(mut self, now: i64) -> Result<Option<CommitRequest>> {
        let (base, events) = self.scenario_events(now)?;
        let Some(&(id, ..)) = events.first() else { return Ok(None) };
        Ok(Some(CommitRequest {
            events,
            bases: [(id, base.version(&id)?)].into(),
            required: Vec::new(),
            pinned: BTreeSet::from([id]),
            undone: Vec::new(),
            reads: ReadSet::default(),
            first: base.positions().clone(),
            base,
            leg_ids: LegIdSource::Generated,
            serializable: false,
            adds_rotations: false,
        }))
    }
}
