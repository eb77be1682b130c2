//! Reduces the input of a grouping or a window function when only the first rows of an order are returned.
//!
//! Cached columns return a scan's rows in any order without reading all of them. The rewrites read that order only up
//! to the last group or partition that can contribute to the result:
//!
//! - A grouping under `ORDER BY .. LIMIT` finds the first distinct values of the leading sort keys, and looks up the
//!   rows of each value. If each group is one row of a table with its left joins, only the first such rows are joined.
//! - A window under `ORDER BY .. LIMIT` on its partition keys reads up to the end of the last needed partition. If
//!   the order continues with that of the window, it reads only as far as its calls look ahead.
//! - `DISTINCT` under `ORDER BY .. LIMIT` reads up to its last row. Without an order, it first tries a few rows.
//! - A window without partitions streams its input in its own order, if it is under a `LIMIT` in that order or under an
//!   upper bound on `row_number` or `rank`. The operator determines how far its calls look ahead.
//!
//! The original operators, sorts and filters stay in the plan and run on the reduced input.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_values::functions::WindowKind;
use rotabase_values::functions::bounds::{End, ROWS_CONSUMED};
use rotabase_values::{Datum, PgType};

use super::estimate::{self, Estimate, OuterRows, values};
use super::lateral::LOOKUP_NODES_MAX;
use super::limits::ConsumedRows;
use super::predicate::{self, Compared, cast, compare, ends};
use super::{ordered_join, pushdown, shape, unique};
use crate::budget::PlanningBudget;
use crate::exec::expression::comparison::Comparison;
use crate::exec::search::Search;
use crate::plan::equality::same;
use crate::plan::{
    Expr, FrameBound, FrameUnit, JoinKind, Plan, PlanNode, SetOperationKind, SortKey, WindowCall,
    references, size, walk,
};

/// The least factor by which the input of a grouping must shrink. The remaining rows are read twice and one at a time,
/// whereas the whole input would be aggregated on columns.
const GROUPING_REDUCTION_MIN: f64 = 64.0;

/// The least factor by which the input of a window or of `DISTINCT` must shrink.
const REDUCTION_MIN: f64 = 16.0;

/// The lookups of a grouping must be this many times cheaper than grouping the whole input.
const GAIN_MIN: f64 = 4.0;

/// The number of rows in which an unsorted `DISTINCT` looks for its first results, before it groups all rows on columns.
const TRIED_ROWS: i32 = 8192;

/// The most leading keys of a window by which its input is read in order.
const WINDOW_KEYS_MAX: usize = 3;

/// The first rows of an order.
struct FirstRows {
    /// The order. Each key is a column.
    keys: Vec<SortKey>,
    /// The number of rows, as an `int8`.
    count: Expr,
    /// The estimated value of `count`.
    wanted: f64,
}

/// Applies the rewrites wherever they are valid and pay off, including in subqueries.
pub(super) fn reduce_inputs(plan: &mut Plan, budget: &PlanningBudget) {
    walk::each_plan_mut(plan, &mut |plan| {
        let reduction = match plan.node {
            PlanNode::Limit { .. } => below_limit(plan, budget),
            PlanNode::Filter { .. } => below_rank_bound(plan, budget),
            _ => None,
        };
        if let Some((input, reduced)) = reduction {
            *input = reduced;
        }
    });
}

