//! An incremental parser for COPY's text and CSV formats, and the [`Record`] type that it shares with the binary
//! parser.

use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::sql::{CopyFormat, CopyOptions};
use rotabase_queries::types::text::checked_text;

/// The maximum size of one record. A longer record is rejected instead of buffered.
pub(crate) const RECORD_BYTES_MAX: usize = 16 << 20;

/// The error for a record of more than [`RECORD_BYTES_MAX`] bytes.
pub(crate) fn record_too_long() -> SqlError {
    error!(PROGRAM_LIMIT_EXCEEDED, "a record is longer than {RECORD_BYTES_MAX} bytes")
        .with_detail("COPY holds each record in memory while it reads it.")
        .with_hint("Check the format, the line ends and the quotes of the file.")
}

/// One input record with its unescaped fields. The buffer is reused for the next record.
#[derive(Clone, Debug, Default)]
pub(crate) struct Record {
    /// The line on which the record starts, or its number in binary format, counted from 1.
    pub(crate) line: u64,
    bytes: Vec<u8>,
    /// The end offset of each field in `bytes`, and whether the field is NULL.
    fields: Vec<(usize, bool)>,
}

impl Record {
    /// Clears the buffer for a record that starts on `line`.
    pub(crate) fn start(&mut self, line: u64) {
        self.line = line;
        self.bytes.clear();
        self.fields.clear();
    }

    /// Appends bytes to the field being read.
    pub(crate) fn extend(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// Appends one byte to the field being read.
    pub(crate) fn push(&mut self, byte: u8) {
        self.bytes.push(byte);
    }

    /// Ends the field being read.
    pub(crate) fn end_field(&mut self, null: bool) {
        self.fields.push((self.bytes.len(), null));
    }

    /// The number of fields.
    pub(crate) fn len(&self) -> usize {
        self.fields.len()
    }

    /// Returns the number of bytes that a clone allocates.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes.len() + size_of_val(self.fields.as_slice())
    }

    /// Returns a field's bytes, or `None` if it is NULL or missing.
    pub(crate) fn field(&self, at: usize) -> Option<&[u8]> {
        let (end, null) = *self.fields.get(at)?;
        let start = if at == 0 { 0 } else { self.fields[at - 1].0 };
        (!null).then(|| &self.bytes[start..end])
    }

    /// Returns whether all fields contain only whitespace.
    pub(crate) fn is_blank(&self) -> bool {
        self.bytes.iter().all(u8::is_ascii_whitespace)
    }

    /// Returns a field as text. Fails with 22021 if its escapes yield invalid UTF-8 or a zero byte.
    pub(crate) fn text(&self, at: usize) -> Result<Option<&str>> {
        self.field(at).map(checked_text).transpose()
    }
}

/// The options of the text and CSV formats.
#[derive(Clone, Debug)]
pub(crate) struct Format {
    /// Whether the format is CSV rather than PostgreSQL's text format.
    pub(crate) csv: bool,
    /// The byte that separates fields.
    pub(crate) delimiter: u8,
    /// The string that represents NULL.
    pub(crate) null: String,
    /// The CSV quote character.
    pub(crate) quote: u8,
    /// The CSV character that escapes a quote within a quoted field.
    pub(crate) escape: u8,
    /// Whether the next record is a header, which is skipped.
    pub(crate) header: bool,
}

impl Format {
    /// Extracts the format from the options of a COPY.
    pub(crate) fn of(options: &CopyOptions, header: bool) -> Self {
        Self {
            csv: options.format == CopyFormat::Csv,
            delimiter: options.delimiter,
            null: options.null.clone(),
            quote: options.quote,
            escape: options.escape,
            header,
        }
    }
}

