//! What expressions and plans refer to, and how references change when an expression moves to another row. Levels are
//! counted as in [`walk`](super::walk).

use std::collections::BTreeSet;

use super::walk::{each_plan, transform, transform_plan, visit, visit_plan};
use super::{Expr, Plan, PlanNode};
use crate::types::PgType;
use crate::types::functions::Volatility;

/// The column of the row in question that an expression at some level is, if it is one.
pub(crate) fn column_at(expr: &Expr, level: usize) -> Option<(usize, PgType)> {
    match expr {
        Expr::Column(column, ty) if level == 0 => Some((*column, *ty)),
        Expr::Outer { depth, column, ty } if level > 0 && *depth == level => Some((*column, *ty)),
        _ => None,
    }
}

/// The columns of its row that an expression refers to.
pub(crate) fn columns(expr: &Expr) -> BTreeSet<usize> {
    let mut columns = BTreeSet::new();
    collect_columns(expr, &mut columns);
    columns
}

/// Whether an expression refers to its row at all.
pub(crate) fn uses_row(expr: &Expr) -> bool {
    let mut uses = false;
    visit(expr, 0, &mut |expr, level| uses |= column_at(expr, level).is_some());
    uses
}

/// Adds the columns of its row that an expression refers to.
pub(crate) fn collect_columns(expr: &Expr, columns: &mut BTreeSet<usize>) {
    visit(expr, 0, &mut |expr, level| {
        columns.extend(column_at(expr, level).map(|(column, _)| column));
    });
}

/// The columns of enclosing rows that a plan refers to: depth, counted from the plan, and column.
pub(crate) fn outer_references(plan: &Plan) -> BTreeSet<(usize, usize)> {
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

/// Whether an expression gives the same value whenever it is evaluated over the same row.
pub(crate) fn is_repeatable(expr: &Expr) -> bool {
    let mut repeatable = true;
    visit(expr, 0, &mut |expr, _| repeatable &= !is_volatile_call(expr));
    repeatable
}

/// The same for a plan and its enclosing rows.
pub(crate) fn is_repeatable_plan(plan: &Plan) -> bool {
    let mut repeatable = true;
    visit_plan(plan, 0, &mut |expr, _| repeatable &= !is_volatile_call(expr));
    repeatable
}

fn is_volatile_call(expr: &Expr) -> bool {
    matches!(expr, Expr::Call(call) if call.function.volatility == Volatility::Volatile)
}

/// Whether an expression is a constant or a column, so that a copy of it costs nothing to evaluate.
pub(crate) fn is_leaf(expr: &Expr) -> bool {
    matches!(expr, Expr::Column(..) | Expr::Outer { .. } | Expr::Literal(..) | Expr::Parameter(..))
}

/// Whether an expression holds a subquery.
pub(crate) fn has_subquery(expr: &Expr) -> bool {
    let mut found = false;
    visit(expr, 0, &mut |expr, _| found |= matches!(expr, Expr::Subquery(_)));
    found
}

/// Whether a value is known without any row.
pub(crate) fn is_rowless(expr: &Expr) -> bool {
    columns(expr).is_empty() && !has_subquery(expr) && is_repeatable(expr)
}

/// The common table expressions that a plan reads.
pub(crate) fn ctes_read(plan: &Plan) -> BTreeSet<usize> {
    let mut read = BTreeSet::new();
    each_plan(plan, &mut |plan| {
        if let PlanNode::CteScan { cte, .. } = plan.node {
            read.insert(cte);
        }
    });
    read
}

/// The name of a common table expression, as those who read it know it.
pub(crate) fn cte_name(plan: &Plan, number: usize) -> Option<&str> {
    let mut found = None;
    each_plan(plan, &mut |plan| {
        if let PlanNode::CteScan { cte, name } = &plan.node
            && *cte == number
        {
            found = Some(&**name);
        }
    });
    found
}

/// Moves an expression `by` rows further in: its columns become columns of the row `by` queries out.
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

/// Moves a condition over a lateral side's rows into that side, where enclosing rows are one further out.
pub(crate) fn shift_out_references(expr: &mut Expr) {
    transform(expr, 0, &mut |expr, level| {
        if let Expr::Outer { depth, .. } = expr
            && *depth > level
        {
            *depth += 1;
        }
    });
}

/// Replaces the columns of an expression's row by other columns of its new row.
pub(crate) fn renumber(expr: &mut Expr, f: &dyn Fn(usize) -> usize) {
    transform(expr, 0, &mut |expr, level| match expr {
        Expr::Column(column, _) if level == 0 => *column = f(*column),
        Expr::Outer { depth, column, .. } if level > 0 && *depth == level => *column = f(*column),
        _ => {}
    });
}

/// Replaces the columns of an expression's row by expressions over its new row.
pub(crate) fn substitute(expr: &mut Expr, replacements: &[Expr]) {
    transform(expr, 0, &mut |expr, level| {
        if let Some((column, _)) = column_at(expr, level) {
            let mut replacement = replacements[column].clone();
            shift_in(&mut replacement, level);
            *expr = replacement;
        }
    });
}

/// Takes away a row between a plan and the rows outside: a lateral row that nothing refers to.
pub(crate) fn lower_plan(plan: &mut Plan) {
    transform_plan(plan, 0, &mut |expr, level| {
        if let Expr::Outer { depth, .. } = expr
            && *depth > level
        {
            *depth -= 1;
        }
    });
}

/// Makes an expression at a level a reference to another column of the row in question.
pub(crate) fn set_column(expr: &mut Expr, to: usize) {
    if let Expr::Column(column, _) | Expr::Outer { column, .. } = expr {
        *column = to;
    }
}
