//! Converts the sheets of an Excel workbook to COPY input.

use std::io::{Cursor, Read as _};

use calamine::{DataRef, ExcelDateTime, Reader as _, SheetType, Xlsx};
use rotabase_queries::error::{Result, SqlError, SqlState};
use zip::ZipArchive;

use super::bad_file;
use super::csv::Record;
use super::rows::{RowConverter, Source};
use super::tables::{TABLES, TITLE_ROWS_MAX, Table, VIOLATIONS, find_headings};

/// The maximum size of an uploaded workbook.
pub(super) const FILE_BYTES_MAX: usize = 128 << 20;

/// The maximum decompressed size of all parts of a workbook. Sheets are read as streams.
const DECOMPRESSED_BYTES_MAX: u64 = 1 << 30;

/// The maximum decompressed size of the parts other than sheets, such as the shared strings. They stay in memory.
const RESIDENT_BYTES_MAX: u64 = 128 << 20;

/// The maximum size of the text in all cells. Many cells can refer to one shared string.
const TEXT_BYTES_MAX: usize = 256 << 20;

/// The maximum numbers of sheets, and of rows and columns in a sheet.
const SHEETS_MAX: usize = 100;
const ROWS_MAX: usize = 1 << 20;
const COLUMNS_MAX: usize = 256;

/// A sheet as COPY input.
pub(super) struct Sheet {
    pub(super) name: String,
    pub(super) table: &'static Table,
    pub(super) csv: Vec<u8>,
}

/// The content of a workbook.
#[derive(Default)]
pub(super) struct Sheets {
    /// The sheets with tables, in the order in which they must be imported.
    pub(super) tables: Vec<Sheet>,
    /// The names of the sheets that have content but no known headings.
    pub(super) skipped: Vec<String>,
}

/// Reads all sheets of a workbook. It omits the revisions of the tables for which `overwrite` returns `true`.
pub(super) fn read(file: &[u8], overwrite: &dyn Fn(&Table) -> bool) -> Result<Sheets> {
    check_decompressed_size(file)?;
    let workbook = Xlsx::new(Cursor::new(file)).map_err(unreadable)?;
    let worksheets = workbook.sheets_metadata().iter().filter(|it| it.typ == SheetType::WorkSheet);
    let names: Vec<String> = worksheets.map(|it| it.name.clone()).collect();
    if names.len() > SHEETS_MAX {
        return Err(too_large(&format!("has more than {SHEETS_MAX} sheets")));
    }
    let mut reader = SheetReader { workbook, overwrite, text_bytes: 0 };
    let mut sheets = Sheets::default();
    for name in names.iter().filter(|name| !VIOLATIONS.is_named(name)) {
        reader.add(name, &mut sheets).map_err(|error| in_sheet(name, error))?;
    }
    if sheets.tables.is_empty() {
        return Err(bad_file("the workbook has no sheet that can be imported")
            .with_hint("Give each column a heading. An exported workbook shows the headings."));
    }
    sheets.tables.sort_by_key(|sheet| TABLES.iter().position(|it| it.name == sheet.table.name));
    Ok(sheets)
}

/// Adds the name of a sheet to an error's message.
pub(super) fn in_sheet(name: &str, mut error: SqlError) -> SqlError {
    error.message = format!("sheet \"{name}\": {}", error.message);
    error
}

/// Decompresses every part without keeping it, because the sizes that an archive declares can be false.
fn check_decompressed_size(file: &[u8]) -> Result<()> {
    let mut archive = ZipArchive::new(Cursor::new(file)).map_err(unreadable)?;
    let (mut total, mut resident) = (DECOMPRESSED_BYTES_MAX, RESIDENT_BYTES_MAX);
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(unreadable)?;
        let is_sheet = part.name_raw().starts_with(b"xl/worksheets/sheet");
        let limit = if is_sheet { total } else { total.min(resident) };
        let size = match part.size() {
            declared if declared > limit => declared,
            _ => std::io::copy(&mut part.take(limit + 1), &mut std::io::sink())
                .map_err(unreadable)?,
        };
        if size > limit {
            return Err(too_large("is too large after decompression"));
        }
        total -= size;
        resident -= if is_sheet { 0 } else { size };
    }
    Ok(())
}

struct SheetReader<'f> {
    workbook: Xlsx<Cursor<&'f [u8]>>,
    overwrite: &'f dyn Fn(&Table) -> bool,
    /// The size of the text in the cells that were read so far.
    text_bytes: usize,
}

