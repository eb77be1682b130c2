//! Eager aggregation: aggregates the large right input of a left join by its join keys, before the join.
//!
//! `rotations LEFT JOIN legs .. GROUP BY rotations.name` then hashes one row for each rotation instead of each leg.

use std::sync::Arc;

use rotabase_values::PgType;
use rotabase_values::functions::{AggregateFunction, registry};

use super::estimate::{self, OuterRows};
use super::nulls::{is_null, is_of};
use super::predicate::{Compared, cast};
use super::shape;
use crate::plan::{AggregateCall, Expr, JoinKind, Plan, PlanNode, references, walk};

/// The fewest rows of the right input for which a second aggregation pays off.
const INPUT_ROWS_MIN: f64 = 1000.0;

/// The least factor by which the first aggregation must reduce the rows.
const REDUCTION_MIN: f64 = 4.0;

/// Applies the rewrite wherever it is valid and pays off, including in subqueries.
pub(super) fn aggregate_early(plan: &mut Plan) {
    walk::each_plan_mut(plan, &mut |plan| {
        if let Some(split) = Split::of(plan) {
            split.apply(plan);
        }
    });
}

/// An aggregation over a left join, divided into two stages.
struct Split {
    /// The right columns that the join condition uses, as positions in the join's row.
    keys: Vec<usize>,
    /// The group expressions of the first stage, over the right row.
    group: Vec<Expr>,
    /// The calls of the first stage, over the right row.
    partial: Vec<AggregateCall>,
    /// The calls of the second stage, over the row of the new join.
    combining: Vec<AggregateCall>,
    /// The original output columns, over the row of the second stage.
    outputs: Vec<Expr>,
}

impl Split {
    fn of(plan: &Plan) -> Option<Self> {
        let PlanNode::Aggregate { input, group, grouping_sets, aggregates } = &plan.node else {
            return None;
        };
        let PlanNode::Join { left, right, kind: JoinKind::Left, on: Some(on), lateral: false } =
            &input.node
        else {
            return None;
        };
        let width = left.columns.len();
        let is_key = |it: &Expr| {
            let mut ways = Compared::equality(it).into_iter().flat_map(Compared::both_ways);
            ways.any(|it| {
                matches!(it.left, Expr::Column(..)) && is_of(it.right, &|column| column < width)
            })
        };
        let is_valid = matches!(right.node, PlanNode::Scan { .. })
            && grouping_sets.len() == 1
            && !group.is_empty()
            && group
                .iter()
                .all(|it| is_of(it, &|column| column < width) && references::is_repeatable(it))
            && references::is_repeatable(on)
            && walk::conjuncts_of(on).into_iter().all(is_key);
        if !is_valid {
            return None;
        }
        let keys: Vec<usize> = references::columns(on).split_off(&width).into_iter().collect();
        let first_stage =
            keys.iter().map(|it| Expr::Column(it - width, input.columns[*it].ty)).collect();
        let outputs = plan.row().into_iter().take(group.len()).collect();
        let mut split =
            Self { keys, group: first_stage, partial: Vec::new(), combining: Vec::new(), outputs };
        for call in aggregates {
            split.add(call, width)?;
        }
        let all = estimate::of(right, OuterRows::NONE);
        let rows = all.rows;
        let is_useful = !split.keys.is_empty()
            && rows >= INPUT_ROWS_MIN
            && estimate::distinct_values(all, &split.group).rows * REDUCTION_MIN <= rows;
        is_useful.then_some(split)
    }

    /// Divides one call. Returns `None` if that is impossible.
    fn add(&mut self, call: &AggregateCall, width: usize) -> Option<()> {
        let is_right = |column: usize| column >= width;
        // The first stage also sees rows without a partner, so its arguments must not fail. They must be null for a
        // left row without a partner, because that row bypasses the first stage.
        let is_valid =
            |it: &Expr| is_of(it, &is_right) && cannot_fail(it) && is_null(it, &is_right);
        if call.distinct
            || call.filter.is_some()
            || !call.order.is_empty()
            || !call.arguments.iter().all(is_valid)
        {
            return None;
        }
        let (function, ty) = match (call.function.name, call.ty) {
            ("count" | "sum", PgType::Int8 | PgType::Numeric | PgType::Interval) => {
                sum_of(call.ty).map(|sum| (sum, sum.result))?
            }
            ("min" | "max", _) => (call.function, call.ty),
            _ => return None,
        };
        let mut argument = Expr::Column(width + self.keys.len() + self.partial.len(), call.ty);
        if call.function.name == "count" {
            // `count(*)` counts a left row without a partner once.
            argument = Expr::Coalesce(
                vec![argument, shape::bigint(call.arguments.is_empty().into())],
                call.ty,
            );
        }
        self.outputs.push(cast(Expr::Column(self.outputs.len(), ty), call.ty)?);
        self.combining.push(AggregateCall {
            function,
            arguments: vec![argument],
            ty,
            ..call.clone()
        });
        let mut partial = call.clone();
        partial
            .arguments
            .iter_mut()
            .for_each(|it| references::renumber(it, &|column| column - width));
        self.partial.push(partial);
        Some(())
    }

    fn apply(self, plan: &mut Plan) {
        let Self { keys, group: first_group, partial, combining, outputs } = self;
        let columns = Arc::clone(&plan.columns);
        let PlanNode::Aggregate { input, group, .. } = &mut plan.node else { return };
        let PlanNode::Join { left, right, mut on, .. } = input.take().node else { return };
        let width = left.columns.len();
        if let Some(on) = &mut on {
            references::renumber(on, &|it| {
                keys.iter().position(|key| *key == it).map_or(it, |at| width + at)
            });
        }
        let join = shape::join(
            *left,
            aggregation(*right, first_group, partial),
            JoinKind::Left,
            on,
            false,
        );
        *plan = aggregation(join, std::mem::take(group), combining).project(outputs, columns);
    }
}

fn aggregation(input: Plan, group: Vec<Expr>, aggregates: Vec<AggregateCall>) -> Plan {
    let columns =
        shape::unnamed(group.iter().map(Expr::ty).chain(aggregates.iter().map(|it| it.ty)));
    let grouping_sets = vec![(0..group.len()).collect()];
    Plan {
        node: PlanNode::Aggregate { input: Box::new(input), group, grouping_sets, aggregates },
        columns,
    }
}

/// Whether an expression is a column, or the difference of two stored timestamps, which are finite.
fn cannot_fail(expr: &Expr) -> bool {
    match expr {
        Expr::Call(call) => {
            call.function.name == "timestamptz_mi"
                && call.arguments.iter().all(|it| matches!(it, Expr::Column(..)))
        }
        _ => matches!(expr, Expr::Column(..)),
    }
}

fn sum_of(ty: PgType) -> Option<&'static AggregateFunction> {
    let mut functions = registry::TABLES.iter().flat_map(|table| table.aggregates);
    functions.find(|it| it.name == "sum" && it.arguments == [ty])
}
