//! The [`Session`] type, which holds one client's state and dispatches its statements.
//!
//! A statement is parsed and bound to a [`Bound`] once, and then executed by the module for its kind: [`crate::statement::read`]
//! for queries, [`crate::statement::write`] for INSERT, UPDATE and DELETE, [`crate::statement::copy`] for COPY, [`crate::statement::procedures`] for
//! CALL, [`crate::transaction`] for transaction control and [`crate::statement::utility`] for the rest. These modules work on the
//! session's [`StatementContext`]. Protocol messages are handled by the server.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::Arc;

use rotabase_engine::planted::{self, Bug};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::sql::{
    self, Bound, BoundQuery, CopySource, Followed, TemporaryStatement, Utility,
};
use rotabase_queries::types::Datum;
use rotabase_queries::types::text::reject_zero_byte_in;

use super::server_defaults::AdoptedDefaults;
use crate::context::api::{ExecuteOptions, Execution, Prepared, SessionApi as _, Statements};
use crate::context::parts::StatementParts;
use crate::context::portals::Portals;
use crate::context::redaction::redact_violation;
use crate::context::session_statement::SessionStatement;
use crate::context::visibility::reveals_concurrent_write;
use crate::node::bound::BoundStatement;
use crate::node::channels::SessionChannels;
use crate::node::running::StatementGuard;
use crate::node::session_registry::SessionEntry;
use crate::node::sqlstate::is_used_key;
use crate::node::wakeup::Wakeup;
use crate::node::write_node::refusal;
use crate::statement::bind::current_catalog::{
    lacks_lease, needs_current_catalog, refresh_for, renew_lease, wait_for_catalog_and_rows,
};
use crate::statement::bind::templates::instantiate;
use crate::statement::bind::{bound_form, current_form};
use crate::statement::copy::{
    CompleteCopy, CopyIn, complete_copy, copy_from, copy_to, finish_copy,
};
use crate::statement::ignored::report_remarks;
use crate::statement::procedures::call;
use crate::statement::read::{
    begin_at_latest, declare_cursor, query, query_locking, run_locking_queries,
};
use crate::statement::utility::create_view;
use crate::statement::utility::settings::apply_set_config;
use crate::statement::write::{WriteRun, can_pipeline};
use crate::statement::{scope, temporary};
use crate::transaction::StatementContext;
use crate::transaction::barrier::require_consistency;
use crate::transaction::check_writable;
use crate::transaction::idempotency::statements as idempotency;
use crate::transaction::modes::may_bypass_transaction;
use crate::transaction::pending_catalog::apply_committed;

/// The maximum number of times that a single statement runs in an implicit transaction of its own.
const STATEMENT_ATTEMPTS_MAX: usize = 4;

/// The maximum number of times that a COPY of several sheets runs.
const COPY_ATTEMPTS_MAX: usize = 8;

/// One client's session.
#[derive(Debug)]
pub struct Session {
    /// The state that statements need in order to read and write.
    pub(crate) context: StatementContext,
    pub(crate) statements: Statements<SessionStatement>,
    pub(crate) portals: Portals<SessionStatement>,
    /// The channels that it listens on.
    pub(crate) listening: SessionChannels,
    /// The parameters of the last statement, if it may run again after a conflict of its own implicit transaction.
    pub(crate) repeatable: Option<Vec<Datum>>,
    /// Whether the session began during a fault of the node, and has not reported its end yet.
    pub(crate) reports_fault: bool,
    /// The session's entry in the node's session registry.
    pub(crate) entry: SessionEntry,
    /// The server settings that the session has adopted.
    pub(crate) followed: AdoptedDefaults,
    /// The COPY FROM STDIN that is receiving input, if any.
    pub(crate) copy: Option<CopyIn>,
    /// The observation of the last COPY FROM STDIN, until it ends.
    pub(crate) observed_copy: Option<super::observation::Transfer>,
    pub(crate) wakeup: Arc<Wakeup>,
}

