//! Predicate pushdown: moves predicates as close to the scans as possible. It also merges adjacent projections and
//! simplifies outer joins.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_values::{Datum, PgType};

use crate::budget::PlanningBudget;
use crate::optimize::copying::{Replacements, may_copy};
use crate::optimize::nulls::{self, is_of, rejects_nulls};
use crate::optimize::shape::{self, filter};
use crate::optimize::{constants, join_order, lateral_order, sargable, simplify, transitive};
use crate::plan::{
    Expr, JoinKind, OutputColumn, Plan, PlanNode, ProjectSetItem, SetOperationKind, references,
    rule_boundary, walk,
};

/// Returns `plan` filtered by `conditions`, with these and the plan's own predicates pushed down as far as possible.
pub(super) fn push(plan: Plan, conditions: Vec<Expr>, budget: &PlanningBudget) -> Plan {
    if budget.is_interrupted() {
        return filter(plan, conditions);
    }
    // Volatile predicates must be evaluated at their original position. A false one above a join skips both inputs.
    let is_join = matches!(plan.node, PlanNode::Join { .. });
    let (movable, fixed): (Vec<Expr>, Vec<Expr>) = conditions
        .into_iter()
        .partition(|it| references::is_repeatable(it) && !(is_join && it.is_never_true()));
    let Plan { mut node, columns } =
        lateral_order::reordered(&plan, &movable, budget).unwrap_or(plan);
    let pushed = match node {
        PlanNode::Filter { input, predicate } => {
            let mut conditions = walk::conjuncts(predicate);
            conditions.extend(movable);
            Plan { node: push(*input, conditions, budget).node, columns }
        }
        PlanNode::Scan { ref mut filter, .. } => {
            let mut conditions = filter.take().map_or_default(walk::conjuncts);
            conditions.extend(movable);
            *filter = walk::conjunction(sargable::complete(conditions, budget));
            Plan { node, columns }
        }
        PlanNode::Project { input, expressions } => {
            project(*input, expressions, columns, movable, budget)
        }
        PlanNode::Join { left, right, kind, on, lateral } => {
            let movable = movable.into_iter().map(super::ctid::joined_by_key).collect();
            push_join(JoinParts { left, right, kind, on, lateral }, columns, movable, budget)
        }
        PlanNode::SetOperation { kind, all, left, right } => {
            set_operation(kind, all, *left, *right, columns, movable, budget)
        }
        node => single_input(node, columns, movable, budget),
    };
    filter(pushed, fixed)
}

fn project(
    input: Plan,
    expressions: Vec<Expr>,
    columns: Arc<[OutputColumn]>,
    conditions: Vec<Expr>,
    budget: &PlanningBudget,
) -> Plan {
    let (mut down, up) = if conditions.is_empty() {
        (Vec::new(), conditions)
    } else {
        Replacements::repeatable(expressions.iter().map(Some)).split(conditions, budget)
    };
    // A condition on a constant column, such as the label of a union's branch, now compares constants.
    if expressions.iter().any(|it| matches!(it, Expr::Literal(..))) {
        down = simplify::conjuncts(Expr::And(down));
    }
    let input = push(input, down, budget);
    filter(merge_projects(input, expressions, columns), up)
}

/// Builds a projection of `expressions` over `input`. If `input` is also a projection, merges the two, unless that
/// would move a volatile call or repeat an expression other than a column or constant.
fn merge_projects(input: Plan, mut expressions: Vec<Expr>, columns: Arc<[OutputColumn]>) -> Plan {
    let PlanNode::Project { input: below, expressions: inner } = input.node else {
        return input.project(expressions, columns);
    };
    let mut uses = vec![0_usize; inner.len()];
    for expression in &expressions {
        walk::visit(expression, 0, &mut |expr, level| {
            if let Some((column, _)) = references::column_at(expr, level) {
                // A use inside a subquery counts as repeated, because it would be evaluated for each of the subquery's
                // rows.
                uses[column] += if level > 0 { 2 } else { 1 };
            }
        });
    }
    let mergeable = inner.iter().zip(&uses).all(|(expr, uses)| {
        references::is_leaf(expr) || (*uses <= 1 && references::is_repeatable(expr))
    });
    if mergeable {
        for expression in &mut expressions {
            references::substitute(expression, &inner);
        }
        return merge_projects(*below, expressions, columns);
    }
    let node = PlanNode::Project { input: below, expressions: inner };
    let input = Box::new(Plan { node, columns: input.columns });
    Plan { node: PlanNode::Project { input, expressions }, columns }
}

