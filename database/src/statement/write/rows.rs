//! The commands of a write statement, grouped by row, and helpers shared by INSERT, UPDATE and DELETE.

use std::sync::Arc;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, RotationId, Schedule};
use rotabase_queries::error::Result;
use rotabase_queries::exec::{Batch, Cancel, Evaluator, ExecContext, Part, is_derived_from_legs};
use rotabase_queries::plan::Expr;
use rotabase_queries::plan::references::has_subquery;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::relation;
use rotabase_queries::sql::{ConflictAction, Returning, dump};
use rotabase_queries::tables::order::Place;
use rotabase_queries::tables::{CommandRequest, RowChange, Target, command};
use rotabase_queries::types::Datum;
use rotabase_queries::types::size::bytes_of;
use rotabase_raft::{Decided, Request, Row, Subject};

use crate::context::api::{Execution, RowsTag};
use crate::context::result_memory::ResultMemory;
use crate::node::leg_ids::LegIdSource;
use crate::statement::read::returned_reads;
use crate::transaction::StatementContext;
use crate::transaction::locked_writes::new_key;
use crate::transaction::open::OpenTransaction;

/// The commands of a statement, grouped by row.
#[derive(Debug)]
pub(crate) struct StatementCommands {
    pub(super) target: Target,
    pub(super) rows: Vec<ChangedRow>,
    /// Whether the commands were computed from rows that were read, and can therefore be stale.
    pub(super) computed: bool,
    /// Where the ids of the inserted legs come from.
    pub(super) leg_ids: LegIdSource,
    /// The snapshot from which the commands were computed, if any.
    pub(super) source: Option<Snapshot>,
    /// The order of the commands, if it differs from the order of the rows.
    order: Option<Vec<Place>>,
}

/// Returns whether RETURNING evaluates expressions. They can fail, so they must run before the rows are stored.
pub(super) fn is_computed(returning: &Returning) -> bool {
    !returning.expressions.iter().all(|it| matches!(it, Expr::Column(..) | Expr::Literal(..)))
}

/// Returns whether the clauses that run outside a statement's plan have subqueries. No command carries the rows that they
/// read, so no leader would notice outdated ones.
pub(super) fn reads_outside_plan(
    returning: Option<&Returning>,
    on_conflict: Option<&ConflictAction>,
) -> bool {
    let in_returning = returning.is_some_and(|it| it.expressions.iter().any(has_subquery));
    let in_update = match on_conflict {
        Some(ConflictAction::Update { assignments, condition, .. }) => {
            assignments.iter().map(|(_, value)| value).chain(condition).any(has_subquery)
        }
        Some(ConflictAction::Nothing) | None => false,
    };
    (in_returning || in_update) && !planted::has(Bug::WritesTrustLocalRows)
}

/// A changed row, with the columns of joined tables that `RETURNING` may refer to.
#[derive(Debug)]
pub(super) struct ChangedRow {
    pub(super) change: RowChange,
    pub(super) beside: Vec<Datum>,
}

impl StatementCommands {
    /// Wraps `rows`, with their commands in row order.
    pub(super) fn of(target: Target, rows: Vec<ChangedRow>, computed: bool) -> Self {
        Self { target, rows, computed, leg_ids: LegIdSource::Generated, source: None, order: None }
    }

    /// Reorders the commands of an UPDATE if the table requires it, for example so that legs can swap time slots.
    pub(super) fn arrange(&mut self) {
        let Some(arrange) = self.target.rules().arrange else { return };
        let mut requests: Vec<_> =
            self.rows.iter_mut().map(|row| &mut row.change.requests).collect();
        self.order = arrange(&mut requests);
        if self.order.is_some() {
            // A leg that is temporarily removed has an extra command, so take each row's version from its last command.
            for row in &mut self.rows {
                row.change.versioned_by = row.change.requests.len().saturating_sub(1);
            }
        }
    }

    /// Makes the commands that expect a version expect the one that a transaction has now. Their rows have met the
    /// condition in the statement's snapshot, which lacks the events of earlier parts.
    pub(super) fn expect_own_versions(&mut self, context: &StatementContext) -> Result<()> {
        let Some(txn) = context.transaction.open() else { return Ok(()) };
        for request in self.rows.iter_mut().flat_map(|row| &mut row.change.requests) {
            if let Some(expected) = &mut request.expected_version {
                *expected = txn.version(&request.id)?;
            }
        }
        Ok(())
    }

