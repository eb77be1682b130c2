//! The in-memory representation of SQL values.

use std::sync::Arc;

use smol_str::SmolStr;
use uuid::Uuid;

use super::json::Document;
use super::{Jsonb, PgType};

/// An `interval`. Months, days and microseconds are kept separately, because months and days vary in length.
#[derive(Clone, Copy, Debug, Default)]
pub struct Interval {
    /// Months.
    pub months: i32,
    /// Days.
    pub days: i32,
    /// Microseconds.
    pub microseconds: i64,
}

/// An arbitrary-precision number, as PostgreSQL's `numeric`: a coefficient and a display scale, or NaN or infinity.
#[derive(Clone, Debug)]
pub enum Numeric {
    /// `coefficient * 10^-scale`.
    Finite {
        /// The unscaled value.
        coefficient: num_bigint::BigInt,
        /// The number of decimal places to display.
        scale: u32,
    },
    /// Not a number. It equals itself and is greater than any other value.
    NaN,
    /// Positive infinity.
    Infinity,
    /// Negative infinity.
    NegativeInfinity,
}

/// An array of one element type, of any number of dimensions.
#[derive(Clone, Debug)]
pub struct ArrayValue {
    /// The type of the elements.
    pub element: PgType,
    /// Length and lower bound of each dimension; empty for an empty array.
    pub dimensions: Vec<(usize, i32)>,
    /// The elements in row-major order.
    pub elements: Vec<Datum>,
}

impl ArrayValue {
    /// Creates an array of one dimension, or an empty one.
    pub fn list(element: PgType, elements: Vec<Datum>) -> Self {
        let dimensions = if elements.is_empty() { Vec::new() } else { vec![(elements.len(), 1)] };
        Self { element, dimensions, elements }
    }
}

/// A SQL value. Several types can share a variant, so the exact type comes from the column or expression.
///
/// It does not implement `PartialEq`, because equality depends on the type.
#[derive(Clone, Debug, Default)]
pub enum Datum {
    /// SQL NULL.
    #[default]
    Null,
    /// `bool`.
    Bool(bool),
    /// `int2`.
    Int2(i16),
    /// `int4`.
    Int4(i32),
    /// `int8`.
    Int8(i64),
    /// `float4`.
    Float4(f32),
    /// `float8`.
    Float8(f64),
    /// `numeric`.
    Numeric(Arc<Numeric>),
    /// `text`, `varchar`, `bpchar`, `name`, `unknown`, `pg_node_tree`, `aclitem`.
    Text(SmolStr),
    /// `"char"`.
    Char(u8),
    /// `bytea`.
    Bytea(Arc<[u8]>),
    /// `uuid`.
    Uuid(Uuid),
    /// `date`: days since 2000-01-01; `i32::MIN` and `i32::MAX` are the infinities.
    Date(i32),
    /// `time`: microseconds since midnight.
    Time(i64),
    /// `timetz`: microseconds since midnight and seconds west of UTC.
    TimeTz(i64, i32),
    /// `timestamp`: microseconds since 2000-01-01; `i64::MIN` and `i64::MAX` are the infinities.
    Timestamp(i64),
    /// `timestamptz`: microseconds since 2000-01-01 UTC; infinities as for `timestamp`.
    TimestampTz(i64),
    /// `interval`.
    Interval(Interval),
    /// `oid` and the `reg*` types, `xid`.
    Oid(u32),
    /// `json`: the input text, verbatim.
    Json(Arc<str>),
    /// `jsonb`.
    Jsonb(Arc<Document>),
    /// Every array type, `int2vector` and `oidvector` (lower bound 0).
    Array(Arc<ArrayValue>),
    /// `record`: the fields with their types.
    Record(Arc<[(PgType, Datum)]>),
}

impl Datum {
    /// Whether the value is NULL.
    #[inline]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Widens an integer of any width. Returns `None` for other values.
    #[inline]
    pub fn integer(&self) -> Option<i64> {
        match self {
            Self::Int2(it) => Some(i64::from(*it)),
            Self::Int4(it) => Some(i64::from(*it)),
            Self::Int8(it) => Some(*it),
            _ => None,
        }
    }

    /// Creates a `text` value.
    #[inline]
    pub fn text(text: impl AsRef<str>) -> Self {
        Self::Text(SmolStr::new(text))
    }

    /// Creates a `jsonb` value.
    pub fn jsonb(tree: Jsonb) -> Self {
        Self::Jsonb(Arc::new(Document::of_tree(tree)))
    }

    /// Creates a `jsonb` value without parsing it. `text` must be exactly as PostgreSQL prints the value.
    pub fn jsonb_text(text: String) -> Self {
        Self::Jsonb(Arc::new(Document::of_text(text)))
    }
}
