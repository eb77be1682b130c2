//! The task that owns the session of one connection and serves its requests in order.

use std::pin::pin;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::sql::CopyDirection;
use rotabase_queries::types::text::ReadContext;
use rotabase_queries::types::{Datum, binary, text};
use rotabase_raft::offload;
use tokio::sync::{mpsc, watch};

use super::idle::idle_timeout;
use super::messages::{
    Action, GuardFlag, Mailbox, Mode, NOTICES_MAX, Outcome, Request, Response, Source, closed,
};
use super::row::{Column, Row, client_type};
use super::statement::{Description, Parameter, Statement};
use crate::context::api::{
    CopyOut, CopyStep, ExecuteOptions, Execution, Prepared, ResultRows, RowsTag, STATEMENTS_MAX,
    SessionApi, Severity, tagged_rows,
};
use crate::node::FailurePolicy;
use crate::node::panics::catch_async_panic;
use crate::session::client::Session;

type Plan = Arc<Prepared<<Session as SessionApi>::Statement>>;

const LAST_STATEMENT: ExecuteOptions = ExecuteOptions { row_limit: 0, ends_transaction: true };

pub(super) struct Worker {
    session: Session,
    mailbox: Arc<Mailbox>,
    /// The prepared statements. Those that the caller has dropped are removed when another one is prepared.
    plans: Vec<(Weak<Description>, Plan)>,
    /// The open transaction and its savepoints, outermost first.
    levels: Vec<Level>,
    /// Whether the current request is a stream that has ended or was dropped, and still has to commit.
    has_stream_ended: bool,
}

/// A transaction or savepoint that has a guard.
struct Level {
    guard: GuardFlag,
    is_savepoint: bool,
}

/// The worker's end of a request.
struct Caller {
    responses: mpsc::Sender<Result<Response>>,
    stop: watch::Receiver<bool>,
    failures: FailurePolicy,
}

impl Caller {
    /// Waits until the request is abandoned or the database is poisoned.
    async fn interrupted(&self) {
        tokio::select! {
            () = self.abandoned() => {}
            () = self.failures.poisoned() => {}
        }
    }

    /// Waits until the caller drops the request or the database closes.
    async fn abandoned(&self) {
        let mut stop = self.stop.clone();
        tokio::select! {
            () = self.responses.closed() => {}
            _ = stop.wait_for(|stop| *stop) => {}
        }
    }

    fn check(&self) -> Result<()> {
        if self.responses.is_closed() || *self.stop.borrow() { Err(cancelled()) } else { Ok(()) }
    }

    /// Awaits a future that is safe to drop, unless the request is interrupted.
    async fn wait<T>(&self, future: impl Future<Output = T>) -> Result<T> {
        tokio::select! {
            biased;
            value = future => Ok(value),
            () = self.interrupted() => Err(cancelled()),
        }
    }

    async fn send(&self, response: Response) -> Result<()> {
        self.wait(self.responses.send(Ok(response))).await?.map_err(|_| cancelled())
    }

    /// Sends the last response. The error of an interrupted statement is replaced by the cause of the interruption.
    async fn respond(&self, result: Result<Response>) {
        let result = result.map_err(|error| match error.state {
            SqlState::QUERY_CANCELED | SqlState::ADMIN_SHUTDOWN if *self.stop.borrow() => closed(),
            SqlState::QUERY_CANCELED | SqlState::ADMIN_SHUTDOWN | SqlState::IO_ERROR => {
                self.failures.check().err().unwrap_or(error)
            }
            _ => error,
        });
        tokio::select! {
            biased;
            _ = self.responses.send(result) => {}
            () = self.abandoned() => {}
        }
    }
}

impl Worker {
    pub(super) fn new(session: Session, mailbox: Arc<Mailbox>) -> Self {
        Self { session, mailbox, plans: Vec::new(), levels: Vec::new(), has_stream_ended: false }
    }

    /// Serves requests until the connection is dropped or the database closes. After an idle timeout, it ends the
    /// session and rejects them.
    pub(super) async fn run(
        mut self,
        mut requests: mpsc::Receiver<Request>,
        mut stop: watch::Receiver<bool>,
    ) {
        let served = self.serve_all(&mut requests, &mut stop).await;
        self.session.close().await;

        let Err(timeout) = served else { return };
        while let Some(request) = next_request(&mut requests, &mut stop).await {
            let _ = request.responses.try_send(Err(timeout.clone()));
        }
    }

