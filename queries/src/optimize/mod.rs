//! Makes a bound plan cheap to run, without changing its rows.
//!
//! 1. [`grouping`]: `GROUPING(..)` becomes a look-up by the number of the grouping set.
//! 2. [`unnest`]: `EXISTS` and `IN` conditions become semi and anti joins.
//! 3. [`pushdown`]: conditions go down as far as they can, through projections, joins and set operations into
//!    scans; outer joins become inner ones where a condition says so; [`join_order`] orders inner joins.
//! 4. [`prune`]: columns that nobody asks for are not read.
//! 5. [`access`]: scans get their index, joins look right rows up where that is cheaper than reading them all,
//!    sorts go away where an index gives the order, counts are taken from where they are maintained.
//!
//! Plans are cached, so parameters are not known here: everything chosen holds for all their values. What a
//! literal decides is decided here, what a parameter decides when the plan is opened.
//!
//! A rewrite that copies expressions asks [`copying`] first, so a plan grows by a bounded number of nodes.
//!
//! # What this module must never know
//!
//! Names, snapshots, statistics beyond [`crate::relation::Relation::estimate`].

mod access;
mod copying;
pub(crate) mod estimate;
mod grouping;
mod index_choice;
mod join_order;
mod nulls;
mod prune;
mod pushdown;
mod relations;
mod row_place;
mod unnest;

pub use relations::relations;
pub(crate) use relations::relations_read;

use crate::budget::PlanningBudget;
use crate::error::Result;
use crate::plan::{Expr, Plan, PlanNode, size, walk};

/// Rewrites a bound plan into one that gives the same rows faster. Every plan goes through here before it is run.
#[must_use]
pub fn optimize(plan: Plan) -> Plan {
    apply_rules(plan, &PlanningBudget::default())
}

/// Like [`optimize`], with the caller's budget. Fails only if that is cancelled or outgrown.
pub fn optimize_within(plan: Plan, budget: &PlanningBudget) -> Result<Plan> {
    if budget.is_brief() {
        budget.note_work(size::of_plan(&plan));
    }
    let plan = apply_rules(plan, budget);
    budget.check_interrupt().map(|()| plan)
}

/// After an interrupt the costly rules leave the plan as it is.
fn apply_rules(mut plan: Plan, budget: &PlanningBudget) -> Plan {
    grouping::lower(&mut plan);
    let mut plan = rewrite(plan, budget);
    access::choose(&mut plan, budget);
    plan
}

/// All but the choice of access paths, which looks at the whole plan at once.
fn rewrite(mut plan: Plan, budget: &PlanningBudget) -> Plan {
    if budget.is_interrupted() {
        return plan;
    }
    plan = unnest::unnest(plan, budget);
    rewrite_subqueries(&mut plan, budget);
    let plan = pushdown::push(plan, Vec::new(), budget);
    if budget.is_interrupted() { plan } else { prune::prune_root(plan) }
}

/// Rewrites the plans of subqueries and common table expressions, each by itself.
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

/// A plan to stand where another one is taken from.
fn nothing() -> Plan {
    Plan::new(PlanNode::Values(Vec::new()), Vec::new())
}

/// Takes a plan out of its place.
fn take(plan: &mut Plan) -> Plan {
    std::mem::replace(plan, nothing())
}