/// Splits a text or CSV stream into records.
#[derive(Debug)]
pub(crate) struct Records {
    format: Format,
    record: Record,
    state: RecordState,
    line: u64,
    /// The input bytes of the current record so far, checked against [`RECORD_BYTES_MAX`].
    record_bytes: usize,
    /// Whether the current field contains a quote, in which case it is not NULL.
    quoted: bool,
    /// The current field before unescaping, which is compared with the NULL string.
    raw: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RecordState {
    /// Between records.
    RecordStart,
    /// In a field.
    Field,
    /// After a backslash in text format.
    Escape,
    /// After `\x`, with the number and the value of the hexadecimal digits so far.
    Hex(u8, u8),
    /// After a backslash, with the number and the value of the octal digits so far.
    Octal(u8, u8),
    /// Inside CSV quotes.
    Quoted,
    /// After the escape character inside CSV quotes. If it equals the quote character, it may be the closing quote.
    QuotedEscape,
    /// After a carriage return that ended a record. A following line feed is part of the same line ending.
    CarriageReturn,
    /// After the end-of-data marker `\.` in text format, which must be followed by a line ending.
    Marker,
    /// After the end-of-data marker. Further input is ignored.
    End,
}

impl Records {
    pub(crate) fn new(format: Format) -> Self {
        Self {
            format,
            record: Record::default(),
            state: RecordState::RecordStart,
            line: 1,
            record_bytes: 0,
            quoted: false,
            raw: Vec::new(),
        }
    }

    /// Parses a chunk of the stream and calls `take` for each record that it completes.
    pub(crate) fn feed(
        &mut self,
        mut bytes: &[u8],
        take: &mut dyn FnMut(&Record) -> Result<()>,
    ) -> Result<()> {
        while !bytes.is_empty() && self.state != RecordState::End {
            // Copy the run of ordinary bytes up to the next special character in one step.
            if self.state == RecordState::Field {
                let run = self.ordinary_run(bytes);
                self.count(run)?;
                self.record.extend(&bytes[..run]);
                self.raw.extend_from_slice(&bytes[..run]);
                bytes = &bytes[run..];
            }
            let Some(&byte) = bytes.split_off_first() else { break };
            self.count(1)?;
            if self.format.csv { self.csv_byte(byte, take)? } else { self.text_byte(byte, take)? }
        }
        Ok(())
    }

    /// Ends the stream. A last line without a line ending is also a record.
    pub(crate) fn finish(&mut self, take: &mut dyn FnMut(&Record) -> Result<()>) -> Result<()> {
        match self.state {
            RecordState::RecordStart | RecordState::CarriageReturn | RecordState::End => Ok(()),
            RecordState::Quoted => {
                Err(error!(BAD_COPY_FILE_FORMAT, "unterminated CSV quoted field"))
            }
            RecordState::Marker => Err(corrupt_marker()),
            RecordState::Field
            | RecordState::Escape
            | RecordState::QuotedEscape
            | RecordState::Hex(..)
            | RecordState::Octal(..) => {
                self.close_escape();
                self.end_record(take)
            }
        }
    }

    /// Returns the current line number, counted from 1.
    pub(crate) fn line(&self) -> u64 {
        self.line
    }

    /// Counts bytes of the current record before they are stored.
    fn count(&mut self, bytes: usize) -> Result<()> {
        self.record_bytes += bytes;
        if self.record_bytes > RECORD_BYTES_MAX { Err(record_too_long()) } else { Ok(()) }
    }

    fn ordinary_run(&self, bytes: &[u8]) -> usize {
        let special = if self.format.csv { self.format.quote } else { b'\\' };
        let delimiter = self.format.delimiter;
        bytes
            .iter()
            .position(|byte| {
                *byte == delimiter || *byte == special || *byte == b'\n' || *byte == b'\r'
            })
            .unwrap_or(bytes.len())
    }

    fn begin_record(&mut self) {
        self.record.start(self.line);
        self.raw.clear();
        self.quoted = false;
        self.state = RecordState::Field;
    }

