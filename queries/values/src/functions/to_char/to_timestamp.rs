//! `to_date` and `to_timestamp`, as the usage notes in section 9.8 of PostgreSQL's manual describe them.

use super::date_read::read_fields;
use super::keyword::parse;
use crate::Datum;
use crate::PgType::{Date, Text, TimestampTz};
use crate::context::EvalContext;
use crate::datetime::arithmetic::{checked, round_to};
use crate::datetime::calendar::{self, Civil};
use crate::datetime::{DATE_RANGE, DAY, SECOND, zone};
use crate::error::{Result, bail, error};
use crate::functions::define::{cheap, f};
use crate::functions::limit::template_bytes;
use crate::functions::{Arguments, FunctionTable, ScalarFunction};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// A parsed date and time of day, with an optional UTC offset.
struct ParsedTimestamp {
    civil: Civil,
    /// Microseconds since midnight.
    time: i64,
    /// Seconds east of UTC.
    offset: Option<i64>,
    /// The fractional-second precision to round to.
    places: Option<i32>,
}

impl ParsedTimestamp {
    fn days(&self) -> i64 {
        calendar::days(self.civil.year, self.civil.month, self.civil.day)
    }

    /// Converts to a `date`, or fails if it is out of range.
    fn date(&self, text: &str) -> Result<Datum> {
        let days = self.days();
        let fits = DATE_RANGE.contains(&days);
        let days = i32::try_from(days)
            .ok()
            .filter(|_| fits)
            .ok_or_else(|| error!(DATETIME_FIELD_OVERFLOW, "date out of range: \"{text}\""))?;
        Ok(Datum::Date(days))
    }

    /// Returns the local time in microseconds since 2000-01-01.
    fn local(&self) -> Result<i64> {
        checked(self.days().checked_mul(DAY).and_then(|it| it.checked_add(self.time)))
    }

    fn rounded(&self, microseconds: i64) -> i64 {
        self.places.map_or(microseconds, |places| round_to(microseconds, places))
    }
}

fn read(text: &str, template: &str) -> Result<ParsedTimestamp> {
    let fields = read_fields(text, &parse(template)?)?;

    // Fields that cannot be combined are reported before values that are out of range.
    let (Some(time), Some(civil)) = (fields.time()?, fields.date()?) else {
        bail!(DATETIME_FIELD_OVERFLOW, "date/time field value out of range: \"{text}\"");
    };
    Ok(ParsedTimestamp { civil, time, offset: fields.offset(text)?, places: fields.precision() })
}

fn to_date(a: &[Datum]) -> Result<Datum> {
    let (text, template) = (a.text(0)?, a.text(1)?);
    read(text, template)?.date(text)
}

fn to_timestamp(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let moment = read(a.text(0)?, a.text(1)?)?;
    let local = moment.local()?;
    let offset = match moment.offset {
        Some(offset) => offset,
        None => zone::offset_of_local(&context.settings.time_zone, local),
    };
    let utc = checked(local.checked_sub(offset * SECOND))?;
    Ok(Datum::TimestampTz(moment.rounded(utc)))
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(1780, "to_date", &[Text, Text], Date, |_, a| to_date(a)).stable().enlarging(template_bytes),
    f(1778, "to_timestamp", &[Text, Text], TimestampTz, to_timestamp).stable().enlarging(template_bytes),
]);
