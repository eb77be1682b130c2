//! The other access paths to which a running statement can switch the scan of a history.
//!
//! Histories have no statistics, and one change can contain most of their events. The executor therefore corrects the
//! planned access once it knows the keys of a join, or the work that lookups have taken.

use super::estimate::Scan;
use super::index_choice::is_range;
use super::shape;
use crate::plan::{Expr, Plan, PlanNode, ScanAccess, SortKey, walk};

/// Whether a plan reads the history of legs, rotations, airplanes or airports.
pub(super) fn replays_objects(plan: &Plan) -> bool {
    walk::any_node(plan, |node| {
        matches!(node, PlanNode::Scan { relation, columns, .. }
            if (Scan { relation, columns }).replays_objects())
    })
}

/// Returns all conditions of a scan: those of its index range, and then those of its filter. Returns `None` for a list
/// of keys, and if a key cannot be expressed as a condition.
pub(crate) fn conditions(scan: &PlanNode) -> Option<Vec<Expr>> {
    let PlanNode::Scan { relation, columns, access, filter, .. } = scan else { return None };
    let keys = match access {
        ScanAccess::Full => 0,
        ScanAccess::Index { prefix, lower, upper, .. } => {
            prefix.len() + lower.iter().chain(upper).count()
        }
        ScanAccess::IndexAny { .. } | ScanAccess::Count => return None,
    };

    let mut conditions = Scan { relation, columns }.conditions_of(access);
    if conditions.len() != keys {
        return None;
    }
    conditions.extend(filter.iter().flat_map(walk::conjuncts_of).cloned());
    Some(conditions)
}

/// Makes the scan of a whole history, or of a time range, look up the keys that were added to its filter. The order of
/// its rows can change.
pub(crate) fn look_up_keys(node: &mut PlanNode) {
    let is_wide = matches!(&*node, PlanNode::Scan { relation, access, .. }
        if relation.is_history() && (matches!(access, ScanAccess::Full) || is_range(access)));
    let Some(conditions) = is_wide.then(|| conditions(node)).flatten() else { return };
    let PlanNode::Scan { relation, columns, access, filter, .. } = node else { return };

    // In `events` and `changes`, a lookup by key would no longer be limited to the time range.
    let scan = Scan { relation, columns };
    if (scan.replays_objects() || matches!(access, ScanAccess::Full))
        && let Some(choice) = scan.best_index(&conditions).filter(|it| !is_range(&it.access))
    {
        *filter = walk::conjunction(choice.rest(conditions));
        *access = choice.access;
    }
}

/// Returns a plan for all rows of a history that pass `filter`. It keeps the order of the rows of the scan `lookup`.
/// Returns `None` if there is no such plan.
pub(crate) fn whole(lookup: &Plan, filter: Option<Expr>) -> Option<Plan> {
    let mut whole = lookup.clone();
    let PlanNode::Scan { relation, columns, access, filter: own, .. } = &mut whole.node else {
        return None;
    };
    let &mut ScanAccess::Index { index, backward, .. } = access else { return None };
    *own = filter;

    if is_range(access) {
        let (prefix, lower, upper) = (Vec::new(), None, None);
        *access = ScanAccess::Index { index, prefix, lower, upper, backward, broad: false };
        return Some(whole);
    }
    *access = ScanAccess::Full;
    if relation.stream_index() != Some(index) {
        // A full scan returns the rows of each object, note or shard in ascending order.
        return (!backward).then_some(whole);
    }

    // The log does not merge the aggregates that share an id. A plan that needs that order reads the version.
    let schema = relation.schema();
    let version = schema.indexes[index].columns[1];
    let Some(at) = columns.iter().position(|it| *it == version) else { return Some(whole) };
    let expression = Expr::Column(at, schema.columns[version].ty);
    let keys = vec![SortKey { expression, descending: backward, nulls_first: false }];
    Some(shape::sort(whole, keys))
}
