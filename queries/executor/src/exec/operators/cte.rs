//! Operators for common table expressions (CTEs) and recursive unions. A CTE is materialised lazily as it is first
//! read, and all its scans share the rows.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use rotabase_projection::memory::Reservation;
use rotabase_values::error::{Result, SqlError};
use rotabase_values::size::bytes_of;

use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::{Env, ExecState};
use crate::exec::operators::{BoxOperator, Operator, Output};
use crate::exec::row_table::RowTable;
use crate::exec::spill::{BatchStore, SharedBatches, can_spill};
use crate::plan::{Plan, rule_boundary};

/// The source of a CTE scan's rows.
#[derive(Clone)]
pub(crate) enum CteSource {
    /// A regular CTE, materialised on first read.
    Materialised(Arc<Mutex<Materialised>>, Lifetime),
    /// The working table of a recursive union: the rows of its previous iteration.
    Round(SharedBatches),
}

/// How long the materialised rows of a CTE stay valid.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lifetime {
    Statement,
    /// Until the next rewind, because they depend on outer rows or on a recursive working table.
    Rewind,
}

/// A CTE's operator and the rows that it has produced so far.
pub(crate) struct Materialised {
    operator: BoxOperator,
    batches: BatchStore,
    width: usize,
    ended: bool,
    /// The error that stopped the operator. A reader may ignore an error and read again, but the operator cannot
    /// continue without losing rows.
    error: Option<SqlError>,
    memory: Reservation,
}

impl Materialised {
    /// Stores the operator's next batch, or records its end.
    fn advance(&mut self, env: &Env<'_>) -> Result<()> {
        let Some(batch) = self.operator.next(env.with_full_batches())? else {
            self.ended = true;
            return Ok(());
        };
        let fits = reserve(&mut self.memory, &batch, env)?;
        self.batches.push(batch, fits, env)
    }
}

impl CteSource {
    /// Returns whether the CTE's rows can change during the statement, because it is a working table or has
    /// [`Lifetime::Rewind`].
    pub(crate) fn changes(&self) -> bool {
        !matches!(self, Self::Materialised(_, Lifetime::Statement))
    }

    /// Returns batch `number`, running the CTE further if needed.
    fn batch(&self, number: usize, width: usize, env: Env<'_>) -> Result<Option<Batch>> {
        match self {
            Self::Round(rows) => rows.lock().get(number, width),
            Self::Materialised(kept, _) => {
                let kept = &mut *kept.lock();
                while kept.batches.len() <= number && !kept.ended {
                    if let Some(error) = &kept.error {
                        return Err(error.clone());
                    }
                    if let Err(error) = kept.advance(&env) {
                        kept.error = Some(error.clone());
                        return Err(error);
                    }
                }
                kept.batches.get(number, kept.width)
            }
        }
    }
}

/// Reserves memory for a batch. Returns `false` if the batch must be spilled, and fails if it neither fits nor can be
/// spilled.
fn reserve(memory: &mut Reservation, batch: &Batch, env: &Env<'_>) -> Result<bool> {
    let bytes = bytes_of(&batch.values);
    if can_spill(env, 0) {
        return Ok(memory.try_grow_spillable(bytes));
    }
    memory.grow(bytes).map(|()| true)
}

struct With {
    body: BoxOperator,
    /// The CTEs that must be recomputed when the outer rows change.
    changing: Vec<Arc<Mutex<Materialised>>>,
    statement: Arc<ExecState>,
}

/// Builds a `WITH` node: its CTEs and then its body.
pub(crate) fn build_with(
    builder: &mut Builder<'_>,
    ctes: &[(usize, Arc<Plan>)],
    body: &Plan,
) -> Result<BoxOperator> {
    let changing = bring_into_scope(builder, ctes)?;
    let body = builder.operator(body);
    for _ in ctes {
        builder.pop_cte();
    }
    Ok(Box::new(With { body: body?, changing, statement: Arc::clone(builder.statement()) }))
}

/// Builds CTEs and brings them into scope. Returns those that must be recomputed when the outer rows change.
pub(crate) fn bring_into_scope(
    builder: &mut Builder<'_>,
    ctes: &[(usize, Arc<Plan>)],
) -> Result<Vec<Arc<Mutex<Materialised>>>> {
    let mut changing = Vec::new();
    for (number, plan) in ctes {
        let changes = builder.has_changing_inputs(plan);
        let operator = builder.with_rescans(changes, |builder| builder.operator(plan))?;
        let lifetime = if changes { Lifetime::Rewind } else { Lifetime::Statement };
        let memory = builder.statement().reservation();
        let kept = Arc::new(Mutex::new(Materialised {
            operator,
            batches: BatchStore::default(),
            width: plan.columns.len(),
            ended: false,
            error: None,
            memory,
        }));
        if lifetime == Lifetime::Rewind {
            changing.push(Arc::clone(&kept));
        }
        builder.push_cte(*number, CteSource::Materialised(kept, lifetime));
    }
    Ok(changing)
}

