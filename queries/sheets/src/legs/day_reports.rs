//! States the days of a timetable as they were read, and warns of the unused columns that may give other days.

use std::collections::BTreeMap;

use rotabase_values::error::error;

use super::dates::date;
use super::weekdays::{Weekdays, is_mark};
use crate::field::{Field, Role};
use crate::findings::quoted;
use crate::layout::{ColumnLayout, Layout};
use crate::report::Choice;
use crate::sheet::Sheet;
use crate::tables::{ColumnId, TableId, WEEKDAY_COLUMNS};
use crate::values::days::{DAYS, EVERY_DAY, LANGUAGES, days_text};
use crate::values::whole_number;
use crate::words::folded;

/// The maximum number of different cells whose reading is shown.
const EXAMPLES_MAX: usize = 5;

fn listed(days: u8) -> String {
    if days == EVERY_DAY { "daily".to_owned() } else { days_text(days).replace(' ', ", ") }
}

fn is_unused(field: &Field<'_>) -> bool {
    matches!(field.role, Role::Unused(_) | Role::Unfit(_))
}

/// Adds the days to the sheet's notice and report.
pub(super) fn state_days(sheet: &Sheet<'_>, weekdays: &Weekdays<'_>) {
    let is_one_day = sheet.calendar.period.is_some_and(|(first, last)| first == last);
    let sentence = match weekdays {
        Weekdays::Fixed(days) if sheet.layout.days.is_some() => {
            format!("The layout gives the days of all flights: {}.", listed(*days))
        }
        Weekdays::Fixed(_) if is_one_day => return,
        Weekdays::Fixed(_) => "No column gives days, so all flights are daily.".to_owned(),
        Weekdays::Listed(days) => examples(sheet, weekdays, &[days.field]),
        Weekdays::Marked(marks) => examples(sheet, weekdays, &marks.each_ref().map(|it| it.field)),
    };
    if !sheet.rows.is_empty() {
        sheet.state_reading(sentence.clone());
        sheet.findings.borrow_mut().days = Some(sentence);
    }
}

/// Returns the reading of the first cells of `fields` in alphabetical order, which that of the rows cannot change.
fn examples(sheet: &Sheet<'_>, weekdays: &Weekdays<'_>, fields: &[Option<&Field<'_>>]) -> String {
    let mut examples = BTreeMap::new();
    for &row in &sheet.rows {
        let Ok(days @ 1..) = weekdays.of(row) else { continue };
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

/// Warns of the unused columns whose headings exclude some days or weeks of a period.
pub(super) fn warn_of_restrictions(sheet: &Sheet<'_>) {
    let calendar = &sheet.calendar;
    let skips_weeks = |text: &str| match whole_number(text).parse::<u32>() {
        Ok(weeks) => (2..=52).contains(&weeks),
        Err(_) => {
            text.contains(char::is_alphabetic)
                && !["weekly", "every week"].contains(&text.to_lowercase().as_str())
        }
    };

    for field in sheet.fields.iter().filter(|it| is_unused(it)) {
        let (heading, name) = (folded(field.heading), field.name());
        let example = |row| sheet.example(field, row);

        if heading.contains("except") || heading.starts_with("exclu") {
            // A heading such as "Exception" can also have codes or remarks.
            let names_days = heading == "except" || field.meaning.has_any(&["day", "date"]);
            let has_days = |text| DAYS.admits(text, calendar) || date(text, calendar).is_some();
            let Some(value) = field.texts().find(|it| names_days || has_days(it.text())) else {
                continue;
            };
            let example = example(value.row);
            sheet.doubt(|| format!("{name} is ignored, but may exclude days, such as {example}"));
        } else if heading.contains("interval")
            && heading.contains("week")
            && !sheet.has(ColumnId::FrequencyRate)
            && let Some(value) = field.texts().find(|it| skips_weeks(it.text()))
        {
            let example = example(value.row);
            let warning =
                error!(WARNING, "{name} is ignored, but may skip weeks, such as {example}");
            let layout = as_timetable([(field, ColumnId::FrequencyRate)]);
            let choice = sheet.choice("Read the column as Every n weeks", layout);
            sheet.suggest(
                warning.with_detail("Without it, all flights operate every week."),
                choice,
            );
        }
    }
}

/// Warns of seven adjacent unused columns of marks, and returns the choice that reads them as weekdays. They can also
/// be meals or services.
pub(super) fn offer_unused_marks(sheet: &Sheet<'_>) -> Option<Choice> {
    let has_marks = |(field, day): (&Field<'_>, usize)| {
        is_unused(field) && field.texts().all(|it| is_mark(it.text(), day))
    };
    let hints_at = |(field, day): &(&Field<'_>, usize)| {
        LANGUAGES.iter().any(|names| folded(field.heading).contains(&names[*day][..3]))
    };

    // A week begins on Monday unless more headings fit one from Sunday.
    let weeks = sheet.fields.windows(7).flat_map(|fields| {
        [0, 6]
            .map(|first| fields.iter().zip((first..).map(|day: usize| day % 7)).collect::<Vec<_>>())
    });
    let week = weeks
        .filter(|week| {
            week.iter().copied().all(has_marks) && week.iter().any(|it| !it.0.is_empty())
        })
        .min_by_key(|week| week.iter().filter(|it| !hints_at(it)).count())?;

    let [(first, from), (last, to)] =
        [week[0], week[6]].map(|(field, day)| (field.short_name(), days_text(1 << day)));
    let layout = as_timetable(week.iter().map(|(field, day)| (*field, WEEKDAY_COLUMNS[*day])));
    let choice =
        sheet.choice(format!("Read the columns {first} to {last} as {from} to {to}"), layout);
    let warning =
        error!(WARNING, "the columns {first} to {last} are ignored, but may mark weekdays");
    sheet.suggest(warning.with_detail("Without them, all flights are daily."), choice.clone());
    Some(choice)
}

/// Returns the layout of a timetable that reads each field as a column.
fn as_timetable<'f>(columns: impl IntoIterator<Item = (&'f Field<'f>, ColumnId)>) -> Layout {
    let named =
        columns.into_iter().map(|(it, id)| (it.key.clone(), ColumnLayout::named(id.name())));
    let table = Some(TableId::Timetable.name().to_owned());
    Layout { table, columns: named.collect(), ..Layout::default() }
}
