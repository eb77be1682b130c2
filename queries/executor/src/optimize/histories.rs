//! The other access paths to which a running statement can switch the scan of a history.
//!
//! Histories have no statistics, and one change can contain most of their events. The executor therefore corrects the
//! planned access once it knows the keys of a join, or the work that lookups have taken.

use super::estimate::Scan;
use super::index_choice::is_range;
use crate::plan::{Expr, Plan, PlanNode, ScanAccess, walk};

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

/// Returns an access to all rows of a history that keeps the order of the rows of `lookup`, if there is one.
pub(crate) fn whole(lookup: &ScanAccess) -> Option<ScanAccess> {
    let &ScanAccess::Index { index, backward, .. } = lookup else { return None };
    if is_range(lookup) {
        let (prefix, lower, upper) = (Vec::new(), None, None);
        return Some(ScanAccess::Index { index, prefix, lower, upper, backward, broad: false });
    }

    // A full scan returns the rows of each object, note or shard in ascending order.
    (!backward).then_some(ScanAccess::Full)
}
