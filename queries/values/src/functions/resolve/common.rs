//! Selects the common type of several expressions, as for `UNION`, `CASE`, `COALESCE`, `VALUES` and `ARRAY`.
//!
//! Matches section 10.5 of PostgreSQL's manual.

use super::coerce::{CoercionContext, can_coerce};
use crate::PgType;
use crate::error::{Result, bail, error};

/// Returns the common type, or the two types that cannot be matched. If all types are `unknown`, returns `text`.
pub fn select_common_type(types: &[PgType]) -> Result<PgType, (PgType, PgType)> {
    let Some(first) = types.iter().copied().find(|ty| *ty != PgType::Unknown) else {
        return Ok(PgType::Text);
    };
    let widest = |types: &[PgType]| types.iter().copied().fold(first, wider);

    // A mismatch names the first type of another category, and the common type of the inputs before it.
    let in_category =
        |ty: PgType| ty == first || ty == PgType::Unknown || ty.category() == first.category();
    match types.iter().position(|ty| !in_category(*ty)) {
        None => Ok(widest(types)),
        Some(index) => Err((widest(&types[..index]), types[index])),
    }
}

/// Returns the type that the other converts to implicitly, such as `bigint` for `integer` and `bigint`. `left` wins if
/// it is a preferred type, or if the conversion works in both directions or in neither.
fn wider(left: PgType, right: PgType) -> PgType {
    if left == right || left.is_preferred() {
        return left;
    }

    let converts = |from, to| can_coerce(&[from], &[to], CoercionContext::Implicit);
    if converts(left, right) && !converts(right, left) { right } else { left }
}

/// Returns the common type of a construct's inputs, and checks that each is implicitly coercible to it. `construct`
/// names the construct in errors, for example `UNION`, `CASE` or `COALESCE`.
pub fn common_type(types: &[PgType], construct: &str) -> Result<PgType> {
    let mismatch = |(left, right): (PgType, PgType)| {
        error!(DATATYPE_MISMATCH, "{construct} types {left} and {right} cannot be matched")
    };
    let chosen = select_common_type(types).map_err(mismatch)?;
    for ty in types {
        if !can_coerce(&[*ty], &[chosen], CoercionContext::Implicit) {
            bail!(CANNOT_COERCE, "{construct} could not convert type {ty} to {chosen}");
        }
    }
    Ok(chosen)
}
