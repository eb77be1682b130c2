//! The rows of an uploaded CSV file or workbook. The file is on disk, because an import reads it more than once.

use std::fs::File;
use std::io::{Read as _, Seek as _};

use encoding_rs::{Decoder, Encoding, UTF_8, UTF_16BE, UTF_16LE};
use rotabase_queries::error::{Result, SqlError, SqlState};

use super::csv::{Parser, Record};
use super::temporary_file_error;
use super::workbook_reader::Workbook;

/// The maximum size of a line in a CSV file.
const LINE_BYTES_MAX: usize = 1 << 20;

const READ_BYTES: usize = 64 << 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Cell {
    Text(String),
    /// A cell without a usable value. The text completes the sentence "cell B7 …".
    Fault(String),
}

/// A row that has at least one cell.
#[derive(Clone, Debug, Default)]
pub(super) struct Row {
    /// The 1-based number of the row.
    pub(super) line: usize,
    /// The cells that exist, each with its 0-based position, in ascending order.
    pub(super) cells: Vec<(usize, Cell)>,
    /// The number of fields, in a CSV file.
    pub(super) width: Option<usize>,
}

impl Row {
    pub(super) fn cell(&self, at: usize) -> Option<&Cell> {
        self.cells.binary_search_by_key(&at, |it| it.0).ok().map(|found| &self.cells[found].1)
    }

    /// Returns the text of a cell without surrounding spaces, unless it is blank.
    pub(super) fn text(&self, at: usize) -> Option<&str> {
        let Cell::Text(text) = self.cell(at)? else { return None };
        Some(text.trim()).filter(|text| !text.is_empty())
    }

    /// Returns the positions and the texts of the cells that are not blank.
    pub(super) fn texts(&self) -> impl Iterator<Item = (usize, &str)> {
        self.cells.iter().filter_map(|(at, cell)| match cell {
            Cell::Text(text) => Some((*at, text.trim())).filter(|(_, text)| !text.is_empty()),
            Cell::Fault(_) => None,
        })
    }
}

/// Receives the rows of a sheet in order.
pub(super) type TakeRow<'t> = &'t mut dyn FnMut(Row) -> Result<()>;

/// Returns the letters by which a spreadsheet names the column at position `at`.
pub(super) fn column_letters(at: usize) -> String {
    let own = ('A'..='Z').nth(at % 26).unwrap_or_default();
    if at < 26 { own.to_string() } else { format!("{}{own}", column_letters(at / 26 - 1)) }
}

pub(super) enum Source {
    Csv { file: File, delimiter: u8, encoding: &'static Encoding },
    Workbook(Box<Workbook>),
}

impl Source {
    /// Passes the rows of a sheet up to the line `last` to `take`.
    pub(super) fn each_row(&mut self, sheet: usize, last: usize, take: TakeRow<'_>) -> Result<()> {
        let (file, delimiter, encoding) = match self {
            Self::Workbook(workbook) => return workbook.each_row(sheet, last, take),
            Self::Csv { file, delimiter, encoding } => (file, *delimiter, *encoding),
        };
        file.rewind().map_err(temporary_file_error)?;
        let (mut rows, mut buffer) = (CsvRows::new(delimiter, encoding), vec![0; READ_BYTES]);
        while rows.line < last {
            match file.read(&mut buffer).map_err(temporary_file_error)? {
                0 => return rows.finish(take),
                read => rows.feed(&buffer[..read], take)?,
            }
        }
        Ok(())
    }
}

/// Returns the encoding of a text file that begins with `head`. Unicode takes precedence over `legacy`.
pub(super) fn encoding_of(head: &[u8], legacy: Option<&'static Encoding>) -> &'static Encoding {
    match (Encoding::for_bom(head), head) {
        (Some((encoding, _)), _) => encoding,
        (None, [1..=255, 0, ..]) => UTF_16LE,
        (None, [0, 1..=255, ..]) => UTF_16BE,
        (None, _) => legacy.unwrap_or(UTF_8),
    }
}

/// Converts text that arrives in chunks to UTF-8, and removes its byte order mark.
pub(super) struct TextDecoder(Decoder);

impl TextDecoder {
    pub(super) fn new(encoding: &'static Encoding) -> Self {
        Self(encoding.new_decoder_with_bom_removal())
    }

    /// Returns the text of a chunk, and the error if it has invalid bytes. These become replacement characters.
    pub(super) fn decode(&mut self, chunk: &[u8], is_last: bool) -> (String, Option<SqlError>) {
        let mut text =
            String::with_capacity(self.0.max_utf8_buffer_length(chunk.len()).unwrap_or(0));
        let (_, _, is_invalid) = self.0.decode_to_string(chunk, &mut text, is_last);
        let error = is_invalid.then(|| {
            let message =
                format!("invalid byte sequence for encoding \"{}\"", self.0.encoding().name());
            SqlError::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message)
                .with_hint("Save the file as UTF-8.")
        });
        (text, error)
    }
}

/// Splits the chunks of a CSV file into rows.
pub(super) struct CsvRows {
    decoder: TextDecoder,
    parser: Parser,
    line: usize,
}

impl CsvRows {
    pub(super) fn new(delimiter: u8, encoding: &'static Encoding) -> Self {
        Self {
            decoder: TextDecoder::new(encoding),
            parser: Parser::new(delimiter, LINE_BYTES_MAX),
            line: 0,
        }
    }

    pub(super) fn feed(&mut self, chunk: &[u8], take: TakeRow<'_>) -> Result<()> {
        let (text, error) = self.decoder.decode(chunk, false);
        let valid = error.as_ref().and_then(|_| text.find(char::REPLACEMENT_CHARACTER));
        for record in self.parser.feed(&text.as_bytes()[..valid.unwrap_or(text.len())])? {
            self.line += 1;
            pass(self.line, record, take)?;
        }
        error.map_or(Ok(()), |error| {
            Err(error.with_detail(format!("The bytes are in line {}.", self.line + 1)))
        })
    }

    pub(super) fn finish(mut self, take: TakeRow<'_>) -> Result<()> {
        self.decoder.decode(&[], true).1.map_or(Ok(()), Err)?;
        self.parser.finish()?.map_or(Ok(()), |record| pass(self.line + 1, record, take))
    }
}

fn pass(line: usize, record: Record, take: TakeRow<'_>) -> Result<()> {
    let width = Some(record.len());
    let cell = |(at, field): (usize, Option<Vec<u8>>)| {
        Some((at, Cell::Text(String::from_utf8(field?).ok()?)))
    };
    let cells: Vec<(usize, Cell)> = record.into_iter().enumerate().filter_map(cell).collect();
    if cells.is_empty() { Ok(()) } else { take(Row { line, cells, width }) }
}