impl SheetReader<'_> {
    /// Converts one sheet. Its name selects the table, or else its headings do.
    fn add(&mut self, name: &str, sheets: &mut Sheets) -> Result<()> {
        let mut head = Vec::new();
        self.each_row(name, TITLE_ROWS_MAX, &mut |row| {
            head.push(row);
            Ok(())
        })?;
        let named = TABLES.iter().find(|table| table.is_named(name));
        let by_name = named.and_then(|table| find_headings(&head, Some(table)));
        let by_headings = find_headings(&head, None).filter(|it| it.fit.is_complete);
        let Some(row) = by_headings.into_iter().chain(by_name).max_by_key(|it| it.fit) else {
            if head.iter().flatten().any(Option::is_some) {
                sheets.skipped.push(name.to_owned());
            }
            return Ok(());
        };
        let mut converter =
            RowConverter::new(row, &head[row.index], Source::Sheet, (self.overwrite)(row.table))?;
        let mut csv = Vec::new();
        self.each_row(name, ROWS_MAX + 1, &mut |row| converter.convert(row, &mut csv))?;
        sheets.tables.push(Sheet { name: name.to_owned(), table: row.table, csv });
        Ok(())
    }

    /// Passes the first `count` rows of a sheet to `take`, including the empty ones.
    fn each_row(
        &mut self,
        name: &str,
        count: usize,
        take: &mut dyn FnMut(Record) -> Result<()>,
    ) -> Result<()> {
        let mut cells = self.workbook.worksheet_cells_reader(name).map_err(unreadable)?;
        let (mut record, mut index) = (Record::new(), 0);
        while let Some(cell) = cells.next_cell().map_err(unreadable)? {
            let (row, column) = cell.get_position();
            let [row, column] = [row, column].map(|it| usize::try_from(it).unwrap_or(usize::MAX));
            if row >= count {
                break;
            }
            let Some(text) = cell_text(cell.get_value(), row)? else { continue };
            self.text_bytes += text.len();
            if row >= ROWS_MAX || column >= COLUMNS_MAX || self.text_bytes > TEXT_BYTES_MAX {
                return Err(too_large("has too many rows, columns or characters"));
            }
            if row < index {
                return Err(unreadable("its rows are out of order"));
            }
            for _ in index..row {
                take(std::mem::take(&mut record))?;
            }
            index = row;
            record.resize(record.len().max(column + 1), None);
            record[column] = Some(text.into_bytes());
        }
        take(record)
    }
}

/// Returns a cell's value as COPY reads it. A formula contributes its stored result.
fn cell_text(value: &DataRef<'_>, row: usize) -> Result<Option<String>> {
    let text = match value {
        DataRef::Empty => return Ok(None),
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => number.to_string(),
        DataRef::Bool(value) => value.to_string(),
        DataRef::SharedString(text) => (*text).to_owned(),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
            text.clone()
        }
        DataRef::DateTime(time) => time_text(time),
        DataRef::Error(error) => {
            return Err(bad_file(format!("a cell in line {} contains the error {error}", row + 1)));
        }
    };
    Ok(Some(text).filter(|text| !text.is_empty()))
}

fn time_text(time: &ExcelDateTime) -> String {
    // A time of day without a date is a fraction of a day.
    if time.is_duration() || time.as_f64() < 1.0 {
        let sign = if time.as_f64() < 0.0 { "-" } else { "" };
        let seconds = (time.as_f64().abs() * 86_400.0).round();
        let (hours, minutes) = ((seconds / 3600.0).floor(), (seconds / 60.0).floor() % 60.0);
        return format!("{sign}{hours:02}:{minutes:02}:{:02}", seconds % 60.0);
    }
    let (year, month, day, hour, minute, second, milli) = time.to_ymd_hms_milli();
    format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}.{milli:03}")
}

fn unreadable(cause: impl std::fmt::Display) -> SqlError {
    bad_file("the file is not a readable Excel workbook")
        .with_detail(format!("The cause is: {cause}."))
        .with_hint("Save it as an Excel workbook (.xlsx) without a password. If it is a ZIP archive, extract it.")
}

/// Returns the error for a workbook that exceeds a limit. `cause` completes the sentence "the workbook …".
pub(super) fn too_large(cause: &str) -> SqlError {
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("the workbook {cause}"))
        .with_hint("Split the workbook, or save its sheets as CSV files.")
}
