//! Rewrites the rows of a CSV file or a sheet as COPY input. Each row keeps its line number, so that the errors of COPY
//! point to the planner's file.

use rotabase_queries::error::{Result, SqlError, SqlState};

use super::csv::{Record, is_blank, write_record};
use super::tables::{Column, HeadingRow, Kind, Table, TimeMode, Usage};
use super::{bad_file, formula};

/// The kind of file that the rows come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Csv,
    Sheet,
}

/// A column of the file that the import stores.
struct Field {
    /// The position in the file's rows.
    at: usize,
    column: &'static Column,
    time_mode: Option<TimeMode>,
}

/// Converts the rows of one table, starting with the file's first row.
pub(super) struct RowConverter {
    table: &'static Table,
    source: Source,
    fields: Vec<Field>,
    /// Whether each position has a heading.
    headed: Vec<bool>,
    /// The line of the headings.
    heading_line: usize,
    /// The line of the last converted row.
    line: usize,
}

impl RowConverter {
    /// Matches the headings with the table's columns. With `overwrite`, the revisions in the file are not checked.
    pub(super) fn new(
        row: HeadingRow,
        headings: &Record,
        source: Source,
        overwrite: bool,
    ) -> Result<Self> {
        let table = row.table;
        let mut fields = Vec::new();
        for (at, heading) in headings.iter().enumerate() {
            let Some(heading) = heading.as_ref().filter(|it| !is_blank(Some(it))) else { continue };
            let (column, time_mode) =
                table.column(heading).ok_or_else(|| unknown_heading(table, heading))?;
            let is_ignored = matches!(column.usage, Usage::ReadOnly(_) | Usage::Ignored)
                || overwrite && column.name == "revision";
            if !is_ignored {
                fields.push(Field { at, column, time_mode });
            }
        }
        let headed = headings.iter().map(|it| !is_blank(it.as_ref())).collect();
        Ok(Self { table, source, fields, headed, heading_line: row.index + 1, line: 0 })
    }

    /// Returns whether a heading specifies that its times are in UTC.
    pub(super) fn has_utc_times(&self) -> bool {
        self.fields.iter().any(|field| field.time_mode == Some(TimeMode::Utc))
    }

    /// Appends the COPY input for the file's next row. A title or an empty row becomes an empty line, which COPY skips.
    pub(super) fn convert(&mut self, mut record: Record, out: &mut Vec<u8>) -> Result<()> {
        self.line += 1;
        let mut values: Record = if self.line == 1 {
            self.fields.iter().map(|field| Some(field.column.name.into())).collect()
        } else if self.line <= self.heading_line || record.iter().all(|it| is_blank(it.as_ref())) {
            out.push(b'\n');
            return Ok(());
        } else {
            self.check_width(&record)?;
            record.resize(self.headed.len(), None);
            self.fields.iter().map(|field| self.value(field, &record)).collect::<Result<_>>()?
        };
        // In a file with only names, COPY would read an empty line as an unnamed rotation. It ignores this column.
        if self.table.name == "rotations" {
            values.push((self.line == 1).then(|| "legs".into()));
        }
        write_record(&values, out);
        Ok(())
    }

    fn check_width(&self, record: &Record) -> Result<()> {
        let is_stray = |(at, field): (usize, &Option<Vec<u8>>)| {
            self.headed.get(at) != Some(&true) && !is_blank(field.as_ref())
        };
        let line = self.line;
        if let Some(at) = record.iter().enumerate().position(is_stray) {
            let message =
                format!("line {line} has a value in column {}, which has no heading", at + 1);
            return Err(bad_file(message).with_hint("Add the heading, or remove the value."));
        }
        // A sheet does not store its empty cells, but a short line of a CSV file has lost values.
        match self.fields.iter().find(|field| field.at >= record.len()) {
            Some(missing) if self.source == Source::Csv => Err(bad_file(format!(
                "missing data for column \"{}\" in line {line}",
                missing.column.name
            ))),
            _ => Ok(()),
        }
    }

    fn value(&self, field: &Field, record: &Record) -> Result<Option<Vec<u8>>> {
        let Some(mut text) = record[field.at].clone() else {
            return Ok((field.column.name == "suffix").then(Vec::new));
        };
        match field.column.kind {
            Kind::Text if self.source == Source::Csv => formula::unescape(&mut text),
            Kind::Minutes if is_bare_number(&text) => text.extend_from_slice(b" minutes"),
            Kind::Time(offset) if field.time_mode == Some(TimeMode::Local) => {
                text.extend_from_slice(self.utc_offset(offset, record)?.as_bytes());
            }
            _ => {}
        }
        Ok(Some(text))
    }

    /// Formats the minutes in the offset column `name` as `+01:00`.
    fn utc_offset(&self, name: &str, record: &Record) -> Result<String> {
        let field = self.fields.iter().find(|field| field.column.name == name);
        let text = field.and_then(|field| std::str::from_utf8(record[field.at].as_ref()?).ok());
        let Some(minutes) = text.and_then(|text| text.trim().parse::<i16>().ok()) else {
            let message = format!("line {} has a local time without a UTC offset", self.line);
            return Err(SqlError::new(SqlState::INVALID_DATETIME_FORMAT, message).with_hint(
                format!("Enter the offset in minutes in the column {name}, or use UTC."),
            ));
        };
        let (sign, minutes) = (if minutes < 0 { '-' } else { '+' }, minutes.unsigned_abs());
        Ok(format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60))
    }
}

fn is_bare_number(text: &[u8]) -> bool {
    let text = String::from_utf8_lossy(text);
    let text = text.trim();
    text.parse::<f64>().is_ok() && !text.contains(char::is_alphabetic)
}

fn unknown_heading(table: &Table, heading: &[u8]) -> SqlError {
    let stored = table.columns.iter().filter(|it| !matches!(it.usage, Usage::ReadOnly(_)));
    let headings: Vec<&str> = stored.filter_map(|it| it.headings.first().copied()).collect();
    let heading = String::from_utf8_lossy(heading);
    bad_file(format!("heading \"{heading}\" matches no column of {}", table.title))
        .with_detail(format!("The headings are: {}.", headings.join(", ")))
        .with_hint("Rename or delete that column.")
}
