//! Traversal of plans and expressions. The binder, optimiser, executor and `EXPLAIN` all use these functions, so a new
//! kind of expression or node must be added here.
//!
//! The *level* of an expression is its query nesting depth relative to the start of the traversal. It starts at 0 and
//! grows by one inside each subquery and each right side of a lateral join. At a level above 0, an [`Expr::Outer`]
//! whose depth equals the level refers to the starting row. A greater depth refers to a query that encloses that row.

use std::sync::Arc;

use super::{
    AggregateCall, Expr, FrameBound, Plan, PlanNode, ProjectSetItem, ScanAccess, Subquery,
    SubqueryKind, WindowCall,
};

/// The body of [`parts`] and [`parts_mut`].
macro_rules! each_part {
    ($expr:ident, $f:ident, $iter:ident $(, $mut:tt)?) => {
        match $expr {
            Expr::Literal(..)
            | Expr::Parameter(..)
            | Expr::Column(..)
            | Expr::Outer { .. }
            | Expr::Operand(..)
            | Expr::Grouping(_) => {}
            Expr::Call(call) => call.arguments.$iter().for_each($f),
            Expr::And(inputs)
            | Expr::Or(inputs)
            | Expr::Coalesce(inputs, _)
            | Expr::Row(inputs)
            | Expr::Extreme { inputs, .. }
            | Expr::Array { elements: inputs, .. } => inputs.$iter().for_each($f),
            Expr::Not(input)
            | Expr::IsNull(input)
            | Expr::IsNotNull(input)
            | Expr::IsBool { input, .. }
            | Expr::Field { record: input, .. } => $f(input),
            Expr::IsDistinct { left, right, .. } | Expr::Quantified { left, array: right, .. } => {
                $f(left);
                $f(right);
            }
            Expr::Case { branches, otherwise, .. } => {
                for (condition, result) in branches {
                    $f(condition);
                    $f(result);
                }
                $f(otherwise);
            }
            Expr::Subscript { array, indexes, .. } => {
                $f(array);
                indexes.$iter().for_each($f);
            }
            Expr::Slice { array, bounds, .. } => {
                $f(array);
                bounds.$iter().flat_map(|(lower, upper)| lower.$iter().chain(upper)).for_each($f);
            }
            Expr::InList { input, items, .. } => {
                $f(input);
                items.$iter().for_each($f);
            }
            Expr::Let { operands, body } => {
                operands.$iter().for_each(&mut *$f);
                $f(body);
            }
            Expr::Subquery(subquery) => {
                if let SubqueryKind::Quantified { left, .. } = &$($mut)? subquery.kind {
                    left.$iter().for_each($f);
                }
            }
        }
    };
}

/// The body of [`expressions`] and [`expressions_mut`]. `$aggregate` and `$window` visit one call.
macro_rules! each_expression {
    ($node:ident, $f:ident, $aggregate:ident, $window:ident, $iter:ident $(, $mut:tt)?) => {
        match $node {
            PlanNode::Scan { access, filter, .. } => {
                match access {
                    ScanAccess::Full | ScanAccess::Count => {}
                    ScanAccess::Index { prefix, lower, upper, .. } => {
                        prefix.$iter().for_each(&mut *$f);
                        lower.$iter().chain(upper).for_each(|(bound, _)| $f(bound));
                    }
                    ScanAccess::IndexAny { keys, lower, upper, .. } => {
                        $f(keys);
                        lower.$iter().chain(upper).for_each(|(bound, _)| $f(bound));
                    }
                }
                filter.$iter().for_each($f);
            }
            PlanNode::Values(rows) => rows.$iter().flatten().for_each($f),
            PlanNode::Project { expressions, .. } => expressions.$iter().for_each($f),
            PlanNode::ProjectSet { items, .. } => items.$iter().for_each(|item| match item {
                ProjectSetItem::Expr(expr) => $f(expr),
                ProjectSetItem::Set(call) => call.arguments.$iter().for_each(&mut *$f),
            }),
            PlanNode::Filter { predicate, .. } => $f(predicate),
            PlanNode::Join { on, .. } => on.$iter().for_each($f),
            PlanNode::Aggregate { group, aggregates, .. } => {
                group.$iter().for_each(&mut *$f);
                for call in aggregates {
                    $aggregate(call, $f);
                }
            }
            PlanNode::Window { calls, .. } => calls.$iter().for_each(|call| $window(call, $f)),
            PlanNode::Sort { keys, .. } => keys.$iter().for_each(|key| $f(&$($mut)? key.expression)),
            PlanNode::Limit { limit, offset, ties, .. } => {
                limit.$iter().chain(offset).for_each(&mut *$f);
                ties.$iter().flatten().for_each(|key| $f(&$($mut)? key.expression));
            }
            PlanNode::Distinct { on, .. } => on.$iter().flatten().for_each($f),
            PlanNode::FunctionScan { calls, .. } => {
                calls.$iter().flat_map(|call| call.arguments.$iter()).for_each($f);
            }
            PlanNode::SetOperation { .. }
            | PlanNode::With { .. }
            | PlanNode::CteScan { .. }
            | PlanNode::RecursiveUnion { .. } => {}
        }
    };
}

