//! The [`Session`] type, which holds one client's state and dispatches its statements.
//!
//! A statement is parsed and bound to a [`Bound`] once, and then executed by the module for its kind: [`crate::statement::read`]
//! for queries, [`crate::statement::write`] for INSERT, UPDATE and DELETE, [`crate::statement::copy`] for COPY, [`crate::statement::procedures`] for
//! CALL, [`crate::transaction`] for transaction control and [`crate::statement::utility`] for the rest. These modules work on the
//! session's [`Access`]. Protocol messages are handled by the server.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use rotabase_queries::catalog::quote;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{RequestedSetting, Settings};
use rotabase_queries::sql::{self, Bound, BoundQuery, Effect};
use rotabase_queries::types::Datum;

use super::prepare::unbound;
use super::server_defaults::AdoptedDefaults;
use crate::state::node::channels::SessionChannels;
use crate::state::node::session_registry::SessionEntry;
use crate::state::panics::{catch_async_panic, catch_panic};
use crate::state::session::access::Access;
use crate::state::session::api::{
    CancelHandle, ExecuteOptions, Execution, Notice, Notification, Prepared, SessionApi,
    StatementLog, Statements,
};
use crate::state::session::bound::{BoundStatement, SessionStatement};
use crate::state::session::parts::StatementParts;
use crate::state::session::portals::Portals;
use crate::state::session::redaction::redact_violation;
use crate::state::session::running::CancelState;
use crate::state::session::settings::IDEMPOTENCY_KEY;
use crate::state::session::transaction::Status;
use crate::state::session::visibility::reveals_concurrent_write;
use crate::state::session::wakeup::Wakeup;
use crate::state::write_node::{refusal, time_zones};
use crate::statement::bind::templates::{instantiate, parse_query_string};
use crate::statement::bind::{bound_form, current_form};
use crate::statement::copy::{CopyIn, copy_from, copy_to, finish_copy};
use crate::statement::procedures::call;
use crate::statement::read::{declare_cursor, query, query_locking, run_locking_queries};
use crate::statement::utility::create_view;
use crate::statement::write::{
    can_pipeline, in_one_write, insert, insert_pipelined, needs_open_write, recompute_if_stale,
    run_all_parts, truncate, update_or_delete,
};
use crate::transaction::idempotency::statements as idempotency;
use crate::transaction::{check_writable, set_mode};

/// One client's session.
#[derive(Debug)]
pub struct Session {
    /// The state that statements need in order to read and write.
    pub(crate) access: Access,
    pub(crate) statements: Statements<SessionStatement>,
    pub(crate) portals: Portals<SessionStatement>,
    /// The channels that it listens on.
    pub(crate) listening: SessionChannels,
    /// The cancellation state, shared with cancel handles.
    pub(crate) running: Arc<CancelState>,
    /// The session's entry in the node's session registry.
    pub(crate) entry: SessionEntry,
    /// The server settings that the session has adopted.
    pub(crate) followed: AdoptedDefaults,
    /// The COPY FROM STDIN that is receiving input, if any.
    pub(crate) copy: Option<CopyIn>,
    pub(crate) wakeup: Arc<Wakeup>,
}

impl Session {
    /// Executes one statement, applies its `set_config` calls, sends its notifications, and commits if it ends an
    /// implicit transaction.
    async fn execute_one(
        &mut self,
        prepared: &Prepared<SessionStatement>,
        parameters: Vec<Datum>,
        options: ExecuteOptions,
    ) -> Result<Execution> {
        let now = self.access.now();
        let started = self.access.transaction.open().map(|txn| txn.started);
        self.access.settings.begin(started.unwrap_or(now));
        self.entry.begin(&prepared.statement.statement, now);
        let was_open = self.access.in_transaction() || !self.access.transaction.is_idle();
        if !was_open {
            self.access.transaction.unlock_advisory();
        }
        // An earlier statement may have called `set_config` while its rows were being streamed.
        self.apply_requested()?;
        let earlier_notices = self.access.notices.count();
        let mut result = self.run_prepared(prepared, parameters, !options.ends_transaction).await;
        if idempotency::end_statement(&mut self.access, result.is_ok()) {
            result = Box::pin(self.finish_keyed(result)).await;
        }
        // A streamed result can still fail, and with it the whole transaction, so do not commit yet.
        if result.as_ref().is_ok_and(|execution| !execution.is_streamed())
            && let Err(error) = self.end_statement(options).await
        {
            result = Err(error);
        }
        match &mut result {
            Ok(_) => {
                self.notify()?;
                self.after_write().await;
            }
            Err(error) => {
                self.access.notices.discard_if_duplicate(earlier_notices, error);
                self.statement_failed(error);
            }
        }
        idempotency::clear_if_spent(&mut self.access);
        if !self.access.in_transaction() && self.access.transaction.is_idle() && !was_open {
            self.entry.end_transaction(result.is_ok());
        }
        let transaction = self.access.transaction.open().map(|txn| txn.started);
        self.entry.end(self.transaction_status(), transaction, self.access.now());
        result
    }

