//! Replaces the sort of a join under a `LIMIT` with a sort of the one scan that supplies the keys.
//!
//! Cached columns return a scan's rows in any order without reading all of them. Lookups keep the order of their outer
//! rows, so the join can stop at the limit.
//!
//! If that scan supplies only the leading keys, the join stops after the rows that tie with the last wanted one, and
//! only those rows are sorted by all keys. The same applies to a scan without a join whose later keys are computed. If
//! the lookups supply the other keys, each of them stops at the limit too.

use std::sync::Arc;

use super::estimate::{self, Estimate, OuterRows, has_cached_columns, lateral_conditions};
use super::lateral::{LOOKUP_NODES_MAX, Side};
use super::limits::ConsumedRows;
use super::{equal_keys, pushdown, shape};
use crate::budget::PlanningBudget;
use crate::exec::search::Search;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, SortKey, references, size, walk};

/// The lookups must be this many times cheaper than the sort, because the matching rows may all come late in the order.
const GAIN_MIN: f64 = 4.0;

/// The maximum number of leading keys by which a join is read in order before a sort by all keys.
const LEADING_KEYS_MAX: usize = 2;

/// The maximum number of rows of a table without cached columns that is sorted to supply the order of a join.
const SORTED_TABLE_ROWS_MAX: u64 = 10_000;

/// If `plan` limits a sort of which one scan supplies only the leading keys, reduces the input of the sort to the first
/// rows by those keys, with their ties.
pub(super) fn limit_by_leading_keys(plan: &mut Plan, budget: &PlanningBudget) {
    let PlanNode::Limit { input, limit: Some(limit), offset, ties: None } = &mut plan.node else {
        return;
    };
    let Some(rows) = ConsumedRows::of(limit, offset.as_ref()) else { return };
    let Some(sort) = sort_below_projections(input) else { return };
    let Some((mut ordered, leading)) = in_order_of_leading_keys(sort, rows.estimate, budget) else {
        return;
    };
    if let PlanNode::Sort { input, keys } = &mut sort.node {
        limit_lookups(&mut ordered, keys.clone(), &rows.count);
        **input = ordered.wrap(|input| PlanNode::Limit {
            input,
            limit: Some(rows.count),
            offset: None,
            ties: Some(leading),
        });
    }
}

/// Limits each lookup of a join to its first `count` rows by `keys`, because no later one is among the first `count`
/// rows of the join. Does nothing unless cached columns supply that order.
fn limit_lookups(plan: &mut Plan, mut keys: Vec<SortKey>, count: &Expr) {
    if !keys.iter().all(|key| matches!(key.expression, Expr::Column(..))) {
        return;
    }

    match &mut plan.node {
        PlanNode::Project { input, expressions } => {
            for key in &mut keys {
                references::substitute(&mut key.expression, expressions);
            }
            limit_lookups(input, keys, count);
        }
        PlanNode::Join {
            left,
            right,
            kind: JoinKind::Inner | JoinKind::Left,
            on: None,
            lateral: true,
        } if has_cached_columns(right) => {
            // The keys of the left row are constant within one lookup.
            let width = left.columns.len();
            keys.retain(|key| matches!(key.expression, Expr::Column(column, _) if column >= width));
            if keys.is_empty() {
                return;
            }
            for key in &mut keys {
                references::renumber(&mut key.expression, &|column| column - width);
            }

            let mut count = count.clone();
            references::shift_out_references(&mut count);
            let sorted = shape::sort(right.take(), keys);
            **right = shape::limit(sorted, count);
        }
        _ => {}
    }
}

/// Whether the first `wanted` rows of a sort would be read in the order of all its keys or of the leading ones.
pub(super) fn pays_off(plan: &mut Plan, wanted: f64, budget: &PlanningBudget) -> bool {
    sort_below_projections(plan).is_some_and(|sort| {
        in_order(sort, wanted, budget).is_some()
            || in_order_of_leading_keys(sort, wanted, budget).is_some()
    })
}

fn sort_below_projections(plan: &mut Plan) -> Option<&mut Plan> {
    if matches!(plan.node, PlanNode::Sort { .. }) {
        return Some(plan);
    }
    let PlanNode::Project { input, .. } = &mut plan.node else { return None };
    sort_below_projections(input)
}

/// Whether [`ordered`] may succeed, judging by the first node below any projections.
fn may_be_ordered(plan: &Plan) -> bool {
    match &plan.node {
        PlanNode::Project { input, .. } => may_be_ordered(input),
        PlanNode::Join { .. } | PlanNode::Filter { .. } => true,
        _ => has_cached_columns(plan),
    }
}

/// Whether a plan scans a table without cached columns that is cheap to sort as a whole.
fn is_small_scan(plan: &Plan) -> bool {
    let PlanNode::Scan { relation, .. } = &plan.node else { return false };
    !has_cached_columns(plan) && relation.estimate() <= SORTED_TABLE_ROWS_MAX
}

