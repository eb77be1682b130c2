//! Access path selection. It chooses indexes for scans, removes sorts that an index satisfies, and shortcuts
//! `count(*)`, `min` and `max`.

use std::sync::Arc;

use rotabase_values::PgType;

use crate::budget::PlanningBudget;
use crate::optimize::copying::may_repeat_in_key;
use crate::optimize::{ctid, estimate, index_choice, shape};
use crate::plan::{
    AggregateCall, Expr, JoinKind, OutputColumn, Plan, PlanNode, ScanAccess, SortKey, references,
    walk,
};
use crate::relation::Relation;

/// Chooses the access paths of a plan, including its subqueries and CTEs.
pub(super) fn choose(plan: &mut Plan, budget: &PlanningBudget) {
    choose_in(plan, false, budget);
}

/// Implements [`choose`]. `is_aggregated` is true if an aggregation consumes all rows of `plan`.
fn choose_in(plan: &mut Plan, is_aggregated: bool, budget: &PlanningBudget) {
    if budget.is_interrupted() {
        return;
    }
    walk::subqueries_mut(&mut plan.node, &mut |subquery| choose(&mut subquery.plan, budget));
    let are_aggregated = aggregates_inputs(&plan.node, is_aggregated);
    walk::inputs_mut(&mut plan.node, &mut |input, _| choose_in(input, are_aggregated, budget));
    match &mut plan.node {
        PlanNode::Scan { relation, columns, access, filter, .. } => {
            choose_index(relation, columns, access, filter, is_aggregated, budget);
        }
        PlanNode::Sort { .. } => drop_sort(plan, false),
        PlanNode::Limit { input, ties: None, .. } => drop_sort(input, true),
        PlanNode::Aggregate { .. } => {
            use_maintained_count(plan);
            use_index_for_min_max(plan);
        }
        _ => {}
    }
}

/// Returns whether an aggregation consumes all rows of a node's inputs, so that neither early rows nor index order
/// matter.
fn aggregates_inputs(node: &PlanNode, is_aggregated: bool) -> bool {
    match node {
        PlanNode::Aggregate { group, aggregates, .. } => match &**aggregates {
            // `use_index_for_min_max` may reduce a single `min` or `max` to reading one row.
            [call] if group.is_empty() => !matches!(call.function.name, "min" | "max"),
            _ => true,
        },
        PlanNode::Project { .. }
        | PlanNode::Filter { .. }
        | PlanNode::Join { lateral: false, .. } => is_aggregated,
        _ => false,
    }
}

fn choose_index(
    relation: &Arc<dyn Relation>,
    columns: &[usize],
    access: &mut ScanAccess,
    filter: &mut Option<Expr>,
    is_aggregated: bool,
    budget: &PlanningBudget,
) {
    if !matches!(access, ScanAccess::Full) {
        return;
    }
    let Some(condition) = filter.take() else { return };
    let conditions = ctid::by_keys(walk::conjuncts(condition), budget);
    match (estimate::Scan { relation, columns }).best_index(&conditions) {
        Some(mut choice) if beats_full_scan(&**relation, columns, &choice.access) => {
            let is_broad = is_aggregated
                && conditions.iter().all(|it| may_repeat_in_key(it, budget))
                && mark_broad(&**relation, columns, &mut choice.access);
            *filter =
                walk::conjunction(if is_broad { conditions } else { choice.rest(conditions) });
            *access = choice.access;
        }
        _ => *filter = walk::conjunction(conditions),
    }
}

/// Returns whether an index access beats a full scan. Only a secondary index range without an equality prefix loses,
/// and only if `columns` are cached: the range can cover most of the table, and fetching one row through it costs as
/// much as scanning hundreds from cached columns.
fn beats_full_scan(relation: &dyn Relation, columns: &[usize], access: &ScanAccess) -> bool {
    let ScanAccess::Index { index, .. } = access else { return true };
    let primary = relation.schema().indexes.get(*index).is_some_and(|index| index.primary);
    primary || !index_choice::is_range(access) || !relation.keeps_columns(columns)
}

/// Marks an index access as broad if it may match most rows of a relation with cached columns, and returns whether it
/// did. The executor then chooses between the index and a columnar scan by the actual number of matches.
fn mark_broad(relation: &dyn Relation, columns: &[usize], access: &mut ScanAccess) -> bool {
    let (index, equal, noted) = match access {
        ScanAccess::Index { index, prefix, broad, .. } => (*index, prefix.len(), broad),
        ScanAccess::IndexAny { index, broad, .. } => (*index, 1, broad),
        ScanAccess::Full | ScanAccess::Count => return false,
    };
    let shared = relation.schema().indexes.get(index).map_or(0, |index| index.shared);
    *noted = equal <= shared && relation.keeps_columns(columns);
    *noted
}

