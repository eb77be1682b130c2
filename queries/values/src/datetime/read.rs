//! Parses dates, times, timestamps and intervals from text.

use super::calendar::{self, EPOCH_JULIAN};
use super::decode::{Decoded, Decoder};
use super::parts::split;
use super::{
    DATE_INFINITY, DATE_MINUS_INFINITY, DAY, SECOND, TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY,
    interval,
};
use crate::error::{Result, SqlError, SqlState, error};
use crate::text::ReadContext;
use crate::typmod::IntervalFields;
use crate::{Datum, PgType};

/// The valid range of `timestamp`: from 4714-11-24 BC up to, but excluding, 294277-01-01.
pub(crate) const TIMESTAMP_RANGE: std::ops::Range<i64> =
    -211_813_488_000_000_000..9_223_371_331_200_000_000;

/// The valid range of `date`: from 4714-11-24 BC up to, but excluding, 5874898-01-01.
pub(crate) const DATE_RANGE: std::ops::Range<i64> = -EPOCH_JULIAN..2_147_483_494 - EPOCH_JULIAN;

/// The Unix epoch in microseconds since 2000-01-01.
const UNIX_EPOCH: i64 = -calendar::UNIX_DAYS * DAY;

/// Parses a value of a date, time, timestamp or interval type.
pub fn read(ty: PgType, text: &str, context: &ReadContext<'_>) -> Result<Datum> {
    let name = match ty {
        PgType::Time => "time",
        PgType::Timestamp => "timestamp",
        other => other.name(),
    };
    if ty == PgType::Interval {
        return interval::read(text, IntervalFields::FULL, context.settings.interval_style)
            .map(Datum::Interval);
    }
    if ty == PgType::Date
        && let Some(days) = plain_date(text)
    {
        return Ok(Datum::Date(days));
    }
    let time_only = matches!(ty, PgType::Time | PgType::TimeTz);
    let decoded = split(text)
        .and_then(|parts| Decoder::new(context, time_only).run(&parts))
        .map_err(|error| error.report(name, text))?;
    match ty {
        PgType::Date => date(&decoded, text),
        PgType::Time | PgType::TimeTz => match decoded {
            Decoded::Moment(clock, _) if ty == PgType::Time => Ok(Datum::Time(clock.time())),
            Decoded::Moment(clock, offset) => {
                Ok(Datum::TimeTz(clock.time(), i32::try_from(-offset).unwrap_or(0)))
            }
            _ => Err(super::error::ParseError::Format.report(name, text)),
        },
        PgType::Timestamp => timestamp(&decoded, false, text).map(Datum::Timestamp),
        _ => timestamp(&decoded, true, text).map(Datum::TimestampTz),
    }
}

/// The fast path for `YYYY-MM-DD`, whose meaning does not depend on any setting.
fn plain_date(text: &str) -> Option<i32> {
    let bytes: &[u8; 10] = text.as_bytes().try_into().ok()?;
    let number = |digits: &[u8]| {
        let digit = |byte: &u8| byte.is_ascii_digit().then(|| i64::from(byte - b'0'));
        digits.iter().try_fold(0, |number, byte| Some(10 * number + digit(byte)?))
    };
    let (year, month, day) = (number(&bytes[..4])?, number(&bytes[5..7])?, number(&bytes[8..])?);
    let is_date = (bytes[4], bytes[7]) == (b'-', b'-')
        && year > 0
        && (1..=12).contains(&month)
        && (1..=calendar::month_days(year, month)).contains(&day);
    is_date.then(|| i32::try_from(calendar::days(year, month, day)).ok()).flatten()
}

fn date(decoded: &Decoded, text: &str) -> Result<Datum> {
    let days = match decoded {
        Decoded::Moment(clock, _) => clock.days(),
        Decoded::Epoch => -calendar::UNIX_DAYS,
        Decoded::Infinity => return Ok(Datum::Date(DATE_INFINITY)),
        Decoded::MinusInfinity => return Ok(Datum::Date(DATE_MINUS_INFINITY)),
    };
    let fits = DATE_RANGE.contains(&days);
    let days = i32::try_from(days).ok().filter(|_| fits).ok_or_else(|| {
        SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, format!("date out of range: \"{text}\""))
    })?;
    Ok(Datum::Date(days))
}

fn timestamp(decoded: &Decoded, with_zone: bool, text: &str) -> Result<i64> {
    let (clock, offset) = match decoded {
        Decoded::Moment(clock, offset) => (clock, if with_zone { *offset } else { 0 }),
        Decoded::Epoch => return Ok(UNIX_EPOCH),
        Decoded::Infinity => return Ok(TIMESTAMP_INFINITY),
        Decoded::MinusInfinity => return Ok(TIMESTAMP_MINUS_INFINITY),
    };
    let local = clock.days().checked_mul(DAY).and_then(|it| it.checked_add(clock.time()));
    let moment = local
        .and_then(|it| it.checked_sub(offset * SECOND))
        .filter(|it| TIMESTAMP_RANGE.contains(it));
    moment.ok_or_else(|| error!(DATETIME_FIELD_OVERFLOW, "timestamp out of range: \"{text}\""))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Settings;

    #[test]
    fn date_fast_path_matches_general_parser() {
        let settings = Settings::default();
        let context = ReadContext { settings: &settings, now: 0 };
        let mut plain = 0;
        for year in [0, 1, 99, 1582, 1899, 1900, 2000, 2026, 2028, 9999] {
            for month in 0..14 {
                for day in 0..33 {
                    let text = format!("{year:04}-{month:02}-{day:02}");
                    // A trailing space forces the general parser.
                    let long = match read(PgType::Date, &format!("{text} "), &context) {
                        Ok(Datum::Date(days)) => Some(days),
                        _ => None,
                    };
                    let short = plain_date(&text);
                    assert_eq!(short, long, "{text}");
                    plain += usize::from(short.is_some());
                }
            }
        }
        assert_eq!(plain, 9 * 365 + 2);
        for text in ["2026-1-010", "2026/01/01", "+026-01-01", "20260101  ", "2026-01-01 ", ""] {
            assert_eq!(plain_date(text), None, "{text}");
        }
    }
}
