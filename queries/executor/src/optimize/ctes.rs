//! Merges common table expressions into the queries that read them, so that conditions reach their scans.
//!
//! As in PostgreSQL, a CTE is inlined if it is read once or is `NOT MATERIALIZED`, unless it is `MATERIALIZED`,
//! recursive or volatile.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::estimate;
use crate::budget::PlanningBudget;
use crate::plan::{Inlining, Plan, PlanNode, references, size, walk};

/// The most CTEs of one `WITH` clause that are considered for inlining. Each needs a pass over the query.
const INLINED_CTES_MAX: usize = 32;

/// The maximum weighted size of a CTE that is inlined more than once. In a chain of such CTEs, the plan would double with
/// each.
const COPIED_CTE_NODES_MAX: usize = 4096;

/// A CTE with fewer estimated rows stays materialised if it is read repeatedly, because searching it costs little.
const REPEATED_ROWS_MIN: f64 = 200.0;

/// Inlines the CTEs of each `WITH` clause in a plan, without looking for further clauses in its subqueries.
pub(super) fn inline(plan: &mut Plan, budget: &PlanningBudget) {
    walk::inputs_mut(&mut plan.node, &mut |input, _| inline(input, budget));
    let PlanNode::With { ctes, body } = &mut plan.node else { return };
    if ctes.len() > INLINED_CTES_MAX {
        return;
    }
    let mut position = 0;
    while let Some(((number, cte), later)) = ctes[position..].split_first_mut() {
        let mut readers: Vec<&mut Plan> =
            later.iter_mut().map(|(_, it)| Arc::make_mut(it)).collect();
        readers.push(body);
        if inline_one(*number, cte, &mut readers, budget) {
            ctes.remove(position);
        } else {
            position += 1;
        }
    }
    if ctes.is_empty() {
        plan.node = body.take().node;
    }
}

/// Where a CTE is read, relative to its `WITH` clause.
#[derive(Clone, Copy, Default)]
struct Position {
    /// The number of enclosing rows that are in scope here but not at the clause.
    levels: usize,
    /// Whether the reader runs many times.
    is_repeated: bool,
}

/// Replaces the scans of CTE `number` with its plan, if that is allowed and useful. Returns whether it did.
fn inline_one(
    number: usize,
    cte: &Plan,
    readers: &mut [&mut Plan],
    budget: &PlanningBudget,
) -> bool {
    let (mut reads, mut is_repeated, mut allowed) = (0, false, Inlining::Never);
    for reader in &mut *readers {
        each_scan(reader, number, Position::default(), &mut |scan, position| {
            if let PlanNode::CteScan { inlining, .. } = scan.node {
                (reads, allowed) = (reads + 1, inlining);
                is_repeated |= position.is_repeated;
            }
        });
    }
    let is_wanted = match allowed {
        Inlining::Never => false,
        Inlining::IfReadOnce if is_repeated => {
            reads == 1 && is_scan(cte) && estimate::rows(cte) >= REPEATED_ROWS_MIN
        }
        Inlining::IfReadOnce => reads == 1,
        Inlining::Always => true,
    };
    // Copies of a nested `WITH` clause would share the numbers of its CTEs.
    let defines_ctes = walk::any_node(cte, |it| matches!(it, PlanNode::With { .. }));
    if !is_wanted
        || matches!(cte.node, PlanNode::RecursiveUnion { .. })
        || (reads > 1 && (defines_ctes || size::of_plan(cte) > COPIED_CTE_NODES_MAX))
        || !references::is_repeatable_plan(cte)
        || !budget.allows_copy(size::of_plan(cte) * reads)
    {
        return false;
    }
    for reader in readers {
        each_scan(reader, number, Position::default(), &mut |scan, position| {
            scan.node = cte.node.clone();
            references::add_levels(scan, position.levels);
        });
    }
    true
}

/// Whether a plan only filters and projects one table.
fn is_scan(plan: &Plan) -> bool {
    match &plan.node {
        PlanNode::Project { input, .. } | PlanNode::Filter { input, .. } => is_scan(input),
        node => matches!(node, PlanNode::Scan { .. }),
    }
}

/// Calls `f` for each scan of CTE `number`.
fn each_scan(plan: &mut Plan, number: usize, at: Position, f: &mut dyn FnMut(&mut Plan, Position)) {
    match &mut plan.node {
        PlanNode::CteScan { cte, .. } if *cte == number => f(plan, at),
        PlanNode::RecursiveUnion { start, step, .. } => {
            each_scan(start, number, at, f);
            each_scan(step, number, Position { is_repeated: true, ..at }, f);
        }
        node => {
            walk::inputs_mut(node, &mut |input, deeper| {
                let at = Position {
                    levels: at.levels + deeper,
                    is_repeated: at.is_repeated || deeper > 0,
                };
                each_scan(input, number, at, f);
            });
            walk::subqueries_mut(node, &mut |subquery| {
                let at = Position {
                    levels: at.levels + 1,
                    is_repeated: at.is_repeated || subquery.correlated,
                };
                each_scan(&mut subquery.plan, number, at, f);
                subquery.correlated = !references::outer_references(&subquery.plan).is_empty();
            });
        }
    }
}

/// Records the estimated sizes of CTEs, by number, in the scans that read them.
pub(super) fn note_sizes(plan: &mut Plan, sizes: &BTreeMap<usize, f64>) {
    walk::each_plan_mut(plan, &mut |plan| {
        if let PlanNode::CteScan { cte, rows, .. } = &mut plan.node {
            *rows = sizes.get(cte).copied().or(*rows);
        }
    });
}
