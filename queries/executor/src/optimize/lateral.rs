//! Moves join conditions into the right input of a lateral join.

use crate::plan::{Expr, walk};

/// The maximum weighted size of a plan other than a scan that is considered for lookups, which requires planning it
/// again.
pub(super) const LOOKUP_NODES_MAX: usize = 1024;

/// Where a column of a join's row is found when the join is lateral.
#[derive(Clone, Copy)]
pub(super) enum Side {
    /// In the enclosing row, at this position.
    Outer(usize),
    /// In the input that is looked up, at this position.
    Inner(usize),
}

impl Side {
    /// Locates a column if the right input is looked up. The left input has `left_width` columns.
    pub(super) fn right_of(left_width: usize, column: usize) -> Self {
        column.checked_sub(left_width).map_or(Self::Outer(column), Self::Inner)
    }

    /// Locates a column if the left input is looked up.
    pub(super) fn left_of(left_width: usize, column: usize) -> Self {
        column.checked_sub(left_width).map_or(Self::Inner(column), Self::Outer)
    }
}

/// Rewrites a join condition as a predicate of the input that is looked up.
pub(super) fn into_lateral(mut condition: Expr, side: &dyn Fn(usize) -> Side) -> Expr {
    walk::transform(&mut condition, 0, &mut |expr, level| match expr {
        Expr::Column(column, ty) if level == 0 => match side(*column) {
            Side::Outer(column) => *expr = Expr::Outer { depth: 1, column, ty: *ty },
            Side::Inner(position) => *column = position,
        },
        Expr::Outer { depth, column, .. } if level > 0 && *depth == level => match side(*column) {
            Side::Outer(position) => (*depth, *column) = (*depth + 1, position),
            Side::Inner(position) => *column = position,
        },
        Expr::Outer { depth, .. } if *depth > level => *depth += 1,
        _ => {}
    });
    condition
}
