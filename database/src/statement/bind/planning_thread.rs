//! Chooses the thread on which a statement is parsed, bound and planned.
//!
//! Most statements take microseconds, so the connection's task does the work itself under a brief budget. Work that
//! outgrows this budget starts again on a blocking thread. There it delays no other connection, and a cancel request or
//! `statement_timeout` stops it.

use rotabase_queries::budget::PlanningBudget;
use rotabase_queries::error::Result;
use rotabase_queries::sql::{self, ParsedStatement};

use crate::node::blocking::blocking_for;
use crate::node::running;
use crate::transaction::StatementContext;

/// Runs `work` on the current thread. Returns `None` if it needs more than a few milliseconds.
pub(crate) fn briefly<T>(work: impl FnOnce(&PlanningBudget) -> Result<T>) -> Option<Result<T>> {
    let budget = PlanningBudget::brief();
    let result = work(&budget);
    (!budget.is_outgrown()).then_some(result)
}

/// Runs `work` on a blocking thread as a part of a running statement.
pub(crate) async fn in_background<T: Send + 'static>(
    context: &StatementContext,
    statement: &running::StatementGuard,
    work: impl FnOnce(&PlanningBudget) -> Result<T> + Send + 'static,
) -> Result<T> {
    let budget = PlanningBudget::full(statement.cancel(), &context.resources.memory_pool);
    blocking_for(statement, move || work(&budget)).await
}

/// Runs `work` on a blocking thread before its statement runs. The time counts towards that statement's timeout.
pub(crate) async fn before_statement<T: Send + 'static>(
    context: &StatementContext,
    work: impl FnOnce(&PlanningBudget) -> Result<T> + Send + 'static,
) -> Result<T> {
    let statement = context.begin_statement();
    let value = in_background(context, &statement, work).await?;
    statement.check()?;
    statement.carry_time_over();
    Ok(value)
}

/// Parses a query string into statements.
pub(crate) async fn parse(context: &StatementContext, text: &str) -> Result<Vec<ParsedStatement>> {
    if let Some(parsed) = briefly(|budget| sql::parse_within(text, budget)) {
        return parsed;
    }
    if text.len() > sql::STATEMENT_BYTES_MAX {
        // The parser rejects an overlong text at once, so do not copy the text to a blocking thread.
        return sql::parse(text);
    }
    let text = text.to_owned();
    Box::pin(before_statement(context, move |budget| sql::parse_retained(&text, budget))).await
}
