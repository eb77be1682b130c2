//! The functions that return SQL definitions of objects, such as `format_type` and `pg_get_indexdef`.

use rotabase_executor::names;
use rotabase_values::PgType::{self, *};
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, SqlError, SqlState, bail};
use rotabase_values::functions::define::f;
use rotabase_values::functions::{Arguments, Callee, FunctionTable, Procedure, ScalarFunction};
use rotabase_values::{Datum, ObjectNames};

use super::context::{objects, relation, system, text_or_null};
use crate::catalog::objects::ClassOrIndex;
use crate::catalog::pg::{PG_CLASS, PG_NAMESPACE, PG_PROC, PG_TYPE};
use crate::catalog::procedures::{default_of, input_name};
use crate::catalog::{PUBLIC, all_functions, definitions};

pub(crate) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    f(1081, "format_type", &[Oid, Int4], Text, format_type).stable().lax(),
    f(1642, "pg_get_userbyid", &[Oid], Name, |c, a| {
        let role = a.oid(0)?;
        Ok(Datum::text(system(c).role_name(role).unwrap_or_else(|| format!("unknown (OID={role})"))))
    }).stable(),
    f(1716, "pg_get_expr", &[PgNodeTree, Oid], Text, |c, a| Ok(Datum::text(definitions::expression(a.text(0)?, &c.settings)))).stable(),
    f(2509, "pg_get_expr", &[PgNodeTree, Oid, Bool], Text, |c, a| Ok(Datum::text(definitions::expression(a.text(0)?, &c.settings)))).stable(),
    f(1643, "pg_get_indexdef", &[Oid], Text, |c, a| text_or_null(definitions::index(&objects(c), a.oid(0)?))).stable(),
    f(2507, "pg_get_indexdef", &[Oid, Int4, Bool], Text, index).stable(),
    f(1387, "pg_get_constraintdef", &[Oid], Text, |c, a| text_or_null(definitions::constraint(&objects(c), a.oid(0)?, &c.settings.search_path))).stable(),
    f(2508, "pg_get_constraintdef", &[Oid, Bool], Text, |c, a| text_or_null(definitions::constraint(&objects(c), a.oid(0)?, &c.settings.search_path))).stable(),
    f(1640, "pg_get_viewdef", &[Text], Text, |c, a| view(c, relation(c, a.text(0)?)?)).stable(),
    f(1641, "pg_get_viewdef", &[Oid], Text, |c, a| view(c, a.oid(0)?)).stable(),
    f(2505, "pg_get_viewdef", &[Text, Bool], Text, |c, a| view(c, relation(c, a.text(0)?)?)).stable(),
    f(2506, "pg_get_viewdef", &[Oid, Bool], Text, |c, a| view(c, a.oid(0)?)).stable(),
    f(3159, "pg_get_viewdef", &[Oid, Int4], Text, |c, a| view(c, a.oid(0)?)).stable(),
    f(1573, "pg_get_ruledef", &[Oid], Text, |c, a| rule(c, a.oid(0)?)).stable(),
    f(2504, "pg_get_ruledef", &[Oid, Bool], Text, |c, a| rule(c, a.oid(0)?)).stable(),
    f(1662, "pg_get_triggerdef", &[Oid], Text, |_, _| Ok(Datum::Null)).stable(),
    f(2730, "pg_get_triggerdef", &[Oid, Bool], Text, |_, _| Ok(Datum::Null)).stable(),
    f(2165, "pg_get_function_result", &[Oid], Text, |_, a| text_or_null(callee(a.oid(0)?).and_then(result))).stable(),
    f(2162, "pg_get_function_arguments", &[Oid], Text, |_, a| text_or_null(callee(a.oid(0)?).map(arguments))).stable(),
    f(2232, "pg_get_function_identity_arguments", &[Oid], Text, |_, a| text_or_null(callee(a.oid(0)?).map(inputs))).stable(),
    f(3808, "pg_get_function_arg_default", &[Oid, Int4], Text, |_, _| Ok(Datum::Null)).stable(),
    f(6197, "pg_get_function_sqlbody", &[Oid], Text, |_, _| Ok(Datum::Null)).stable(),
    f(2098, "pg_get_functiondef", &[Oid], Text, |_, a| function(a.oid(0)?)).stable(),
    f(1665, "pg_get_serial_sequence", &[Text, Text], Text, serial_sequence).stable(),
    f(3352, "pg_get_partkeydef", &[Oid], Text, |_, _| Ok(Datum::Null)).stable(),
    f(3408, "pg_get_partition_constraintdef", &[Oid], Text, |_, _| Ok(Datum::Null)).stable(),
    f(3415, "pg_get_statisticsobjdef", &[Oid], Text, |_, _| Ok(Datum::Null)).stable(),
    f(6174, "pg_get_statisticsobjdef_columns", &[Oid], Text, |_, _| Ok(Datum::Null)).stable(),
    f(6173, "pg_get_statisticsobjdef_expressions", &[Oid], TextArray, |_, _| Ok(Datum::Null)).stable(),
    f(1349, "oidvectortypes", &[OidVector], Text, |c, a| {
        let types = a.array(0)?.elements.iter().map(|ty| match format_type(c, &[ty.clone(), Datum::Null])? {
            Datum::Text(name) => Ok(name.to_string()),
            _ => Ok(String::new()),
        });
        Ok(types.collect::<Result<Vec<_>>>()?.join(", ").into())
    }).stable(),
    f(3448, "pg_collation_actual_version", &[Oid], Text, |_, _| Ok(Datum::Null)).stable(),
    f(6249, "pg_database_collation_actual_version", &[Oid], Text, |_, _| Ok(Datum::Null)).stable(),
    f(3537, "pg_describe_object", &[Oid, Oid, Int4], Text, describe).stable(),
];

