//! Lowers `GROUPING(..)`, the bit mask of group expressions that a row's grouping set omits, to a constant or an array
//! lookup.

use std::sync::Arc;

use rotabase_values::{ArrayValue, Datum, PgType};

use crate::plan::{Expr, Plan, PlanNode, walk};

/// The grouping sets of an aggregation, and the column that holds each row's set number if there are several sets.
struct Sets {
    sets: Vec<Vec<usize>>,
    column: Option<usize>,
}

/// Replaces every `GROUPING(..)` of a plan.
pub(super) fn lower(plan: &mut Plan) {
    walk::inputs_mut(&mut plan.node, &mut |input, _| lower(input));
    let sets = source(&plan.node);
    walk::expressions_mut(&mut plan.node, &mut |expr| lower_expression(expr, sets.as_ref()));
}

fn lower_expression(expr: &mut Expr, sets: Option<&Sets>) {
    walk::parts_mut(expr, &mut |part| lower_expression(part, sets));
    match expr {
        Expr::Subquery(subquery) => lower(&mut subquery.plan),
        Expr::Grouping(places) => *expr = mask(places, sets),
        _ => {}
    }
}

/// Returns the grouping sets of the aggregation that feeds `node`, if any.
fn source(node: &PlanNode) -> Option<Sets> {
    match &node.input()?.node {
        PlanNode::Aggregate { group, grouping_sets, aggregates, .. } => {
            let column = (grouping_sets.len() > 1).then(|| group.len() + aggregates.len());
            Some(Sets { sets: grouping_sets.clone(), column })
        }
        // Projections between a `GROUPING` and its aggregation only append columns to the row.
        other => source(other),
    }
}

/// Builds the replacement for a `GROUPING` call: a constant for one grouping set, and otherwise a zero-based array of
/// masks indexed by the set number.
fn mask(places: &[usize], sets: Option<&Sets>) -> Expr {
    let Some(sets) = sets else { return Expr::Literal(Datum::Int4(0), PgType::Int4) };
    let masks = sets.sets.iter().map(|set| {
        let bits =
            places.iter().fold(0, |mask: i32, place| mask << 1 | i32::from(!set.contains(place)));
        Datum::Int4(bits)
    });
    let elements: Vec<Datum> = masks.collect();
    let Some(column) = sets.column else {
        return Expr::Literal(elements.into_iter().next().unwrap_or(Datum::Int4(0)), PgType::Int4);
    };
    let array =
        ArrayValue { element: PgType::Int4, dimensions: vec![(elements.len(), 0)], elements };
    Expr::Subscript {
        array: Box::new(Expr::Literal(Datum::Array(Arc::new(array)), PgType::Int4Array)),
        indexes: vec![Expr::Column(column, PgType::Int4)],
        ty: PgType::Int4,
    }
}