/// The body of [`inputs`] and [`inputs_mut`]. `$cte` borrows the plan of a CTE.
macro_rules! each_input {
    ($node:ident, $f:ident, $cte:path) => {
        match $node {
            PlanNode::Scan { .. }
            | PlanNode::Values(_)
            | PlanNode::CteScan { .. }
            | PlanNode::FunctionScan { .. } => {}
            PlanNode::Project { input, .. }
            | PlanNode::ProjectSet { input, .. }
            | PlanNode::Filter { input, .. }
            | PlanNode::Aggregate { input, .. }
            | PlanNode::Window { input, .. }
            | PlanNode::Sort { input, .. }
            | PlanNode::Limit { input, .. }
            | PlanNode::Distinct { input, .. } => $f(input, 0),
            PlanNode::Join { left, right, lateral, .. } => {
                $f(left, 0);
                $f(right, usize::from(*lateral));
            }
            PlanNode::SetOperation { left, right, .. }
            | PlanNode::RecursiveUnion { start: left, step: right, .. } => {
                $f(left, 0);
                $f(right, 0);
            }
            PlanNode::With { ctes, body } => {
                for (_, plan) in ctes {
                    $f($cte(plan), 0);
                }
                $f(body, 0);
            }
        }
    };
}

/// Calls `f` for each direct child of an expression. For a subquery, visits only the left operands of `ANY` or `ALL`,
/// not the plan.
pub fn parts<'a>(expr: &'a Expr, f: &mut dyn FnMut(&'a Expr)) {
    each_part!(expr, f, iter);
}

/// Like [`parts`], but with mutable access.
pub fn parts_mut(expr: &mut Expr, f: &mut dyn FnMut(&mut Expr)) {
    each_part!(expr, f, iter_mut, mut);
}

/// Calls `f` for each top-level expression of a plan node, without visiting its inputs.
pub fn expressions<'a>(node: &'a PlanNode, f: &mut dyn FnMut(&'a Expr)) {
    each_expression!(node, f, aggregate_expressions, window_expressions, iter);
}

/// Like [`expressions`], but with mutable access.
pub fn expressions_mut(node: &mut PlanNode, f: &mut dyn FnMut(&mut Expr)) {
    each_expression!(node, f, aggregate_expressions_mut, window_expressions_mut, iter_mut, mut);
}

/// Calls `f` for each expression of an aggregate.
pub fn aggregate_expressions<'a>(call: &'a AggregateCall, f: &mut dyn FnMut(&'a Expr)) {
    call.arguments
        .iter()
        .chain(call.order.iter().map(|key| &key.expression))
        .chain(&call.filter)
        .for_each(f);
}

fn window_expressions<'a>(call: &'a WindowCall, f: &mut dyn FnMut(&'a Expr)) {
    call.arguments.iter().chain(&call.filter).chain(&call.partition).for_each(&mut *f);
    for key in &call.order {
        f(&key.expression);
    }
    for bound in [&call.frame.start, &call.frame.end] {
        if let FrameBound::Preceding(offset) | FrameBound::Following(offset) = bound {
            f(offset);
        }
    }
}

