//! Reads schedules from CSV files and workbooks, as planners and their tools write them.
//!
//! The crate does no I/O of its own: `COPY schedule` in `rotabase-database` supplies the bytes and stores the rows.
//!
//! # Four rules
//!
//! 1. **One reading per column.** Each notation is tried on all cells of a column (`cells::notation`).
//! 2. **No default for a meaning.** A missing time mode, time zone, date or end of a period is a [`Question`].
//! 3. **No doubt is stored.** A doubtful column is a question (`checks`), and a doubtful cell is
//!    a bad row. Other times, block times and weekdays are checked against the legs (`rows::legs`). The only warning
//!    lists the skipped rows.
//! 4. **Only the set of rows matters.** No step depends on the order of rows or columns, and the result is sorted.
//!
//! # Stages
//!
//! 1. `formats` loads each sheet into a grid of `cells`, with each distinct value of a column once.
//! 2. `headings` finds its headings and its table.
//! 3. `columns` separates the data rows from titles, totals and notes, and parses each column.
//! 4. `checks` asks about its doubtful parts, and `rows` combines the columns into [`Rows`].
//!
//! "Layers of the sheet reader" in `docs/internals/architecture.md` has the order of their imports.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release.

mod budget;
mod cells;
mod checks;
mod columns;
mod error;
mod formats;
mod headings;
mod options;
mod report;
mod rows;
pub mod tables;

use std::collections::BTreeSet;
use std::io::Read;

use budget::Budget;
pub use budget::Meter;
use cells::{Calendar, Grid};
pub use cells::{iata_code, parse_ground_time};
use checks::{
    check_doubtful, check_hidden_rows, check_name, check_quoted_rows, check_required, check_rivals,
    check_struck_rows, check_unread_rows, check_unused, skipped_sheet,
};
use columns::{Sheet, UsedTypes};
use error::bad_file;
pub use error::{in_sheet, is_about_row};
pub use formats::csv::CSV_BYTES_MAX;
pub use formats::format::{Format, HEAD_BYTES};
pub use formats::workbook::WORKBOOK_BYTES_MAX;
use formats::workbook::{Selection, Workbook, Worksheet};
pub use formats::{Seekable, csv, formula};
pub use headings::stamps;
use headings::{Field, Fleet, Recognised, TITLE_ROWS_MAX, describe, layout_of, recognise, score};
pub use options::layout::{ColumnLayout, Layout};
pub use options::{DateOrder, Lookup, Options, Stored, TimeMode, layout};
pub use report::{
    Answer, Choice, Counts, HeadingReport, Question, Report, SheetReport, Topic, given_days,
};
use report::{List, PeriodUse, asking, combined, quoted};
pub use rotabase_airports as known_airports;
use rotabase_values::error::{Remedy, Result, SqlError, SqlState};
use rotabase_values::wording::{counted_plain, date};
use rows::evidence::check_table;
pub use rows::stored_periods::{MovedPeriod, moved_periods};
use rows::{Known, legs, plain};
pub use rows::{Rows, Value, flight_dates};
use tables::Table;

/// The number of leading lines from which [`outline`] judges a sheet.
const OUTLINE_LINES: u32 = 200;