/// Like [`in_order`], for the order of some leading keys, which it also returns.
fn in_order_of_leading_keys(
    sort: &Plan,
    wanted: f64,
    budget: &PlanningBudget,
) -> Option<(Plan, Vec<SortKey>)> {
    let PlanNode::Sort { input, keys } = &sort.node else { return None };
    let nodes = size::of_plan(input);
    if keys.len() < 2
        || !may_be_ordered(input)
        || nodes > LOOKUP_NODES_MAX
        || !references::is_repeatable_plan(input)
        || !budget.allows_copy(nodes * (LEADING_KEYS_MAX + 1))
    {
        return None;
    }
    let ordered_by = |count: usize| ordered((**input).clone(), keys[..count].to_vec(), budget);
    if ordered_by(keys.len()).is_some() {
        return None;
    }
    let mut counts = (1..=LEADING_KEYS_MAX.min(keys.len() - 1)).rev();
    let (ordered, count) = counts.find_map(|count| Some((ordered_by(count)?, count)))?;
    let leading: Vec<Expr> = keys[..count].iter().map(|key| key.expression.clone()).collect();
    let [all, sorted] = estimates(&ordered, sort);
    let ties = all.rows / estimate::distinct_values(all.clone(), &leading).rows.max(1.0);
    let cost = all.cost_of(wanted + ties);
    (cost * GAIN_MIN < sorted.cost).then(|| (ordered, keys[..count].to_vec()))
}

/// Returns a plan that produces the rows of a sorted join in order, if its first `wanted` rows are much cheaper.
pub(super) fn in_order(sort: &Plan, wanted: f64, budget: &PlanningBudget) -> Option<Plan> {
    let PlanNode::Sort { input, keys } = &sort.node else { return None };
    let nodes = size::of_plan(input);
    if !matches!(input.node, PlanNode::Join { .. } | PlanNode::Filter { .. })
        || nodes > LOOKUP_NODES_MAX
        || !references::is_repeatable_plan(input)
        || !budget.allows_copy(nodes)
    {
        return None;
    }
    let ordered = ordered((**input).clone(), keys.clone(), budget)?;
    let [all, sorted] = estimates(&ordered, sort);
    (all.cost_of(wanted) * GAIN_MIN < sorted.cost).then_some(ordered)
}

/// Estimates two plans with the same result. The estimate of `ordered` gets the smaller row count, because a lookup
/// that rarely matches is overestimated, and the limit would then seem to be reached early.
fn estimates(ordered: &Plan, sort: &Plan) -> [Estimate; 2] {
    let [mut all, sorted] = [ordered, sort].map(|plan| estimate::of(plan, OuterRows::NONE));
    all.rows = all.rows.min(sorted.rows);
    [all, sorted]
}

/// Moves a sort down to a scan of cached columns, or to a small table that is joined with one, and turns each join on
/// the way into lookups.
fn ordered(mut plan: Plan, mut keys: Vec<SortKey>, budget: &PlanningBudget) -> Option<Plan> {
    equal_keys::prefer_cached(&mut plan, &mut keys, budget);
    let columns: Vec<usize> =
        keys.iter().map(|key| key.expression.column()).collect::<Option<_>>()?;
    match &plan.node {
        PlanNode::Scan { columns: read, .. }
            if has_cached_columns(&plan)
                && columns.iter().all(|column| Search::column(read, *column).is_some()) =>
        {
            return Some(shape::sort(plan, keys));
        }
        PlanNode::Join { left, kind: JoinKind::Inner, lateral: false, .. }
            if !columns.is_empty()
                && columns.iter().all(|column| *column >= left.columns.len()) =>
        {
            return ordered(shape::swap_inputs(plan, JoinKind::Inner), keys, budget);
        }
        _ => {}
    }
    let outputs = Arc::clone(&plan.columns);
    match plan.node {
        PlanNode::Project { input, expressions } => {
            for (key, column) in keys.iter_mut().zip(columns) {
                key.expression = expressions[column].clone();
            }
            Some(ordered(*input, keys, budget)?.project(expressions, outputs))
        }
        PlanNode::Filter { input, predicate } => {
            Some(shape::filter(ordered(*input, keys, budget)?, vec![predicate]))
        }
        PlanNode::Join { left, mut right, kind, mut on, lateral }
            if !matches!(kind, JoinKind::Right | JoinKind::Full)
                && columns.iter().all(|column| *column < left.columns.len()) =>
        {
            let width = left.columns.len();
            let left =
                if kind == JoinKind::Inner && is_small_scan(&left) && has_cached_columns(&right) {
                    shape::sort(*left, keys)
                } else {
                    ordered(*left, keys, budget)?
                };
            if !lateral {
                let conditions: Vec<Expr> = on.take().map_or_default(walk::conjuncts);
                let conditions = lateral_conditions(&conditions, &|it| Side::right_of(width, it));
                references::add_levels(&mut right, 1);
                *right = pushdown::push(*right, conditions, budget);
            }
            Some(Plan { node: shape::join(left, *right, kind, on, true).node, columns: outputs })
        }
        _ => None,
    }
}
