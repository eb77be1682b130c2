//! Rewrites the rows of a CSV file or a sheet as COPY input.
//!
//! A value reaches the output only through [`Cells`], which marks it as consumed. The unmarked values are reported as
//! ignored.

use std::cell::Cell as Flag;
use std::collections::BTreeMap;
use std::io::Write;

use rotabase_queries::error::{Result, SqlError, SqlState};

use super::csv::{Record, write_record};
use super::findings::{Findings, quoted};
use super::layout::{Heading, Layout};
use super::legs::LegReader;
use super::source::{Cell, Row, column_letters};
use super::tables::{Column, Kind, Table, TimeMode, Usage};
use super::times::{Moment, TimeReader};
use super::{bad_file, formula, temporary_file_error, values};

/// The maximum number of rows that one sheet yields. No transaction can hold more.
const OUTPUT_ROWS_MAX: usize = 8_000_000;

/// The words that begin a row of totals.
const TOTALS: [&str; 6] = ["total", "totals", "subtotal", "grand total", "summe", "gesamt"];

/// The cells of one row, by the names of their columns.
pub(super) struct Cells<'r> {
    row: &'r Row,
    layout: &'r Layout,
    /// Whether the cell under each heading has been consumed.
    consumed: Vec<Flag<bool>>,
}

impl<'r> Cells<'r> {
    pub(super) fn heading(&self, name: &str) -> Option<&'r Heading> {
        self.layout.heading(name)
    }

    /// Consumes the cell of a column, and returns its exact text.
    fn exact(&self, name: &str) -> Option<&'r str> {
        let index = self
            .layout
            .headings
            .iter()
            .position(|it| it.column.is_some_and(|it| it.name == name))?;
        self.consumed[index].set(true);
        let Cell::Text(text) = self.row.cell(self.layout.headings[index].at)? else { return None };
        Some(text)
    }

    /// Consumes the cell of a column, and returns its text unless it is blank.
    pub(super) fn text(&self, name: &str) -> Option<&'r str> {
        self.exact(name)
            .map(|text| self.without_apostrophe(text).trim())
            .filter(|text| !text.is_empty())
    }

    /// Removes the apostrophe that protects text in a CSV download.
    fn without_apostrophe(&self, text: &'r str) -> &'r str {
        if self.layout.sheet.is_none() { formula::unescaped(text) } else { text }
    }

    /// Like [`Self::text`], but a blank cell is an error.
    pub(super) fn required(&self, name: &str) -> Result<&'r str> {
        self.text(name).ok_or_else(|| {
            SqlError::new(SqlState::NOT_NULL_VIOLATION, format!("{} is empty", self.place(name)))
        })
    }

    /// Names the cell of a column for a message.
    pub(super) fn place(&self, name: &str) -> String {
        match self.heading(name) {
            Some(heading) => self.place_of(heading),
            None => format!("line {}", self.row.line),
        }
    }

    fn place_of(&self, heading: &Heading) -> String {
        match self.layout.sheet {
            Some(_) => {
                format!("cell {}{} ({})", column_letters(heading.at), self.row.line, heading.text)
            }
            None => format!("line {}, column {} ({})", self.row.line, heading.at + 1, heading.text),
        }
    }

    /// Returns the error for the cell of a column.
    pub(super) fn invalid(&self, name: &str, cause: &str) -> SqlError {
        let kind = self.heading(name).and_then(|it| it.column).map(|it| it.kind);
        let is_time = matches!(kind, Some(Kind::Date | Kind::Time(_) | Kind::Instant));
        let state = if is_time {
            SqlState::INVALID_DATETIME_FORMAT
        } else {
            SqlState::INVALID_TEXT_REPRESENTATION
        };
        SqlError::new(state, format!("{}: {cause}", self.place(name)))
    }
}

/// A record of the output.
#[derive(Clone)]
pub(super) struct Values<'c> {
    columns: &'c [&'static str],
    record: Record,
}

impl Values<'_> {
    /// Returns the text of a column, which is empty if it is not set.
    pub(super) fn get(&self, name: &str) -> &[u8] {
        let at = self.columns.iter().position(|it| *it == name);
        at.and_then(|at| self.record[at].as_deref()).unwrap_or_default()
    }

    /// Sets a column, if the output has it.
    pub(super) fn set(&mut self, name: &str, value: impl Into<String>) {
        if let Some(at) = self.columns.iter().position(|it| *it == name) {
            self.record[at] = Some(value.into().into_bytes());
        }
    }
}

