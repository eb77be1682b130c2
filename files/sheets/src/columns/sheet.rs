//! A sheet whose table is known: its data rows, and the means to report on them.

use std::cell::RefCell;
use std::collections::BTreeMap;

use rotabase_values::error::{Result, SqlError, SqlState};
use rotabase_values::wording::counted_plain;

use crate::cells::codes::is_unassigned;
use crate::cells::{Calendar, CellKind, Grid};
use crate::error::{bad_file, is_about_row};
use crate::headings::{Field, Recognised, Role, names};
use crate::options::Options;
use crate::options::layout::{
    CODE_PLACEHOLDER, ColumnLayout, IGNORED, Layout, VALUES_MAX, column_letters,
};
use crate::report::{Answer, Choice, Findings, Question, quoted};
use crate::tables::{Column, ColumnId, Kind, Table, TableId, Usage};

/// The words that begin a row of totals.
const TOTALS: [&str; 6] = ["total", "totals", "subtotal", "grand total", "summe", "gesamt"];

/// The maximum number of titles and notes that are searched for a time mode.
const NOTES_MAX: usize = 100;

/// The maximum number of columns or values that a question offers.
pub(crate) const OFFERED_MAX: usize = 5;

pub(crate) const REPEATED_HEADINGS: &str = "repeated headings";

/// The reason to ignore a line such as `SOLD` in a fleet list, which can also be an airplane.
pub(crate) const WORD_ROW: &str = "a single word";

/// The reasons to ignore a line that may be the title of a section.
pub(crate) const TEXT_ROWS: [&str; 3] =
    ["no value in an imported column", "a single value", WORD_ROW];

/// The reason for which a layout skips a row.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Skip {
    /// The field at this position has one of its skipped values.
    ByField(usize),
    Hidden,
    Struck,
}

pub(crate) struct Sheet<'g> {
    pub(crate) name: Option<&'g str>,
    pub(crate) table: &'static Table,
    pub(crate) options: &'g Options,
    pub(crate) layout: &'g Layout,
    pub(crate) grid: &'g Grid,
    pub(crate) fields: Vec<Field<'g>>,
    /// The rows of the grid that have data.
    pub(crate) rows: Vec<usize>,
    /// The texts of the title and of the notes between and below the rows.
    pub(crate) notes: Vec<&'g str>,
    pub(crate) calendar: Calendar,
    pub(crate) findings: RefCell<Findings>,
}

impl<'g> Sheet<'g> {
    /// Separates the data rows from titles, totals, notes and the rows that the layout skips.
    pub(crate) fn new(
        found: Recognised<'g>,
        table: &'static Table,
        options: &'g Options,
        calendar: Calendar,
    ) -> Self {
        let Recognised { name, grid, layout, head_rows, fields, edited_rows, .. } = found;
        let (rows, notes, findings) = Default::default();
        let mut sheet =
            Self { name, table, options, layout, grid, fields, rows, notes, calendar, findings };
        let (mut rows, mut notes, mut text_rows) = (Vec::new(), Vec::new(), Vec::new());
        let mut skipped: BTreeMap<Skip, u64> = BTreeMap::new();
        let read: Vec<&Field<'_>> = sheet.read_fields().collect();
        let is_word_odd = sheet.lists_registrations_with_signs();
        for row in 0..grid.lines.len() {
            let is_in_head = row < head_rows;
            let is_unedited =
                !is_in_head && edited_rows.as_ref().is_some_and(|it| !it.contains(&row));
            if row + 1 == head_rows || is_unedited {
                continue;
            }
            let ignored =
                if is_in_head { Some("title") } else { sheet.reason_to_ignore(row, &read) };
            let ignored =
                ignored.or_else(|| (is_word_odd && sheet.is_word(row)).then_some(WORD_ROW));
            let is_text = ignored.is_some_and(|it| TEXT_ROWS.contains(&it));
            if let Some(reason) = ignored.filter(|_| !is_text || layout.text_rows != Some(true)) {
                let Some((_, text)) = grid.texts(row).next() else { continue };
                text_rows.extend((!sheet.is_skipped(row)).then_some((row, reason)));
                sheet.ignore(|| format!("line {} ({reason}): {}", grid.lines[row], quoted(text)));
                notes.extend(grid.texts(row).map(|(_, text)| text).take(NOTES_MAX - notes.len()));
            } else if let Some(skip) = sheet.reason_to_skip(row) {
                *skipped.entry(skip).or_default() += 1;
            } else {
                rows.push(row);
            }
        }
        for (skip, count) in skipped {
            let reason = match skip {
                Skip::ByField(at) => format!("skipped by {}", sheet.fields[at].name()),
                Skip::Hidden => "hidden".to_owned(),
                Skip::Struck => "struck through".to_owned(),
            };
            sheet.ignore(|| format!("{} ({reason})", counted_plain(count, "row", "rows")));
        }
        sheet.fields.iter_mut().for_each(|field| field.count(rows.iter().copied()));
        let sheet = Self { rows, notes, ..sheet };
        sheet.check_text_rows(&text_rows);
        sheet
    }