    fn text_byte(&mut self, byte: u8, take: &mut dyn FnMut(&Record) -> Result<()>) -> Result<()> {
        match self.state {
            RecordState::End => {}
            RecordState::CarriageReturn if byte == b'\n' => self.state = RecordState::RecordStart,
            RecordState::RecordStart | RecordState::CarriageReturn => {
                self.begin_record();
                self.text_byte(byte, take)?;
            }
            RecordState::Field => match byte {
                b'\\' => {
                    self.raw.push(byte);
                    self.state = RecordState::Escape;
                }
                b'\n' | b'\r' => self.end_line(byte, take)?,
                byte if byte == self.format.delimiter => self.end_field(),
                byte => {
                    self.raw.push(byte);
                    self.record.push(byte);
                }
            },
            RecordState::Escape => self.text_escape(byte),
            RecordState::Marker if matches!(byte, b'\n' | b'\r') => {
                // Any data before the marker on the same line forms a record.
                let starts_record = self.record.len() == 0 && self.raw.is_empty();
                let result = if starts_record { Ok(()) } else { self.end_record(take) };
                self.state = RecordState::End;
                result?;
            }
            RecordState::Marker => return Err(corrupt_marker()),
            RecordState::Hex(digits, value) => match digit(byte, 16).filter(|_| digits < 2) {
                Some(digit) => {
                    self.raw.push(byte);
                    self.state = RecordState::Hex(digits + 1, (value << 4) | digit);
                }
                None => self.after_escape(byte, take)?,
            },
            RecordState::Octal(digits, value) => match digit(byte, 8).filter(|_| digits < 3) {
                Some(digit) => {
                    self.raw.push(byte);
                    self.state = RecordState::Octal(digits + 1, (value << 3) | digit);
                }
                None => self.after_escape(byte, take)?,
            },
            RecordState::Quoted | RecordState::QuotedEscape => {
                unreachable!("only the CSV format has quotes")
            }
        }
        Ok(())
    }

    fn text_escape(&mut self, byte: u8) {
        if byte == b'.' {
            self.raw.pop();
            self.state = RecordState::Marker;
            return;
        }
        self.raw.push(byte);
        self.state = RecordState::Field;
        match byte {
            b'b' => self.record.push(8),
            b'f' => self.record.push(12),
            b'n' => self.record.push(b'\n'),
            b'r' => self.record.push(b'\r'),
            b't' => self.record.push(b'\t'),
            b'v' => self.record.push(11),
            b'x' => self.state = RecordState::Hex(0, 0),
            b'0'..=b'7' => self.state = RecordState::Octal(1, byte - b'0'),
            byte => self.record.push(byte),
        }
    }

    /// Ends a numeric escape and reads the byte after it.
    fn after_escape(
        &mut self,
        byte: u8,
        take: &mut dyn FnMut(&Record) -> Result<()>,
    ) -> Result<()> {
        self.close_escape();
        self.state = RecordState::Field;
        self.text_byte(byte, take)
    }

    fn close_escape(&mut self) {
        match self.state {
            RecordState::Hex(0, _) => self.record.push(b'x'),
            RecordState::Hex(_, value) | RecordState::Octal(_, value) => self.record.push(value),
            RecordState::Escape => self.record.push(b'\\'),
            _ => {}
        }
    }