impl Session {
    /// Executes one statement, applies its `set_config` calls, sends its notifications, and commits if it ends an
    /// implicit transaction.
    pub(super) async fn execute_one(
        &mut self,
        prepared: &Prepared<SessionStatement>,
        parameters: Vec<Datum>,
        options: ExecuteOptions,
    ) -> Result<Execution> {
        self.apply_output_failure();

        let now = self.context.now();
        let started = self.context.transaction.open().map(|txn| txn.started);
        self.context.settings.begin(started.unwrap_or(now));
        self.entry.begin(&prepared.statement.statement, now);

        let was_open = self.context.in_transaction() || !self.context.transaction.is_idle();
        if !was_open {
            self.context.transaction.unlock_advisory();
        }
        // An earlier statement may have called `set_config` while its rows were being streamed.
        self.apply_requested()?;

        let earlier_notices = self.context.notices.count();
        let mut result = self.run_and_end(prepared, parameters, options).await;
        if self.repeatable.is_some() {
            result = Box::pin(self.repeat(result, prepared, options, earlier_notices)).await;
        }

        if let Ok(execution) = &result {
            if !execution.is_streamed() {
                self.notify()?;
            }
            if let Err(error) = self.after_write().await {
                result = Err(error);
            }
        } else if let Err(error) = &result {
            result = self.after_failure(is_used_key(error)).await.and(result);
        }

        if let Err(error) = &mut result {
            self.context.notices.discard_if_duplicate(earlier_notices, error);
            self.statement_failed(error);
        }
        idempotency::clear_if_spent(&mut self.context);
        if !self.context.in_transaction() && self.context.transaction.is_idle() && !was_open {
            self.entry.end_transaction(result.is_ok());
        }

        // A statement with rows or COPY data stays active while they are transferred.
        if matches!(result, Ok(Execution::Done(_) | Execution::Empty) | Err(_)) {
            self.show_idle();
        }
        result
    }

    /// Ends the statement in `pg_stat_activity`.
    pub(super) fn show_idle(&self) {
        let transaction = self.context.transaction.open().map(|txn| txn.started);
        self.entry.end(self.transaction_status(), transaction, self.context.now());
    }

    /// Runs a statement, and commits if it ends an implicit transaction.
    async fn run_and_end(
        &mut self,
        prepared: &Prepared<SessionStatement>,
        parameters: Vec<Datum>,
        options: ExecuteOptions,
    ) -> Result<Execution> {
        let mut result = self.run_prepared(prepared, parameters, !options.ends_transaction).await;
        if idempotency::end_statement(&mut self.context, result.is_ok()) {
            result = Box::pin(self.finish_keyed(result)).await;
        }
        // A streamed result can still fail, and with it the whole transaction, so do not commit yet.
        let execution = result?;
        if execution.is_streamed() {
            return Ok(execution);
        }

        // The rows are sent in the encoding that `set_config` may just have changed.
        self.apply_requested()?;
        let sends_after_commit = options.ends_transaction
            && self.context.transaction.is_idle()
            && (options.row_limit == 0 || self.context.in_transaction());
        if sends_after_commit {
            execution.check_encodable(&self.context.settings.shared())?;
        }

        self.end_statement(options).await?;
        Ok(execution)
    }

    /// Runs a single statement again while the commit of its implicit transaction conflicts. That happens if a leader change
    /// has released its locks, or if a version that it has matched has changed.
    async fn repeat(
        &mut self,
        mut result: Result<Execution>,
        prepared: &Prepared<SessionStatement>,
        options: ExecuteOptions,
        earlier_notices: usize,
    ) -> Result<Execution> {
        let mut attempts = 1..STATEMENT_ATTEMPTS_MAX;
        while let Some(parameters) = self.repeatable.take()
            && result.as_ref().is_err_and(|error| error.state == SqlState::SERIALIZATION_FAILURE)
            && !self.context.in_transaction()
            && attempts.next().is_some()
        {
            self.context.notices.discard_since(earlier_notices);
            result = self.run_and_end(prepared, parameters, options).await;
        }
        result
    }

    /// Records the idempotency key of a write that stored nothing, or reports that it is used.
    pub(super) async fn finish_keyed<T>(&mut self, result: Result<T>) -> Result<T> {
        let statement = self.context.begin_statement();
        idempotency::finish(&mut self.context, result, &statement).await
    }

