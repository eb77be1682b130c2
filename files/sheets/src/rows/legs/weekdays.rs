//! Reads the days of operation, from one column or from one for each weekday.

use std::collections::BTreeMap;

use rotabase_values::error::{Result, SqlState};

use crate::cells::{
    DAYS, EVERY_DAY, LANGUAGES, MIXED, Mark, TimeBase, day_named, days_text, in_timetable,
    is_doubtful, names_days, whole_number,
};
use crate::checks::choices_to_spell_days;
use crate::columns::{Parsed, Sheet};
use crate::headings::{self, Distinct, Field};
use crate::options::layout::{ColumnLayout, DAYS_PLACEHOLDER, IGNORED, Layout, invalid};
use crate::report::quoted;
use crate::tables::{ColumnId, TableId, WEEKDAY_COLUMNS};

/// The maximum number of different cells whose reading is shown.
const EXAMPLES_MAX: usize = 5;

const RANGE_OR_LIST: &str = "can be a range such as Mon-Fri, or a list such as Mon, Fri";

pub(super) enum Weekdays<'s> {
    /// All rows have the same days.
    Fixed(u8),
    Listed(Parsed<'s, u8>),
    /// Columns of marks are used before a list, whose digits can begin on any day.
    Marked(Box<[Parsed<'s, bool>; 7]>),
}

impl<'s> Weekdays<'s> {
    /// Without `has_periods`, each row has a date, and its days serve only to check that.
    pub(super) fn read(sheet: &'s Sheet<'s>, has_periods: bool) -> Result<Self> {
        if !has_periods {
            return Ok(Self::Fixed(EVERY_DAY));
        }

        let weekdays = Self::of_timetable(sheet)?;
        weekdays.state(sheet);
        Ok(weekdays)
    }

    /// Returns whether the flights are daily only because nothing gives their days.
    pub(super) fn are_assumed(&self, sheet: &Sheet<'_>) -> bool {
        matches!(self, Self::Fixed(_)) && sheet.layout.days.is_none() && !sheet.has_questions()
    }

    /// Adds the days to the sheet's notice and report.
    fn state(&self, sheet: &Sheet<'_>) {
        let is_one_day = sheet.calendar.period.is_some_and(|(first, last)| first == last);
        let sentence = match self {
            _ if sheet.rows.is_empty() => return,
            Self::Fixed(days) if sheet.layout.days.is_some() => {
                format!("The layout gives the days of all flights: {}.", listed(*days))
            }
            Self::Fixed(_) if is_one_day => return,
            Self::Fixed(_) => "No column gives days, so all flights are daily.".to_owned(),
            Self::Listed(days) => self.examples(sheet, &[days.field]),
            Self::Marked(marks) => self.examples(sheet, &marks.each_ref().map(|it| it.field)),
        };
        sheet.state_reading(sentence.clone());
        sheet.findings.borrow_mut().days = Some(sentence);
    }

    /// Returns the reading of the first cells of `fields` in alphabetical order, which that of the rows cannot change.
    fn examples(&self, sheet: &Sheet<'_>, fields: &[Option<&Field<'_>>]) -> String {
        let mut examples = BTreeMap::new();
        for &row in &sheet.rows {
            let Ok(days @ 1..) = self.of(row) else { continue };
            let cells: Vec<&str> = fields.iter().flatten().map(|it| it.value(row).text()).collect();
            examples.insert(cells.join(","), days);
            if examples.len() > EXAMPLES_MAX {
                examples.pop_last();
            }
        }

        let shown =
            examples.iter().map(|(cells, days)| format!("{} as {}", quoted(cells), listed(*days)));
        format!("Days: {}.", shown.collect::<Vec<_>>().join("; "))
    }

    fn of_timetable(sheet: &'s Sheet<'s>) -> Result<Self> {
        if let Some(field) = list_of_days(sheet) {
            return read_list(sheet, field).map(Self::Listed);
        }
        if WEEKDAY_COLUMNS.iter().any(|id| sheet.has(*id)) {
            check_signs(sheet);
            return Ok(Self::Marked(Box::new(parse_marks(sheet))));
        }
        if let Some(text) = &sheet.layout.days {
            let days = (DAYS.plain)(text, &sheet.calendar)
                .or_else(|| in_timetable(text, MIXED, &sheet.calendar))
                .or_else(|| DAYS.read_as(MIXED, text, &sheet.calendar))
                .ok_or_else(|| invalid(&format!("{} is not {}", quoted(text), DAYS.expected)))?;
            if is_doubtful(text) {
                return Err(invalid(&format!("{} {RANGE_OR_LIST}", quoted(text))));
            }
            return Ok(Self::Fixed(days));
        }
        let on = |text: &str, days: &str| {
            sheet.choice(text, Layout { days: Some(days.to_owned()), ..Layout::default() })
        };
        let daily = on("The flights operate on every day of their periods", "daily");
        if let Some(name) =
            sheet.name.filter(|it| it.len() > 2 && (DAYS.plain)(it, &sheet.calendar).is_some())
        {
            let choices = vec![on("The flights operate on the days in that name", name), daily];
            let text = "only the name of the sheet has days of operation".to_owned();
            sheet.ask(text, choices);
        } else if let Some(field) =
            sheet.field(ColumnId::PeriodFrom).filter(|_| !sheet.rows.is_empty())
        {
            let text = format!("a timetable needs the column Days beside {}", field.name());
            sheet.ask(text, [daily].into_iter().chain(choices_to_spell_days(sheet)).collect());
        } else if sheet.calendar.period.is_some_and(|(first, last)| first < last)
            && let Some(title) = sheet.name.iter().chain(&sheet.notes).find(|it| names_days(it))
        {
            let choices =
                vec![on("Fill in the days, as in Mon-Fri", DAYS_PLACEHOLDER).into_example(), daily];
            sheet.ask(
                format!("no column has days of operation, but {} may name some", quoted(title)),
                choices,
            );
        }
        Ok(Self::Fixed(EVERY_DAY))
    }

    pub(super) fn of(&self, row: usize) -> Result<u8> {
        match self {
            Self::Fixed(days) => Ok(*days),
            Self::Listed(days) => days.required(row).copied(),
            Self::Marked(marks) => (0..).zip(marks.iter()).try_fold(0, |days, (day, it)| {
                Ok(days | u8::from(it.get(row)? == Some(&true)) << day)
            }),
        }
    }
}

/// Returns the column Days, unless each weekday has a column of marks.
fn list_of_days<'s>(sheet: &'s Sheet<'_>) -> Option<&'s Field<'s>> {
    let has_marks = WEEKDAY_COLUMNS.iter().all(|id| sheet.has(*id));
    sheet.field(ColumnId::DaysOfOperation).filter(|_| !has_marks)
}