    /// Records the idempotency key of a write that stored nothing, or reports that it is used.
    async fn finish_keyed<T>(&mut self, result: Result<T>) -> Result<T> {
        let statement = self.running.begin(self.access.settings.statement_timeout());
        idempotency::finish(&mut self.access, result, &statement).await
    }

    pub(crate) async fn run_prepared(
        &mut self,
        prepared: &Prepared<SessionStatement>,
        parameters: Vec<Datum>,
        in_sequence: bool,
    ) -> Result<Execution> {
        self.check_not_failed(&prepared.statement.statement)?;
        let (bound, parameters) = match instantiate(&self.access, &prepared.statement) {
            Some((bound, values)) => (Cow::Owned(bound), values),
            None => {
                (bound_form(&self.access, &self.running, &prepared.statement).await?, parameters)
            }
        };
        self.run(&bound, parameters, in_sequence).await
    }

    /// Dispatches a bound statement. `in_sequence` specifies that more statements follow in the same query string or
    /// pipeline. The futures of uncommon statements are boxed to keep this future small, because it is moved for every
    /// statement.
    #[expect(clippy::too_many_lines, reason = "one short match arm per kind of statement")]
    pub(crate) async fn run(
        &mut self,
        bound: &Arc<BoundStatement>,
        parameters: Vec<Datum>,
        in_sequence: bool,
    ) -> Result<Execution> {
        self.access.database.check_data_directory()?;
        self.access.follow_role();
        check_may_write(&self.access, &bound.bound)?;
        self.access.names.check_statement(&bound.privileges)?;
        refusal::check_statement(&self.access.database, bound)?;
        // A statement that both locks and writes runs in an implicit transaction, which keeps the row locks until the
        // writes are stored and checks that no lock was lost.
        let locks_and_writes = bound.has_locking_queries && bound.bound.writes();
        self.begin_implicit(&bound.bound, in_sequence || locks_and_writes);
        let access = &mut self.access;
        if let Some(txn) = access.transaction.open_mut() {
            txn.queried |= accesses_data(&bound.bound);
        }
        idempotency::begin(access, &bound.bound)?;
        let statement = self.running.begin(access.settings.statement_timeout());
        let resolved;
        let bound = if bound.has_locking_queries {
            resolved =
                Box::pin(run_locking_queries(access, bound, &statement, &parameters)).await?;
            &resolved
        } else {
            bound
        };
        if needs_open_write(&bound.bound) && access.transaction.open().is_none() {
            return Box::pin(in_one_write(access, bound, parameters, &statement)).await;
        }
        match &bound.bound {
            Bound::Empty => Ok(Execution::Empty),
            Bound::Query(BoundQuery { locking: Some(locking), .. }) => {
                Box::pin(query_locking(access, locking, bound, &statement, &parameters)).await
            }
            Bound::Query(_) => {
                self.list_open(bound);
                query(&mut self.access, bound, statement, parameters).await
            }
            Bound::Insert(rows) => {
                let written = insert(access, rows, bound, &statement, parameters).await;
                recompute_if_stale(access, bound, &statement, written).await
            }
            Bound::Update(_) | Bound::Delete(_) => {
                let written = update_or_delete(access, bound, &statement, parameters).await;
                recompute_if_stale(access, bound, &statement, written).await
            }
            Bound::With(_) => Box::pin(run_all_parts(access, bound, &parameters, &statement)).await,
            Bound::CopyFrom(copy) => {
                let (input, format) = copy_from(access, copy)?;
                self.copy = Some(input);
                Ok(Execution::CopyIn(format))
            }
            Bound::CopyTo(copy) => Box::pin(copy_to(access, copy, bound, statement)).await,
            Bound::Subscribe(_) => Err(SqlError::unsupported("SUBSCRIBE can only be used in COPY")
                .with_hint("Use COPY (SUBSCRIBE TO leg_changes) TO STDOUT to follow legs, or subscribe to events.")),
            Bound::Explain(asked) => {
                drop(statement);
                Box::pin(self.explain(asked, bound, parameters, in_sequence)).await
            }
            Bound::DeclareCursor(declare) => {
                let portals = &mut self.portals;
                let declared =
                    declare_cursor(access, portals, declare, bound, statement, parameters);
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
            Bound::CreateView(create) => create_view(access, create),
            Bound::Truncate(tables) => Box::pin(truncate(access, tables, bound, &statement)).await,
            Bound::Call(called) => Box::pin(call(access, called, &statement, parameters)).await,
            Bound::Skipped(skipped) => {
                access.notices.add_all(&skipped.notices);
                match &skipped.rest {
                    Some(rest) => Box::pin(self.utility(rest, &statement)).await,
                    None => Ok(Execution::Done(skipped.tag.to_owned())),
                }
            }
            Bound::Utility(utility) => Box::pin(self.utility(utility, &statement)).await,
        }
    }

    /// Applies pending `set_config` calls. A local setting is ignored outside a transaction, because it would end with
    /// its statement.
    fn apply_requested(&mut self) -> Result<()> {
        let access = &mut self.access;
        for RequestedSetting { name, value, local } in access.settings.shared().requested.take() {
            if local && !access.settings.in_transaction() {
                if name == IDEMPOTENCY_KEY && value.is_some_and(|key| !key.is_empty()) {
                    idempotency::warn_if_unused(access);
                }
                continue;
            }
            access.names.check_may_set(&name)?;
            if let Some(value) = &value {
                access.names.check_identity(&name, value)?;
            }
            if let Some(done) = value.as_deref().and_then(|value| set_mode(access, &name, value)) {
                done?;
                continue;
            }
            match (&value, local) {
                (Some(value), true) => access.settings.set_local(&name, value)?,
                (Some(value), false) => access.settings.set_for_session(&name, value)?,
                (None, true) => access.settings.reset_local(&name)?,
                (None, false) => access.settings.reset(&name)?,
            }
        }
        Ok(())
    }

    /// Sends the statement's notifications, or queues them until the open transaction commits.
    fn notify(&mut self) -> Result<()> {
        self.listening.take_requested()?;
        if self.access.transaction.open().is_none() {
            self.listening.commit();
        }
        Ok(())
    }

    /// Applies a finished statement's `set_config` calls, and commits the implicit transaction after its last
    /// statement.
    async fn end_statement(&mut self, options: ExecuteOptions) -> Result<()> {
        self.apply_requested()?;
        if options.ends_transaction && self.copy.is_none() && self.access.in_transaction() {
            return self.commit_implicit().await;
        }
        Ok(())
    }

    /// Completes a write that the statement has stored, if any, before it is acknowledged.
    async fn after_write(&mut self) {
        if self.access.visibility.take_stored_time_zones() {
            let statement = self.running.begin(self.access.settings.statement_timeout());
            Box::pin(time_zones::send_change(&self.access, &statement)).await;
        }
        self.report_verdict().await;
    }

    fn statement_failed(&mut self, error: &mut SqlError) {
        redact_violation(&self.access.names, error);
        refusal::add_hint(&self.access.database, error);
        if reveals_concurrent_write(error) {
            self.access.visibility.note_concurrent_write();
        }
        self.fail_transaction();
        self.listening.discard_requested();
    }

    /// Discards the state that a statement left behind when it panicked, and fails its transaction.
    #[cold]
    fn recover_from_panic(&mut self, mut error: SqlError) -> SqlError {
        self.access.parts = StatementParts::default();
        self.access.measuring = None;
        self.access.key.running = None;
        self.copy = None;
        self.statement_failed(&mut error);
        if self.access.transaction.open().is_none() {
            self.access.transaction.unlock_rows();
        }
        let transaction = self.access.transaction.open().map(|txn| txn.started);
        self.entry.end(self.transaction_status(), transaction, self.access.now());
        error
    }

    fn fail_transaction(&mut self) {
        // Discard the `set_config` calls of the failed statement.
        self.access.settings.shared().requested.take();
        if self.access.transaction.is_idle() {
            self.drop_implicit();
        } else {
            self.access.transaction.fail();
        }
    }

    /// Returns the bound statement if its pipelined executions, each in its own transaction, may be in flight together.
    fn pipelined_form(&self, prepared: &Prepared<SessionStatement>) -> Option<Arc<BoundStatement>> {
        let access = &self.access;
        let is_autocommit = access.transaction.is_idle() && access.transaction.open().is_none();
        let has_timeout = access.settings.statement_timeout().is_some();
        if !is_autocommit
            || has_timeout
            || access.settings.wants_verdict()
            || access.settings.idempotency_key().is_some()
            || self.copy.is_some()
            || !access.database.node().supports_pipelining()
        {
            return None;
        }
        let bound = current_form(access, &prepared.statement)?.into_owned();
        let allowed = check_writable(access, bound.bound.tag()).is_ok()
            && access.names.check_statement(&bound.privileges).is_ok();
        (allowed && can_pipeline(&bound)).then_some(bound)
    }

    async fn execute_runs(
        &mut self,
        prepared: &Prepared<SessionStatement>,
        runs: &mut VecDeque<Vec<Datum>>,
    ) -> Vec<Result<Execution>> {
        self.access.follow_role();
        let Some(bound) = self.pipelined_form(prepared) else {
            let Some(parameters) = runs.pop_front() else { return Vec::new() };
            let options = ExecuteOptions { row_limit: usize::MAX, ends_transaction: true };
            return vec![self.execute_one(prepared, parameters, options).await];
        };
        let (running, entry) = (self.running.begin(None), &self.entry);
        let begin = |now| entry.begin(&prepared.statement.statement, now);
        let inserting = insert_pipelined(&mut self.access, &bound, runs, &running, begin);
        let mut results = Box::pin(inserting).await;
        for result in &mut results {
            if let Err(error) = result {
                redact_violation(&self.access.names, error);
                self.access.visibility.note_concurrent_write();
                self.fail_transaction();
                self.listening.discard_requested();
            }
            self.entry.end_transaction(result.is_ok());
            self.entry.end(b'I', None, self.access.now());
        }
        results
    }

    async fn end_copy(&mut self, options: ExecuteOptions) -> Result<String> {
        let earlier_notices = self.access.notices.count();
        let mut result = self.carry_out_copy().await;
        if idempotency::end_statement(&mut self.access, result.is_ok()) {
            result = Box::pin(self.finish_keyed(result)).await;
        }
        if result.is_ok()
            && let Err(error) = self.end_statement(options).await
        {
            result = Err(error);
        }
        match &mut result {
            Ok(_) => self.after_write().await,
            Err(error) => {
                self.access.notices.discard_if_duplicate(earlier_notices, error);
                self.statement_failed(error);
            }
        }
        idempotency::clear_if_spent(&mut self.access);
        result
    }

    async fn carry_out_copy(&mut self) -> Result<String> {
        let none = || SqlError::new(SqlState::PROTOCOL_VIOLATION, "no COPY is in progress");
        let copy = self.copy.take().ok_or_else(none)?;
        idempotency::begin_write(&mut self.access)?;
        let statement = self.running.begin(self.access.settings.statement_timeout());
        finish_copy(&mut self.access, copy, &statement).await
    }

    /// Closes portals, releases advisory locks and sends notifications after the implicit transaction has ended.
    fn after_sync(&mut self, ended: Result<()>) -> Result<()> {
        if self.access.transaction.is_idle() {
            self.portals.end_statement();
        }
        if let Err(mut error) = ended {
            self.statement_failed(&mut error);
            return Err(error);
        }
        if self.access.transaction.open().is_none() && self.access.transaction.is_idle() {
            self.access.transaction.unlock_advisory();
        }
        // A statement may have called `pg_notify` while its rows were being streamed.
        self.notify()
    }
}

/// The entry points that the protocol layer awaits. Their futures are boxed, because the server crate would otherwise
/// compile the whole session again. Each converts a panic into an error.
impl Session {
    #[inline(never)]
    fn parsing<'s>(&'s mut self, text: &'s str) -> BoxFuture<'s, Result<Vec<SessionStatement>>> {
        Box::pin(async move {
            catch_async_panic(parse_query_string(&self.access, &self.running, text)).await?
        })
    }