/// If `plan` limits a grouping or a window, returns that operator or its input, and the replacement.
fn below_limit<'p>(plan: &'p mut Plan, budget: &PlanningBudget) -> Option<(&'p mut Plan, Plan)> {
    let PlanNode::Limit { input, limit: Some(limit), offset, ties } = &mut plan.node else {
        return None;
    };
    let (mut operator, mut keys) = below_projections(input, Vec::new())?;
    // Whether the limit may return any rows among those that tie on `keys`.
    let mut ignores_ties = ties.is_none();
    if matches!(operator.node, PlanNode::Sort { .. }) {
        let PlanNode::Sort { input, keys: all } = &mut operator.node else { return None };
        (operator, keys) = below_projections(input, all.clone())?;
        ignores_ties &= keys.len() == all.len();
    }
    if !matches!(
        operator.node,
        PlanNode::Window { .. } | PlanNode::Aggregate { .. } | PlanNode::Distinct { on: None, .. }
    ) || (keys.is_empty() && !ignores_ties)
        || matches!(limit, Expr::Literal(Datum::Null, _))
        || !references::is_repeatable_plan(operator)
    {
        return None;
    }
    let ConsumedRows { count, estimate: wanted } = ConsumedRows::of(limit, offset.as_ref())?;
    let first = FirstRows { keys, count, wanted };
    let replacement = match &operator.node {
        PlanNode::Window { .. } => first
            .streamed(operator, budget)
            .or_else(|| ignores_ties.then(|| first.of_partitions(operator, budget))?),
        PlanNode::Aggregate { .. } => first.of_left_rows(operator, ignores_ties, budget),
        PlanNode::Distinct { input, .. } if ignores_ties => first.of_distinct(input, budget),
        _ => None,
    };
    if let Some(replacement) = replacement {
        return Some((operator, replacement));
    }
    let first = FirstRows { keys: keys_of_input(operator, &first.keys), ..first };
    match &mut operator.node {
        _ if first.keys.is_empty() => None,
        PlanNode::Window { input, .. } => first
            .ordered(input, budget)
            .map(|it| (&mut **input, first.limit(it, first.keys.clone()))),
        PlanNode::Aggregate { input, .. } | PlanNode::Distinct { input, .. } => {
            first.of_groups(input, budget).map(|reduced| (&mut **input, reduced))
        }
        _ => None,
    }
}

/// Returns the leading `keys` that are constant within each group or partition of `operator`, over its input.
fn keys_of_input(operator: &Plan, keys: &[SortKey]) -> Vec<SortKey> {
    let (input, keys) = match &operator.node {
        PlanNode::Aggregate { input, group, grouping_sets, .. } if grouping_sets.len() == 1 => {
            (input, leading_columns(keys, group))
        }
        PlanNode::Distinct { input, on: None } => (input, keys.to_vec()),
        PlanNode::Window { calls, .. } => {
            let partitions_by = |call: &WindowCall, key: &SortKey| {
                call.partition.iter().any(|it| is_same_column(it, &key.expression))
            };
            // Without a sort, any complete partitions will do.
            let any_order =
                calls.iter().flat_map(|it| &it.partition).take(1).cloned().map(SortKey::ascending);
            let keys = if keys.is_empty() { any_order.collect() } else { keys.to_vec() };
            let shared =
                keys.into_iter().take_while(|key| calls.iter().all(|it| partitions_by(it, key)));
            return shared.collect();
        }
        _ => return Vec::new(),
    };
    // A lookup by equality would miss the group of nulls.
    let can_look_up = |key: &SortKey| is_never_null(input, &key.expression);
    keys.into_iter().take_while(can_look_up).collect()
}

/// If `plan` filters a window by an upper bound on a rank, returns the window and its replacement.
fn below_rank_bound<'p>(
    plan: &'p mut Plan,
    budget: &PlanningBudget,
) -> Option<(&'p mut Plan, Plan)> {
    let PlanNode::Filter { input: window, predicate } = &mut plan.node else { return None };
    if !matches!(window.node, PlanNode::Window { .. })
        || !references::is_repeatable(predicate)
        || !references::is_repeatable_plan(window)
    {
        return None;
    }
    let PlanNode::Window { input, calls, .. } = &window.node else { return None };
    let comparisons = walk::conjuncts_of(predicate).into_iter().filter_map(Compared::of);
    let bound = comparisons.flat_map(Compared::both_ways).find(|it| {
        is_rank(it.left, input, calls)
            && ends(it.comparison).contains(&End::Upper)
            && is_integer(it.right)
    })?;
    // No rank satisfies a null or negative bound. `LIMIT` would ignore the former and reject the latter.
    let inputs = vec![cast(bound.right.clone(), PgType::Int8)?, shape::bigint(0)];
    let count = Expr::Extreme { inputs, greatest: true, ty: PgType::Int8 };
    let keys = vec![SortKey::ascending(bound.left.clone())];
    let first = FirstRows { keys, count, wanted: estimate::row_count(bound.right) };
    first.streamed(window, budget).map(|streamed| (&mut **window, streamed))
}

