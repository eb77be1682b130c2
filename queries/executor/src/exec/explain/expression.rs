//! Renders expressions as text for `EXPLAIN`.

use rotabase_values::functions::row_fields::carries_field_names;
use rotabase_values::functions::{ScalarFunction, registry};
use rotabase_values::{Datum, PgType};

use super::names::Names;
use crate::exec::Settings;
use crate::plan::{
    AggregateCall, Call, Expr, SetCall, SortKey, SubqueryKind, WindowCall, WindowCallee,
};

/// Renders a comma-separated list of expressions.
pub(super) fn expressions(items: &[Expr], names: &Names<'_>) -> String {
    items.iter().map(|item| expression(item, names)).collect::<Vec<_>>().join(", ")
}

/// Renders each sort key with its direction and null ordering.
pub(super) fn sort_keys(keys: &[SortKey], names: &Names<'_>) -> Vec<String> {
    let keys = keys.iter().map(|key| {
        let direction = if key.descending { " DESC" } else { "" };
        let nulls = match (key.nulls_first, key.descending) {
            (true, false) => " NULLS FIRST",
            (false, true) => " NULLS LAST",
            _ => "",
        };
        format!("{}{direction}{nulls}", expression(&key.expression, names))
    });
    keys.collect()
}

/// Renders an expression.
pub(super) fn expression(expr: &Expr, names: &Names<'_>) -> String {
    let show = |expr: &Expr| expression(expr, names);
    let list = |items: &[Expr]| expressions(items, names);
    let joined = |items: &[Expr], word: &str| {
        format!("({})", items.iter().map(show).collect::<Vec<_>>().join(word))
    };
    let not = |negated: bool| if negated { "NOT " } else { "" };
    match expr {
        Expr::Literal(value, ty) => literal(value, *ty),
        Expr::Parameter(number, ty) => match names.parameter(*number) {
            Some(value) => literal(value, *ty),
            None => format!("${}", number + 1),
        },
        Expr::Column(column, _) => names.get(*column),
        Expr::Outer { depth, column, .. } => names.outer(*depth, *column),
        Expr::Call(it) if carries_field_names(it.function) => show(&it.arguments[0]),
        Expr::Call(it) => call(it, names),
        Expr::And(items) => joined(items, " AND "),
        Expr::Or(items) => joined(items, " OR "),
        Expr::Not(input) => format!("(NOT {})", show(input)),
        Expr::IsNull(input) => format!("({} IS NULL)", show(input)),
        Expr::IsNotNull(input) => format!("({} IS NOT NULL)", show(input)),
        Expr::IsBool { input, value, negated } => {
            format!(
                "({} IS {}{})",
                show(input),
                not(*negated),
                if *value { "TRUE" } else { "FALSE" }
            )
        }
        Expr::IsDistinct { left, right, negated } => {
            format!("({} IS {}DISTINCT FROM {})", show(left), not(*negated), show(right))
        }
        Expr::Case { branches, otherwise, .. } => {
            let branch = |(condition, result): &(Expr, Expr)| {
                format!("WHEN {} THEN {} ", show(condition), show(result))
            };
            let branches: Vec<String> = branches.iter().map(branch).collect();
            format!("CASE {}ELSE {} END", branches.concat(), show(otherwise))
        }
        Expr::Coalesce(inputs, _) => format!("COALESCE({})", list(inputs)),
        Expr::Extreme { inputs, greatest, .. } => {
            format!("{}({})", if *greatest { "GREATEST" } else { "LEAST" }, list(inputs))
        }
        Expr::Array { elements, .. } => format!("ARRAY[{}]", list(elements)),
        Expr::Subscript { array, indexes, .. } => {
            indexes.iter().fold(show(array), |text, index| format!("{text}[{}]", show(index)))
        }
        Expr::Slice { array, bounds, .. } => bounds.iter().fold(show(array), |text, range| {
            let [lower, upper] = [&range.0, &range.1].map(|it| it.as_ref().map_or_default(show));
            format!("{text}[{lower}:{upper}]")
        }),
        Expr::Row(fields) => format!("ROW({})", list(fields)),
        Expr::Field { record, field, .. } => format!("({}).f{}", show(record), field + 1),
        Expr::Quantified { left, operator, array, all } => {
            let quantifier = if *all { "ALL" } else { "ANY" };
            format!("({} {} {quantifier} ({}))", show(left), symbol(operator), show(array))
        }
        Expr::InList { input, items, negated } => {
            let (operator, quantifier) = if *negated { ("<>", "ALL") } else { ("=", "ANY") };
            format!("({} {operator} {quantifier} (ARRAY[{}]))", show(input), list(items))
        }
        Expr::Subquery(subquery) => subquery_kind(&subquery.kind, names),
        Expr::Let { operands, body } => {
            let defined = (1..).zip(operands).map(|(n, it)| format!("operand{n} := {}", show(it)));
            format!("(LET {} IN {})", defined.collect::<Vec<_>>().join(", "), show(body))
        }
        Expr::Operand(number, _) => format!("operand{}", number + 1),
        Expr::Grouping(places) => format!("GROUPING({})", places.len()),
    }
}

