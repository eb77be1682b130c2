//! Typed access to the arguments of a call.
//!
//! The resolver coerces arguments to the declared types, so a mismatch is a bug. It returns an internal error instead
//! of panicking, because one wrong function definition must not end the process.

use std::sync::Arc;

use smallvec::SmallVec;

use crate::error::{Result, SqlError};
use crate::json::Document;
use crate::{ArrayValue, Datum, Interval, Jsonb, Numeric, PgType};

#[cold]
fn mismatch(place: usize, expected: &str, found: Option<&Datum>) -> SqlError {
    SqlError::internal(format!("argument {} should be {expected}, but is {found:?}", place + 1))
}

macro_rules! arguments {
    ($($(#[$doc:meta])* $name:ident: $ty:ty, $pattern:pat => $value:expr, $expected:literal;)*) => {
        /// Typed accessors for arguments by 0-based position.
        pub trait Arguments {
            $($(#[$doc])* fn $name(&self, place: usize) -> Result<$ty>;)*

            /// Whether an argument is null or absent.
            fn null(&self, place: usize) -> bool;
        }

        impl Arguments for [Datum] {
            $(#[inline]
            fn $name(&self, place: usize) -> Result<$ty> {
                match self.get(place) {
                    Some($pattern) => Ok($value),
                    other => Err(mismatch(place, $expected, other)),
                }
            })*

            fn null(&self, place: usize) -> bool {
                self.get(place).is_none_or(Datum::is_null)
            }
        }
    };
}

arguments! {
    /// Reads a `bool` argument.
    bool: bool, Datum::Bool(it) => *it, "boolean";
    /// Reads an `int2` argument.
    int2: i16, Datum::Int2(it) => *it, "smallint";
    /// Reads an `int4` argument.
    int4: i32, Datum::Int4(it) => *it, "integer";
    /// Reads an `int8` argument.
    int8: i64, Datum::Int8(it) => *it, "bigint";
    /// Reads a `float4` argument.
    float4: f32, Datum::Float4(it) => *it, "real";
    /// Reads a `float8` argument.
    float8: f64, Datum::Float8(it) => *it, "double precision";
    /// Reads a `numeric` argument.
    numeric: &Numeric, Datum::Numeric(it) => it, "numeric";
    /// Reads a string argument.
    text: &str, Datum::Text(it) => it, "text";
    /// Reads a `"char"` argument.
    char: u8, Datum::Char(it) => *it, "\"char\"";
    /// Reads a `bytea` argument.
    bytea: &[u8], Datum::Bytea(it) => it, "bytea";
    /// Reads a `uuid` argument.
    uuid: uuid::Uuid, Datum::Uuid(it) => *it, "uuid";
    /// Reads a `date` argument.
    date: i32, Datum::Date(it) => *it, "date";
    /// Reads a `time` argument.
    time: i64, Datum::Time(it) => *it, "time";
    /// Reads a `timetz` argument.
    time_tz: (i64, i32), Datum::TimeTz(time, zone) => (*time, *zone), "time with time zone";
    /// Reads a `timestamp` argument.
    timestamp: i64, Datum::Timestamp(it) => *it, "timestamp";
    /// Reads a `timestamptz` argument.
    timestamp_tz: i64, Datum::TimestampTz(it) => *it, "timestamp with time zone";
    /// Reads an `interval` argument.
    interval: Interval, Datum::Interval(it) => *it, "interval";
    /// Reads an `oid` or a `reg*` argument.
    oid: u32, Datum::Oid(it) => *it, "oid";
    /// Reads a `json` argument.
    json: &Arc<str>, Datum::Json(it) => it, "json";
    /// Reads a `jsonb` argument.
    jsonb: &Jsonb, Datum::Jsonb(it) => it.tree(), "jsonb";
    /// Reads a `jsonb` argument without parsing its text.
    document: &Document, Datum::Jsonb(it) => it, "jsonb";
    /// Reads an array argument.
    array: &Arc<ArrayValue>, Datum::Array(it) => it, "array";
    /// Reads a record argument.
    record: &[(PgType, Datum)], Datum::Record(it) => it, "record";
}

/// The arguments of a [typed](super::ScalarFunction::typed) function.
pub(crate) struct Typed<'a> {
    /// The values, without the types.
    pub(crate) values: &'a [Datum],
    /// The type of each value.
    pub(crate) types: SmallVec<PgType, 16>,
    /// Whether the last value was passed with `VARIADIC` and is therefore an array of the actual arguments.
    pub(crate) variadic: bool,
}

/// Splits the arguments of a typed function into the values and their types.
pub(crate) fn typed(arguments: &[Datum]) -> Result<Typed<'_>> {
    let Some((Datum::Array(oids), values)) = arguments.split_last() else {
        return Err(SqlError::internal("a typed function was called without types"));
    };
    let ty = |oid: &Datum| match oid {
        Datum::Oid(oid) => PgType::from_oid(*oid).unwrap_or(PgType::Text),
        _ => PgType::Text,
    };
    let types = oids.elements.iter().map(ty).collect();
    // The resolver marks a variadic call by the lower bound, see `types_literal`.
    let variadic = oids.dimensions.first().is_some_and(|(_, lower)| *lower == 0);
    Ok(Typed { values, types, variadic })
}

impl Typed<'_> {
    /// Returns the arguments from position `from` with their types, expanding a `VARIADIC` array. Returns `None` if
    /// that array is null.
    pub(crate) fn spread(&self, from: usize) -> Option<Vec<(PgType, Datum)>> {
        let pairs = || self.types.iter().copied().zip(self.values.iter().cloned()).skip(from);
        if !self.variadic {
            return Some(pairs().collect());
        }
        let mut all: Vec<(PgType, Datum)> = pairs().collect();
        match all.pop() {
            Some((_, Datum::Array(array))) => {
                all.extend(array.elements.iter().map(|value| (array.element, value.clone())));
                Some(all)
            }
            Some((_, Datum::Null)) => None,
            other => {
                all.extend(other);
                Some(all)
            }
        }
    }
}
