//! Determines the columns of COPY input from its header line, and diagnoses a wrong delimiter or a missing HEADER
//! option.

use rotabase_queries::error::{Result, SqlError, SqlState, bail};
use rotabase_queries::sql::{CopyFormat, CopyFrom, CopyHeader, CopyOptions};

use super::record::{Format, Record, Records};

/// The first record and the first line of text or CSV input.
#[derive(Default)]
pub(crate) struct InputHead {
    /// The first record, if there is one.
    record: Option<Record>,
    /// The raw bytes of the first line.
    line: Vec<u8>,
}

impl InputHead {
    /// Extracts the first record and line from the leading bytes `head`.
    pub(crate) fn of(head: &[u8], options: &CopyOptions) -> Self {
        let end = memchr::memchr2(b'\n', b'\r', head).unwrap_or(head.len());
        Self { record: first_record(head, options), line: head[..end].to_vec() }
    }
}

/// The columns of the input's records.
pub(crate) struct InputShape<'n> {
    /// The names of all columns of the table.
    names: &'n [&'n str],
    /// The indexes of the columns, in record order.
    pub(crate) columns: Vec<usize>,
    /// The table's name, if neither the statement nor a header line names the columns.
    unlisted: Option<&'n str>,
    /// Whether the first line is a header, which is skipped.
    pub(crate) heading: bool,
    /// Whether the input is in binary format.
    binary: bool,
    /// The number of trailing fields with an empty heading, which spreadsheets add. Records may have them if they are
    /// blank.
    spare: usize,
    beginning: InputHead,
}

impl<'n> InputShape<'n> {
    /// Determines the columns of the input. A header line defines them, unless the statement lists them.
    pub(crate) fn of(
        (table, names): (&'n str, &'n [&'n str]),
        columns: Vec<usize>,
        copy: &CopyFrom,
        beginning: InputHead,
    ) -> Result<Self> {
        let heading = copy.options.header == CopyHeader::Present;
        let binary = copy.options.format == CopyFormat::Binary;
        let unlisted = (!copy.named).then_some(table);
        let mut shape = Self { names, columns, unlisted, heading, binary, spare: 0, beginning };
        match shape.headed_columns(table, copy) {
            Ok(None) => {}
            Ok(Some((columns, fields))) => {
                shape.heading = true;
                shape.spare = fields - columns.len();
                shape.columns = columns;
                shape.unlisted = None;
            }
            Err(error) => return Err(shape.explain(&copy.options, error)),
        }
        Ok(shape)
    }

    /// Returns the columns that the first line names and its number of fields. Returns `None` if it is not a header, or
    /// if the statement defines the columns.
    fn headed_columns(&self, table: &str, copy: &CopyFrom) -> Result<Option<(Vec<usize>, usize)>> {
        let Some(first) = &self.beginning.record else { return Ok(None) };
        let texts = (0..first.len()).map(|at| Ok(first.text(at)?.unwrap_or_default()));
        let mut headings = match texts.collect::<Result<Vec<&str>>>() {
            Ok(headings) => headings,
            // An invalid data row is reported when it is read.
            Err(_) if !self.heading => return Ok(None),
            Err(error) => return Err(error),
        };
        if copy.named || copy.options.header == CopyHeader::Match {
            return Ok(None);
        }
        let fields = headings.len();
        while headings.last().is_some_and(|it| folded(it).is_empty()) {
            headings.pop();
        }
        let columns: Vec<_> = headings.iter().map(|it| column(self.names, it)).collect();
        if columns.is_empty() || columns.contains(&None) {
            // Without HEADER, a line is a header only if every field is a column name. No table has such a data row.
            if !self.heading {
                return Ok(None);
            }
            let unknown = headings.iter().zip(&columns).filter(|(_, column)| column.is_none());
            return Err(self.unknown_headings(table, unknown.map(|(heading, _)| *heading)));
        }
        let columns: Vec<usize> = columns.into_iter().flatten().collect();
        if let Some(at) = (1..columns.len()).find(|at| columns[..*at].contains(&columns[*at])) {
            let message =
                format!("column \"{}\" specified more than once", self.names[columns[at]]);
            return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message));
        }
        Ok(Some((columns, fields)))
    }

