//! Small files that must neither panic the reader nor make it use memory that it does not report.

use std::io::{Cursor, Write as _};

use rotabase_sheets::{Format, Import, Input, Options, Report, Stored};
use rotabase_values::error::{SqlError, SqlState};
use zip::write::SimpleFileOptions;

const MEMORY_BYTES_MAX: usize = 4 << 20;

fn read(input: Input<'_>, format: Format) -> Result<Import, SqlError> {
    let mut meter = |bytes| match bytes {
        ..=MEMORY_BYTES_MAX => Ok(()),
        _ => Err(SqlError::new(SqlState::OUT_OF_MEMORY, "out of memory")),
    };
    let report = &mut Report::new(format);
    rotabase_sheets::read(input, &Options::default(), Stored::default(), &mut meter, report)
}

fn exceeds_memory(workbook: Vec<u8>) -> bool {
    read(Input::Workbook(&mut Cursor::new(workbook)), Format::Workbook)
        .is_err_and(|error| error.state == SqlState::OUT_OF_MEMORY)
}

/// Returns a workbook that repeats one cell in two columns of 1,000 rows.
fn ods(attributes: &str, text: &str) -> Vec<u8> {
    let content = format!(
        "<table:table table:name='Legs'><table:table-row table:number-rows-repeated='1000'>\
         <table:table-cell table:number-columns-repeated='2' {attributes}><text:p>{text}</text:p></table:table-cell>\
         </table:table-row></table:table>"
    );
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, part) in [
        ("mimetype", "application/vnd.oasis.opendocument.spreadsheet"),
        ("META-INF/manifest.xml", ""),
        ("content.xml", &content),
    ] {
        archive.start_file(name, SimpleFileOptions::default()).expect("a new name");
        archive.write_all(part.as_bytes()).expect("the archive is in memory");
    }
    archive.finish().expect("the archive is in memory").into_inner()
}

#[test]
fn text_of_repeated_ods_cells_counts_as_memory() {
    let (string, long) = ("office:value-type='string'", "x".repeat(2000));
    assert!(!exceeds_memory(ods(string, "FRA")));
    assert!(exceeds_memory(ods(string, &long)));
    assert!(exceeds_memory(ods(string, "<text:s text:c='2000'/>")));
    assert!(exceeds_memory(ods(&format!("office:string-value='{long}'"), "")));
    assert!(exceeds_memory(ods(&format!("table:formula='{long}'"), "")));
}

fn record(kind: u16, content: &[u8]) -> Vec<u8> {
    let length = u16::try_from(content.len()).expect("a short record");
    [&kind.to_le_bytes()[..], &length.to_le_bytes(), content].concat()
}

/// Returns a workbook in which 2,000 cells have the same shared string. Only the string 1 is long.
fn xls(string: u8) -> Vec<u8> {
    let (begin, end) = (record(0x0809, &[0, 6, 5, 0]), record(0x000a, &[]));
    // The string 0 has a format, and continues as UTF-16 in the second record.
    let mut stream = [
        begin.clone(),
        record(0x00fc, b"\0\0\0\0\0\0\0\0\x03\0\x08\x01\0FR"),
        record(0x003c, &[&b"\x01A\0\0\0\0\0\0\x08\0"[..], &[b'x'; 0x800]].concat()),
    ]
    .concat();
    let sheet_at =
        |start: usize| record(0x0085, &[&start.to_le_bytes()[..4], b"\0\0\x04\0Legs"].concat());
    stream.extend(sheet_at(stream.len() + sheet_at(0).len() + end.len()));
    stream.extend(end.iter().chain(&begin));
    for [low, high] in (0..2000).map(u16::to_le_bytes) {
        stream.extend(record(0x00fd, &[low, high, 0, 0, 0, 0, string, 0, 0, 0]));
    }
    stream.extend(end);
    let mut file =
        cfb::CompoundFile::create(Cursor::new(Vec::new())).expect("the file is in memory");
    file.create_stream("Workbook")
        .and_then(|mut it| it.write_all(&stream))
        .expect("the file is in memory");
    file.into_inner().into_inner()
}

#[test]
fn shared_strings_of_xls_cells_count_as_memory() {
    assert!(!exceeds_memory(xls(0)));
    assert!(exceeds_memory(xls(1)));
}

#[test]
fn extreme_block_time_is_reported_with_its_line() {
    for (heading, arrival) in [("", ""), (",STA (UTC)", ",09:00")] {
        for days in [106_751_991, -106_751_991] {
            let file = format!(
                "Flight,Date,From,To,STD (UTC),Block time{heading}\n\
                 RB1,2026-11-02,FRA,MUC,08:00,1:00{arrival}\n\
                 RB2,2026-11-02,FRA,MUC,08:00,{days} days{arrival}\n"
            );
            let result = read(Input::Csv(&mut file.as_bytes()), Format::Csv).map(|it| it.messages);
            assert!(format!("{result:?}").contains("line 3"), "{file}{result:?}");
        }
    }
}
