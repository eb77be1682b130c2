//! Emulates PostgreSQL's system columns, such as `ctid` and `xmin`, with expressions over a table's ordinary columns.

use rotabase_executor::ctid::CTID;
use rotabase_executor::plan::Expr;
use rotabase_executor::relation::Relation;
use rotabase_values::{Datum, PgType};

use super::scope::NamedRelation;
use crate::catalog::{SystemColumn, XMIN, is_table};

/// Whether a relation in scope has system columns. Tables do, and views do not.
pub(super) fn has_system_columns(relation: &NamedRelation) -> bool {
    relation.relation.as_ref().is_some_and(is_table)
}

/// Returns the expression that computes a system column of the table `named`, or `None` if it is not a table.
pub(super) fn value(column: &SystemColumn, named: &NamedRelation) -> Option<Expr> {
    let relation = named.relation.as_ref().filter(|it| is_table(it))?;
    let at = |place: usize| named.columns.get(place).map(|column| column.expr.clone());
    let oid = relation.schema().oid;
    let key = key(&**relation);
    match column.name {
        "ctid" if named.is_temporary_table() => named.presence.clone(),
        "ctid" => {
            let key = key.into_iter().map(at).collect::<Option<_>>()?;
            let table = Expr::Literal(Datum::Oid(oid), PgType::Oid);
            Some(Expr::call(&CTID, vec![table, Expr::Row(key)], CTID.result))
        }
        "xmin" => {
            let columns = relation.schema().columns.iter().enumerate();
            let written = columns.filter(|(_, column)| !column.maintained);
            // A pinned reference has the table's last column only as its `presence`.
            let written =
                written.filter_map(|(place, _)| at(place).or_else(|| named.presence.clone()));
            Some(Expr::call(&XMIN, vec![Expr::Row(written.collect())], XMIN.result))
        }
        name => {
            let value = Datum::Oid(if name == "tableoid" { oid } else { 0 });
            // The value must be null in a null-extended row of an outer join.
            let not_null =
                if named.is_temporary_table() { named.presence.clone() } else { at(key[0]) };
            let is_there = Expr::IsNotNull(Box::new(not_null?));
            Some(Expr::Case {
                branches: vec![(is_there, Expr::Literal(value, column.ty))],
                otherwise: Box::new(Expr::Literal(Datum::Null, column.ty)),
                ty: column.ty,
            })
        }
    }
}

/// Returns the columns that identify a row: the primary key, or all columns if there is none.
fn key(relation: &dyn Relation) -> Vec<usize> {
    let schema = relation.schema();
    let primary = schema.indexes.first().filter(|index| index.primary);
    primary.map_or_else(|| (0..schema.columns.len()).collect(), |index| index.columns.clone())
}
