//! Column pruning: removes unused columns from scans and intermediate results, and left joins that add only such
//! columns. A column that calls a volatile function stays, because the call can have a side effect.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{shape, unique};
use crate::plan::references::is_repeatable;
use crate::plan::{
    Expr, JoinKind, OutputColumn, Plan, PlanNode, ProjectSetItem, SetOperationKind, references,
    walk,
};

/// Maps each column of a plan to its position after pruning, or to `None` if it was removed.
type PrunedColumns = Vec<Option<usize>>;

/// Prunes the intermediate results of a plan while keeping all of its output columns.
pub(super) fn prune_root(plan: &mut Plan) {
    exactly(plan, &(0..plan.columns.len()).collect());
}

/// Prunes a plan to exactly the `wanted` columns, adding a projection if necessary.
fn exactly(plan: &mut Plan, wanted: &BTreeSet<usize>) {
    let columns = wanted.iter().map(|column| plan.columns[*column].clone()).collect();
    let places = prune(plan, wanted);
    let kept = wanted.iter().map(|column| place(&places, *column));
    let expressions: Vec<Expr> = kept.map(|at| Expr::Column(at, plan.columns[at].ty)).collect();
    if !shape::is_identity(&expressions, plan) {
        plan.node = PlanNode::Project { input: Box::new(plan.take()), expressions };
    }
    plan.columns = columns;
}

fn place(places: &PrunedColumns, column: usize) -> usize {
    places.get(column).copied().flatten().expect("pruning keeps every referenced column")
}

fn renumber(expr: &mut Expr, places: &PrunedColumns) {
    references::renumber(expr, &|column| place(places, column));
}

/// Returns the column mapping that results from keeping only the `kept` columns.
fn compacted(width: usize, kept: impl Fn(usize) -> bool) -> PrunedColumns {
    let mut next = 0;
    let places = (0..width).map(|column| {
        kept(column).then(|| {
            next += 1;
            next - 1
        })
    });
    places.collect()
}

/// Returns the columns that the mapping keeps.
fn remaining(columns: &[OutputColumn], places: &PrunedColumns) -> Arc<[OutputColumn]> {
    let left = columns.iter().zip(places).filter(|(_, place)| place.is_some());
    left.map(|(column, _)| column.clone()).collect()
}

/// Removes the items whose entry in `places` is `None`.
fn retain<T>(items: &mut Vec<T>, places: &[Option<usize>]) {
    let mut places = places.iter();
    items.retain(|_| places.next().is_some_and(Option::is_some));
}

/// Prunes a plan to a superset of the `wanted` columns, and returns its column mapping.
fn prune(plan: &mut Plan, wanted: &BTreeSet<usize>) -> PrunedColumns {
    let width = plan.columns.len();
    let wanted_or =
        |stays: &dyn Fn(usize) -> bool| compacted(width, |it| wanted.contains(&it) || stays(it));
    let places = match &mut plan.node {
        PlanNode::Scan { columns: read, filter, .. } => {
            let tested = filter.as_ref().map_or_default(references::columns);
            let places = wanted_or(&|column| tested.contains(&column));
            if let Some(filter) = filter {
                renumber(filter, &places);
            }
            retain(read, &places);
            places
        }
        PlanNode::Values(rows) => {
            let places = wanted_or(&|column| !rows.iter().all(|row| is_repeatable(&row[column])));
            for row in rows {
                retain(row, &places);
            }
            places
        }
        PlanNode::Project { expressions, .. } => {
            let places = wanted_or(&|column| !is_repeatable(&expressions[column]));
            retain(expressions, &places);
            prune_input(&mut plan.node, BTreeSet::new());
            if let PlanNode::Project { input, expressions } = &mut plan.node
                && shape::is_identity(expressions, input)
            {
                plan.node = input.take().node;
            }
            places
        }
        PlanNode::ProjectSet { items, .. } => {
            // Set-returning functions determine the row count, so they stay even if their values are unused.
            let places = wanted_or(&|column| match &items[column] {
                ProjectSetItem::Set(_) => true,
                ProjectSetItem::Expr(value) => !is_repeatable(value),
            });
            retain(items, &places);
            prune_input(&mut plan.node, BTreeSet::new());
            places
        }
        PlanNode::Aggregate { group, aggregates, .. } => {
            let call = |column: usize| aggregates.get(column.checked_sub(group.len())?);
            let places = wanted_or(&|column| {
                call(column).is_none_or(|it| !it.arguments.iter().all(is_repeatable))
            });
            retain(aggregates, &places[group.len()..]);
            prune_input(&mut plan.node, BTreeSet::new());
            places
        }
        PlanNode::SetOperation { kind: SetOperationKind::Union, all: true, left, right } => {
            exactly(left, wanted);
            exactly(right, wanted);
            wanted_or(&|_| false)
        }
        PlanNode::Join { .. } => return join(plan, wanted),
        PlanNode::Window { .. } => return window(plan, wanted),
        _ => return passing(plan, wanted),
    };
    plan.columns = remaining(&plan.columns, &places);
    places
}

