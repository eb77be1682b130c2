//! Implements [`SessionApi`], through which the protocol layer drives a [`Session`].

use std::collections::VecDeque;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use rotabase_queries::catalog::quote;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::Settings;
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::sql;
use rotabase_queries::types::Datum;
use rotabase_queries::types::text::reject_zero_byte;
use rotabase_raft::offload;

use super::client::Session;
use super::dump::show_selected_relations;
use super::prepare::unbound;
use crate::context::api::{
    CancelHandle, ExecuteOptions, Execution, Notice, Prepared, SessionApi, Statements,
};
use crate::context::portals::Portals;
use crate::context::session_statement::SessionStatement;
use crate::node::channels::Notification;
use crate::node::panics::{catch_async_panic, catch_panic};
use crate::node::running::Conversion;
use crate::node::sqlstate::is_used_key;
use crate::node::wakeup::Wakeup;
use crate::statement::bind::templates::parse_query_string;
use crate::transaction::current::Status;

/// The entry points that the protocol layer awaits. Their futures are boxed, because the server crate would otherwise
/// compile the whole session again. Each converts a panic into an error.
impl Session {
    #[inline(never)]
    fn parsing<'s>(&'s mut self, text: &'s str) -> BoxFuture<'s, Result<Vec<SessionStatement>>> {
        Box::pin(async move {
            reject_zero_byte(text)?;
            show_selected_relations(&mut self.context, text);
            catch_async_panic(parse_query_string(&self.context, text)).await?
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
            // A long script or pipeline of quick statements never waits, and would keep its worker.
            tokio::task::coop::consume_budget().await;

            let observation = self.observe(prepared, &parameters);
            let result = guarded(pin!(self.execute_one(prepared, parameters, options))).await;
            let result = result.unwrap_or_else(|error| Err(self.recover_from_panic(error)));
            self.observe_result(observation, prepared, result)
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
            // The log entries of pipelined executions have the parameters of the first.
            let observation = self.observe(prepared, runs.front().map_or_default(Vec::as_slice));
            let results = guarded(pin!(self.execute_runs(prepared, runs))).await;
            let results = results.unwrap_or_else(|error| {
                // Return the error for every parameter set that was taken from `runs`. Take at least one, so that the
                // caller makes progress.
                if runs.len() == waiting {
                    runs.pop_front();
                }
                let error = self.recover_from_panic(error);
                (runs.len()..waiting).map(|_| Err(error.clone())).collect()
            });
            self.observe_results(observation, prepared, &results);
            results
        })
    }

    #[inline(never)]
    fn ending_copy(&mut self, options: ExecuteOptions) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let result = guarded(pin!(self.end_copy(options))).await;
            let result = result.unwrap_or_else(|error| Err(self.recover_from_panic(error)));
            self.observe_copy_end(result.as_deref());
            result
        })
    }

    #[inline(never)]
    fn committing_implicit(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let commit = async {
                if let Err(error) = self.commit_implicit().await {
                    self.after_failure(is_used_key(&error)).await?;
                    return Err(error);
                }
                self.after_write().await
            };
            let result = guarded(pin!(commit)).await;
            result.unwrap_or_else(|error| Err(self.recover_from_panic(error)))
        })
    }
}

/// Lets a statement offload itself, and converts its panic into an error.
fn guarded<F: Future>(statement: Pin<&mut F>) -> impl Future<Output = Result<F::Output>> {
    catch_async_panic(offload::scope(statement))
}

impl SessionApi for Session {
    type Statement = SessionStatement;

    async fn parse(&mut self, text: &str) -> Result<Vec<Arc<Prepared<SessionStatement>>>> {
        self.follow();
        let parsed = self.parsing(text).await.inspect_err(|error| self.log_failure(text, error));
        let statements = parsed.inspect_err(|_| self.fail_transaction())?;
        Ok(statements.into_iter().map(unbound).collect())
    }

    async fn prepare(
        &mut self,
        text: &str,
        parameter_oids: &[u32],
    ) -> Result<Arc<Prepared<SessionStatement>>> {
        self.preparing(text, parameter_oids)
            .await
            .inspect_err(|error| self.log_failure(text, error))
    }

