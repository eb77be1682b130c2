//! Reads the sheets of an `.xlsx`, `.xls` or `.ods` workbook into grids.
//!
//! `calamine` decodes the cells. The submodules first check the sizes, and find the parts that it does not report, such as
//! hidden rows and the appearance of cells.

mod appearance;
mod ods;
mod ods_appearance;
mod xls;
mod xls_appearance;
mod xls_records;
mod xls_strings;
mod xlsx;
mod xml;

use std::collections::BTreeMap;
use std::io::{BufReader, Read as _, SeekFrom};

use appearance::{Appearance, Shown, StyledCell};
use calamine::{Data, DataRef, Dimensions, ExcelDateTime, Range, Sheet, SheetType, SheetVisible};
use rotabase_values::error::{Result, SqlError, error};
use zip::ZipArchive;

use super::Seekable;
use super::format::{COMPOUND_FILE_MAGIC, ZIP_MAGIC};
use crate::budget::Budget;
use crate::cells::{COLUMNS_MAX, Cell, CellKind, Grid, index};
use crate::error::{bad_file, in_sheet};

/// The maximum size of a workbook.
pub const WORKBOOK_BYTES_MAX: u64 = 128 << 20;

/// The maximum size of the text in the cells of a sheet. Many cells can refer to one shared string.
const TEXT_BYTES_MAX: usize = 256 << 20;

/// The maximum number of sheets, and Excel's maximum number of rows.
const SHEETS_MAX: usize = 100;
const ROWS_MAX: u32 = 1 << 20;

/// The maximum number of cells in the `.xls` and `.ods` formats, whose sheets are decoded at once.
const DECODED_CELLS_MAX: usize = 16 << 20;

/// The number of copies of such a cell: `calamine` keeps one and returns another.
const DECODED_COPIES: usize = 2;

/// The maximum number of merged ranges in all sheets.
const MERGED_RANGES_MAX: usize = 1 << 20;

/// The number of columns of a merged range that get its value.
const MERGED_COLUMNS_MAX: usize = 64;

/// The serial number below which a cell is a time of day. No schedule has dates in 1900.
const FIRST_SERIAL_DATE: f64 = 366.0;

/// The content of a workbook.
#[derive(Default)]
pub(crate) struct Workbook {
    pub(crate) sheets: Vec<Worksheet>,
    /// Whether serial dates count from 1904 instead of 1900.
    pub(crate) counts_from_1904: bool,
}

pub(crate) struct Worksheet {
    pub(crate) name: Option<String>,
    pub(crate) is_hidden: bool,
    pub(crate) grid: Grid,
}

/// The parts of a workbook that are wanted.
#[derive(Clone, Copy)]
pub(crate) struct Selection<'s> {
    /// Returns whether the hidden sheet with a position and a name is read.
    pub(crate) reads_hidden: &'s dyn Fn(usize, &str) -> bool,
    /// Whether the cells of the other hidden sheets are loaded too. These sheets still count as hidden.
    pub(crate) inspects_hidden: bool,
    pub(crate) last_line: u32,
}

impl Workbook {
    pub(crate) fn read(
        input: &mut dyn Seekable,
        selection: Selection<'_>,
        budget: &mut Budget<'_>,
    ) -> Result<Self> {
        let bytes = input.seek(SeekFrom::End(0)).map_err(unreadable)?;
        if bytes > WORKBOOK_BYTES_MAX {
            return Err(too_large(&format!("is larger than {} MiB", WORKBOOK_BYTES_MAX >> 20)));
        }
        let mut magic = Vec::new();
        input.rewind().and_then(|()| input.take(4).read_to_end(&mut magic)).map_err(unreadable)?;
        if magic == COMPOUND_FILE_MAGIC {
            return xls::read(input, selection, budget);
        }
        if magic != ZIP_MAGIC {
            return Err(unreadable("it does not begin like one"));
        }
        let is_ods = ZipArchive::new(BufReader::new(&mut *input))
            .map_err(unreadable)?
            .by_name("content.xml")
            .is_ok();
        if is_ods {
            ods::read(input, selection, budget)
        } else {
            xlsx::read(input, selection, budget)
        }
    }
}

/// Reads the wanted worksheets among `sheets`. `grid` gets the position of each among all `sheets`, and its name.
fn worksheets(
    sheets: &[Sheet],
    selection: Selection<'_>,
    mut grid: impl FnMut(usize, &str) -> Result<Grid>,
) -> Result<Vec<Worksheet>> {
    check_sheet_count(sheets.len())?;
    let worksheets = sheets.iter().enumerate().filter(|(_, it)| it.typ == SheetType::WorkSheet);
    let read = |(position, (at, Sheet { name, visible, .. })): (usize, (usize, &Sheet))| {
        let is_hidden =
            *visible != SheetVisible::Visible && !(selection.reads_hidden)(position, name);
        let is_wanted = !is_hidden || selection.inspects_hidden;
        let grid = if is_wanted { grid(at, name) } else { Ok(Grid::default()) };
        let grid = grid.map_err(|error| in_sheet(Some(name), error))?;
        Ok(Worksheet { name: Some(name.clone()), is_hidden, grid })
    };
    worksheets.enumerate().map(read).collect()
}