/// Returns the clock that the days of a timetable have by their heading or layout.
pub(super) fn own_base(sheet: &Sheet<'_>) -> Result<Option<TimeBase>> {
    let field = list_of_days(sheet).filter(|_| sheet.table.id == TableId::Timetable);
    let Some(field) = field else { return Ok(None) };
    let Some(base) = headings::own_base(field)? else { return Ok(None) };

    sheet.state_reading(format!("The days in {} are in {}.", field.name(), base.title()));
    Ok(Some(base))
}

fn read_list<'s>(sheet: &'s Sheet<'s>, field: &'s Field<'s>) -> Result<Parsed<'s, u8>> {
    check_numbering(sheet, field);
    let [mut days] = sheet.parse_together([ColumnId::DaysOfOperation], &DAYS)?;
    let notation = field.choices.notation.as_deref();
    for value in field.texts() {
        let (text, id) = (value.text(), field.id(value.row));
        let respelled = in_timetable(text, notation.unwrap_or(MIXED), &sheet.calendar);
        days.values[id] = respelled.or(days.values[id]);
        if days.values[id].is_some() && is_doubtful(text) {
            days.refuse(value.row, RANGE_OR_LIST);
        }
    }
    Ok(days)
}

fn listed(days: u8) -> String {
    if days == EVERY_DAY { "daily".to_owned() } else { days_text(days).replace(' ', ", ") }
}

/// Returns whether any row has more than one day of operation.
pub(super) fn has_several_days(sheet: &Sheet<'_>) -> bool {
    if let Some(field) = sheet.field(ColumnId::DaysOfOperation) {
        let readings = sheet.readings(field, &DAYS);
        return readings
            .iter()
            .flat_map(|it| it.values.iter().flatten())
            .any(|it| it.count_ones() > 1);
    }
    let marks = parse_marks(sheet);
    let days_in = |row| marks.iter().filter(|it| it.valid(row) == Some(&true)).count();
    sheet.layout.days.is_some() || sheet.rows.iter().any(|row| days_in(*row) > 1)
}

/// Returns whether a heading or a legend such as "1=Sunday" names Sunday before any other day.
fn begins_with_sunday(text: &str) -> bool {
    let words = text.split(|it: char| !it.is_alphabetic());
    text.eq_ignore_ascii_case("smtwtfs")
        || words.filter(|it| it.len() > 2).find_map(|it| day_named(it, &LANGUAGES[0])) == Some(6)
}

