//! Finds the columns and CTEs that expressions and plans refer to, and adjusts column references when an expression
//! moves within a plan. See [`walk`](super::walk) for the definition of *level*.

use std::collections::BTreeSet;

use rotabase_values::PgType;
use rotabase_values::functions::Volatility;

use super::walk::{
    any_at_level, any_expression, any_in_plan, any_node, each_plan, transform, transform_plan,
    visit, visit_plan,
};
use super::{Expr, Plan, PlanNode, ScanAccess};

/// Returns the position and type of the column if `expr`, nested `level` levels deep, refers directly to the row at
/// level 0.
pub fn column_at(expr: &Expr, level: usize) -> Option<(usize, PgType)> {
    match expr {
        Expr::Column(column, ty) if level == 0 => Some((*column, *ty)),
        Expr::Outer { depth, column, ty } if level > 0 && *depth == level => Some((*column, *ty)),
        _ => None,
    }
}

/// Returns the input columns that an expression refers to.
pub fn columns(expr: &Expr) -> BTreeSet<usize> {
    let mut columns = BTreeSet::new();
    collect_columns(expr, &mut columns);
    columns
}

/// Whether an expression refers to any input column.
pub fn uses_row(expr: &Expr) -> bool {
    any_at_level(expr, |it, level| column_at(it, level).is_some())
}

/// Adds the input columns that an expression refers to to `columns`.
pub(crate) fn collect_columns(expr: &Expr, columns: &mut BTreeSet<usize>) {
    visit(expr, 0, &mut |expr, level| {
        columns.extend(column_at(expr, level).map(|(column, _)| column));
    });
}

/// Returns a plan's references to enclosing rows as `(depth, column)`, with the depth relative to the plan.
pub fn outer_references(plan: &Plan) -> BTreeSet<(usize, usize)> {
    let mut references = BTreeSet::new();
    visit_plan(plan, 0, &mut |expr, level| {
        if let Expr::Outer { depth, column, .. } = expr
            && *depth > level
        {
            references.insert((depth - level, *column));
        }
    });
    references
}

/// Whether an expression calls no volatile function, so that it always yields the same value for the same row.
pub fn is_repeatable(expr: &Expr) -> bool {
    !any_expression(expr, is_volatile_call)
}

/// Whether a plan calls no volatile function, so that it always yields the same rows for the same enclosing rows.
pub(crate) fn is_repeatable_plan(plan: &Plan) -> bool {
    !any_in_plan(plan, is_volatile_call)
}

/// Whether a plan reads a relation whose first row can take long to compute.
pub(crate) fn reads_expensive(plan: &Plan) -> bool {
    any_node(plan, |it| matches!(it, PlanNode::Scan { relation, .. } if relation.is_expensive()))
}

/// Whether a plan looks up at most one row by a unique key.
pub(crate) fn is_key_lookup(plan: &Plan) -> bool {
    matches!(&plan.node, PlanNode::Scan { relation, access: ScanAccess::Index { index, prefix, .. }, .. }
        if relation.is_key(*index, prefix.len()))
}

/// Whether a plan calls a function that can wait, for example for a lock.
pub fn may_wait(plan: &Plan) -> bool {
    any_in_plan(plan, |expr| matches!(expr, Expr::Call(it) if it.function.waits))
}

fn is_volatile_call(expr: &Expr) -> bool {
    matches!(expr, Expr::Call(call) if call.function.volatility == Volatility::Volatile)
}

/// Whether an expression is a literal, a parameter or a column reference, so that a copy of it costs nothing to
/// evaluate.
pub fn is_leaf(expr: &Expr) -> bool {
    matches!(expr, Expr::Column(..) | Expr::Outer { .. } | Expr::Literal(..) | Expr::Parameter(..))
}

/// Whether an expression contains a subquery.
pub fn has_subquery(expr: &Expr) -> bool {
    any_expression(expr, |it| matches!(it, Expr::Subquery(_)))
}

/// Whether an expression can be evaluated once without an input row: it has no input columns, subqueries or volatile
/// calls.
pub(crate) fn is_row_independent(expr: &Expr) -> bool {
    columns(expr).is_empty() && !has_subquery(expr) && is_repeatable(expr)
}

/// Returns the numbers of the CTEs that a plan reads.
pub fn ctes_read(plan: &Plan) -> BTreeSet<usize> {
    let mut read = BTreeSet::new();
    each_plan(plan, &mut |plan| {
        if let PlanNode::CteScan { cte, .. } = plan.node {
            read.insert(cte);
        }
    });
    read
}

