//! Encodes rows in PostgreSQL's text, CSV and binary formats.

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::{Batch, Settings};
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::sql::{CopyFormat, CopyHeader, CopyOptions};
use rotabase_queries::types::binary::{self, recode};
use rotabase_queries::types::context::Meter;
use rotabase_queries::types::functions::estimate::sent_growth;
use rotabase_queries::types::{Datum, PgType, text};
use rotabase_sheets::formula;

use super::binary::SIGNATURE;
use super::field::applies_to;
use crate::context::api::CopyRows;
use crate::node::running::Conversion;

/// The number of encoded bytes after which the rows are sent.
const SENT_TOGETHER_BYTES: usize = 1 << 20;

/// Encodes rows in the text, CSV or binary COPY format.
pub(crate) struct Encoder {
    options: CopyOptions,
    columns: Arc<[OutputColumn]>,
    settings: Arc<Settings>,
    /// A scratch buffer for one unescaped field.
    field: Vec<u8>,
    /// Whether the binary file header is still to be written. It shares a message with the first row, or with the
    /// trailer if there are no rows.
    unsigned: bool,
    /// Interrupts the encoding of large values.
    pub(crate) conversion: Option<Conversion>,
    /// Whether CSV is written so that a spreadsheet leaves all text as it is.
    pub(crate) is_for_spreadsheets: bool,
}

#[inline]
fn meter(conversion: Option<&Conversion>) -> Meter<'_> {
    conversion.map_or_else(Meter::unlimited, |it| Meter::new(&**it))
}

/// Keeps a spreadsheet from interpreting a field. Returns whether the field needs quotes that COPY would omit.
fn protect(field: &mut Vec<u8>, ty: PgType) -> bool {
    use PgType::{Bpchar, Char, Name, Text, Unknown, Varchar};
    if matches!(ty, Text | Varchar | Bpchar | Char | Name | Unknown) {
        formula::escape(field);
    }
    // Spreadsheets also split at semicolons and tabs, and `\.` ends the input of a COPY.
    field == b"\\." || field.iter().any(|byte| b";\t".contains(byte))
}

impl Encoder {
    pub(crate) fn new(
        options: CopyOptions,
        columns: Arc<[OutputColumn]>,
        settings: Arc<Settings>,
    ) -> Self {
        let unsigned = options.format == CopyFormat::Binary;
        Self {
            options,
            columns,
            settings,
            field: Vec::new(),
            unsigned,
            conversion: None,
            is_for_spreadsheets: false,
        }
    }

    pub(crate) fn is_binary(&self) -> bool {
        self.options.format == CopyFormat::Binary
    }

    /// Begins the output with the header line, if the options request one.
    pub(crate) fn header(&mut self) -> Result<CopyRows> {
        let mut out = CopyRows::default();
        if self.options.format == CopyFormat::Binary || self.options.header == CopyHeader::None {
            return Ok(out);
        }
        for (at, column) in Arc::clone(&self.columns).iter().enumerate() {
            self.separate(at, &mut out);
            self.field.clear();
            self.field.extend_from_slice(column.name.as_bytes());
            let needs_quotes = self.is_for_spreadsheets && protect(&mut self.field, PgType::Name);
            self.escaped(needs_quotes, &mut out);
        }
        self.end_line(0, &mut out)?;
        out.ends.push(out.bytes.len());
        Ok(out)
    }

    pub(crate) fn rows(&mut self, batch: &Batch, out: &mut CopyRows) -> Result<()> {
        let mut next = 0;
        while next < batch.rows {
            next = self.rows_from(batch, next, out)?;
        }
        Ok(())
    }

    /// Encodes rows from index `first` until `out` reaches [`SENT_TOGETHER_BYTES`], and at least one. Returns the index
    /// of the next row.
    pub(crate) fn rows_from(
        &mut self,
        batch: &Batch,
        first: usize,
        out: &mut CopyRows,
    ) -> Result<usize> {
        let mut next = first;
        for row in batch.iter().skip(first) {
            if self.is_binary() {
                self.begin_binary_row(row.len(), out)?;
            }
            self.rest_of_row(0, row, out)?;
            out.ends.push(out.bytes.len());
            next += 1;
            if out.bytes.len() >= SENT_TOGETHER_BYTES {
                break;
            }
        }
        Ok(next)
    }

    /// Appends the `values` of the columns from index `first` to `out.bytes`, and ends the row. If `first` is 1,
    /// [`Self::row_with_tail`] completes the row.
    pub(crate) fn rest_of_row(
        &mut self,
        first: usize,
        values: &[Datum],
        out: &mut CopyRows,
    ) -> Result<()> {
        if self.options.format == CopyFormat::Binary {
            return self.binary_fields(first, values, out);
        }
        let start = out.bytes.len();
        self.text_fields(first, values, out)?;
        self.end_line(start, out)
    }

    /// Writes a row that consists of `first`, whose text must be ASCII, and a result of [`Self::rest_of_row`].
    pub(crate) fn row_with_tail(
        &mut self,
        first: Datum,
        tail: &[u8],
        out: &mut CopyRows,
    ) -> Result<()> {
        if self.options.format == CopyFormat::Binary {
            self.begin_binary_row(self.columns.len(), out)?;
            self.binary_fields(0, &[first], out)?;
        } else {
            self.text_fields(0, &[first], out)?;
        }
        out.bytes.extend_from_slice(tail);
        out.ends.push(out.bytes.len());
        Ok(())
    }