    async fn serve_all(
        &mut self,
        requests: &mut mpsc::Receiver<Request>,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<()> {
        loop {
            let timeout = idle_timeout(&self.session);
            let request = tokio::select! {
                biased;
                request = next_request(requests, stop) => match request {
                    Some(request) => Some(request),
                    None => return Ok(()),
                },
                () = self.mailbox.dropped.notified() => None,
                error = timeout => return Err(error),
            };
            self.apply_drops().await;

            // Test this after the rollback. A request of a dropped transaction was dropped before its guard, and must
            // not run outside the transaction.
            if let Some(request) = request.filter(|request| !request.responses.is_closed()) {
                let failures = self.session.context.database.shared().failures.clone();
                let caller = Caller { responses: request.responses, stop: stop.clone(), failures };
                let mut result = self.serve(request.action, &caller).await;
                if std::mem::take(&mut self.has_stream_ended) {
                    result = self.end_stream(&caller).await;
                }
                caller.respond(result).await;
            }
        }
    }

    /// Commits the statements of a stream. This is a separate action, because dropping the stream cancels only its query.
    async fn end_stream(&mut self, caller: &Caller) -> Result<Response> {
        let result = self.serve(Action::EndStream, caller).await;

        // The caller may drop the stream before it reads the error.
        if let Err(error) = &result {
            let context = Some("committing the statements of a stream".to_owned());
            let warning = SqlError { context, ..error.clone() };
            self.session.context.notices.add(Severity::Warning, warning);
            self.forward_notices();
        }
        result
    }

    /// Performs an action to its end, and cancels its statement if the request is interrupted. After a panic in
    /// background work the action is dropped, because it may wait for that work.
    async fn serve(&mut self, action: Action, caller: &Caller) -> Result<Response> {
        let is_cancellable = match action {
            Action::Prepare(_) | Action::Run(..) => true,
            // The commit of a failed transaction is a rollback.
            Action::Commit(_) => self.session.transaction_status() == b'T',
            _ => false,
        };
        let cancel = self.session.cancel_handle();
        self.session.client_waits(true);
        let result = {
            let performing = pin!(self.perform(action, caller));
            let mut performing = pin!(catch_async_panic(offload::scope(performing)));
            tokio::select! {
                biased;
                result = &mut performing => result,
                () = caller.interrupted(), if is_cancellable => {
                    cancel();
                    tokio::select! {
                        biased;
                        result = performing => result,
                        error = caller.failures.panicked() => Err(error),
                    }
                }
                error = caller.failures.panicked(), if !is_cancellable => Err(error),
            }
        };
        self.session.client_waits(false);
        let result = result.inspect_err(|_| self.session.fail()).flatten();
        // This publishes a changed `application_name` in `pg_stat_activity`.
        self.session.take_parameter_changes();
        self.forward_notices();
        result
    }

    async fn perform(&mut self, action: Action, caller: &Caller) -> Result<Response> {
        self.session.follow();
        let done = |()| Response::Done(Outcome::default());
        match action {
            Action::Prepare(sql) => {
                let prepared = self.prepare(&sql).await;
                self.session.end_request(prepared).await.map(Response::Prepared)
            }
            Action::Run(source, mode) => {
                let outcome = self.run_source(source, mode, caller).await;
                if self.has_stream_ended {
                    return Ok(done(()));
                }
                self.session.end_request(outcome).await.map(Response::Done)
            }
            Action::Begin(guard) => self.begin(guard).await.map(done),
            Action::Commit(guard) => self.commit(&guard).await.map(done),
            Action::Rollback(guard) => self.roll_back_level(self.depth_of(&guard)?).await.map(done),
            Action::EndStream => self.session.sync().await.map(done),
            Action::AwaitNotification => self.await_notification(caller).await.map(done),
        }
    }

    fn forward_notices(&mut self) {
        let mut notices = self.mailbox.notices.lock();
        notices.extend(self.session.take_notices());
        let excess = notices.len().saturating_sub(NOTICES_MAX);
        notices.drain(..excess);
    }

    async fn await_notification(&mut self, caller: &Caller) -> Result<()> {
        if self.session.transaction_status() != b'I' {
            let message = "cannot wait for notifications inside a transaction";
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, message)
                .with_hint("Commit or roll back the transaction first."));
        }
        let wakeup = self.session.wakeup();
        while self.mailbox.notifications.lock().is_empty() {
            let received = self.session.take_notifications();
            if received.is_empty() {
                caller.wait(wakeup.notified()).await?;
            }
            self.mailbox.notifications.lock().extend(received);
        }
        Ok(())
    }
}

