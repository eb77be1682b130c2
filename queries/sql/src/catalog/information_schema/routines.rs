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

pub(super) static GENERATORS: &[RowGenerator] =
    &[RowGenerator::live("routines", routines), RowGenerator::live("parameters", parameters)];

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
            ("specific_catalog", database(scope)),
            ("specific_schema", text(registered.schema)),
            ("specific_name", specific_name(callee)),
            ("routine_catalog", database(scope)),
            ("routine_schema", text(registered.schema)),
            ("routine_name", text(callee.name())),
            (
                "routine_type",
                match (is_procedure, plain) {
                    (true, _) => text("PROCEDURE"),
                    (_, true) => text("FUNCTION"),
                    _ => Datum::Null,
                },
            ),
            ("data_type", of_result(data_type(callee.result()))),
            ("type_udt_catalog", of_result(database(scope))),
            ("type_udt_schema", of_result(text("pg_catalog"))),
            ("type_udt_name", of_result(text(callee.result().typname()))),
            ("dtd_identifier", of_result(text("0"))),
            ("routine_body", text("EXTERNAL")),
            ("external_language", text("INTERNAL")),
            ("parameter_style", text("GENERAL")),
            ("is_deterministic", yes_or_no(deterministic)),
            ("sql_data_access", text("MODIFIES")),
            ("security_type", text("INVOKER")),
        ]);
    }
}

fn parameters(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for registered in known() {
        for (place, ty) in registered.callee.arguments().iter().enumerate() {
            rows.push([
                ("specific_catalog", database(scope)),
                ("specific_schema", text(registered.schema)),
                ("specific_name", specific_name(registered.callee)),
                ("ordinal_position", int4(place + 1)),
                ("parameter_mode", text("IN")),
                ("is_result", yes_or_no(false)),
                ("as_locator", yes_or_no(false)),
                ("data_type", data_type(*ty)),
                ("udt_catalog", database(scope)),
                ("udt_schema", text("pg_catalog")),
                ("udt_name", text(ty.typname())),
                ("dtd_identifier", text((place + 1).to_string())),
            ]);
        }
    }
}
