//! Accounts for the columns and rows whose use is not certain. Each is listed as ignored, or becomes a question.

use rotabase_values::error::SqlState;
use rotabase_values::wording::counted_plain;

use crate::field::{Distinct, Field, Role, any_moment};
use crate::findings::{listed, quoted};
use crate::layout::{ColumnLayout, IGNORED, Layout, column_letters};
use crate::notation::MIXED;
use crate::report::Choice;
use crate::row_dates::RowDates;
use crate::sheet::{First, Sheet};
use crate::tables::{Column, ColumnId, Kind, TableId, Usage, WEEKDAY_COLUMNS};
use crate::time_modes::ends_in_half_day;
use crate::values::days::DAYS;
use crate::values::times::TIMES;
use crate::values::{is_digits, whole_number};
use crate::words::{Stage, folded};

/// The maximum number of columns or values that a question offers.
pub(crate) const OFFERED_MAX: usize = 5;

/// The maximum number of questions about unused columns. A sheet with more has another shape than a table.
const QUESTIONS_MAX: usize = 40;

/// The fewest rows that show a column to be of another kind than its heading specifies.
const JUDGED_ROWS_MIN: usize = 10;

/// The fewest missing columns of legs with which a sheet of registrations may be a fleet list.
const FLEET_LACKS_MIN: usize = 3;

/// Returns whether a value marks its row as not operating.
fn is_cancelled(text: &str) -> bool {
    let text = folded(text);
    matches!(text.as_str(), "cnl" | "cnx" | "cxl" | "xld" | "deleted" | "inactive" | "suspended")
        || ["cancel", "annul", "anulad", "gestrichen"].iter().any(|it| text.starts_with(it))
}

fn is_false(text: &str) -> bool {
    matches!(folded(text).trim_start_matches('0'), "" | "n" | "no" | "false")
}

