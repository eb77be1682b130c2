//! The direct path: executes key lookups, short index ranges, maintained counts and `VALUES` lists without an operator
//! tree.
//!
//! A [`DirectPlan`] is compiled once at planning time and runs on the caller's thread for each set of parameters. It
//! bails out without side effects if a range exceeds [`DIRECT_ROWS_MAX`] rows, the result exceeds [`BATCH_BYTES_MAX`],
//! or its calls are too costly. The caller then opens a cursor.

use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError};
use rotabase_values::size::heap_bytes;
use smallvec::SmallVec;

use crate::exec::calls::Placement;
use crate::exec::environment::{Env, ExecState};
use crate::exec::expression::{Compiled, Host, SubqueryValue, compile, eval_all};
use crate::exec::operators::limit;
use crate::exec::operators::scan::Source;
use crate::exec::search::{DirectRead, DirectSearch};
use crate::exec::{BATCH_BYTES_MAX, Batch, ExecContext};
use crate::plan::{Expr, Plan, PlanNode, ScanAccess, Subquery, references, size, walk};

/// The maximum number of rows that a direct plan reads from an index range or a `VALUES` list. More rows need a
/// [`crate::exec::Cursor`].
pub const DIRECT_ROWS_MAX: usize = 256;

/// The maximum expression depth in a direct plan, which must fit the stack of any thread.
const DIRECT_NESTING_MAX: usize = 32;

/// The maximum weighted size ([`size::of_plan`]) of a direct plan. The limit exists because such a plan does not turn
/// constant lists into hash sets, and it runs on the connection's thread.
const DIRECT_NODES_MAX: usize = 16 << 10;

/// A plan that is cheap enough to run on the caller's thread.
#[derive(Debug)]
pub struct DirectPlan {
    rows: DirectRows,
    projections: Vec<Vec<Compiled>>,
    limit: Option<Compiled>,
    offset: Option<Compiled>,
    width: usize,
}

/// The row source of a direct plan.
#[derive(Debug)]
enum DirectRows {
    Read { source: Box<Source>, filter: Option<Compiled>, search: Option<Box<DirectSearch>> },
    Literal(Vec<Vec<Compiled>>),
}

/// Compiles an optimised plan for the direct path, or returns `None` if it does not qualify.
pub fn direct(plan: &Plan) -> Option<DirectPlan> {
    // A volatile function can wait, and its side effects would be repeated after the plan bails out.
    if size::of_plan(plan) > DIRECT_NODES_MAX || !references::is_repeatable_plan(plan) {
        return None;
    }
    let width = plan.columns.len();
    let mut node = &plan.node;
    let (mut limit, mut offset) = (None, None);
    let mut projections = Vec::new();
    let optional = |expr: Option<&Expr>| expr.map(compiled).transpose().ok();
    let list = |items: &Vec<Expr>| items.iter().map(compiled).collect::<Result<Vec<_>>>().ok();
    let rows = loop {
        match node {
            PlanNode::Limit { input, limit: some_limit, offset: some_offset, ties: None }
                if limit.is_none() && offset.is_none() =>
            {
                limit = optional(some_limit.as_ref())?;
                offset = optional(some_offset.as_ref())?;
                node = &input.node;
            }
            PlanNode::Project { input, expressions } => {
                projections.push(list(expressions)?);
                node = &input.node;
            }
            PlanNode::Scan { filter: Some(filter), .. } if filter.is_never_true() => {
                break DirectRows::Literal(Vec::new());
            }
            PlanNode::Scan { relation, access, filter, .. } => {
                if matches!(access, ScanAccess::Full) || relation.is_expensive() {
                    return None;
                }
                let source = Box::new(Source::compile(node, &mut compiled).ok()?);
                let search = match access {
                    ScanAccess::Count => None,
                    _ if source.is_key => None,
                    _ => DirectSearch::compile(&source, filter.as_ref(), &mut compiled).ok()?,
                };
                break DirectRows::Read { source, filter: optional(filter.as_ref())?, search };
            }
            PlanNode::Values(rows) if rows.len() <= DIRECT_ROWS_MAX => {
                break DirectRows::Literal(rows.iter().map(list).collect::<Option<_>>()?);
            }
            _ => return None,
        }
    };
    projections.reverse();
    Some(DirectPlan { rows, projections, limit, offset, width })
}

/// The compilation host for direct plans. It has no statement and rejects subqueries.
struct DirectHost;

impl Host for DirectHost {
    fn statement(&self) -> Option<&ExecState> {
        None
    }