    pub(crate) async fn run_prepared(
        &mut self,
        prepared: &Prepared<SessionStatement>,
        parameters: Vec<Datum>,
        in_sequence: bool,
    ) -> Result<Execution> {
        self.check_not_failed(&prepared.statement.statement)?;
        parameters.iter().try_for_each(reject_zero_byte_in)?;

        let context = &mut self.context;
        let statement = &prepared.statement;
        let barrier = if needs_current_catalog(context, &statement.statement) {
            Box::pin(wait_for_catalog_and_rows(context, &statement.statement)).await?
        } else {
            None
        };
        let is_unleased = lacks_lease(context);
        refresh_for(context, &statement.statement)?;

        let (mut bound, mut values) = match instantiate(context, statement) {
            Some((bound, values)) => (Ok(Cow::Owned(bound)), Some(values)),
            None => (bound_form(context, statement, &parameters).await, None),
        };
        if is_unleased
            && Box::pin(renew_lease(context, &statement.statement, bound.as_deref())).await?
        {
            (bound, values) = (bound_form(context, statement, &parameters).await, None);
        }
        let bound = bound?;

        let has_own_transaction = context.settings.scenario().is_some() || locks_and_writes(&bound);
        if has_own_transaction && !context.in_transaction() && context.transaction.is_idle() {
            self.repeatable = Some(parameters.clone());
        }

        let barrier = if is_plain_query(&bound) { barrier } else { None };
        self.context.visibility.set_early_barrier(barrier);
        let result = self.run(&bound, values.unwrap_or(parameters), in_sequence).await;
        self.context.visibility.set_early_barrier(None);
        result
    }

    /// Checks a bound statement, prepares its transaction and executes it. `in_sequence` specifies that more statements
    /// follow in the same query string or pipeline.
    pub(crate) async fn run(
        &mut self,
        bound: &Arc<BoundStatement>,
        parameters: Vec<Datum>,
        in_sequence: bool,
    ) -> Result<Execution> {
        self.admit(bound, &parameters)?;

        let continues = in_sequence || locks_and_writes(bound);
        self.join_transaction(bound, continues, in_sequence)?;

        let context = &mut self.context;
        let statement = context.begin_statement();
        if context.transaction.open().is_some() && scope::uses_tables(bound) {
            scope::enter(context, bound, in_sequence, &statement).await?;
        }
        // COPY FROM takes its snapshot after the input has arrived.
        if accesses_data(&bound.bound) && !matches!(bound.bound, Bound::CopyFrom(_)) {
            begin_at_latest(context, continues, &statement).await?;
        }
        if queries_schedule(bound) {
            require_consistency(context, &statement).await?;
        }

        let resolved;
        let bound = if bound.has_locking_queries {
            resolved =
                Box::pin(run_locking_queries(context, bound, &statement, &parameters)).await?;
            &resolved
        } else {
            bound
        };

        self.dispatch(bound, parameters, statement, in_sequence).await
    }

    /// Checks that the node, the transaction and the role allow a statement, and reports the remarks of its binding.
    fn admit(&mut self, bound: &BoundStatement, parameters: &[Datum]) -> Result<()> {
        self.context.database.check_data_directory()?;
        self.context.temporary.begin_statement();
        // The required privileges depend on the role and on whether the session is in a scenario, which this updates.
        self.context.follow_role();

        scope::check_supported(&self.context, bound)?;
        check_may_write(&self.context, &bound.bound)?;
        if !works_without_role(&bound.bound) {
            self.context.names.check_statement(&bound.privileges)?;
        }
        refusal::check_statement(&self.context.database, bound)?;
        bound.privileges.event_names().check(parameters)?;

        if let Some(remarks) = &bound.remarks {
            report_remarks(&mut self.context, remarks, &bound.bound, parameters)?;
        }
        Ok(())
    }

