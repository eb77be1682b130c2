//! Row constructors.

use rotabase_values::error::{Result, error};
use rotabase_values::size::heap_bytes;
use rotabase_values::{Datum, PgType};

use crate::exec::environment::Env;
use crate::exec::expression::{Compiled, check_before_list};

/// The maximum length in bytes of a nested record's text form. This is the size limit of any value.
const TEXT_BYTES_MAX: usize = 1 << 30;

/// The minimum number of bytes that each value adds to the estimated length of the text form.
const VALUE_BYTES_MIN: usize = 16;

/// `ROW(..)`.
pub(super) fn construct(
    fields: &[(PgType, Compiled)],
    row: &[Datum],
    env: &Env<'_>,
) -> Result<Datum> {
    check_before_list(fields, env)?;
    let values = fields.iter().map(|(ty, field)| Ok((*ty, field.eval(row, env)?.into_owned())));
    of(values.collect::<Result<_>>()?)
}

/// Creates a record from computed values. A nested record can be small in memory and far too large to print or compare:
/// `ROW(x, x)` shares `x`, and the text form doubles its quotes at each level. Such a record is rejected here, which
/// also limits the nesting of records and arrays to 30 levels.
pub(crate) fn of(values: Vec<(PgType, Datum)>) -> Result<Datum> {
    let is_nested = values.iter().any(|(_, it)| matches!(it, Datum::Record(_) | Datum::Array(_)));
    let record = Datum::Record(values.into());
    if is_nested && bytes_left(&record, 1, TEXT_BYTES_MAX).is_none() {
        return Err(error!(PROGRAM_LIMIT_EXCEEDED, "record is too large")
            .with_detail(format!("Its text form would take more than {TEXT_BYTES_MAX} bytes."))
            .with_hint("Nest records less deeply, or build jsonb instead."));
    }
    Ok(record)
}

/// Subtracts the estimated length of a value's text form from the byte allowance `left`. Returns `None` if the length
/// exceeds `left`. Each quote and backslash in the value is written `escaped` times.
fn bytes_left(value: &Datum, escaped: usize, left: usize) -> Option<usize> {
    let left = left.checked_sub(escaped.max(VALUE_BYTES_MIN))?;
    let within = |left, part| bytes_left(part, escaped * 2, left);
    match value {
        Datum::Record(fields) => fields.iter().map(|(_, field)| field).try_fold(left, within),
        Datum::Array(array) => array.elements.iter().try_fold(left, within),
        Datum::Text(text) => {
            let quotes = memchr::memchr2_iter(b'"', b'\\', text.as_bytes()).count();
            left.checked_sub(text.len())?.checked_sub(quotes.checked_mul(escaped - 1)?)
        }
        other => left.checked_sub(heap_bytes(other)),
    }
}
