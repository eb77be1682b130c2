//! Estimates the size of a join and the costs of its two methods: hashing the right input, or looking up its rows for
//! each left row.

use super::cost;
use super::scan::{Estimate, Scan};
use super::selectivity::{OuterRows, restrict};
use crate::optimize::lateral::{Side, into_lateral};
use crate::optimize::predicate::flat_conjuncts;
use crate::optimize::{index_choice, sargable};
use crate::plan::{Expr, JoinKind, Plan, PlanNode, ScanAccess, references};

/// The estimates for joining a right input to the left rows. The costs exclude that of the left input.
#[derive(Clone, Copy)]
pub(in crate::optimize) struct JoinEstimate {
    /// The average number of right rows that match one left row.
    pub(in crate::optimize) matches: f64,
    /// The cost of reading and hashing the right input.
    pub(in crate::optimize) build: f64,
    /// The cost of finding the matches of one left row in the hash table.
    pub(in crate::optimize) probe: f64,
}

impl JoinEstimate {
    /// `conditions` are in the form that [`lateral_conditions`] returns.
    pub(in crate::optimize) fn new(
        left: OuterRows<'_>,
        right: &Estimate,
        conditions: &[Expr],
    ) -> Self {
        let selectivity =
            restrict(&mut right.columns.clone(), right.rows.max(1.0), conditions, left);
        Self {
            matches: right.rows * selectivity.all,
            build: right.cost + right.rows * cost::HASH_INSERT,
            probe: cost::HASH_PROBE + right.rows * selectivity.searched * cost::EVALUATION,
        }
    }

    /// Returns the cost of a hash join for `left_rows` left rows.
    pub(in crate::optimize) fn hash_cost(&self, left_rows: f64) -> f64 {
        self.build + left_rows * self.probe
    }
}

/// Returns the number of rows that a join returns for one left row.
pub(in crate::optimize) fn fan_out(kind: JoinKind, matches: f64) -> f64 {
    match kind {
        JoinKind::Inner => matches,
        JoinKind::Left | JoinKind::Right | JoinKind::Full => matches.max(1.0),
        JoinKind::Semi => matches.min(1.0),
        JoinKind::Anti => (1.0 - matches).max(0.1),
    }
}

/// Copies join conditions as conditions on the input whose columns `side` marks as inner.
pub(in crate::optimize) fn lateral_conditions<'e>(
    conditions: impl IntoIterator<Item = &'e Expr>,
    side: &dyn Fn(usize) -> Side,
) -> Vec<Expr> {
    conditions.into_iter().map(|condition| into_lateral(condition.clone(), side)).collect()
}

/// Returns the cost of running `lookup` for each of `left_rows` rows.
pub(in crate::optimize) fn lookups_cost(kind: JoinKind, left_rows: f64, lookup: &Estimate) -> f64 {
    let each = match kind {
        JoinKind::Semi | JoinKind::Anti => lookup.cost_of(1.0),
        JoinKind::Inner => lookup.cost + lookup.rows * cost::LOOKED_UP_ROW,
        JoinKind::Left | JoinKind::Right | JoinKind::Full => lookup.cost,
    };
    // The extra lookup favours the hash join, whose cost suffers less from an underestimate of the left rows.
    (left_rows + 1.0) * each
}

/// Estimates one lookup in `right`, if that is a scan. `conditions` are as for [`JoinEstimate::new`].
pub(in crate::optimize) fn scan_lookup(
    left: OuterRows<'_>,
    right: &Plan,
    conditions: &[Expr],
) -> Option<Estimate> {
    let PlanNode::Scan { relation, columns, access: ScanAccess::Full, filter, .. } = &right.node
    else {
        return None;
    };
    let mut all = flat_conjuncts(filter.as_ref()).to_vec();
    all.iter_mut().for_each(references::shift_out_references);
    for condition in conditions {
        all.extend(sargable::implied(condition));
        all.push(condition.clone());
    }

    // A change or a time range can have any size, so a join order must not count on cheap lookups of either.
    let scan = Scan { relation, columns };
    let finds_objects = || {
        let choices = index_choice::candidates(&**relation, columns, &all);
        choices.iter().any(|it| scan.finds_objects(&it.access))
    };
    (!scan.replays_objects() || finds_objects()).then(|| scan.estimate(&all, left))
}