    #[inline(never)]
    fn preparing<'s>(
        &'s mut self,
        text: &'s str,
        parameter_oids: &'s [u32],
    ) -> BoxFuture<'s, Result<Arc<Prepared<SessionStatement>>>> {
        Box::pin(async move { catch_async_panic(self.prepare_text(text, parameter_oids)).await? })
    }

    #[inline(never)]
    fn executing<'s>(
        &'s mut self,
        prepared: &'s Prepared<SessionStatement>,
        parameters: Vec<Datum>,
        options: ExecuteOptions,
    ) -> BoxFuture<'s, Result<Execution>> {
        Box::pin(async move {
            let result =
                catch_async_panic(pin!(self.execute_one(prepared, parameters, options))).await;
            result.unwrap_or_else(|error| Err(self.recover_from_panic(error)))
        })
    }

    #[inline(never)]
    fn executing_pipelined<'s>(
        &'s mut self,
        prepared: &'s Prepared<SessionStatement>,
        runs: &'s mut VecDeque<Vec<Datum>>,
    ) -> BoxFuture<'s, Vec<Result<Execution>>> {
        Box::pin(async move {
            let waiting = runs.len();
            let results = catch_async_panic(self.execute_runs(prepared, runs)).await;
            results.unwrap_or_else(|error| {
                // Return the error for every parameter set that was taken from `runs`. Take at least one, so that the
                // caller makes progress.
                if runs.len() == waiting {
                    runs.pop_front();
                }
                let error = self.recover_from_panic(error);
                (runs.len()..waiting).map(|_| Err(error.clone())).collect()
            })
        })
    }

    #[inline(never)]
    fn ending_copy(&mut self, options: ExecuteOptions) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let result = catch_async_panic(self.end_copy(options)).await;
            result.unwrap_or_else(|error| Err(self.recover_from_panic(error)))
        })
    }

    #[inline(never)]
    fn committing_implicit(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let commit = async {
                self.commit_implicit().await?;
                self.after_write().await;
                Ok(())
            };
            let result = catch_async_panic(commit).await;
            result.unwrap_or_else(|error| Err(self.recover_from_panic(error)))
        })
    }
}

