//! Chooses by cost how each join runs.
//!
//! A join hashes its right input unless lookups are cheaper. For lookups, the join becomes lateral and its condition is
//! pushed into the right input, where it bounds the scans by the values of each left row. That input may be a scan, or
//! a small plan such as a view or a grouped subquery.

use std::sync::Arc;

use super::estimate::{
    self, Estimate, JoinEstimate, OuterRows, cost, fan_out, lateral_conditions, lookups_cost,
};
use super::lateral::{LOOKUP_NODES_MAX, Side};
use super::neighbours::NeighbourLookup;
use super::predicate::{Compared, compare};
use super::{nulls, ordered_join, pushdown, shape};
use crate::budget::PlanningBudget;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, SubqueryKind, references, size, walk};

/// An input that costs less, such as a table of ten rows, is always hashed. Lookups could gain almost nothing.
const INPUT_COST_MIN: f64 = 8.0;

/// A lookup must be this many times cheaper than reading the whole input. Otherwise the condition has not narrowed it.
const LOOKUP_GAIN_MIN: f64 = 2.0;

/// Chooses the join methods of a plan, including its subqueries and CTEs.
pub(super) fn choose(plan: &mut Plan, budget: &PlanningBudget) {
    choose_for(plan, None, budget);
}

/// `wanted` is the number of rows after which the consumer of `plan` is expected to stop, if it stops early.
fn choose_for(plan: &mut Plan, wanted: Option<f64>, budget: &PlanningBudget) {
    visit(plan, wanted, budget);
    finish(plan, wanted, budget);
}

/// Returns how many rows of its first input a node needs in order to return `wanted` rows, if that is known.
fn wanted_of_input(node: &PlanNode, wanted: Option<f64>) -> Option<f64> {
    match node {
        PlanNode::Limit { limit: Some(limit), offset, .. } => {
            Some(estimate::row_count(limit) + offset.as_ref().map_or(0.0, estimate::row_count))
        }
        PlanNode::Project { .. }
        | PlanNode::Join { kind: JoinKind::Left, .. }
        | PlanNode::Window { sorted_keys: Some(_), .. } => wanted,
        PlanNode::Distinct { input, on: Some(keys) } => wanted.map(|wanted| {
            let all = estimate::of(input, OuterRows::NONE);
            wanted * all.rows / estimate::distinct_values(all, keys).rows
        }),
        _ => None,
    }
}

/// Chooses between hashing and lookups for the joins of a plan, without entering its subqueries.
fn visit(plan: &mut Plan, wanted: Option<f64>, budget: &PlanningBudget) {
    ordered_join::limit_by_leading_keys(plan, budget);
    if let Some(ordered) = wanted.and_then(|wanted| ordered_join::in_order(plan, wanted, budget)) {
        *plan = ordered;
    }
    if matches!(plan.node, PlanNode::Join { .. }) {
        visit_and_estimate(plan, wanted, budget);
        return;
    }
    let wanted = wanted_of_input(&plan.node, wanted);
    walk::inputs_mut(&mut plan.node, &mut |input, _| visit(input, wanted, budget));
}

/// Like [`visit`], and estimates the result. A chain of joins is thus estimated once, not once for each join.
fn visit_and_estimate(plan: &mut Plan, wanted: Option<f64>, budget: &PlanningBudget) -> Estimate {
    let of_input = wanted_of_input(&plan.node, wanted);
    let input = match &mut plan.node {
        PlanNode::Join { left: input, .. }
        | PlanNode::Project { input, .. }
        | PlanNode::Filter { input, .. } => visit_and_estimate(input, of_input, budget),
        _ => {
            visit(plan, wanted, budget);
            return estimate::of(plan, OuterRows::NONE);
        }
    };
    if !budget.is_interrupted() && use_cheapest_method(plan, &input, wanted, budget) {
        return estimate::of(plan, OuterRows::NONE);
    }
    let estimate = estimate::above(plan, input, OuterRows::NONE);
    if let PlanNode::Join { right, .. } = &mut plan.node {
        visit(right, None, budget);
    }
    estimate
}

/// An input of a join, rewritten to be looked up for each row of the other input.
struct Lookup {
    plan: Plan,
    /// The cost of the whole join, including the other input.
    cost: f64,
}

/// One way to run a join with lookups.
struct Attempt<'a> {
    /// The input that supplies the values, and the number of its rows that will be read.
    outer: &'a Estimate,
    loops: f64,
    /// The input to look up, and its estimate without the join condition.
    inner: &'a Plan,
    whole: &'a Estimate,
    kind: JoinKind,
}

