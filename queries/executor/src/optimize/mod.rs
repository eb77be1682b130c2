//! The query optimiser. It rewrites a plan from the binder into an equivalent plan that is cheaper to execute.
//!
//! 1. [`grouping`] lowers `GROUPING(..)` to a lookup by grouping set number.
//! 2. [`unnest`] simplifies and sorts conditions ([`simplify`]), and turns `EXISTS` and `IN` predicates into semi and
//!    anti joins.
//! 3. [`ctes`] inlines common table expressions.
//! 4. [`pushdown`] moves predicates through projections, joins and set operations into scans, and turns outer joins
//!    into inner joins where a predicate allows it. On the way, it derives further conditions ([`transitive`],
//!    [`sargable`]) and orders lateral and inner joins ([`lateral_order`], [`join_order`]).
//! 5. [`prune`] removes unused columns and left joins, and [`constants`] removes constant sort keys.
//! 6. [`limits`] and [`eager`] move limits and aggregations below joins. [`first_rows`] reduces the input of groupings
//!    and windows of which only the first rows are returned.
//! 7. [`join_method`] chooses between hash joins and lookups.
//! 8. [`access`] chooses indexes, removes sorts that an index satisfies, and uses maintained row counts.
//!
//! Plans are cached, so the optimiser sees neither snapshots nor parameter values, and each choice must be valid for
//! all of them. Statistics ([`estimate`]) affect only the cost of a plan, never its result. A plan's
//! [`StatisticsVersions`] show when it should be made again.
//!
//! A rewrite that duplicates expressions checks with [`copying`] first, which bounds the growth of the plan.

mod access;
mod constants;
mod copying;
mod ctes;
mod ctid;
mod eager;
mod equal_keys;
pub(crate) mod estimate;
mod first_rows;
mod grouping;
pub(crate) mod histories;
mod index_choice;
mod join_method;
mod join_order;
mod lateral;
mod lateral_order;
mod limits;
mod monotone;
mod neighbours;
mod nulls;
mod ordered_join;
mod predicate;
mod prune;
mod pushdown;
mod relations;
mod restrictions;
mod sargable;
pub(crate) mod shape;
mod simplify;
mod transitive;
mod unique;
mod unnest;

use std::collections::BTreeMap;

pub(crate) use constants::is_empty;
pub(crate) use index_choice::day_bounds;
pub(crate) use relations::relations_read;
pub use relations::{StatisticsVersions, relations};
pub use restrictions::ScanRestrictions;
use rotabase_values::error::Result;

use crate::budget::PlanningBudget;
use crate::plan::{Plan, PlanNode, size, walk};

/// The work of choosing the method of one join, in the nodes that a brief [`PlanningBudget`] counts.
const JOIN_WORK: usize = 512;

/// Rewrites a bound plan into an equivalent, faster one. Every plan must be optimised before it is executed.
#[must_use]
pub fn optimize(plan: Plan) -> Plan {
    apply_rules(plan, &PlanningBudget::default())
}

/// Like [`optimize`], with the caller's planning budget. Fails only if planning is cancelled or exceeds that budget.
pub fn optimize_within(plan: Plan, budget: &PlanningBudget) -> Result<Plan> {
    if budget.is_brief() {
        budget.note_work(size::of_plan(&plan));
    }
    let plan = apply_rules(plan, budget);
    budget.check_interrupt().map(|()| plan)
}

/// Applies all rules. Once the budget is interrupted, the expensive rules leave the plan unchanged.
fn apply_rules(mut plan: Plan, budget: &PlanningBudget) -> Plan {
    grouping::lower(&mut plan);
    let mut plan = rewrite(plan, budget);
    // Most statements have no join, limit or window.
    let (mut joins, mut has_limit, mut has_window) = (0, false, false);
    walk::each_plan_mut(&mut plan, &mut |plan| {
        constants::drop_sort_keys(plan);
        joins += usize::from(matches!(plan.node, PlanNode::Join { .. }));
        has_limit |= matches!(plan.node, PlanNode::Limit { .. });
        has_window |= matches!(plan.node, PlanNode::Window { .. });
    });
    budget.note_work(joins * JOIN_WORK);
    if has_limit && !budget.is_interrupted() {
        limits::push_down(&mut plan, budget);
    }
    if (has_limit || has_window) && !budget.is_interrupted() {
        first_rows::reduce_inputs(&mut plan, budget);
    }
    if joins > 0 && !budget.is_interrupted() {
        eager::aggregate_early(&mut plan);
        join_method::choose(&mut plan, budget);
    } else if has_limit && !budget.is_interrupted() {
        // In a plan with joins, `join_method` applies this rule.
        walk::each_plan_mut(&mut plan, &mut |it| ordered_join::limit_by_leading_keys(it, budget));
    }
    access::choose(&mut plan, budget);
    plan
}

/// Applies unnesting, pushdown and pruning. Access paths are chosen afterwards, in one pass over the whole plan.
fn rewrite(mut plan: Plan, budget: &PlanningBudget) -> Plan {
    if budget.is_interrupted() {
        return plan;
    }
    plan = unnest::unnest(plan, budget);
    ctes::inline(&mut plan, budget);
    rewrite_subqueries(&mut plan, budget);
    let mut plan = pushdown::push(plan, Vec::new(), budget);
    if !budget.is_interrupted() {
        prune::prune_root(&mut plan);
    }
    plan
}

/// Rewrites the plan of each subquery and CTE independently.
fn rewrite_subqueries(plan: &mut Plan, budget: &PlanningBudget) {
    walk::subqueries_mut(&mut plan.node, &mut |it| it.plan = rewrite(it.plan.take(), budget));
    if let PlanNode::With { ctes, body } = &mut plan.node {
        let mut sizes = BTreeMap::new();
        for (number, cte) in ctes {
            let cte = std::sync::Arc::make_mut(cte);
            ctes::note_sizes(cte, &sizes);
            *cte = rewrite(cte.take(), budget);
            sizes.insert(*number, estimate::rows(cte));
        }
        ctes::note_sizes(body, &sizes);
        rewrite_subqueries(body, budget);
        return;
    }
    walk::inputs_mut(&mut plan.node, &mut |input, _| rewrite_subqueries(input, budget));
}
