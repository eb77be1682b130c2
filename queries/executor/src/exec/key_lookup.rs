//! Recognises plans that read nothing but the rows with given keys.
//!
//! If such a plan returns a row for each key, a newer snapshot cannot add a row to its result.

use rotabase_values::error::Result;
use rotabase_values::{Datum, compare};

use super::{ExecContext, evaluate};
use crate::plan::{Expr, Plan, PlanNode, ScanAccess, references, walk};

/// The keys that a plan looks up.
#[derive(Clone, Debug)]
pub enum KeyLookup {
    /// One complete key, with the value of its first column.
    One(Expr),
    /// The elements of an array.
    Any(Expr),
}

impl KeyLookup {
    /// Returns the keys of an optimised plan, or `None` if it reads other data too.
    pub fn of(plan: &Plan) -> Option<Self> {
        let mut has_subquery = false;
        walk::expressions(&plan.node, &mut |expr| has_subquery |= references::has_subquery(expr));
        match &plan.node {
            _ if has_subquery => None,
            PlanNode::Project { input, .. }
            | PlanNode::Filter { input, .. }
            | PlanNode::Sort { input, .. }
            | PlanNode::Limit { input, .. } => Self::of(input),
            PlanNode::Scan { relation, access, .. } => match access {
                ScanAccess::Index { index, prefix, .. } => {
                    let first = prefix.first().filter(|_| relation.is_key(*index, prefix.len()));
                    first.cloned().map(Self::One)
                }
                ScanAccess::IndexAny { index, keys, .. } => {
                    let is_key = relation.is_key(*index, 1) && references::is_repeatable(keys);
                    is_key.then(|| Self::Any(Expr::clone(keys)))
                }
                ScanAccess::Full | ScanAccess::Count => None,
            },
            _ => None,
        }
    }

    /// Returns the first column of the only key, unless there are several keys or its value can vary.
    pub fn only_key(&self, context: &ExecContext) -> Result<Option<Datum>> {
        match self {
            Self::One(key) if references::is_repeatable(key) => {
                evaluate(key, &[], context).map(Some)
            }
            _ => Ok(None),
        }
    }

    /// Returns the number of distinct keys, which is the largest possible number of rows.
    pub fn count(&self, context: &ExecContext) -> Result<usize> {
        let Self::Any(keys) = self else { return Ok(1) };
        let Datum::Array(keys) = evaluate(keys, &[], context)? else { return Ok(0) };
        let mut keys: Vec<&Datum> = keys.elements.iter().filter(|key| !key.is_null()).collect();
        keys.sort_by(|one, other| compare::any(one, other));
        keys.dedup_by(|one, other| compare::any(one, other).is_eq());
        Ok(keys.len())
    }
}
