//! The helper functions in `information_schema`. PostgreSQL defines them for its views, and JDBC calls them directly.

use rotabase_values::Datum;
use rotabase_values::PgType::{self, *};
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::functions::define::{RowIterator, f, rows};
use rotabase_values::functions::{Arguments, FunctionTable, ScalarFunction, SetFunction};

use super::context::objects;

pub(crate) static TABLE: FunctionTable =
    FunctionTable { schema: "information_schema", sets: SETS, ..FunctionTable::scalars(FUNCTIONS) };

/// The precision of the binary number types, in bits.
const BINARY_DIGITS: [(PgType, i32); 5] =
    [(Int2, 16), (Int4, 32), (Int8, 64), (Float4, 24), (Float8, 53)];

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    f(13209, "_pg_index_position", &[Oid, Int2], Int4, |c, a| {
        let (objects, column) = (objects(c), a.int2(1)?);
        let Some(crate::catalog::objects::ClassOrIndex::Index(_, index)) = objects.found(a.oid(0)?) else { return Ok(Datum::Null) };
        let place = index.columns.iter().position(|place| i16::try_from(place + 1) == Ok(column));
        Ok(place.map_or(Datum::Null, |place| crate::catalog::cell::int4(place + 1)))
    }).stable(),
    f(13212, "_pg_char_max_length", &[Oid, Int4], Int4, |_, a| Ok(match (of(a)?, a.int4(1)?) {
        (Some(Bpchar | Varchar), typmod) if typmod != -1 => Datum::Int4(unpacked(typmod)?),
        _ => Datum::Null,
    })),
    f(13213, "_pg_char_octet_length", &[Oid, Int4], Int4, |_, a| Ok(match (of(a)?, a.int4(1)?) {
        (Some(Bpchar | Varchar), typmod) if typmod != -1 => Datum::Int4(unpacked(typmod)?.checked_mul(4).ok_or_else(out_of_range)?),
        (Some(Text | Bpchar | Varchar), _) => Datum::Int4(1 << 30),
        _ => Datum::Null,
    })),
    f(13215, "_pg_numeric_precision", &[Oid, Int4], Int4, |_, a| Ok(match (of(a)?, a.int4(1)?) {
        (Some(Numeric), typmod) if typmod != -1 => Datum::Int4(low_half(unpacked(typmod)? >> 16)),
        (ty, _) => BINARY_DIGITS.iter().find(|(it, _)| Some(*it) == ty).map_or(Datum::Null, |(_, digits)| Datum::Int4(*digits)),
    })),
    f(13216, "_pg_numeric_precision_radix", &[Oid, Int4], Int4, |_, a| Ok(match of(a)? {
        Some(Int2 | Int4 | Int8 | Float4 | Float8) => Datum::Int4(2),
        Some(Numeric) => Datum::Int4(10),
        _ => Datum::Null,
    })),
    f(13217, "_pg_numeric_scale", &[Oid, Int4], Int4, |_, a| Ok(match (of(a)?, a.int4(1)?) {
        (Some(Numeric), typmod) if typmod != -1 => Datum::Int4(low_half(unpacked(typmod)?)),
        (Some(Int2 | Int4 | Int8), _) => Datum::Int4(0),
        _ => Datum::Null,
    })),
    f(13218, "_pg_datetime_precision", &[Oid, Int4], Int4, |_, a| Ok(Datum::Int4(match (of(a)?, a.int4(1)?) {
        (Some(Date), _) => 0,
        (Some(Time | TimeTz | Timestamp | TimestampTz), typmod @ 0..) => typmod,
        (Some(Interval), typmod @ 0..) if low_half(typmod) != low_half(-1) => low_half(typmod),
        (Some(Time | TimeTz | Timestamp | TimestampTz | Interval), _) => 6,
        _ => return Ok(Datum::Null),
    }))),
    f(13219, "_pg_interval_type", &[Oid, Int4], Text, |_, _| Ok(Datum::Null)),
];

static SETS: &[SetFunction] =
    &[rows(13208, "_pg_expandarray", &[AnyArray], &[("x", AnyElement), ("n", Int4)], |_, a| {
        expand(a)
    })];

fn of(a: &[Datum]) -> Result<Option<PgType>> {
    Ok(PgType::from_oid(a.oid(0)?))
}

/// Removes the offset that a type modifier includes.
fn unpacked(typmod: i32) -> Result<i32> {
    typmod.checked_sub(4).ok_or_else(out_of_range)
}

/// Returns the low 16 bits of a type modifier.
fn low_half(bits: i32) -> i32 {
    bits & 0xffff
}

fn out_of_range() -> SqlError {
    error!(NUMERIC_VALUE_OUT_OF_RANGE, "integer out of range")
}

/// Returns each array element with its 1-based position.
fn expand(a: &[Datum]) -> Result<RowIterator> {
    let elements = a.array(0)?.elements.clone();
    let row = |(element, number)| Ok(vec![element, Datum::Int4(number)]);
    Ok(Box::new(elements.into_iter().zip(1..).map(row)))
}