    pub(crate) fn trailer(&mut self, out: &mut CopyRows) {
        if self.options.format == CopyFormat::Binary {
            self.sign(out);
            out.bytes.extend_from_slice(&(-1_i16).to_be_bytes());
            out.ends.push(out.bytes.len());
        }
    }

    fn sign(&mut self, out: &mut CopyRows) {
        if std::mem::take(&mut self.unsigned) {
            out.bytes.extend_from_slice(SIGNATURE);
            out.bytes.extend_from_slice(&[0; 8]);
        }
    }

    fn begin_binary_row(&mut self, width: usize, out: &mut CopyRows) -> Result<()> {
        self.sign(out);
        let count =
            i16::try_from(width).map_err(|_| SqlError::internal("too many columns for COPY"))?;
        out.bytes.extend_from_slice(&count.to_be_bytes());
        Ok(())
    }

    /// Appends the `values` of the columns from index `first`.
    fn binary_fields(&mut self, first: usize, values: &[Datum], out: &mut CopyRows) -> Result<()> {
        for (value, column) in values.iter().zip(&self.columns[first..]) {
            if value.is_null() {
                out.bytes.extend_from_slice(&(-1_i32).to_be_bytes());
                continue;
            }
            self.field.clear();
            let mut meter = meter(self.conversion.as_ref());
            meter.check()?;
            binary::write_metered(value, column.ty, &mut self.field, &mut meter)?;
            if !self.settings.encoding.is_utf8() {
                self.field = recode::encode(column.ty, &self.field, self.settings.encoding)?;
            }
            let length = i32::try_from(self.field.len())
                .map_err(|_| SqlError::internal("a value is too long for COPY"))?;
            out.bytes.extend_from_slice(&length.to_be_bytes());
            out.bytes.extend_from_slice(&self.field);
        }
        Ok(())
    }

    /// Appends the `values` of the columns from index `first`.
    fn text_fields(&mut self, first: usize, values: &[Datum], out: &mut CopyRows) -> Result<()> {
        let mut meter = meter(self.conversion.as_ref());
        for (at, (value, column)) in (first..).zip(values.iter().zip(&self.columns[first..])) {
            self.separate(at, out);
            if value.is_null() {
                out.bytes.extend_from_slice(self.options.null.as_bytes());
                continue;
            }
            self.field.clear();
            if self.conversion.is_some() {
                meter.check()?;
                // The text is held as a field, and again with its escapes.
                meter.count(sent_growth(value, false).saturating_mul(2))?;
            }
            text::write_metered(value, column.ty, &self.settings, &mut self.field, &mut meter)?;
            let needs_quotes = self.is_for_spreadsheets && protect(&mut self.field, column.ty);
            self.escaped(needs_quotes || applies_to(&self.options.force_quote, at), out);
        }
        Ok(())
    }

    /// Terminates the line that begins at offset `start`, and transcodes it to the output encoding.
    fn end_line(&self, start: usize, out: &mut CopyRows) -> Result<()> {
        out.bytes.push(b'\n');
        let encoding = self.options.encoding.unwrap_or(self.settings.encoding);
        if !encoding.is_utf8() {
            let utf8 = out.bytes.split_off(start);
            encoding.encode(&String::from_utf8_lossy(&utf8), &mut out.bytes)?;
        }
        Ok(())
    }

    fn separate(&self, at: usize, out: &mut CopyRows) {
        if at > 0 {
            out.bytes.push(self.options.delimiter);
        }
    }

    /// Appends `self.field`, escaped or quoted as the format requires.
    fn escaped(&self, force_quote: bool, out: &mut CopyRows) {
        if self.options.format == CopyFormat::Csv {
            return self.quoted(force_quote, &mut out.bytes);
        }
        // Most fields need no escape. Without an early exit, the compiler vectorises the search.
        let delimiter = self.options.delimiter;
        let is_special = |byte: u8| byte < b' ' || byte == b'\\' || byte == delimiter;
        if !self.field.iter().fold(false, |found, byte| found | is_special(*byte)) {
            return out.bytes.extend_from_slice(&self.field);
        }
        for byte in &self.field {
            let escape = match byte {
                b'\\' => b'\\',
                8 => b'b',
                12 => b'f',
                b'\n' => b'n',
                b'\r' => b'r',
                b'\t' => b't',
                11 => b'v',
                byte if *byte == self.options.delimiter => *byte,
                byte => {
                    out.bytes.push(*byte);
                    continue;
                }
            };
            out.bytes.extend_from_slice(&[b'\\', escape]);
        }
    }

    fn quoted(&self, force: bool, out: &mut Vec<u8>) {
        let options = &self.options;
        let special = |byte: &u8| {
            *byte == options.delimiter || *byte == options.quote || *byte == b'\n' || *byte == b'\r'
        };
        let is_end_marker = self.columns.len() == 1 && self.field == b"\\.";
        if !force
            && !is_end_marker
            && self.field != options.null.as_bytes()
            && !self.field.iter().any(special)
        {
            out.extend_from_slice(&self.field);
            return;
        }
        out.push(options.quote);
        for byte in &self.field {
            if *byte == options.quote || *byte == options.escape {
                out.push(options.escape);
            }
            out.push(*byte);
        }
        out.push(options.quote);
    }
}