    /// Returns whether the sheet is a fleet list in which most registrations have a hyphen or a digit.
    fn lists_registrations_with_signs(&self) -> bool {
        let field = self.field(ColumnId::Registration).filter(|_| !self.is_export());
        self.table.id == TableId::Airplanes
            && field.is_some_and(|it| !it.is_mostly(|text| text.chars().all(char::is_alphabetic)))
    }

    /// Returns whether a row has only one word, other than `TBA`.
    fn is_word(&self, row: usize) -> bool {
        let mut texts = self.grid.texts(row).map(|(_, text)| text);
        let Some(word) = texts.next() else { return false };
        word.chars().all(char::is_alphabetic) && !is_unassigned(word) && texts.all(|it| it == word)
    }

    fn reason_to_skip(&self, row: usize) -> Option<Skip> {
        let skips =
            |field: &Field<'_>| field.choices.skip.iter().any(|it| it == field.value(row).text());
        if let Some(at) = self.fields.iter().position(skips) {
            Some(Skip::ByField(at))
        } else if self.layout.hidden_rows == Some(false)
            && self.grid.is_hidden(self.grid.lines[row])
        {
            Some(Skip::Hidden)
        } else if self.layout.struck_rows == Some(false) && self.is_struck(row) {
            Some(Skip::Struck)
        } else {
            None
        }
    }

    /// Returns whether the layout excludes a row.
    pub(crate) fn is_skipped(&self, row: usize) -> bool {
        self.reason_to_skip(row).is_some()
    }

    /// Returns whether an imported value of a row is struck through.
    pub(crate) fn is_struck(&self, row: usize) -> bool {
        let (struck, line) = (&self.grid.struck, self.grid.lines[row]);
        !struck.is_empty()
            && self.read_fields().any(|it| struck.binary_search(&(line, it.at)).is_ok())
    }

    /// Returns whether legs without a flight number get one.
    pub(crate) fn numbers_flights(&self) -> bool {
        self.table.has_legs() && self.layout.number_flights_from.is_some()
    }

    /// Returns whether the sheet has a column that only Rotabase writes.
    pub(crate) fn is_export(&self) -> bool {
        [ColumnId::Id, ColumnId::Revision, ColumnId::ExportStamp].into_iter().any(|id| self.has(id))
    }

    /// Returns whether a row has flights on several dates.
    pub(crate) fn is_periodic(&self) -> bool {
        let is_dated = || {
            self.has(ColumnId::DayOfOrigin)
                || self.has(ColumnId::Day)
                || self.field(ColumnId::DepartureTime).is_some_and(|it| it.is_dated(&self.calendar))
        };
        let is_one_day = self.calendar.period.is_some_and(|(first, last)| first == last);
        self.table.id == TableId::Timetable || self.table.has_legs() && !is_one_day && !is_dated()
    }