/// Whether an expression over the rows of a window is the result of `row_number` or `rank`.
fn is_rank(expr: &Expr, input: &Plan, calls: &[WindowCall]) -> bool {
    let call = expr.column().and_then(|it| calls.get(it.checked_sub(input.columns.len())?));
    matches!(call.and_then(|it| it.function.kind()), Some(WindowKind::RowNumber | WindowKind::Rank))
}

/// Whether a call has no partitions, and can return its first result before it has seen the last row.
fn can_stream(call: &WindowCall) -> bool {
    use WindowKind::{CumeDist, FirstValue, LastValue, NthValue, Ntile, PercentRank};
    call.partition.is_empty()
        && match call.function.kind() {
            Some(PercentRank | CumeDist | Ntile) => false,
            // Without an order, all rows are peers.
            Some(FirstValue | LastValue | NthValue) | None => {
                !matches!(call.frame.end, FrameBound::UnboundedFollowing)
                    && (call.frame.unit == FrameUnit::Rows || !call.order.is_empty())
            }
            Some(_) => true,
        }
}

/// Returns the number of rows after the current row and its peers that a call can read, if that is evident.
fn look_ahead(call: &WindowCall) -> Option<i64> {
    use WindowKind::{
        CumeDist, DenseRank, FirstValue, Lag, LastValue, Lead, NthValue, Ntile, PercentRank, Rank,
        RowNumber,
    };
    let offset = || call.arguments.get(1).map_or(Some(1), literal_integer);

    let rows = match call.function.kind() {
        Some(RowNumber | Rank | DenseRank) => 0,
        Some(PercentRank | CumeDist | Ntile) => return None,
        Some(Lead) => offset()?,
        Some(Lag) => offset()?.checked_neg()?,
        Some(FirstValue | LastValue | NthValue) | None => match &call.frame.end {
            FrameBound::CurrentRow => 0,
            FrameBound::Preceding(_) if call.frame.unit == FrameUnit::Rows => 0,
            FrameBound::Following(rows) if call.frame.unit == FrameUnit::Rows => {
                literal_integer(rows)?
            }
            _ => return None,
        },
    };
    Some(rows.max(0))
}

/// Returns the value of an integer literal, which may be cast to `bigint`.
fn literal_integer(expr: &Expr) -> Option<i64> {
    match expr {
        Expr::Literal(value, PgType::Int2 | PgType::Int4 | PgType::Int8) => value.integer(),
        Expr::Call(call) if call.function.name == "int8" => {
            literal_integer(call.arguments.first()?)
        }
        _ => None,
    }
}

/// Returns the first input of a chain of left joins, or else the plan itself.
fn leftmost(plan: &mut Plan) -> &mut Plan {
    if !matches!(plan.node, PlanNode::Join { kind: JoinKind::Left, .. }) {
        return plan;
    }
    let PlanNode::Join { left, .. } = &mut plan.node else { unreachable!("matched above") };
    leftmost(left)
}

/// Returns the number of leading keys that two orders have in common.
fn shared_keys(left: &[SortKey], right: &[SortKey]) -> usize {
    let is_same = |(left, right): &(&SortKey, &SortKey)| {
        same(&left.expression, &right.expression)
            && (left.descending, left.nulls_first) == (right.descending, right.nulls_first)
    };
    left.iter().zip(right).take_while(is_same).count()
}

/// Whether an expression is an integer constant or parameter, whose evaluation cannot fail.
fn is_integer(expr: &Expr) -> bool {
    matches!(expr.ty(), PgType::Int2 | PgType::Int4 | PgType::Int8)
        && (matches!(expr, Expr::Parameter(..)) || values::constant(expr).is_some())
}

