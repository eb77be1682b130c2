//! Speeds up plans that run many times: correlated subqueries, lateral join inputs and recursive terms.
//!
//! A subplan that returns the same rows in each run is cached ([`memoize`]). A correlated filter over such rows starts
//! by testing them in each run. Once that has cost as much as loading the rows into a [`JoinTable`], it loads them and
//! answers later runs by lookup. A few runs therefore stay cheap, and many runs cost as much as a hash join.
//!
//! One lookup in a history can replay an import. Such lookups are cached by their key, and give way to the same table
//! once they have read as many events as the whole history has. So do lookups in `filed_legs`, which expand a filing.

use std::sync::Arc;

use rotabase_projection::memory::Reservation;
use rotabase_values::error::Result;

use crate::exec::builder::{Build, Builder};
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::exec::operators::filter::retain;
use crate::exec::operators::join::condition::{JoinCondition, Search, may_repeat};
use crate::exec::operators::join::table::{JoinTable, Keep};
use crate::exec::operators::{BoxOperator, Operator, Output, memoize};
use crate::exec::tracked::Tracked;
use crate::exec::{BATCH_ROWS, Batch};
use crate::optimize::histories;
use crate::plan::references::is_correlated;
use crate::plan::{Expr, Plan, PlanNode, references, walk};
use crate::relation::Relation;

/// The work, in rows, at which loading is first attempted.
const FIRST_ATTEMPT_ROWS: usize = 2 * BATCH_ROWS;

/// The same for lookups in a history, which is loaded only if it has no more rows than the work.
const FIRST_HISTORY_ATTEMPT_ROWS: usize = 64;

/// The number of rows in cached columns that a scan tests in the time that loading one row takes.
const COLUMNAR_SPEEDUP: u64 = 64;

/// The number of cached rows that are tested in the time that loading one row of a history takes.
const CACHED_SPEEDUP: usize = 16;

/// The work, in rows, of starting a lookup in `events`. Without it, many short streams would never cause a switch.
const EVENTS_LOOKUP_ROWS: usize = 16;

/// The work, in rows, of each event that such a lookup reads. It can need a log entry of its own.
const LOOKED_UP_EVENT_ROWS: usize = 4;

/// A correlated filter that switches from testing rows to looking them up.
struct IndexedFilter {
    /// The uncorrelated rows.
    source: BoxOperator,
    /// The uncorrelated conjuncts that `source` does not apply.
    source_filter: Option<Compiled>,
    unindexed: Unindexed,
    width: usize,
    table: JoinTable,
    memory: Reservation,
    /// The number of rows that could have been loaded in the time that the unindexed runs took.
    work: usize,
    /// The work at which loading is attempted next, or `None` if the rows cannot be loaded.
    next_attempt: Option<usize>,
    is_loaded: bool,
    keeps_order: bool,
    run: Run,
}

/// The way to run without the table.
enum Unindexed {
    /// Test the rows of the source. If it is `lazy`, each row is computed when it is read, so there may be no end.
    Filter { predicate: Compiled, lazy: bool },
    /// Run the correlated scan. Reaching its end costs as much as loading `cost` rows.
    Scan { operator: BoxOperator, cost: usize },
    /// Look up rows in a history, and test them. `tested` counts the rows that have not been added to the work yet.
    History {
        relation: Arc<dyn Relation>,
        lookup: BoxOperator,
        predicate: Option<Compiled>,
        tested: usize,
    },
}

enum Run {
    Start,
    Unindexed,
    /// The matches are returned in the order of the index.
    Searching,
    /// The given matches remain to be returned, in the order of the source.
    Ordered(std::vec::IntoIter<usize>),
}

