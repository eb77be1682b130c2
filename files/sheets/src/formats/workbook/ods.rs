//! Reads an `.ods` workbook. Its XML can repeat a row or a cell a million times, so the cells and their text are
//! counted first.

use std::io::BufReader;
use std::ops::RangeInclusive;

use calamine::{Data, Dimensions, ExcelDateTime, ExcelDateTimeType, Ods, Reader as _};
use quick_xml::events::BytesStart;
use rotabase_values::error::Result;

use super::ods_appearance::Appearances;
use super::xml::{Item, attribute, scan};
use super::{
    DECODED_CELLS_MAX, DECODED_COPIES, SHEETS_MAX, Selection, SheetBuilder, Workbook, too_large,
    unreadable, worksheets,
};
use crate::budget::Budget;
use crate::cells::index;
use crate::formats::Seekable;

/// The memory that a cell needs while its sheet is decoded: its value and its formula.
const DECODED_CELL_BYTES: usize = DECODED_COPIES * (size_of::<Data>() + size_of::<String>());

/// The maximum number of merged and hidden ranges in one sheet.
const RANGES_MAX: usize = 100_000;

/// The attributes that give a cell a value.
const VALUE_ATTRIBUTES: [&str; 7] =
    ["value-type", "formula", "value", "string-value", "date-value", "time-value", "boolean-value"];

/// The facts about a sheet that `calamine` does not report.
#[derive(Default)]
struct Outline {
    hidden: Vec<RangeInclusive<u32>>,
    merged: Vec<Dimensions>,
    /// The 0-based positions of the current and the next row, and of the current and the next cell.
    row: u32,
    next_row: u32,
    column: u32,
    next_column: u32,
    /// The numbers of rows and columns up to the last cell with a value.
    size: (u32, u32),
    /// The number of cells that get the value of the current one.
    copies: usize,
    /// The size of the text and the formulas of all cells, with their repetitions.
    text_bytes: usize,
}

impl Outline {
    fn visit(&mut self, tag: &BytesStart<'_>) {
        let count =
            |name| attribute(tag, name).and_then(|it| it.parse::<u32>().ok()).unwrap_or(1).max(1);
        match tag.local_name().as_ref() {
            "table-row" => {
                (self.row, self.next_column) = (self.next_row, 0);
                self.next_row = self.row.saturating_add(count("number-rows-repeated"));
                if matches!(attribute(tag, "visibility").as_deref(), Some("collapse" | "filter")) {
                    self.hidden.push(self.row.saturating_add(1)..=self.next_row);
                }
            }
            "table-cell" | "covered-table-cell" => {
                self.column = self.next_column;
                let start = (self.row, self.column);
                self.next_column = start.1.saturating_add(count("number-columns-repeated"));
                self.copies = 0;
                if let Some(bytes) = value_bytes(tag) {
                    self.size = (self.next_row, self.size.1.max(self.next_column));
                    self.copies = index(self.next_row - start.0)
                        .saturating_mul(index(self.next_column - start.1));
                    self.add_text(bytes);
                }
                let rows = start.0.saturating_add(count("number-rows-spanned") - 1);
                let end = (rows, start.1.saturating_add(count("number-columns-spanned") - 1));
                self.merged.extend((start != end).then_some(Dimensions { start, end }));
            }
            // Runs of spaces, tabs and line ends are elements.
            "s" => self.add_text(index(count("c"))),
            "p" | "tab" | "line-break" => self.add_text(1),
            _ => {}
        }
    }

    fn add_text(&mut self, bytes: usize) {
        self.text_bytes = self.text_bytes.saturating_add(bytes.saturating_mul(self.copies));
    }

    fn cells(&self) -> usize {
        index(self.size.0).saturating_mul(index(self.size.1))
    }
}

/// Returns the size of a cell's [`VALUE_ATTRIBUTES`], if it has any.
fn value_bytes(cell: &BytesStart<'_>) -> Option<usize> {
    let mut attributes = cell.attributes();
    let values = attributes.with_checks(false).flatten();
    let values = values.filter(|it| VALUE_ATTRIBUTES.contains(&it.key.local_name().as_ref()));
    values.map(|it| it.value.len()).reduce(usize::saturating_add)
}

