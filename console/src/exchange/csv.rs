//! Reads and writes CSV records as COPY and spreadsheets write them, in any encoding that is a superset of ASCII.

use rotabase_queries::error::Result;

use super::bad_file;

/// The fields of a record. An empty field without quotes is `None`, which COPY reads as NULL.
pub(super) type Record = Vec<Option<Vec<u8>>>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Unquoted,
    Quoted,
    /// After a quote that either closes the quoted part or is the first of two.
    AfterQuote,
    AfterCarriageReturn,
}

/// Splits input that arrives in chunks into records.
pub(super) struct Parser {
    delimiter: u8,
    state: State,
    record: Record,
    field: Option<Vec<u8>>,
    /// The size of the current record so far, and its limit.
    bytes: usize,
    bytes_max: usize,
    /// The number of the current record, starting at 1.
    line: u64,
}

impl Parser {
    pub(super) fn new(delimiter: u8, bytes_max: usize) -> Self {
        let (record, state) = (Record::new(), State::Unquoted);
        Self { delimiter, state, record, field: None, bytes: 0, bytes_max, line: 1 }
    }

    /// Returns the records that end in `chunk`.
    pub(super) fn feed(&mut self, chunk: &[u8]) -> Result<Vec<Record>> {
        let mut records = Vec::new();
        for &byte in chunk {
            self.bytes += 1;
            if self.bytes > self.bytes_max {
                let message = format!("line {} is longer than {} bytes", self.line, self.bytes_max);
                return Err(bad_file(message).with_hint("Check the line for an unclosed quote."));
            }
            self.state = match (self.state, byte) {
                (State::Quoted, b'"') => State::AfterQuote,
                (State::Quoted, _) | (State::AfterQuote, b'"') => {
                    self.field.get_or_insert_default().push(byte);
                    State::Quoted
                }
                // A quote within a field, as in `30" pitch`, must not swallow the following lines.
                (_, b'"') if self.field.as_ref().is_none_or(|it| it.trim_ascii().is_empty()) => {
                    self.field.get_or_insert_default();
                    State::Quoted
                }
                (State::AfterCarriageReturn, b'\n') => State::Unquoted,
                (_, b'\n' | b'\r') => {
                    records.push(self.end_record());
                    if byte == b'\r' { State::AfterCarriageReturn } else { State::Unquoted }
                }
                _ if byte == self.delimiter => {
                    self.record.push(self.field.take());
                    State::Unquoted
                }
                _ => {
                    self.field.get_or_insert_default().push(byte);
                    State::Unquoted
                }
            };
        }
        Ok(records)
    }

    /// Returns the last record, if the input does not end with a line break.
    pub(super) fn finish(mut self) -> Result<Option<Record>> {
        if self.state == State::Quoted {
            let message = format!("unterminated quoted field in line {}", self.line);
            return Err(bad_file(message).with_hint("The file may be truncated."));
        }
        Ok((self.field.is_some() || !self.record.is_empty()).then(|| self.end_record()))
    }

    fn end_record(&mut self) -> Record {
        self.record.push(self.field.take());
        (self.bytes, self.line) = (0, self.line + 1);
        let next = Record::with_capacity(self.record.len());
        std::mem::replace(&mut self.record, next)
    }
}

/// Appends a record as one comma-separated line.
pub(super) fn write_record(record: &[Option<Vec<u8>>], out: &mut Vec<u8>) {
    for (at, field) in record.iter().enumerate() {
        if at > 0 {
            out.push(b',');
        }
        let Some(text) = field else { continue };
        // Spreadsheets also split at semicolons and tabs, and `\.` ends the input of a COPY.
        let is_special = |byte: &u8| b",;\t\"\r\n".contains(byte);
        if !text.is_empty() && text != b"\\." && !text.iter().any(is_special) {
            out.extend_from_slice(text);
            continue;
        }
        out.push(b'"');
        for &byte in text {
            if byte == b'"' {
                out.push(byte);
            }
            out.push(byte);
        }
        out.push(b'"');
    }
    out.push(b'\n');
}