/// The state that the conversion of a sheet reads and extends. A second pass starts with the first one's state.
#[derive(Default)]
pub(super) struct Context {
    pub(super) times: TimeReader,
    pub(super) legs: LegReader,
    /// The carrier of the flights that have none.
    pub(super) carrier: Option<String>,
    /// Whether a flight has a suffix in the cell of its number.
    pub(super) has_suffixes: bool,
    /// Whether the file's revisions are ignored.
    pub(super) overwrites: bool,
    pub(super) findings: Findings,
}

/// Converts the rows of one sheet.
pub(super) struct RowConverter<'a, W> {
    table: &'static Table,
    layout: &'a Layout,
    context: &'a mut Context,
    columns: Vec<&'static str>,
    out: W,
    /// The file's line for each line of the output.
    lines: Vec<usize>,
    /// The number of unconsumed values at each position.
    unconsumed: BTreeMap<usize, usize>,
}

impl<'a, W: Write> RowConverter<'a, W> {
    /// Writes the heading line of the output. Fails if the file lacks a column that the table needs.
    pub(super) fn new(
        table: &'static Table,
        layout: &'a Layout,
        context: &'a mut Context,
        mut out: W,
    ) -> Result<Self> {
        let has = |name: &str| layout.heading(name).is_some();
        let has_flights = table.columns.iter().any(|it| it.name == "flight_number");
        let missing = table.required().filter(|it| {
            !has(it.name) && (has_flights || table.columns.iter().all(|it| !has(it.name)))
        });
        let missing: Vec<&str> = missing.map(Column::title).collect();
        if !missing.is_empty() {
            return Err(bad_file(format!(
                "{} needs the column {}",
                table.title,
                missing.join(", ")
            ))
            .with_hint(
                "Add the heading, select the column for an existing one, or select another type.",
            ));
        }
        let is_written = |column: &&Column| match column.name {
            "revision" => has("revision") && !context.overwrites,
            "carrier" | "day_of_origin" => true,
            // A file with ids and without suffixes leaves the stored ones alone.
            "suffix" => has("suffix") || !has("id") || context.has_suffixes,
            "leg_sequence" => has("leg_sequence") || !has("id"),
            "rotation_id" if table.has_legs() => {
                has("rotation_id") || has("rotation") || has("registration")
            }
            name => {
                has(name)
                    && matches!(column.usage, Usage::Required | Usage::Optional | Usage::ImportOnly)
            }
        };
        let columns: Vec<&str> =
            table.target().columns.iter().filter(is_written).map(|it| it.name).collect();
        writeln!(out, "{}", columns.join(",")).map_err(temporary_file_error)?;
        Ok(Self {
            table,
            layout,
            context,
            columns,
            out,
            lines: vec![layout.line],
            unconsumed: BTreeMap::new(),
        })
    }

