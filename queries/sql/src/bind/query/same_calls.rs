//! Compares expressions that contain aggregate, window or `GROUPING` calls.
//!
//! Each such call is bound to a placeholder of its own, so two occurrences of `count(*) > 50` differ in structure. They
//! are equal if their placeholders denote equal calls.

use std::{mem, ptr};

use rotabase_executor::plan::equality::same_with_aliases;
use rotabase_executor::plan::{
    AggregateCall, Expr, Frame, FrameBound, SortKey, WindowCall, WindowCallee,
};

use crate::bind::scope::{AGGREGATES, Level, WINDOWS};

impl Level {
    /// Whether two expressions over this level are equal, apart from the numbers of their placeholders.
    pub(super) fn same(&self, left: &Expr, right: &Expr) -> bool {
        same_with_aliases(left, right, &|left, right| self.same_calls(left, right))
    }

    fn same_calls(&self, left: &Expr, right: &Expr) -> bool {
        match (left, right) {
            (Expr::Column(left, _), Expr::Column(right, _)) => {
                let placeholders = [*left, *right];
                calls(&self.aggregates, AGGREGATES, placeholders)
                    .is_some_and(|(left, right)| self.same_aggregates(left, right))
                    || calls(&self.windows, WINDOWS, placeholders)
                        .is_some_and(|(left, right)| self.same_windows(left, right))
            }
            (Expr::Grouping(left), Expr::Grouping(right)) => {
                let ([left], [right]) = (&left[..], &right[..]) else { return false };
                calls(&self.groupings, AGGREGATES, [*left, *right])
                    .is_some_and(|(left, right)| self.same_lists(&left.arguments, &right.arguments))
            }
            _ => false,
        }
    }

    fn same_aggregates(&self, left: &AggregateCall, right: &AggregateCall) -> bool {
        ptr::eq(left.function, right.function)
            && (left.distinct, left.ty) == (right.distinct, right.ty)
            && self.same_lists(&left.arguments, &right.arguments)
            && self.same_lists(left.filter.as_slice(), right.filter.as_slice())
            && self.same_orders(&left.order, &right.order)
    }

    fn same_windows(&self, left: &WindowCall, right: &WindowCall) -> bool {
        let is_same_function = match (left.function, right.function) {
            (WindowCallee::Window(left), WindowCallee::Window(right)) => ptr::eq(left, right),
            (WindowCallee::Aggregate(left), WindowCallee::Aggregate(right)) => ptr::eq(left, right),
            _ => false,
        };

        is_same_function
            && left.ty == right.ty
            && self.same_lists(&left.arguments, &right.arguments)
            && self.same_lists(left.filter.as_slice(), right.filter.as_slice())
            && self.same_lists(&left.partition, &right.partition)
            && self.same_orders(&left.order, &right.order)
            && self.same_frames(&left.frame, &right.frame)
    }

    fn same_frames(&self, left: &Frame, right: &Frame) -> bool {
        let same_bounds = |left: &FrameBound, right: &FrameBound| match (left, right) {
            (FrameBound::Preceding(left), FrameBound::Preceding(right))
            | (FrameBound::Following(left), FrameBound::Following(right)) => self.same(left, right),
            _ => mem::discriminant(left) == mem::discriminant(right),
        };

        (left.unit, left.exclusion) == (right.unit, right.exclusion)
            && same_bounds(&left.start, &right.start)
            && same_bounds(&left.end, &right.end)
    }

    fn same_orders(&self, left: &[SortKey], right: &[SortKey]) -> bool {
        let same_keys = |(left, right): (&SortKey, &SortKey)| {
            (left.descending, left.nulls_first) == (right.descending, right.nulls_first)
                && self.same(&left.expression, &right.expression)
        };
        left.len() == right.len() && left.iter().zip(right).all(same_keys)
    }

    fn same_lists(&self, left: &[Expr], right: &[Expr]) -> bool {
        left.len() == right.len() && left.iter().zip(right).all(|(a, b)| self.same(a, b))
    }
}

/// Returns the calls that two placeholders denote, if both are in `calls`, whose placeholders start at `first`.
fn calls<T>(calls: &[T], first: usize, placeholders: [usize; 2]) -> Option<(&T, &T)> {
    let [left, right] = placeholders.map(|it| calls.get(it.checked_sub(first)?));
    left.zip(right)
}
