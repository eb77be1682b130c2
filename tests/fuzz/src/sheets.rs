//! CSV files and workbooks. An input with several parts lists the names and the contents of a ZIP archive.

use std::io::{Cursor, Read as _, Write as _};

use rotabase_queries::error::{SqlError, SqlState};
use rotabase_queries::types::Encoding;
use rotabase_sheets::{DateOrder, Format, Input, Options, Report, Stored, TimeMode};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipArchive, ZipWriter};

use crate::inputs::{SEPARATOR, files, flags, parts, with_options};

/// The memory that the reader may report, like the limit of a statement.
const MEMORY_BYTES_MAX: usize = 4 << 20;

/// An exported series with its stamp, which no file of the test data has.
const EXPORT: &str = "Flight,period_from,period_to,days_of_operation,frequency_rate,From,To,STD,STA,arrival_day_offset,export_stamp\n\
    RB1,2027-01-11,2027-01-20,1.3.5..,1,FRA,MUC,08:00,09:00,0,\
    utc|a|1|2|RB|1||2027-01-11|2027-01-20|1.3.5..|1|FRA|MUC|08:00|09:00|0|0|320|J||60|60\n";

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut sheets = files("tests/data/sheets", &["csv", "xls", "ods"]);
    sheets.extend(files("tests/data/sheets", &["xlsx", "ods"]).iter().map(|it| unzip(it)));
    sheets.push(EXPORT.into());
    sheets.iter().flat_map(|it| [with_options(&[0], it), with_options(&[0b1_1111], it)]).collect()
}

fn unzip(file: &[u8]) -> Vec<u8> {
    let mut archive = ZipArchive::new(Cursor::new(file)).expect("a ZIP archive");
    let mut parts = Vec::new();
    for index in 0..archive.len() {
        let mut part = archive.by_index(index).expect("a valid archive");
        let (name, mut content) = (part.name_raw().to_vec(), Vec::new());
        part.read_to_end(&mut content).expect("a valid archive");
        if !name.starts_with(b"xl/theme") && !name.starts_with(b"docProps") {
            parts.extend([name, content]);
        }
    }
    parts.join(SEPARATOR)
}

fn zip(parts: &[&[u8]]) -> Option<Vec<u8>> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for part in parts.as_chunks::<2>().0 {
        let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored);
        archive.start_file(String::from_utf8_lossy(part[0]), options).ok()?;
        archive.write_all(part[1]).ok()?;
    }
    Some(archive.finish().ok()?.into_inner())
}

fn options_of(byte: u8) -> Options {
    let [skips_errors, is_complete, has_defaults, has_mode, has_order, is_local, is_mdy, has_days] =
        flags(byte);
    Options {
        time_mode: has_mode.then_some(if is_local { TimeMode::Local } else { TimeMode::Utc }),
        date_order: has_order.then_some(if is_mdy { DateOrder::Mdy } else { DateOrder::Dmy }),
        carrier: has_defaults.then(|| "RB".to_owned()),
        horizon: has_defaults.then(|| "2027-02-01".to_owned()),
        days: has_days.then(|| "2027-01-11/2027-01-17".to_owned()),
        skips_errors,
        is_complete,
        ..Options::default()
    }
}

pub(crate) fn check(input: &[u8]) {
    let [options, content @ ..] = input else { return };
    let parts = parts(content);
    let file = if parts.len() > 1 { zip(&parts).unwrap_or_default() } else { content.to_vec() };
    let mut report = Report::new(Format::of(&file, Encoding::UTF8));
    let mut file = Cursor::new(file);
    let input = if report.format == Format::Workbook {
        Input::Workbook(&mut file)
    } else {
        Input::Csv(&mut file)
    };
    let mut meter = |bytes: usize| {
        if bytes > MEMORY_BYTES_MAX {
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "out of memory"));
        }
        Ok(())
    };
    match rotabase_sheets::read(
        input,
        &options_of(*options),
        Stored::default(),
        &mut meter,
        &mut report,
    ) {
        Ok(import) => {
            let mut values = Vec::new();
            for rows in import.sheets {
                for at in 0..rows.count() {
                    rows.read(at, &mut values);
                }
            }
        }
        Err(error) => assert_ne!(error.state, SqlState::INTERNAL_ERROR, "{error:?}"),
    }
}
