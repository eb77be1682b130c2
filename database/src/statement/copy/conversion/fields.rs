//! Decodes single fields of COPY input, with settings that several threads can share.

use std::sync::Arc;

use rotabase_queries::error::{Result, error};
use rotabase_queries::exec::{Cancel, Settings};
use rotabase_queries::memory_pool::{MemoryPool, PoolShare};
use rotabase_queries::types::context::{MemoryShare, Meter, MeteredStatement};
use rotabase_queries::types::datetime::interval::require_unit;
use rotabase_queries::types::datetime::{DateForm, DateOrder};
use rotabase_queries::types::{Datum, PgType, text};

use crate::statement::copy::formats::field::{read_binary, read_text};
use crate::statement::copy::formats::record::Record;

/// The settings and options on which the value of a field depends.
#[derive(Clone)]
pub(super) struct FieldDecoder {
    pub(super) settings: Arc<Settings>,
    pub(super) now: i64,
    pub(super) is_binary: bool,
    /// The string that represents NULL.
    pub(super) null: String,
    pub(super) cancel: Cancel,
    pub(super) memory_pool: Arc<MemoryPool>,
}

impl MeteredStatement for FieldDecoder {
    fn check(&self) -> Result<()> {
        self.cancel.check()
    }

    fn memory_share(&self) -> Option<Box<dyn MemoryShare>> {
        Some(Box::new(PoolShare::new(&self.memory_pool)))
    }
}

impl FieldDecoder {
    /// Decodes the field at index `at` as a value of type `ty`.
    pub(super) fn value(&self, record: &Record, at: usize, ty: PgType) -> Result<Datum> {
        if self.is_binary {
            let read =
                |bytes| read_binary(ty, bytes, self.settings.encoding, &mut Meter::new(self));
            return record.field(at).map_or(Ok(Datum::Null), read);
        }

        let Some(text) = record.text(at)? else { return Ok(Datum::Null) };
        self.check_unambiguous(ty, text)?;
        self.parse(ty, text)
    }

    /// Rejects the text that SQL would read otherwise than a spreadsheet's author probably means it.
    fn check_unambiguous(&self, ty: PgType, text: &str) -> Result<()> {
        let style = self.settings.date_style;
        // Month first is the default, so it is the user's choice only with a format that writes dates that way.
        let has_order = style.order != DateOrder::Mdy
            || matches!(style.form, DateForm::Sql | DateForm::Postgres);
        match ty {
            PgType::Date | PgType::TimestampTz if !has_order && is_ambiguous_date(text) => {
                Err(error!(INVALID_DATETIME_FORMAT, "date \"{text}\" is ambiguous")
                    .with_detail("It can have the day first or the month first.")
                    .with_hint(
                        "Write dates as 2027-06-30. Or SET DateStyle = 'ISO, DMY' for the day \
                         first, and 'SQL, MDY' for the month first.",
                    ))
            }
            PgType::Interval => require_unit(text),
            _ => Ok(()),
        }
    }

    /// Parses text as a value of type `ty`.
    pub(super) fn parse(&self, ty: PgType, value: &str) -> Result<Datum> {
        let context = text::ReadContext { settings: &self.settings, now: self.now };
        read_text(ty, value, &context, &mut Meter::new(self))
    }
}

/// Returns whether a date has a different meaning in day-month order than in month-day order.
fn is_ambiguous_date(text: &str) -> bool {
    // Most dates are in ISO format, which the hyphen at offset 4 identifies cheaply.
    if matches!(text.as_bytes(), [_, b'0'..=b'9', b'0'..=b'9', _, b'-', ..]) {
        return false;
    }
    let mut parts = text.split(['.', '/', '-']).map(|it| it.trim().parse::<u8>());
    let (Some(Ok(month)), Some(Ok(day))) = (parts.next(), parts.next()) else { return false };
    month != day && (1..=12).contains(&month) && (1..=12).contains(&day)
}
