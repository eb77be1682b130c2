//! Splits CSV records as COPY and spreadsheets write them, and collects them in a grid.

use std::io::Read;

use rotabase_values::error::{Result, SqlError, SqlState};

use super::format::HEAD_BYTES;
use crate::budget::Budget;
use crate::cells::{Cell, CellKind, Grid};
use crate::error::bad_file;

/// The maximum size of a line in a CSV file.
const LINE_BYTES_MAX: usize = 1 << 20;

/// The maximum size of a CSV file. The rows of a larger one exceed the limit of a statement.
pub const CSV_BYTES_MAX: u64 = 4 << 30;

/// The delimiters that are recognised, in the order of preference.
pub const DELIMITERS: &[u8] = b",;\t|";

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Unquoted,
    Quoted,
    /// After a quote that either closes the quoted part or is the first of two.
    AfterQuote,
    AfterCarriageReturn,
}

/// Splits input that arrives in chunks into records, and collects them.
#[derive(Default)]
struct Parser {
    delimiter: u8,
    state: State,
    /// The text of the current record, and the end of each of its complete fields.
    text: Vec<u8>,
    ends: Vec<usize>,
    /// Whether the current record has quotes.
    has_quotes: bool,
    /// The size of the current record in the input so far.
    bytes: usize,
    /// The number of complete records.
    lines: u32,
    /// Whether the line `\.` has ended the data, as it does in a script for psql.
    has_ended: bool,
    grid: Grid,
}

impl Parser {
    fn new(delimiter: u8) -> Self {
        let grid = Grid { delimiter: Some(delimiter), ..Grid::default() };
        Self { delimiter, grid, ..Self::default() }
    }

    /// Returns the number of the current record, starting at 1.
    fn line(&self) -> u32 {
        self.lines.saturating_add(1)
    }

    fn open_field(&self) -> &[u8] {
        &self.text[self.ends.last().copied().unwrap_or(0)..]
    }

    /// Adds the records that end in `chunk` to the grid.
    fn feed(&mut self, chunk: &[u8], budget: &mut Budget<'_>) -> Result<()> {
        for &byte in chunk {
            self.bytes += 1;
            if self.bytes > LINE_BYTES_MAX {
                let message = format!("line {} is longer than {LINE_BYTES_MAX} bytes", self.line());
                return Err(bad_file(message).with_hint("Check the line for an unclosed quote."));
            }
            self.state = match (self.state, byte) {
                (State::Quoted, b'"') => State::AfterQuote,
                (State::Quoted, _) | (State::AfterQuote, b'"') => {
                    self.text.push(byte);
                    State::Quoted
                }
                // A quote within a field, as in `30" pitch`, must not swallow the following lines.
                (_, b'"') if self.open_field().trim_ascii().is_empty() => {
                    self.has_quotes = true;
                    State::Quoted
                }
                (State::AfterCarriageReturn, b'\n') => State::Unquoted,
                (_, b'\n' | b'\r') => {
                    self.end_record(budget)?;
                    if byte == b'\r' { State::AfterCarriageReturn } else { State::Unquoted }
                }
                _ if byte == self.delimiter => {
                    self.ends.push(self.text.len());
                    State::Unquoted
                }
                _ => {
                    self.text.push(byte);
                    State::Unquoted
                }
            };
        }
        Ok(())
    }

    /// Adds the last record, if the input does not end with a line break.
    fn finish(mut self, budget: &mut Budget<'_>) -> Result<Grid> {
        if self.state == State::Quoted {
            let message = format!("unterminated quoted field in line {}", self.line());
            return Err(bad_file(message).with_hint("The file may be truncated."));
        }
        if self.has_quotes || !self.text.is_empty() || !self.ends.is_empty() {
            self.end_record(budget)?;
        }
        Ok(self.grid)
    }

    fn end_record(&mut self, budget: &mut Budget<'_>) -> Result<()> {
        self.ends.push(self.text.len());
        self.lines = self.line();
        if self.has_ended && (self.has_quotes || !self.text.is_empty()) {
            return Err(bad_file(format!("line {} follows the end-of-data marker", self.lines))
                .with_hint("For data within a psql script, add FORMAT csv."));
        }
        if self.ends.len() == 1 && self.text == b"\\." && !self.has_quotes {
            self.has_ended = true;
        } else {
            let mut start = 0;
            let field = |end: &usize| &self.text[std::mem::replace(&mut start, *end)..*end];
            let texts: Vec<_> = self.ends.iter().map(field).map(String::from_utf8_lossy).collect();
            let cells = texts.iter().map(|text| Cell { text, kind: CellKind::Text });
            self.grid.push(self.lines, cells.enumerate(), budget)?;
            let width = u16::try_from(texts.len()).unwrap_or(u16::MAX);
            self.grid.widths.resize(self.grid.lines.len(), width);
        }
        self.text.clear();
        self.ends.clear();
        (self.bytes, self.has_quotes) = (0, false);
        Ok(())
    }
}

/// Reads a CSV file in UTF-8, at least up to the line `last`. `delimiter` receives its beginning.
pub(crate) fn read_grid(
    input: &mut dyn Read,
    delimiter: impl FnOnce(&[u8]) -> u8,
    last: u32,
    budget: &mut Budget<'_>,
) -> Result<Grid> {
    let mut chunk = Vec::new();
    let mut read = |chunk: &mut Vec<u8>| {
        chunk.clear();
        let limit = u64::try_from(HEAD_BYTES).unwrap_or(u64::MAX);
        let read = input.take(limit).read_to_end(chunk);
        read.map_err(|error| SqlError::from_file_error("could not read the file", &error))
    };
    read(&mut chunk)?;
    let (mut parser, mut bytes) = (Parser::new(delimiter(&chunk)), 0);
    while !chunk.is_empty() {
        bytes += u64::try_from(chunk.len()).unwrap_or(0);
        if bytes > CSV_BYTES_MAX {
            let message = format!("the file is larger than {} GiB", CSV_BYTES_MAX >> 30);
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
                .with_hint("Split the file."));
        }
        parser.feed(&chunk, budget)?;
        if parser.lines >= last {
            return Ok(parser.grid);
        }
        read(&mut chunk)?;
    }
    parser.finish(budget)
}

/// Returns the delimiter with which the beginning of a file has the best headings, or else the most fields. `score` rates
/// each of the first `title_rows` as headings.
pub(crate) fn best_delimiter(
    head: &[u8],
    title_rows: usize,
    score: impl Fn(&Grid, usize) -> usize,
) -> u8 {
    let quality = |delimiter: &u8| {
        let mut unlimited = |_| Ok(());
        let (mut budget, mut parser) = (Budget::new(&mut unlimited), Parser::new(*delimiter));
        let lines = head.split_inclusive(|byte| *byte == b'\n').take(2 * title_rows);
        for line in lines.chain([b"\n".as_slice()]) {
            // The whole file is read again, which reports any error.
            if parser.feed(line, &mut budget).is_err() {
                break;
            }
        }
        let first = 0..parser.grid.lines.len().min(title_rows);
        let fields: usize = parser.grid.widths.iter().map(|width| usize::from(*width)).sum();
        (first.map(|row| score(&parser.grid, row)).max(), fields)
    };
    DELIMITERS.iter().rev().copied().max_by_key(quality).unwrap_or(b',')
}
