//! Selects the record parser for the format of a COPY.

use rotabase_queries::error::Result;
use rotabase_queries::sql::{CopyFormat, CopyHeader, CopyOptions};

use super::binary::BinaryRecords;
use super::record::{self, Format, Record};

/// The record parser for the input's format.
pub(crate) enum RecordParser {
    Text(Box<record::Records>),
    Binary(BinaryRecords),
}

impl RecordParser {
    pub(crate) fn new(options: &CopyOptions) -> Self {
        if options.format == CopyFormat::Binary {
            return Self::Binary(BinaryRecords::default());
        }
        let format = Format::of(options, options.header == CopyHeader::Present);
        Self::Text(Box::new(record::Records::new(format)))
    }

    pub(crate) fn feed(
        &mut self,
        bytes: &[u8],
        take: &mut dyn FnMut(&Record) -> Result<()>,
    ) -> Result<()> {
        match self {
            Self::Text(records) => records.feed(bytes, take),
            Self::Binary(records) => records.feed(bytes, take),
        }
    }

    pub(crate) fn finish(&mut self, take: &mut dyn FnMut(&Record) -> Result<()>) -> Result<()> {
        match self {
            Self::Text(records) => records.finish(take),
            Self::Binary(records) => records.finish(),
        }
    }

    pub(crate) fn line(&self) -> u64 {
        match self {
            Self::Text(records) => records.line(),
            Self::Binary(records) => records.number(),
        }
    }
}
