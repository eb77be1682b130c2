//! Selects the common type of several expressions, as for `UNION`, `CASE`, `COALESCE`, `VALUES` and `ARRAY`.
//!
//! Source: `parse_coerce.c` (`select_common_type`).

use super::coerce::{CoercionContext, can_coerce};
use crate::PgType;
use crate::error::{Result, bail, error};

/// Returns the common type, or the two types that cannot be matched. If all types are `unknown`, returns `text`.
pub fn select_common_type(types: &[PgType]) -> Result<PgType, (PgType, PgType)> {
    let mut chosen = types.first().copied().unwrap_or(PgType::Text);
    for &ty in types {
        if ty == PgType::Unknown || ty == chosen {
            continue;
        }
        if chosen == PgType::Unknown {
            chosen = ty;
        } else if ty.category() != chosen.category() {
            return Err((chosen, ty));
        } else if !chosen.is_preferred()
            && can_coerce(&[chosen], &[ty], CoercionContext::Implicit)
            && !can_coerce(&[ty], &[chosen], CoercionContext::Implicit)
        {
            chosen = ty;
        }
    }
    Ok(if chosen == PgType::Unknown { PgType::Text } else { chosen })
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