/// Removes a sort if an index can return its input in order. Without a limit only the primary key qualifies, because
/// any other index costs a lookup per row.
fn drop_sort(plan: &mut Plan, limited: bool) {
    match &mut plan.node {
        PlanNode::Project { input, .. } => drop_sort(input, limited),
        PlanNode::Sort { input, keys } => {
            let key = |it: &SortKey| {
                Some(Key { column: it.expression.column()?, descending: it.descending })
            };
            let keys: Option<Vec<Key>> = keys.iter().map(key).collect();
            if keys.is_some_and(|keys| order_input(input, keys, limited)) {
                plan.node = input.take().node;
            }
        }
        _ => {}
    }
}

/// A sort key that is a column.
struct Key {
    column: usize,
    descending: bool,
}

/// Tries to make the scan under `plan` return its rows ordered by `keys` through an index. Returns whether it
/// succeeded.
fn order_input(plan: &mut Plan, mut keys: Vec<Key>, limited: bool) -> bool {
    match &mut plan.node {
        PlanNode::Project { input, expressions } => {
            for key in &mut keys {
                match expressions.get(key.column) {
                    Some(Expr::Column(column, _)) => key.column = *column,
                    _ => return false,
                }
            }
            order_input(input, keys, limited)
        }
        // The join of one row has the order of its only lookup.
        PlanNode::Join { left, right, kind: JoinKind::Inner, lateral: true, .. }
            if references::is_key_lookup(left)
                && matches!(
                    right.node,
                    PlanNode::Scan { access: ScanAccess::Index { .. }, .. }
                )
                && keys.iter().all(|key| key.column >= left.columns.len()) =>
        {
            for key in &mut keys {
                key.column -= left.columns.len();
            }
            order_input(right, keys, limited)
        }
        PlanNode::Scan { relation, columns, access, filter, .. } => {
            for key in &mut keys {
                match columns.get(key.column) {
                    Some(column) => key.column = *column,
                    None => return false,
                }
            }
            if (estimate::Scan { relation, columns }).replays_objects()
                && !suits_history(access, &keys, limited)
            {
                return false;
            }
            if order_by_sequence(&**relation, access, &keys) {
                return true;
            }
            let full = matches!(access, ScanAccess::Full);
            let ordered = order_scan(&**relation, access, &keys, limited);
            if ordered && full {
                narrow(&**relation, columns, access, filter);
            }
            ordered
        }
        _ => false,
    }
}

/// Whether an index of a history may supply an order. Objects are replayed forward, so only the lookup of one object
/// returns its newest rows first. That takes a replay for each batch, which pays off only under a limit.
fn suits_history(access: &ScanAccess, keys: &[Key], limited: bool) -> bool {
    match access {
        _ if !keys.iter().any(|key| key.descending) => true,
        ScanAccess::Index { prefix, .. } if !prefix.is_empty() => limited,
        _ => keys.len() == 1,
    }
}

/// Makes the lookup of one object's history supply an order by its [sequence column](Relation::sequence_column), which
/// may follow the time. Later keys do not matter, because that column has no ties. Returns whether it did.
fn order_by_sequence(relation: &dyn Relation, access: &mut ScanAccess, keys: &[Key]) -> bool {
    let ScanAccess::Index { index: 0, prefix, backward, .. } = access else { return false };
    let sequence = relation.sequence_column().filter(|_| !prefix.is_empty());
    let Some(last) = keys.iter().position(|key| Some(key.column) == sequence) else { return false };

    let (indexed, descending) = (&relation.schema().indexes[0].columns, keys[last].descending);
    let is_implied = |key: &Key| indexed.contains(&key.column) && key.descending == descending;
    if !keys[..last].iter().all(is_implied) {
        return false;
    }
    *backward = descending;
    true
}

/// Restricts an index scan that was chosen for its order to the range that the filter allows.
fn narrow(
    relation: &dyn Relation,
    columns: &[usize],
    access: &mut ScanAccess,
    filter: &mut Option<Expr>,
) {
    let ScanAccess::Index { index, backward: ordered, .. } = access else { return };
    let Some(condition) = filter.take() else { return };
    let conditions = walk::conjuncts(condition);
    match index_choice::range(relation, columns, &conditions, *index) {
        Some(choice) => {
            let ordered = *ordered;
            *filter = walk::conjunction(choice.rest(conditions));
            *access = choice.access;
            if let ScanAccess::Index { backward, .. } = access {
                *backward = ordered;
            }
        }
        None => *filter = walk::conjunction(conditions),
    }
}

