//! The rows of `pg_cast`: the declared casts and the contexts in which they apply. Other casts go through text.

use std::sync::LazyLock;

use self::Context::{Assignment, Explicit, Implicit};
use self::Method::{Binary, Function, InOut};
use crate::PgType::{self, *};

/// The context in which a cast applies (`castcontext`). A cast also applies in the contexts that are listed after its
/// own: an implicit cast also applies in assignments and explicit casts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Context {
    /// Implicitly, in any expression.
    Implicit,
    /// When a value is stored in a column.
    Assignment,
    /// Only in an explicit cast.
    Explicit,
}

/// The implementation of a cast (`castmethod`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    /// A call to the named function.
    Function(&'static str),
    /// No conversion, because the types are binary-coercible.
    Binary,
    /// Formatting the value as text and parsing it as the target type.
    InOut,
}

/// A row of `pg_cast`.
#[derive(Clone, Debug)]
pub struct Cast {
    /// The cast's OID.
    pub oid: u32,
    /// The source type.
    pub source: PgType,
    /// The target type.
    pub target: PgType,
    /// The context in which the cast applies.
    pub context: Context,
    /// The implementation.
    pub method: Method,
}

const fn cast(oid: u32, source: PgType, target: PgType, context: Context, method: Method) -> Cast {
    Cast { oid, source, target, context, method }
}

/// Returns the possible signatures of a cast's function: the value, optionally the type modifier, and then optionally
/// the explicit flag. A function on `text` also serves the other string types, one on `oid` the `reg*` types, and one
/// on `inet` serves `cidr`.
pub(crate) fn function_arguments(cast: &Cast) -> Vec<Vec<PgType>> {
    let mut firsts = vec![cast.source];
    if matches!(cast.source, Varchar | Text | Bpchar) {
        firsts.push(Text);
    }
    if cast.source.is_reg() {
        firsts.push(Oid);
    }
    if cast.source == Cidr {
        firsts.push(Inet);
    }
    let with = |rest: &'static [PgType]| firsts.iter().map(move |it| [&[*it], rest].concat());
    with(&[]).chain(with(&[Int4])).chain(with(&[Int4, Bool])).collect()
}

/// All rows, sorted by OID.
pub static ROWS: LazyLock<Vec<Cast>> = LazyLock::new(|| {
    let mut rows = OTHER_ROWS.to_vec();
    rows.extend(REG_TYPES.into_iter().flat_map(|(ty, first_oid)| integer_casts(ty, first_oid)));
    rows.sort_by_key(|row| row.oid);
    rows
});

/// The `reg*` types, each with the first OID of its [`integer_casts`].
const REG_TYPES: [(PgType, u32); 11] = [
    (Regproc, 10042),
    (Regprocedure, 10051),
    (Regoper, 10058),
    (Regoperator, 10067),
    (Regclass, 10074),
    (Regcollation, 10081),
    (Regtype, 10088),
    (Regconfig, 10095),
    (Regdictionary, 10102),
    (Regrole, 10111),
    (Regnamespace, 10118),
];

/// Returns the casts between a `reg*` type and `oid` or the integer types.
fn integer_casts(ty: PgType, first_oid: u32) -> [Cast; 7] {
    [
        cast(first_oid, Oid, ty, Implicit, Binary),
        cast(first_oid + 1, ty, Oid, Implicit, Binary),
        cast(first_oid + 2, Int8, ty, Implicit, Function("oid")),
        cast(first_oid + 3, Int2, ty, Implicit, Function("int4")),
        cast(first_oid + 4, Int4, ty, Implicit, Binary),
        cast(first_oid + 5, ty, Int8, Assignment, Function("int8")),
        cast(first_oid + 6, ty, Int4, Assignment, Binary),
    ]
}