/// Returns a type's SQL name with its modifier.
fn format_type(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    if a.null(0) {
        return Ok(Datum::Null);
    }
    let oid = a.oid(0)?;
    if oid == 0 {
        return Ok(Datum::text("-"));
    }
    let Some(ty) = PgType::from_oid(oid) else {
        let of_rows = objects(context).row_type_name(oid);
        return Ok(of_rows.unwrap_or_else(|| "???".to_owned()).into());
    };
    let typmod = if a.null(1) { None } else { Some(a.int4(1)?) };
    let (base, suffix) = match ty.element() {
        Some(element) if ty.is_array() => (element, "[]"),
        _ => (ty, ""),
    };
    Ok(Datum::text(format!("{}{suffix}", with_modifier(base, typmod))))
}

/// Returns the result of `format_type` for a type that is not an array, such as `numeric(10,2)`. `typmod` is `None` if
/// that argument is null.
fn with_modifier(ty: PgType, typmod: Option<i32>) -> String {
    match (ty, typmod) {
        // `character` would mean `character(1)`.
        (Bpchar, Some(..0)) => "bpchar".to_owned(),
        (_, None | Some(..0))
        | (Bool | Int2 | Int4 | Int8 | Float4 | Float8, _)
        | (Bpchar | Varchar, Some(..=4)) => ty.name().to_owned(),
        (
            Bpchar | Varchar | Numeric | Time | TimeTz | Timestamp | TimestampTz | Interval,
            Some(typmod),
        ) => rotabase_values::typmod::format_type(ty, typmod),
        (_, Some(typmod)) => format!("{}({typmod})", ty.name()),
    }
}

fn index(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let objects = objects(context);
    match usize::try_from(a.int4(1)?) {
        Ok(0) => text_or_null(definitions::index(&objects, a.oid(0)?)),
        Ok(column) => {
            let text = definitions::index_column(&objects, a.oid(0)?, column);
            Ok(Datum::text(text.unwrap_or_default()))
        }
        Err(_) => Ok(Datum::text("")),
    }
}

fn view(context: &EvalContext, oid: u32) -> Result<Datum> {
    let objects = objects(context);
    let view = objects.class(oid).filter(|class| class.kind == b'v');
    text_or_null(
        view.map(|class| definitions::view(&objects, class, &context.settings.search_path)),
    )
}

fn rule(context: &EvalContext, oid: u32) -> Result<Datum> {
    let objects = objects(context);
    let view = objects.class(oid).filter(|class| class.kind == b'v');
    text_or_null(view.map(|class| {
        let (name, query) = (
            names::qualified(&class.schema, &class.name),
            definitions::view(&objects, class, &context.settings.search_path),
        );
        format!("CREATE RULE \"_RETURN\" AS\n    ON SELECT TO {name} DO INSTEAD {query}")
    }))
}

fn callee(oid: u32) -> Option<Callee> {
    all_functions().by_oid(oid).map(|registered| registered.callee)
}

/// Formats a function's result type. Returns `None` for a procedure.
fn result(callee: Callee) -> Option<String> {
    let setof = if matches!(callee, Callee::Set(_)) { "SETOF " } else { "" };
    let is_procedure = matches!(callee, Callee::Procedure(_));
    (!is_procedure).then(|| format!("{setof}{}", callee.result().name()))
}

