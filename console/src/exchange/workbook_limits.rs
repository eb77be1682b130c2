//! Checks the sizes in a workbook before any of its parts is in memory.

use std::fs::File;
use std::io::{BufRead, BufReader, Read};

use quick_xml::events::Event;
use rotabase_queries::error::{Result, SqlError, SqlState};
use zip::ZipArchive;

use super::bad_file;

/// The maximum size of an uploaded workbook.
pub(super) const FILE_BYTES_MAX: u64 = 128 << 20;

/// The maximum decompressed size of all parts of a workbook. Sheets are read as streams.
const DECOMPRESSED_BYTES_MAX: u64 = 1 << 30;

/// The maximum decompressed size of the parts other than sheets, such as the shared strings. They stay in memory.
const RESIDENT_BYTES_MAX: u64 = 128 << 20;

/// The maximum size of the XML of a cell. Excel allows 32,767 characters.
const CELL_BYTES_MAX: u64 = 1 << 20;

/// The maximum number of merged ranges in all sheets.
const MERGED_RANGES_MAX: usize = 1 << 20;

/// Decompresses every part without keeping it, because the sizes that an archive declares can be false. Returns whether
/// a sheet has merged cells.
pub(super) fn check(file: &File) -> Result<bool> {
    let mut archive = ZipArchive::new(BufReader::new(file)).map_err(unreadable)?;
    let (mut total, mut resident, mut merged) = (DECOMPRESSED_BYTES_MAX, RESIDENT_BYTES_MAX, 0);
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(unreadable)?;
        let name = part.name_raw().to_ascii_lowercase();
        let is_sheet = name.starts_with(b"xl/worksheets/") && name.ends_with(b".xml");
        let limit = if is_sheet { total } else { total.min(resident) };
        let is_declared_large = part.size() > limit;
        let mut content = part.take(if is_declared_large { 0 } else { limit + 1 });
        let scanned = if is_sheet || name.ends_with(b"sharedstrings.xml") {
            scan_cells(BufReader::new(&mut content))
        } else {
            Ok(0)
        };
        if scanned.is_ok() {
            std::io::copy(&mut content, &mut std::io::sink()).map_err(unreadable)?;
        }
        if content.limit() == 0 {
            return Err(too_large("is too large after decompression"));
        }
        merged += scanned?;
        let size = limit + 1 - content.limit();
        total -= size;
        resident -= if is_sheet { 0 } else { size };
    }
    if merged > MERGED_RANGES_MAX {
        return Err(too_large(&format!("has more than {MERGED_RANGES_MAX} merged ranges")));
    }
    Ok(merged > 0)
}

/// Fails for a cell or any other XML element that exceeds [`CELL_BYTES_MAX`]. Returns the number of merged ranges.
fn scan_cells(xml: impl BufRead) -> Result<usize> {
    let mut reader = quick_xml::Reader::from_reader(xml.take(CELL_BYTES_MAX));
    reader.config_mut().check_end_names = false;
    let is_cell = |name: &str| matches!(name, "c" | "si");
    let (mut buffer, mut open_cells, mut merged) = (Vec::new(), 0_usize, 0);
    loop {
        buffer.clear();
        let event = reader.read_event_into(&mut buffer);
        if reader.get_ref().limit() == 0 {
            return Err(too_large(&format!(
                "has a cell of more than {} MiB",
                CELL_BYTES_MAX >> 20
            ))
            .with_hint("Shorten or delete that cell."));
        }
        match event.map_err(unreadable)? {
            Event::Eof => return Ok(merged),
            Event::Start(tag) | Event::Empty(tag) if tag.local_name().as_ref() == "mergeCell" => {
                merged += 1;
            }
            Event::Start(tag) if is_cell(tag.local_name().as_ref()) => open_cells += 1,
            Event::End(tag) if is_cell(tag.local_name().as_ref()) => {
                open_cells = open_cells.saturating_sub(1);
            }
            _ => {}
        }
        if open_cells == 0 {
            reader.get_mut().set_limit(CELL_BYTES_MAX);
        }
    }
}

pub(super) fn unreadable(cause: impl std::fmt::Display) -> SqlError {
    bad_file("the file is not a readable Excel workbook")
        .with_detail(format!("The cause is: {cause}."))
        .with_hint("Save it as an Excel workbook (.xlsx) without a password. If it is a ZIP archive, extract it.")
}

/// Returns the error for a workbook that exceeds a limit. `cause` completes the sentence "the workbook …".
pub(super) fn too_large(cause: &str) -> SqlError {
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("the workbook {cause}"))
        .with_hint("Split the workbook, or save its sheets as CSV files.")
}