/// Fails with 25006 if the statement writes or locks rows in a read-only transaction.
fn check_may_write(access: &Access, bound: &Bound) -> Result<()> {
    if bound.writes() {
        check_writable(access, bound.tag())?;
    }
    if let Bound::Query(query) | Bound::DeclareCursor(sql::DeclareCursor { query, .. }) = bound
        && let Some(lock) = query.locks
    {
        check_writable(access, &format!("SELECT {lock}"))?;
    }
    Ok(())
}

/// Returns whether a statement reads or writes data, after which the transaction's modes can no longer change.
fn accesses_data(bound: &Bound) -> bool {
    matches!(
        bound,
        Bound::Query(_)
            | Bound::Insert(_)
            | Bound::Update(_)
            | Bound::Delete(_)
            | Bound::With(_)
            | Bound::Truncate(_)
            | Bound::Call(_)
            | Bound::CopyFrom(_)
            | Bound::CopyTo(_)
            | Bound::Explain(_)
            | Bound::DeclareCursor(_)
    )
}

impl SessionApi for Session {
    type Statement = SessionStatement;

    fn parse(&mut self, text: &str) -> Result<Vec<Arc<Prepared<SessionStatement>>>> {
        let parsed = catch_panic(|| sql::parse(text)).flatten();
        let statements = parsed.inspect_err(|_| self.fail_transaction())?;
        let statements = statements.into_iter().filter(|statement| !statement.is_empty());
        Ok(statements.map(SessionStatement::unbound).map(unbound).collect())
    }

