//! Statements with a data-modifying `WITH`, which consist of several parts.
//!
//! The parts are decided in order, and commit only after the last one has produced its rows, so an error in any part
//! stores nothing. All parts read the snapshot from before the statement, and the RETURNING rows of a part are passed to
//! later parts. A simple statement whose `RETURNING` can fail takes the same path.

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::Batch;
use rotabase_queries::plan::{Expr, OutputColumn, Plan, PlanNode};
use rotabase_queries::sql::{Bound, Delete, Returning, WritingWith};
use rotabase_queries::tables::{KeyCheck, Target};
use rotabase_queries::types::{Datum, PgType};

use super::keys::supplies_leg_ids;
use super::rows::is_computed;
use super::run::WriteRun;
use crate::context::api::{Execution, ResultRows};
use crate::context::result_memory::ResultMemory;
use crate::node::bound::BoundStatement;
use crate::statement::bind::plan_part;
use crate::statement::read::{query, read_snapshot, wait_until_latest, wait_until_readable};
use crate::statement::temporary;
use crate::transaction::StatementContext;
use crate::transaction::locked_writes::end_part;

/// The number of a common table expression that has already run, and a plan that returns its rows.
type MaterializedCte = (usize, Arc<Plan>);

/// Whether a statement outside a transaction has work left between deciding its commands and committing them.
pub(super) fn needs_open_write(context: &StatementContext, statement: &BoundStatement) -> bool {
    let bound = &statement.bound;
    let detaches_rows = |delete: &Delete| {
        Target::of_relation(delete.table.schema()).is_some_and(|it| it.rules().delete_detaches_rows)
    };
    match bound {
        _ if !bound.writes() => false,
        _ if !statement.tested_versions.is_empty() => true,
        Bound::With(_) => true,
        // Before it commits, a DELETE of rotations must look for airplane assignments that its snapshot did not show.
        Bound::Delete(delete) if detaches_rows(delete) => true,
        _ => bound
            .returning()
            .is_some_and(|it| is_computed(it) || may_lack_encoding(context, statement, it)),
    }
}

/// Returns whether more than one part of a statement writes to the schedule.
pub(super) fn has_several_writes(bound: &Bound) -> bool {
    let Bound::With(with) = bound else { return false };
    let earlier = with.writes.iter().filter(|it| it.statement.writes()).count();
    earlier + usize::from(with.body.writes()) > 1
}

/// Returns whether a part of a statement may look up rows that an earlier part has written. Plain INSERTs leave their keys
/// and references to the leaders, except for assignments and the ids of legs.
pub(super) fn looks_up_own_rows(bound: &Bound) -> bool {
    let Bound::With(with) = bound else { return false };
    let parts = with.writes.iter().map(|it| &it.statement).chain([&*with.body]);

    let mut has_new_legs = false;
    for part in parts.filter(|it| it.writes()) {
        let Bound::Insert(insert) = part else { return true };
        let Some(target) = Target::of_relation(insert.table.schema()) else { return true };
        if insert.on_conflict.is_some()
            || target.rules().key_check == KeyCheck::Snapshot
            || (has_new_legs && supplies_leg_ids(target, insert))
        {
            return true;
        }
        has_new_legs |= target.rules().key_check == KeyCheck::KeyLocks;
    }
    false
}

/// Returns whether the client's encoding may lack a character of the returned rows. Ids and numbers are ASCII.
fn may_lack_encoding(
    context: &StatementContext,
    statement: &BoundStatement,
    returning: &Returning,
) -> bool {
    let is_ascii = |it: &OutputColumn| matches!(it.ty, PgType::Uuid | PgType::Int4 | PgType::Int8);
    let may_set_encoding =
        statement.remarks.as_ref().is_some_and(|it| !it.setting_calls.is_empty());
    !returning.columns.iter().all(is_ascii)
        && (may_set_encoding || !context.settings.shared().encoding.is_utf8())
}

