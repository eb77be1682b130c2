//! The relations that a plan reads.

use std::sync::Arc;

use rotabase_projection::statistics::TableStatistics;

use crate::plan::{Expr, Plan, PlanNode, ScanAccess, walk};
use crate::relation::{Relation, RelationSchema};

/// The schemas of all relations that a plan reads, those of subqueries included, each once.
pub fn relations(plan: &Plan) -> Vec<Arc<RelationSchema>> {
    let mut found: Vec<Arc<RelationSchema>> = Vec::new();
    relations_read(plan, &mut |relation| {
        let schema = relation.schema();
        if !found.iter().any(|it| it.oid == schema.oid) {
            found.push(Arc::clone(schema));
        }
    });
    found
}

/// The [statistics versions](TableStatistics::version) of the tables that a plan was made for.
#[derive(Debug, Default)]
pub struct StatisticsVersions(Vec<(Arc<dyn Relation>, u64)>);

impl StatisticsVersions {
    /// Records the versions of the relations in a plan. Call this before optimising it, so that no change is missed.
    pub fn of(plan: &Plan) -> Self {
        let mut versions: Vec<(Arc<dyn Relation>, u64)> = Vec::new();
        relations_read(plan, &mut |relation| {
            if let Some(version) = relation.statistics().map(TableStatistics::version)
                && !versions.iter().any(|(it, _)| it.schema().oid == relation.schema().oid)
            {
                versions.push((Arc::clone(relation), version));
            }
        });
        Self(versions)
    }

    /// Drops the versions if no statistics could improve the optimised plan, because it only looks up unique keys.
    #[must_use]
    pub fn relevant_to(self, optimised: &Plan) -> Self {
        let mut is_relevant = false;
        walk::each_plan(optimised, &mut |plan| {
            is_relevant |= match &plan.node {
                PlanNode::Scan {
                    relation,
                    access: ScanAccess::Index { index, prefix, .. },
                    ..
                } => !relation.is_key(*index, prefix.len()),
                node => matches!(node, PlanNode::Scan { .. } | PlanNode::Join { .. }),
            };
        });
        if is_relevant { self } else { Self::default() }
    }

    /// Whether all tables still have these versions. If not, planning the statement again may give a better plan.
    pub fn are_current(&self) -> bool {
        self.0.iter().all(|(relation, version)| {
            relation.statistics().map(TableStatistics::version) == Some(*version)
        })
    }
}

/// Calls `f` for every scan of a plan, those of subqueries included.
pub(crate) fn relations_read(plan: &Plan, f: &mut dyn FnMut(&Arc<dyn Relation>)) {
    if let PlanNode::Scan { relation, .. } = &plan.node {
        f(relation);
    }
    walk::inputs(&plan.node, &mut |input, _| relations_read(input, f));
    walk::expressions(&plan.node, &mut |expr| visit_expression(expr, f));
}

fn visit_expression(expr: &Expr, f: &mut dyn FnMut(&Arc<dyn Relation>)) {
    if let Expr::Subquery(subquery) = expr {
        relations_read(&subquery.plan, f);
    }
    walk::parts(expr, &mut |part| visit_expression(part, f));
}