impl Attempt<'_> {
    /// Plans the lookups if they cost less than `limit`. `conditions` returns the join condition for the inner input.
    fn plan(
        &self,
        conditions: impl FnOnce() -> Vec<Expr>,
        limit: f64,
        budget: &PlanningBudget,
    ) -> Option<Lookup> {
        let outer_cost = self.outer.cost_of(self.loops);
        let least_cost = outer_cost + (self.loops + 1.0) * cost::KEY_LOOKUP;
        if self.whole.cost < INPUT_COST_MIN || least_cost >= limit {
            return None;
        }
        let (nodes, is_scan) =
            (size::of_plan(self.inner), matches!(self.inner.node, PlanNode::Scan { .. }));
        if !(is_scan || nodes <= LOOKUP_NODES_MAX)
            || !references::is_repeatable_plan(self.inner)
            || !budget.allows_copy(nodes)
        {
            return None;
        }
        let mut plan = self.inner.clone();
        references::add_levels(&mut plan, 1);
        let mut plan = pushdown::push(plan, conditions(), budget);
        pushdown::push_keys_into_rules(&mut plan, budget);
        if !is_scan && !restricts_scan(&plan, 0) {
            return None;
        }

        // The joins within the input can now use lookups too, and only their final plan shows that cost.
        if walk::any_node(&plan, |it| matches!(it, PlanNode::Join { .. })) {
            visit(&mut plan, None, budget);
        }

        let each = estimate::of(&plan, self.outer.as_outer());
        let cost = outer_cost + lookups_cost(self.kind, self.loops, &each);
        let is_narrowed = lookups_cost(self.kind, 0.0, &each) * LOOKUP_GAIN_MIN < self.whole.cost;
        (cost < limit && is_narrowed).then_some(Lookup { plan, cost })
    }
}

/// Whether the enclosing row restricts a scan of a plan, which is nested `level` lateral joins deep. If it restricts
/// none, each lookup reads the same rows again.
fn restricts_scan(plan: &Plan, level: usize) -> bool {
    if matches!(plan.node, PlanNode::Scan { .. }) {
        return references::outer_references(plan).iter().any(|(depth, _)| *depth == level + 1);
    }

    let mut found = false;
    walk::inputs(&plan.node, &mut |input, deeper| found |= restricts_scan(input, level + deeper));
    found
}

/// Rewrites a join for lookups if those are cheaper than hashing. Returns whether it has replaced the left input, in
/// which case it has also visited both inputs.
fn use_cheapest_method(
    plan: &mut Plan,
    of_left: &Estimate,
    wanted: Option<f64>,
    budget: &PlanningBudget,
) -> bool {
    let PlanNode::Join { left, right, kind, on: on @ Some(_), lateral: lateral @ false } =
        &mut plan.node
    else {
        return false;
    };
    let (kind, width) = (*kind, left.columns.len());
    let conditions = on.iter().flat_map(walk::conjuncts_of).collect::<Vec<_>>();
    if matches!(kind, JoinKind::Right | JoinKind::Full)
        || !conditions.iter().all(|it| references::is_repeatable(it))
    {
        return false;
    }
    let of_right = estimate::of(right, OuterRows::NONE);
    let for_right = lateral_conditions(conditions.iter().copied(), &|it| Side::right_of(width, it));
    let join = JoinEstimate::new(of_left.as_outer(), &of_right, &for_right);
    let part = wanted.map_or(1.0, |wanted| {
        (wanted / (of_left.rows * fan_out(kind, join.matches)).max(1.0)).min(1.0)
    });
    let loops = of_left.rows * part;
    let hash_cost = of_left.cost_of(loops) + join.hash_cost(loops);
    let attempt = Attempt { outer: of_left, loops, inner: right, whole: &of_right, kind };
    let forward = attempt.plan(|| for_right, hash_cost, budget);
    let limit = forward.as_ref().map_or(hash_cost, |it| it.cost);
    let attempt = Attempt {
        outer: &of_right,
        loops: of_right.rows * part,
        inner: left,
        whole: of_left,
        kind: JoinKind::Inner,
    };
    let backward = match kind {
        JoinKind::Inner => {
            let for_left =
                || lateral_conditions(conditions.iter().copied(), &|it| Side::left_of(width, it));
            attempt.plan(for_left, limit, budget).map(|lookup| (right.take(), lookup))
        }
        JoinKind::Semi => look_up_distinct_keys(&attempt, right, &conditions, limit, budget),
        _ => None,
    };
    if let Some((outer, lookup)) = backward {
        let outer_width = outer.columns.len();
        let mut swapped = shape::join(outer, lookup.plan, JoinKind::Inner, None, true);
        walk::inputs_mut(&mut swapped.node, &mut |input, _| visit(input, None, budget));
        let mut expressions = swapped.row();
        expressions.rotate_left(outer_width);
        expressions.truncate(plan.columns.len());
        *plan = swapped.project(expressions, Arc::clone(&plan.columns));
        return true;
    }
    if let Some(lookup) = forward {
        let is_test = matches!(kind, JoinKind::Semi | JoinKind::Anti);
        **right = if is_test { shape::limit(lookup.plan, shape::bigint(1)) } else { lookup.plan };
        (*on, *lateral) = (None, true);
    }
    false
}