fn check_sheet_count(count: usize) -> Result<()> {
    if count > SHEETS_MAX {
        return Err(too_large(&format!("has more than {SHEETS_MAX} sheets")));
    }
    Ok(())
}

type OwnedCell = (String, CellKind);

/// Collects the cells of a sheet, which arrive in order. Each cell of a merged range gets the range's value.
#[derive(Default)]
struct SheetBuilder {
    grid: Grid,
    line: u32,
    cells: Vec<(usize, OwnedCell)>,
    text_bytes: usize,
    /// The merged ranges that begin after the last row, in descending order.
    ranges: Vec<Dimensions>,
    /// The last line and the value of the current merged range in each column.
    merged: BTreeMap<usize, (u32, OwnedCell)>,
}

impl SheetBuilder {
    fn new(mut ranges: Vec<Dimensions>) -> Self {
        ranges.sort_unstable_by_key(|range| std::cmp::Reverse(range.start));
        Self { ranges, ..Self::default() }
    }

    /// Adds the cell at a 0-based row and column, unless it is empty.
    fn push(
        &mut self,
        (row, column): (u32, u32),
        value: &DataRef<'_>,
        appearance: &Appearance,
        budget: &mut Budget<'_>,
    ) -> Result<()> {
        let Some(cell) = shown_cell(value, &appearance.shown) else { return Ok(()) };
        let (line, column) = (row.saturating_add(1), index(column));
        if line > self.line {
            self.end_row(budget)?;
            self.line = line;
        }
        self.text_bytes += cell.0.len();
        if line > ROWS_MAX || column >= COLUMNS_MAX || self.text_bytes > TEXT_BYTES_MAX {
            return Err(too_large("has too many rows, columns or characters"));
        }
        if line < self.line || self.cells.last().is_some_and(|(before, _)| *before >= column) {
            return Err(unreadable("its cells are out of order"));
        }
        if appearance.is_struck {
            budget.charge(size_of::<(u32, usize)>())?;
            self.grid.struck.push((line, column));
        }
        self.cells.push((column, cell));
        Ok(())
    }

    fn end_row(&mut self, budget: &mut Budget<'_>) -> Result<()> {
        while let Some(range) = self.ranges.pop_if(|range| range.start.0 < self.line) {
            let first =
                self.cells.binary_search_by_key(&index(range.start.1), |(column, _)| *column);
            let Some((_, first)) =
                first.ok().filter(|_| range.start.0 + 1 == self.line).map(|at| &self.cells[at])
            else {
                continue;
            };
            // A long text is a note, which one cell represents well enough.
            let count = if first.0.len() > 1024 { 1 } else { MERGED_COLUMNS_MAX };
            for column in (index(range.start.1)..=index(range.end.1)).take(count) {
                self.merged.insert(column, (range.end.0.saturating_add(1), first.clone()));
            }
        }
        self.merged.retain(|_, (last, _)| *last >= self.line);
        // A cell that a range hides can still have an old value.
        let own = self.cells.iter().filter(|(column, _)| !self.merged.contains_key(column));
        let cells = own
            .map(|(column, cell)| (column, cell))
            .chain(self.merged.iter().map(|(column, it)| (column, &it.1)));
        self.grid.push(
            self.line,
            cells.map(|(column, (text, kind))| (*column, Cell { text, kind: *kind })),
            budget,
        )?;
        self.cells.clear();
        Ok(())
    }

    fn finish(mut self, budget: &mut Budget<'_>) -> Result<Grid> {
        self.end_row(budget).map(|()| self.grid)
    }