/// Like [`aggregate_expressions`], but with mutable access.
pub fn aggregate_expressions_mut(call: &mut AggregateCall, f: &mut dyn FnMut(&mut Expr)) {
    call.arguments
        .iter_mut()
        .chain(call.order.iter_mut().map(|key| &mut key.expression))
        .chain(&mut call.filter)
        .for_each(f);
}

/// Calls `f` with mutable access to each expression of a window call.
pub fn window_expressions_mut(call: &mut WindowCall, f: &mut dyn FnMut(&mut Expr)) {
    call.arguments.iter_mut().chain(&mut call.filter).chain(&mut call.partition).for_each(&mut *f);
    for key in &mut call.order {
        f(&mut key.expression);
    }
    for bound in [&mut call.frame.start, &mut call.frame.end] {
        if let FrameBound::Preceding(offset) | FrameBound::Following(offset) = bound {
            f(offset);
        }
    }
}

/// Calls `f` for each input of a plan node and the number of levels that the input adds: 1 for the right side of a
/// lateral join, otherwise 0.
pub fn inputs<'a>(node: &'a PlanNode, f: &mut dyn FnMut(&'a Plan, usize)) {
    each_input!(node, f, Arc::as_ref);
}

/// Like [`inputs`], but with mutable access. Shared CTE plans are cloned first.
pub fn inputs_mut(node: &mut PlanNode, f: &mut dyn FnMut(&mut Plan, usize)) {
    each_input!(node, f, Arc::make_mut);
}

/// Calls `f` with an expression, each of its descendants and their levels, in pre-order. Includes the plans of
/// subqueries.
pub fn visit<'a>(expr: &'a Expr, level: usize, f: &mut dyn FnMut(&'a Expr, usize)) {
    f(expr, level);
    parts(expr, &mut |part| visit(part, level, f));
    if let Expr::Subquery(subquery) = expr {
        visit_plan(&subquery.plan, level + 1, f);
    }
}

/// Applies [`visit`] to all expressions of a plan and its inputs.
pub fn visit_plan<'a>(plan: &'a Plan, level: usize, f: &mut dyn FnMut(&'a Expr, usize)) {
    expressions(&plan.node, &mut |expr| visit(expr, level, f));
    inputs(&plan.node, &mut |input, deeper| visit_plan(input, level + deeper, f));
}

/// Calls `f` with mutable access to an expression and its descendants, bottom-up.
pub fn transform(expr: &mut Expr, level: usize, f: &mut dyn FnMut(&mut Expr, usize)) {
    parts_mut(expr, &mut |part| transform(part, level, f));
    if let Expr::Subquery(subquery) = expr {
        transform_plan(&mut subquery.plan, level + 1, f);
    }
    f(expr, level);
}

/// Applies [`transform`] to all expressions of a plan and its inputs.
pub fn transform_plan(plan: &mut Plan, level: usize, f: &mut dyn FnMut(&mut Expr, usize)) {
    expressions_mut(&mut plan.node, &mut |expr| transform(expr, level, f));
    inputs_mut(&mut plan.node, &mut |input, deeper| transform_plan(input, level + deeper, f));
}

/// Calls `f` for a plan and, recursively, for all its inputs and the plans of all its subqueries.
pub fn each_plan<'a>(plan: &'a Plan, f: &mut dyn FnMut(&'a Plan)) {
    f(plan);
    inputs(&plan.node, &mut |input, _| each_plan(input, f));
    expressions(&plan.node, &mut |expr| {
        visit_subqueries(expr, &mut |subquery| each_plan(&subquery.plan, f));
    });
}

/// Returns whether `test` holds for a node that [`each_plan`] visits.
pub fn any_node(plan: &Plan, test: impl Fn(&PlanNode) -> bool) -> bool {
    let mut found = false;
    each_plan(plan, &mut |it| found = found || test(&it.node));
    found
}