/// The bytes of a file with tables.
pub enum Input<'i> {
    /// A CSV file in UTF-8.
    Csv(&'i mut dyn Read),
    /// A workbook.
    Workbook(&'i mut dyn Seekable),
}

/// The rows of a file that can be stored.
#[derive(Debug)]
pub struct Import {
    /// The sheets, each after those that it can refer to.
    pub sheets: Vec<Rows>,
    /// The messages that state how the file was read. Those with the SQLSTATE 01000 are warnings.
    pub messages: Vec<SqlError>,
}

/// A file in memory, with the layout of each sheet.
struct File {
    sheets: Vec<Worksheet>,
    layouts: Vec<Layout>,
    calendar: Calendar,
}

impl File {
    fn load(
        input: Input<'_>,
        options: &Options,
        last_line: u32,
        budget: &mut Budget<'_>,
    ) -> Result<Self> {
        let calendar =
            Calendar { order: options.date_order.unwrap_or_default(), ..Calendar::default() };
        let period = options
            .days
            .as_deref()
            .map(|text| given_days("DATE or PERIOD", text, options))
            .transpose()?;
        let Workbook { sheets, counts_from_1904 } = match input {
            Input::Csv(text) => {
                let layout = layout_of(&options.layout, 0, None);
                let score = |grid: &Grid, row| score(grid, row, &layout);
                let best = |head: &[u8]| csv::best_delimiter(head, TITLE_ROWS_MAX, score);
                let delimiter = |head: &[u8]| options.delimiter.unwrap_or_else(|| best(head));
                let grid = csv::read_grid(text, delimiter, last_line, budget)?;
                Workbook {
                    sheets: vec![Worksheet { name: None, is_hidden: false, grid }],
                    counts_from_1904: false,
                }
            }
            Input::Workbook(file) => {
                let own = Layout { table: None, ..options.layout.clone() };
                let reads_hidden =
                    |index, name: &str| layout_of(&own, index, Some(name)).table.is_some();
                let selection = Selection {
                    reads_hidden: &reads_hidden,
                    inspects_hidden: options.is_complete,
                    last_line,
                };
                Workbook::read(file, selection, budget)?
            }
        };
        let layouts = sheets
            .iter()
            .enumerate()
            .map(|(index, it)| layout_of(&options.layout, index, it.name.as_deref()))
            .collect();
        Ok(Self { sheets, layouts, calendar: Calendar { counts_from_1904, period, ..calendar } })
    }

    fn recognise(&self, options: &Options, fleet: &Fleet) -> Result<Vec<Recognised<'_>>> {
        let layouts = (&options.layout, self.layouts.as_slice());
        let mut found = recognise(&self.sheets, layouts, &self.calendar, fleet)?;
        for sheet in &mut found {
            sheet.prefer_days_in_clock_of_times(options.time_mode)?;
            if options.carrier.is_none() {
                sheet.use_named_carriers();
            }
        }
        Ok(found)
    }
}