    /// Writes the records of a row, or records why it has none.
    pub(super) fn convert(&mut self, row: &Row) -> Result<()> {
        if row.line == self.layout.line {
            return Ok(());
        }
        if let Some(reason) = self.reason_to_ignore(row) {
            if let Some((_, text)) = row.texts().next() {
                self.context.findings.ignored.add(format!(
                    "line {} ({reason}): {}",
                    row.line,
                    quoted(text)
                ));
            }
            return Ok(());
        }
        let cells = Cells {
            row,
            layout: self.layout,
            consumed: vec![Flag::new(false); self.layout.headings.len()],
        };
        let records = match self.check_cells(&cells).and_then(|()| self.records(&cells)) {
            Ok(records) => records,
            Err(error) => {
                self.context.findings.problem(error);
                return Ok(());
            }
        };
        let is_consumed = |at: &usize| {
            self.layout
                .headings
                .binary_search_by_key(at, |it| it.at)
                .is_ok_and(|index| cells.consumed[index].get())
        };
        let present = row
            .cells
            .iter()
            .filter(|(_, cell)| !matches!(cell, Cell::Text(text) if text.trim().is_empty()));
        for at in present.map(|(at, _)| *at).filter(|at| !is_consumed(at)) {
            *self.unconsumed.entry(at).or_default() += 1;
        }
        let mut text = Vec::new();
        for record in &records {
            write_record(record, &mut text);
        }
        self.lines.extend(text.iter().filter(|byte| **byte == b'\n').map(|_| row.line));
        if self.lines.len() > OUTPUT_ROWS_MAX {
            let message = format!("the file describes more than {OUTPUT_ROWS_MAX} rows");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
                .with_hint("Split the file."));
        }
        self.out.write_all(&text).map_err(temporary_file_error)
    }

    /// Returns the headings whose cells the table reads.
    fn read_headings(&self) -> impl Iterator<Item = &'a Heading> + use<'a, W> {
        self.layout.headings.iter().filter(|it| it.column.is_some_and(Column::is_imported))
    }

    fn reason_to_ignore(&self, row: &Row) -> Option<&'static str> {
        if row.line < self.layout.line {
            return Some("title");
        }
        let mut values: Vec<Option<&str>> = Vec::new();
        for heading in self.read_headings() {
            let is_fault = matches!(row.cell(heading.at), Some(Cell::Fault(_)));
            values.extend(row.text(heading.at).map(Some).or(is_fault.then_some(None)));
        }
        // A merged cell repeats its value.
        values.dedup();
        let is_incomplete = || {
            self.table
                .required()
                .any(|it| self.layout.heading(it.name).is_some_and(|it| row.text(it.at).is_none()))
        };
        let label = row
            .texts()
            .next()
            .map(|(_, text)| text.trim_end_matches(':').to_lowercase())
            .unwrap_or_default();
        let is_total = TOTALS.iter().any(|it| {
            label
                .strip_prefix(it)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with([' ', ':']))
        });
        // A code has no spaces, whereas the name of a rotation can.
        let has_code_key = matches!(self.table.name, "airports" | "airplanes");
        let is_note =
            |text: &str| has_code_key && text.contains(' ') && self.read_headings().count() > 1;
        if values.is_empty() {
            Some("no value in an imported column")
        } else if is_total
            && (is_incomplete() || has_code_key || (self.table.has_legs() && values.len() <= 2))
        {
            Some("total")
        } else if values.len() == 1 && (self.table.has_legs() || values[0].is_some_and(is_note)) {
            Some("a single value")
        } else {
            let is_repeated = |it: &Heading| row.text(it.at) == Some(&it.text);
            (self.table.name != "rotations" && self.read_headings().all(is_repeated))
                .then_some("repeated headings")
        }
    }

    /// Fails if a cell that the table reads has no value, or if the fields of a CSV line have shifted.
    fn check_cells(&self, cells: &Cells<'_>) -> Result<()> {
        let Row { line, width, .. } = cells.row;
        for heading in self.read_headings() {
            if let Some(Cell::Fault(fault)) = cells.row.cell(heading.at) {
                return Err(bad_file(format!("{} {fault}", cells.place_of(heading)))
                    .with_hint("Correct the cell, or open the workbook in Excel and save it."));
            }
            if width.is_some_and(|width| heading.at >= width) {
                return Err(bad_file(format!(
                    "missing data for column \"{}\" in line {line}",
                    heading.text
                )));
            }
        }
        let last = self.layout.headings.last().map_or(0, |it| it.at);
        match cells.row.texts().find(|(at, _)| width.is_some() && *at > last) {
            Some((at, _)) => Err(bad_file(format!(
                "line {line} has a value in column {}, which has no heading",
                at + 1
            ))
            .with_hint("Add the heading, or remove the value.")),
            None => Ok(()),
        }
    }

    fn records(&mut self, cells: &Cells<'_>) -> Result<Vec<Record>> {
        let context = &mut *self.context;
        let mut values = Values { columns: &self.columns, record: vec![None; self.columns.len()] };
        for column in self.table.columns.iter().filter(|it| self.columns.contains(&it.name)) {
            let name = column.name;
            match (column.kind, name) {
                (Kind::Text | Kind::Number | Kind::Decimal, _) => {
                    let text = match name {
                        "name" => cells.exact(name).map(|text| cells.without_apostrophe(text)),
                        _ if column.kind == Kind::Text && name != "aircraft_type" => {
                            cells.text(name)
                        }
                        _ => cells.text(name).map(values::whole_number),
                    };
                    if let Some(text) = text {
                        values.set(name, text);
                    }
                }
                (Kind::Minutes, _) => {
                    let Some(text) = cells.text(name) else { continue };
                    let (interval, is_guess) = values::duration(text);
                    if is_guess {
                        context.findings.interpreted.add(format!(
                            "{}: {} was read as {interval}{}",
                            cells.place(name),
                            quoted(text),
                            if interval == text { " hours" } else { "" }
                        ));
                    }
                    values.set(name, interval);
                }
                (Kind::Date, _) if !self.table.has_legs() => {
                    let date = context.date(cells, name, cells.required(name)?)?;
                    values.set(name, context.times.date_text(date));
                }
                (Kind::Instant, _) => values.set(name, context.instant(cells, name)?),
                (Kind::Date | Kind::Time(_), _) => {}
            }
        }
        if self.columns.contains(&"flight_number") {
            context.flight(cells, &mut values)?;
        }
        if !self.table.has_legs() {
            return Ok(vec![values.record]);
        }
        Ok(super::legs::dated(context, cells, &values)?.into_iter().map(|leg| leg.record).collect())
    }

    /// Reports the unconsumed values. Returns the output, and the file's line for each of its lines.
    pub(super) fn finish(self) -> (W, Vec<usize>) {
        for (at, count) in self.unconsumed {
            let heading = self.layout.headings.iter().find(|it| it.at == at);
            let reason = match heading.map(|it| it.column) {
                None => "no heading",
                Some(None) => "no column selected",
                Some(Some(column)) if column.is_imported() => "not needed",
                Some(Some(_)) => "read-only",
            };
            let name = heading.map(|it| format!(" {}", quoted(&it.text))).unwrap_or_default();
            let values = if count == 1 { "value" } else { "values" };
            self.context
                .findings
                .ignored
                .add(format!("column {}{name} ({reason}): {count} {values}", column_letters(at)));
        }
        (self.out, self.lines)
    }
}