/// Returns the name of CTE `number`, if the plan reads that CTE.
pub(crate) fn cte_name(plan: &Plan, number: usize) -> Option<&str> {
    let mut found = None;
    each_plan(plan, &mut |plan| {
        if let PlanNode::CteScan { cte, name, .. } = &plan.node
            && *cte == number
        {
            found = Some(&**name);
        }
    });
    found
}

/// Adjusts an expression that moves `by` query levels deeper. Its input columns become outer references of depth `by`.
pub(crate) fn shift_in(expr: &mut Expr, by: usize) {
    if by == 0 {
        return;
    }
    transform(expr, 0, &mut |expr, level| match expr {
        Expr::Column(column, ty) if level == 0 => {
            *expr = Expr::Outer { depth: by, column: *column, ty: *ty }
        }
        Expr::Outer { depth, .. } if *depth >= level.max(1) => *depth += by,
        _ => {}
    });
}

/// Increments the depth of outer references in a condition that moves into the right side of a lateral join, where the
/// left row adds one level.
pub(crate) fn shift_out_references(expr: &mut Expr) {
    transform(expr, 0, &mut |expr, level| {
        if let Expr::Outer { depth, .. } = expr
            && *depth > level
        {
            *depth += 1;
        }
    });
}

/// Maps the input column numbers of an expression through `f`.
pub fn renumber(expr: &mut Expr, f: &dyn Fn(usize) -> usize) {
    transform(expr, 0, &mut |expr, level| {
        if let Some((column, _)) = column_at(expr, level) {
            set_column(expr, f(column));
        }
    });
}

/// Replaces each reference to input column `i` with `replacements[i]`.
pub(crate) fn substitute(expr: &mut Expr, replacements: &[Expr]) {
    transform(expr, 0, &mut |expr, level| {
        if let Some((column, _)) = column_at(expr, level) {
            let mut replacement = replacements[column].clone();
            shift_in(&mut replacement, level);
            *expr = replacement;
        }
    });
}

/// Decrements the depth of a plan's outer references after an unreferenced lateral row has been removed.
pub fn remove_lateral_level(plan: &mut Plan) {
    transform_plan(plan, 0, &mut |expr, level| {
        if let Expr::Outer { depth, .. } = expr
            && *depth > level
        {
            *depth -= 1;
        }
    });
}

/// Increments the depth of a plan's outer references by `levels`, for a plan that moves that many query levels deeper.
pub(crate) fn add_levels(plan: &mut Plan, levels: usize) {
    transform_plan(plan, 0, &mut |expr, level| {
        if let Expr::Outer { depth, .. } = expr
            && *depth > level
        {
            *depth += levels;
        }
    });
}

/// Whether an expression refers to the row of the immediately enclosing query.
pub(crate) fn uses_enclosing_row(expr: &Expr) -> bool {
    any_at_level(expr, |it, level| matches!(it, Expr::Outer { depth, .. } if *depth == level + 1))
}

/// Whether an expression refers to the row of any enclosing query.
pub(crate) fn is_correlated(expr: &Expr) -> bool {
    any_at_level(expr, |it, level| matches!(it, Expr::Outer { depth, .. } if *depth > level))
}

/// Whether a second operator for an expression adds little work, because none of its subqueries has another.
pub(crate) fn is_shallow(expr: &Expr) -> bool {
    !any_at_level(expr, |it, level| level > 0 && matches!(it, Expr::Subquery(_)))
}

/// Sets the column number of an input or outer column reference.
pub fn set_column(expr: &mut Expr, to: usize) {
    if let Expr::Column(column, _) | Expr::Outer { column, .. } = expr {
        *column = to;
    }
}

/// Returns whether an expression depends only on its row and the statement, so that any thread can evaluate it at any
/// time.
pub(crate) fn is_row_local(expr: &Expr) -> bool {
    !any_expression(expr, needs_context)
}

/// Whether all expressions of a plan are [row-local](is_row_local), so that it can be compiled and run at any time.
pub(crate) fn is_self_contained(plan: &Plan) -> bool {
    !any_in_plan(plan, needs_context)
}

fn needs_context(expr: &Expr) -> bool {
    matches!(expr, Expr::Outer { .. } | Expr::Subquery(_)) || is_volatile_call(expr)
}
