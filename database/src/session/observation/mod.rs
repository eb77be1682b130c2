//! Times, counts and logs the statements of every kind of client.
//!
//! With the default settings, a statement whose result is complete reads the clock twice and allocates nothing here.

mod log_lines;
mod streams;

use std::sync::Arc;
use std::time::{Duration, Instant};

use rotabase_queries::catalog::role_oid;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::sql::ParsedStatement;
use rotabase_queries::types::Datum;

use self::log_lines::LogLines;
pub(crate) use self::streams::Transfer;
use super::client::Session;
use crate::context::api::{Execution, Prepared, tagged_rows};
use crate::context::session_statement::SessionStatement;
use crate::node::session_registry::SessionActivity;
use crate::node::statement_statistics::StatementStatistics;

/// The number of rows of a statement, or its error.
type Outcome<'e> = std::result::Result<u64, &'e SqlError>;

/// An execution that has begun, with the role and the settings of that time.
#[derive(Debug)]
pub(super) struct Observation {
    begun: Instant,
    /// The OID of the role, unless the statistics omit the session.
    role: Option<u32>,
    logs_errors: bool,
    /// The prepared statement that an EXECUTE runs, and counts as.
    executed: Option<Arc<ParsedStatement>>,
    lines: Option<Box<LogLines>>,
}

impl Observation {
    fn finish(
        &self,
        (statistics, session): (&StatementStatistics, &SessionActivity),
        statement: &ParsedStatement,
        duration: Duration,
        outcome: Outcome<'_>,
    ) {
        match outcome {
            Ok(rows) => {
                if let Some(role) = self.role {
                    let counted = self.executed.as_deref().unwrap_or(statement);
                    statistics.record(role, counted, duration, rows);
                }
                if let Some(lines) = &self.lines {
                    lines.log_end(session, duration);
                }
            }
            Err(error) => {
                if self.role.is_some() {
                    statistics.record_failure(duration);
                }
                if self.logs_errors {
                    log_lines::log_error(
                        session,
                        statement,
                        self.lines.as_deref(),
                        duration,
                        error,
                    );
                }
            }
        }
    }
}

impl Session {
    /// Adopts changed server settings, logs the statement if they require that, and starts its timer.
    pub(super) fn observe(
        &mut self,
        prepared: &Prepared<SessionStatement>,
        parameters: &[Datum],
    ) -> Observation {
        self.follow();

        let settings = &self.context.settings;
        let needs_lines = settings.statement_log().is_on();
        let named =
            prepared.statement.statement.executes().and_then(|name| self.statements.get(name).ok());
        Observation {
            role: settings.tracks_statements().then(|| role_oid(settings.identity().0)),
            logs_errors: settings.logs_errors(),
            executed: named.map(|it| Arc::clone(&it.statement.statement)),
            lines: needs_lines.then(|| Box::new(LogLines::begin(self, prepared, parameters))),
            begun: Instant::now(),
        }
    }

    /// Finishes an observation, or leaves that to the rows or COPY data that are still to be transferred.
    pub(super) fn observe_result(
        &mut self,
        observation: Observation,
        prepared: &Prepared<SessionStatement>,
        result: Result<Execution>,
    ) -> Result<Execution> {
        let statement = &prepared.statement.statement;
        match result {
            Ok(Execution::Empty) => result,
            // The duration of a subscription is no latency, and its cancellation is no failure.
            Ok(Execution::CopyOut(_)) if statement.is_subscription() => result,
            Ok(Execution::CopyOut(copy)) => {
                Ok(Execution::CopyOut(Transfer::new(self, observation, statement).of_copy(copy)))
            }
            Ok(Execution::Rows(rows)) if rows.is_streamed() => {
                Ok(Execution::Rows(Transfer::new(self, observation, statement).of_rows(rows)))
            }
            Ok(Execution::CopyIn(_)) => {
                self.observed_copy = Some(Transfer::new(self, observation, statement));
                result
            }
            _ => {
                let outcome = result.as_ref().map(row_count);
                observation.finish(
                    self.recorders(),
                    statement,
                    observation.begun.elapsed(),
                    outcome,
                );
                result
            }
        }
    }

    /// Finishes the observation of a COPY FROM STDIN with its command tag or its error.
    pub(super) fn observe_copy_end(&mut self, result: std::result::Result<&str, &SqlError>) {
        if let Some(mut transfer) = self.observed_copy.take() {
            transfer.finish(result.map(tagged_rows));
        }
    }

    /// Counts executions that ran together, each with their mean duration. If that is slow, the first is logged.
    pub(super) fn observe_results(
        &self,
        mut observation: Observation,
        prepared: &Prepared<SessionStatement>,
        results: &[Result<Execution>],
    ) {
        let count = u32::try_from(results.len()).unwrap_or(u32::MAX);
        let duration = observation.begun.elapsed() / count.max(1);
        for result in results {
            let outcome = result.as_ref().map(row_count);
            observation.finish(self.recorders(), &prepared.statement.statement, duration, outcome);
            observation.lines = None;
        }
    }

    fn recorders(&self) -> (&StatementStatistics, &SessionActivity) {
        (&self.context.database.shared().monitoring.statements, self.entry.activity())
    }
}

/// Returns the number of rows that a complete execution has returned or changed.
fn row_count(execution: &Execution) -> u64 {
    match execution {
        Execution::Rows(rows) => rows.ready_rows(),
        Execution::Done(tag) => tagged_rows(tag),
        Execution::CopyIn(_) | Execution::CopyOut(_) | Execution::Empty => 0,
    }
}
