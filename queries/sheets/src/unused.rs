//! Accounts for the columns and rows whose use is not certain. Each is listed as ignored, or becomes a question.

use rotabase_values::datetime::HOUR;
use rotabase_values::error::SqlState;
use rotabase_values::wording::counted_plain;

use crate::field::{Distinct, Field, Role, any_moment};
use crate::findings::{listed, quoted};
use crate::layout::{ColumnLayout, IGNORED, Layout, column_letters};
use crate::notation::{MIXED, Notation};
use crate::report::Choice;
use crate::row_dates::RowDates;
use crate::sheet::{First, Sheet};
use crate::tables::{Column, ColumnId, Kind, TableId, Usage, WEEKDAY_COLUMNS};
use crate::time_modes::ends_in_half_day;
use crate::values::dates::Calendar;
use crate::values::days::DAYS;
use crate::values::durations::GROUND_TIMES;
use crate::values::times::TIMES;
use crate::values::{is_digits, whole_number};
use crate::words::{Stage, folded};

/// The maximum number of columns or values that a question offers.
pub(crate) const OFFERED_MAX: usize = 5;

/// The maximum number of questions about unused columns. A sheet with more has another shape than a table.
const QUESTIONS_MAX: usize = 40;

const WEEKDAY_MARKS: &str = "marks like the columns of weekdays";

/// The longest value of an unused column that could be a minimum ground time.
const GROUND_TIME_MAX: i64 = 6 * HOUR;

/// Returns whether a value marks its row as not operating.
fn is_cancelled(text: &str) -> bool {
    let text = folded(text);
    matches!(text.as_str(), "cnl" | "cnx" | "cxl" | "xld" | "deleted" | "inactive" | "suspended")
        || ["cancel", "annul", "anulad", "gestrichen"].iter().any(|it| text.starts_with(it))
}

fn is_false(text: &str) -> bool {
    matches!(folded(text).trim_start_matches('0'), "" | "n" | "no" | "false")
}

impl Field<'_> {
    /// Returns whether the heading specifies that the values select the rows that operate.
    pub(crate) fn has_statuses(&self) -> bool {
        self.meaning.has_any(&["status", "cancelled", "active", "stops"])
    }

    /// Returns whether most values are possible ground times, in the unit of the heading if that has one.
    fn may_have_ground_times(&self, calendar: &Calendar) -> bool {
        let is_possible = |time: i64| (0..=GROUND_TIME_MAX).contains(&time);
        let unit = self.meaning.unit;
        let fits = |notation: &Notation<i64>, text: &str| {
            let Some(reading) = (notation.read)(text, calendar) else { return false };
            let is_meant = if unit.is_some() { notation.unit == unit } else { reading.is_likely };
            is_meant && is_possible(reading.value)
        };
        self.is_mostly(|text| match (GROUND_TIMES.plain)(text, calendar) {
            Some(time) => is_possible(time),
            None => GROUND_TIMES.all.iter().any(|it| fits(it, text)),
        })
    }
}

impl Sheet<'_> {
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
        self.check_repeated_weekdays();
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
                        && !self.is_offered_as_clock(field)
                        && !self.check_status(field)
                        && !self.check_weekday(field, &example) =>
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

    /// Asks about a repeated heading in the place of a missing weekday, or warns of it if the column may be a copy.
    fn check_repeated_weekdays(&self) {
        for repeat in self.repeated_weekdays() {
            let Some(column) = self.table.get(WEEKDAY_COLUMNS[repeat.day]) else { continue };
            let (name, letters) = (repeat.misplaced.name(), column_letters(repeat.misplaced.at));
            let text = format!(
                "{name} is repeated, and column {letters} may be meant for {}",
                column.title()
            );
            if !repeat.is_clear {
                self.doubt(|| text);
                continue;
            }

            let ignored = ColumnLayout::named(IGNORED);
            let ignore =
                self.choice_for(format!("Ignore column {letters}"), &[repeat.misplaced], &ignored);
            let choices = vec![ignore, self.choice_to_use(repeat.misplaced, column)];
            // If the misplaced column comes first, the reader has taken its marks for those of the other one.
            let is_ignored = repeat.misplaced.at == repeat.twin.at;
            let first = if is_ignored { First::Compatible } else { First::Arbitrary };
            self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, first);
        }
    }

    /// Asks about a column that marks a missing weekday. Returns whether it has asked.
    fn check_weekday(&self, field: &Field<'_>, example: &str) -> bool {
        let days = self.weekdays_marked_by(field);
        if days.is_empty() {
            return false;
        }

        let columns = days.into_iter().filter_map(|day| self.table.get(WEEKDAY_COLUMNS[day]));
        let mut choices = vec![self.choice_to_ignore(field)];
        choices.extend(columns.map(|it| self.choice_to_use(field, it)));
        let text =
            format!("{} is not used, but has {WEEKDAY_MARKS}, such as {example}", field.name());
        self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::Compatible);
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
        if self.table.id == TableId::Airplanes && !self.may_complete_fleet(field) {
            return self.warn_of_periods(field, example);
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
            _ if self.shares_weekday_marks(field) => (WEEKDAY_MARKS, &[Kind::Mark]),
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

    /// Returns whether an unused column of a fleet list could be its registrations or its missing ground times.
    fn may_complete_fleet(&self, field: &Field<'_>) -> bool {
        matches!(field.role, Role::Unused(Some(it)) if it.kind == Kind::Registration)
            || !self.has(ColumnId::MinimumGroundTime) && field.may_have_ground_times(&self.calendar)
    }

    /// Warns about a fleet list with several columns of dates, which may be a list of checks instead.
    fn warn_of_periods(&self, field: &Field<'_>, example: &str) {
        // Flight hours and cycles can resemble serial dates.
        let has_dates = |it: &Field<'_>| {
            it.texts().any(|it| it.text().parse::<f64>().is_err()) && it.is_dated(&self.calendar)
        };
        if has_dates(field) && self.fields.iter().any(|it| it.at != field.at && has_dates(it)) {
            let name = field.name();
            self.doubt(|| format!("{name} is ignored, but has dates or times, such as {example}"));
        }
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