/// Builds the operator of a plan that is rescanned. `plain` builds an operator without regard to rescans.
pub(crate) fn build(builder: &mut Builder<'_>, plan: &Plan, plain: Build) -> Result<BoxOperator> {
    if builder.is_invariant(plan) {
        let operator = builder.with_rescans(false, |builder| plain(builder, plan))?;
        let is_cheap = matches!(plan.node, PlanNode::Values(_) | PlanNode::CteScan { .. });
        return Ok(if is_cheap {
            operator
        } else {
            memoize::invariant(plan, operator, builder.statement())
        });
    }
    let indexed = match &plan.node {
        _ if builder.reads_working_table(plan) => None,
        PlanNode::Filter { input, predicate } => over_filter(builder, input, predicate)?,
        PlanNode::Scan { relation, .. }
            if relation.has_costly_lookups() && !builder.is_invariant(&unfiltered(plan)) =>
        {
            over_history(builder, plan, plain)?
        }
        PlanNode::Scan { filter: Some(filter), .. } => over_scan(builder, plan, filter, plain)?,
        _ => None,
    };
    indexed.map_or_else(|| plain(builder, plan), Ok)
}

/// Splits a predicate into its correlated conjuncts and the others. Returns `None` if it cannot be compiled twice.
fn split(predicate: &Expr) -> Option<(JoinCondition, Option<Expr>)> {
    if !may_repeat(predicate) {
        return None;
    }
    let (correlated, own): (Vec<_>, _) =
        walk::conjuncts(predicate.clone()).into_iter().partition(is_correlated);
    Some((JoinCondition::correlated(correlated), walk::conjunction(own)))
}

fn over_filter(
    builder: &mut Builder<'_>,
    input: &Plan,
    predicate: &Expr,
) -> Result<Option<BoxOperator>> {
    let Some((condition, own)) = split(predicate).filter(|_| builder.is_invariant(input)) else {
        return Ok(None);
    };
    // The source runs a few times before it is loaded. As a rescanned plan, it is computed only once.
    let is_cached = references::reads_expensive(input);
    let source = builder.with_rescans(is_cached, |builder| builder.operator(input))?;
    let unindexed =
        Unindexed::Filter { predicate: builder.expression(predicate)?, lazy: is_lazy(input) };
    let own = builder.optional(own.as_ref())?;
    IndexedFilter::boxed(builder, input, (source, own), unindexed, &condition).map(Some)
}

/// Whether a plan may compute each row only when it is read.
fn is_lazy(plan: &Plan) -> bool {
    match &plan.node {
        PlanNode::Project { input, .. } | PlanNode::Filter { input, .. } => is_lazy(input),
        PlanNode::With { body, .. } => is_lazy(body),
        PlanNode::Aggregate { .. } | PlanNode::Sort { .. } | PlanNode::Window { .. } => false,
        PlanNode::FunctionScan { .. } | PlanNode::ProjectSet { .. } => true,
        _ => !references::ctes_read(plan).is_empty(),
    }
}

/// Handles a scan whose filter is correlated, but whose access path is not.
fn over_scan(
    builder: &mut Builder<'_>,
    plan: &Plan,
    predicate: &Expr,
    plain: Build,
) -> Result<Option<BoxOperator>> {
    let Some((condition, own)) = split(predicate) else { return Ok(None) };
    let mut uncorrelated = plan.clone();
    let PlanNode::Scan { relation, columns, filter, .. } = &mut uncorrelated.node else {
        return Ok(None);
    };
    // Without an index, an expensive relation computes all its rows for each scan, so it is scanned only once.
    if relation.is_expensive() && relation.schema().indexes.is_empty() {
        *filter = None;
        let source = builder.operator(&uncorrelated)?;
        let unindexed =
            Unindexed::Filter { predicate: builder.expression(predicate)?, lazy: false };
        let own = builder.optional(own.as_ref())?;
        return IndexedFilter::boxed(builder, plan, (source, own), unindexed, &condition).map(Some);
    }
    // Loading would add rows to the read set that the statement does not depend on.
    if builder.statement().tracks_rows() && Tracked::of(relation.schema()).is_some() {
        return Ok(None);
    }
    let is_cached = relation.keeps_columns(columns);
    // A scan of cached columns finds rows by the value of a column itself.
    if is_cached && condition.single().is_some_and(|it| it.is_empty() || has_column_key(it)) {
        return Ok(None);
    }
    *filter = own;
    // The scan tests a computed key row by row, even if its columns are cached.
    let is_columnar = is_cached && condition.searches.iter().all(has_column_key);
    let speedup = if is_columnar { COLUMNAR_SPEEDUP } else { 1 };
    let cost = usize::try_from(relation.estimate() / speedup).unwrap_or(usize::MAX);
    if !builder.is_invariant(&uncorrelated) {
        return Ok(None);
    }
    let source = plain(builder, &uncorrelated)?;
    let unindexed = Unindexed::Scan { operator: plain(builder, plan)?, cost };
    IndexedFilter::boxed(builder, plan, (source, None), unindexed, &condition).map(Some)
}

