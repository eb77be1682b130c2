//! The rule-based query optimiser. It rewrites a plan from the binder into an equivalent plan that is cheaper to
//! execute.
//!
//! 1. [`grouping`] lowers `GROUPING(..)` to a lookup by grouping set number.
//! 2. [`unnest`] turns `EXISTS` and `IN` predicates into semi and anti joins.
//! 3. [`pushdown`] moves predicates through projections, joins and set operations into scans, and turns outer joins
//!    into inner joins where a predicate allows it. It calls [`join_order`] to order inner joins.
//! 4. [`prune`] removes unused columns.
//! 5. [`access`] chooses indexes and index nested loop joins, removes sorts that an index satisfies, and uses
//!    maintained row counts.
//!
//! Plans are cached, so the optimiser sees neither snapshots nor parameter values, and each choice must be valid for
//! all of them. Decisions that depend on a parameter are made when execution starts. The only statistic is
//! [`crate::relation::Relation::estimate`].
//!
//! A rewrite that duplicates expressions checks with [`copying`] first, which bounds the growth of the plan.

mod access;
mod copying;
mod ctid;
pub(crate) mod estimate;
mod grouping;
mod index_choice;
mod join_order;
mod nulls;
mod prune;
mod pushdown;
mod relations;
mod unnest;

pub use relations::relations;
pub(crate) use relations::relations_read;

use crate::budget::PlanningBudget;
use crate::error::Result;
use crate::plan::{Expr, Plan, PlanNode, size, walk};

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
    access::choose(&mut plan, budget);
    plan
}

/// Applies unnesting, pushdown and pruning. Access paths are chosen afterwards, in one pass over the whole plan.
fn rewrite(mut plan: Plan, budget: &PlanningBudget) -> Plan {
    if budget.is_interrupted() {
        return plan;
    }
    plan = unnest::unnest(plan, budget);
    rewrite_subqueries(&mut plan, budget);
    let plan = pushdown::push(plan, Vec::new(), budget);
    if budget.is_interrupted() { plan } else { prune::prune_root(plan) }
}

/// Rewrites the plan of each subquery and CTE independently.
fn rewrite_subqueries(plan: &mut Plan, budget: &PlanningBudget) {
    fn of_expression(expr: &mut Expr, budget: &PlanningBudget) {
        walk::parts_mut(expr, &mut |part| of_expression(part, budget));
        if let Expr::Subquery(subquery) = expr {
            rewrite_in_place(&mut subquery.plan, budget);
        }
    }
    walk::expressions_mut(&mut plan.node, &mut |expr| of_expression(expr, budget));
    if let PlanNode::With { ctes, body } = &mut plan.node {
        for (_, cte) in ctes {
            rewrite_in_place(std::sync::Arc::make_mut(cte), budget);
        }
        rewrite_subqueries(body, budget);
        return;
    }
    walk::inputs_mut(&mut plan.node, &mut |input, _| rewrite_subqueries(input, budget));
}

fn rewrite_in_place(plan: &mut Plan, budget: &PlanningBudget) {
    *plan = rewrite(take(plan), budget);
}

/// Returns an empty placeholder plan.
fn nothing() -> Plan {
    Plan::new(PlanNode::Values(Vec::new()), Vec::new())
}

/// Moves a plan out of its parent, leaving a placeholder.
fn take(plan: &mut Plan) -> Plan {
    std::mem::replace(plan, nothing())
}