/// Renders an aggregate call.
pub(super) fn aggregate_call(call: &AggregateCall, names: &Names<'_>) -> String {
    let distinct = if call.distinct { "DISTINCT " } else { "" };
    let arguments = match call.arguments.as_slice() {
        [] if call.order.is_empty() => "*".to_owned(),
        arguments => expressions(arguments, names),
    };
    let order = match call.order.as_slice() {
        [] => String::new(),
        order => format!(" ORDER BY {}", sort_keys(order, names).join(", ")),
    };
    let filter =
        call.filter.as_ref().map(|it| format!(" FILTER (WHERE {})", expression(it, names)));
    format!("{}({distinct}{arguments}{order}){}", call.function.name, filter.unwrap_or_default())
}

/// Renders a window function call, with `?` in place of the window definition.
pub(super) fn window_call(call: &WindowCall, names: &Names<'_>) -> String {
    let (name, star) = match call.function {
        WindowCallee::Window(function) => (function.name, ""),
        WindowCallee::Aggregate(function) => (function.name, "*"),
    };
    let arguments = match call.arguments.as_slice() {
        [] => star.to_owned(),
        arguments => expressions(arguments, names),
    };
    format!("{name}({arguments}) OVER (?)")
}

/// Renders a call of a set-returning function.
pub(super) fn set_call(call: &SetCall, names: &Names<'_>) -> String {
    format!("{}({})", call.function.name, expressions(&call.arguments, names))
}

fn subquery_kind(kind: &SubqueryKind, names: &Names<'_>) -> String {
    match kind {
        SubqueryKind::Exists => "EXISTS(SubPlan)".to_owned(),
        SubqueryKind::Array => "ARRAY(SubPlan)".to_owned(),
        SubqueryKind::Scalar => "(SubPlan)".to_owned(),
        SubqueryKind::Quantified { left, operators, all } => {
            let operator = operators.first().map_or("?", |operator| symbol(operator));
            let quantifier = if *all { "ALL" } else { "ANY" };
            format!("({} {operator} {quantifier} (SubPlan))", expressions(left, names))
        }
    }
}

fn call(call: &Call, names: &Names<'_>) -> String {
    let name = call.function.name;
    match (&*call.arguments, operator(call.function)) {
        ([left, right], Some(operator)) => {
            format!("({} {operator} {})", expression(left, names), expression(right, names))
        }
        ([input], Some(operator)) => format!("({operator} {})", expression(input, names)),
        _ if call.function.typed => format!(
            "{name}({})",
            expressions(call.arguments.split_last().map_or(&[], |(_, rest)| rest), names)
        ),
        _ => format!("{name}({})", expressions(&call.arguments, names)),
    }
}

/// Returns the name of the operator that `function` implements, if any.
fn operator(function: &'static ScalarFunction) -> Option<&'static str> {
    registry::operators().find(|it| std::ptr::eq(it.function, function)).map(|it| it.operator.name)
}

fn symbol(function: &'static ScalarFunction) -> &'static str {
    operator(function).unwrap_or(function.name)
}

/// Renders a value as a SQL literal.
fn literal(value: &Datum, ty: PgType) -> String {
    let text = || rotabase_values::text::to_string(value, ty, &Settings::default());
    match (value, ty) {
        (Datum::Null, _) => "NULL".to_owned(),
        (Datum::Bool(value), _) => value.to_string(),
        (Datum::Int4(_), _) => text(),
        _ => format!("'{}'::{}", text().replace('\'', "''"), ty.name()),
    }
}