    /// Begins an implicit transaction if the statement needs one, and records the statement in the open transaction.
    /// `continues` is whether more statements follow `in_sequence`, or the statement [`locks_and_writes`].
    fn join_transaction(
        &mut self,
        bound: &BoundStatement,
        continues: bool,
        in_sequence: bool,
    ) -> Result<()> {
        self.begin_implicit(&bound.bound, continues);
        self.begin_in_scenario(bound);

        if let Some(txn) = self.context.transaction.open_mut()
            && accesses_data(&bound.bound)
        {
            txn.note_data_statement(bound, in_sequence);
        }
        if reads_to_write(bound) {
            self.context.visibility.note_reading_write();
        }

        // This comes last, because it records whether the write belongs to a transaction.
        idempotency::begin(&mut self.context, &bound.bound)
    }

    /// Passes a statement to the module for its kind. The futures of uncommon statements are boxed to keep this future
    /// small, because it is moved for every statement.
    async fn dispatch(
        &mut self,
        bound: &Arc<BoundStatement>,
        parameters: Vec<Datum>,
        statement: StatementGuard,
        in_sequence: bool,
    ) -> Result<Execution> {
        let context = &mut self.context;
        match &bound.bound {
            Bound::Empty => Ok(Execution::Empty),
            Bound::Query(BoundQuery { locking: Some(locking), .. })
                if !context.names.in_scenario =>
            {
                Box::pin(query_locking(context, locking, bound, &statement, &parameters)).await
            }
            Bound::Query(_) => {
                self.list_open(bound);
                query(&mut self.context, bound, statement, parameters).await
            }
            Bound::Temporary(TemporaryStatement::Copy(copy)) => {
                let (input, format) = CopyIn::to_temporary(context, copy);
                self.copy = Some(input);
                Ok(Execution::CopyIn(format))
            }
            Bound::Temporary(_) => {
                Box::pin(temporary::execute(context, bound, &statement, parameters)).await
            }
            write if write.temporary_target().is_some() => {
                Box::pin(temporary::execute(context, bound, &statement, parameters)).await
            }
            Bound::Insert(_)
            | Bound::Update(_)
            | Bound::Delete(_)
            | Bound::With(_)
            | Bound::Truncate(_) => {
                WriteRun::begin(context, &statement).execute(bound, parameters).await
            }
            Bound::CopyFrom(copy) => {
                let (input, format) = copy_from(context, copy)?;
                self.copy = Some(input);
                Ok(Execution::CopyIn(format))
            }
            Bound::CopyTo(copy) => Box::pin(copy_to(context, copy, bound, statement)).await,
            Bound::Subscribe(_) => Err(SqlError::unsupported("SUBSCRIBE can only be used in COPY")
                .with_hint(
                    "Use COPY (SUBSCRIBE TO leg_changes) TO STDOUT to receive the changes of \
                     legs, or subscribe to events.",
                )),
            Bound::Explain(asked) => {
                drop(statement);
                Box::pin(self.explain(asked, bound, parameters, in_sequence)).await
            }
            Bound::DeclareCursor(declare) => {
                let portals = &mut self.portals;
                let declared =
                    declare_cursor(context, portals, declare, bound, statement, parameters);
                let done = Box::pin(declared).await?;
                self.note_cursor(declare);
                Ok(done)
            }
            Bound::Prepare(prepare) => {
                drop(statement);
                Box::pin(self.prepare_named(prepare)).await
            }
            Bound::Execute(execute) => {
                drop(statement);
                let (bound, values) = Box::pin(self.named(execute)).await?;
                Box::pin(self.run(&bound, values, in_sequence)).await
            }
            Bound::CreateView(create) => {
                let done = Box::pin(create_view(context, create, &statement)).await?;
                self.log_definition("views");
                Ok(done)
            }
            Bound::Call(called) => Box::pin(call(context, called, &statement, parameters)).await,
            Bound::Skipped(skipped) => {
                context.notices.add_all(&skipped.notices);
                match &skipped.rest {
                    Some(rest) => self.utility(rest, &statement).await,
                    None => Ok(Execution::Done(skipped.tag.to_owned())),
                }
            }
            Bound::Utility(utility) => self.utility(utility, &statement).await,
        }
    }

    /// Applies pending `set_config` calls.
    pub(super) fn apply_requested(&mut self) -> Result<()> {
        apply_set_config(&mut self.context)
    }