    /// Adds the cells of a decoded sheet, and returns its grid. `styled` has the cells with a special appearance.
    fn finish_with(
        mut self,
        range: &Range<Data>,
        mut styled: Vec<StyledCell>,
        last_line: u32,
        budget: &mut Budget<'_>,
    ) -> Result<Grid> {
        let (top, left) = range.start().unwrap_or_default();
        styled.retain(|((row, _), _)| *row < last_line);
        styled.sort_unstable_by_key(|(position, _)| *position);
        styled.dedup_by_key(|(position, _)| *position);
        let mut styled = styled.into_iter().peekable();
        for (row, column, data) in range.used_cells() {
            let position =
                |start: u32, at: usize| start.saturating_add(u32::try_from(at).unwrap_or(u32::MAX));
            let value = match data {
                Data::Int(number) => DataRef::Int(*number),
                Data::Float(number) => DataRef::Float(*number),
                Data::Bool(value) => DataRef::Bool(*value),
                Data::DateTimeIso(text) => DataRef::DateTimeIso(text.clone()),
                Data::String(text) | Data::DurationIso(text) => DataRef::SharedString(text),
                Data::DateTime(time) => DataRef::DateTime(*time),
                Data::Error(error) => DataRef::Error(error.clone()),
                Data::Empty => DataRef::Empty,
            };
            let own = (position(top, row), position(left, column));
            if own.0 >= last_line {
                break;
            }
            // An uncomputed formula can lack a value.
            while let Some((before, appearance)) = styled.next_if(|it| it.0 < own) {
                self.push(before, &DataRef::Empty, &appearance, budget)?;
            }
            let (_, appearance) = styled.next_if(|it| it.0 == own).unwrap_or_default();
            self.push(own, &value, &appearance, budget)?;
        }
        for (position, appearance) in styled {
            self.push(position, &DataRef::Empty, &appearance, budget)?;
        }
        self.finish(budget)
    }
}

/// Returns a cell as a spreadsheet shows it, unless it is empty.
fn shown_cell(value: &DataRef<'_>, shown: &Shown) -> Option<OwnedCell> {
    let has_date = match value {
        DataRef::DateTime(time) => !time.is_duration() && time.as_f64() >= FIRST_SERIAL_DATE,
        other => matches!(other, DataRef::DateTimeIso(_)),
    };
    match shown {
        Shown::Uncomputed => {
            Some(("has a formula without a stored result".to_owned(), CellKind::Fault))
        }
        Shown::Text(text) => Some((text.to_string(), CellKind::Text)),
        Shown::Digits(format) if matches!(value, DataRef::Int(_) | DataRef::Float(_)) => {
            let (number, kind) = cell(value)?;
            Some((format.apply(&number).unwrap_or(number), kind))
        }
        Shown::TimeOfDay if has_date => Some((cell(value)?.0, CellKind::HiddenDate)),
        _ => cell(value),
    }
}

/// Returns a cell's value as text, unless it is empty.
fn cell(value: &DataRef<'_>) -> Option<OwnedCell> {
    let text = match value {
        DataRef::Empty => return None,
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => number.to_string(),
        DataRef::Bool(value) => value.to_string(),
        DataRef::SharedString(text) => (*text).to_owned(),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
            text.clone()
        }
        DataRef::DateTime(time) => return Some(time_cell(time)),
        DataRef::Error(error) => {
            return Some((format!("contains the error {error}"), CellKind::Fault));
        }
    };
    (!text.is_empty()).then_some((text, CellKind::Text))
}

/// Returns a time as its format shows it. Only a format such as `[h]:mm` shows the days of a time without a date.
fn time_cell(time: &ExcelDateTime) -> OwnedCell {
    if time.is_duration() || time.as_f64() < FIRST_SERIAL_DATE {
        let sign = if time.as_f64() < 0.0 { "-" } else { "" };
        let held = (time.as_f64().abs() * 86_400.0).round();
        // Excel stores 24:00 as one day.
        let hides_days = !time.is_duration() && held > 86_400.0;
        let seconds = if hides_days { held % 86_400.0 } else { held };
        let (hours, minutes) = ((seconds / 3600.0).floor(), (seconds / 60.0).floor() % 60.0);
        let text = format!("{sign}{hours:02}:{minutes:02}:{:02}", seconds % 60.0);
        return (text, if hides_days { CellKind::HiddenDays } else { CellKind::Text });
    }
    let text = match time.to_ymd_hms_milli() {
        (year, month, day, 0, 0, 0, 0) => format!("{year:04}-{month:02}-{day:02}"),
        (year, month, day, hour, minute, second, milli) => {
            format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}.{milli:03}")
        }
    };
    (text, CellKind::Text)
}

fn unreadable(cause: impl std::fmt::Display) -> SqlError {
    bad_file("the file is not a readable Excel or OpenDocument workbook")
        .with_detail(format!("The cause is: {cause}."))
        .with_hint(
            "Save it as .xlsx, .xls or .ods without a password. If it is a ZIP archive, \
             extract it.",
        )
}

/// Returns the error for a workbook that exceeds a limit. `cause` completes the sentence "the workbook …".
fn too_large(cause: &str) -> SqlError {
    error!(PROGRAM_LIMIT_EXCEEDED, "the workbook {cause}")
        .with_hint("Split the workbook, or save its sheets as CSV files.")
}