/// Statements.
impl Worker {
    async fn prepare(&mut self, sql: &str) -> Result<Statement> {
        self.plans.retain(|(description, _)| description.strong_count() > 0);
        if self.plans.len() >= STATEMENTS_MAX {
            let message = format!("connection already has {STATEMENTS_MAX} prepared statements");
            return Err(SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, message)
                .with_hint("Drop the statements that are no longer needed."));
        }
        let plan = self.session.prepare(sql, &[]).await?;
        let description = Arc::new(Description {
            parameters: plan.parameters.iter().copied().map(client_type).collect(),
            columns: Column::describe(plan.columns.as_deref().unwrap_or_default()),
        });
        self.plans.push((Arc::downgrade(&description), plan));
        Ok(Statement(description))
    }

    fn plan_of(&self, statement: &Statement) -> Result<Plan> {
        let address = Arc::as_ptr(&statement.0);
        let found = self.plans.iter().rev().find(|(it, _)| std::ptr::eq(it.as_ptr(), address));
        found.map(|(_, plan)| Arc::clone(plan)).ok_or_else(|| {
            error!(INVALID_SQL_STATEMENT_NAME, "statement was prepared on another connection")
                .with_hint("Prepare it on this connection.")
        })
    }

    fn decode(&self, plan: &Plan, parameters: &[Parameter]) -> Result<Vec<Datum>> {
        let settings = self.session.settings();
        let context = ReadContext { settings: &settings, now: self.session.transaction_time() };
        let mut values = Vec::with_capacity(parameters.len());
        for (index, (parameter, ty)) in parameters.iter().zip(&plan.parameters).enumerate() {
            let value = match parameter {
                Parameter::Null => Ok(Datum::Null),
                Parameter::Binary(bytes) => binary::read(*ty, bytes),
                Parameter::Text(bytes) => (plan.check_text_parameter(*ty, bytes))
                    .and_then(|()| settings.encoding.decode(bytes))
                    .and_then(|value| text::read(*ty, &value, &context)),
            };
            values.push(value.map_err(|mut error| {
                error.context.get_or_insert_with(|| format!("parameter ${}", index + 1));
                error
            })?);
        }
        Ok(values)
    }

    /// Runs the statements of `source` in one transaction, and returns the outcome of the last one.
    async fn run_source(&mut self, source: Source, mode: Mode, caller: &Caller) -> Result<Outcome> {
        let (mut plans, values) = match source {
            Source::Text(sql) => (self.session.parse(&sql).await?, Vec::new()),
            Source::Prepared(statement, parameters) => {
                let plan = self.plan_of(&statement)?;
                let values = self.decode(&plan, &parameters);
                let values = values.inspect_err(|error| self.session.log_rejected(&plan, error))?;
                (vec![plan], values)
            }
        };
        let last = plans.pop();
        check_method(&plans, last.as_ref(), &mode)?;

        for plan in plans {
            caller.check()?;
            let execution = self.session.execute(&plan, Vec::new(), ExecuteOptions::default());
            let execution = execution.await?;
            self.complete(execution, Mode::Count, caller).await?;
            self.forward_notices();
        }
        caller.check()?;
        let execution = match last {
            Some(plan) => self.session.execute(&plan, values, LAST_STATEMENT).await?,
            None => Execution::Empty,
        };
        self.complete(execution, mode, caller).await
    }

    /// Exchanges the data of a statement that has started.
    async fn complete(
        &mut self,
        execution: Execution,
        mode: Mode,
        caller: &Caller,
    ) -> Result<Outcome> {
        let streamed = match (execution, mode) {
            (Execution::CopyIn(_), Mode::CopyIn(input)) => {
                return self.copy_in(input, caller).await;
            }
            (Execution::CopyOut(copy), Mode::CopyOut) => {
                caller.send(Response::Started(Arc::default())).await?;
                self.copy_out(copy, caller).await
            }
            (Execution::CopyIn(_) | Execution::CopyOut(_), _)
            | (_, Mode::CopyIn(_) | Mode::CopyOut) => return Err(wrong_method()),
            (Execution::Rows(rows), Mode::Stream) => {
                caller.send(Response::Started(Column::describe(&rows.columns))).await?;
                read_rows(rows, &Mode::Stream, caller).await
            }
            (Execution::Rows(rows), mode) => return read_rows(rows, &mode, caller).await,
            (execution, mode) => {
                if matches!(mode, Mode::Stream) {
                    caller.send(Response::Started(Arc::default())).await?;
                }
                let Execution::Done(tag) = execution else { return Ok(Outcome::default()) };
                return Ok(outcome_of(&tag));
            }
        };
        // A caller may stop reading a stream early, which must not fail its transaction.
        self.has_stream_ended = streamed.is_ok() || caller.responses.is_closed();
        streamed
    }

    async fn copy_in(
        &mut self,
        mut input: mpsc::Receiver<Vec<u8>>,
        caller: &Caller,
    ) -> Result<Outcome> {
        caller.send(Response::Started(Arc::default())).await?;

        let statement = self.session.context.begin_statement();
        loop {
            let chunk = statement.wait(caller.wait(input.recv())).await??.ok_or_else(cancelled)?;
            if chunk.is_empty() {
                break;
            }
            self.session.copy_data(&chunk)?;
        }
        statement.carry_time_over();

        Ok(outcome_of(&self.session.copy_done(LAST_STATEMENT).await?))
    }

    async fn copy_out(&mut self, mut copy: CopyOut, caller: &Caller) -> Result<Outcome> {
        loop {
            match copy.source.next().await? {
                CopyStep::Rows(rows) => caller.send(Response::CopyData(rows)).await?,
                CopyStep::Done(tag) => {
                    self.mailbox
                        .notices
                        .lock()
                        .extend(copy.notices.into_iter().map(|it| it.notice));
                    return Ok(outcome_of(&tag));
                }
            }
        }
    }
}

