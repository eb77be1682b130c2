//! Applies the rows of a statement's plan to a temporary table. The table changes only after all of them have succeeded.

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::{Batch, Cursor, Evaluator, ExecContext};
use rotabase_queries::relation::RelationSchema;
use rotabase_queries::sql::{Bound, Returning};
use rotabase_queries::temporary::{TableRows, TableWriter};
use rotabase_queries::types::Datum;
use rotabase_queries::types::size::bytes_of;

use crate::context::api::{Execution, RowsTag};
use crate::context::result_memory::ResultMemory;
use crate::node::blocking::{blocking_for, permit};
use crate::node::bound::{BoundStatement, Planned};
use crate::node::running;
use crate::statement::read::{PastReads, collect, reading};
use crate::transaction::StatementContext;

/// The effect of each row of a plan.
enum Action {
    Insert,
    /// Assigns the row's last values to these columns.
    Update(Vec<usize>),
    Delete,
}

/// A statement's changes to one table.
struct TableChange {
    action: Action,
    writer: TableWriter,
    /// The number of declared columns, and thus the position of the `ctid` in a row that was read.
    width: usize,
    outcome: ChangeOutcome,
}

#[derive(Default)]
struct ChangeOutcome {
    count: usize,
    returned: Option<ReturnedRows>,
}

/// A `RETURNING` clause and its rows so far.
struct ReturnedRows {
    evaluator: Evaluator,
    batch: Batch,
    memory: ResultMemory,
}

/// Executes an INSERT, UPDATE or DELETE.
pub(super) async fn write(
    context: &mut StatementContext,
    bound: &BoundStatement,
    statement: &running::StatementGuard,
    parameters: Vec<Datum>,
) -> Result<Execution> {
    let (table, action, tag) = match &bound.bound {
        Bound::Insert(it) => (&it.table, Action::Insert, "INSERT 0"),
        Bound::Update(it) => (&it.table, Action::Update(it.columns.clone()), "UPDATE"),
        Bound::Delete(it) => (&it.table, Action::Delete, "DELETE"),
        _ => return Err(SqlError::internal("statement changes no rows")),
    };
    let (table, planned, returning) = (table.schema(), bound.rows()?, bound.bound.returning());
    let reads = PastReads::of_write(&bound.bound, planned);
    let exec = reading(context, reads, statement, parameters).await?;
    let returned = returning.map(|it| ReturnedRows::new(it, &exec)).transpose()?;
    let change = TableChange {
        action,
        writer: context.temporary.current().writer(table, &exec)?,
        width: table.declared_columns().len(),
        outcome: ChangeOutcome { count: 0, returned },
    };
    let (rows, outcome) = change.run(context, planned, exec, statement).await?;
    context.change_temporary(|schema| schema.rows.set(table.oid, rows));
    let tag = format!("{tag} {}", outcome.count);
    let (Some(returning), Some(returned)) = (returning, outcome.returned) else {
        return Ok(Execution::Done(tag));
    };
    let columns = Arc::clone(&returning.columns);
    Ok(Execution::Rows(returned.memory.into_rows(columns, RowsTag::Fixed(tag), returned.batch)))
}

/// Runs the query of `CREATE TEMP TABLE AS`.
pub(super) async fn initial_rows(
    context: &mut StatementContext,
    table: &Arc<RelationSchema>,
    planned: &Planned,
    statement: &running::StatementGuard,
    parameters: Vec<Datum>,
) -> Result<TableRows> {
    let exec = reading(context, planned.into(), statement, parameters).await?;
    let change = TableChange {
        action: Action::Insert,
        writer: TableWriter::new(table, Arc::default(), &exec),
        width: table.declared_columns().len(),
        outcome: ChangeOutcome::default(),
    };
    Ok(change.run(context, planned, exec, statement).await?.0)
}

impl TableChange {
    /// Runs the plan, and returns the table's new rows.
    async fn run(
        mut self,
        context: &StatementContext,
        planned: &Planned,
        exec: ExecContext,
        statement: &running::StatementGuard,
    ) -> Result<(TableRows, ChangeOutcome)> {
        if planned.inline || context.measuring.is_some() {
            for mut row in collect(context, planned, exec, statement).await?.0 {
                self.apply(&mut row).map_err(|error| statement.explain(error))?;
            }
            return Ok((self.writer.finish()?, self.outcome));
        }
        let permits = &context.database.shared().queries;
        let _permit =
            if planned.needs_permit { Some(permit(permits, statement).await?) } else { None };
        let plan = Arc::clone(&planned.plan);
        let work = move || {
            let mut cursor = Cursor::open(plan, exec)?;
            while let Some(Batch { width, rows, mut values }) = cursor.next()? {
                for row in 0..rows {
                    self.apply(&mut values[row * width..(row + 1) * width])?;
                }
            }
            Ok((self.writer.finish()?, self.outcome))
        };
        blocking_for(statement, work).await
    }

    fn apply(&mut self, row: &mut [Datum]) -> Result<()> {
        let Self { action, writer, width, outcome } = self;
        if let Action::Insert = action {
            let ctid = writer.append(row)?;
            outcome.count += 1;
            return outcome
                .returned
                .as_mut()
                .map_or(Ok(()), |it| it.add(&[&*row, &[ctid]].concat()));
        }
        if !writer.remove(&row[*width]) {
            return Ok(());
        }
        if let Action::Update(columns) = action {
            let first_value = row.len() - columns.len();
            for (at, column) in columns.iter().enumerate() {
                row.swap(*column, first_value + at);
            }
            row[*width] = writer.append(&row[..*width])?;
        }
        outcome.count += 1;
        outcome.returned.as_mut().map_or(Ok(()), |it| it.add(row))
    }
}

impl ReturnedRows {
    fn new(returning: &Returning, exec: &ExecContext) -> Result<Self> {
        Ok(Self {
            evaluator: Evaluator::with_ctes(&returning.expressions, &returning.ctes, exec)?,
            batch: Batch::of_width(returning.columns.len()),
            memory: ResultMemory::new(&exec.resources.memory_pool),
        })
    }

    fn add(&mut self, row: &[Datum]) -> Result<()> {
        let first = self.batch.values.len();
        self.evaluator.evaluate(row, &mut self.batch.values)?;
        self.batch.rows += 1;
        self.memory.grow(bytes_of(&self.batch.values[first..]))
    }
}