/// Returns the tables of a file, judging by its first rows.
pub fn outline(input: Input<'_>, options: &Options) -> Result<Vec<&'static Table>> {
    let file = File::load(input, options, OUTLINE_LINES, &mut Budget::new(&mut |_| Ok(())))?;
    Ok(file.recognise(options, &Fleet::default())?.iter().filter_map(Recognised::table).collect())
}

/// Reads a file. `report` describes the reading even if it fails.
///
/// One error has all open questions, and the bad rows of the sheets that raise none.
pub fn read(
    input: Input<'_>,
    options: &Options,
    stored: Stored,
    meter: Meter<'_>,
    report: &mut Report,
) -> Result<Import> {
    let budget = &mut Budget::new(meter);
    let horizon =
        options.horizon.as_deref().map(|text| given_days("HORIZON", text, options)).transpose()?;
    let mut known = Known {
        zones: stored.zones,
        fleet: Fleet::new(&stored.registrations),
        flight_numbers: BTreeSet::new(),
        has_numbered: false,
        lookup: stored.lookup,
        horizon: horizon.map(|(_, last)| last),
    };
    let file = File::load(input, options, u32::MAX, budget)?;
    let mut found = file.recognise(options, &known.fleet)?;
    describe(report, &found, &options.layout);
    let removed = found.iter().filter_map(|it| Some(in_sheet(it.name, it.removed_rows()?)));
    let mut import = Import { sheets: Vec::new(), messages: removed.collect() };
    let skipped: Vec<SqlError> = found.iter().filter_map(Recognised::skip_notice).collect();
    report.questions.extend(found.iter().filter_map(|it| skipped_sheet(it, options)));
    found.retain(|it| it.table().is_some());
    if found.is_empty() {
        let asked = asking(&report.questions, &known.given_layout(options));
        return Err(asked.unwrap_or_else(|| nothing_recognised(report.format, skipped)));
    }
    found.sort_by_key(|it| it.table().map(Table::rank));
    let types = UsedTypes::find(&found, known.lookup.as_deref())?;

    let (mut errors, mut names, mut period) = (Vec::new(), Vec::new(), PeriodUse::default());
    for found in found {
        let Recognised { index, name, .. } = found;
        let (sheet, rows) = read_sheet(found, options, &types, file.calendar, &mut known, budget)
            .map_err(|error| in_sheet(name, error))?;
        for (earlier, name) in import.sheets.iter().zip(&names) {
            legs::check_versions(&sheet, &rows, (earlier, *name));
        }
        names.push(name);
        let findings = sheet.findings.take();
        period.add(name, findings.given_days);
        if !options.skips_errors && findings.questions.is_empty() {
            errors.extend(findings.error().map(|it| in_sheet(name, it)));
        }
        let summary = summary(&sheet, &rows, &findings.readings, report.format);
        let messages = findings.messages();
        import.messages.extend([summary].into_iter().chain(messages).map(|it| in_sheet(name, it)));
        import.sheets.push(Rows { sheet: index, ..rows });
        report.add_findings(index, name, findings);
    }
    if !options.has_edits && import.sheets.iter().all(|it| !it.is_edit) {
        legs::join_across_sheets(&mut import.sheets);
    }
    report.flight_dates = flight_dates(&import.sheets).map(|(from, to)| (date(from), date(to)));
    import.messages.extend(skipped);

    report.questions.extend(period.question());
    errors.extend(period.error(file.calendar.period, flight_dates(&import.sheets)));

    let given = known.given_layout(options);
    combined(asking(&report.questions, &given).into_iter().chain(errors)).map_or(Ok(import), Err)
}

/// Returns the error for a file all of whose sheets are `skipped`.
fn nothing_recognised(format: Format, skipped: Vec<SqlError>) -> SqlError {
    let error = if format == Format::Csv {
        unrecognised()
    } else {
        bad_file("the workbook has no sheet that can be imported")
    };
    let skipped: Vec<String> = skipped.into_iter().map(|it| it.message).collect();
    let hint = "Add known headings, or select the table and its columns with LAYOUT.";
    SqlError {
        detail: Some(skipped.join("\n")).filter(|it| !it.is_empty()),
        ..error.with_hint(hint).with_remedy(Remedy::SetLayout)
    }
}

fn read_sheet<'g>(
    mut found: Recognised<'g>,
    options: &'g Options,
    types: &'g UsedTypes,
    calendar: Calendar,
    known: &mut Known,
    budget: &mut Budget<'_>,
) -> Result<(Sheet<'g>, Rows)> {
    let assignment =
        std::mem::replace(&mut found.assignment, Err("")).map_err(SqlError::internal)?;
    let head_rows = found.head_rows;
    let (lacks_rows, is_beside_legs) =
        (found.removed_rows().is_some(), found.edited_rows.is_some());
    let is_inferred = assignment.is_inferred || found.is_secondary;
    let mut sheet = Sheet::new(found, assignment.table, options, calendar);
    sheet.respell(types);
    if sheet.is_whole_schedule() {
        sheet.check_whole_schedule()?;
    }
    if options.is_complete {
        check_unread_rows(&sheet, head_rows)?;
    }
    check_quoted_rows(&sheet, head_rows)?;
    let is_complete = check_required(&sheet, &known.fleet, head_rows..sheet.grid.lines.len());
    sheet.calendar.order = sheet.date_order();
    sheet.calendar.swaps_iso_dates = sheet.layout.swapped_dates == Some(true);
    check_rivals(&sheet, &assignment.ties);
    assignment.doubtful.into_iter().for_each(|at| check_doubtful(&sheet, &sheet.fields[at]));
    check_name(&sheet);
    check_hidden_rows(&sheet);
    check_struck_rows(&sheet);
    let mut rows = match sheet.table.has_legs() {
        true => legs::read(&sheet, known, budget)?,
        false if is_complete => plain::read(&sheet, known, budget)?,
        false => Rows::new(sheet.table, Vec::new()),
    };
    check_unused(&sheet);
    check_table(&sheet, &rows, is_inferred);
    (rows.export.lacks_rows, rows.export.is_beside_legs) = (lacks_rows, is_beside_legs);
    Ok((sheet, rows))
}

/// Returns the notice that states how a sheet was read.
fn summary(sheet: &Sheet<'_>, rows: &Rows, readings: &List, format: Format) -> SqlError {
    let column = |field: &Field<'_>| {
        Some(format!(
            "{} as {}",
            quoted(if field.heading.is_empty() { &field.key } else { field.heading }),
            field.column()?.name
        ))
    };
    let columns = format!(
        "Columns: {}.",
        sheet.read_fields().filter_map(column).collect::<Vec<_>>().join(", ")
    );
    let legs = if rows.count() == rows.lines.len() {
        String::new()
    } else {
        format!(", with {}", counted_plain(rows.count(), "leg", "legs"))
    };
    let message = format!(
        "read {} of {} as {}{legs}",
        counted_plain(rows.lines.len(), "row", "rows"),
        format.noun(),
        sheet.table.name
    );
    Topic::Reading
        .message(SqlState::SUCCESSFUL_COMPLETION, message)
        .with_detail(format!("{columns}\n{}", readings.detail()).trim_end())
}

fn unrecognised() -> SqlError {
    bad_file("the type of the file was not recognised").with_hint(
        "Use an SSIM file, SSM or ASM messages, a workbook or a CSV file. \
         Extract a compressed file first.",
    )
}