impl Operator for With {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        self.body.next(env)
    }

    fn rewind(&mut self) {
        if !self.changing.is_empty() {
            self.statement.round.fetch_add(1, Ordering::Relaxed);
        }
        for kept in &self.changing {
            let kept = &mut *kept.lock();
            kept.operator.rewind();
            kept.batches = BatchStore::default();
            kept.ended = false;
            kept.error = None;
            kept.memory.clear();
        }
        self.body.rewind();
    }

    fn bound(&mut self, rows: usize) {
        self.body.bound(rows);
    }
}

struct CteScan {
    source: CteSource,
    /// How many query levels out the CTE was defined.
    outside: usize,
    width: usize,
    next: usize,
    /// The house rule that the CTE encloses, if any.
    rule: Option<String>,
}

/// Builds a scan of a common table expression.
pub(crate) fn build_scan(
    builder: &mut Builder<'_>,
    number: usize,
    name: &str,
    width: usize,
) -> Result<BoxOperator> {
    let (source, outside) = builder.cte(number)?;
    let rule = rule_boundary::rule_of(name).map(str::to_owned);
    Ok(Box::new(CteScan { source, outside, width, next: 0, rule }))
}

impl Operator for CteScan {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let batch = self.source.batch(self.next, self.width, env.outside(self.outside));
        let batch = batch.map_err(|error| match &self.rule {
            Some(rule) => rule_boundary::name_rule(error, rule),
            None => error,
        })?;
        self.next += 1;
        Ok(batch)
    }

    fn rewind(&mut self) {
        self.next = 0;
    }
}

struct RecursiveUnion {
    start: BoxOperator,
    step: BoxOperator,
    /// The working table: the rows of the previous iteration.
    round: SharedBatches,
    /// The rows that the current iteration has produced.
    gathered: BatchStore,
    gathered_memory: Reservation,
    round_memory: Reservation,
    seen: Option<RowTable>,
    started: bool,
    ended: bool,
    statement: Arc<ExecState>,
}

/// Builds a recursive union.
pub(crate) fn build_recursive(
    builder: &mut Builder<'_>,
    number: usize,
    start: &Plan,
    step: &Plan,
    distinct: bool,
) -> Result<BoxOperator> {
    let round = SharedBatches::default();
    let seen = distinct
        .then(|| RowTable::of_types(start.columns.iter().map(|it| it.ty), builder.statement()));
    let start = builder.operator(start)?;
    builder.push_cte(number, CteSource::Round(Arc::clone(&round)));
    let step = builder.with_rescans(true, |builder| builder.operator(step));
    builder.pop_cte();
    let statement = Arc::clone(builder.statement());
    Ok(Box::new(RecursiveUnion {
        start,
        step: step?,
        round,
        gathered: BatchStore::default(),
        gathered_memory: statement.reservation(),
        round_memory: statement.reservation(),
        seen,
        started: false,
        ended: false,
        statement,
    }))
}

impl RecursiveUnion {
    /// Starts the next iteration with the collected rows as its working table, or ends the recursion if there are none.
    fn begin_round(&mut self) {
        self.started = true;
        self.ended = self.gathered.len() == 0;
        std::mem::swap(&mut *self.round.lock(), &mut self.gathered);
        self.gathered.clear();
        std::mem::swap(&mut self.round_memory, &mut self.gathered_memory);
        self.gathered_memory.clear();
        self.statement.round.fetch_add(1, Ordering::Relaxed);
        self.step.rewind();
    }

    /// Removes the rows that were already returned, unless the union is `UNION ALL`.
    fn deduplicate(&mut self, batch: Batch, env: &Env<'_>) -> Result<Option<Batch>> {
        let Some(seen) = &mut self.seen else { return Ok(Some(batch)) };
        let mut output = Output::new(batch.width, env);
        for row in batch.iter() {
            if seen.insert(row)?.1 {
                output.push(row);
            }
        }
        Ok(output.finish())
    }
}

impl Operator for RecursiveUnion {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let env = env.with_full_batches();
        while !self.ended {
            env.check()?;
            let batch = if self.started { self.step.next(env)? } else { self.start.next(env)? };
            let Some(batch) = batch else {
                self.begin_round();
                continue;
            };
            if let Some(batch) = self.deduplicate(batch, &env)? {
                let fits = reserve(&mut self.gathered_memory, &batch, &env)?;
                self.gathered.push(batch.clone(), fits, &env)?;
                return Ok(Some(batch));
            }
        }
        Ok(None)
    }

    fn rewind(&mut self) {
        self.start.rewind();
        self.gathered = BatchStore::default();
        self.gathered_memory.clear();
        self.round_memory.clear();
        if let Some(seen) = &mut self.seen {
            seen.clear();
        }
        self.started = false;
        self.ended = false;
    }
}