fn set_operation(
    kind: SetOperationKind,
    all: bool,
    left: Plan,
    right: Plan,
    columns: Arc<[OutputColumn]>,
    conditions: Vec<Expr>,
    budget: &PlanningBudget,
) -> Plan {
    let (down, up): (Vec<Expr>, Vec<Expr>) =
        conditions.into_iter().partition(|condition| may_copy(condition, budget));
    let left = Box::new(push(left, down.clone(), budget));
    let right = Box::new(push(right, down, budget));

    if kind == SetOperationKind::Union && all {
        if constants::is_empty(&right, &mut Expr::is_never_true) {
            return filter(Plan { node: left.node, columns }, up);
        }
        if constants::is_empty(&left, &mut Expr::is_never_true) {
            return filter(Plan { node: right.node, columns }, up);
        }
    }
    filter(Plan { node: PlanNode::SetOperation { kind, all, left, right }, columns }, up)
}

/// Pushes predicates into any node other than a filter, scan, projection, join or set operation. Predicates that cannot
/// pass through the node stay in a filter above it.
fn single_input(
    mut node: PlanNode,
    columns: Arc<[OutputColumn]>,
    conditions: Vec<Expr>,
    budget: &PlanningBudget,
) -> Plan {
    if let Some(rule) = rule_boundary::enclosed_mut(&mut node) {
        let rest = push_into_rule(rule, conditions, rule_boundary::admits, budget);
        return filter(Plan { node, columns }, rest);
    }

    let (mut down, up) = passing(&node, conditions, budget);
    let mut push_into =
        |input: &mut Plan, _| *input = push(input.take(), std::mem::take(&mut down), budget);
    match &mut node {
        PlanNode::With { body, .. } => push_into(body, 0),
        node => walk::inputs_mut(node, &mut push_into),
    }
    merge_aggregate_input(&mut node);
    filter(Plan { node, columns }, up)
}

/// Pushes the admitted conditions into the plan of a house rule, and returns the others.
fn push_into_rule(
    rule: &mut Plan,
    conditions: Vec<Expr>,
    admits: fn(&Expr) -> bool,
    budget: &PlanningBudget,
) -> Vec<Expr> {
    let (admitted, rest): (Vec<Expr>, Vec<Expr>) = conditions.into_iter().partition(admits);
    if !admitted.is_empty() {
        *rule = push(rule.take(), admitted, budget);
    }
    rest
}

/// Moves the keys of a lookup, which [`push`] leaves above each house rule, into that rule.
pub(super) fn push_keys_into_rules(plan: &mut Plan, budget: &PlanningBudget) {
    if let PlanNode::Filter { input, predicate } = &mut plan.node
        && let Some(rule) = rule_boundary::enclosed_mut(&mut input.node)
    {
        let conditions = walk::conjuncts(predicate.clone());
        let rest = push_into_rule(rule, conditions, rule_boundary::admits_lookup, budget);
        plan.node = filter(input.take(), rest).node;
        return;
    }

    walk::inputs_mut(&mut plan.node, &mut |input, deeper| {
        if deeper == 0 {
            push_keys_into_rules(input, budget);
        }
    });
}

/// Splits predicates into those that can move below `node`, rewritten over its input, and those that must stay above
/// it.
fn passing(
    node: &PlanNode,
    conditions: Vec<Expr>,
    budget: &PlanningBudget,
) -> (Vec<Expr>, Vec<Expr>) {
    match node {
        _ if conditions.is_empty() => (Vec::new(), conditions),
        PlanNode::Sort { .. } | PlanNode::Distinct { on: None, .. } | PlanNode::With { .. } => {
            (conditions, Vec::new())
        }
        PlanNode::Distinct { on: Some(keys), .. } => on_keys_only(conditions, &plain_columns(keys)),
        PlanNode::ProjectSet { items, .. } => {
            let expressions = items.iter().map(|item| match item {
                ProjectSetItem::Expr(expr) => Some(expr),
                ProjectSetItem::Set(_) => None,
            });
            through(&Replacements::repeatable(expressions), conditions, budget)
        }
        PlanNode::Aggregate { group, grouping_sets, .. } if !group.is_empty() => {
            let everywhere = |place: usize| grouping_sets.iter().all(|set| set.contains(&place));
            let group =
                group.iter().enumerate().map(|(place, expr)| (everywhere(place)).then_some(expr));
            through(&Replacements::repeatable(group), conditions, budget)
        }
        PlanNode::Window { calls, .. } => {
            let partitioned = calls.iter().map(|call| plain_columns(&call.partition));
            let Some(common) =
                partitioned.reduce(|left, right| left.intersection(&right).copied().collect())
            else {
                return (conditions, Vec::new());
            };
            on_keys_only(conditions, &common)
        }
        _ => (Vec::new(), conditions),
    }
}

