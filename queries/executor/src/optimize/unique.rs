//! Proves that a left join cannot repeat its left rows. If its right columns are unused, it can then be removed.

use std::collections::BTreeSet;

use rotabase_values::Datum;

use super::estimate::values;
use super::nulls::is_of;
use super::predicate::{Compared, is_fixed};
use crate::plan::{Expr, JoinKind, Plan, PlanNode, references, walk};

/// How many plan levels of the right input are examined.
const DEPTH_MAX: usize = 16;

/// Whether at most one row of `right` satisfies the join condition `on` for any left row.
pub(super) fn matches_at_most_once(right: &Plan, on: Option<&Expr>, left_width: usize) -> bool {
    matches_once(right, on, left_width, DEPTH_MAX)
}

/// Whether no two rows of a plan fall into one group by `columns`, because those include a primary key.
pub(super) fn has_primary_key(plan: &Plan, columns: &BTreeSet<usize>) -> bool {
    let PlanNode::Scan { relation, columns: read, .. } = &plan.node else { return false };
    let is_given = |column: &usize| columns.iter().any(|it| read.get(*it) == Some(column));
    relation.schema().indexes.iter().any(|it| it.primary && it.columns.iter().all(is_given))
}

fn matches_once(right: &Plan, on: Option<&Expr>, left_width: usize, depth: usize) -> bool {
    let is_left =
        |value: &Expr| is_of(value, &|it| it < left_width) && references::is_repeatable(value);
    let given = equated(on, &is_left).into_iter().filter_map(|it| it.checked_sub(left_width));
    is_unique(right, given.collect(), depth)
}

/// Returns the columns that a condition equates with a value that satisfies `is_given`.
fn equated(condition: Option<&Expr>, is_given: &dyn Fn(&Expr) -> bool) -> Vec<usize> {
    let conjuncts = condition.map_or_default(walk::conjuncts_of);
    let equalities =
        conjuncts.into_iter().filter_map(Compared::equality).flat_map(Compared::both_ways);
    let given = equalities.filter(|it| is_given(it.right));
    given.filter_map(|it| it.left.column()).collect()
}

/// Whether a plan has at most one row for any values of the `given` columns.
fn is_unique(plan: &Plan, mut given: BTreeSet<usize>, depth: usize) -> bool {
    let Some(depth) = depth.checked_sub(1) else { return false };
    match &plan.node {
        PlanNode::Scan { relation, columns, filter, .. } => {
            given.extend(equated(filter.as_ref(), &is_fixed));
            let is_given = |column: &usize| given.iter().any(|it| columns.get(*it) == Some(column));
            relation.schema().indexes.iter().any(|it| it.unique && it.columns.iter().all(is_given))
        }
        PlanNode::Project { input, expressions } => {
            let columns = given.iter().filter_map(|it| expressions.get(*it)?.column());
            is_unique(input, columns.collect(), depth)
        }
        PlanNode::Filter { input, .. }
        | PlanNode::Sort { input, .. }
        | PlanNode::Window { input, .. } => is_unique(input, given, depth),
        PlanNode::Limit { limit: Some(limit), ties: None, .. } => {
            matches!(values::constant(limit), Some(Datum::Int8(0 | 1)))
        }
        PlanNode::Aggregate { group, grouping_sets, .. } => {
            grouping_sets.len() == 1 && (0..group.len()).all(|it| given.contains(&it))
        }
        PlanNode::Distinct { on: None, .. } => {
            (0..plan.columns.len()).all(|it| given.contains(&it))
        }
        PlanNode::Distinct { on: Some(keys), .. } => {
            keys.iter().all(|key| matches!(key, Expr::Column(column, _) if given.contains(column)))
        }
        PlanNode::Join { left, right, kind: JoinKind::Left | JoinKind::Inner, on, .. } => {
            is_unique(left, given, depth)
                && matches_once(right, on.as_ref(), left.columns.len(), depth)
        }
        _ => false,
    }
}