impl FirstRows {
    /// Returns a window that streams its input and stops after the first rows, if the keys agree with its order.
    fn streamed(&self, window: &Plan, budget: &PlanningBudget) -> Option<Plan> {
        let PlanNode::Window { input, calls, sorted_keys: None } = &window.node else {
            return None;
        };
        let order = &calls.first().filter(|_| calls.iter().all(can_stream))?.order;
        let order = &order[..calls.iter().map(|it| shared_keys(&it.order, order)).min()?];
        let follows_window = self
            .keys
            .first()
            .is_none_or(|it| !it.descending && is_rank(&it.expression, input, calls));
        let (input, sorted_keys, ties) = if calls.iter().all(|it| it.order.is_empty()) {
            let rank = self.keys.iter().take(1).cloned();
            follows_window.then(|| ((**input).clone(), 0, rank.collect()))?
        } else {
            let usable = if follows_window { order.len() } else { shared_keys(&self.keys, order) };
            // In a join, one scan may supply only the leading keys.
            (1..=usable.min(WINDOW_KEYS_MAX)).rev().find_map(|keys| {
                let first =
                    Self { keys: order[..keys].to_vec(), count: self.count.clone(), ..*self };
                Some((first.ordered(input, budget)?, keys, first.keys))
            })?
        };
        let (input, sorted_keys) = (Box::new(input), Some(sorted_keys));
        let node = PlanNode::Window { input, calls: calls.clone(), sorted_keys };
        let window = Plan { node, columns: Arc::clone(&window.columns) };
        // A sort or a filter above the window would read all its rows.
        Some(if self.keys.is_empty() { window } else { self.limit(window, ties) })
    }

    /// Returns the first rows of a window with partitions, if the keys start the order in which it returns its rows.
    /// Any of the rows that tie on the keys may be returned.
    fn of_partitions(&self, window: &Plan, budget: &PlanningBudget) -> Option<Plan> {
        let PlanNode::Window { input, calls, sorted_keys: None } = &window.node else {
            return None;
        };
        let order_of = |call: &WindowCall| -> Vec<SortKey> {
            call.partition
                .iter()
                .cloned()
                .map(SortKey::ascending)
                .chain(call.order.iter().cloned())
                .collect()
        };
        let (order, partition) = calls.first().map(|it| (order_of(it), it.partition.len()))?;
        let is_same_window = |call: &WindowCall| {
            call.partition.len() == partition
                && call.order.len() == order.len() - partition
                && shared_keys(&order_of(call), &order) == order.len()
        };
        if !(1..self.keys.len()).contains(&partition)
            || shared_keys(&self.keys, &order) < self.keys.len()
            || !calls.iter().all(is_same_window)
        {
            return None;
        }

        let ahead = calls.iter().try_fold(0_i64, |most, it| Some(most.max(look_ahead(it)?)))?;
        let ahead = shape::bigint(ahead);
        let read = Self {
            keys: self.keys.clone(),
            wanted: self.wanted + estimate::row_count(&ahead),
            count: predicate::call(&ROWS_CONSUMED, vec![self.count.clone(), ahead]),
        };
        let input = Box::new(read.limit(read.ordered(input, budget)?, self.keys.clone()));

        // The last rows lack their successors, so their results must not reach the sort.
        let node = PlanNode::Window { input, calls: calls.clone(), sorted_keys: None };
        Some(shape::limit(Plan { node, columns: Arc::clone(&window.columns) }, self.count.clone()))
    }

    /// Returns a grouping that joins only the first rows of a table, if its left joins yield one group for each row.
    fn of_left_rows(
        &self,
        grouping: &Plan,
        ignores_ties: bool,
        budget: &PlanningBudget,
    ) -> Option<Plan> {
        let PlanNode::Aggregate { input, group, grouping_sets, .. } = &grouping.node else {
            return None;
        };
        let keys = leading_columns(&self.keys, group);
        if keys.is_empty()
            || !matches!(&**grouping_sets, [set] if set.len() == group.len())
            || !matches!(input.node, PlanNode::Join { kind: JoinKind::Left, .. })
            || !may_reorder(input, budget)
        {
            return None;
        }

        let mut reduced = grouping.clone();
        let PlanNode::Aggregate { input, .. } = &mut reduced.node else { return None };
        let table = leftmost(input);
        let grouped: BTreeSet<usize> = group.iter().map(Expr::column).collect::<Option<_>>()?;
        if grouped.iter().any(|it| *it >= table.columns.len())
            || !unique::has_primary_key(table, &grouped)
        {
            return None;
        }

        let is_exact = ignores_ties && keys.len() == self.keys.len();
        let first = Self { keys: keys.clone(), count: self.count.clone(), ..*self };
        let all = estimate::of(table, OuterRows::NONE);
        let ties = if is_exact { 0.0 } else { all.rows / first.groups(&all).rows };
        if (self.wanted + ties) * GAIN_MIN > all.rows {
            return None;
        }

        let sorted = shape::sort(table.take(), keys);
        *table = if is_exact {
            shape::limit(sorted, first.count)
        } else {
            self.limit(sorted, first.keys)
        };
        Some(reduced)
    }