/// Returns a scan without its filter.
fn unfiltered(scan: &Plan) -> Plan {
    let mut scan = scan.clone();
    if let PlanNode::Scan { filter, .. } = &mut scan.node {
        *filter = None;
    }
    scan
}

/// Handles a scan of a history whose access path is correlated.
fn over_history(
    builder: &mut Builder<'_>,
    plan: &Plan,
    plain: Build,
) -> Result<Option<BoxOperator>> {
    let PlanNode::Scan { relation, filter, .. } = &plan.node else { return Ok(None) };
    let conditions = histories::conditions(&plan.node).and_then(walk::conjunction);
    let Some((condition, own)) = conditions.as_ref().and_then(split) else { return Ok(None) };
    let Some(whole) = histories::whole(plan, own) else { return Ok(None) };
    let residual = filter.clone().filter(is_correlated);

    // Without its correlated filter, the lookup depends only on its key.
    let keyed = builder.keep(if residual.is_some() { unfiltered(plan) } else { plan.clone() });
    let lookup = plain(builder, &keyed)?;
    let lookup = memoize::by_outer_rows(builder, &keyed, lookup, false);
    let predicate = builder.optional(residual.as_ref())?;
    let unindexed =
        Unindexed::History { relation: Arc::clone(relation), lookup, predicate, tested: 0 };

    let whole = builder.keep(whole);
    // The table keeps the rows, so the input of a sort needs no cache of its own.
    let is_scan = matches!(whole.node, PlanNode::Scan { .. });
    let source = builder.with_rescans(is_scan, |builder| plain(builder, &whole))?;
    IndexedFilter::boxed(builder, plan, (source, None), unindexed, &condition).map(Some)
}

fn has_column_key(search: &Search) -> bool {
    let mut keys = search.right_keys.iter().chain(search.ranges.iter().map(|key| &key.right));
    keys.any(|key| matches!(key, Expr::Column(..)))
}

impl IndexedFilter {
    fn boxed(
        builder: &mut Builder<'_>,
        plan: &Plan,
        (source, source_filter): (BoxOperator, Option<Compiled>),
        unindexed: Unindexed,
        condition: &JoinCondition,
    ) -> Result<BoxOperator> {
        let width = plan.columns.len();
        let first_attempt = match unindexed {
            Unindexed::History { .. } => FIRST_HISTORY_ATTEMPT_ROWS,
            _ => FIRST_ATTEMPT_ROWS,
        };

        Ok(Box::new(Self {
            source,
            source_filter,
            unindexed,
            width,
            table: JoinTable::new(builder, condition, (0, width), Keep::Matches)?,
            memory: builder.statement().reservation(),
            work: 0,
            next_attempt: Some(first_attempt),
            is_loaded: false,
            // A search by equality alone returns the rows in their original order.
            keeps_order: condition.single().is_none_or(|search| !search.ranges.is_empty()),
            run: Run::Start,
        }))
    }

    fn start(&mut self, env: &Env<'_>) -> Result<Run> {
        if !self.is_loaded && self.next_attempt.is_some_and(|attempt| self.work >= attempt) {
            self.is_loaded = self.load(env)?;
            if !self.is_loaded {
                self.table.clear();
                self.memory.clear();
            }
        }
        self.table.start();
        // An earlier conjunct may guard the key against an error, so a run whose key fails tests the rows instead.
        if !self.is_loaded || self.table.search(&[], env).is_err() {
            match &mut self.unindexed {
                Unindexed::Filter { lazy, .. } => {
                    self.source.rewind();
                    self.work += if *lazy { 0 } else { BATCH_ROWS };
                }
                Unindexed::Scan { operator, cost } => {
                    operator.rewind();
                    self.work += BATCH_ROWS.min(*cost).max(1);
                }
                Unindexed::History { relation, lookup, .. } => {
                    lookup.rewind();
                    self.work += relation.stream_index().map_or(0, |_| EVENTS_LOOKUP_ROWS);
                }
            }
            return Ok(Run::Unindexed);
        }
        if !self.keeps_order {
            return Ok(Run::Searching);
        }
        let mut matches = Vec::new();
        while let Some(row) = self.table.next_match(&[], env)? {
            matches.push(row);
        }
        matches.sort_unstable();
        Ok(Run::Ordered(matches.into_iter()))
    }

