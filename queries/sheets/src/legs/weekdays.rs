//! Reads the days of operation, from one column or from one for each weekday.

use std::collections::BTreeSet;

use rotabase_values::error::{Result, SqlState};

use crate::field::{Distinct, Field, Role};
use crate::findings::quoted;
use crate::layout::{ColumnLayout, IGNORED, Layout, invalid};
use crate::notation::MIXED;
use crate::parsed::Parsed;
use crate::sheet::{First, Sheet};
use crate::tables::WEEKDAY_COLUMNS;
use crate::values::days::{DAYS, EVERY_DAY, LANGUAGES, day_named, days_text, mark};
use crate::values::whole_number;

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
        let marks = WEEKDAY_COLUMNS.iter().filter(|name| sheet.has(name)).count();
        if marks == WEEKDAY_COLUMNS.len() || marks > 0 && !sheet.has("days_of_operation") {
            return Ok(Self::Marked(Box::new(read_marks(sheet))));
        }
        if let Some(field) = sheet.field("days_of_operation") {
            check_numbering(sheet, field);
            let [days] = sheet.parse_together(["days_of_operation"], &DAYS)?;
            return Ok(Self::Listed(days));
        }
        if let Some(text) = &sheet.layout.days {
            let days = (DAYS.plain)(text, &sheet.calendar)
                .or_else(|| DAYS.read_as(MIXED, text, &sheet.calendar));
            return days
                .map(Self::Fixed)
                .ok_or_else(|| invalid(&format!("{} is not {}", quoted(text), DAYS.expected)));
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
            sheet.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::IsNotCustomary);
        } else if let Some(field) = sheet.field("period_from").filter(|_| !sheet.rows.is_empty()) {
            let text = format!("a timetable needs the column Days beside {}", field.name());
            sheet.ask(SqlState::BAD_COPY_FILE_FORMAT, text, vec![daily], First::IsNotCustomary);
        } else if sheet.calendar.period.is_some_and(|(first, last)| first < last) {
            check_daily(sheet);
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

/// Warns that all flights operate daily, if a title, a remark or an unused column could name their days.
fn check_daily(sheet: &Sheet<'_>) {
    let names_days = |text: &&str| {
        text.split(|it: char| !it.is_alphabetic()).map(|it| it.trim_end_matches('s')).any(|word| {
            word.len() > 2
                && word.contains(char::is_lowercase)
                && day_named(word, &LANGUAGES[0]).is_some()
                || ["weekend", "weekday"].iter().any(|it| it.eq_ignore_ascii_case(word))
        })
    };
    let warn = |source: String| {
        sheet.doubt(|| format!("all flights were read as daily, although {source} may name days"));
    };
    if let Some(text) = sheet.name.iter().chain(&sheet.notes).copied().find(names_days) {
        warn(quoted(text));
    }
    for field in
        sheet.fields.iter().filter(|it| matches!(it.role, Role::Unused(_) | Role::Unfit(_)))
    {
        let texts = || field.texts().map(Distinct::text);
        let has_digits = !field.is_empty() && texts().all(|it| DAYS.admits(it, &sheet.calendar));
        if has_digits || texts().any(|it| names_days(&it)) {
            warn(field.name());
        }
    }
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
    let is_count =
        field.meaning.has("frequency") && cells().all(|it| whole_number(it.text()).len() <= 2);
    let text = match legend {
        Some(legend) => format!(
            "{} suggests that the week in {} begins on Sunday",
            quoted(legend),
            field.name()
        ),
        None if is_count => format!("{} can have weekdays or numbers of flights", field.name()),
        None => return,
    };
    let read = |name, text| DAYS.read_as(name, text, &sheet.calendar);
    let notations = DAYS.all.iter().filter(|notation| {
        (legend.is_some() || notation.name == "digits")
            && cells().all(|it| read(notation.name, it.text()).is_some())
    });
    let choices = notations.map(|notation| {
        let days = days_text(read(notation.name, value.text()).unwrap_or_default());
        let text = format!("As {}, {} is {days}", notation.title, sheet.example(field, value.row));
        let choices =
            ColumnLayout { notation: Some(notation.name.to_owned()), ..ColumnLayout::default() };
        sheet.choice_for(text, &[field], &choices)
    });
    let mut daily = Layout::of_column(&field.key, ColumnLayout::named(IGNORED));
    daily.days = Some("daily".to_owned());
    let daily =
        is_count.then(|| sheet.choice("Ignore the column, and operate all flights daily", daily));
    let choices: Vec<_> = choices.chain(daily).collect();
    if choices.len() > 1 {
        sheet.ask(SqlState::INVALID_TEXT_REPRESENTATION, text, choices, First::IsCustomary);
    }
}

/// Reads the seven columns of marks together. A sign such as `X` means a flight if no other one does.
fn read_marks<'s>(sheet: &'s Sheet<'s>) -> [Parsed<'s, bool>; 7] {
    let fields: Vec<_> = WEEKDAY_COLUMNS
        .iter()
        .enumerate()
        .filter_map(|(day, name)| Some((day, sheet.field(name)?)))
        .collect();
    let cells = || {
        fields.iter().flat_map(|(day, field)| field.texts().map(move |value| (*day, *field, value)))
    };
    // The initial of its day is a mark too, and differs from column to column.
    let known = |text: &str, day: usize| {
        mark(text, day)
            .or_else(|| text.eq_ignore_ascii_case(&WEEKDAY_COLUMNS[day][..1]).then_some(true))
    };
    let is_sign = |text: &str, day| known(text, day).is_none() && text.chars().count() == 1;
    let signs: BTreeSet<String> = cells()
        .filter(|(day, _, it)| is_sign(it.text(), *day))
        .map(|(.., it)| it.text().to_lowercase())
        .collect();
    let has_other_mark =
        signs.len() > 1 || cells().any(|(day, _, it)| known(it.text(), day) == Some(true));
    for sign in signs.iter().filter(|_| has_other_mark) {
        let own = || {
            cells().filter(|(day, _, it)| {
                is_sign(it.text(), *day) && it.text().to_lowercase() == *sign
            })
        };
        let Some((_, field, value)) = own().next() else { continue };
        let choice = |meaning: &str, replacement: &str| {
            let mut layout = Layout::default();
            for (_, field, value) in own() {
                let values = [(value.text().to_owned(), replacement.to_owned())].into();
                layout.merge(&Layout::of_column(
                    &field.key,
                    ColumnLayout { values, ..ColumnLayout::default() },
                ));
            }
            sheet.choice(format!("{} means {meaning}", sheet.example(field, value.row)), layout)
        };
        let text = format!(
            "the mark {} in {} can mean a flight or none",
            quoted(value.text()),
            field.name()
        );
        sheet.ask(
            SqlState::INVALID_TEXT_REPRESENTATION,
            text,
            vec![choice("a flight", "yes"), choice("no flight", "no")],
            First::IsCustomary,
        );
    }
    std::array::from_fn(|day| {
        sheet.parse(WEEKDAY_COLUMNS[day], "a mark such as X", |text| {
            known(text, day).or_else(|| is_sign(text, day).then_some(true))
        })
    })
}