impl Sheet<'_> {
    /// Asks for the required columns that the sheet lacks. Returns whether it has all.
    pub(crate) fn check_required(&self) -> bool {
        let is_numbered = |id| id == ColumnId::FlightNumber && self.numbers_flights();
        let missing = self.table.missing(|id| self.has(id) || is_numbered(id));
        // The first choices of all questions form one layout, so each proposes another field.
        let mut proposed = Vec::new();
        for column in &missing {
            let fields = self.fields_for(column, &proposed);
            proposed.extend(fields.first().map(|it| it.at));
            let mut choices: Vec<Choice> =
                fields.iter().map(|it| self.choice_to_use(it, column)).collect();
            if choices.is_empty() {
                let layout = Layout::of_column("HEADING", ColumnLayout::named(column.name));
                let text = "No column has such values. Add one, or select it by its heading or letter, as in";
                choices.push(self.choice(text, layout).into_example());
            }
            if self.read_fields().next().is_none() && self.layout.heading_line.is_none() {
                let layout = Layout { heading_line: Some(0), ..Layout::default() };
                choices.push(self.choice("The file has no headings", layout));
            }
            if column.id == ColumnId::FlightNumber && self.table.has_legs() {
                let layout = Layout { number_flights_from: Some(1), ..Layout::default() };
                choices.push(self.choice("The legs have no flight numbers. Number them", layout));
            }
            if missing.len() >= FLEET_LACKS_MIN && self.has(ColumnId::Registration) {
                let table = Some(TableId::Airplanes.name().to_owned());
                let layout = Layout { table, ..Layout::default() };
                choices.push(self.choice("The rows are a fleet list", layout));
            }
            choices.extend(self.choice_to_skip());
            let text = format!("{} needs the column {}", self.table.title, column.title());
            self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::NotCustomary);
        }
        if self.options.skips_errors && self.rows.len() >= JUDGED_ROWS_MIN {
            self.read_fields().for_each(|field| self.check_kind(field));
        }
        missing.is_empty()
    }

    /// Asks about a required column that would make `ON_ERROR ignore` skip most rows.
    fn check_kind(&self, field: &Field<'_>) {
        let Some(column) = field.column().filter(|it| {
            it.usage == Usage::Required
                && field.choices.column.is_none()
                && !field.fits(it, &self.calendar)
        }) else {
            return;
        };
        let mut own = self.choice_to_use(field, column);
        own.text.push_str(", and skip the rows with other values");
        let mut choices = vec![own];
        choices
            .extend(self.fields_for(column, &[]).iter().map(|it| self.choice_to_use(it, column)));
        let text =
            format!("most values in {} are not of the kind {}", field.name(), column.title());
        self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::Customary);
    }

    /// Returns the unused fields whose values fit a column, with the likeliest first and those at the positions `taken` last.
    pub(crate) fn fields_for(&self, column: &'static Column, taken: &[usize]) -> Vec<&Field<'_>> {
        let unused = self.fields.iter().filter(|it| it.column().is_none() && !it.is_empty());
        let mut fields: Vec<_> = unused.filter(|it| it.fits(column, &self.calendar)).collect();
        let is_likely = |field: &Field<'_>| match column.kind {
            Kind::Time(_) => field.is_mostly(|text| any_moment(text, &self.calendar).is_some()),
            _ => field.has_shape_of(column.id),
        };
        fields.sort_by_cached_key(|it| (taken.contains(&it.at), !is_likely(it)));
        fields.truncate(OFFERED_MAX);
        fields
    }

    /// Asks whether the values under a heading such as "Aircraft" are registrations.
    pub(crate) fn check_doubtful(&self, field: &Field<'_>) {
        let Some(column) = field.column() else { return };
        let mut choices = vec![self.choice_to_use(field, column), self.choice_to_ignore(field)];
        choices[0].text.push_str(", and register the unknown airplanes");
        choices[1].text.push_str(", because it has aircraft types");
        let text = format!("{} can have registrations or aircraft types", field.name());
        self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::Customary);
    }

    pub(crate) fn check_hidden_rows(&self) {
        let mut hidden = self
            .rows
            .iter()
            .map(|row| self.grid.lines[*row])
            .filter(|line| self.grid.is_hidden(*line));
        let Some(first) = hidden.next().filter(|_| self.layout.hidden_rows.is_none()) else {
            return;
        };
        let text = format!(
            "{} hidden or filtered out",
            counted_plain(hidden.count() + 1, "row is", "rows are")
        );
        let choice = |verb: &str, loads| {
            self.choice(
                format!("{verb} the hidden rows, such as line {first}"),
                Layout { hidden_rows: Some(loads), ..Layout::default() },
            )
        };
        let mut choices = vec![choice("Load", true)];
        choices.extend((!self.is_whole_schedule()).then(|| choice("Skip", false)));
        self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::Customary);
    }

    /// Asks about struck-through rows, which planners use for cancelled flights and for finished work alike.
    pub(crate) fn check_struck_rows(&self) {
        if self.layout.struck_rows.is_some() {
            return;
        }
        let mut struck = self.rows.iter().filter(|row| self.is_struck(**row));
        let Some(first) = struck.next().map(|row| self.grid.lines[*row]) else { return };
        let rows = counted_plain(struck.count() + 1, "row has", "rows have");
        let choice = |verb: &str, loads| {
            let layout = Layout { struck_rows: Some(loads), ..Layout::default() };
            self.choice(format!("{verb} these rows, such as line {first}"), layout)
        };
        let choices = vec![choice("Load", true), choice("Skip", false)];
        let text = format!("{rows} struck-through values");
        self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::Customary);
    }

    /// Asks whether to load a sheet whose name marks its rows as not operating.
    pub(crate) fn check_name(&self) {
        let is_suspect = |name: &&str| {
            let mut words = name.split(|it: char| !it.is_alphanumeric());
            words.any(|it| is_cancelled(it) || it.eq_ignore_ascii_case("old"))
        };
        if self.layout.table.is_none() && self.name.as_ref().is_some_and(is_suspect) {
            self.ask_to_load(
                "the name of the sheet suggests that its rows do not apply".to_owned(),
            );
        }
    }

    /// Asks whether the sheet is loaded or skipped.
    pub(crate) fn ask_to_load(&self, text: String) {
        let layout = Layout { table: Some(self.table.name.to_owned()), ..Layout::default() };
        let choices =
            [self.choice("Load the sheet", layout)].into_iter().chain(self.choice_to_skip());
        self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices.collect(), First::Customary);
    }

    /// Returns the choice to skip a sheet of a workbook.
    pub(crate) fn choice_to_skip(&self) -> Option<Choice> {
        let layout = Layout { table: Some(IGNORED.to_owned()), ..Layout::default() };
        self.name.map(|_| self.choice("Skip the sheet", layout))
    }

    /// Lists the columns that are not stored, and asks about those that could change the meaning of a row.
    pub(crate) fn check_unused(&self) {
        let is_export = self.has(ColumnId::Revision) || self.has(ColumnId::ExportStamp);
        let asked = || self.findings.borrow().questions.len();
        for field in self.fields.iter().filter(|it| !it.is_empty()) {
            let reason = match field.role {
                Role::Used(column) if column.is_imported() => continue,
                Role::Used(column) if column.usage == Usage::ReadOnly && is_export => {
                    self.state_reading(format!("The values in {} are ignored.", field.name()));
                    continue;
                }
                Role::Used(_) => "read-only".to_owned(),
                Role::Ignored => "as the layout states".to_owned(),
                Role::Twin(column) => self.field(column.id).map_or_else(
                    || "not needed".to_owned(),
                    |it| format!("{} is used instead", it.name()),
                ),
                Role::Unfit(column) => format!("its values are not of the kind {}", column.title()),
                Role::Unused(_) => "no column selected".to_owned(),
            };
            let count: usize =
                field.values.iter().filter(|it| !it.text().is_empty()).map(|it| it.count).sum();
            let name = if field.heading.is_empty() {
                String::new()
            } else {
                format!(" {}", quoted(field.heading))
            };
            self.findings.borrow_mut().ignored.add_column(format!(
                "column {}{name} ({reason}): {}",
                column_letters(field.at),
                counted_plain(count, "value", "values")
            ));
            let Some(example) = field.texts().next().map(|it| self.example(field, it.row)) else {
                continue;
            };
            self.warn_if_lost(field, &example);
            match field.role {
                // The heading explains these values, so they raise no question.
                Role::Unfit(column)
                    if matches!(
                        column.kind,
                        Kind::AircraftType | Kind::Registration | Kind::BlockTime | Kind::Offset
                    ) && field.meaning.words != ["type"] => {}
                Role::Unused(_) | Role::Unfit(_)
                    if asked() < QUESTIONS_MAX
                        && field.choices.skip.is_empty()
                        && !self.check_status(field) =>
                {
                    self.check_content(field, &example);
                }
                _ => {}
            }
        }
    }

    /// Asks which rows operate, if the column has statuses that matter. Returns whether it has asked.
    fn check_status(&self, field: &Field<'_>) -> bool {
        let meaning = &field.meaning;
        let is_suspect = |value: &&Distinct<'_>| match () {
            () if meaning.has_any(&["cancelled", "stops"]) => !is_false(value.text()),
            () if meaning.has("active") => is_false(value.text()),
            () => is_cancelled(value.text()),
        };
        let suspects: Vec<&Distinct<'_>> =
            field.texts().filter(is_suspect).take(OFFERED_MAX * OFFERED_MAX).collect();
        let groups: Vec<Vec<&Distinct<'_>>> = match suspects.len() {
            0 if meaning.has("status") && field.texts().nth(1).is_some() => {
                field.texts().take(OFFERED_MAX).map(|it| vec![it]).collect()
            }
            0 => return false,
            _ => vec![suspects],
        };
        let skipping = |values: &Vec<&Distinct<'_>>| {
            let count: usize = values.iter().map(|it| it.count).sum();
            let text = format!(
                "Skip {} with {}",
                counted_plain(count, "row", "rows"),
                listed(values.iter().map(|it| quoted(it.text())))
            );
            self.choice_for(
                text,
                &[field],
                &ColumnLayout {
                    skip: values.iter().map(|it| it.text().to_owned()).collect(),
                    ..ColumnLayout::default()
                },
            )
        };
        let mut choices = vec![self.choice_to_ignore(field)];
        choices[0].text.push_str(", and load all rows");
        choices.extend(groups.iter().map(skipping));
        let text = format!(
            "{} may exclude rows, such as that with {}",
            field.name(),
            self.example(field, groups[0][0].row)
        );
        self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::Customary);
        true
    }

    /// Returns whether a column could have the days of operation of a sheet whose flights would otherwise be daily.
    fn may_have_missing_days(&self, field: &Field<'_>) -> bool {
        let has_days = [ColumnId::DayOfOrigin, ColumnId::Day]
            .iter()
            .chain(&WEEKDAY_COLUMNS)
            .any(|it| self.has(*it));
        if has_days
            || self.field(ColumnId::DepartureTime).is_some_and(|it| it.is_dated(&self.calendar))
        {
            return false;
        }
        // Shorter numbers are more often terminals or gates.
        field.meaning.has_any(&["day", "week", "frequency"])
            || field.texts().all(|it| DAYS.read_as(MIXED, it.text(), &self.calendar).is_some())
                && field.texts().any(|it| whole_number(it.text()).len() > 2)
    }

    /// Asks about a column of dates, times or days that the table does not use. Estimated and actual times need no question.
    fn check_content(&self, field: &Field<'_>, example: &str) {
        let (meaning, calendar) = (&field.meaning, &self.calendar);
        if meaning.stage >= Stage::Estimated || meaning.has("delay") {
            return;
        }
        // A bare number can be anything, unless the heading calls it a date or a time.
        let is_named = meaning.has_any(&["date", "time", "period"])
            && !meaning.has_any(&["ground", "block", "zone", "offset"]);
        let is_number = |text: &str| is_digits(whole_number(text)) || text.parse::<f64>().is_ok();
        let is_timed = |text: &str| match any_moment(text, calendar) {
            Some(_) => is_named || !is_number(text),
            None => is_named && TIMES.admits(text, calendar) || calendar.dates(text).is_some(),
        };
        let is_days = |text: &str| {
            DAYS.admits(text, calendar)
                && (text.len() == 7 || !is_number(text) && text.len() > 2)
                && !text.contains(':')
        };
        let marks = || WEEKDAY_COLUMNS.iter().filter_map(|id| self.field(*id));
        let is_mark = |text: &str| marks().any(|it| it.texts().any(|it| it.text() == text));
        let only_warns = || field.has_dotted_timestamps(calendar) || self.is_mere_record(field);
        let (what, kinds): (&str, &[Kind]) = match field.role {
            Role::Unused(Some(column)) => {
                ("values that may matter", std::slice::from_ref(&column.kind))
            }
            _ if field.is_mostly(is_timed) && only_warns() => {
                let name = field.name();
                return self.doubt(|| {
                    format!("{name} is ignored, but has dates or times, such as {example}")
                });
            }
            _ if field.is_mostly(is_timed) => (
                "dates or times",
                &[Kind::Date, Kind::Instant, Kind::Clock, Kind::BlockTime, Kind::Minutes],
            ),
            _ if field.is_mostly(|it| it.len() <= 4 && ends_in_half_day(it))
                || meaning.words == ["a", "p"] =>
            {
                ("halves of a day, which must be moved into the cells of the times", &[])
            }
            _ if self.table.has_legs()
                && !self.has(ColumnId::DaysOfOperation)
                && (field.is_mostly(is_days) || self.may_have_missing_days(field)) =>
            {
                ("values that may be days of the week", &[Kind::Days])
            }
            _ if (1..7).contains(&marks().count()) && field.is_mostly(is_mark) => {
                ("marks like the columns of weekdays", &[Kind::Mark])
            }
            _ => return,
        };
        let text = format!("{} is not used, but has {what}, such as {example}", field.name());
        self.ask(
            SqlState::BAD_COPY_FILE_FORMAT,
            text,
            self.choices_among(field, kinds),
            First::Customary,
        );
    }

    /// Returns the choices to ignore a field, or to use it as a missing column of one of the `kinds`.
    fn choices_among(&self, field: &Field<'_>, kinds: &[Kind]) -> Vec<Choice> {
        let is_wanted = |column: &&Column| match column.kind {
            Kind::Time(_) => kinds.contains(&Kind::Clock),
            kind => kinds.contains(&kind),
        };
        let missing = self.table.columns.iter().filter(is_wanted).filter(|it| !self.has(it.id));
        let fitting =
            missing.filter(|it| field.fits(it, &self.calendar)).take(WEEKDAY_COLUMNS.len());
        let uses = fitting.map(|column| self.choice_to_use(field, column));
        [self.choice_to_ignore(field)].into_iter().chain(uses).collect()
    }

    /// Returns whether a further column of dates or times cannot change the legs: they have scheduled times of their own,
    /// and it has no later date, which could end a period.
    fn is_mere_record(&self, field: &Field<'_>) -> bool {
        let is_scheduled =
            |id| self.field(id).is_some_and(|it| it.meaning.stage < Stage::Estimated);
        let has_end = is_scheduled(ColumnId::ArrivalTime) || is_scheduled(ColumnId::BlockTime);
        let names_schedule = field.meaning.stage == Stage::Scheduled
            || field.meaning.has_any(&["period", "from", "to"]);
        is_scheduled(ColumnId::DepartureTime)
            && has_end
            && !names_schedule
            && !RowDates::read(self).may_precede(field)
    }
}