/// Prunes the only input of `node` to the `needed` columns and those that the node's expressions refer to. Returns the
/// column mapping of that input.
fn prune_input(node: &mut PlanNode, mut needed: BTreeSet<usize>) -> PrunedColumns {
    walk::expressions(node, &mut |expr| references::collect_columns(expr, &mut needed));
    let mut places = Vec::new();
    walk::inputs_mut(node, &mut |input, _| places = prune(input, &needed));
    walk::expressions_mut(node, &mut |expr| renumber(expr, &places));
    places
}

/// Prunes a node that passes the columns of its input through, or that needs all of them.
fn passing(plan: &mut Plan, wanted: &BTreeSet<usize>) -> PrunedColumns {
    match &mut plan.node {
        PlanNode::With { body, .. } => {
            let places = prune(body, wanted);
            plan.columns = Arc::clone(&body.columns);
            places
        }
        node @ (PlanNode::Filter { .. }
        | PlanNode::Sort { .. }
        | PlanNode::Limit { .. }
        | PlanNode::Distinct { on: Some(_), .. }) => {
            let places = prune_input(node, wanted.clone());
            plan.columns = Arc::clone(&node.input().expect("the node has one input").columns);
            places
        }
        node => {
            walk::inputs_mut(node, &mut |input, _| prune_root(input));
            (0..plan.columns.len()).map(Some).collect()
        }
    }
}

/// Replaces a plan with its first input, to which it only adds unwanted columns.
fn replace_with(plan: &mut Plan, input: Plan, wanted: &BTreeSet<usize>) -> PrunedColumns {
    let width = std::mem::replace(plan, input).columns.len();
    let mut places = prune(plan, wanted);
    places.resize(width, None);
    places
}

fn window(plan: &mut Plan, wanted: &BTreeSet<usize>) -> PrunedColumns {
    let PlanNode::Window { input, calls, .. } = &mut plan.node else { unreachable!("a window") };
    let width = input.columns.len();
    let call_places = compacted(calls.len(), |place| wanted.contains(&(width + place)));
    retain(calls, &call_places);
    let needed = wanted.range(..width).copied().collect();
    if calls.is_empty() {
        let input = input.take();
        return replace_with(plan, input, &needed);
    }
    let mut places = prune_input(&mut plan.node, needed);
    let passed = &plan.node.input().expect("a window has one input").columns;
    places.extend(call_places.iter().map(|place| place.map(|place| passed.len() + place)));
    let results = remaining(&plan.columns[width..], &call_places);
    plan.columns = passed.iter().chain(&*results).cloned().collect();
    places
}

fn join(plan: &mut Plan, wanted: &BTreeSet<usize>) -> PrunedColumns {
    let PlanNode::Join { left, right, kind, on, lateral } = &mut plan.node else {
        unreachable!("a join")
    };
    let left_width = left.columns.len();
    if *kind == JoinKind::Left
        && wanted.last().is_none_or(|last| *last < left_width)
        && unique::matches_at_most_once(right, on.as_ref(), left_width)
        && on.iter().all(is_repeatable)
        && references::is_repeatable_plan(right)
    {
        let left = left.take();
        return replace_with(plan, left, wanted);
    }
    let mut left_needed = wanted.clone();
    left_needed.extend(on.iter().flat_map(references::columns));
    let right_needed =
        left_needed.split_off(&left_width).iter().map(|it| it - left_width).collect();
    if *lateral {
        let outer = references::outer_references(right).into_iter();
        left_needed.extend(outer.filter(|(depth, _)| *depth == 1).map(|(_, column)| column));
    }
    let mut places = prune(left, &left_needed);
    if *lateral {
        walk::transform_plan(right, 1, &mut |expr, level| {
            if let Expr::Outer { depth, column, .. } = expr
                && *depth == level
            {
                *column = place(&places, *column);
            }
        });
    }
    let before = left.columns.len();
    places.extend(prune(right, &right_needed).iter().map(|it| it.map(|place| before + place)));
    if let Some(on) = on {
        renumber(on, &places);
    }
    if matches!(kind, JoinKind::Semi | JoinKind::Anti) {
        places.truncate(plan.columns.len());
        plan.columns = Arc::clone(&left.columns);
    } else {
        plan.columns = left.columns.iter().chain(&*right.columns).cloned().collect();
    }
    places
}