/// Splits predicates into those that refer to at least one column and whose columns can all be replaced, in rewritten
/// form, and the rest.
fn through(
    replacements: &Replacements<'_>,
    conditions: Vec<Expr>,
    budget: &PlanningBudget,
) -> (Vec<Expr>, Vec<Expr>) {
    let (mut down, mut up) = (Vec::new(), Vec::new());
    for mut condition in conditions {
        if references::uses_row(&condition) && replacements.substitute(&mut condition, budget) {
            down.extend(simplify::conjuncts(condition));
        } else {
            up.push(condition);
        }
    }
    (down, up)
}

fn plain_columns(keys: &[Expr]) -> BTreeSet<usize> {
    keys.iter().filter_map(Expr::column).collect()
}

/// Splits predicates into those that refer to `keys` only, and so keep or drop whole groups, and the rest.
fn on_keys_only(conditions: Vec<Expr>, keys: &BTreeSet<usize>) -> (Vec<Expr>, Vec<Expr>) {
    let is_key = |column: usize| keys.contains(&column);
    conditions.into_iter().partition(|it| references::uses_row(it) && is_of(it, &is_key))
}

/// Merges a projection that only selects columns into the aggregation above it.
fn merge_aggregate_input(node: &mut PlanNode) {
    let PlanNode::Aggregate { input, .. } = node else { return };
    let PlanNode::Project { expressions, .. } = &input.node else { return };
    if !expressions.iter().all(|expr| matches!(expr, Expr::Column(..))) {
        return;
    }
    let PlanNode::Project { input: below, expressions } = input.take().node else { return };
    **input = *below;
    walk::expressions_mut(node, &mut |expr| references::substitute(expr, &expressions));
}

struct JoinParts {
    left: Box<Plan>,
    right: Box<Plan>,
    kind: JoinKind,
    on: Option<Expr>,
    lateral: bool,
}

fn push_join(
    mut parts: JoinParts,
    columns: Arc<[OutputColumn]>,
    conditions: Vec<Expr>,
    budget: &PlanningBudget,
) -> Plan {
    let left_width = parts.left.columns.len();
    parts.kind = nulls::strengthened(parts.kind, left_width, &conditions, &Some);

    // A condition on both inputs cannot move to the left, but it can spare the right input the null-extended rows.
    if parts.lateral && parts.kind == JoinKind::Inner {
        nulls::strengthen_joins(&mut parts.left, &conditions);
        nulls::strengthen_joins(&mut parts.left, parts.on.as_slice());
    }

    let plan = |JoinParts { left, right, kind, on, lateral }, columns| Plan {
        node: PlanNode::Join { left, right, kind, on, lateral },
        columns,
    };
    match (parts.kind, parts.lateral) {
        (JoinKind::Inner, false) => join_order::order(plan(parts, columns), conditions, budget),
        (JoinKind::Right, false) => {
            push(shape::swap_inputs(plan(parts, columns), JoinKind::Left), conditions, budget)
        }
        (JoinKind::Left, _)
            if let Some(at) = conditions.iter().position(|it| means_unmatched(it, &parts)) =>
        {
            let mut conditions = conditions;
            conditions.remove(at);
            let JoinParts { left, right, on, lateral, .. } = parts;
            let mut expressions = left.row();
            expressions.extend(right.columns.iter().map(|it| Expr::Literal(Datum::Null, it.ty)));
            let anti_join = shape::join(*left, *right, JoinKind::Anti, on, lateral);
            project(anti_join, expressions, columns, conditions, budget)
        }
        (JoinKind::Inner, true) if expands_expensive_rows(&parts) => {
            // Without these conditions, the join has the same rows for each enclosing row, and the executor indexes them.
            let stays_above = |it: &Expr| {
                references::uses_enclosing_row(it) && !is_of(it, &|column| column < left_width)
            };
            let mut on = parts.on.take().map_or_default(walk::conjuncts);
            let mut above: Vec<Expr> = on.extract_if(.., |it| stays_above(it)).collect();
            let mut conditions = conditions;
            above.extend(conditions.extract_if(.., |it| stays_above(it)));

            parts.on = walk::conjunction(on);
            filter(push_ordered_join(parts, columns, conditions, budget), above)
        }
        _ => push_ordered_join(parts, columns, conditions, budget),
    }
}