    /// Sends the statement's notifications, or queues them until the open transaction commits.
    fn notify(&mut self) -> Result<()> {
        self.listening.take_requested()?;
        if self.context.transaction.open().is_none() {
            self.listening.commit();
        }
        Ok(())
    }

    /// Applies a finished statement's `set_config` calls, and commits the implicit transaction after its last
    /// statement.
    async fn end_statement(&mut self, options: ExecuteOptions) -> Result<()> {
        self.apply_requested()?;
        if options.ends_transaction && self.copy.is_none() && self.context.in_transaction() {
            return self.commit_implicit().await;
        }
        Ok(())
    }

    /// Completes a write that the statement has stored, if any, before it is acknowledged.
    pub(super) async fn after_write(&mut self) -> Result<()> {
        if self.context.transaction.open().is_none() {
            self.context.visibility.end_write(true);
        }
        let announced = self.context.visibility.announce_changes().await;
        self.report_verdict().await;
        announced
    }

    /// Like [`Self::after_write`], for a failure. The error of a `duplicate` idempotency key acknowledges the first attempt,
    /// whose session may have ended before it applied or announced its changes.
    pub(super) async fn after_failure(&mut self, duplicate: bool) -> Result<()> {
        if duplicate && Box::pin(apply_committed(&self.context.database)).await? {
            self.context.visibility.note_defined();
        }
        self.context.visibility.announce_changes().await
    }

    pub(super) fn statement_failed(&mut self, error: &mut SqlError) {
        redact_violation(&self.context.names, error);
        refusal::add_hint(&self.context.database, error);
        self.context.database.explain_exclusion(error);
        if reveals_concurrent_write(error) {
            self.context.visibility.note_concurrent_write();
        }
        self.fail_transaction();
        if self.context.transaction.is_idle() {
            self.context.visibility.end_write(false);
        }
    }

    /// Discards the state that a statement left behind when it panicked, and fails its transaction.
    #[cold]
    pub(super) fn recover_from_panic(&mut self, mut error: SqlError) -> SqlError {
        self.context.parts = StatementParts::default();
        self.context.measuring = None;
        self.context.key.running = None;
        self.copy = None;
        self.statement_failed(&mut error);
        if self.context.transaction.open().is_none() {
            self.context.transaction.unlock_rows();
        }
        self.show_idle();
        error
    }

    pub(super) fn fail_transaction(&mut self) {
        // Discard the `set_config` and `pg_notify` calls of the failed statement.
        self.listening.discard_requested();
        self.context.settings.shared().requested.take();
        if self.context.transaction.is_idle() {
            self.drop_implicit();
        } else {
            self.context.transaction.fail();
        }
    }

    /// Fails the transaction if one of its [`Session::copy_out`] streams has failed.
    pub(super) fn apply_output_failure(&mut self) {
        if self.context.transaction.take_output_failure() {
            self.fail_transaction();
        }
    }

    /// Returns the bound statement if its pipelined executions, each in its own transaction, may be in flight together.
    pub(super) fn pipelined_form(
        &self,
        prepared: &Prepared<SessionStatement>,
    ) -> Option<Arc<BoundStatement>> {
        let context = &self.context;
        let is_autocommit = context.transaction.is_idle() && !context.in_transaction();
        let may_bypass =
            may_bypass_transaction(context) || planted::has(Bug::PipelineIgnoresIsolation);
        let has_timeout = context.settings.statement_timeout().is_some();
        if !is_autocommit
            || has_timeout
            || self.logs_each_write()
            || !may_bypass
            || context.settings.wants_verdict()
            || context.settings.scenario().is_some()
            || context.settings.idempotency_key().is_some()
            || self.copy.is_some()
            || !context.database.node().supports_pipelining()
        {
            return None;
        }

        let bound = current_form(context, &prepared.statement)?.into_owned();
        let allowed = check_writable(context, bound.bound.tag()).is_ok()
            && context.settings.check_scenario_is_chosen().is_ok()
            && context.names.check_statement(&bound.privileges).is_ok();
        (allowed && bound.remarks.is_none() && can_pipeline(&bound)).then_some(bound)
    }