impl Context {
    /// Parses `text`, which is in the cell of a column, as a date.
    pub(super) fn date(&mut self, cells: &Cells<'_>, name: &str, text: &str) -> Result<i64> {
        let date = self.times.date(text).map_err(|cause| cells.invalid(name, &cause))?;
        if self.times.has_guessed {
            let read = self.times.date_text(date);
            self.findings.interpreted.add(format!(
                "{}: {} was read as {read}",
                cells.place(name),
                quoted(text)
            ));
        }
        Ok(date)
    }

    /// Converts the cell of a column to a timestamp for COPY. It is in UTC unless it has an offset.
    fn instant(&mut self, cells: &Cells<'_>, name: &str) -> Result<String> {
        let text = cells.required(name)?;
        if matches!(text, "infinity" | "-infinity") {
            return Ok(text.to_owned());
        }
        let mode = cells.heading(name).and_then(|it| it.time_mode).or(self.legs.time_mode);
        let time = match self.times.moment(text).map_err(|cause| cells.invalid(name, &cause))? {
            Moment::Clock(..) => return Err(cells.invalid(name, "the time has no date")),
            Moment::Dated(_) if mode == Some(TimeMode::Local) => {
                let error = cells.invalid(name, "a maintenance period cannot be in local time");
                return Err(error.with_hint("Write UTC times, and add \"(UTC)\" to the heading."));
            }
            Moment::Dated(time) | Moment::Instant(time) => time,
        };
        let read = self.times.time_text(time);
        if self.times.has_guessed {
            let place = cells.place(name);
            self.findings.interpreted.add(format!("{place}: {} was read as {read}", quoted(text)));
        }
        Ok(read)
    }

    /// Sets the carrier, the number and the suffix. The cell of the number can hold all three.
    fn flight(&mut self, cells: &Cells<'_>, values: &mut Values<'_>) -> Result<()> {
        const NUMBER: &str = "flight_number";
        let text = cells.required(NUMBER)?;
        let flight = values::flight(text).ok_or_else(|| {
            cells.invalid(NUMBER, &format!("{} is not a flight such as 100 or RB100", quoted(text)))
        })?;
        let agreed = |name: &str, own: Option<&'_ str>| match (cells.text(name), own) {
            (Some(other), Some(own)) if !other.eq_ignore_ascii_case(own) => Err(cells.invalid(
                NUMBER,
                &format!("{} contradicts the {name} {}", quoted(text), quoted(other)),
            )),
            (other, own) => Ok(other.or(own).map(str::to_owned)),
        };
        let carrier = agreed("carrier", flight.carrier)?
            .or_else(|| self.carrier.clone())
            .ok_or_else(|| {
                SqlError::new(
                    SqlState::NOT_NULL_VIOLATION,
                    format!("{}: flight {text} has no carrier", cells.place(NUMBER)),
                )
                .with_hint("Add a column Carrier, or enter the carrier in the import's options.")
            })?;
        self.has_suffixes |= !flight.suffix.is_empty();
        values.set("carrier", carrier);
        values.set(NUMBER, flight.number);
        values.set(
            "suffix",
            agreed("suffix", Some(flight.suffix).filter(|it| !it.is_empty()))?.unwrap_or_default(),
        );
        Ok(())
    }
}