    /// Limits a plan that is sorted by `ties` to the first rows, and those that tie with the last one.
    fn limit(&self, plan: Plan, ties: Vec<SortKey>) -> Plan {
        let (limit, ties) = (Some(self.count.clone()), Some(ties));
        plan.wrap(|input| PlanNode::Limit { input, limit, offset: None, ties })
    }

    /// Returns a plan that starts with the first distinct rows of `input`, if those are found among few rows.
    fn of_distinct(&self, input: &Plan, budget: &PlanningBudget) -> Option<Plan> {
        if !may_reorder(input, budget) {
            return None;
        }
        let (all, columns) = (estimate::of(input, OuterRows::NONE), input.row());
        let groups = estimate::distinct_values(all.clone(), &columns).rows;
        let distinct = |plan: Plan, on| plan.wrap(|input| PlanNode::Distinct { input, on });
        if self.keys.is_empty() {
            // The second branch runs only if the first one lacks enough distinct rows.
            let left = Box::new(shape::limit(input.clone(), shape::bigint(TRIED_ROWS.into())));
            let both = distinct(input.clone(), None).wrap(|right| PlanNode::SetOperation {
                kind: SetOperationKind::Union,
                all: true,
                left,
                right,
            });
            let is_likely =
                self.wanted < groups.min(all.rows / REDUCTION_MIN).min(TRIED_ROWS.into());
            return is_likely.then(|| distinct(both, None));
        }
        if self.wanted * REDUCTION_MIN > groups {
            return None;
        }
        let is_key = |it: &Expr| self.keys.iter().any(|key| is_same_column(&key.expression, it));
        let others = columns.iter().filter(|it| !is_key(it)).cloned().map(SortKey::ascending);
        let keys: Vec<SortKey> = self.keys.iter().cloned().chain(others).collect();
        let ordered = in_order(input, &keys, self.wanted * all.rows / groups, budget)?;
        Some(shape::limit(distinct(ordered, Some(columns)), self.count.clone()))
    }

    /// Returns `input` in the order of the keys, if the first rows and their ties are few.
    fn ordered(&self, input: &Plan, budget: &PlanningBudget) -> Option<Plan> {
        if !may_reorder(input, budget) {
            return None;
        }
        let all = estimate::of(input, OuterRows::NONE);
        let rows = self.wanted + all.rows / self.groups(&all).rows.max(1.0);
        if rows * REDUCTION_MIN > all.rows {
            return None;
        }
        in_order(input, &self.keys, rows, budget)
    }

    /// Returns the rows of `input` that have one of the first distinct values of the keys, if those rows are few and
    /// cheap to look up. The keys must never be null.
    fn of_groups(self, input: &Plan, budget: &PlanningBudget) -> Option<Plan> {
        if !may_reorder(input, budget) {
            return None;
        }
        let all = estimate::of(input, OuterRows::NONE);
        let groups = self.groups(&all);
        let rows = self.wanted * all.rows / groups.rows.max(1.0);
        if rows * GROUPING_REDUCTION_MIN > all.rows {
            return None;
        }
        let equality = |key: &SortKey| {
            let (column, ty) = references::column_at(&key.expression, 0)?;
            compare(key.expression.clone(), Comparison::Equal, Expr::Outer { depth: 1, column, ty })
        };
        let conditions = self.keys.iter().map(equality).collect::<Option<Vec<_>>>()?;
        let on = Some(self.expressions());
        let ordered = in_order(input, &self.keys, rows, budget)?;
        let distinct = ordered.wrap(|input| PlanNode::Distinct { input, on });
        let first = shape::limit(distinct, self.count);
        let mut lookup = input.clone();
        references::add_levels(&mut lookup, 1);
        let lookup = pushdown::push(lookup, conditions, budget);
        let of_keys = estimate::of(&first, OuterRows::NONE);
        let each = estimate::of(&lookup, of_keys.as_outer());
        // Unlike `rows`, the estimate of a lookup accounts for skewed keys.
        if self.wanted * each.rows * GROUPING_REDUCTION_MIN > all.rows
            || (of_keys.cost + self.wanted * each.cost) * GAIN_MIN > groups.cost
        {
            return None;
        }
        let join = shape::join(first, lookup, JoinKind::Inner, None, true);
        let found = join.row().split_off(input.columns.len());
        Some(join.project(found, Arc::clone(&input.columns)))
    }