    fn csv_byte(&mut self, byte: u8, take: &mut dyn FnMut(&Record) -> Result<()>) -> Result<()> {
        match self.state {
            RecordState::End => {}
            RecordState::CarriageReturn if byte == b'\n' => self.state = RecordState::RecordStart,
            RecordState::RecordStart | RecordState::CarriageReturn => {
                self.begin_record();
                self.csv_byte(byte, take)?;
            }
            RecordState::Quoted if byte == self.format.escape => {
                self.state = RecordState::QuotedEscape;
            }
            RecordState::Quoted if byte == self.format.quote => self.state = RecordState::Field,
            RecordState::Quoted => {
                self.line += u64::from(byte == b'\n');
                self.record.push(byte);
            }
            RecordState::QuotedEscape
                if byte == self.format.quote || byte == self.format.escape =>
            {
                self.record.push(byte);
                self.state = RecordState::Quoted;
            }
            RecordState::QuotedEscape if self.format.escape == self.format.quote => {
                self.state = RecordState::Field;
                self.csv_byte(byte, take)?;
            }
            RecordState::QuotedEscape => {
                self.record.push(self.format.escape);
                self.state = RecordState::Quoted;
                self.csv_byte(byte, take)?;
            }
            RecordState::Field if byte == self.format.quote => {
                self.quoted = true;
                self.state = RecordState::Quoted;
            }
            RecordState::Field if byte == b'\n' || byte == b'\r' => self.end_line(byte, take)?,
            RecordState::Field if byte == self.format.delimiter => self.end_field(),
            RecordState::Field => {
                self.raw.push(byte);
                self.record.push(byte);
            }
            RecordState::Escape
            | RecordState::Hex(..)
            | RecordState::Octal(..)
            | RecordState::Marker => unreachable!("only the text format has backslash escapes"),
        }
        Ok(())
    }

    fn end_field(&mut self) {
        let null = !self.quoted && self.raw == self.format.null.as_bytes();
        self.record.end_field(null);
        self.raw.clear();
        self.quoted = false;
    }

    fn end_line(&mut self, byte: u8, take: &mut dyn FnMut(&Record) -> Result<()>) -> Result<()> {
        // In CSV, `\.` ends the data only as a complete line with a line ending. Anywhere else it is a value.
        if self.format.csv && !self.quoted && self.record.len() == 0 && self.raw == b"\\." {
            self.state = RecordState::End;
            return Ok(());
        }
        let result = self.end_record(take);
        self.line += 1;
        self.state =
            if byte == b'\r' { RecordState::CarriageReturn } else { RecordState::RecordStart };
        result
    }

    fn end_record(&mut self, take: &mut dyn FnMut(&Record) -> Result<()>) -> Result<()> {
        self.end_field();
        self.record_bytes = 0;
        if std::mem::take(&mut self.format.header) {
            return Ok(());
        }
        take(&self.record)
    }
}

/// Returns the error for an end-of-data marker that is not followed by a line ending.
fn corrupt_marker() -> SqlError {
    error!(BAD_COPY_FILE_FORMAT, "end-of-copy marker corrupt")
}

fn digit(byte: u8, radix: u32) -> Option<u8> {
    char::from(byte).to_digit(radix).and_then(|digit| u8::try_from(digit).ok())
}

#[cfg(test)]
mod tests {
    use rotabase_queries::error::SqlState;

    use super::*;

    fn read(format: &Format, input: &str, cut: usize) -> Vec<Vec<Option<String>>> {
        let mut records = Records::new(format.clone());
        let mut rows = Vec::new();
        let mut take = |record: &Record| {
            rows.push(
                (0..record.len())
                    .map(|at| record.text(at).expect("UTF-8").map(str::to_owned))
                    .collect(),
            );
            Ok(())
        };
        for piece in input.as_bytes().chunks(cut) {
            records.feed(piece, &mut take).expect("good input");
        }
        records.finish(&mut take).expect("good input");
        rows
    }

    fn text() -> Format {
        Format {
            csv: false,
            delimiter: b'\t',
            null: "\\N".to_owned(),
            quote: b'"',
            escape: b'"',
            header: false,
        }
    }

    fn csv() -> Format {
        Format {
            csv: true,
            delimiter: b',',
            null: String::new(),
            quote: b'"',
            escape: b'"',
            header: true,
        }
    }

    #[test]
    fn text_parses_like_postgresql_at_every_chunk_size() {
        let input = "a\\tb\t\\N\tx\\x41\\101\\q\n\t\t\r\nlast\\\\\t\\\\N\t\n\\.\nignored";
        let expected = vec![
            vec![Some("a\tb".to_owned()), None, Some("xAAq".to_owned())],
            vec![Some(String::new()), Some(String::new()), Some(String::new())],
            vec![Some("last\\".to_owned()), Some("\\N".to_owned()), Some(String::new())],
        ];
        for cut in 1..=input.len() {
            assert_eq!(read(&text(), input, cut), expected, "cut into {cut}");
        }
    }