    async fn parse_cancellable(
        &mut self,
        text: &str,
    ) -> Result<Vec<Arc<Prepared<SessionStatement>>>> {
        let statements = self.parsing(text).await.inspect_err(|_| self.fail_transaction())?;
        Ok(statements.into_iter().map(unbound).collect())
    }

    async fn prepare(
        &mut self,
        text: &str,
        parameter_oids: &[u32],
    ) -> Result<Arc<Prepared<SessionStatement>>> {
        self.preparing(text, parameter_oids).await
    }

    fn statements(&mut self) -> &mut Statements<SessionStatement> {
        &mut self.statements
    }

    async fn execute(
        &mut self,
        prepared: &Arc<Prepared<SessionStatement>>,
        parameters: Vec<Datum>,
        options: ExecuteOptions,
    ) -> Result<Execution> {
        self.executing(prepared, parameters, options).await
    }

    fn can_pipeline(&self, prepared: &Arc<Prepared<SessionStatement>>) -> bool {
        self.pipelined_form(prepared).is_some()
    }

    async fn execute_pipelined(
        &mut self,
        prepared: &Arc<Prepared<SessionStatement>>,
        runs: &mut VecDeque<Vec<Datum>>,
    ) -> Vec<Result<Execution>> {
        self.executing_pipelined(prepared, runs).await
    }