/// Asks for the notation of days if the sheet suggests another one than the customary: a week from Sunday, or a number of
/// flights per week.
fn check_numbering(sheet: &Sheet<'_>, field: &Field<'_>) {
    let cells = || field.texts().filter(|it| (DAYS.plain)(it.text(), &sheet.calendar).is_none());
    let Some(value) = cells().next().filter(|_| field.choices.notation.is_none()) else { return };
    let legends = sheet.notes.iter().copied().filter(|it| it.contains('='));
    let legend = legends.chain([field.heading]).find(|it| begins_with_sunday(it));
    let is_fraction = |text: &str| matches!(text.replace(' ', "").as_bytes(), [_, b'/', b'7']);
    // A cell such as `2/4` shows that a slash separates weekdays.
    let has_fractions = cells().any(|it| is_fraction(it.text()))
        && cells().all(|it| is_fraction(it.text()) || !it.text().contains('/'));
    let is_count = field.meaning.has("frequency")
        && (has_fractions || cells().all(|it| whole_number(it.text()).len() <= 2));
    let text = match legend {
        Some(legend) => format!(
            "{} suggests that the week in {} begins on Sunday",
            quoted(legend),
            field.name()
        ),
        None if is_count => format!("{} can have weekdays or numbers of flights", field.name()),
        None => return,
    };
    let read = |name, text| {
        in_timetable(text, name, &sheet.calendar)
            .or_else(|| DAYS.read_as(name, text, &sheet.calendar))
    };
    let notations = DAYS.all.iter().filter(|notation| {
        (legend.is_some() || notation.name == "digits")
            && cells().all(|it| read(notation.name, it.text()).is_some())
    });
    let choices = notations.map(|notation| {
        let days = days_text(read(notation.name, value.text()).unwrap_or_default());
        let text = format!("As {}, {} is {days}", notation.title, sheet.example(field, value.row));
        sheet.choice_for(text, &[field], &ColumnLayout::of_notation(notation.name))
    });
    let mut daily = Layout::of_column(&field.key, ColumnLayout::named(IGNORED));
    daily.days = Some("daily".to_owned());
    let daily =
        is_count.then(|| sheet.choice("Ignore the column, and operate all flights daily", daily));
    let choices: Vec<_> = choices.chain(daily).collect();
    if choices.len() > 1 {
        sheet.ask_as(SqlState::INVALID_TEXT_REPRESENTATION, text, choices);
    }
}

fn parse_marks<'s>(sheet: &'s Sheet<'s>) -> [Parsed<'s, bool>; 7] {
    std::array::from_fn(|day| {
        let operates = |text| Mark::parse(text, day).map(|it| it != Mark::NoFlight);
        sheet.parse(WEEKDAY_COLUMNS[day], "a mark such as X", operates)
    })
}

/// Asks for the meaning of each sign. A single sign needs no question if no other mark means a flight.
fn check_signs(sheet: &Sheet<'_>) {
    let mut signs: BTreeMap<String, Vec<_>> = BTreeMap::new();
    let mut has_flight_mark = false;
    for (day, id) in WEEKDAY_COLUMNS.into_iter().enumerate() {
        let Some(field) = sheet.field(id) else { continue };
        for value in field.texts() {
            match Mark::parse(value.text(), day) {
                Some(Mark::Flight) => has_flight_mark = true,
                Some(Mark::Sign) => {
                    signs.entry(value.text().to_lowercase()).or_default().push((field, value));
                }
                Some(Mark::NoFlight) | None => {}
            }
        }
    }
    if has_flight_mark || signs.len() > 1 {
        for cells in signs.values() {
            ask_about_sign(sheet, cells);
        }
    }
}

/// Asks whether the sign in `cells` means a flight.
fn ask_about_sign(sheet: &Sheet<'_>, cells: &[(&Field<'_>, &Distinct<'_>)]) {
    let Some((field, value)) = cells.first() else { return };
    let choice = |meaning: &str, replacement: &str| {
        let mut layout = Layout::default();
        for (field, value) in cells {
            let column = layout.columns.entry(field.key.clone()).or_default();
            column.values.insert(value.text().to_owned(), replacement.to_owned());
        }
        sheet.choice(format!("{} means {meaning}", sheet.example(field, value.row)), layout)
    };
    let text =
        format!("the mark {} in {} can mean a flight or none", quoted(value.text()), field.name());
    let choices = vec![choice("a flight", "yes"), choice("no flight", "no")];
    sheet.ask_as(SqlState::INVALID_TEXT_REPRESENTATION, text, choices);
}