/// Formats the declared input arguments, without defaults.
fn inputs(callee: Callee) -> String {
    let last = callee.arguments().len().saturating_sub(1);
    let argument = |(place, ty): (usize, &PgType)| {
        let variadic = if callee.is_variadic() && place == last { "VARIADIC " } else { "" };
        let name = input_name(callee, place)
            .map_or_else(String::new, |it| format!("{} ", names::quote(it)));
        format!("{variadic}{name}{}", ty.name())
    };
    callee.arguments().iter().enumerate().map(argument).collect::<Vec<_>>().join(", ")
}

/// Formats a procedure's arguments, with the defaults of the optional ones.
fn with_defaults(procedure: &Procedure) -> String {
    let required = procedure.arguments.len() - procedure.optional;
    let argument = |(place, ty): (usize, &PgType)| {
        let variadic = if procedure.variadic { "VARIADIC " } else { "" };
        let name = names::quote(procedure.argument_names[place]);
        let default = default_of(procedure, procedure.argument_names[place]);
        let default = if place < required { String::new() } else { format!(" DEFAULT {default}") };
        format!("{variadic}{name} {}{default}", ty.name())
    };
    procedure.arguments.iter().enumerate().map(argument).collect::<Vec<_>>().join(", ")
}

/// Formats the argument list, including defaults and the `OUT` columns of a set-returning function.
fn arguments(callee: Callee) -> String {
    if let Callee::Procedure(procedure) = callee {
        return with_defaults(procedure);
    }
    let mut all: Vec<String> = vec![inputs(callee)];
    if let Callee::Set(set) = callee
        && set.columns.len() > 1
    {
        let output =
            |(name, ty): &(&str, PgType)| format!("OUT {} {}", names::quote(name), ty.name());
        all.extend(set.columns.iter().map(output));
    }
    all.retain(|argument| !argument.is_empty());
    all.join(", ")
}

fn function(oid: u32) -> Result<Datum> {
    let Some(callee) = callee(oid) else { return Ok(Datum::Null) };
    if matches!(callee, Callee::Aggregate(_)) {
        bail!(WRONG_OBJECT_TYPE, "\"{}\" is an aggregate function", callee.name());
    }
    let (kind, schema, returns) = match result(callee) {
        Some(result) => ("FUNCTION", "pg_catalog", format!(" RETURNS {result}\n")),
        None => ("PROCEDURE", PUBLIC, String::new()),
    };
    let name = names::qualified(schema, callee.name());
    Ok(Datum::text(format!(
        "CREATE OR REPLACE {kind} {name}({})\n{returns} LANGUAGE internal\nAS $function${}$function$\n",
        arguments(callee),
        callee.name(),
    )))
}

/// Implements `pg_get_serial_sequence`. No column has a sequence, but the table and column must exist.
fn serial_sequence(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let table = relation(context, a.text(0)?)?;
    let (objects, column) = (objects(context), a.text(1)?);
    let Some(class) = objects.class(table) else { return Ok(Datum::Null) };
    if objects.attributes(class).iter().any(|attribute| attribute.name == column) {
        return Ok(Datum::Null);
    }
    let message = format!("column \"{column}\" of relation \"{}\" does not exist", class.name);
    Err(SqlError::new(SqlState::UNDEFINED_COLUMN, message))
}

fn describe(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let (objects, oid) = (objects(context), a.oid(1)?);
    let named = |ty, kind: &str| objects.name(ty, oid).map(|name| format!("{kind} {name}"));
    let found = match a.oid(0)? {
        PG_TYPE => named(Regtype, "type"),
        PG_PROC => named(Regprocedure, "function"),
        PG_NAMESPACE => named(Regnamespace, "schema"),
        PG_CLASS => {
            let kind = match objects.found(oid) {
                Some(ClassOrIndex::Index(..)) => "index",
                Some(ClassOrIndex::Class(class)) if class.kind == b'v' => "view",
                _ => "table",
            };
            let place = usize::try_from(a.int4(2)?).ok().and_then(|it| it.checked_sub(1));
            let column = objects.class(oid).zip(place).and_then(|(class, place)| {
                let column = objects.attributes(class).get(place)?;
                Some(format!("column {} of ", names::quote(&column.name)))
            });
            named(Regclass, kind).map(|it| format!("{}{it}", column.unwrap_or_default()))
        }
        _ => None,
    };
    text_or_null(found)
}
