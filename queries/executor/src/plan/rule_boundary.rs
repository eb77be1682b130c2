//! Keeps the plan of a house rule apart from the query that reads it, so that an error at run time names the rule.
//!
//! The boundary is a CTE that is never inlined. Its name, which `EXPLAIN` also shows, identifies the rule.

use std::sync::Arc;

use rotabase_values::error::{SqlError, SqlState};

use super::{Expr, Inlining, Plan, PlanNode, references, walk};

/// The start of the CTE's name. The rule's name follows.
const LABEL: &str = "house rule ";

/// Encloses the plan of a rule, whose first column is `leg_id`. `cte` must be unique within the statement.
pub fn enclose(plan: Plan, rule: &str, cte: usize) -> Plan {
    let columns = Arc::clone(&plan.columns);
    let name = Arc::from(format!("{LABEL}{rule}"));
    let scan = PlanNode::CteScan { cte, name, inlining: Inlining::Never, rows: None };
    let body = Box::new(Plan { node: scan, columns: Arc::clone(&columns) });
    Plan { node: PlanNode::With { ctes: vec![(cte, Arc::new(plan))], body }, columns }
}

/// Returns the rule that the CTE of this name encloses, if any.
pub(crate) fn rule_of(cte_name: &str) -> Option<&str> {
    cte_name.strip_prefix(LABEL)
}

/// Returns the plan of the rule, if `node` is a boundary.
pub(crate) fn enclosed(node: &PlanNode) -> Option<&Plan> {
    let PlanNode::With { ctes, body } = node else { return None };
    let PlanNode::CteScan { cte, name, .. } = &body.node else { return None };
    let [(number, plan)] = ctes.as_slice() else { return None };
    (number == cte && rule_of(name).is_some()).then_some(&**plan)
}

/// Like [`enclosed`], with mutable access.
pub(crate) fn enclosed_mut(node: &mut PlanNode) -> Option<&mut Plan> {
    enclosed(node)?;
    let PlanNode::With { ctes, .. } = node else { return None };
    ctes.first_mut().map(|(_, plan)| Arc::make_mut(plan))
}

/// Whether a reader's condition moves into a rule. One on `leg_id` can use an index there. One that depends on other
/// rows stays outside, because the rule would run again for each of them.
pub(crate) fn admits(condition: &Expr) -> bool {
    let is_dependent = |it: &Expr| matches!(it, Expr::Outer { .. } | Expr::Subquery(_));
    references::columns(condition).into_iter().eq([0_usize])
        && !walk::any_expression(condition, is_dependent)
}

/// Whether a join's condition moves into a rule for lookups, which the join chooses only if they cost less.
pub(crate) fn admits_lookup(condition: &Expr) -> bool {
    references::columns(condition).into_iter().eq([0_usize])
        && references::uses_enclosing_row(condition)
        && !references::has_subquery(condition)
}

/// Adds the name of a rule to its error. A cancellation keeps its message, which clients recognise.
pub fn name_rule(error: SqlError, rule: &str) -> SqlError {
    if error.state == SqlState::QUERY_CANCELED {
        return SqlError { context: Some(format!("house rule \"{rule}\"")), ..error };
    }

    let message = format!("could not check house rule \"{rule}\": {}", error.message);
    SqlError { message, ..error }
}
