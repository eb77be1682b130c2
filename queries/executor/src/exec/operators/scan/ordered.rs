//! Operators that replace a sort, or `min` and `max`, by searching the packed table in order. Each wraps the operator
//! that it replaces, and falls back to it if the packed table is unavailable.

use std::sync::Arc;

use rotabase_projection::packed::OrderKey;
use rotabase_values::Datum;
use rotabase_values::error::Result;

use super::Scan;
use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::explain::Counters;
use crate::exec::expression::Compiled;
use crate::exec::operators::{BoxOperator, Operator};
use crate::exec::search::Search;
use crate::plan::references::is_shallow;
use crate::plan::{AggregateCall, Expr, Plan, PlanNode, ScanAccess, SortKey, references, walk};

/// A scan, with an optional projection to some of its columns, that searches in an order of its caller's choice.
struct OrderedScan {
    scan: Scan,
    /// The `EXPLAIN ANALYZE` counters of the scan node and its projection.
    counters: Vec<Arc<Counters>>,
    is_first_batch: bool,
}

/// A sort of a scan.
struct Sorted {
    scan: OrderedScan,
    keys: Vec<OrderKey>,
    otherwise: BoxOperator,
    /// `None` before the first batch.
    is_searching: Option<bool>,
}

/// An aggregation of a scan that has only `min` and `max` of columns, and no grouping.
struct Extremes {
    scan: OrderedScan,
    /// For each aggregate, the position of its column in the scan's row, and the order whose first row has the result.
    calls: Vec<(usize, OrderKey)>,
    otherwise: BoxOperator,
    /// `None` before the first batch.
    is_searching: Option<bool>,
}

/// Wraps the operator that sorts `input` by `keys`, if a search can return that order.
pub(crate) fn sorted(
    builder: &mut Builder<'_>,
    input: &Plan,
    keys: &[SortKey],
    otherwise: BoxOperator,
) -> Result<BoxOperator> {
    let key = |key: &SortKey| {
        let (_, column) = column(input, &key.expression)?;
        Some(OrderKey { column, descending: key.descending, nulls_first: key.nulls_first })
    };
    let keys: Option<Vec<OrderKey>> = keys.iter().map(key).collect();
    let Some(keys) = keys else { return Ok(otherwise) };
    let Some(scan) = OrderedScan::new(builder, input)? else { return Ok(otherwise) };
    Ok(Box::new(Sorted { scan, keys, otherwise, is_searching: None }))
}

/// Wraps the operator of a [`PlanNode::Aggregate`], if the first rows of searches are its results.
pub(crate) fn extremes(
    builder: &mut Builder<'_>,
    plan: &Plan,
    otherwise: BoxOperator,
) -> Result<BoxOperator> {
    let PlanNode::Aggregate { input, group, grouping_sets, aggregates } = &plan.node else {
        return Ok(otherwise);
    };
    let call = |call: &AggregateCall| {
        let [argument] = &*call.arguments else { return None };
        let is_plain = call.filter.is_none() && call.order.is_empty() && call.ty == argument.ty();
        let descending = match call.function.name {
            "min" if is_plain => false,
            "max" if is_plain => true,
            _ => return None,
        };
        let (position, column) = column(input, argument)?;
        Some((position, OrderKey { column, descending, nulls_first: false }))
    };
    let calls: Option<Vec<_>> = aggregates.iter().map(call).collect();
    let is_total = group.is_empty() && grouping_sets.len() == 1;
    let Some(calls) = calls.filter(|it| is_total && !it.is_empty()) else { return Ok(otherwise) };
    // Each search would evaluate a remaining filter again, possibly for all rows.
    let is_exact = |it: &OrderedScan| it.scan.searching.iter().all(|it| it.used.is_none());
    let Some(scan) = OrderedScan::new(builder, input)?.filter(is_exact) else {
        return Ok(otherwise);
    };
    Ok(Box::new(Extremes { scan, calls, otherwise, is_searching: None }))
}

/// If `plan` is a scan or a projection to columns of a scan, returns the scan and the table column of each output.
fn scanned(plan: &Plan) -> Option<(&Plan, Vec<usize>)> {
    match &plan.node {
        PlanNode::Scan { columns, .. } => Some((plan, columns.clone())),
        PlanNode::Project { input, expressions } => {
            let PlanNode::Scan { columns, .. } = &input.node else { return None };
            let output = |it: &Expr| columns.get(references::column_at(it, 0)?.0).copied();
            Some((&**input, expressions.iter().map(output).collect::<Option<Vec<usize>>>()?))
        }
        _ => None,
    }
}