/// Transactions and savepoints that have a guard.
impl Worker {
    /// Runs transaction control statements.
    async fn control(&mut self, statements: &[&str]) -> Result<()> {
        for sql in statements {
            for plan in self.session.parse(sql).await? {
                let executed = self.session.execute(&plan, Vec::new(), LAST_STATEMENT).await;
                self.session.end_request(executed.map(drop)).await?;
            }
        }
        Ok(())
    }

    async fn begin(&mut self, guard: GuardFlag) -> Result<()> {
        let is_savepoint = self.session.transaction_status() != b'I';
        let savepoint = format!("SAVEPOINT {}", savepoint_name(self.levels.len()));
        self.control(&[if is_savepoint { &savepoint } else { "BEGIN" }]).await?;
        self.levels.push(Level { guard, is_savepoint });
        Ok(())
    }

    fn depth_of(&self, guard: &GuardFlag) -> Result<usize> {
        let depth = self.levels.iter().position(|level| Arc::ptr_eq(&level.guard, guard));
        depth.ok_or_else(|| SqlError::internal("transaction guard has no open transaction"))
    }

    async fn commit(&mut self, guard: &GuardFlag) -> Result<()> {
        let depth = self.depth_of(guard)?;
        if self.session.transaction_status() == b'E' {
            self.roll_back_level(depth).await?;
            let message =
                "transaction was rolled back, because one of its statements failed or was dropped";
            return Err(SqlError::new(SqlState::IN_FAILED_SQL_TRANSACTION, message).with_hint(
                "To continue after an error, run the statement in a nested transaction.",
            ));
        }
        let release = format!("RELEASE SAVEPOINT {}", savepoint_name(depth));
        let sql = if self.levels[depth].is_savepoint { &release } else { "COMMIT" };
        // After an error the level stays, so that dropping its guard rolls back a transaction that is still open.
        self.control(&[sql]).await?;
        self.levels.truncate(depth);
        Ok(())
    }