    fn copy_data(&mut self, data: &[u8]) -> Result<bool> {
        let Some(copy) = &mut self.copy else { return Ok(false) };
        let result = catch_panic(|| copy.spool(data)).flatten();
        if result.is_err() {
            self.fail();
        }
        result.map(|()| false)
    }

    async fn copy_drain(&mut self) -> Result<()> {
        Ok(())
    }

    async fn copy_done(&mut self, options: ExecuteOptions) -> Result<String> {
        self.ending_copy(options).await
    }

    fn copy_abort(&mut self) {
        self.copy = None;
    }

    async fn sync(&mut self) -> Result<()> {
        let mut ended = self.apply_requested();
        if ended.is_ok() && self.access.in_transaction() {
            ended = self.committing_implicit().await;
        }
        self.after_sync(ended)
    }

    fn fail(&mut self) {
        self.copy = None;
        self.fail_transaction();
    }

    fn transaction_status(&self) -> u8 {
        match self.access.transaction.status() {
            Status::Idle => b'I',
            Status::Open => b'T',
            Status::Failed => b'E',
        }
    }

    fn transaction_time(&self) -> i64 {
        self.access.transaction_time()
    }

    fn settings(&self) -> Arc<Settings> {
        self.access.settings.shared()
    }

    fn take_notices(&mut self) -> Vec<Notice> {
        self.access.notices.take()
    }

    fn reported_parameters(&self) -> Vec<(String, String)> {
        self.access.settings.reportable()
    }

    fn take_parameter_changes(&mut self) -> Vec<(String, String)> {
        let changes = self.access.settings.take_changes();
        if let Some((_, name)) = changes.iter().find(|(setting, _)| setting == "application_name") {
            self.entry.rename(name);
        }
        changes
    }

    fn take_notifications(&mut self) -> Vec<Notification> {
        let (notifications, lost) = self.listening.take();
        if lost > 0 {
            let message =
                format!("{lost} notifications were dropped because this session's queue was full");
            self.access.notices.warn(SqlState::WARNING, &message);
        }
        notifications
    }

    fn wakeup(&self) -> Arc<Wakeup> {
        Arc::clone(&self.wakeup)
    }

    fn cancel_handle(&self) -> CancelHandle {
        let running = Arc::clone(&self.running);
        Arc::new(move || running.cancel())
    }

    fn client_waits(&self, waits: bool) {
        self.running.client_waits(waits);
    }

    fn statement_timeout(&self) -> Option<Duration> {
        self.access.settings.statement_timeout()
    }

    fn portals(&mut self) -> &mut Portals<SessionStatement> {
        &mut self.portals
    }

    async fn fetch(&mut self, cursor: &str, options: ExecuteOptions) -> Result<Execution> {
        let rows = match options.row_limit {
            0 => "ALL".to_owned(),
            limit => limit.to_string(),
        };
        let fetch = sql::parse(&format!("FETCH {rows} FROM {}", quote(cursor)))?.pop();
        let fetch = fetch.ok_or_else(|| SqlError::internal("query text contains no statement"))?;
        self.executing(&unbound(SessionStatement::unbound(fetch)), Vec::new(), options).await
    }

    fn follow_server(&mut self) {
        self.follow();
    }

    fn statement_log(&self) -> StatementLog {
        self.access.settings.statement_log()
    }

    fn logged_form(&self, prepared: &Prepared<SessionStatement>) -> (Effect, String) {
        self.logged(&prepared.statement)
    }

    fn log(&self, message: &str, detail: Option<&str>) {
        self.write_log(message, detail);
    }

    async fn close(self) {
        self.log_disconnection();
        // An open transaction has stored nothing, so dropping the session rolls it back.
        drop(self);
    }
}