    fn subquery(&mut self, _subquery: &Subquery, _depth: usize) -> Result<SubqueryValue> {
        Err(SqlError::internal("no subqueries on the direct path"))
    }
}

fn compiled(expr: &Expr) -> Result<Compiled> {
    if depth(expr) > DIRECT_NESTING_MAX {
        return Err(SqlError::internal("too deep for the direct path"));
    }
    compile(expr, &mut DirectHost, 0)
}

fn depth(expr: &Expr) -> usize {
    let mut deepest = 0;
    walk::parts(expr, &mut |part| deepest = deepest.max(depth(part)));
    deepest + 1
}

/// Looks up the row with the source's key and appends it to `out`. Returns whether the row exists.
fn find(source: &Source, env: &Env<'_>, out: &mut Vec<Datum>) -> Result<bool> {
    let ScanAccess::Index { index, prefix, .. } = &source.access else { return Ok(false) };
    let mut key: SmallVec<Datum, 2> = SmallVec::new();
    for expression in prefix {
        let value = expression.eval(&[], env)?.into_owned();
        if value.is_null() {
            return Ok(false);
        }
        key.push(value);
    }
    source.relation.find(&env.statement.context, *index, &key, &source.columns, out)
}

impl DirectPlan {
    /// Runs the plan, replacing the contents of `batch` with the result, and hands the context back.
    ///
    /// Returns `false` with an empty batch if the plan bailed out, for example on a long range. The caller must then
    /// open a cursor.
    pub fn run(&self, context: ExecContext, batch: &mut Batch) -> Result<(bool, ExecContext)> {
        let statement = ExecState::unshared(context, Placement::Brief);
        let done = match self.run_in(&Env::new(&statement), batch) {
            Err(_) if statement.worker.is_exceeded() => {
                *batch = Batch::of_width(self.width);
                false
            }
            done => done?,
        };
        Ok((done, statement.context))
    }

