//! Determines which plans PostgreSQL can scan backward. A cursor over such a plan can fetch backward even without
//! `SCROLL`.

use super::{Plan, PlanNode, SetOperationKind};

/// Whether a cursor over `plan` can fetch backward if it was declared with neither `SCROLL` nor `NO SCROLL`.
pub fn scans_backward(plan: &Plan) -> bool {
    match &plan.node {
        PlanNode::Scan { .. }
        | PlanNode::CteScan { .. }
        | PlanNode::FunctionScan { .. }
        | PlanNode::RecursiveUnion { .. }
        | PlanNode::Sort { .. } => true,
        // PostgreSQL plans a single row as a Result node, which cannot scan backward.
        PlanNode::Values(rows) => rows.len() > 1,
        PlanNode::Project { input, .. }
        | PlanNode::Filter { input, .. }
        | PlanNode::Limit { input, .. }
        | PlanNode::With { body: input, .. } => scans_backward(input),
        PlanNode::SetOperation { kind, all, left, right } => {
            *kind == SetOperationKind::Union
                && *all
                && scans_backward(left)
                && scans_backward(right)
        }
        PlanNode::ProjectSet { .. }
        | PlanNode::Join { .. }
        | PlanNode::Aggregate { .. }
        | PlanNode::Window { .. }
        | PlanNode::Distinct { .. } => false,
    }
}
