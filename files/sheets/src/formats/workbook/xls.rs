//! Reads an `.xls` workbook, which is a stream of binary records in a compound file.

use std::io::{BufReader, Read as _};
use std::ops::RangeInclusive;

use calamine::{Data, Reader as _, Xls, XlsOptions};
use rotabase_values::error::Result;

use super::xls_appearance::Styles;
use super::xls_records::{
    CONTINUE, ROW, SHARED_STRING_CELL, SHARED_STRINGS, number_at, records, sheet_streams,
};
use super::{
    DECODED_CELLS_MAX, DECODED_COPIES, Selection, SheetBuilder, WORKBOOK_BYTES_MAX, Workbook,
    check_sheet_count, unreadable, worksheets, xls_strings,
};
use crate::budget::Budget;
use crate::formats::Seekable;

/// The offset of the string's number in a record of type [`SHARED_STRING_CELL`].
const STRING_NUMBER: usize = 6;

/// The offset of the flags in a record of type [`ROW`], and the flag of a hidden row.
const ROW_FLAGS: usize = 12;
const IS_HIDDEN: u8 = 0x20;

/// The memory that the decoded cells of a file need, as a multiple of its size.
const DECODED_SIZE_FACTOR: usize = 8;

/// Charges the text that the cells will copy from the shared strings. The size of the file does not bound it.
fn charge_shared_strings(stream: &[u8], budget: &mut Budget<'_>) -> Result<()> {
    let table = records(stream).skip_while(|(kind, _)| *kind != SHARED_STRINGS);
    let table = table.take_while(|(kind, _)| matches!(*kind, SHARED_STRINGS | CONTINUE));
    let sizes = xls_strings::sizes(table.map(|(_, content)| content));
    for (kind, cell) in sheet_streams(stream).flat_map(records) {
        if kind == SHARED_STRING_CELL {
            let size = number_at(cell, STRING_NUMBER).and_then(|number| sizes.get(number));
            budget.charge(size.map_or(0, |bytes| bytes * DECODED_COPIES))?;
        }
    }
    Ok(())
}

/// Returns the hidden lines in the stream of a sheet.
fn hidden_lines(sheet: &[u8]) -> Vec<RangeInclusive<u32>> {
    let hidden = records(sheet).filter(|(kind, row)| {
        *kind == ROW && row.get(ROW_FLAGS).is_some_and(|it| it & IS_HIDDEN != 0)
    });
    let lines = hidden.map(|(_, row)| u32::from(u16::from_le_bytes([row[0], row[1]])) + 1);
    lines.map(|line| line..=line).collect()
}

pub(super) fn read(
    input: &mut dyn Seekable,
    selection: Selection<'_>,
    budget: &mut Budget<'_>,
) -> Result<Workbook> {
    let mut stream = Vec::new();
    let mut compound = cfb::CompoundFile::open(BufReader::new(&mut *input)).map_err(unreadable)?;
    let part = compound.open_stream("Workbook").or_else(|_| compound.open_stream("Book"));
    part.and_then(|it| it.take(WORKBOOK_BYTES_MAX).read_to_end(&mut stream)).map_err(unreadable)?;
    drop(compound);
    budget.charge(stream.len() * DECODED_SIZE_FACTOR)?;
    check_sheet_count(sheet_streams(&stream).count())?;
    charge_shared_strings(&stream, budget)?;
    input.rewind().map_err(unreadable)?;
    let mut options = XlsOptions::default();
    options.max_cells = DECODED_CELLS_MAX;
    let mut file = Xls::new_with_options(BufReader::new(input), options).map_err(unreadable)?;
    let (sheets, counts_from_1904) = (file.sheets_metadata().to_vec(), file.has_1904_epoch());
    let styles = Styles::read(&stream);
    let sheets = worksheets(&sheets, selection, |at, name| {
        let range = file.worksheet_range(name).map_err(unreadable)?;
        budget.charge(range.width() * range.height() * size_of::<Data>())?;
        let mut sheet =
            SheetBuilder::new(file.merge_cells_by_sheet_name(name).map_err(unreadable)?);
        let own = sheet_streams(&stream).nth(at).unwrap_or_default();
        sheet.grid.hidden = hidden_lines(own);
        let styled = styles.cells(own, budget)?;
        sheet.finish_with(&range, styled, selection.last_line, budget)
    })?;
    Ok(Workbook { sheets, counts_from_1904 })
}