    fn unknown_headings<'a>(
        &self,
        table: &str,
        unknown: impl Iterator<Item = &'a str>,
    ) -> SqlError {
        let unknown: Vec<String> = unknown.map(|heading| format!("\"{heading}\"")).collect();
        let message = match unknown.as_slice() {
            [] => format!("the header line names no column of \"{table}\""),
            [one] => format!("header field {one} matches no column of \"{table}\""),
            several => {
                format!("header fields {} match no column of \"{table}\"", several.join(", "))
            }
        };
        SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, message)
            .with_detail(format!("The table's columns are {}.", self.names.join(", ")))
            .with_hint(
                "List the columns in the statement to ignore the header line. COPY schedule \
                 recognises other headings, and chooses the table itself.",
            )
    }

    /// Fails unless a record has one field for each column.
    pub(crate) fn check_count(&self, record: &Record) -> Result<()> {
        let (found, expected) = (record.len(), self.columns.len());
        let is_blank = |at| record.field(at).unwrap_or_default().trim_ascii().is_empty();
        if (expected..=expected + self.spare).contains(&found) && (expected..found).all(is_blank) {
            return Ok(());
        }

        let message = match self.columns.get(found) {
            _ if self.binary => format!("row field count is {found}, expected {expected}"),
            Some(missing) => format!("missing data for column \"{}\"", self.names[*missing]),
            None => "extra data after last expected column".to_owned(),
        };
        Err(self.count_error(message))
    }

    /// Returns the error for a line with the wrong number of fields.
    fn count_error(&self, message: String) -> SqlError {
        let hint = self.unlisted.map(|table| {
            format!(
                "List the input's columns in their order. \
                 Without a list, the statement means COPY {table} ({}).",
                self.names.join(", ")
            )
        });
        SqlError { hint, ..SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, message) }
    }

    /// Fails unless the record consists of the column names, for `HEADER MATCH`.
    pub(crate) fn check_header(&self, record: &Record) -> Result<()> {
        let columns = &self.columns;
        if record.len() != columns.len() {
            let (got, expected) = (record.len(), columns.len());
            let message =
                format!("wrong number of fields in header line: got {got}, expected {expected}");
            return Err(self.count_error(message));
        }
        for (at, column) in columns.iter().enumerate() {
            let (found, expected) = (record.text(at)?, self.names[*column]);
            if found != Some(expected) {
                let (found, at) = (found.unwrap_or_default(), at + 1);
                bail!(
                    BAD_COPY_FILE_FORMAT,
                    "column name mismatch in header line field {at}: got \"{found}\", expected \"{expected}\""
                );
            }
        }
        Ok(())
    }

    /// Improves the error for a rejected first record if the cause is a wrong delimiter or a missing HEADER option.
    pub(crate) fn explain(&self, options: &CopyOptions, error: SqlError) -> SqlError {
        if options.format == CopyFormat::Binary {
            return error;
        }
        if let Some(other) = self.other_separator(options) {
            return SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, other);
        }
        let first = self.beginning.record.as_ref();
        let is_heading = !self.heading && first.is_some_and(|it| self.named_by(it) == it.len());
        if is_heading && error.hint.is_none() {
            return error
                .with_hint("The first line looks like a header line. Add the HEADER option.");
        }
        error
    }

    /// Returns a message that suggests another delimiter, if one fits the first line better.
    fn other_separator(&self, options: &CopyOptions) -> Option<String> {
        let line = &self.beginning.line;
        let fields = first_record(line, options)?.len();
        let is_csv = options.format == CopyFormat::Csv;
        let fits = |delimiter: &&(u8, &str, &str)| {
            let csv =
                CopyOptions { format: CopyFormat::Csv, delimiter: delimiter.0, ..options.clone() };
            first_record(line, &csv).is_some_and(|record| {
                let count = record.len();
                count > fields && (count <= self.columns.len() || self.named_by(&record) > 0)
            })
        };
        let (_, name, delimiter) = SEPARATORS.iter().find(fits)?;
        let format = if is_csv { "" } else { "FORMAT csv" };
        let delimiter = if !is_csv && *name == "," { "" } else { delimiter };
        let comma = if format.is_empty() || delimiter.is_empty() { "" } else { ", " };
        Some(format!("this looks like a file separated by {name}: add {format}{comma}{delimiter}"))
    }

    /// Returns the number of fields in `record` that are column names.
    fn named_by(&self, record: &Record) -> usize {
        let names = |at: &usize| match record.text(*at) {
            Ok(Some(text)) => column(self.names, text).is_some(),
            _ => false,
        };
        (0..record.len()).filter(names).count()
    }
}

/// Common delimiters, each with its name in messages and the option that selects it.
const SEPARATORS: [(u8, &str, &str); 4] = [
    (b';', ";", "DELIMITER ';'"),
    (b'\t', "tabs", "DELIMITER E'\\t'"),
    (b',', ",", "DELIMITER ','"),
    (b'|', "|", "DELIMITER '|'"),
];

/// Parses the first record of `head`, if there is one.
fn first_record(head: &[u8], options: &CopyOptions) -> Option<Record> {
    let mut records = Records::new(Format::of(options, false));
    let mut first = None;
    let mut take = |record: &Record| {
        first.get_or_insert_with(|| record.clone());
        // This error only stops the parser, and is discarded.
        Err(SqlError::internal("the loop reads only the first record"))
    };
    // Errors in the input are reported when it is read in full.
    let _ = records.feed(head, &mut take).and_then(|()| records.finish(&mut take));
    first
}