/// Returns whether `test` holds for an expression that [`visit`] visits.
pub fn any_expression(expr: &Expr, test: impl Fn(&Expr) -> bool) -> bool {
    any_at_level(expr, |it, _| test(it))
}

/// Like [`any_expression`], but `test` also receives the level.
pub(crate) fn any_at_level(expr: &Expr, test: impl Fn(&Expr, usize) -> bool) -> bool {
    let mut found = false;
    visit(expr, 0, &mut |it, level| found = found || test(it, level));
    found
}

/// Returns whether `test` holds for an expression that [`visit_plan`] visits.
pub(crate) fn any_in_plan(plan: &Plan, test: impl Fn(&Expr) -> bool) -> bool {
    let mut found = false;
    visit_plan(plan, 0, &mut |it, _| found = found || test(it));
    found
}

/// Calls `f` for each subquery of an expression, without entering subquery plans.
pub fn visit_subqueries<'a>(expr: &'a Expr, f: &mut dyn FnMut(&'a Subquery)) {
    parts(expr, &mut |part| visit_subqueries(part, f));
    if let Expr::Subquery(subquery) = expr {
        f(subquery);
    }
}

/// Calls `f` with mutable access to each subquery in the expressions of a plan node, without entering subquery plans.
pub(crate) fn subqueries_mut(node: &mut PlanNode, f: &mut dyn FnMut(&mut Subquery)) {
    fn of_expression(expr: &mut Expr, f: &mut dyn FnMut(&mut Subquery)) {
        parts_mut(expr, &mut |part| of_expression(part, f));
        if let Expr::Subquery(subquery) = expr {
            f(subquery);
        }
    }
    expressions_mut(node, &mut |expr| of_expression(expr, f));
}

/// Like [`each_plan`], but with mutable access and bottom-up.
pub(crate) fn each_plan_mut(plan: &mut Plan, f: &mut dyn FnMut(&mut Plan)) {
    inputs_mut(&mut plan.node, &mut |input, _| each_plan_mut(input, f));
    subqueries_mut(&mut plan.node, &mut |subquery| each_plan_mut(&mut subquery.plan, f));
    f(plan);
}

/// Like [`transform`], but top-down. Skips the children of an expression for which `f` returns false.
pub fn descend(expr: &mut Expr, level: usize, f: &mut dyn FnMut(&mut Expr, usize) -> bool) {
    if !f(expr, level) {
        return;
    }
    parts_mut(expr, &mut |part| descend(part, level, f));
    if let Expr::Subquery(subquery) = expr {
        descend_plan(&mut subquery.plan, level + 1, f);
    }
}

/// Applies [`descend`] to all expressions of a plan, starting with those of its inputs.
pub(crate) fn descend_plan(
    plan: &mut Plan,
    level: usize,
    f: &mut dyn FnMut(&mut Expr, usize) -> bool,
) {
    inputs_mut(&mut plan.node, &mut |input, deeper| descend_plan(input, level + deeper, f));
    expressions_mut(&mut plan.node, &mut |expr| descend(expr, level, f));
}

/// Splits a condition into its `AND` operands.
pub(crate) fn conjuncts(condition: Expr) -> Vec<Expr> {
    match condition {
        Expr::And(inputs) => inputs.into_iter().flat_map(conjuncts).collect(),
        other => vec![other],
    }
}

/// Like [`conjuncts`], but borrows the condition.
pub fn conjuncts_of(condition: &Expr) -> Vec<&Expr> {
    match condition {
        Expr::And(inputs) => inputs.iter().flat_map(conjuncts_of).collect(),
        other => vec![other],
    }
}

/// Combines conditions with `AND`. Returns `None` for an empty list. A false condition replaces all others.
pub(crate) fn conjunction(mut conjuncts: Vec<Expr>) -> Option<Expr> {
    if let Some(at) = conjuncts.iter().position(Expr::is_never_true) {
        return Some(conjuncts.swap_remove(at));
    }
    match conjuncts.len() {
        0 => None,
        1 => conjuncts.pop(),
        _ => Some(Expr::And(conjuncts)),
    }
}