#[rustfmt::skip]
static OTHER_ROWS: &[Cast] = &[
    cast(10000, Int8, Int2, Assignment, Function("int2")),
    cast(10001, Int8, Int4, Assignment, Function("int4")),
    cast(10002, Int8, Float4, Implicit, Function("float4")),
    cast(10003, Int8, Float8, Implicit, Function("float8")),
    cast(10004, Int8, Numeric, Implicit, Function("numeric")),
    cast(10005, Int2, Int8, Implicit, Function("int8")),
    cast(10006, Int2, Int4, Implicit, Function("int4")),
    cast(10007, Int2, Float4, Implicit, Function("float4")),
    cast(10008, Int2, Float8, Implicit, Function("float8")),
    cast(10009, Int2, Numeric, Implicit, Function("numeric")),
    cast(10010, Int4, Int8, Implicit, Function("int8")),
    cast(10011, Int4, Int2, Assignment, Function("int2")),
    cast(10012, Int4, Float4, Implicit, Function("float4")),
    cast(10013, Int4, Float8, Implicit, Function("float8")),
    cast(10014, Int4, Numeric, Implicit, Function("numeric")),
    cast(10015, Float4, Int8, Assignment, Function("int8")),
    cast(10016, Float4, Int2, Assignment, Function("int2")),
    cast(10017, Float4, Int4, Assignment, Function("int4")),
    cast(10018, Float4, Float8, Implicit, Function("float8")),
    cast(10019, Float4, Numeric, Assignment, Function("numeric")),
    cast(10020, Float8, Int8, Assignment, Function("int8")),
    cast(10021, Float8, Int2, Assignment, Function("int2")),
    cast(10022, Float8, Int4, Assignment, Function("int4")),
    cast(10023, Float8, Float4, Assignment, Function("float4")),
    cast(10024, Float8, Numeric, Assignment, Function("numeric")),
    cast(10025, Numeric, Int8, Assignment, Function("int8")),
    cast(10026, Numeric, Int2, Assignment, Function("int2")),
    cast(10027, Numeric, Int4, Assignment, Function("int4")),
    cast(10028, Numeric, Float4, Implicit, Function("float4")),
    cast(10029, Numeric, Float8, Implicit, Function("float8")),
    cast(10034, Int4, Bool, Explicit, Function("bool")),
    cast(10035, Bool, Int4, Explicit, Function("int4")),
    cast(10036, Xid8, Xid, Explicit, Function("xid")),
    cast(10037, Int8, Oid, Implicit, Function("oid")),
    cast(10038, Int2, Oid, Implicit, Function("int4")),
    cast(10039, Int4, Oid, Implicit, Binary),
    cast(10040, Oid, Int8, Assignment, Function("int8")),
    cast(10041, Oid, Int4, Assignment, Binary),
    cast(10049, Regproc, Regprocedure, Implicit, Binary),
    cast(10050, Regprocedure, Regproc, Implicit, Binary),
    cast(10065, Regoper, Regoperator, Implicit, Binary),
    cast(10066, Regoperator, Regoper, Implicit, Binary),
    cast(10109, Text, Regclass, Implicit, Function("regclass")),
    cast(10110, Varchar, Regclass, Implicit, Function("regclass")),
    cast(10125, Text, Bpchar, Implicit, Binary),
    cast(10126, Text, Varchar, Implicit, Binary),
    cast(10127, Bpchar, Text, Implicit, Function("text")),
    cast(10128, Bpchar, Varchar, Implicit, Function("text")),
    cast(10129, Varchar, Text, Implicit, Binary),
    cast(10130, Varchar, Bpchar, Implicit, Binary),
    cast(10131, Char, Text, Implicit, Function("text")),
    cast(10132, Char, Bpchar, Assignment, Function("bpchar")),
    cast(10133, Char, Varchar, Assignment, Function("text")),
    cast(10134, Name, Text, Implicit, Function("text")),
    cast(10135, Name, Bpchar, Assignment, Function("bpchar")),
    cast(10136, Name, Varchar, Assignment, Function("varchar")),
    cast(10137, Text, Char, Assignment, Function("char")),
    cast(10138, Bpchar, Char, Assignment, Function("char")),
    cast(10139, Varchar, Char, Assignment, Function("char")),
    cast(10140, Text, Name, Implicit, Function("name")),
    cast(10141, Bpchar, Name, Implicit, Function("name")),
    cast(10142, Varchar, Name, Implicit, Function("name")),
    cast(10143, Char, Int4, Explicit, Function("int4")),
    cast(10144, Int4, Char, Explicit, Function("char")),
    cast(10145, PgNodeTree, Text, Implicit, Binary),
    cast(10152, Date, Timestamp, Implicit, Function("timestamp")),
    cast(10153, Date, TimestampTz, Implicit, Function("timestamptz")),
    cast(10154, Time, Interval, Implicit, Function("interval")),
    cast(10155, Time, TimeTz, Implicit, Function("timetz")),
    cast(10156, Timestamp, Date, Assignment, Function("date")),
    cast(10157, Timestamp, Time, Assignment, Function("time")),
    cast(10158, Timestamp, TimestampTz, Implicit, Function("timestamptz")),
    cast(10159, TimestampTz, Date, Assignment, Function("date")),
    cast(10160, TimestampTz, Time, Assignment, Function("time")),
    cast(10161, TimestampTz, Timestamp, Assignment, Function("timestamp")),
    cast(10162, TimestampTz, TimeTz, Assignment, Function("timetz")),
    cast(10163, Interval, Time, Assignment, Function("time")),
    cast(10164, TimeTz, Time, Assignment, Function("time")),
    cast(10181, Cidr, Inet, Implicit, Binary),
    cast(10182, Inet, Cidr, Assignment, Function("cidr")),
    cast(10189, Cidr, Text, Assignment, Function("text")),
    cast(10190, Inet, Text, Assignment, Function("text")),
    cast(10191, Bool, Text, Assignment, Function("text")),
    cast(10194, Cidr, Varchar, Assignment, Function("text")),
    cast(10195, Inet, Varchar, Assignment, Function("text")),
    cast(10196, Bool, Varchar, Assignment, Function("text")),
    cast(10199, Cidr, Bpchar, Assignment, Function("text")),
    cast(10200, Inet, Bpchar, Assignment, Function("text")),
    cast(10201, Bool, Bpchar, Assignment, Function("text")),
    cast(10204, Bpchar, Bpchar, Implicit, Function("bpchar")),
    cast(10205, Varchar, Varchar, Implicit, Function("varchar")),
    cast(10206, Time, Time, Implicit, Function("time")),
    cast(10207, Timestamp, Timestamp, Implicit, Function("timestamp")),
    cast(10208, TimestampTz, TimestampTz, Implicit, Function("timestamptz")),
    cast(10209, Interval, Interval, Implicit, Function("interval")),
    cast(10210, TimeTz, TimeTz, Implicit, Function("timetz")),
    cast(10213, Numeric, Numeric, Implicit, Function("numeric")),
    cast(10214, Json, Jsonb, Assignment, InOut),
    cast(10215, Jsonb, Json, Assignment, InOut),
    cast(10216, Jsonb, Bool, Explicit, Function("bool")),
    cast(10217, Jsonb, Numeric, Explicit, Function("numeric")),
    cast(10218, Jsonb, Int2, Explicit, Function("int2")),
    cast(10219, Jsonb, Int4, Explicit, Function("int4")),
    cast(10220, Jsonb, Int8, Explicit, Function("int8")),
    cast(10221, Jsonb, Float4, Explicit, Function("float4")),
    cast(10222, Jsonb, Float8, Explicit, Function("float8")),
];