/// Returns the index of the column that a heading names.
fn column(names: &[&str], heading: &str) -> Option<usize> {
    let folded = folded(heading);
    let index = |wanted: &str| names.iter().position(|name| *name == wanted);
    index(&folded).or_else(|| match folded.as_str() {
        // The column `rotation` accepts a name or an id, so it matches both headings.
        "rotation_id" | "rotation_name" => index("rotation"),
        _ => None,
    })
}

/// Normalises a heading to the style of column names: lower case, with words joined by single underscores.
fn folded(heading: &str) -> String {
    let is_letter = |it: char| it.is_alphanumeric();
    let words = heading.split(|it| !is_letter(it)).filter(|word| !word.is_empty());
    words.map(str::to_lowercase).collect::<Vec<_>>().join("_")
}

#[cfg(test)]
mod tests {
    use rotabase_queries::sql::CopyTarget;

    use super::*;

    const NAMES: &[&str] = &["code", "minimum_ground_time", "version"];

    fn csv() -> CopyOptions {
        CopyOptions {
            format: CopyFormat::Csv,
            delimiter: b',',
            null: String::new(),
            ..CopyOptions::default()
        }
    }

    fn shape(line: &str, named: bool, options: CopyOptions) -> Result<InputShape<'static>> {
        let beginning = InputHead::of(line.as_bytes(), &options);
        let copy = CopyFrom { target: CopyTarget::Ssim, named, filter: None, options };
        InputShape::of(("airports", NAMES), vec![0, 1, 2], &copy, beginning)
    }

    #[test]
    fn headings_match_columns_despite_case_and_spacing() {
        for (line, columns) in [
            ("code,minimum_ground_time", &[0, 1][..]),
            ("minimum_ground_time,code", &[1, 0]),
            ("MINIMUM_GROUND_TIME,Code\r\nFRA,", &[1, 0]),
            ("\"minimum_ground_time\",\" code \"", &[1, 0]),
            ("\u{a0}Minimum ground time , 'code'", &[1, 0]),
            ("code", &[0]),
            ("version,code,,", &[2, 0]),
        ] {
            for header in [CopyHeader::Present, CopyHeader::None] {
                let shape = shape(line, false, CopyOptions { header, ..csv() }).unwrap();
                assert_eq!(shape.columns, columns, "{line}");
                assert!(shape.heading, "{line}");
            }
        }
    }

    #[test]
    fn unknown_heading_is_an_error() {
        let options = |header| CopyOptions { header, ..csv() };
        for (line, said) in [
            ("code,minimum", "header field \"minimum\" matches no column of \"airports\""),
            ("a,b", "header fields \"a\", \"b\" match no column of \"airports\""),
            ("code,,minimum_ground_time", "header field \"\" matches no column of \"airports\""),
            (",", "the header line names no column of \"airports\""),
            ("code,CODE", "column \"code\" specified more than once"),
        ] {
            let error = shape(line, false, options(CopyHeader::Present)).err().unwrap();
            assert_eq!(error.message, said);
        }
        // A column list overrides the header, and without HEADER the line is data.
        for (header, named) in [(CopyHeader::Present, true), (CopyHeader::None, false)] {
            let shape = shape("code,minimum", named, options(header)).unwrap();
            assert_eq!((shape.columns.len(), shape.heading), (3, header == CopyHeader::Present));
        }
    }

    #[test]
    fn another_separator_is_recognised() {
        let semicolons = || CopyOptions { delimiter: b';', ..csv() };
        for (line, options, said) in [
            ("CODE;minimum", csv(), Some("separated by ;: add DELIMITER ';'")),
            ("FRA;0,5", csv(), None),
            ("FRA;00:45", csv(), Some("separated by ;: add DELIMITER ';'")),
            ("FRA\t00:45", csv(), Some("separated by tabs: add DELIMITER E'\\t'")),
            ("FRA,00:45", semicolons(), Some("separated by ,: add DELIMITER ','")),
            ("FRA,00:45", CopyOptions::default(), Some("separated by ,: add FORMAT csv")),
            ("FRA;1", CopyOptions::default(), Some("by ;: add FORMAT csv, DELIMITER ';'")),
            ("FRA", csv(), None),
            ("a;b;c;d", csv(), None),
        ] {
            let found = shape(line, false, options.clone()).unwrap().other_separator(&options);
            match (&found, said) {
                (Some(found), Some(said)) => assert!(found.ends_with(said), "{found}"),
                _ => assert_eq!(found.as_deref(), said, "{line}"),
            }
        }
    }
}
