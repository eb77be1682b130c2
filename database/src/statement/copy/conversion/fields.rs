//! Decodes single fields of COPY input, with settings that several threads can share.

use std::sync::Arc;

use rotabase_queries::error::Result;
use rotabase_queries::exec::{Cancel, Settings};
use rotabase_queries::memory_pool::{MemoryPool, PoolShare};
use rotabase_queries::types::context::{MemoryShare, Meter, MeteredStatement};
use rotabase_queries::types::datetime::DateOrder;
use rotabase_queries::types::{Datum, PgType, text};

use crate::statement::copy::commands::warnings::{SuspiciousValues, is_ambiguous_date};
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
    /// Decodes the field at index `at` as a value of type `ty`. Adds an ambiguous date that was read month first to `dates`.
    pub(super) fn value(
        &self,
        record: &Record,
        at: usize,
        ty: PgType,
        dates: &mut SuspiciousValues,
    ) -> Result<Datum> {
        if self.is_binary {
            let read =
                |bytes| read_binary(ty, bytes, self.settings.encoding, &mut Meter::new(self));
            return record.field(at).map_or(Ok(Datum::Null), read);
        }

        let Some(text) = record.text(at)? else { return Ok(Datum::Null) };
        // Most dates are in ISO format, which the hyphen at offset 4 identifies cheaply.
        if matches!(ty, PgType::Date | PgType::TimestampTz)
            && text.as_bytes().get(4) != Some(&b'-')
            && self.settings.date_style.order == DateOrder::Mdy
            && is_ambiguous_date(text)
        {
            return self.parse(ty, text).inspect(|value| dates.note(record.line, text, value, ty));
        }
        self.parse(ty, text)
    }

    /// Parses text as a value of type `ty`.
    pub(super) fn parse(&self, ty: PgType, value: &str) -> Result<Datum> {
        let context = text::ReadContext { settings: &self.settings, now: self.now };
        read_text(ty, value, &context, &mut Meter::new(self))
    }
}