    /// Returns the fields whose cells the table reads.
    pub(crate) fn read_fields(&self) -> impl Iterator<Item = &Field<'g>> {
        self.fields.iter().filter(|it| it.column().is_some_and(Column::is_imported))
    }

    fn reason_to_ignore(&self, row: usize, read: &[&Field<'_>]) -> Option<&'static str> {
        let mut values = read.iter().map(|it| it.value(row)).filter(|it| !it.text().is_empty());
        let Some(first) = values.next() else { return Some(TEXT_ROWS[0]) };
        // A merged cell repeats its value.
        let is_single = first.cell.kind != CellKind::Fault
            && values.clone().all(|it| it.text() == first.text());
        let has_legs = self.table.has_legs();
        // A code has no spaces, whereas the name of a rotation can.
        let has_code_key = matches!(self.table.id, TableId::Airports | TableId::Airplanes);

        if self.begins_like_total(row) {
            let is_required =
                |field: &Field<'_>| field.column().is_some_and(|it| it.usage == Usage::Required);
            let is_incomplete =
                read.iter().any(|it| is_required(it) && it.value(row).text().is_empty());
            let other_values = values.filter(|it| it.text() != first.text()).count();
            let is_too_short_for_leg = has_legs && other_values <= 1;
            if is_incomplete || has_code_key || is_too_short_for_leg {
                return Some("total");
            }
        }
        let is_phrase = has_code_key && first.text().contains(' ');
        if is_single && read.len() > 1 && (has_legs || is_phrase) {
            return Some(TEXT_ROWS[1]);
        }
        let repeats_headings = read.iter().all(|it| it.value(row).text() == it.heading);
        (repeats_headings && self.table.id != TableId::Rotations).then_some(REPEATED_HEADINGS)
    }

    /// Returns whether the first value of a row begins with one of [`TOTALS`].
    pub(crate) fn begins_like_total(&self, row: usize) -> bool {
        let mut texts = self.fields.iter().map(|it| it.value(row).text());
        let label = texts.find(|it| !it.is_empty()).unwrap_or_default();
        TOTALS.iter().any(|total| {
            let Some((word, rest)) = label.split_at_checked(total.len()) else { return false };
            word.eq_ignore_ascii_case(total) && (rest.is_empty() || rest.starts_with([' ', ':']))
        })
    }

    /// Fails if the fields of a CSV line have shifted.
    fn check_width(&self, row: usize) -> Result<()> {
        let (Some(width), line) = (self.grid.widths.get(row), self.grid.lines[row]) else {
            return Ok(());
        };
        if let Some(field) = self.read_fields().find(|it| it.at >= usize::from(*width)) {
            let heading = field.heading;
            return Err(bad_file(format!("missing data for column \"{heading}\" in line {line}")));
        }
        let surplus = self
            .fields
            .iter()
            .rev()
            .take_while(|it| it.heading.is_empty() && matches!(it.role, Role::Unused(_)));
        match surplus
            .filter(|it| self.layout.heading_line != Some(0) && !it.value(row).text().is_empty())
            .last()
        {
            Some(field) => Err(bad_file(format!(
                "line {line} has a value in column {}, which has no heading",
                field.at + 1
            ))
            .with_hint("Add the heading, or remove the value.")),
            None => Ok(()),
        }
    }

    /// Makes a bad row of each row that has the same cell as `row`.
    pub(crate) fn refuse(&self, field: &Field<'_>, row: usize, cause: String) {
        let at = self.fields.partition_point(|it| it.at < field.at);
        self.findings.borrow_mut().refused.entry(at).or_default().insert(field.id(row), cause);
    }

    /// Fails if a cell of the row was [refused](Self::refuse).
    pub(crate) fn check_cells(&self, row: usize) -> Result<()> {
        for (at, causes) in &self.findings.borrow().refused {
            let field = &self.fields[*at];
            if let Some(cause) = causes.get(&field.id(row)) {
                let message = format!("{}: {cause}", self.place(field, row));
                return Err(SqlError::new(state_of(field), message));
            }
        }
        Ok(())
    }

    /// Calls `read` for each data row, and records its error as a bad row. A limit or a cancellation ends the sheet.
    pub(crate) fn each_row(&self, mut read: impl FnMut(usize) -> Result<()>) -> Result<()> {
        for row in &self.rows {
            match self
                .check_width(*row)
                .and_then(|()| self.check_cells(*row))
                .and_then(|()| read(*row))
            {
                Err(error) if is_about_row(&error) => {
                    self.check_later_headings(*row);
                    self.findings.borrow_mut().bad_row(self.grid.lines[*row], error);
                }
                other => other?,
            }
        }
        Ok(())
    }

    /// Returns the field of the table's column `id`, if the sheet has it.
    pub(crate) fn field(&self, id: ColumnId) -> Option<&Field<'g>> {
        self.fields.iter().find(|it| it.is_used_as(id))
    }

    pub(crate) fn has(&self, id: ColumnId) -> bool {
        self.field(id).is_some()
    }

    /// Names a cell for a message.
    pub(crate) fn place(&self, field: &Field<'_>, row: usize) -> String {
        let line = self.grid.lines[row];
        let heading = if field.heading.is_empty() {
            String::new()
        } else {
            format!(" ({})", field.heading.replace(char::is_control, " "))
        };
        match self.name {
            Some(_) => format!("cell {}{line}{heading}", column_letters(field.at)),
            None => format!("line {line}, column {}{heading}", field.at + 1),
        }
    }

    /// Quotes a cell with its line, as in `"0805" in line 2`.
    pub(crate) fn example(&self, field: &Field<'_>, row: usize) -> String {
        // The text of a workbook's date has seconds and milliseconds, which its user does not see.
        let text = field.value(row).text();
        let shown = text.strip_suffix(":00.000").filter(|it| it.contains(':')).unwrap_or(text);
        format!("{} in line {}", quoted(shown), self.grid.lines[row])
    }

    pub(crate) fn ignore(&self, part: impl FnOnce() -> String) {
        self.findings.borrow_mut().ignored.add(part);
    }

    pub(crate) fn state_reading(&self, sentence: String) {
        self.findings.borrow_mut().readings.add(|| sentence);
    }

    /// Records a question. The caller continues with any reading, to find the other questions.
    pub(crate) fn ask(&self, text: String, choices: Vec<Choice>) {
        self.ask_as(SqlState::BAD_COPY_FILE_FORMAT, text, choices);
    }

    /// Like [`Self::ask`], with another SQLSTATE.
    pub(crate) fn ask_as(&self, state: SqlState, text: String, choices: Vec<Choice>) {
        let question = Question { state, ..Question::new(self.name, text, choices) };
        self.findings.borrow_mut().questions.push(question);
    }

    pub(crate) fn has_questions(&self) -> bool {
        !self.findings.borrow().questions.is_empty()
    }

    /// Returns the choice of a layout for this sheet.
    pub(crate) fn choice(&self, text: impl Into<String>, layout: Layout) -> Choice {
        Choice::new(text, Answer::Layout(Box::new(layout.for_sheet(self.name))))
    }

    /// Returns the choice that gives the same `choices` to several fields.
    pub(crate) fn choice_for(
        &self,
        text: impl Into<String>,
        fields: &[&Field<'_>],
        choices: &ColumnLayout,
    ) -> Choice {
        self.choice(text, layout_for(fields, choices))
    }

    /// Returns an example that reads a field as a column, with a blank for each of its values.
    pub(crate) fn choice_to_fill_in(
        &self,
        text: String,
        field: &Field<'_>,
        id: ColumnId,
    ) -> Choice {
        let texts = field.texts().take(VALUES_MAX);
        let values = texts.map(|it| (it.text().to_owned(), CODE_PLACEHOLDER.to_owned())).collect();
        let choices = ColumnLayout { values, ..ColumnLayout::named(id.name()) };
        self.choice_for(text, &[field], &choices).into_example()
    }

    /// The `consequence` completes "Ignore the column, and …".
    pub(crate) fn choice_to_ignore(&self, field: &Field<'_>, consequence: &str) -> Choice {
        let text = format!("Ignore {}, and {consequence}", field.name());
        self.choice_for(text, &[field], &ColumnLayout::named(IGNORED))
    }

    /// Returns the choice that confirms the use of used `fields`, by naming their columns.
    pub(crate) fn choice_to_confirm(&self, text: &str, fields: &[&Field<'_>]) -> Choice {
        let mut layout = Layout::default();
        for field in fields {
            let named = ColumnLayout::named(field.column().map_or(IGNORED, |it| it.name));
            layout.merge(&layout_for(&[field], &named));
        }
        self.choice(text, layout)
    }

    /// Returns the choice to read a field as `column`, in place of the `replaced` ones.
    pub(crate) fn choice_to_prefer(
        &self,
        field: &Field<'_>,
        column: &Column,
        replaced: &[&Field<'_>],
    ) -> Choice {
        let mut layout = layout_for(&[field], &ColumnLayout::named(column.name));
        layout.merge(&layout_for(replaced, &ColumnLayout::named(IGNORED)));
        self.choice(format!("Read {}, and ignore {}", field.name(), names(replaced)), layout)
    }

    pub(crate) fn choice_to_use(&self, field: &Field<'_>, column: &Column) -> Choice {
        let example = field
            .texts()
            .next()
            .map_or_default(|it| format!(", such as {},", self.example(field, it.row)));
        // A repeated heading does not identify its column.
        let name = if field.key == field.heading {
            field.name()
        } else {
            format!("column {}", column_letters(field.at))
        };
        let text = format!("Read {name}{example} as {}", column.title());
        let own = layout_for(&[field], &ColumnLayout::named(column.name));

        // Without its time of day, a period would end at midnight.
        let Some((clocks, clock)) = self.clocks_beside(field, column) else {
            return self.choice(text, own);
        };
        let mut both = layout_for(&[clocks], &ColumnLayout::named(clock.name));
        both.merge(&own);
        self.choice(format!("{text}, and {} as {}", clocks.name(), clock.title()), both)
    }

    /// Returns the fields without a meaning whose cells suggest a column.
    pub(crate) fn unused_like(&self, id: ColumnId) -> impl Iterator<Item = &Field<'_>> {
        let unused =
            self.fields.iter().filter(|it| matches!(it.role, Role::Unused(None) | Role::Unfit(_)));
        unused.filter(move |it| it.choices.skip.is_empty() && it.has_shape_of(id)).take(OFFERED_MAX)
    }

    /// Returns the unused field with the times of day that complete `dates` as a `column`, and its own column. Their
    /// headings must have the same other words, as "Finish date" and "Finish time" do.
    fn clocks_beside(
        &self,
        dates: &Field<'_>,
        column: &Column,
    ) -> Option<(&Field<'_>, &'static Column)> {
        let clock = match column.id {
            ColumnId::StartsAt => self.table.get(ColumnId::StartTime)?,
            ColumnId::EndsAt => self.table.get(ColumnId::EndTime)?,
            _ => return None,
        };
        if self.has(clock.id) {
            return None;
        }

        let subject = |field: &Field<'_>| {
            let mut words = field.meaning.words.clone();
            words.retain(|it| !matches!(it.as_str(), "date" | "day" | "time"));
            words
        };
        let field = self.fields.iter().find(|it| {
            matches!(it.role, Role::Unused(_))
                && it.at != dates.at
                && !it.is_empty()
                && subject(it) == subject(dates)
                && it.fits(clock, &self.calendar)
        })?;
        Some((field, clock))
    }

    pub(crate) fn choice_of_table(&self, table: &Table) -> Choice {
        let effect = match table.id {
            TableId::Airplanes => ", which registers airplanes and sets their types",
            TableId::MaintenancePeriods => ", during which the airplanes cannot fly",
            _ => "",
        };
        self.choice(format!("Load them as {}{effect}", table.title), Layout::of_table(table.name))
    }

    /// Returns the choice to skip a sheet of a workbook.
    pub(crate) fn choice_to_skip(&self) -> Option<Choice> {
        self.name.map(|_| self.choice("Skip the sheet", Layout::of_table(IGNORED)))
    }
}

/// Returns the layout that gives `choices` to `fields`. It keeps the user's earlier choices, so that it can replace them.
fn layout_for(fields: &[&Field<'_>], choices: &ColumnLayout) -> Layout {
    let own = |field: &&Field<'_>| {
        let mut merged = field.choices.clone();
        merged.merge(choices);
        (field.key.clone(), merged)
    };
    Layout { columns: fields.iter().map(own).collect(), ..Layout::default() }
}

pub(crate) fn state_of(field: &Field<'_>) -> SqlState {
    match field.column().map(|it| it.kind) {
        Some(
            Kind::Date
            | Kind::DatePart
            | Kind::Time(_)
            | Kind::Instant
            | Kind::Clock
            | Kind::Minutes
            | Kind::BlockTime,
        ) => SqlState::INVALID_DATETIME_FORMAT,
        _ => SqlState::INVALID_TEXT_REPRESENTATION,
    }
}
