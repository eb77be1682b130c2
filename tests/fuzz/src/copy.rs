//! COPY's text, CSV and binary formats. An input is a whole file, or one field of a type.

use rotabase_database::internal::check_copy_input;
use rotabase_queries::sql::{CopyFormat, CopyHeader, CopyOptions};
use rotabase_queries::types::Encoding;

use crate::inputs::{choose, files, flags, with_options};
use crate::values::{self, SAMPLES};

const ENCODINGS: [&str; 4] = ["utf8", "win1252", "sjis", "gb18030"];

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = vec![
        with_options(&[0, 0, 0], b"a\\tb\t\\N\t\\x41\\101\r\n\\.\n"),
        with_options(&[0, 0, 0], b"\xff\xfea\0\t\0\x3d\xd8\xeb\xde\n\0"),
        with_options(&[2, 0, 0], b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0\0\x01\0\0\0\x03FRA\xff\xff"),
    ];
    seeds
        .extend(files("tests/data/sheets", &["csv"]).iter().map(|it| with_options(&[4, 0, 0], it)));
    for (number, (ty, sample)) in (0..).zip(SAMPLES) {
        seeds.push(with_options(&[1, number, 0], &values::encode(*ty, false, sample)));
        seeds.push(with_options(&[3, number, 0], &values::encode(*ty, true, sample)));
    }
    seeds
}

pub(crate) fn check(input: &[u8]) {
    let [options, choice, chunk_bytes, content @ ..] = input else { return };
    let [is_field, is_binary, is_csv, has_header, has_escape] = flags(*options);
    if is_field {
        return values::check(choose(SAMPLES, *choice).0, is_binary, content);
    }
    let mut options = CopyOptions {
        header: if has_header { CopyHeader::Present } else { CopyHeader::None },
        escape: if has_escape { b'\\' } else { b'"' },
        encoding: Encoding::find(choose(&ENCODINGS, *choice)),
        ..CopyOptions::default()
    };
    if is_binary {
        options.format = CopyFormat::Binary;
    } else if is_csv {
        (options.format, options.delimiter, options.null) = (CopyFormat::Csv, b',', String::new());
    }
    check_copy_input(content, &options, usize::from(*chunk_bytes) + 1);
}