    fn expressions(&self) -> Vec<Expr> {
        self.keys.iter().map(|key| key.expression.clone()).collect()
    }

    /// Estimates the grouping of all rows by the keys.
    fn groups(&self, all: &Estimate) -> Estimate {
        estimate::distinct_values(all.clone(), &self.expressions())
    }
}

/// Whether a plan is small enough to be copied, reads cached columns, and reads neither a CTE nor a past state. The
/// columns of a past state may not be cached.
fn may_reorder(plan: &Plan, budget: &PlanningBudget) -> bool {
    let (mut is_cached, mut is_excluded) = (false, false);
    walk::each_plan(plan, &mut |plan| match &plan.node {
        PlanNode::Scan { relation, columns, .. } => {
            is_cached |= relation.keeps_columns(columns);
            is_excluded |= relation.instant().is_some();
        }
        PlanNode::CteScan { .. } => is_excluded = true,
        _ => {}
    });
    let nodes = size::of_plan(plan);
    is_cached && !is_excluded && nodes <= LOOKUP_NODES_MAX && budget.allows_copy(nodes * 2)
}

/// Returns a plan that produces the first `rows` rows of `plan` in the order of `keys` without reading the others.
fn in_order(plan: &Plan, keys: &[SortKey], rows: f64, budget: &PlanningBudget) -> Option<Plan> {
    let sorted = || shape::sort(plan.clone(), keys.to_vec());
    match &plan.node {
        PlanNode::Scan { relation, columns, .. } => {
            let is_searchable = |key: &SortKey| {
                key.expression.column().and_then(|it| Search::column(columns, it)).is_some()
            };
            (relation.keeps_columns(columns) && keys.iter().all(is_searchable)).then(sorted)
        }
        PlanNode::Project { input, expressions } => {
            let below =
                Some(leading_columns(keys, expressions)).filter(|it| it.len() == keys.len());
            let ordered = in_order(input, &below?, rows, budget)?;
            Some(ordered.project(expressions.clone(), Arc::clone(&plan.columns)))
        }
        _ => ordered_join::in_order(&sorted(), rows, budget),
    }
}

/// Returns the first node below any projections, and the leading `keys` that are columns of that node. Returns `None`
/// if a projection is volatile.
fn below_projections(plan: &mut Plan, keys: Vec<SortKey>) -> Option<(&mut Plan, Vec<SortKey>)> {
    if !matches!(plan.node, PlanNode::Project { .. }) {
        return Some((plan, keys));
    }
    let PlanNode::Project { input, expressions } = &mut plan.node else { return None };
    if !expressions.iter().all(references::is_repeatable) {
        return None;
    }
    below_projections(input, leading_columns(&keys, expressions))
}

/// Rewrites `keys` over the input of `expressions`, up to the first key that is not a column of that input.
fn leading_columns(keys: &[SortKey], expressions: &[Expr]) -> Vec<SortKey> {
    let below = |key: &SortKey| {
        let expression = expressions.get(key.expression.column()?)?;
        expression.column().map(|_| SortKey { expression: expression.clone(), ..*key })
    };
    keys.iter().map_while(below).collect()
}

/// Whether `expr` is a `NOT NULL` table column that no outer join in `plan` extends with nulls.
fn is_never_null(plan: &Plan, expr: &Expr) -> bool {
    let Some((position, ty)) = references::column_at(expr, 0) else { return false };
    match &plan.node {
        PlanNode::Scan { relation, columns, .. } => {
            relation.schema().columns[columns[position]].not_null
        }
        PlanNode::Project { input, expressions } => is_never_null(input, &expressions[position]),
        PlanNode::Filter { input, .. } => is_never_null(input, expr),
        PlanNode::Join { left, right, kind, .. } => {
            match position.checked_sub(left.columns.len()) {
                None => {
                    !matches!(kind, JoinKind::Right | JoinKind::Full) && is_never_null(left, expr)
                }
                Some(at) => *kind == JoinKind::Inner && is_never_null(right, &Expr::Column(at, ty)),
            }
        }
        _ => false,
    }
}

fn is_same_column(left: &Expr, right: &Expr) -> bool {
    left.column().is_some() && left.column() == right.column()
}