    fn run_in(&self, env: &Env<'_>, batch: &mut Batch) -> Result<bool> {
        batch.width = self.width;
        batch.truncate(0);
        let (limit, offset) = limit::counts(self.limit.as_ref(), self.offset.as_ref(), env)?;
        if limit == Some(0) {
            return Ok(true);
        }
        match &self.rows {
            DirectRows::Literal(rows) => {
                let mut room = BATCH_BYTES_MAX;
                let mut row = Vec::new();
                for literal in rows.iter().skip(offset).take(limit.unwrap_or(usize::MAX)) {
                    if self.projections.is_empty() {
                        eval_all(literal, &[], env, &mut batch.values)?;
                        batch.rows += 1;
                    } else {
                        row.clear();
                        eval_all(literal, &[], env, &mut row)?;
                        self.emit_row(&row, batch, env)?;
                    }
                    if rows.len() > 1 && !self.charge_last_row(batch, &mut room) {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            // Only a cursor records the predicates of a SERIALIZABLE transaction.
            DirectRows::Read { .. } if env.keeps_conditions() => Ok(false),
            DirectRows::Read { source, .. } if matches!(source.access, ScanAccess::Count) => {
                // Bail out if the relation maintains no count. Counting would need a full scan, which would block the
                // thread that times the statement.
                let Some(count) = source.relation.count(&env.statement.context)? else {
                    return Ok(false);
                };
                let count = [Datum::Int8(i64::try_from(count).unwrap_or(i64::MAX))];
                if offset == 0 {
                    self.emit_row(&count, batch, env)?;
                }
                Ok(true)
            }
            DirectRows::Read { source, filter, .. } if source.is_one_row(env) => {
                if offset == 0 {
                    self.read_one(source, filter.as_ref(), batch, env)?;
                }
                Ok(true)
            }
            DirectRows::Read { source, filter, search } => {
                let (search, wanted) =
                    (search.as_deref(), limit.map(|it| it.saturating_add(offset)));
                match search.map(|it| it.run(source, wanted, DIRECT_ROWS_MAX, env)).transpose()? {
                    Some(DirectRead::Rows(rows)) => self.emit_rows(rows, offset, batch, env),
                    Some(DirectRead::TooLong) => Ok(false),
                    Some(DirectRead::Unavailable) | None => {
                        self.read((source, search), filter.as_ref(), (limit, offset), batch, env)
                    }
                }
            }
        }
    }

    /// Projects the rows after the first `skip` into the empty `batch`. Returns `false` if they are too large.
    fn emit_rows(
        &self,
        rows: Batch,
        skip: usize,
        batch: &mut Batch,
        env: &Env<'_>,
    ) -> Result<bool> {
        if skip == 0 && self.projections.is_empty() && rows.width == self.width {
            *batch = rows;
            return Ok(true);
        }
        let mut room = BATCH_BYTES_MAX;
        for row in rows.iter().skip(skip) {
            self.emit_row(row, batch, env)?;
            if !self.charge_last_row(batch, &mut room) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Reads the single row that the key identifies, if it exists and passes the filter.
    fn read_one(
        &self,
        source: &Source,
        filter: Option<&Compiled>,
        batch: &mut Batch,
        env: &Env<'_>,
    ) -> Result<()> {
        if filter.is_none() && self.projections.is_empty() && source.width() == self.width {
            batch.rows = usize::from(find(source, env, &mut batch.values)?);
            return Ok(());
        }
        let mut row = Vec::with_capacity(source.width().max(1));
        if !find(source, env, &mut row)? {
            return Ok(());
        }
        match filter {
            Some(filter) if filter.test(&row, env)? != Some(true) => Ok(()),
            _ => self.emit_row(&row, batch, env),
        }
    }

    fn read(
        &self,
        (source, search): (&Source, Option<&DirectSearch>),
        filter: Option<&Compiled>,
        (limit, mut skip): (Option<usize>, usize),
        batch: &mut Batch,
        env: &Env<'_>,
    ) -> Result<bool> {
        let width = source.read_width(env);
        let (mut rows_read, mut room) = (0, BATCH_BYTES_MAX);
        let mut values = Vec::new();
        let mut accesses = source.accesses(env)?;
        // A long list of keys would probably exceed the limit, after much wasted work.
        if limit.is_none() && accesses.len() > DIRECT_ROWS_MAX {
            return Ok(false);
        }

        let (mut closed, mut is_first) = (None, true);
        while let Some(access) = accesses.pop_front() {
            let mut scan = source.open(&access, closed, env)?;
            if std::mem::take(&mut is_first) {
                let offered = accesses.len();
                source.offer_keys(&mut *scan, &mut accesses, env)?;
                // A scan for so long a list can skip any number of rows, and only a cursor can be cancelled.
                if offered > accesses.len() + DIRECT_ROWS_MAX {
                    return Ok(false);
                }
            }
            loop {
                values.clear();
                let wanted = limit
                    .map_or(DIRECT_ROWS_MAX, |limit| limit.saturating_add(skip))
                    .min(DIRECT_ROWS_MAX);
                let more = scan.next(wanted, &mut values)?;
                rows_read += values.len() / width;
                if let Some(search) = search {
                    search.note_miss(&access, values.len() / width, env);
                }
                for row in values.chunks_exact(width) {
                    if let Some(filter) = filter
                        && filter.test(row, env)? != Some(true)
                    {
                        continue;
                    }
                    source.note(row, env)?;
                    if skip > 0 {
                        skip -= 1;
                        continue;
                    }
                    self.emit_row(row, batch, env)?;
                    if !self.charge_last_row(batch, &mut room) {
                        return Ok(false);
                    }
                    if limit == Some(batch.rows) {
                        return Ok(true);
                    }
                }
                if rows_read > DIRECT_ROWS_MAX || (more && rows_read == DIRECT_ROWS_MAX) {
                    batch.truncate(0);
                    return Ok(false);
                }
                if !more {
                    break;
                }
            }
            closed = scan.close();
        }
        Ok(true)
    }

    /// Subtracts the heap size of the last row from the remaining capacity, `room`. If none remains, clears the batch
    /// and returns `false`, so that a cursor can stream the rows instead.
    fn charge_last_row(&self, batch: &mut Batch, room: &mut usize) -> bool {
        let last = &batch.values[batch.values.len() - self.width..];
        *room = room.saturating_sub(last.iter().map(heap_bytes).sum());
        if *room == 0 {
            batch.truncate(0);
        }
        *room > 0
    }

    /// Applies the projections to `row` and appends the result to `batch`.
    fn emit_row(&self, row: &[Datum], batch: &mut Batch, env: &Env<'_>) -> Result<()> {
        match &*self.projections {
            [] if self.width > 0 => batch.values.extend_from_slice(&row[..self.width]),
            [] => {}
            [only] => eval_all(only, row, env, &mut batch.values)?,
            [first, rest @ ..] => {
                let mut row_now = Vec::with_capacity(first.len());
                eval_all(first, row, env, &mut row_now)?;
                for projection in rest {
                    let mut projected = Vec::with_capacity(projection.len());
                    eval_all(projection, &row_now, env, &mut projected)?;
                    row_now = projected;
                }
                batch.values.append(&mut row_now);
            }
        }
        batch.rows += 1;
        Ok(())
    }
}
