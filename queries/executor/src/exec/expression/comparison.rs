//! Recognises functions that compare values in the default order of their type. Such comparisons need no function call
//! and can use hashing, sorting and indexes.

use rotabase_values::PgType;
pub(crate) use rotabase_values::compare::Comparison;
use rotabase_values::functions::ScalarFunction;

/// Returns the comparison that `function` implements, if [`crate::exec::key::compare`] can evaluate it. The operands
/// may be integers or floats of different widths.
pub(crate) fn comparison(function: &ScalarFunction) -> Option<Comparison> {
    let [left, right] = function.arguments else { return None };
    if function.variadic || function.result != PgType::Bool || class(*left)? != class(*right)? {
        return None;
    }
    named(function.name)
}

/// Returns the comparison that `function` implements between two different types among `date`, `timestamp` and
/// `timestamptz`, such as `date_lt_timestamptz`.
pub(crate) fn datetime_comparison(function: &ScalarFunction) -> Option<Comparison> {
    let is_datetime = |ty| matches!(ty, PgType::Date | PgType::Timestamp | PgType::TimestampTz);
    let [left, right] = function.arguments else { return None };
    if left == right || !is_datetime(*left) || !is_datetime(*right) {
        return None;
    }
    named(function.name.rsplit_once('_')?.0)
}

/// Returns the comparison for a `pg_proc` function name such as `int4eq`.
pub(crate) fn named(name: &str) -> Option<Comparison> {
    let (operand, suffix) = name.split_at_checked(name.len().checked_sub(2)?)?;
    let comparison = match suffix {
        "eq" => Comparison::Equal,
        "ne" => Comparison::NotEqual,
        "lt" => Comparison::Less,
        "le" => Comparison::LessOrEqual,
        "gt" => Comparison::Greater,
        "ge" => Comparison::GreaterOrEqual,
        _ => return None,
    };
    OPERANDS.contains(&operand.trim_end_matches('_')).then_some(comparison)
}

/// Whether a function is the `<>` of some type.
pub(crate) fn is_inequality(function: &ScalarFunction) -> bool {
    function.name.ends_with("ne")
}

/// The type prefixes in the names of comparison functions.
const OPERANDS: &[&str] = &[
    "bool",
    "char",
    "int2",
    "int4",
    "int8",
    "int24",
    "int28",
    "int42",
    "int48",
    "int82",
    "int84",
    "float4",
    "float8",
    "float48",
    "float84",
    "numeric",
    "text",
    "name",
    "oid",
    "date",
    "time",
    "timetz",
    "timestamp",
    "timestamptz",
    "interval",
    "uuid",
    "bytea",
];

/// Returns a type's comparison class. Values of types in the same class can be compared directly.
fn class(ty: PgType) -> Option<u8> {
    Some(match ty {
        PgType::Bool => 0,
        PgType::Char => 1,
        PgType::Int2 | PgType::Int4 | PgType::Int8 => 2,
        PgType::Float4 | PgType::Float8 => 3,
        PgType::Numeric => 4,
        PgType::Text | PgType::Name | PgType::Varchar => 5,
        PgType::Oid | PgType::Regclass | PgType::Regtype | PgType::Regproc | PgType::Xid => 6,
        PgType::Date => 7,
        PgType::Time => 8,
        PgType::TimeTz => 9,
        PgType::Timestamp => 10,
        PgType::TimestampTz => 11,
        PgType::Interval => 12,
        PgType::Uuid => 13,
        PgType::Bytea => 14,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_recognises_only_plain_comparisons() {
        assert_eq!(named("int4eq"), Some(Comparison::Equal));
        assert_eq!(named("timestamptz_ge"), Some(Comparison::GreaterOrEqual));
        assert_eq!(named("textregexeq"), None);
        assert_eq!(named("date_eq_timestamp"), None);
        assert_eq!(named("e"), None);
    }
}
