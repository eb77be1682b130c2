//! Moves a lateral join below the inputs that it does not need, if that avoids a cross product.
//!
//! In `FROM a, b, LATERAL f(a.x) g WHERE b.k = g.k`, the left input of the lateral join is the product of `a` and `b`.
//! This rule joins `g` to `a` alone, and [`super::join_order`] then treats the pair as one input.
//!
//! An input that a condition joins to `a` stays below the lateral join, because `f` may be slow or fail for the rows that
//! this condition discards. The exception is a join that multiplies the rows, before a function that accepts any row.
//!
//! All column numbers here are positions in the row of the whole join tree.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use super::estimate::{self, ColumnEstimate, Estimate, JoinEstimate, OuterRows};
use super::lateral::{Side, into_lateral};
use super::predicate::{Compared, is_temporal};
use super::shape;
use crate::budget::PlanningBudget;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, references, size, walk};

/// The most inputs on the left of a lateral join among which this rule chooses.
const INPUTS_MAX: usize = 32;

/// The number of matches per row from which a join counts as a cross product.
const PRODUCT_MATCHES_MIN: f64 = 16.0;

/// An input of the inner joins.
struct Input<'p> {
    /// The column behind each output.
    columns: Vec<usize>,
    /// The plan as written, and its first column.
    plan: &'p Plan,
    start: usize,
    /// If the plan is a lateral join, the inputs that remain on its left.
    left: Vec<Input<'p>>,
}

/// One conjunct, the first column of its join, and the columns that it refers to.
struct Link<'p> {
    conjunct: &'p Expr,
    start: usize,
    columns: BTreeSet<usize>,
}

/// The conditions of a tree of inner and lateral joins.
#[derive(Default)]
struct JoinTree<'p> {
    /// The condition of each inner join, with the join's first column.
    conditions: Vec<(&'p Expr, usize)>,
    links: Vec<Link<'p>>,
    has_moved: bool,
}

/// Returns an equivalent of a join whose lateral joins have fewer left inputs, if there is a useful one. `conditions`
/// are the predicates that the caller applies to the result.
pub(super) fn reordered(join: &Plan, conditions: &[Expr], budget: &PlanningBudget) -> Option<Plan> {
    if !has_lateral_over_join(join, false) {
        return None;
    }

    let mut tree = JoinTree::default();
    for condition in conditions {
        tree.link(condition, 0);
    }
    let inputs = tree.inputs(join, 0);
    if !tree.has_moved
        || !references::is_repeatable_plan(join)
        || !budget.allows_copy(size::of_plan(join))
    {
        return None;
    }

    let positions = positions(inputs.iter().flat_map(|it| &it.columns));
    let conditions = tree.conditions.iter().map(|(it, start)| renumbered(it, *start, &positions));
    let plan = shape::filter(product(&inputs)?, conditions.flat_map(walk::conjuncts).collect());
    let outputs = positions.values().zip(&*join.columns).map(|(at, it)| Expr::Column(*at, it.ty));
    Some(plan.project(outputs.collect(), Arc::clone(&join.columns)))
}

/// Whether a join tree has a lateral join with an inner join on its left.
fn has_lateral_over_join(plan: &Plan, is_below_lateral: bool) -> bool {
    match &plan.node {
        PlanNode::Join { left, lateral: true, .. } => has_lateral_over_join(left, true),
        PlanNode::Join { left, right, kind: JoinKind::Inner, .. } => {
            is_below_lateral || [left, right].iter().any(|it| has_lateral_over_join(it, false))
        }
        _ => false,
    }
}

impl<'p> JoinTree<'p> {
    fn link(&mut self, condition: &'p Expr, start: usize) {
        self.links.extend(walk::conjuncts_of(condition).into_iter().map(|conjunct| Link {
            columns: references::columns(conjunct).into_iter().map(|it| it + start).collect(),
            conjunct,
            start,
        }));
    }