    /// Returns all commands in execution order.
    pub(super) fn requests(&self) -> Vec<Request<Schedule>> {
        if let Some(order) = &self.order {
            let at = |(row, at): &Place| request(&self.rows[*row].change.requests[*at]);
            return order.iter().map(at).collect();
        }
        let requests = self.rows.iter().map(|row| row.change.requests.len()).sum();
        let mut all = Vec::with_capacity(requests);
        all.extend(self.rows.iter().flat_map(|row| &row.change.requests).map(request));
        all
    }

    /// Returns, for each row, the index in [`Self::requests`] of the command that determines the row's version.
    fn versioned_by(&self) -> Vec<usize> {
        let mut first = 0;
        let in_rows = self.rows.iter().map(|ChangedRow { change, .. }| {
            let place = first + change.versioned_by;
            first += change.requests.len();
            place
        });
        let mut places: Vec<usize> = in_rows.collect();
        for (place, (row, at)) in self.order.iter().flatten().enumerate() {
            if *at == self.rows[*row].change.versioned_by {
                places[*row] = place;
            }
        }
        places
    }

    /// Builds the statement's result: the command tag and the RETURNING rows.
    pub(super) fn into_execution(
        self,
        context: &mut StatementContext,
        command: &str,
        decided: &Decided,
        returning: Option<&Returning>,
        exec: &ExecContext,
    ) -> Result<Execution> {
        let tag = [command, " ", &self.rows.len().to_string()].concat();
        let Some(returning) = returning else { return Ok(Execution::Done(tag)) };

        self.note_summaries(context, returning)?;
        let mut exec = exec.clone();
        if returning.expressions.iter().any(has_subquery) {
            exec.reads = returned_reads(context);
        }
        let may_fail = is_computed(returning);
        if !may_fail {
            // The rows may already be stored, so a cancellation must no longer fail the statement.
            exec.eval.cancel = Cancel::default();
        }

        let evaluator = Evaluator::with_ctes(&returning.expressions, &returning.ctes, &exec)?;
        let width = returning.columns.len();
        let mut batch =
            Batch { width, rows: 0, values: Vec::with_capacity(self.rows.len() * width) };
        let versioned_by = self.versioned_by();
        let mut rows = self.rows.into_iter().zip(versioned_by);
        let mut memory = ResultMemory::new(&exec.resources.memory_pool);

        evaluator.scope(|| {
            for (ChangedRow { change, beside }, place) in &mut rows {
                let mut row = change.row;
                let version = decided.versions.get(place).copied().unwrap_or_default();
                if let Some(column) = self.target.version_column() {
                    row[column] = Datum::Int8(version.to_i64());
                }
                row.extend(beside);

                evaluator.evaluate(&row, &mut batch.values)?;
                if may_fail {
                    memory.grow(bytes_of(&batch.values[batch.rows * width..]))?;
                }
                batch.rows += 1;
            }
            Ok(())
        })?;

        Ok(Execution::Rows(memory.into_rows(
            Arc::clone(&returning.columns),
            RowsTag::Fixed(tag),
            batch,
        )))
    }

    /// Records a read of the times of a rotation's legs for each row whose RETURNING shows a summary of them.
    fn note_summaries(&self, context: &mut StatementContext, returning: &Returning) -> Result<()> {
        let Some(source) = &self.source else { return Ok(()) };
        if returning.source_columns().any(|it| is_derived_from_legs(self.target, it))
            && let Some(reads) = returned_reads(context)
        {
            let committed = source.committed();
            for row in &self.rows {
                // The key of a rotation or an assignment ends with the rotation's id.
                if let Datum::Uuid(id) = row.change.row[self.target.key_columns() - 1] {
                    let id = AggregateId::Rotation(RotationId(id));
                    reads.note([(id, committed.version(&id)?, Part::LegTimes)]);
                }
            }
        }
        Ok(())
    }

    /// Returns the index of the row that the command at index `request` belongs to.
    pub(super) fn row_of(&self, request: usize) -> usize {
        if let Some(order) = &self.order {
            return order.get(request).map_or(0, |(row, _)| *row);
        }
        let mut first = 0;
        for (row, changed) in self.rows.iter().enumerate() {
            first += changed.change.requests.len();
            if request < first {
                return row;
            }
        }
        self.rows.len().saturating_sub(1)
    }