    pub(super) async fn execute_runs(
        &mut self,
        prepared: &Prepared<SessionStatement>,
        runs: &mut VecDeque<Vec<Datum>>,
    ) -> Vec<Result<Execution>> {
        self.context.follow_role();
        let Some(bound) = self.pipelined_form(prepared) else {
            let Some(parameters) = runs.pop_front() else { return Vec::new() };
            let options = ExecuteOptions { row_limit: usize::MAX, ends_transaction: true };
            return vec![self.execute_one(prepared, parameters, options).await];
        };
        let running = self.context.running.begin(None);
        let entry = &self.entry;
        let begin = |now| entry.begin(&prepared.statement.statement, now);
        let mut run = WriteRun::begin(&mut self.context, &running);
        let mut results = Box::pin(run.insert_pipelined(&bound, runs, begin)).await;

        for result in &mut results {
            if let Err(error) = result {
                redact_violation(&self.context.names, error);
                self.context.database.explain_exclusion(error);
                self.context.visibility.note_concurrent_write();
                self.fail_transaction();
            }
            self.entry.end_transaction(result.is_ok());
            self.entry.end(b'I', None, self.context.now());
        }
        results
    }

    pub(super) async fn end_copy(&mut self, options: ExecuteOptions) -> Result<String> {
        let earlier_notices = self.context.notices.count();
        let mut result = self.carry_out_copy().await;
        if idempotency::end_statement(&mut self.context, result.is_ok()) {
            result = Box::pin(self.finish_keyed(result)).await;
        }
        if result.is_ok()
            && let Err(error) = self.end_statement(options).await
        {
            result = Err(error);
        }
        if result.is_ok()
            && let Err(error) = self.after_write().await
        {
            result = Err(error);
        }
        if let Err(error) = &mut result {
            self.context.notices.discard_if_duplicate(earlier_notices, error);
            self.statement_failed(error);
        }
        idempotency::clear_if_spent(&mut self.context);
        self.show_idle();
        result
    }

    async fn carry_out_copy(&mut self) -> Result<String> {
        let none = || error!(PROTOCOL_VIOLATION, "no COPY is in progress");
        let mut copy = self.copy.take().ok_or_else(none)?;

        // The client may have taken any time to send the input.
        self.context.refresh_definitions()?;
        self.context.follow_role();

        if let Some(input) = copy.take_temporary()? {
            let statement = self.context.begin_statement();
            return input.store(&mut self.context, &statement).await;
        }
        self.begin_copy_attempt()?;
        let statement = self.context.begin_statement();
        scope::open_scenario(&mut self.context, true, &statement).await?;
        let copy = complete_copy(&mut self.context, copy, &statement).await?;
        if copy.has_several_parts() && self.context.transaction.open().is_none() {
            drop(statement);
            return Box::pin(self.copy_in_own_transaction(&copy)).await;
        }
        finish_copy(&mut self.context, &copy, &statement).await
    }

    /// Records that a COPY has its whole input and starts to write, as [`Self::join_transaction`] does for other writes.
    fn begin_copy_attempt(&mut self) -> Result<()> {
        self.context.visibility.note_reading_write();
        idempotency::begin_write(&mut self.context)
    }

    /// Stores the sheets of a workbook as one change. It runs again after a conflict, as a COPY of one table does.
    async fn copy_in_own_transaction(&mut self, copy: &CompleteCopy) -> Result<String> {
        let earlier_notices = self.context.notices.count();
        let mut attempts = 1..COPY_ATTEMPTS_MAX;
        loop {
            self.begin_implicit_transaction();
            self.begin_copy_attempt()?;
            let statement = self.context.begin_statement();
            let tag = match finish_copy(&mut self.context, copy, &statement).await {
                Err(error)
                    if error.state == SqlState::DEADLOCK_DETECTED && attempts.next().is_some() =>
                {
                    self.context.transaction.discard();
                    self.context.transaction.unlock_rows();
                    continue;
                }
                stored => stored?,
            };
            drop(statement);

            match self.commit_implicit().await {
                Err(error)
                    if error.state == SqlState::SERIALIZATION_FAILURE
                        && attempts.next().is_some() =>
                {
                    self.context.notices.discard_since(earlier_notices);
                }
                committed => return committed.map(|()| tag),
            }
        }
    }