    fn describe_again(
        &self,
        prepared: &Prepared<SessionStatement>,
    ) -> Option<Arc<Prepared<SessionStatement>>> {
        self.with_current_columns(prepared).map(Arc::new)
    }

    fn statements(&mut self) -> &mut Statements<SessionStatement> {
        &mut self.statements
    }

    fn hidden_tables(&mut self) -> Result<Vec<String>> {
        if !self.context.names.has_temporary() {
            return Ok(Vec::new());
        }
        // A streamed query may have changed the search path with `set_config`.
        self.apply_requested()?;
        Ok(self.context.names.hidden_tables(&self.context.settings.shared().search_path))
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

    fn copy_data(&mut self, data: &[u8]) -> Result<()> {
        let Some(copy) = &mut self.copy else { return Ok(()) };
        let result = catch_panic(|| copy.spool(data)).flatten();
        if let Err(error) = &result {
            self.observe_copy_end(Err(error));
            self.fail();
        }
        result
    }

    async fn copy_done(&mut self, options: ExecuteOptions) -> Result<String> {
        self.ending_copy(options).await
    }

    fn copy_abort(&mut self) {
        let aborted = SqlError::new(SqlState::QUERY_CANCELED, "COPY from stdin was aborted");
        self.observe_copy_end(Err(&aborted));
        self.copy = None;
    }

    async fn sync(&mut self) -> Result<()> {
        self.apply_output_failure();

        let mut ended = self.apply_requested();
        if ended.is_ok() && self.context.in_transaction() {
            if self.context.transaction.is_idle() {
                self.entry.resume();
            }
            ended = self.committing_implicit().await;
        }

        let synced = self.after_sync(ended);
        if let Err(error) = &synced {
            self.log_failure(&self.entry.statement(), error);
        }
        if self.entry.is_active() {
            self.show_idle();
        }
        synced
    }

    fn fail(&mut self) {
        self.copy = None;
        self.fail_transaction();
        self.show_idle();
    }

    fn resume_portal(&self, prepared: &Prepared<SessionStatement>) {
        self.entry.begin(&prepared.statement.statement, self.context.now());
        self.log_resumption(prepared);
    }

    fn transaction_status(&self) -> u8 {
        match self.context.transaction.status() {
            Status::Idle => b'I',
            Status::Open => b'T',
            Status::Failed => b'E',
        }
    }

    fn memory_share(&self) -> Option<PoolShare> {
        Some(PoolShare::new(&self.context.resources.memory_pool))
    }

    fn begin_conversion(&self) -> Option<Conversion> {
        let pool = &self.context.resources.memory_pool;
        Some(self.context.running.begin_conversion(self.statement_timeout(), pool))
    }

    fn transaction_time(&self) -> i64 {
        self.context.transaction_time()
    }

    fn settings(&self) -> Arc<Settings> {
        self.context.settings.shared()
    }

    fn take_notices(&mut self) -> Vec<Notice> {
        self.context.notices.take_admitted()
    }

    fn reported_parameters(&self) -> Vec<(String, String)> {
        self.initial_parameters()
    }

    fn take_parameter_changes(&mut self) -> Vec<(String, String)> {
        let changes = self.changed_parameters();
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
            self.context.notices.warn(SqlState::WARNING, &message);
        }
        notifications
    }

    fn wakeup(&self) -> Arc<Wakeup> {
        Arc::clone(&self.wakeup)
    }

    fn cancel_handle(&self) -> CancelHandle {
        let running = Arc::clone(&self.context.running);
        Arc::new(move || running.cancel())
    }

    fn client_waits(&self, waits: bool) {
        self.context.running.client_waits(waits);
    }

    fn statement_timeout(&self) -> Option<Duration> {
        self.context.settings.statement_timeout()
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

    fn log_rejected(&self, prepared: &Prepared<SessionStatement>, error: &SqlError) {
        self.log_failure(prepared.statement.statement.commented_text(), error);
    }

    async fn close(self) {
        self.log_disconnection();
        // An open transaction has stored nothing, so dropping the session rolls it back.
        drop(self);
    }
}
