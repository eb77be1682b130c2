//! Type resolution for function calls, operators and casts, as in chapter 10 of PostgreSQL's manual.
//!
//! The binder passes the argument types, with `unknown` for untyped literals and parameters. It receives the function
//! and the target type of each argument, and then requests a [`Coercion`] wherever the types differ. It parses an
//! `unknown` literal with [`crate::text::read`] instead.

mod candidates;
mod coerce;
mod common;
mod function;
mod operator;
mod polymorphic;

pub use coerce::{
    Coercion, CoercionContext, CoercionStep, can_coerce, length_coercion, resolve_cast,
};
pub use common::{common_type, select_common_type};
pub use function::{Callee, ResolvedFunction, resolve_function, signature};
pub use operator::{ResolvedOperator, resolve_operator};

use std::sync::Arc;

use crate::{ArrayValue, Datum, PgType};

/// Builds the extra argument of a [typed](super::ScalarFunction::typed) function: an `oid[]` of the argument types. Its
/// lower bound is 0 instead of 1 if the last argument was passed with `VARIADIC`.
pub(super) fn types_literal(types: &[PgType], variadic_call: bool) -> (Datum, PgType) {
    let elements: Vec<Datum> = types.iter().map(|ty| Datum::Oid(ty.oid())).collect();
    let dimensions = vec![(elements.len(), i32::from(!variadic_call))];
    let array = ArrayValue { element: PgType::Oid, dimensions, elements };
    (Datum::Array(Arc::new(array)), PgType::OidArray)
}