    /// Rolls back the level at `depth`, with the levels inside it.
    async fn roll_back_level(&mut self, depth: usize) -> Result<()> {
        let is_savepoint = self.levels[depth].is_savepoint;
        self.levels.truncate(depth);
        if self.session.transaction_status() == b'I' {
            return Ok(());
        }
        if !is_savepoint {
            return self.control(&["ROLLBACK"]).await;
        }
        let name = savepoint_name(depth);
        let (undo, release) =
            (format!("ROLLBACK TO SAVEPOINT {name}"), format!("RELEASE SAVEPOINT {name}"));
        self.control(&[&undo, &release]).await
    }

    /// Rolls back the levels whose guards were dropped, and fails a remaining level in which a statement was dropped.
    async fn apply_drops(&mut self) {
        // Take this first. The rollback then covers all earlier guards, and no later rollback can clear the failure.
        let statement_depth = self.mailbox.dropped_statement.lock().take();
        let dropped = self.levels.iter().position(|level| level.guard.load(Ordering::Acquire));
        // An error leaves the transaction failed, so its changes cannot be committed.
        if let Some(depth) = dropped
            && let Err(error) = self.roll_back_level(depth).await
        {
            tracing::debug!(%error, "could not roll back a dropped transaction");
        }

        if statement_depth.is_some_and(|depth| depth <= self.levels.len()) {
            self.session.fail();
        }
    }
}

/// Returns the next request, or `None` after the connection was dropped or the database has closed.
async fn next_request(
    requests: &mut mpsc::Receiver<Request>,
    stop: &mut watch::Receiver<bool>,
) -> Option<Request> {
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => None,
        request = requests.recv() => request,
    }
}

/// Rejects statements that cannot exchange their data in `mode`, before any of them can write.
fn check_method(earlier: &[Plan], last: Option<&Plan>, mode: &Mode) -> Result<()> {
    let direction = |plan: &Plan| plan.statement.statement.copy_direction();
    let expected = match mode {
        Mode::CopyIn(_) => Some(CopyDirection::From),
        Mode::CopyOut => Some(CopyDirection::To),
        Mode::Count | Mode::Collect | Mode::Stream => None,
    };

    if last.and_then(direction) != expected || earlier.iter().any(|it| direction(it).is_some()) {
        return Err(wrong_method());
    }
    Ok(())
}

/// Reads a result to its end, and streams, collects or only counts its rows.
async fn read_rows(mut result: ResultRows, mode: &Mode, caller: &Caller) -> Result<Outcome> {
    let columns = Column::describe(&result.columns);
    let mut outcome = Outcome::default();
    while let Some(batch) = result.next_batch().await? {
        offload::rest_if_large(batch.rows).await;
        outcome.count += u64::try_from(batch.rows).unwrap_or(0);
        if !matches!(mode, Mode::Count) {
            let rows = batch.iter().map(|row| Row::encode(&columns, &result.columns, row));
            outcome.rows.extend(rows);
        }
        if matches!(mode, Mode::Stream) {
            caller.send(Response::Rows(std::mem::take(&mut outcome.rows))).await?;
        }
    }
    if let RowsTag::Fixed(tag) = &result.tag {
        outcome.count = outcome_of(tag).count;
    }
    Ok(outcome)
}

/// Returns the outcome of a statement with a command tag such as `INSERT 0 3`.
fn outcome_of(tag: &str) -> Outcome {
    Outcome { count: tagged_rows(tag), rows: Vec::new() }
}

fn savepoint_name(depth: usize) -> String {
    format!("rotabase_transaction_{depth}")
}

fn cancelled() -> SqlError {
    error!(QUERY_CANCELED, "canceling statement because its caller dropped it")
}

fn wrong_method() -> SqlError {
    SqlError::unsupported("statement cannot run through this method").with_hint(
        "Use copy_in for COPY FROM STDIN, copy_out for COPY TO STDOUT, and execute or query for other statements.",
    )
}