    /// Closes portals, releases advisory locks and sends notifications after the implicit transaction has ended.
    pub(super) fn after_sync(&mut self, ended: Result<()>) -> Result<()> {
        if self.context.transaction.is_idle() {
            self.portals.end_statement();
        }
        if let Err(mut error) = ended {
            self.statement_failed(&mut error);
            return Err(error);
        }
        if self.context.transaction.open().is_none() && self.context.transaction.is_idle() {
            self.context.transaction.unlock_advisory();
        }
        // A statement may have called `pg_notify` while its rows were being streamed.
        self.notify()
    }
}

/// Returns whether a statement is a query that neither writes nor locks rows.
fn is_plain_query(bound: &BoundStatement) -> bool {
    matches!(bound.bound, Bound::Query(BoundQuery { locks: None, .. }))
        && !bound.has_locking_queries
}

/// Returns whether a statement writes after it has locked rows. It runs in an implicit transaction, which keeps the locks
/// until the writes are stored, and checks that no lock was lost.
fn locks_and_writes(bound: &BoundStatement) -> bool {
    bound.has_locking_queries && bound.bound.writes()
}

/// Returns whether a statement reads the schedule without the read barrier of a write or a locking clause. The log's stream
/// to replicas and backups has barriers of its own.
fn queries_schedule(bound: &BoundStatement) -> bool {
    let streams_log = matches!(&bound.bound, Bound::CopyTo(copy)
        if matches!(&copy.source, CopySource::Subscribe(it) if matches!(it.followed, Followed::Entries)));
    scope::uses_tables(bound)
        && !streams_log
        && accesses_data(&bound.bound)
        && !bound.bound.writes()
        && !matches!(bound.bound, Bound::Query(BoundQuery { locking: Some(_), .. }))
}

/// Returns whether stored rows can make a statement write less. An INSERT of plain values stores all its rows or fails.
fn reads_to_write(bound: &BoundStatement) -> bool {
    let reads = match &bound.bound {
        Bound::Insert(insert) => {
            insert.on_conflict.is_some() || bound.rows().is_ok_and(|it| !it.relations.is_empty())
        }
        Bound::Update(_)
        | Bound::Delete(_)
        | Bound::With(_)
        | Bound::Truncate(_)
        | Bound::Call(_) => true,
        _ => false,
    };
    reads && bound.bound.writes()
}

/// Returns whether a session may run a statement after its role was dropped, in order to leave that role.
fn works_without_role(bound: &Bound) -> bool {
    let Bound::Utility(utility) = bound else { return false };
    match utility {
        Utility::Set(sql::Set { name, .. }) | Utility::Reset(name) => {
            matches!(name.as_str(), "role" | "session_authorization")
        }
        Utility::Begin(..)
        | Utility::Commit { .. }
        | Utility::Rollback { .. }
        | Utility::RollbackTo(_)
        | Utility::Discard(_) => true,
        _ => false,
    }
}

/// Fails with 25006 if the statement writes or locks rows in a read-only transaction, and with 55000 if it writes after
/// a rollback has changed the session's scenario.
fn check_may_write(context: &StatementContext, bound: &Bound) -> Result<()> {
    if bound.writes() {
        check_writable(context, bound.tag())?;
        context.settings.check_scenario_is_chosen()?;
    }
    if let Bound::Query(query) | Bound::DeclareCursor(sql::DeclareCursor { query, .. }) = bound
        && let Some(lock) = query.locks
    {
        check_writable(context, &format!("SELECT {lock}"))?;
    }
    Ok(())
}

/// Returns whether a statement reads or writes data, after which the transaction's modes can no longer change.
pub(super) fn accesses_data(bound: &Bound) -> bool {
    matches!(
        bound,
        Bound::Query(_)
            | Bound::Insert(_)
            | Bound::Update(_)
            | Bound::Delete(_)
            | Bound::With(_)
            | Bound::Temporary(_)
            | Bound::Truncate(_)
            | Bound::Call(_)
            | Bound::CopyFrom(_)
            | Bound::CopyTo(_)
            | Bound::Explain(_)
            | Bound::DeclareCursor(_)
    )
}
