//! Recognises the forms of a write's conditions and assignments that affect its concurrency.

use rotabase_executor::exec::is_derived_from_legs;
use rotabase_executor::plan::references::{columns, has_subquery};
use rotabase_executor::plan::{Expr, Plan, PlanNode, walk};
use rotabase_executor::relation::RelationSchema;
use rotabase_executor::tables::{Target, airplane_rotations};
use rotabase_values::PgType;

use crate::bound::{Bound, ConflictAction, Delete, Insert, Update};
use crate::catalog::{PUBLIC, XMIN};

/// The functions of `+` and `-` for the types of the tables' columns.
const ADDITIONS: [&str; 14] = [
    "int8pl",
    "int82pl",
    "interval_pl_date",
    "interval_pl_timestamptz",
    "int4pl",
    "int42pl",
    "int48pl",
    "int24pl",
    "int84pl",
    "date_pli",
    "integer_pl_date",
    "date_pl_interval",
    "interval_pl",
    "timestamptz_pl_interval",
];
const SUBTRACTIONS: [&str; 10] = [
    "int8mi",
    "int82mi",
    "int84mi",
    "int4mi",
    "int42mi",
    "int48mi",
    "date_mii",
    "date_mi_interval",
    "interval_mi",
    "timestamptz_mi_interval",
];

/// Whether a write can overwrite a change that its client has not seen. If it cannot, the transaction's earlier reads of
/// its rows need not be current.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Overwrite {
    /// It is relative, or guarded by the row's revision.
    Never,
    /// The same, with operands from other rows. A second scan of its table, or a relation derived from
    /// it, could supply the row's own values.
    IfReread,
    /// It is neither.
    #[default]
    Possibly,
}

impl Overwrite {
    /// Returns whether it can, in a statement whose `source` may scan the `table` at most `scans` times.
    fn is_possible(self, source: &Plan, table: &RelationSchema, scans: usize) -> bool {
        if self != Self::IfReread {
            return self == Self::Possibly;
        }
        let is_of_legs = Target::of_relation(table) == Some(Target::Legs);
        let shows_rows = |other: &RelationSchema| match Target::of_relation(other) {
            _ if other.oid == table.oid => true,
            Some(Target::Rotations | Target::AirplaneRotations) => is_of_legs,
            Some(_) => false,
            None => other.schema == PUBLIC,
        };

        let mut found = 0;
        walk::each_plan(source, &mut |plan| {
            if let PlanNode::Scan { relation, .. } = &plan.node {
                found += usize::from(shows_rows(relation.schema()));
            }
        });
        found > scans
    }

    /// Classifies a write. Its expressions have the table's columns first.
    pub(super) fn of(
        table: &RelationSchema,
        assignments: Option<&[(usize, Expr)]>,
        condition: Option<&Expr>,
    ) -> Self {
        let width = table.columns.len();
        let changes = assignments.into_iter().flatten();
        let relative = changes.map(|(column, value)| relative(value, *column, width)).max();
        let conjuncts = condition.into_iter().flat_map(walk::conjuncts_of);
        conjuncts.map(|it| guard(it, table)).chain(relative).min().unwrap_or_default()
    }
}

impl Bound {
    /// Returns whether the statement can overwrite a change of its rows that the client has not seen.
    pub fn may_overwrite(&self) -> bool {
        match self {
            Self::Update(Update { overwrite, source, table, .. })
            | Self::Delete(Delete { overwrite, source, table, .. }) => {
                overwrite.is_possible(source, table.schema(), 1)
            }
            Self::Insert(Insert { on_conflict: Some(conflict), source, table, .. }) => {
                let ConflictAction::Update { overwrite, assignments, condition, .. } =
                    &conflict.action
                else {
                    return true;
                };
                let mut values = assignments.iter().map(|(_, value)| value).chain(condition);
                overwrite.is_possible(source, table.schema(), 0)
                    || (*overwrite == Overwrite::IfReread && values.any(has_subquery))
            }
            _ => true,
        }
    }
}

/// Returns the operands of an equality.
pub(crate) fn equality(expr: &Expr) -> Option<[&Expr; 2]> {
    let Expr::Call(call) = expr else { return None };
    let [left, right] = call.arguments.as_slice() else { return None };
    let name = call.function.name;
    let is_equality = call.ty == PgType::Bool && (name.ends_with("eq") || name == "xideqint4");
    is_equality.then_some([left, right])
}

/// Returns whether a write's expressions read columns that other rows determine, which its commit does not validate.
pub(super) fn reads_derived_columns<'e>(
    table: &RelationSchema,
    mut expressions: impl Iterator<Item = &'e Expr>,
) -> bool {
    let Some(table) = Target::of_relation(table).filter(|it| *it != Target::Legs) else {
        return false;
    };
    let is_derived = |column: usize| {
        is_derived_from_legs(table, column)
            || (table, column) == (Target::AirplaneRotations, airplane_rotations::ROTATION)
    };
    expressions.any(|it| columns(it).into_iter().any(is_derived))
}

/// Classifies an operand, which must not refer to the written row.
fn operand(expr: &Expr, width: usize) -> Overwrite {
    match columns(expr).first() {
        Some(first) if *first < width => Overwrite::Possibly,
        None if !has_subquery(expr) => Overwrite::Never,
        _ => Overwrite::IfReread,
    }
}

/// Classifies the new value of a column. It is relative if it adds operands to the old one, or subtracts them.
fn relative(value: &Expr, column: usize, width: usize) -> Overwrite {
    let Expr::Call(call) = without_casts(value) else { return Overwrite::Possibly };
    let [left, right] = call.arguments.as_slice() else { return Overwrite::Possibly };
    let step = |from: &Expr, by: &Expr| match from {
        Expr::Column(place, _) if *place == column => operand(by, width),
        _ => relative(from, column, width).max(operand(by, width)),
    };

    match call.function.name {
        name if ADDITIONS.contains(&name) => step(left, right).min(step(right, left)),
        name if SUBTRACTIONS.contains(&name) => step(left, right),
        _ => Overwrite::Possibly,
    }
}

/// Classifies a conjunct. It guards the row if it requires its `revision`, `version` or `xmin`.
fn guard(conjunct: &Expr, table: &RelationSchema) -> Overwrite {
    let Some([left, right]) = equality(conjunct) else { return Overwrite::Possibly };
    let width = table.columns.len();
    let is_counter = |expr: &Expr| match without_casts(expr) {
        Expr::Column(place, _) => {
            table.columns.get(*place).is_some_and(|it| matches!(&*it.name, "revision" | "version"))
        }
        xmin @ Expr::Call(call) => {
            call.function.name == XMIN.name && columns(xmin).last().is_some_and(|it| *it < width)
        }
        _ => false,
    };

    let sides = [(left, right), (right, left)].into_iter();
    let guards = sides.filter(|(counter, _)| is_counter(counter));
    guards.map(|(_, value)| operand(value, width)).min().unwrap_or_default()
}

/// Removes the conversions around a value. A cast's function has the name of its result type.
fn without_casts(mut expr: &Expr) -> &Expr {
    while let Expr::Call(call) = expr
        && let [input] = call.arguments.as_slice()
        && matches!(call.function.name, "int4" | "int8" | "numeric" | "date" | "text")
    {
        expr = input;
    }
    expr
}