    #[test]
    fn backslash_n_is_null_only_as_a_whole_field() {
        assert_eq!(all_of(&text(), "\\Nabc\t\\N\ta\\N\n"), "Nabc|null|aN");
    }

    #[test]
    fn csv_parses_like_postgresql_at_every_chunk_size() {
        let input = "h1,h2\n\"a \"\"q\"\", b\",\r\n\"\",\"two\nlines\"\nx\"y\"z,last";
        let expected = vec![
            vec![Some("a \"q\", b".to_owned()), None],
            vec![Some(String::new()), Some("two\nlines".to_owned())],
            vec![Some("xyz".to_owned()), Some("last".to_owned())],
        ];
        for cut in 1..=input.len() {
            assert_eq!(read(&csv(), input, cut), expected, "cut into {cut}");
        }
    }

    /// Parses `input` at every chunk size and returns its records with `|` between fields, or the error message.
    fn all_of(format: &Format, input: &str) -> String {
        let read = |cut: usize| {
            let mut records = Records::new(format.clone());
            let mut rows = Vec::new();
            let mut take = |record: &Record| {
                let fields = (0..record.len()).map(|at| record.text(at).unwrap().unwrap_or("null"));
                rows.push(fields.collect::<Vec<_>>().join("|"));
                Ok(())
            };
            let mut pieces = input.as_bytes().chunks(cut);
            let ended = pieces
                .try_for_each(|piece| records.feed(piece, &mut take))
                .and_then(|()| records.finish(&mut take));
            ended.map_or_else(|error| error.message, |()| rows.join(" "))
        };
        let whole = read(input.len());
        (1..input.len()).for_each(|cut| assert_eq!(read(cut), whole, "{input:?} cut into {cut}"));
        whole
    }

    #[test]
    fn end_marker_behaves_like_postgresql() {
        let corrupt = "end-of-copy marker corrupt";
        for (input, read) in [
            ("a\n\\.\nb\n", "a"),
            ("a\n\\.\r\nb\n", "a"),
            ("a\n\\.", corrupt),
            ("a\n\\.b\n", corrupt),
            ("a\n\\. \n", corrupt),
            ("a\n\\.\tb\n", corrupt),
            ("a\nb\\.c\n", corrupt),
            ("a\nb\tc\\.\nd\n", "a b|c"),
            ("a\n\\N\\.\nd\n", "a null"),
            ("a\n\\\\.\n", "a \\."),
        ] {
            assert_eq!(all_of(&text(), input), read, "{input:?}");
        }
        let csv = Format { header: false, ..csv() };
        for (input, read) in [
            ("a\n\\.\nb\n", "a"),
            ("a\n\\.\r\nb\n", "a"),
            ("a\n\\.", "a \\."),
            ("a\n\\.b\n", "a \\.b"),
            ("a\n\\.,b\n", "a \\.|b"),
            ("a\n\"\\.\"\nb\n", "a \\. b"),
            ("a\n\"b\n\\.\nc\"\nd\n", "a b\n\\.\nc d"),
        ] {
            assert_eq!(all_of(&csv, input), read, "{input:?}");
        }
        let headed = Format { header: true, ..csv };
        assert_eq!(all_of(&headed, "\\.\na\n"), "");
    }

    #[test]
    fn unterminated_quote_is_an_error() {
        let mut records = Records::new(csv());
        let mut take = |_: &Record| Ok(());
        records.feed(b"h\n\"open", &mut take).expect("so far");
        assert_eq!(
            records.finish(&mut take).expect_err("open").state,
            SqlState::BAD_COPY_FILE_FORMAT
        );
    }
}
