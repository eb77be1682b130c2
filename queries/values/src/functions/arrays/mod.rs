//! Array functions: dimensions, construction, searching, and conversion to and from delimited strings.

pub(super) mod build;
pub(super) mod search;
pub(super) mod shape;
pub(super) mod strings;

use std::sync::Arc;

use crate::error::{Result, SqlError, SqlState, bail};
use crate::{ArrayValue, Datum, PgType};

/// Builds a one-dimensional array with lower bound 1, or an empty array.
pub(super) fn flat(element: PgType, elements: Vec<Datum>) -> Datum {
    flat_from(element, elements, 1)
}

/// Builds a one-dimensional array with the given lower bound, or an empty array.
fn flat_from(element: PgType, elements: Vec<Datum>, lower: i32) -> Datum {
    let dimensions = if elements.is_empty() { vec![] } else { vec![(elements.len(), lower)] };
    Datum::Array(Arc::new(ArrayValue { element, dimensions, elements }))
}

/// Returns an array subscript error (2202E).
fn subscripts(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message)
}

/// Rejects a multidimensional array. `what` names the operation in the message.
fn one_dimension(array: &ArrayValue, what: &str) -> Result<()> {
    if array.dimensions.len() > 1 {
        bail!(FEATURE_NOT_SUPPORTED, "{what} multidimensional arrays is not supported");
    }
    Ok(())
}