/// If `expression` is a column of `plan` that a search can order by, returns its position in the plan's row and in the
/// table.
fn column(plan: &Plan, expression: &Expr) -> Option<(usize, usize)> {
    let (position, _) = references::column_at(expression, 0)?;
    Some((position, Search::column(&scanned(plan)?.1, position)?))
}

impl OrderedScan {
    /// Returns `None` unless `root` scans a packed table and is cheap to compile a second time.
    fn new(builder: &mut Builder<'_>, root: &Plan) -> Result<Option<Self>> {
        let Some((plan, output)) = scanned(root) else { return Ok(None) };
        let PlanNode::Scan { relation, columns, access, .. } = &plan.node else { return Ok(None) };
        let mut qualifies = relation.keeps_columns(columns) && !matches!(access, ScanAccess::Count);
        walk::expressions(&plan.node, &mut |expr| qualifies = qualifies && is_shallow(expr));
        if !qualifies {
            return Ok(None);
        }
        let mut scan = Scan::new(builder, plan)?;
        if let Some(searching) = &mut scan.searching {
            searching.output = output;
        }
        let mut counters: Vec<Arc<Counters>> = builder.counters(plan).into_iter().collect();
        if !std::ptr::eq(plan, root) {
            counters.extend(builder.counters(root));
        }
        Ok(Some(Self { scan, counters, is_first_batch: true }))
    }

    /// Starts a search in the order of `keys`, and returns whether it could.
    fn start(&mut self, keys: &[OrderKey], env: &Env<'_>) -> Result<bool> {
        let Some(searching) = &mut self.scan.searching else { return Ok(false) };
        keys.clone_into(&mut searching.search.sort);
        self.is_first_batch = true;
        if self.scan.filter.as_ref().is_some_and(Compiled::is_never_true) {
            return Ok(false);
        }
        let accesses = self.scan.source.accesses(env)?;
        self.scan.search(&accesses, env)
    }

    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        if self.counters.is_empty() {
            return self.scan.next(env);
        }
        let (batch, took) = env.timed(|| self.scan.next(env));
        let batch = batch?;
        let rows = batch.as_ref().map_or(0, |batch| batch.rows);
        let is_first = std::mem::take(&mut self.is_first_batch);
        for counters in &self.counters {
            counters.record(is_first, rows, took);
        }
        Ok(batch)
    }
}

impl Operator for Sorted {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let is_searching = match self.is_searching {
            Some(is_searching) => is_searching,
            None => *self.is_searching.insert(self.scan.start(&self.keys, &env)?),
        };
        if is_searching { self.scan.next(env) } else { self.otherwise.next(env) }
    }

    fn rewind(&mut self) {
        self.scan.scan.rewind();
        self.otherwise.rewind();
        self.is_searching = None;
    }

    fn bound(&mut self, rows: usize) {
        self.scan.scan.bound(rows);
        self.otherwise.bound(rows);
    }

    fn bound_with_ties(&mut self, rows: usize, keys: usize) {
        self.otherwise.bound_with_ties(rows, keys);
    }
}

impl Extremes {
    /// Returns the result row, or `None` if a search is impossible.
    fn search(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let env = env.with_row_hint(1);
        let mut values = Vec::with_capacity(self.calls.len());
        for (position, key) in &self.calls {
            self.scan.scan.rewind();
            if !self.scan.start(&[*key], &env)? {
                return Ok(None);
            }
            let first = self.scan.next(env)?;
            values.push(first.map_or(Datum::Null, |mut batch| batch.values.swap_remove(*position)));
        }
        Ok(Some(Batch { width: values.len(), rows: 1, values }))
    }
}

impl Operator for Extremes {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        if self.is_searching.is_none() {
            let found = self.search(env)?;
            self.is_searching = Some(found.is_some());
            if found.is_some() {
                return Ok(found);
            }
        }
        if self.is_searching == Some(true) { Ok(None) } else { self.otherwise.next(env) }
    }

    fn rewind(&mut self) {
        self.otherwise.rewind();
        self.is_searching = None;
    }
}