    /// Splits a plan whose first column is `start` into the inputs of inner joins.
    fn inputs(&mut self, plan: &'p Plan, start: usize) -> Vec<Input<'p>> {
        let end = start + plan.columns.len();
        let (left, right, kind, on, lateral) = match &plan.node {
            PlanNode::Join { left, right, kind, on, lateral }
                if *kind == JoinKind::Inner || (*kind == JoinKind::Left && *lateral) =>
            {
                (left, right, *kind, on, *lateral)
            }
            _ => {
                return vec![Input {
                    columns: (start..end).collect(),
                    plan,
                    start,
                    left: Vec::new(),
                }];
            }
        };
        if let (Some(on), JoinKind::Inner) = (on, kind) {
            self.link(on, start);
            self.conditions.push((on, start));
        }

        let (mut inputs, middle) = (self.inputs(left, start), start + left.columns.len());
        if !lateral {
            inputs.extend(self.inputs(right, middle));
            return inputs;
        }

        let outer = references::outer_references(right).into_iter().filter(|it| it.0 == 1);
        let tested = on.iter().filter(|_| kind == JoinKind::Left).flat_map(references::columns);
        let needed = outer.map(|it| it.1).chain(tested).map(|it| it + start).collect();
        let mut moved = self.take_unneeded(&mut inputs, needed, &(start..middle), right);
        self.has_moved |= !moved.is_empty();

        let columns =
            inputs.iter().flat_map(|it| &it.columns).copied().chain(middle..end).collect();
        moved.push(Input { columns, plan, start, left: inputs });
        moved
    }

    /// Removes and returns the `inputs` that are better joined after a lateral join, which reads the columns `needed`.
    /// `left` has the columns of its left side, and `right` is its right side.
    fn take_unneeded(
        &self,
        inputs: &mut Vec<Input<'p>>,
        mut needed: BTreeSet<usize>,
        left: &Range<usize>,
        right: &Plan,
    ) -> Vec<Input<'p>> {
        if inputs.len() > INPUTS_MAX || !inputs.iter().any(|it| it.has_any(&needed)) {
            return Vec::new();
        }

        let (early, later): (Vec<&Link<'_>>, Vec<&Link<'_>>) =
            self.links.iter().partition(|link| link.columns.iter().all(|it| left.contains(it)));
        let is_joined_later = |input: &Input<'_>| later.iter().any(|it| input.has_any(&it.columns));

        // Each input, with the conditions that keep it below the lateral join if they also refer to a needed input.
        let mut others = Vec::new();
        for input in inputs.iter() {
            let mut links = early.clone();
            links.retain(|it| input.has_any(&it.columns));
            if !links.is_empty()
                && !input.has_any(&needed)
                && is_joined_later(input)
                && accepts_any_row(right)
                && input.matches_per_row(inputs, &links, left.end) >= PRODUCT_MATCHES_MIN
            {
                links.clear();
            }
            others.push((input, links));
        }

        while let Some(at) = others.iter().position(|(input, links)| {
            input.has_any(&needed) || links.iter().any(|it| !it.columns.is_disjoint(&needed))
        }) {
            needed.extend(&others.remove(at).0.columns);
        }

        if !others.iter().any(|(input, _)| is_joined_later(input)) {
            return Vec::new();
        }
        inputs.extract_if(.., |it| !it.has_any(&needed)).collect()
    }
}

