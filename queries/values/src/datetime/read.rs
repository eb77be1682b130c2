//! Parses dates, times, timestamps and intervals from text.

use super::calendar::{self, EPOCH_JULIAN};
use super::decode::{Decoded, Target, decode};
use super::parts::split;
use super::{
    DATE_INFINITY, DATE_MINUS_INFINITY, DAY, SECOND, TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY,
    interval, iso, zone,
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
    read_iso(ty, text, context).map_or_else(|| read_any_format(ty, text, context), Ok)
}

fn read_iso(ty: PgType, text: &str, context: &ReadContext<'_>) -> Option<Datum> {
    match ty {
        PgType::Date => iso::date(text.as_bytes()).map(Datum::Date),
        PgType::Timestamp => iso::timestamp(text.as_bytes()).map(|it| Datum::Timestamp(it.local)),
        PgType::TimestampTz => {
            let iso::IsoTimestamp { local, offset } = iso::timestamp(text.as_bytes())?;
            let offset =
                offset.unwrap_or_else(|| zone::offset_of_local(&context.settings.time_zone, local));
            Some(Datum::TimestampTz(local - offset * SECOND))
        }
        _ => None,
    }
}

fn read_any_format(ty: PgType, text: &str, context: &ReadContext<'_>) -> Result<Datum> {
    let name = match ty {
        PgType::Time => "time",
        PgType::Timestamp => "timestamp",
        other => other.name(),
    };
    if ty == PgType::Interval {
        return interval::read(text, IntervalFields::FULL, context.settings.interval_style)
            .map(Datum::Interval);
    }
    let target = match ty {
        PgType::Time | PgType::TimeTz => Target::Time,
        _ => Target::Timestamp,
    };
    let decoded = split(text)
        .and_then(|parts| decode(context, target, &parts))
        .map_err(|error| error.report(name, text))?;
    match ty {
        PgType::Date => date(&decoded, text),
        PgType::Time | PgType::TimeTz => match decoded {
            Decoded::Moment(clock, _) if ty == PgType::Time => Ok(Datum::Time(clock.time)),
            Decoded::Moment(clock, offset) => {
                Ok(Datum::TimeTz(clock.time, i32::try_from(-offset).unwrap_or(0)))
            }
            _ => Err(super::error::ParseError::Format.report(name, text)),
        },
        PgType::Timestamp => timestamp(&decoded, false, text).map(Datum::Timestamp),
        _ => timestamp(&decoded, true, text).map(Datum::TimestampTz),
    }
}

fn date(decoded: &Decoded, text: &str) -> Result<Datum> {
    let days = match decoded {
        Decoded::Moment(clock, _) => clock.days,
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
    let local = clock.days.checked_mul(DAY).and_then(|it| it.checked_add(clock.time));
    let moment = local
        .and_then(|it| it.checked_sub(offset * SECOND))
        .filter(|it| TIMESTAMP_RANGE.contains(it));
    moment.ok_or_else(|| error!(DATETIME_FIELD_OVERFLOW, "timestamp out of range: \"{text}\""))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;
    use crate::context::Settings;
    use crate::datetime::DateOrder;

    /// Generates valid timestamps, many of them at the clock changes of Berlin or at the limit of a field.
    fn iso_timestamp() -> impl Strategy<Value = String> {
        let day = "[0-9]{3}[1-9]-(0[1-9]|1[0-2])-[0-2][1-8]|2026-03-29|2026-10-25|2028-02-29|0001-01-01|9999-12-31";
        let time = "[ T](0[1-3]|[01][0-9]|2[0-3]):(00|[0-5][0-9])(:00|:[0-5][0-9])?";
        let offset = "(Z|[+-](0[0-9]|1[0-5])(:00|:[0-5][0-9])?)?";
        (day, time, offset).prop_map(|(day, time, offset)| format!("{day}{time}{offset}"))
    }

    proptest! {
        #[test]
        fn timestamp_fast_path_matches_general_parser(
            text in iso_timestamp(),
            ty in select(vec![PgType::Timestamp, PgType::TimestampTz]),
            name in select(vec!["UTC", "Europe/Berlin", "America/St_Johns"]),
            order in select(vec![DateOrder::Mdy, DateOrder::Dmy, DateOrder::Ymd]),
        ) {
            let time_zone = zone::find(name).unwrap();
            let mut settings = Settings { time_zone, ..Settings::default() };
            settings.date_style.order = order;
            let context = ReadContext { settings: &settings, now: 0 };
            prop_assert!(read_iso(ty, &text, &context).is_some());

            // Replace each character, and append one. Some replacements leave the text unchanged.
            for at in 0..=text.len() {
                for other in "0123456789 :.+-TZé".chars() {
                    let text = format!("{}{other}{}", &text[..at], text.get(at + 1..).unwrap_or(""));
                    let Some(fast) = read_iso(ty, &text, &context) else { continue };
                    let general = read_any_format(ty, &text, &context);
                    prop_assert_eq!(format!("Ok({fast:?})"), format!("{general:?}"), "{}", text);
                }
            }
        }
    }

    #[test]
    fn date_fast_path_matches_general_parser() {
        let settings = Settings::default();
        let context = ReadContext { settings: &settings, now: 0 };
        let mut plain = 0;
        for year in [0, 1, 99, 1582, 1899, 1900, 2000, 2026, 2028, 9999] {
            for month in 0..14 {
                for day in 0..33 {
                    let text = format!("{year:04}-{month:02}-{day:02}");
                    let long = match read_any_format(PgType::Date, &text, &context) {
                        Ok(Datum::Date(days)) => Some(days),
                        _ => None,
                    };
                    let short = iso::date(text.as_bytes());
                    assert_eq!(short, long, "{text}");
                    plain += usize::from(short.is_some());
                }
            }
        }
        assert_eq!(plain, 9 * 365 + 2);
        for text in ["2026-1-010", "2026/01/01", "+026-01-01", "20260101  ", "2026-01-01 ", ""] {
            assert_eq!(iso::date(text.as_bytes()), None, "{text}");
        }
    }
}