fn order_scan(
    relation: &dyn Relation,
    access: &mut ScanAccess,
    keys: &[Key],
    limited: bool,
) -> bool {
    match access {
        ScanAccess::Index { index, prefix, backward, .. } => {
            let found = direction(relation, *index, prefix.len(), keys);
            *backward = found.unwrap_or(*backward);
            found.is_some()
        }
        ScanAccess::Full => {
            let usable = |(place, index): (usize, &crate::relation::Index)| {
                let direction = direction(relation, place, 0, keys)?;
                (limited || index.primary).then_some((place, direction))
            };
            let mut indexes = relation.schema().indexes.iter().enumerate();
            let Some((index, backward)) = indexes.find_map(usable) else { return false };
            let (prefix, lower, upper) = (Vec::new(), None, None);
            *access = ScanAccess::Index { index, prefix, lower, upper, backward, broad: false };
            true
        }
        ScanAccess::IndexAny { .. } | ScanAccess::Count => false,
    }
}

/// Returns `Some(backward)` if scanning an index with its first `prefix` columns fixed yields the order of `keys`.
fn direction(relation: &dyn Relation, place: usize, prefix: usize, keys: &[Key]) -> Option<bool> {
    let schema = relation.schema();
    let index = schema.indexes.get(place)?;
    let (fixed, rest) = index.columns.split_at_checked(prefix)?;
    if !index_choice::is_ordered(relation, place, prefix)
        || !index_choice::holds_all_rows(index, schema, prefix)
    {
        return None;
    }
    let mut keys = keys.iter().filter(|key| !fixed.contains(&key.column)).peekable();
    let backward = keys.peek().is_some_and(|key| key.descending);
    for column in rest {
        let Some(key) = keys.next() else { return Some(backward) };
        // The position of nulls in an index is unspecified, so only `NOT NULL` columns qualify.
        let not_null = schema.columns.get(*column).is_some_and(|column| column.not_null);
        if key.column != *column || key.descending != backward || !not_null {
            return None;
        }
    }
    // The columns of a unique index leave no ties, so any further keys are irrelevant.
    (keys.peek().is_none() || index.unique).then_some(backward)
}

/// Replaces `count(*)` over a whole relation with a [`ScanAccess::Count`] scan. The same applies to `count` of a
/// `NOT NULL` column or a non-null constant.
fn use_maintained_count(plan: &mut Plan) {
    let PlanNode::Aggregate { input, group, grouping_sets, aggregates } = &mut plan.node else {
        return;
    };
    let PlanNode::Scan {
        relation,
        columns: read,
        access: ScanAccess::Full,
        filter: None,
        alias,
        ..
    } = &input.node
    else {
        return;
    };
    let counts_rows = |call: &AggregateCall| {
        let never_null = |argument: &Expr| match argument {
            Expr::Column(column, _) => read
                .get(*column)
                .and_then(|column| relation.schema().columns.get(*column))
                .is_some_and(|column| column.not_null),
            Expr::Literal(value, _) => !value.is_null(),
            _ => false,
        };
        call.function.name == "count"
            && !call.distinct
            && call.filter.is_none()
            && call.order.is_empty()
            && call.arguments.iter().all(never_null)
    };
    if !group.is_empty()
        || grouping_sets.len() != 1
        || aggregates.is_empty()
        || !aggregates.iter().all(counts_rows)
    {
        return;
    }
    let relation = Arc::clone(relation);
    let calls = aggregates.len();
    let node = PlanNode::Scan {
        relation,
        columns: Vec::new(),
        access: ScanAccess::Count,
        filter: None,
        alias: alias.clone(),
        defers_reads: false,
    };
    if calls == 1 {
        plan.node = node;
        return;
    }
    let input = Plan::new(node, vec![OutputColumn::computed("count", PgType::Int8)]);
    plan.node = PlanNode::Project {
        input: Box::new(input),
        expressions: vec![Expr::Column(0, PgType::Int8); calls],
    };
}

/// Makes a single `min` or `max` of an indexed column read one row in index order, if the aggregation has no `GROUP BY`
/// and its input is a scan without a filter.
fn use_index_for_min_max(plan: &mut Plan) {
    let PlanNode::Aggregate { input, group, grouping_sets, aggregates } = &mut plan.node else {
        return;
    };
    let [call] = &**aggregates else { return };
    if !group.is_empty() || grouping_sets.len() != 1 || call.filter.is_some() {
        return;
    }
    let descending = match call.function.name {
        "min" => false,
        "max" => true,
        _ => return,
    };
    let [Expr::Column(column, _)] = &*call.arguments else { return };
    let PlanNode::Scan { filter: None, .. } = &input.node else { return };
    let keys = vec![Key { column: *column, descending }];
    if order_input(input, keys, true) {
        **input = shape::limit(input.take(), shape::bigint(1));
    }
}