/// Converts the value of a cell with a time, such as `PT08H05M00S`, to the form that it has in Excel.
fn time(duration: &str, shows_days: bool) -> Option<Data> {
    let parts = duration.strip_prefix("PT")?.strip_suffix('S')?.split(['H', 'M']);
    let parts: Vec<f64> = parts.map(|it| it.parse().ok()).collect::<Option<_>>()?;
    let [hours, minutes, seconds] = parts.try_into().ok()?;
    let kind = if shows_days { ExcelDateTimeType::TimeDelta } else { ExcelDateTimeType::DateTime };
    let days = (hours + minutes / 60.0 + seconds / 3600.0) / 24.0;
    Some(Data::DateTime(ExcelDateTime::new(days, kind, false)))
}

/// The result of the first pass over a workbook.
#[derive(Default)]
struct Survey {
    outlines: Vec<Outline>,
    appearances: Appearances,
    /// Whether the workbook has a format such as `[HH]:MM`. `calamine` does not report the format of a cell.
    shows_days: bool,
}

impl Survey {
    fn visit(&mut self, item: Item<'_>) -> Result<()> {
        self.appearances.visit(item)?;
        if let Item::Tag(tag) = item {
            match tag.local_name().as_ref() {
                "time-style" => {
                    self.shows_days |=
                        attribute(tag, "truncate-on-overflow").as_deref() == Some("false");
                }
                "table" => self.outlines.push(Outline::default()),
                _ => {}
            }
        }
        let count = self.outlines.len();
        let Some(outline) = self.outlines.last_mut() else { return Ok(()) };
        match item {
            Item::Tag(tag) => outline.visit(tag),
            Item::Text(text) | Item::CData(text) => outline.add_text(text.len()),
            Item::End("table-cell") if outline.copies > 0 => {
                self.appearances.end_cell(
                    count - 1,
                    outline.row..outline.next_row,
                    outline.column..outline.next_column,
                )?;
            }
            Item::End(_) => {}
        }
        if count > SHEETS_MAX || outline.merged.len() + outline.hidden.len() > RANGES_MAX {
            return Err(too_large("has too many sheets, or too many merged or hidden ranges"));
        }
        Ok(())
    }
}

pub(super) fn read(
    input: &mut dyn Seekable,
    selection: Selection<'_>,
    budget: &mut Budget<'_>,
) -> Result<Workbook> {
    let mut survey = Survey::default();
    let is_scanned = |part: &str| matches!(part, "content.xml" | "styles.xml" | "meta.xml");
    scan(input, is_scanned, &mut |_, item| survey.visit(item), budget)?;
    let Survey { mut outlines, appearances, shows_days } = survey;
    budget.charge(appearances.bytes)?;
    let cells = outlines.iter().map(Outline::cells).fold(0, usize::saturating_add);
    if cells > DECODED_CELLS_MAX {
        return Err(too_large(&format!("has more than {DECODED_CELLS_MAX} cells")));
    }
    budget.charge(cells * DECODED_CELL_BYTES)?;
    for outline in &outlines {
        budget.charge(outline.text_bytes.saturating_mul(DECODED_COPIES))?;
    }
    input.rewind().map_err(unreadable)?;
    let mut file = Ods::new(BufReader::new(input)).map_err(unreadable)?;
    let sheets = file.sheets_metadata().to_vec();
    let sheets = worksheets(&sheets, selection, |at, name| {
        let Outline { hidden, merged, .. } = outlines.get_mut(at).map_or_default(std::mem::take);
        let mut sheet = SheetBuilder::new(merged);
        sheet.grid.hidden = hidden;
        let mut range = file.worksheet_range(name).map_err(unreadable)?;
        for row in 0..range.height() {
            for cell in &mut range[row] {
                if let Data::DurationIso(text) = cell
                    && let Some(converted) = time(text, shows_days)
                {
                    *cell = converted;
                }
            }
        }
        let styled = appearances.cells(at, budget)?;
        sheet.finish_with(&range, styled, selection.last_line, budget)
    })?;
    Ok(Workbook { sheets, counts_from_1904: false })
}
