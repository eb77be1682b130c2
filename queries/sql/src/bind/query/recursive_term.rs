//! Rejects self-references in the parts of a recursive term where PostgreSQL forbids them.
//!
//! Each iteration reads only the rows of the previous iteration. That is correct only if every input row contributes to
//! the output independently of the other rows.

use rotabase_executor::plan::references::ctes_read;
use rotabase_executor::plan::walk::{expressions, inputs, parts};
use rotabase_executor::plan::{Expr, JoinKind, Plan, PlanNode, SetOperationKind};
use rotabase_values::error::{Result, SqlError, SqlState};

/// Checks that the recursive term of the CTE numbered `cte` refers to that CTE only where PostgreSQL allows it. `name`
/// is the CTE's name, for the error.
pub(super) fn check_recursive_term(term: &Plan, cte: usize, name: &str) -> Result<()> {
    let message = match misuse(term, cte) {
        Some(construct) => {
            format!("recursive reference to query \"{name}\" must not appear within {construct}")
        }
        None if aggregates_reference(term, cte) => {
            "aggregate functions are not allowed in a recursive query's recursive term".to_owned()
        }
        None => return Ok(()),
    };
    Err(SqlError::new(SqlState::INVALID_RECURSION, message))
}

/// The forbidden construct that contains the recursive reference, if any.
fn misuse(plan: &Plan, cte: usize) -> Option<&'static str> {
    let reads = |plan: &Plan| ctes_read(plan).contains(&cte);
    let mut in_subquery = false;
    expressions(&plan.node, &mut |expr| in_subquery |= subquery_reads(expr, cte));
    let mut found = match &plan.node {
        _ if in_subquery => Some("a subquery"),
        PlanNode::Join { left, right, kind, .. } => {
            let in_left = matches!(kind, JoinKind::Right | JoinKind::Full) && reads(left);
            let in_right = matches!(kind, JoinKind::Left | JoinKind::Full) && reads(right);
            (in_left || in_right).then_some("an outer join")
        }
        PlanNode::SetOperation { kind: SetOperationKind::Intersect, all: true, .. } => {
            reads(plan).then_some("INTERSECT")
        }
        PlanNode::SetOperation { kind: SetOperationKind::Except, all, left, right } => {
            (reads(right) || *all && reads(left)).then_some("EXCEPT")
        }
        _ => None,
    };
    inputs(&plan.node, &mut |input, _| found = found.or_else(|| misuse(input, cte)));
    found
}

fn subquery_reads(expr: &Expr, cte: usize) -> bool {
    let mut found = matches!(expr, Expr::Subquery(it) if ctes_read(&it.plan).contains(&cte));
    parts(expr, &mut |part| found |= subquery_reads(part, cte));
    found
}

/// Whether a query has aggregates and the recursive reference in its own `FROM`.
fn aggregates_reference(plan: &Plan, cte: usize) -> bool {
    let mut found = matches!(
        &plan.node,
        PlanNode::Aggregate { input, aggregates, .. } if !aggregates.is_empty() && scans(input, cte)
    );
    inputs(&plan.node, &mut |input, _| found = found || aggregates_reference(input, cte));
    found
}

fn scans(from: &Plan, cte: usize) -> bool {
    match &from.node {
        PlanNode::CteScan { cte: read, .. } => *read == cte,
        PlanNode::Filter { input, .. } => scans(input, cte),
        PlanNode::Join { left, right, .. } => scans(left, cte) || scans(right, cte),
        _ => false,
    }
}