impl WriteRun<'_> {
    /// Executes all parts of a write statement.
    pub(super) async fn run_all_parts(
        &mut self,
        bound: &Arc<BoundStatement>,
        parameters: &[Datum],
    ) -> Result<Execution> {
        let Bound::With(with) = &bound.bound else {
            return self.run_part(bound, parameters.to_vec()).await;
        };
        if bound.bound.writes() {
            wait_until_latest(self.context, self.statement).await?;
        } else {
            wait_until_readable(self.context, self.statement).await?;
        }
        self.context.begin_temporary_parts();
        let snapshot = read_snapshot(self.context)?;
        self.context.parts.begin(snapshot);
        let mut execution = Box::pin(self.run_parts(with, bound, parameters)).await;
        self.context.parts.end();

        if let Ok(Execution::Rows(rows)) = &mut execution {
            rows.follows_write = true;
        }
        execution
    }

    async fn run_parts(
        &mut self,
        with: &WritingWith,
        bound: &Arc<BoundStatement>,
        parameters: &[Datum],
    ) -> Result<Execution> {
        let mut known: Vec<MaterializedCte> = Vec::with_capacity(with.writes.len());
        let mut known_memory = ResultMemory::new(&self.context.resources.memory_pool);
        for write in &with.writes {
            let part = with_known_rows(&write.statement, &known);
            let part = plan_part(self.context, bound, self.statement, part).await?;
            let execution = self.run_part(&part, parameters.to_vec()).await?;
            end_part(self.context);
            if let (Some(columns), Execution::Rows(rows)) = (write.statement.columns(), execution) {
                let plan = rows_of(rows, &columns, &mut known_memory).await?;
                known.push((write.number, Arc::new(plan)));
            }
        }

        let body = with_known_rows(&with.body, &known);
        let body = plan_part(self.context, bound, self.statement, body).await?;
        let execution = self.run_part(&body, parameters.to_vec()).await?;
        let mut rows = match execution {
            Execution::Rows(rows) if rows.is_streamed() => rows,
            complete => return Ok(complete),
        };

        // Collect all rows first, because any of them can fail and nothing may be committed before that.
        let mut all = Batch::of_width(rows.columns.len());
        let mut memory = ResultMemory::new(&self.context.resources.memory_pool);
        while let Some(batch) = rows.next_batch().await? {
            memory.grow(batch.bytes())?;
            all.rows += batch.rows;
            all.values.extend(batch.values);
        }

        Ok(Execution::Rows(memory.into_rows(Arc::clone(&rows.columns), rows.tag.clone(), all)))
    }

    async fn run_part(
        &mut self,
        bound: &Arc<BoundStatement>,
        parameters: Vec<Datum>,
    ) -> Result<Execution> {
        match &bound.bound {
            Bound::Query(_) => {
                Box::pin(query(self.context, bound, self.statement.begin_part(), parameters)).await
            }
            part if matches!(part, Bound::Temporary(_)) || part.temporary_target().is_some() => {
                Box::pin(temporary::execute(self.context, bound, self.statement, parameters)).await
            }
            Bound::Insert(of_part) => Box::pin(self.insert(of_part, bound, parameters)).await,
            Bound::Update(_) | Bound::Delete(_) => self.update_or_delete(bound, parameters).await,
            _ => Err(SqlError::internal(
                "data-modifying WITH query has an unexpected statement type",
            )),
        }
    }
}

/// Returns a copy of `part` that can refer to the rows returned by earlier parts.
fn with_known_rows(part: &Bound, known: &[MaterializedCte]) -> Bound {
    let mut part = part.clone();
    let (source, returning) = match &mut part {
        Bound::Query(query) => (Some(&mut query.plan), None),
        Bound::Insert(insert) => (Some(&mut insert.source), insert.returning.as_mut()),
        Bound::Update(update) => (Some(&mut update.source), update.returning.as_mut()),
        Bound::Delete(delete) => (Some(&mut delete.source), delete.returning.as_mut()),
        Bound::Temporary(statement) => (statement.source_mut(), None),
        _ => (None, None),
    };
    if let Some(source) = source.filter(|_| !known.is_empty()) {
        *source = source.take().wrap(|body| PlanNode::With { ctes: known.to_vec(), body });
    }
    if let Some(returning) = returning {
        returning.ctes.splice(0..0, known.iter().cloned());
    }
    part
}

/// Collects `rows` into a VALUES plan.
async fn rows_of(
    mut rows: ResultRows,
    columns: &Arc<[OutputColumn]>,
    memory: &mut ResultMemory,
) -> Result<Plan> {
    let mut values = Vec::new();
    while let Some(batch) = rows.next_batch().await? {
        memory
            .grow(batch.bytes() + batch.values.len() * (size_of::<Expr>() - size_of::<Datum>()))?;
        for row in batch.iter() {
            let literals = row.iter().zip(columns.iter());
            values
                .push(literals.map(|(it, column)| Expr::Literal(it.clone(), column.ty)).collect());
        }
    }
    Ok(Plan { node: PlanNode::Values(values), columns: Arc::clone(columns) })
}
