//! Compiles a plan into a flow, by mapping each plan node to its stage.

use rotabase_values::error::Result;

use super::flow::Flow;
use super::{aggregate, join, scan, window};
use crate::exec::builder::Builder;
use crate::exec::joined_reads;
use crate::plan::{JoinKind, Plan, PlanNode};

impl Flow {
    /// Compiles a plan into a flow, or returns `None` if it cannot run on columns.
    pub(crate) fn of(builder: &mut Builder<'_>, plan: &Plan) -> Result<Option<Self>> {
        if !builder.allows_columnar(plan) || joined_reads::records_returned_rows(builder, plan) {
            return Ok(None);
        }
        match &plan.node {
            PlanNode::Scan { .. } => scan::stage(builder, plan, false),
            // The row-based operator does not read the input of a false filter.
            PlanNode::Filter { input, predicate } if !predicate.is_never_true() => {
                let Some(input) = Self::input(builder, input)? else { return Ok(None) };
                input.filtered(builder, Some(predicate))
            }
            PlanNode::Project { input, expressions } => {
                let Some(input) = Self::input(builder, input)? else { return Ok(None) };
                Ok(input.projected(expressions))
            }
            PlanNode::Join { left, right, kind, on, lateral: false } => {
                if matches!(kind, JoinKind::Right | JoinKind::Full)
                    || joined_reads::records_matches(builder, (left, right), *kind)
                {
                    return Ok(None);
                }
                join::stage(builder, left, right, *kind, on.as_ref())
            }
            PlanNode::Window { input, calls, sorted_keys: None } => {
                window::stage(builder, input, calls)
            }
            PlanNode::Aggregate { input, group, grouping_sets, aggregates } => {
                aggregate::stage(builder, input, group, grouping_sets, aggregates)
            }
            PlanNode::Distinct { input, on: None } => {
                // DISTINCT is equivalent to grouping by all columns.
                let group = input.row();
                if group.is_empty() {
                    return Ok(None);
                }
                aggregate::stage(builder, input, &group, &[(0..group.len()).collect()], &[])
            }
            _ => Ok(None),
        }
    }

    /// Like [`Flow::of`], for the input of another stage. Adds the counters for `EXPLAIN ANALYZE` if they are
    /// requested.
    pub(super) fn input(builder: &mut Builder<'_>, plan: &Plan) -> Result<Option<Self>> {
        Ok(Self::of(builder, plan)?.map(|flow| flow.counted(builder, plan)))
    }
}