    /// Tries to load the table, and returns whether that succeeded. An attempt stops after as many rows as `work`
    /// allows. The next one follows when `work` has grown fourfold, which bounds the cost of failed attempts.
    fn load(&mut self, env: &Env<'_>) -> Result<bool> {
        if let Unindexed::History { relation, .. } = &self.unindexed
            && relation.is_larger(&env.statement.context, self.work)?
        {
            self.next_attempt = Some(self.work.saturating_add(self.work / 2));
            return Ok(false);
        }

        let is_bounded = !matches!(self.unindexed, Unindexed::Filter { lazy: false, .. });
        let mut rows = 0;
        self.next_attempt = None;
        self.source.rewind();
        loop {
            env.check()?;
            // The correlated conjuncts may guard the others against errors, so a failure only prevents loading.
            let mut batch = match self.source.next(env.with_full_batches()) {
                Ok(Some(batch)) => batch,
                Ok(None) => return self.table.finish(env).map(|()| true),
                Err(_) if !matches!(self.unindexed, Unindexed::Filter { .. }) => return Ok(false),
                Err(error) => return Err(error),
            };
            rows += batch.rows;
            if is_bounded && rows > self.work {
                self.next_attempt = Some(self.work.saturating_mul(4));
                return Ok(false);
            }
            let filtered =
                self.source_filter.as_ref().map_or(Ok(()), |it| retain(&mut batch, it, env));
            let added = filtered.and_then(|()| self.table.add(batch, env));
            if !added.is_ok_and(|bytes| self.memory.try_grow_spillable(bytes)) {
                return Ok(false);
            }
        }
    }

    fn next_unindexed(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        match &mut self.unindexed {
            Unindexed::Scan { operator, cost } => {
                let batch = operator.next(env)?;
                self.work += batch.as_ref().map_or(*cost, |batch| batch.rows);
                Ok(batch)
            }
            Unindexed::History { relation, lookup, predicate, tested } => loop {
                env.check()?;
                let before = env.statement.rows_read();
                let batch = lookup.next(env)?;
                let weight = relation.stream_index().map_or(1, |_| LOOKED_UP_EVENT_ROWS);
                self.work += (env.statement.rows_read() - before) * weight;
                let Some(mut batch) = batch else { return Ok(None) };

                if let Some(predicate) = predicate {
                    *tested += batch.rows;
                    self.work += *tested / CACHED_SPEEDUP;
                    *tested %= CACHED_SPEEDUP;
                    retain(&mut batch, predicate, &env)?;
                }
                if batch.rows > 0 {
                    return Ok(Some(batch));
                }
            },
            Unindexed::Filter { predicate, .. } => {
                while let Some(mut batch) = self.source.next(env)? {
                    env.check()?;
                    self.work += batch.rows;
                    retain(&mut batch, predicate, &env)?;
                    if batch.rows > 0 {
                        return Ok(Some(batch));
                    }
                }
                Ok(None)
            }
        }
    }
}

impl Operator for IndexedFilter {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        if matches!(self.run, Run::Start) {
            self.run = self.start(&env)?;
        }
        if matches!(self.run, Run::Unindexed) {
            return self.next_unindexed(env);
        }
        let mut output = Output::new(self.width, &env);
        while !output.is_full() {
            let row = match &mut self.run {
                Run::Ordered(rows) => rows.next(),
                _ => self.table.next_match(&[], &env)?,
            };
            let Some(row) = row else { break };
            output.push(self.table.row(row));
        }
        Ok(output.finish())
    }

    fn rewind(&mut self) {
        self.run = Run::Start;
    }

    fn ignore_order(&mut self) {
        self.keeps_order = false;
    }
}