impl Input<'_> {
    fn has_any(&self, columns: &BTreeSet<usize>) -> bool {
        self.columns.iter().any(|it| columns.contains(it))
    }

    /// Estimates the rows of this input that satisfy `links` for one row of `all` inputs, whose columns end at `end`.
    ///
    /// A range such as `b.x BETWEEN a.x AND a.x + 1` is narrow only as a condition on `b`. On `a`, it looks like two
    /// independent bounds. The links are therefore estimated on each of their inputs, and the lowest result counts.
    fn matches_per_row(&self, all: &[Input<'_>], links: &[&Link<'_>], end: usize) -> f64 {
        let linked = all.iter().filter(|input| links.iter().any(|it| input.has_any(&it.columns)));
        let linked: Vec<_> = linked.map(|input| (input, input.estimate())).collect();

        let (mut rows, mut columns) = (1.0_f64, vec![ColumnEstimate::default(); end]);
        for (input, estimate) in &linked {
            rows = rows.max(estimate.rows);
            for (column, estimate) in input.columns.iter().zip(&estimate.columns) {
                columns[*column] = estimate.clone();
            }
        }

        let outer = OuterRows { rows, columns: &columns };
        let selectivities = linked.iter().map(|(input, estimate)| {
            JoinEstimate::new(outer, estimate, &input.conditions(links)).matches
                / estimate.rows.max(1.0)
        });
        self.estimate().rows * selectivities.fold(1.0, f64::min)
    }

    /// Returns `links` as conditions on this input, in which the other inputs form the enclosing row.
    fn conditions(&self, links: &[&Link<'_>]) -> Vec<Expr> {
        let own = positions(self.columns.iter());
        let side =
            |column: usize| own.get(&column).copied().map_or(Side::Outer(column), Side::Inner);
        links
            .iter()
            .map(|link| into_lateral(link.conjunct.clone(), &|it| side(it + link.start)))
            .collect()
    }

    fn estimate(&self) -> Estimate {
        estimate::of(&self.build(), OuterRows::NONE)
    }

    fn build(&self) -> Plan {
        let (Some(left), PlanNode::Join { right, kind, on, .. }) =
            (product(&self.left), &self.plan.node)
        else {
            return self.plan.clone();
        };

        let (positions, mut right) = (positions(self.columns.iter()), (**right).clone());
        walk::transform_plan(&mut right, 0, &mut |expr, level| {
            if let Expr::Outer { depth, column, .. } = expr
                && *depth == level + 1
            {
                *column = positions[&(*column + self.start)];
            }
        });
        let on = on.as_ref().filter(|_| *kind == JoinKind::Left);
        shape::join(left, right, *kind, on.map(|it| renumbered(it, self.start, &positions)), true)
    }
}

/// Whether a plan only compares, adds and lists values, so that no input makes it fail short of an overflow.
fn accepts_any_row(plan: &Plan) -> bool {
    let mut accepts = !walk::any_node(plan, |node| match node {
        PlanNode::FunctionScan { calls, .. } => calls.iter().any(|call| {
            !matches!(
                (call.function.name, call.arguments.get(2)),
                ("unnest" | "generate_series", None | Some(Expr::Literal(..)))
            )
        }),
        node => matches!(node, PlanNode::ProjectSet { .. }),
    });

    walk::visit_plan(plan, 0, &mut |expr, _| {
        accepts &= match expr {
            Expr::Call(call) => {
                let reads_time = call.arguments.first().is_some_and(|it| is_temporal(it.ty()));
                (reads_time && is_temporal(call.ty))
                    || matches!(call.function.name, "int4pl" | "int4mi" | "int8pl" | "int8mi")
                    || Compared::of(expr).is_some()
            }
            _ => !matches!(expr, Expr::Subquery(_)),
        };
    });
    accepts
}

/// Joins inputs without a condition. Returns `None` if there are none.
fn product(inputs: &[Input<'_>]) -> Option<Plan> {
    let plans = inputs.iter().map(Input::build);
    plans.reduce(|left, right| shape::join(left, right, JoinKind::Inner, None, false))
}

/// Maps each column to its position in `columns`.
fn positions<'c>(columns: impl Iterator<Item = &'c usize>) -> BTreeMap<usize, usize> {
    columns.copied().zip(0..).collect()
}

/// Copies the condition of a join whose first column is `start`, with its columns at their new `positions`.
fn renumbered(condition: &Expr, start: usize, positions: &BTreeMap<usize, usize>) -> Expr {
    let mut condition = condition.clone();
    references::renumber(&mut condition, &|column| positions[&(column + start)]);
    condition
}
