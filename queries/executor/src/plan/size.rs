//! The size and the depth of expressions and plans, for the limits in [`crate::budget`].

use std::collections::BTreeMap;

use rotabase_values::Datum;
use rotabase_values::functions::Cost;

use super::{Call, Expr, Plan, PlanNode, walk};

/// The number of expression nodes that take as much memory as one plan node.
const OPERATOR_NODES: usize = 4;

/// A text literal counts as one more node per this many bytes, because each coercion of a literal reads the whole text.
const LITERAL_BYTES_PER_NODE: usize = 64;

/// The maximum weighted size ([`of_expression`]) of a [quick](is_quick_expression) expression.
const QUICK_NODES_MAX: usize = 1024;

/// The weighted size of an expression: 1 for each expression node, 1 more per [`LITERAL_BYTES_PER_NODE`] bytes of a
/// text literal, and the size of each subquery's plan.
pub fn of_expression(expr: &Expr) -> usize {
    let mut size = 1 + match expr {
        Expr::Literal(Datum::Text(text), _) => text.len() / LITERAL_BYTES_PER_NODE,
        Expr::Subquery(subquery) => of_plan(&subquery.plan),
        _ => 0,
    };
    walk::parts(expr, &mut |part| size += of_expression(part));
    size
}

/// The weighted size of one plan node without its inputs: the sizes of its expressions, plus [`OPERATOR_NODES`].
pub(crate) fn of_node(node: &PlanNode) -> usize {
    let mut size = OPERATOR_NODES;
    walk::expressions(node, &mut |expr| size += of_expression(expr));
    size
}

/// The weighted size of a plan, in units of one expression node: the sum of [`of_node`] over all its plan nodes.
pub fn of_plan(plan: &Plan) -> usize {
    let mut size = of_node(&plan.node);
    walk::inputs(&plan.node, &mut |input, _| size += of_plan(input));
    size
}

/// Whether an expression is small, has no subquery and calls only cheap functions, so that a thread that must not block
/// can evaluate it.
pub fn is_quick_expression(expr: &Expr) -> bool {
    let mut is_quick = of_expression(expr) <= QUICK_NODES_MAX;
    walk::visit(expr, 0, &mut |expr, _| {
        is_quick &= match expr {
            Expr::Subquery(_) => false,
            Expr::Call(Call { function, .. }) | Expr::Quantified { operator: function, .. } => {
                !function.waits && !matches!(function.cost, Cost::Unbounded)
            }
            _ => true,
        };
    });
    is_quick
}

/// Whether all expressions of a plan are [quick](is_quick_expression).
pub fn is_quick_to_compute(plan: &Plan) -> bool {
    let mut is_quick = true;
    walk::expressions(&plan.node, &mut |expr| is_quick &= is_quick_expression(expr));
    walk::inputs(&plan.node, &mut |input, _| is_quick &= is_quick_to_compute(input));
    is_quick
}

/// Whether a plan nests more than `depth_max` levels deep. Reading a common table expression runs its plan, so that plan
/// counts as nested in the reader. The check itself recurses no deeper than `depth_max`.
pub fn is_deeper_than(plan: &Plan, depth_max: usize) -> bool {
    Depths::default().of_plan(plan, depth_max).is_none()
}

/// The depths of the common table expressions seen so far, by number.
#[derive(Default)]
struct Depths(BTreeMap<usize, usize>);

impl Depths {
    /// Returns the depth of a plan, or `None` if it exceeds `allowed`.
    fn of_plan(&mut self, plan: &Plan, allowed: usize) -> Option<usize> {
        let below = allowed.checked_sub(1)?;
        let mut deepest = Some(0);
        match &plan.node {
            PlanNode::With { ctes, body } => {
                for (number, cte) in ctes {
                    let depth = self.of_plan(cte, below)?;
                    self.0.insert(*number, depth);
                    deepest = deepest.max(Some(depth));
                }
                deepest = deepest.max(Some(self.of_plan(body, below)?));
            }
            PlanNode::CteScan { cte, .. } => {
                deepest = Some(self.0.get(cte).copied().unwrap_or(0)).filter(|it| *it <= below);
            }
            node => walk::inputs(node, &mut |input, _| {
                deepest = deepest.and_then(|it| Some(it.max(self.of_plan(input, below)?)));
            }),
        }
        walk::expressions(&plan.node, &mut |expr| {
            deepest = deepest.and_then(|it| Some(it.max(self.of_expression(expr, below)?)));
        });
        Some(deepest? + 1)
    }

    fn of_expression(&mut self, expr: &Expr, allowed: usize) -> Option<usize> {
        let below = allowed.checked_sub(1)?;
        let mut deepest = match expr {
            Expr::Subquery(subquery) => self.of_plan(&subquery.plan, below),
            _ => Some(0),
        };
        walk::parts(expr, &mut |part| {
            deepest = deepest.and_then(|it| Some(it.max(self.of_expression(part, below)?)));
        });
        Some(deepest? + 1)
    }
}
