//! Rewrites predicates on `ctid` into predicates on the primary key, so that they can use an index.

use rotabase_values::functions::{ScalarFunction, resolve_operator};
use rotabase_values::{Datum, PgType};

use super::copying::may_repeat_in_key;
use super::predicate::call;
use crate::budget::PlanningBudget;
use crate::ctid::{CTID, ROW_KEY, ROW_KEYS};
use crate::plan::{Call, Expr};

/// Exclusive lower and upper bounds on all `ctid` values.
const LIMITS: [i64; 2] = [0, 0xffff_ffff << 16];

/// The arguments of a `ctid` expression: the table and its primary key columns.
struct Ctid<'a> {
    table: &'a Expr,
    key: &'a [Expr],
}

/// Rewrites the `ctid` predicates among the conjuncts of a scan's filter.
pub(super) fn by_keys(conditions: Vec<Expr>, budget: &PlanningBudget) -> Vec<Expr> {
    if conditions.iter().all(|condition| by_key(condition).is_none()) {
        return conditions;
    }
    let mut rewritten = Vec::with_capacity(conditions.len());
    for condition in conditions {
        match by_key(&condition).filter(|_| may_repeat_in_key(&condition, budget)) {
            Some(others) => rewritten.extend(others),
            None => rewritten.push(condition),
        }
    }
    rewritten
}

/// Rewrites a join condition `ctid = value` on a table with a single-column key. The join would otherwise number every row
/// of the table, which can evict the numbers that it looks for.
pub(super) fn joined_by_key(condition: Expr) -> Expr {
    let Expr::Call(call) = &condition else { return condition };
    let mut places = call.arguments.iter().filter_map(place);
    let has_one_key = places.next().is_some_and(|it| it.key.len() == 1) && places.next().is_none();
    if call.function.name != "tideq" || !has_one_key {
        return condition;
    }
    by_key(&condition).and_then(|mut keys| keys.pop()).unwrap_or(condition)
}

/// Returns the primary key predicates equivalent to a `ctid` predicate, or `None` if it cannot be rewritten.
fn by_key(condition: &Expr) -> Option<Vec<Expr>> {
    match condition {
        Expr::Call(call) => {
            let [left, right] = call.arguments.as_slice() else { return None };
            if let Some(place) = place(left) {
                compared(call.function, &place, right, false)
            } else {
                compared(call.function, &place(right)?, left, true)
            }
        }
        Expr::InList { input, items, negated: false } => {
            let place = place(input)?;
            let [column] = place.key else { return None };
            let items = items.iter().map(|item| field(&place, item, 0)).collect();
            Some(vec![Expr::InList { input: Box::new(column.clone()), items, negated: false }])
        }
        Expr::Quantified { left, operator, array, all: false } if operator.name == "tideq" => {
            let place = place(left)?;
            let [column] = place.key else { return None };
            let ty = column.ty();
            let element = Expr::Literal(Datum::Oid(ty.oid()), PgType::Oid);
            let arguments = vec![place.table.clone(), (**array).clone(), element];
            let keys = Call { function: &ROW_KEYS, arguments, ty: ty.array()?, position: None };
            Some(vec![Expr::Quantified {
                left: Box::new(column.clone()),
                operator: equality(ty)?,
                array: Box::new(Expr::Call(keys)),
                all: false,
            }])
        }
        _ => None,
    }
}

fn place(expr: &Expr) -> Option<Ctid<'_>> {
    let Expr::Call(call) = expr else { return None };
    match call.arguments.as_slice() {
        [table, Expr::Row(key)] if std::ptr::eq(call.function, &raw const CTID) => {
            Some(Ctid { table, key })
        }
        _ => None,
    }
}

/// Rewrites `ctid = value` into key equalities. Also drops range comparisons that hold for every `ctid`, which clients
/// send when they read a table in chunks. `turned` is true if `ctid` is the right operand.
fn compared(
    function: &ScalarFunction,
    place: &Ctid<'_>,
    value: &Expr,
    turned: bool,
) -> Option<Vec<Expr>> {
    let limit = match value {
        Expr::Literal(Datum::Int8(limit), PgType::Tid) => Some(*limit),
        _ => None,
    };
    let [least, most] = LIMITS;
    match (function.name, turned) {
        ("tideq", _) => {
            let equal = |(number, column): (usize, &Expr)| {
                Some(call(
                    equality(column.ty())?,
                    vec![column.clone(), field(place, value, number)],
                ))
            };
            place.key.iter().enumerate().map(equal).collect()
        }
        ("tidge" | "tidgt", false) | ("tidle" | "tidlt", true) if limit? <= least => Some(vec![]),
        ("tidle" | "tidlt", false) | ("tidge" | "tidgt", true) if limit? >= most => Some(vec![]),
        _ => None,
    }
}

/// Returns an expression for key column `number` of the row whose `ctid` is `value`.
fn field(place: &Ctid<'_>, value: &Expr, number: usize) -> Expr {
    let record = Box::new(call(&ROW_KEY, vec![place.table.clone(), value.clone()]));
    Expr::Field { record, field: number, ty: place.key[number].ty() }
}

fn equality(ty: PgType) -> Option<&'static ScalarFunction> {
    resolve_operator("=", Some(ty), ty).ok().map(|resolved| resolved.function)
}