    /// Returns the aggregate, and the row within it, that each command changes.
    pub(super) fn subjects(&self) -> Vec<Subject<Schedule>> {
        let commands = self.rows.iter().flat_map(|row| &row.change.requests);
        commands.map(|it| (it.id, Schedule::changed_part(&it.command))).collect()
    }

    /// Returns the key of each row that the commands insert.
    pub(super) fn new_keys(&self) -> Vec<Row<Schedule>> {
        let first_commands = self.rows.iter().filter_map(|row| row.change.requests.first());
        first_commands.filter_map(|it| new_key(it.id, &it.command)).collect()
    }
}

/// Builds the commands that insert `rows`. `needs_rows` specifies whether the caller needs the resulting rows, for
/// example for RETURNING.
pub(super) fn insert_changes<'r>(
    context: &StatementContext,
    target: Target,
    rows: impl IntoIterator<Item = &'r Vec<Option<Datum>>, IntoIter: ExactSizeIterator>,
    needs_rows: bool,
) -> Result<StatementCommands> {
    let config = &context.database.shared().config;
    let now = config.clock.now_microseconds();
    let mut new_id = || config.random.uuid_v7(now);
    let rows = rows.into_iter();
    let mut changes = StatementCommands::of(target, Vec::with_capacity(rows.len()), false);
    for row in rows {
        let change = target.insert(row, needs_rows, &mut new_id)?;
        changes.rows.push(ChangedRow { change, beside: Vec::new() });
    }
    Ok(changes)
}

/// Applies the rules for new rows. A dump is exempt, because its rows were stored before.
pub(super) fn check_new_rows(context: &StatementContext, rows: &[ChangedRow]) -> Result<()> {
    match rows.iter().try_for_each(|row| command::check_if_new(&row.change)) {
        Err(_) if dump::is_restoring(&context.settings.shared()) => Ok(()),
        checked => checked,
    }
}

/// Converts a command into a request for the write path.
pub(super) fn request(request: &CommandRequest) -> Request<Schedule> {
    Request::new(request.id, request.command.clone()).expecting(request.expected_version)
}

/// Returns the version at which a row was read: its version column or, in a table without one, the version of its
/// airplane or airport.
pub(crate) fn read_version(target: Target, row: &[Datum], snapshot: &Snapshot) -> Result<Version> {
    match target.version_column().and_then(|column| row.get(column)) {
        Some(Datum::Int8(version)) => Ok(Version(u64::try_from(*version).unwrap_or_default())),
        _ => Ok(target.owner(row).map(|id| snapshot.version(&id)).transpose()?.unwrap_or_default()),
    }
}

/// Returns the table name and the primary key of a row.
pub(crate) fn row_key(target: Target, row: &[Datum]) -> (&'static str, String) {
    let key = row[..target.key_columns()].iter().map(|key| match key {
        Datum::Uuid(id) => id.to_string(),
        Datum::Text(key) => key.to_string(),
        _ => String::new(),
    });
    (target.table(), key.collect::<Vec<_>>().join(" "))
}

/// Looks up the stored row with the primary key of `row`.
pub(super) fn find_row(
    context: &StatementContext,
    target: Target,
    row: &[Datum],
    exec: &ExecContext,
) -> Result<Option<Vec<Datum>>> {
    let key = &row[..target.key_columns()];
    let table = context.database.shared().relation(target.table())?;
    let columns: Vec<usize> = (0..target.columns().len()).collect();
    let by_key = relation::AccessPath::with_prefix(0, key.to_vec());
    let mut row = Vec::new();
    table.scan(exec, &by_key, &columns)?.next(1, &mut row)?;
    if row.is_empty() {
        return Ok(None);
    }

    // If the row stays unchanged, no command would detect a concurrent change to it, so COMMIT must check the read.
    if let Some(reads) = context.transaction.open().and_then(OpenTransaction::serializable_reads)
        && let Some((id, part)) = target.locate(key, &exec.snapshot)?
    {
        reads.note([(id, exec.snapshot.version(&id)?, part)]);
    }
    Ok(Some(row))
}
