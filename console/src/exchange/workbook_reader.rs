//! Reads the sheets of an Excel workbook as rows of text.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;

use calamine::{DataRef, Dimensions, ExcelDateTime, Reader as _, SheetType, SheetVisible, Xlsx};
use rotabase_engine::sort::SharedSort as _;
use rotabase_queries::error::Result;

use super::source::{Cell, Row, TakeRow};
use super::workbook_limits::{self, too_large, unreadable};

/// The maximum size of the text in the cells of a sheet. Many cells can refer to one shared string.
const TEXT_BYTES_MAX: usize = 256 << 20;

/// The maximum number of sheets, and Excel's maximum numbers of rows and columns.
const SHEETS_MAX: usize = 100;
const ROWS_MAX: usize = 1 << 20;
const COLUMNS_MAX: usize = 1 << 14;

/// The number of columns of a merged range that get its value.
const MERGED_COLUMNS_MAX: usize = 64;

pub(super) struct Workbook {
    file: Xlsx<BufReader<File>>,
    /// The name of each worksheet, and whether it is hidden.
    pub(super) sheets: Vec<(String, bool)>,
    has_merged_cells: bool,
    /// The merged ranges of the sheets that have been read.
    merged: BTreeMap<usize, Vec<Dimensions>>,
}

fn index(position: u32) -> usize {
    usize::try_from(position).unwrap_or(usize::MAX)
}

impl Workbook {
    pub(super) fn open(file: File) -> Result<Self> {
        let has_merged_cells = workbook_limits::check(&file)?;
        let file = Xlsx::new(BufReader::new(file)).map_err(unreadable)?;
        let worksheets = file.sheets_metadata().iter().filter(|it| it.typ == SheetType::WorkSheet);
        let sheets: Vec<_> =
            worksheets.map(|it| (it.name.clone(), it.visible != SheetVisible::Visible)).collect();
        if sheets.len() > SHEETS_MAX {
            return Err(too_large(&format!("has more than {SHEETS_MAX} sheets")));
        }
        Ok(Self { file, sheets, has_merged_cells, merged: BTreeMap::new() })
    }

    pub(super) fn counts_from_1904(&self) -> bool {
        self.file.has_1904_epoch()
    }

    /// Passes the rows of a sheet up to the line `last` to `take`. Each cell of a merged range has its value.
    pub(super) fn each_row(&mut self, sheet: usize, last: usize, take: TakeRow<'_>) -> Result<()> {
        let name = &self.sheets[sheet].0;
        if self.has_merged_cells && !self.merged.contains_key(&sheet) {
            let mut ranges = self.file.merge_cells_by_sheet_name(name).map_err(unreadable)?;
            ranges.sort_shared_by_key(|range| range.start);
            self.merged.insert(sheet, ranges);
        }
        let mut merged = MergedCells {
            ranges: self.merged.get(&sheet).map_or(&[], Vec::as_slice),
            values: BTreeMap::new(),
        };
        let mut text_bytes = 0;
        let mut end_row = |mut row: Row| {
            if row.cells.is_empty() {
                return Ok(());
            }
            merged.fill(&mut row);
            text_bytes += row
                .cells
                .iter()
                .map(|(_, Cell::Text(text) | Cell::Fault(text))| text.len())
                .sum::<usize>();
            if text_bytes > TEXT_BYTES_MAX {
                Err(too_large("has too many characters"))
            } else {
                take(row)
            }
        };
        let mut cells = self.file.worksheet_cells_reader(name).map_err(unreadable)?;
        let (mut row, mut row_bytes) = (Row::default(), 0);
        while let Some(cell) = cells.next_cell_with_formula_metadata().map_err(unreadable)? {
            let (line, column) = (index(cell.pos.0).saturating_add(1), index(cell.pos.1));
            if line > last {
                break;
            }
            let Some(value) = value(&cell.value, cell.formula.is_some()) else { continue };
            if line > row.line {
                end_row(std::mem::replace(&mut row, Row { line, ..Row::default() }))?;
                row_bytes = 0;
            }
            let (Cell::Text(text) | Cell::Fault(text)) = &value;
            row_bytes += text.len();
            if line > ROWS_MAX || column >= COLUMNS_MAX || row_bytes > TEXT_BYTES_MAX / 16 {
                return Err(too_large("has too many rows, columns or characters"));
            }
            if line < row.line || row.cells.last().is_some_and(|(before, _)| *before >= column) {
                return Err(unreadable("its cells are out of order"));
            }
            row.cells.push((column, value));
        }
        end_row(row)
    }
}

/// Copies the value of each merged range to all its cells.
struct MergedCells<'r> {
    /// The ranges that begin after the last row, ordered by their first cell.
    ranges: &'r [Dimensions],
    /// The last line and the value of the current range in each column.
    values: BTreeMap<usize, (usize, Cell)>,
}

impl MergedCells<'_> {
    fn fill(&mut self, row: &mut Row) {
        while let Some((range, later)) =
            self.ranges.split_first().filter(|it| index(it.0.start.0) < row.line)
        {
            self.ranges = later;
            let first =
                row.cell(index(range.start.1)).filter(|_| index(range.start.0) + 1 == row.line);
            let Some(first @ (Cell::Text(text) | Cell::Fault(text))) = first else { continue };
            // A long text is a note, which one cell represents well enough.
            let count = if text.len() > 1024 { 1 } else { MERGED_COLUMNS_MAX };
            for column in (index(range.start.1)..=index(range.end.1)).take(count) {
                self.values.insert(column, (index(range.end.0).saturating_add(1), first.clone()));
            }
        }
        self.values.retain(|_, (last, _)| *last >= row.line);
        if !self.values.is_empty() {
            // A cell that a range hides can still have an old value.
            row.cells.retain(|(column, _)| !self.values.contains_key(column));
            row.cells
                .extend(self.values.iter().map(|(column, (_, value))| (*column, value.clone())));
            row.cells.sort_shared_by_key(|(column, _)| *column);
        }
    }
}

/// Returns a cell's value as text. A formula contributes its stored result.
fn value(value: &DataRef<'_>, has_formula: bool) -> Option<Cell> {
    let text = match value {
        DataRef::Empty => {
            return has_formula
                .then(|| Cell::Fault("has a formula without a stored result".to_owned()));
        }
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => number.to_string(),
        DataRef::Bool(value) => value.to_string(),
        DataRef::SharedString(text) => (*text).to_owned(),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
            text.clone()
        }
        DataRef::DateTime(time) => time_text(time),
        DataRef::Error(error) => return Some(Cell::Fault(format!("contains the error {error}"))),
    };
    (!text.is_empty()).then_some(Cell::Text(text))
}

fn time_text(time: &ExcelDateTime) -> String {
    // A time without a date is a fraction of a day, or a little more after midnight.
    if time.is_duration() || time.as_f64() < 3.0 {
        let sign = if time.as_f64() < 0.0 { "-" } else { "" };
        let seconds = (time.as_f64().abs() * 86_400.0).round();
        let (hours, minutes) = ((seconds / 3600.0).floor(), (seconds / 60.0).floor() % 60.0);
        return format!("{sign}{hours:02}:{minutes:02}:{:02}", seconds % 60.0);
    }
    match time.to_ymd_hms_milli() {
        (year, month, day, 0, 0, 0, 0) => format!("{year:04}-{month:02}-{day:02}"),
        (year, month, day, hour, minute, second, milli) => {
            format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}.{milli:03}")
        }
    }
}
