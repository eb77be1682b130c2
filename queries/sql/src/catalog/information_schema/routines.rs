//! Functions and their parameters.

use rotabase_values::Datum;
use rotabase_values::functions::registry::Registered;
use rotabase_values::functions::{Callee, Volatility};

use super::columns::data_type;
use super::database;
use crate::catalog::all_functions;
use crate::catalog::cell::{int4, text, yes_or_no};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("routines", ROUTINE, routines),
    RowGenerator::live("parameters", PARAMETER, parameters),
];

const ROUTINE: &[&str] = &[
    "specific_catalog",
    "specific_schema",
    "specific_name",
    "routine_catalog",
    "routine_schema",
    "routine_name",
    "routine_type",
    "data_type",
    "type_udt_catalog",
    "type_udt_schema",
    "type_udt_name",
    "dtd_identifier",
    "routine_body",
    "external_language",
    "parameter_style",
    "is_deterministic",
    "sql_data_access",
    "security_type",
];

/// Returns the functions that have an OID.
fn known() -> impl Iterator<Item = &'static Registered> {
    all_functions().all().iter().filter(|registered| registered.callee.oid() != 0)
}

fn specific_name(callee: Callee) -> Datum {
    text(format!("{}_{}", callee.name(), callee.oid()))
}

fn routines(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for registered in known() {
        let callee = registered.callee;
        let plain = matches!(callee, Callee::Scalar(_) | Callee::Set(_));
        let deterministic =
            matches!(callee, Callee::Scalar(it) if it.volatility == Volatility::Immutable);
        let is_procedure = matches!(callee, Callee::Procedure(_));
        // A procedure has no result.
        let of_result = |value: Datum| if is_procedure { Datum::Null } else { value };
        rows.push([
            database(scope),
            text(registered.schema),
            specific_name(callee),
            database(scope),
            text(registered.schema),
            text(callee.name()),
            match (is_procedure, plain) {
                (true, _) => text("PROCEDURE"),
                (_, true) => text("FUNCTION"),
                _ => Datum::Null,
            },
            of_result(data_type(callee.result())),
            of_result(database(scope)),
            of_result(text("pg_catalog")),
            of_result(text(callee.result().typname())),
            of_result(text("0")),
            text("EXTERNAL"),
            text("INTERNAL"),
            text("GENERAL"),
            yes_or_no(deterministic),
            text("MODIFIES"),
            text("INVOKER"),
        ]);
    }
}

const PARAMETER: &[&str] = &[
    "specific_catalog",
    "specific_schema",
    "specific_name",
    "ordinal_position",
    "parameter_mode",
    "is_result",
    "as_locator",
    "data_type",
    "udt_catalog",
    "udt_schema",
    "udt_name",
    "dtd_identifier",
];

fn parameters(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for registered in known() {
        for (place, ty) in registered.callee.arguments().iter().enumerate() {
            rows.push([
                database(scope),
                text(registered.schema),
                specific_name(registered.callee),
                int4(place + 1),
                text("IN"),
                yes_or_no(false),
                yes_or_no(false),
                data_type(*ty),
                database(scope),
                text("pg_catalog"),
                text(ty.typname()),
                text((place + 1).to_string()),
            ]);
        }
    }
}
