//! Session methods for servers that use a protocol other than PostgreSQL's, such as HTTP.
//!
//! Parameters are passed as text, results are truncated at a row limit, and COPY data moves in chunks. Each future is
//! boxed, because the calling crate would otherwise compile the whole session again.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::BoxFuture;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::sql::CopyDirection;
use rotabase_queries::types::text::{self, ReadContext};
use rotabase_queries::types::{Datum, PgType};

use super::client::Session;
use super::reply::Reply;
use crate::context::api::{CopyOut, CopySource, CopyStep, ExecuteOptions, Execution, SessionApi};

/// The options for the last statement of an implicit transaction.
const LAST: ExecuteOptions = ExecuteOptions { row_limit: 0, ends_transaction: true };

impl Session {
    /// Runs the statements in `sql` as one transaction, like a simple query, and collects up to `rows_max` rows of
    /// each. With parameters, `sql` must be a single statement. A parameter of `None` is NULL.
    pub fn run_text<'s>(
        &'s mut self,
        sql: &'s str,
        parameters: &'s [Option<String>],
        rows_max: usize,
    ) -> BoxFuture<'s, Result<Vec<Reply>>> {
        Box::pin(async move {
            let mut replies = Vec::new();
            let result = self.run_each(sql, parameters, rows_max, &mut replies).await;
            self.end_request(result).await.map(|()| replies)
        })
    }

    pub(super) async fn run_each(
        &mut self,
        sql: &str,
        parameters: &[Option<String>],
        rows_max: usize,
        replies: &mut Vec<Reply>,
    ) -> Result<()> {
        let statements = if parameters.is_empty() {
            self.parse(sql).await?
        } else {
            vec![self.prepare(sql, &[]).await?]
        };
        for (index, statement) in statements.iter().enumerate() {
            let values = self.values(&statement.parameters, parameters);
            let values = values.inspect_err(|error| self.log_rejected(statement, error))?;
            let ends_transaction = index + 1 == statements.len();
            let options = ExecuteOptions { row_limit: 0, ends_transaction };
            let execution = self.execute(statement, values, options).await?;
            // Without a row limit, only the node's memory bounds the result.
            let memory = (rows_max == usize::MAX)
                .then(|| PoolShare::new(&self.context.database.shared().memory));
            replies.push(self.reply(execution, rows_max, memory).await?);
        }
        Ok(())
    }

    fn values(&self, types: &[PgType], parameters: &[Option<String>]) -> Result<Vec<Datum>> {
        if types.len() != parameters.len() {
            let needs = types.len();
            let given = parameters.len();
            let message =
                format!("{given} parameters were supplied, but the statement requires {needs}");
            return Err(SqlError::new(SqlState::PROTOCOL_VIOLATION, message));
        }
        let settings = SessionApi::settings(self);
        let read_context = ReadContext { settings: &settings, now: self.transaction_time() };
        let value = |(ty, text): (&PgType, &Option<String>)| match text {
            Some(text) => text::read(*ty, text, &read_context),
            None => Ok(Datum::Null),
        };
        types.iter().zip(parameters).map(value).collect()
    }

    /// Starts a `COPY … FROM STDIN`. Send its input with [`SessionApi::copy_data`], then call [`Session::finish_copy`].
    /// An error also ends the COPY.
    pub fn begin_copy<'s>(&'s mut self, sql: &'s str) -> BoxFuture<'s, Result<()>> {
        Box::pin(async move {
            match self.start_copy(sql, CopyDirection::From).await {
                Ok(_) => Ok(()),
                Err(error) => self.end_request(Err(error)).await,
            }
        })
    }

    /// Starts a COPY. Rejects any other statement before it can write.
    async fn start_copy(&mut self, sql: &str, direction: CopyDirection) -> Result<Execution> {
        let prepared = self.prepare(sql, &[]).await?;
        if prepared.statement.statement.copy_direction() != Some(direction) {
            let message = match direction {
                CopyDirection::From => "statement must be COPY … FROM STDIN",
                CopyDirection::To => "statement must be COPY … TO STDOUT",
            };
            return Err(SqlError::unsupported(message));
        }

        self.execute(&prepared, Vec::new(), LAST).await
    }

    /// Executes the COPY and returns the command tag.
    pub fn finish_copy(&mut self) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let tag = self.copy_done(LAST).await;
            self.end_request(tag).await
        })
    }

    /// Returns how the last `COPY schedule` has read its file, whether it succeeded or failed.
    pub fn take_import_report(&mut self) -> Option<rotabase_sheets::Report> {
        self.context.import_report.take()
    }

    /// Starts a `COPY … TO STDOUT` and returns its output stream.
    pub fn copy_out<'s>(&'s mut self, sql: &'s str) -> BoxFuture<'s, Result<CopyOut>> {
        Box::pin(async move {
            match self.start_copy(sql, CopyDirection::To).await {
                Ok(Execution::CopyOut(output)) => {
                    let has_failed = self.context.transaction.watch_output();
                    let source = Box::new(WatchedOutput { source: output.source, has_failed });
                    Ok(CopyOut { source, ..output })
                }
                Ok(_) => Err(SqlError::internal("COPY TO has no output")),
                Err(error) => self.end_request(Err(error)).await,
            }
        })
    }

    /// Returns the rows of a query as a CSV file with a header, in which a spreadsheet leaves all text as it is.
    pub fn csv_out<'s>(&'s mut self, query: &'s str) -> BoxFuture<'s, Result<CopyOut>> {
        Box::pin(async move {
            // The text can have semicolons and comments around its only statement.
            let prepared = self.prepare(query, &[]).await?;
            let query = prepared.statement.statement.text();
            let sql =
                format!("COPY ({query}) TO STDOUT WITH (FORMAT csv, HEADER, ENCODING 'UTF8')");

            self.context.copies_for_spreadsheets = true;
            let output = self.copy_out(&sql).await;
            self.context.copies_for_spreadsheets = false;
            output
        })
    }

    /// Ends the session as [`SessionApi::close`] does.
    pub fn end(self) -> BoxFuture<'static, ()> {
        Box::pin(SessionApi::close(self))
    }
}

/// The output of a COPY that the caller reads without its session. An error must still fail the transaction.
struct WatchedOutput {
    source: Box<dyn CopySource>,
    has_failed: Arc<AtomicBool>,
}

impl CopySource for WatchedOutput {
    fn next(&mut self) -> BoxFuture<'_, Result<CopyStep>> {
        Box::pin(async move {
            let step = self.source.next().await;
            step.inspect_err(|_| self.has_failed.store(true, Ordering::Relaxed))
        })
    }
}
