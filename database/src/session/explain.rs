//! `EXPLAIN` for queries, writes and prepared statements. With `ANALYZE` the statement is executed, including its
//! writes.

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::explain::{ExplainOptions, explain};
use rotabase_queries::exec::{Batch, Cancel};
use rotabase_queries::relation::RelationSchema;
use rotabase_queries::sql::{self, Bound, Explain, no_effect};
use rotabase_queries::types::Datum;

use super::client::Session;
use crate::context::api::{Execution, ResultRows, RowsTag};
use crate::context::notices::Notices;
use crate::node::blocking::{blocking, blocking_for};
use crate::node::bound::BoundStatement;
use crate::statement::bind::plan_part;
use crate::statement::read::reading;
use crate::statement::scope;
use crate::transaction::barrier::require_consistency;
use crate::transaction::context::Measuring;

impl Session {
    /// Executes EXPLAIN. `bound` is the whole statement, including the EXPLAIN.
    pub(crate) async fn explain(
        &mut self,
        Explain { options, statement }: &Explain,
        bound: &Arc<BoundStatement>,
        parameters: Vec<Datum>,
        in_sequence: bool,
    ) -> Result<Execution> {
        match &**statement {
            Bound::Execute(execute) => {
                let (bound, values) = self.named(execute).await?;
                self.explain_bound(options, &bound, values, in_sequence).await
            }
            explained => {
                let planning = self.context.begin_statement();
                let bound = plan_part(&self.context, bound, &planning, explained.clone()).await?;
                planning.carry_time_over();
                self.explain_bound(options, &bound, parameters, in_sequence).await
            }
        }
    }

    async fn explain_bound(
        &mut self,
        asked: &sql::ExplainOptions,
        bound: &Arc<BoundStatement>,
        parameters: Vec<Datum>,
        in_sequence: bool,
    ) -> Result<Execution> {
        let mut shown = Arc::clone(bound);
        if bound.has_locking_queries {
            let planning = self.context.begin_statement();
            shown =
                plan_part(&self.context, bound, &planning, bound.bound.clone().without_locking())
                    .await?;
            planning.carry_time_over();
        }
        let Some(rows) = &shown.rows else {
            return Err(SqlError::unsupported("this statement has no plan to explain"));
        };

        scope::check_supported(&self.context, bound)?;
        self.context.names.check_statement(&bound.privileges)?;
        bound.privileges.event_names().check(&parameters)?;

        let mut options = explain_options(asked, &mut self.context.notices);
        options.planning_microseconds = bound.planning_microseconds;
        options.command = command(&bound.bound);
        let locks = bound.has_locking_queries || bound.rows_to_lock.is_some();
        if locks && options.analyze && options.command.is_none() {
            let reason = "EXPLAIN ANALYZE of a query takes no row locks.";
            self.context.notices.warn_once(no_effect("the locking clause", reason));
        }

        let run = match &options.command {
            Some(_) if options.analyze => {
                let measuring = Measuring::default();
                let started = self.context.now();
                self.context.measuring = Some(Arc::clone(&measuring));
                let done = Box::pin(self.run(bound, parameters.clone(), in_sequence)).await;
                self.context.measuring = None;
                done?;

                let microseconds = self.context.now().saturating_sub(started);
                measuring.lock().take().map(|measured| (measured, microseconds))
            }
            _ => None,
        };

        let text = if let Some(((run, mut exec), microseconds)) = run {
            // The change is already made, so the report waits for nothing and ignores a late cancel request.
            exec.eval.cancel = Cancel::default();
            blocking(move || Ok(run.explain(&exec, &options, microseconds))).await?
        } else {
            let statement = self.context.begin_statement();
            if scope::uses_tables(bound) {
                self.begin_in_scenario(bound);
                scope::enter(&mut self.context, bound, in_sequence, &statement).await?;
                if options.analyze {
                    require_consistency(&mut self.context, &statement).await?;
                }
            }
            let exec = reading(&mut self.context, rows.into(), &statement, parameters).await?;
            let plan = Arc::clone(&rows.plan);
            blocking_for(&statement, move || explain(&plan, &exec, &options)).await?
        };

        let values: Vec<Datum> = text.into_iter().map(Datum::text).collect();
        let batch = Batch { width: 1, rows: values.len(), values };
        let tag = RowsTag::Fixed("EXPLAIN".to_owned());
        Ok(Execution::Rows(ResultRows::complete(asked.columns(), tag, batch)))
    }
}

/// Converts the options, and warns about those that add no output.
fn explain_options(asked: &sql::ExplainOptions, notices: &mut Notices) -> ExplainOptions {
    let sql::ExplainOptions {
        analyze,
        verbose,
        costs,
        settings,
        buffers,
        wal,
        timing,
        summary,
        format,
    } = *asked;

    for (is_asked, option, reason) in [
        (buffers, "BUFFERS", "Block reads are not counted per statement."),
        (wal, "WAL", "Log writes are not counted per statement."),
        (settings, "SETTINGS", "The optimiser has no settings."),
    ] {
        if is_asked {
            notices.warn_once(no_effect(&format!("EXPLAIN option {option}"), reason));
        }
    }

    ExplainOptions { analyze, verbose, costs, timing, summary, format, ..ExplainOptions::default() }
}

/// Returns the plan node name and the target table of an INSERT, UPDATE or DELETE.
fn command(statement: &Bound) -> Option<(&'static str, Arc<RelationSchema>)> {
    let (command, table) = match statement {
        Bound::Insert(insert) => ("Insert", &insert.table),
        Bound::Update(update) => ("Update", &update.table),
        Bound::Delete(delete) => ("Delete", &delete.table),
        _ => return None,
    };
    Some((command, Arc::clone(table.schema())))
}
