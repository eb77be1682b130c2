//! Casts to and from `bool`.

use super::define::{cheap, f};
use super::{Arguments, FunctionTable, ScalarFunction};
use crate::Datum;
use crate::PgType::{Bool, Int4, Text};

pub(super) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(2971, "text", &[Bool], Text, |_, a| {
        Ok(Datum::text(if a.bool(0)? { "true" } else { "false" }))
    }),
    f(2557, "bool", &[Int4], Bool, |_, a| Ok(Datum::Bool(a.int4(0)? != 0))),
    f(2558, "int4", &[Bool], Int4, |_, a| Ok(Datum::Int4(i32::from(a.bool(0)?)))),
]);
