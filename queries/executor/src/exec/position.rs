//! Maps values to 64-bit positions in the same order, so that sorts and range joins compare integers for every type.

use jiff::tz::TimeZone;
use rotabase_values::compare::span;
use rotabase_values::datetime::{DAY, zone};
use rotabase_values::{Datum, Numeric, PgType};

/// The mapping from the values on both sides of a comparison to positions. A smaller value never has a greater
/// position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scale {
    /// Integers, dates, times or floats. Different values have different positions.
    Exact,
    /// `timestamp` values and dates, as microseconds of local time.
    Local,
    /// `timestamptz` values, and local values in the session's time zone, as microseconds of UTC.
    Utc,
    /// Intervals, `numeric` values, texts or UUIDs. Different values can have the same position.
    Approximate,
}

impl Scale {
    /// Returns the scale for two types that can be compared, or `None` if they have no positions.
    pub(crate) fn of(left: PgType, right: PgType) -> Option<Self> {
        use PgType::*;
        Some(match (left, right) {
            (Int2 | Int4 | Int8, Int2 | Int4 | Int8)
            | (Float4 | Float8, Float4 | Float8)
            | (Date, Date)
            | (Time, Time) => Self::Exact,
            (Date | Timestamp, Date | Timestamp) => Self::Local,
            (Date | Timestamp | TimestampTz, Date | Timestamp | TimestampTz) => Self::Utc,
            (Text | Varchar | Name, Text | Varchar | Name)
            | (Interval, Interval)
            | (Numeric, Numeric)
            | (Uuid, Uuid) => Self::Approximate,
            _ => return None,
        })
    }

    /// Whether equal positions imply equal values.
    pub(crate) fn is_exact(self) -> bool {
        self != Self::Approximate
    }

    /// Returns the position of a value, or `None` for null.
    #[inline]
    pub(crate) fn position(self, value: &Datum, zone: &TimeZone) -> Option<i64> {
        Some(match value {
            Datum::TimestampTz(it) | Datum::Int8(it) | Datum::Time(it) => *it,
            Datum::Int4(it) => i64::from(*it),
            Datum::Int2(it) => i64::from(*it),
            Datum::Date(days) if self == Self::Exact => i64::from(*days),
            Datum::Date(i32::MIN) => i64::MIN,
            Datum::Date(i32::MAX) => i64::MAX,
            // As in the comparison operators, a date beyond the range of `timestamp` precedes infinity.
            Datum::Date(days) => {
                self.of_local(i64::from(*days).saturating_mul(DAY).min(i64::MAX - 1), zone)
            }
            Datum::Timestamp(it) => self.of_local(*it, zone),
            Datum::Float4(it) => of_float(f64::from(*it)),
            Datum::Float8(it) => of_float(*it),
            Datum::Numeric(it) => of_numeric(it),
            Datum::Interval(it) => clamp(span(*it)),
            Datum::Text(it) => of_bytes(it.as_bytes()),
            Datum::Uuid(it) => of_bytes(it.as_bytes()),
            _ => return None,
        })
    }

    fn of_local(self, local: i64, zone: &TimeZone) -> i64 {
        let is_finite = local != i64::MIN && local != i64::MAX;
        if self == Self::Utc && is_finite { zone::to_utc(zone, local) } else { local }
    }
}

/// Returns the number of positions that an integer or an interval spans, or `None` for null.
pub(crate) fn distance(value: &Datum) -> Option<i128> {
    match value {
        Datum::Int4(it) => Some(i128::from(*it)),
        Datum::Int8(it) => Some(i128::from(*it)),
        Datum::Interval(it) => Some(span(*it)),
        _ => None,
    }
}

/// Returns the 64-bit integer that is closest to `value`.
pub(crate) fn clamp(value: i128) -> i64 {
    i64::try_from(value).unwrap_or(if value < 0 { i64::MIN } else { i64::MAX })
}

/// Returns the position of a float. NaN is the greatest value, and the two zeros are equal.
pub(crate) fn of_float(value: f64) -> i64 {
    if value.is_nan() {
        return i64::MAX;
    }
    let magnitude = value.abs().to_bits().cast_signed();
    if value < 0.0 { -magnitude } else { magnitude }
}

/// Returns the position of a `numeric` value: its millionths, truncated and clamped.
pub(crate) fn of_numeric(value: &Numeric) -> i64 {
    const DIGITS: u32 = 6;
    let (coefficient, scale) = match value {
        Numeric::Finite { coefficient, scale } => (coefficient, *scale),
        Numeric::NegativeInfinity => return i64::MIN,
        Numeric::Infinity | Numeric::NaN => return i64::MAX,
    };
    let beyond = if coefficient.sign() == num_bigint::Sign::Minus { i64::MIN } else { i64::MAX };
    let small = i128::try_from(coefficient).ok();
    let Some(surplus) = scale.checked_sub(DIGITS) else {
        return small.map_or(beyond, |it| clamp(it.saturating_mul(10_i128.pow(DIGITS - scale))));
    };
    match small.zip(10_i128.checked_pow(surplus)) {
        Some((small, divisor)) => clamp(small / divisor),
        None => {
            i64::try_from(coefficient / num_bigint::BigInt::from(10).pow(surplus)).unwrap_or(beyond)
        }
    }
}

/// Returns the position of a byte string: its first eight bytes, padded with zeros.
fn of_bytes(bytes: &[u8]) -> i64 {
    let mut first = [0; 8];
    for (place, byte) in first.iter_mut().zip(bytes) {
        *place = *byte;
    }
    (u64::from_be_bytes(first) ^ (1 << 63)).cast_signed()
}
