//! Lets the console measure the effects of an open transaction before it commits or rolls back, and edit a
//! scenario in ways that SQL cannot express.

use futures::future::BoxFuture;
use rotabase_engine::schedule::ScenarioEntry;
use rotabase_planning::scenario::replay::Replay;
use rotabase_queries::error::{Result, SqlError};
use rotabase_raft::offload;

use super::client::Session;
use super::reply::Reply;
use super::{Cause, Severity, TypedNotice};
use crate::node::blocking::blocking;
use crate::statement::procedures::replay;
use crate::transaction::open::OpenTransaction;
pub use crate::transaction::open::{Side, WrittenRows};

impl Session {
    /// Removes and returns the queued notices, each with the outcome that it reports. `client_min_messages` does not
    /// filter them.
    pub fn take_typed_notices(&mut self) -> Vec<TypedNotice> {
        self.context.notices.take()
    }

    /// Takes the cause of an error that the session has just returned, if it has a typed one. A ROLLBACK keeps the cause.
    pub fn take_cause(&mut self, error: &SqlError) -> Option<Cause> {
        self.context.cause.take(error)
    }

    /// Sets whether `COPY schedule` updates the existing rows of lists and exports. It serves a client that has not seen
    /// the file: `ON_CONFLICT update` would also make any flights a planner's edits, and so suppress their question.
    pub fn update_imported_rows(&mut self, updates: bool) {
        self.context.updates_imported_rows = updates;
    }

    /// Returns whether `rotabase.scenario` names a scenario.
    pub fn is_in_scenario(&self) -> bool {
        self.context.settings.scenario().is_some()
    }

    /// Sets whether statements are kept from changing `rotabase.scenario`.
    pub fn pin_scenario(&mut self, is_pinned: bool) {
        self.context.settings.pin_scenario(is_pinned);
    }

    /// Omits the warning on entering a scenario with conflicts, for a client that shows them by itself.
    pub fn omit_conflict_warnings(&mut self) {
        self.context.reported_conflicts.is_silent = true;
    }

    /// Returns the keys of the rows that the open transaction has written.
    pub fn written_rows(&self) -> WrittenRows {
        match self.context.transaction.open() {
            Some(open) => offload::run_if_large(open.size(), || open.written_rows()),
            None => WrittenRows::default(),
        }
    }

    /// Returns the entries in conflict whose rows the open transaction has edited in its scenario.
    pub fn replaced_entries(&self) -> Vec<ScenarioEntry> {
        self.context.transaction.open().map_or_default(OpenTransaction::edited_conflicts)
    }

    /// Returns the deletions of imported rows that the open transaction replaces in its scenario, given its `changed` rows.
    pub fn replaced_deletions(&self, changed: &[ScenarioEntry]) -> Result<Vec<ScenarioEntry>> {
        match self.context.transaction.open() {
            Some(open) => offload::run_if_large(open.size(), || open.replaced_deletions(changed)),
            None => Ok(Vec::new()),
        }
    }

    /// Adds the notices that committing the open transaction would give, for a preview that rolls it back. An error in
    /// computing them takes their place.
    pub fn warn_as_commit_would(&mut self) {
        if self.replaced_entries().is_empty() {
            return;
        }
        let statement = self.context.begin_statement();
        let (now, limits) = (self.context.now(), self.context.limits(&statement));
        let Some(open) = self.context.transaction.open_mut() else { return };

        match offload::run_if_large(open.size(), || open.previewed_notices(now, &limits)) {
            Ok(notices) => self.context.notices.add_warnings_first(notices),
            Err(error) => self.context.notices.add(Severity::Warning, error),
        }
    }

    /// Returns both states of each row that the open transaction has changed, or `None` if it has more than `events_max`
    /// events. The caller must await the future to its end.
    pub fn changed_rows(
        &mut self,
        events_max: usize,
    ) -> BoxFuture<'_, Result<Option<Vec<ScenarioEntry>>>> {
        Box::pin(async move {
            if self.context.transaction.open().is_some_and(|open| open.events() > events_max) {
                return Ok(None);
            }

            self.collect_changed_rows(Vec::new(), Vec::push).await
        })
    }

    /// Adds both states of each changed row to `collector`, without holding all rows in memory. Returns `None` if no
    /// transaction is open. The caller must await the future to its end.
    pub fn collect_changed_rows<T: Send + 'static>(
        &mut self,
        mut collector: T,
        add: fn(&mut T, ScenarioEntry),
    ) -> BoxFuture<'_, Result<Option<T>>> {
        Box::pin(async move {
            let now = self.context.now();
            let Some(mut txn) = self.context.transaction.lend_open() else { return Ok(None) };
            let (collected, txn) = blocking(move || {
                let visited = txn.visit_changed_rows(now, |row| add(&mut collector, row));
                Ok((visited.map(|()| collector), txn))
            })
            .await?;
            self.context.transaction.put_back(txn);
            collected.map(Some)
        })
    }

    /// Adds an edit to the open transaction, which must belong to a scenario. After an error, the caller must roll back.
    pub fn replay(&mut self, edit: Replay) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.begin_scenario_edit().await?;

            let statement = self.context.begin_statement();
            replay(&mut self.context, edit, &statement).await
        })
    }

    /// Checks that the session may edit its scenario, and binds the open transaction to it. It runs a write of no rows,
    /// so that the checks of privileges, modes and keys exist only once.
    async fn begin_scenario_edit(&mut self) -> Result<()> {
        self.run_text("DELETE FROM public.legs WHERE false", &[], 0).await.map(drop)
    }

    /// Runs one SELECT on a state of the open transaction, with the session's privileges. Consecutive inspections read
    /// the same snapshot at every isolation level. COMMIT does not validate their reads, so they cause no conflicts.
    /// The caller must await the future to its end.
    pub fn inspect<'s>(
        &'s mut self,
        side: Side,
        select: &'s str,
        parameters: &'s [Option<String>],
    ) -> BoxFuture<'s, Result<Reply>> {
        Box::pin(async move {
            self.set_inspected(Some(side));
            let replies = self.run_text(select, parameters, usize::MAX).await;
            self.set_inspected(None);
            replies?.pop().ok_or_else(|| SqlError::internal("an inspection returned no result"))
        })
    }

    fn set_inspected(&mut self, side: Option<Side>) {
        if let Some(open) = self.context.transaction.open_mut() {
            open.inspected = side;
        }
    }
}
