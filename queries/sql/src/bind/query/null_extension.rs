//! Detects null-extended rows on the nullable side of an outer join. A whole-row reference to such a row is null,
//! unlike one to a real row whose columns are all null.

use std::sync::Arc;

use rotabase_executor::plan::{Expr, OutputColumn, Plan, PlanNode};
use rotabase_values::{Datum, PgType};

use super::from::FromItem;
use crate::bind::scope::{NamedColumn, NamedRelation};

/// Gives each relation on a join's nullable side a column that is null only in null-extended rows.
///
/// A table uses one of its `NOT NULL` columns. Other relations share a constant column, which the optimiser removes
/// unless the query refers to a whole row.
pub(super) fn mark_presence((plan, mut names): FromItem) -> FromItem {
    let mut needs_marker = false;
    for relation in names.relations.iter_mut().filter(|it| it.presence.is_none() && !it.scalar) {
        let own = not_null_column(relation);
        needs_marker |= own.is_none();
        relation.presence = own.or(Some(Expr::Column(names.width, PgType::Bool)));
    }
    if !needs_marker {
        return (plan, names);
    }
    names.width += 1;
    let marker = OutputColumn::computed("present", PgType::Bool);
    let columns: Arc<[OutputColumn]> = plan.columns.iter().cloned().chain([marker]).collect();
    let (input, mut expressions) = match plan.node {
        PlanNode::Project { input, expressions } => (input, expressions),
        node => {
            let row = plan.columns.iter().enumerate().map(|(at, it)| Expr::Column(at, it.ty));
            let row = row.collect();
            (Box::new(Plan { node, columns: plan.columns }), row)
        }
    };
    expressions.push(Expr::Literal(Datum::Bool(true), PgType::Bool));
    (Plan { node: PlanNode::Project { input, expressions }, columns }, names)
}

impl NamedRelation {
    /// Creates the entry for a join's alias. As in PostgreSQL 15, its whole-row value is never null, even in a
    /// null-extended row.
    pub(super) fn of_join(name: String, columns: Vec<NamedColumn>) -> Self {
        let presence = Some(Expr::Literal(Datum::Bool(true), PgType::Bool));
        Self { presence, ..Self::of_columns(name, columns) }
    }
}

fn not_null_column(relation: &NamedRelation) -> Option<Expr> {
    let schema = relation.relation.as_ref()?.schema();
    let place = schema.columns.iter().position(|column| column.not_null)?;
    Some(relation.columns.get(place)?.expr.clone())
}