/// Whether a lateral join only computes values, as `unnest` does, for the rows of an expensive relation.
fn expands_expensive_rows(join: &JoinParts) -> bool {
    references::reads_expensive(&join.left)
        && !walk::any_node(&join.right, |it| {
            matches!(it, PlanNode::Scan { .. } | PlanNode::CteScan { .. })
        })
}

/// Whether a condition over a left join is true exactly for the left rows without a match, which makes it an anti join.
fn means_unmatched(condition: &Expr, join: &JoinParts) -> bool {
    let Expr::IsNull(input) = condition else { return false };
    let Expr::Column(column, ty) = **input else { return false };
    let Some(of_right) = column.checked_sub(join.left.columns.len()) else { return false };
    let is_required = matches!(&join.right.node, PlanNode::Scan { relation, columns, .. }
        if relation.schema().columns[columns[of_right]].not_null);
    ty != PgType::Record
        && (is_required || join.on.as_ref().is_some_and(|on| rejects_nulls(on, &|it| it == column)))
}

/// Pushes predicates into a join that cannot be reordered: an outer, semi, anti or lateral join.
fn push_ordered_join(
    parts: JoinParts,
    columns: Arc<[OutputColumn]>,
    conditions: Vec<Expr>,
    budget: &PlanningBudget,
) -> Plan {
    use JoinKind::{Anti, Inner, Left, Right, Semi};
    let JoinParts { left, right, kind, on, lateral } = parts;
    let left_width = left.columns.len();
    let of_left = |column: usize| column < left_width;
    let of_right = |column: usize| column >= left_width;
    let (mut left_conditions, mut right_conditions, mut above, mut kept) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for condition in conditions {
        if is_of(&condition, &of_left) && matches!(kind, Inner | Left | Semi | Anti) {
            left_conditions.push(condition);
        } else if is_of(&condition, &of_right) && matches!(kind, Inner | Right) {
            right_conditions.push(condition);
        } else if kind == Inner {
            kept.push(condition);
        } else {
            above.push(condition);
        }
    }
    let on = on.map_or_default(walk::conjuncts);
    // Each left row of a semi join has a match, so it inherits the restrictions of the right input.
    if kind == Semi && !lateral {
        let derived =
            transitive::derive(&on, || transitive::restrictions_of(&right, left_width), budget);
        left_conditions.extend(derived.into_iter().filter(|it| is_of(it, &of_left)));
    }
    for condition in on {
        let repeatable = references::is_repeatable(&condition);
        let rowless = references::columns(&condition).is_empty();
        if repeatable && is_of(&condition, &of_right) && matches!(kind, Inner | Left | Semi | Anti)
        {
            right_conditions.push(condition);
        } else if repeatable
            && !rowless
            && is_of(&condition, &of_left)
            && matches!(kind, Inner | Right | Semi)
        {
            left_conditions.push(condition);
        } else {
            kept.push(condition);
        }
    }
    // An `OR` over both inputs restricts each input whose rows must satisfy it.
    if matches!(kind, Inner | Left | Semi | Anti) {
        for condition in if matches!(kind, Left | Anti) { &above } else { &kept } {
            left_conditions.extend(sargable::of_join_input(condition, &of_left, budget));
        }
        let derived = kept.iter().flat_map(|it| sargable::of_join_input(it, &of_right, budget));
        right_conditions.extend(derived);
    }
    let left = Box::new(push(*left, left_conditions, budget));
    // Only matching right rows affect the result, so they inherit the restrictions of the left input.
    if matches!(kind, Left | Semi | Anti) && !lateral {
        let derived = transitive::derive(&kept, || transitive::restrictions_of(&left, 0), budget);
        right_conditions.extend(derived.into_iter().filter(|it| is_of(it, &of_right)));
    }
    for condition in &mut right_conditions {
        references::renumber(condition, &|column| column - left_width);
        if lateral {
            references::shift_out_references(condition);
        }
    }
    let right = Box::new(push(*right, right_conditions, budget));
    let node = PlanNode::Join { left, right, kind, on: walk::conjunction(kept), lateral };
    filter(Plan { node, columns }, above)
}