/// Plans a semi join of equalities as lookups in its left input, one for each distinct key of the `right` input.
/// Returns the plan of the keys and the lookup.
fn look_up_distinct_keys(
    attempt: &Attempt<'_>,
    right: &mut Plan,
    conditions: &[&Expr],
    limit: f64,
    budget: &PlanningBudget,
) -> Option<(Plan, Lookup)> {
    let width = attempt.inner.columns.len();
    let (mut keys, mut for_left) = (Vec::new(), Vec::new());
    for condition in conditions.iter().filter(|it| !references::has_subquery(it)) {
        let Compared { left, comparison, right } =
            Compared::equality(condition)?.both_ways().into_iter().find(|it| {
                nulls::is_of(it.left, &|it| it < width) && nulls::is_of(it.right, &|it| it >= width)
            })?;
        let (mut left, mut key) = (left.clone(), right.clone());
        references::shift_out_references(&mut left);
        references::renumber(&mut key, &|column| column - width);
        for_left.push(compare(
            left,
            comparison,
            Expr::Outer { depth: 1, column: keys.len(), ty: key.ty() },
        )?);
        keys.push(key);
    }
    if keys.len() < conditions.len() {
        return None;
    }
    let of_keys = estimate::distinct_values(attempt.outer.clone(), &keys);
    let lookup = Attempt { outer: &of_keys, loops: of_keys.rows, ..*attempt }.plan(
        || for_left,
        limit,
        budget,
    )?;
    let columns = shape::unnamed(keys.iter().map(Expr::ty));
    let keys = right.take().project(keys, columns);
    Some((keys.wrap(|input| PlanNode::Distinct { input, on: None }), lookup))
}

/// Makes the choices after which no condition can be pushed into a plan any more, and continues with its subqueries.
fn finish(plan: &mut Plan, wanted: Option<f64>, budget: &PlanningBudget) {
    if budget.is_interrupted() {
        return;
    }
    if let Some(window) = neighbours_by_window(plan, wanted) {
        *plan = window;
    }
    walk::subqueries_mut(&mut plan.node, &mut |subquery| {
        let wanted = matches!(subquery.kind, SubqueryKind::Exists).then_some(1.0);
        choose_for(&mut subquery.plan, wanted, budget);
    });
    // Only the cost depends on this guess, so assume that filters and joins keep most rows.
    let mut wanted = match plan.node {
        PlanNode::Filter { .. } | PlanNode::Join { .. } => wanted,
        _ => wanted_of_input(&plan.node, wanted),
    };
    walk::inputs_mut(&mut plan.node, &mut |input, _| finish(input, wanted.take(), budget));
}

/// Returns a window function to replace a lateral join that finds neighbouring rows, if that is cheaper.
fn neighbours_by_window(plan: &Plan, wanted: Option<f64>) -> Option<Plan> {
    let PlanNode::Join {
        left,
        right,
        kind: kind @ (JoinKind::Inner | JoinKind::Left),
        on: None,
        lateral: true,
    } = &plan.node
    else {
        return None;
    };
    let neighbours = NeighbourLookup::of(left, right)?;
    let mut of_left = estimate::of(left, OuterRows::NONE);
    if let Some(wanted) = wanted {
        (of_left.cost, of_left.rows) = (of_left.cost_of(wanted), of_left.rows.min(wanted));
    }
    let [lookups, window] =
        estimate::neighbour_costs(&of_left, &neighbours.scan(), OuterRows::NONE);
    (window < lookups).then(|| neighbours.as_window(plan, *kind))?
}
