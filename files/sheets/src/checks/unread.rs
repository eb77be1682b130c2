//! Asks about a skipped sheet that looks like flights or checks. A complete schedule must also have no unread row that
//! looks like a flight, because the merge would cancel that flight.
//!
//! One test applies to every row that the user has not excluded: titles, unknown headings, notes, totals and skipped sheets.

use rotabase_values::error::Result;

use crate::cells::{Calendar, Grid, TIMES, codes, iata_code, is_digits, is_number, moment};
use crate::columns::Sheet;
use crate::error::bad_file;
use crate::headings::{Field, Recognised, any_moment, are_headings};
use crate::options::Options;
use crate::options::layout::{IGNORED, Layout};
use crate::report::{Answer, Choice, Question, quoted};
use crate::tables::{ColumnId, TABLES, Table, TableId};

/// The fewest values that describe a leg: its flight, its route and two times.
const LEG_VALUES_MIN: usize = 4;

/// The length of the longest cell that counts as a route, as in `EDDF -> EDDM`. A longer one can be a title.
const ROUTE_CHARS_MAX: usize = 12;

/// The number of lower-case words from which a text is a sentence, as in "retimed from 08:00 to 09:00".
const SENTENCE_WORDS_MIN: usize = 3;

/// The numbers of a row's values that could be parts of a leg.
#[derive(Default)]
struct LegParts {
    /// Flights with a carrier.
    designators: usize,
    airports: usize,
    /// Times with a colon.
    clocks: usize,
    /// Values that can be a flight number or a time in another notation.
    numbers: usize,
}

impl LegParts {
    fn count(values: &[&str]) -> Self {
        let (mut parts, calendar) = (Self::default(), Calendar::default());
        for text in values.iter().filter(|it| calendar.date(it).is_none()) {
            let is_one_case =
                !text.contains(char::is_lowercase) || !text.contains(char::is_uppercase);
            if text.contains(':') && moment(text, &calendar).is_some() {
                parts.clocks += 1;
            } else if is_digits(text) || TIMES.admits(text, &calendar) {
                parts.numbers += 1;
            } else if codes::designator(text).is_some() {
                parts.designators += usize::from(iata_code(text).is_none());
            } else if text.chars().count() <= ROUTE_CHARS_MAX && codes::route(text).is_some() {
                parts.airports += 2;
            } else if (is_one_case || text.contains('(')) && codes::airport(text).is_some() {
                parts.airports += 1;
            }
        }
        parts
    }
}

/// Returns whether separate values have two of a flight, a route and its times. A total has sums beside its route, so it
/// needs all three.
fn cells_resemble_leg(cells: &[&str], is_total: bool) -> bool {
    let LegParts { designators, airports, clocks, numbers } = LegParts::count(cells);
    let has_times = clocks >= 2 || (airports >= 2 && clocks + numbers >= 3);
    let found = [designators > 0, airports >= 2, has_times].into_iter().filter(|it| *it).count();
    cells.len() >= LEG_VALUES_MIN && found >= 2 + usize::from(is_total)
}

/// Returns whether a text has a flight, a route, and two times or a date, before it turns into a sentence.
fn text_resembles_leg(cells: &[&str]) -> bool {
    let has_capitals = cells.iter().any(|it| it.contains(char::is_uppercase));
    let (mut values, mut words, mut has_date) = (Vec::new(), 0, false);
    for word in cells.iter().flat_map(|it| it.split_whitespace()) {
        if word.chars().all(char::is_lowercase) && (has_capitals || codes::airport(word).is_none())
        {
            words += 1;
        } else if Calendar::default().date(word).is_some() {
            has_date = true;
        } else if words < SENTENCE_WORDS_MIN {
            values.extend(word.split(['-', '–', '/']).filter(|it| !it.is_empty()));
        }
    }

    // Times such as 0805 have at most an airport between them. Two numbers such as 2027 are years.
    let is_time = |text: &&str| {
        let number = text.split(['+', 'Z', 'L']).next().unwrap_or_default();
        (3..=5).contains(&number.len()) && is_digits(&number.replacen(['.', 'h'], "", 1))
    };
    let parts = LegParts::count(&values);
    let begins_with_flight =
        values.first().is_some_and(|it| LegParts::count(&[it]).designators > 0);
    if begins_with_flight && words == 0 && has_date && parts.airports == 2 {
        return true;
    }

    values.retain(|it| codes::airport(it).is_none());
    let has_bare_times = values
        .windows(2)
        .any(|pair| pair.iter().all(is_time) && !pair.iter().all(|it| it.starts_with("20")));

    let has_flight = parts.designators + parts.clocks + parts.numbers >= 3;
    has_flight && parts.airports >= 2 && (parts.clocks >= 2 || has_bare_times)
}

/// Returns the texts of a row. A merged cell counts once.
fn texts(grid: &Grid, row: usize) -> Vec<&str> {
    let mut texts: Vec<&str> = grid.texts(row).map(|(_, text)| text).collect();
    texts.dedup();
    texts
}

pub(crate) fn resembles_leg(texts: &[&str], is_total: bool) -> bool {
    let parts = texts.iter().flat_map(|it| it.split([',', ';', '\t', '|']));
    let cells: Vec<&str> =
        parts.map(|it| it.trim_matches([' ', '"'])).filter(|it| !it.is_empty()).collect();
    cells_resemble_leg(&cells, is_total) || (!is_total && text_resembles_leg(&cells))
}

/// Fails if an unread row looks like a flight. `head_rows` counts the rows up to and including the headings.
pub(crate) fn check_unread_rows(sheet: &Sheet<'_>, head_rows: usize) -> Result<()> {
    let flights = sheet.field(ColumnId::FlightNumber).filter(|_| sheet.table.has_legs());
    let headings = head_rows.checked_sub(1).filter(|row| are_headings(sheet.grid, *row));
    let headings = headings.map(|row| texts(sheet.grid, row));
    let is_flight = |row: usize| {
        if headings.as_ref() == Some(&texts(sheet.grid, row)) {
            return false;
        }
        let is_total = sheet.begins_like_total(row);
        let has_number = flights.and_then(|it| codes::flight(it.value(row).text())).is_some();
        (has_number && row >= head_rows && !is_total)
            || resembles_leg(&texts(sheet.grid, row), is_total)
    };
    let mut unread = (0..sheet.grid.lines.len())
        .filter(|row| sheet.rows.binary_search(row).is_err() && !sheet.is_skipped(*row));
    let Some(row) = unread.find(|row| is_flight(*row)) else { return Ok(()) };

    let (line, content) = (sheet.grid.lines[row], quoted(&texts(sheet.grid, row).join(" ")));
    let message = format!("line {line} looks like a flight, but is not read");
    let choice = if row + 1 == head_rows {
        let layout = Layout { heading_line: Some(0), ..Layout::default() };
        Some(sheet.choice("The file has no headings", layout))
    } else {
        exclusion_of(sheet, row, &content)
    };
    let Some(choice) = choice else {
        let detail = format!(
            "It has {content}. A leg that is not read counts as omitted, which could cancel or \
             split a flight."
        );
        let hint = "Put each value of a flight in its column, or delete the line.";
        return Err(bad_file(message).with_detail(detail).with_hint(hint));
    };
    sheet.ask(message, vec![choice]);
    Ok(())
}

/// Returns the choice that excludes an unread row, and no data row.
fn exclusion_of(sheet: &Sheet<'_>, row: usize, content: &str) -> Option<Choice> {
    let field = sheet.fields.iter().find(|field| {
        let text = field.value(row).text();
        !text.is_empty() && sheet.rows.iter().all(|it| field.value(*it).text() != text)
    })?;
    let mut choices = field.choices.clone();
    choices.skip.push(field.value(row).text().to_owned());
    let text = format!("Skip the line with {content}, which counts its flight as omitted");
    Some(sheet.choice(text, Layout::of_column(&field.key, choices)))
}

/// Returns whether a sheet has registrations, and two columns of dates or times.
fn resembles_checks(sheet: &Recognised<'_>) -> bool {
    let is_moment =
        |text: &str| !is_number(text) && any_moment(text, &Calendar::default()).is_some();
    let has_airplanes =
        |it: &Field<'_>| it.meaning.has("registration") || it.has_shape_of(ColumnId::Registration);
    sheet.fields.iter().any(has_airplanes)
        && sheet.fields.iter().filter(|it| it.is_typically(is_moment)).count() >= 2
}

/// Asks about a workbook's sheet that seems to have a table, but is skipped without the user's choice.
pub(crate) fn skipped_sheet(sheet: &Recognised<'_>, options: &Options) -> Option<Question> {
    let (name, reason, grid) = (sheet.name?, sheet.assignment.as_ref().err()?, sheet.grid);
    if sheet.is_derived || sheet.is_exported || sheet.layout.table.as_deref() == Some(IGNORED) {
        return None;
    }

    let flight = (0..grid.lines.len()).find(|row| resembles_leg(&texts(grid, *row), false));
    let (content, is_offered): (_, &dyn Fn(&Table) -> bool) = match (flight, sheet.offered) {
        (Some(row), _) => (format!("flights, as in line {}", grid.lines[row]), &Table::has_legs),
        _ if resembles_checks(sheet) => ("checks".to_owned(), &|it| {
            matches!(it.id, TableId::MaintenancePeriods | TableId::Airplanes)
        }),
        (_, Some(table)) => (format!("the columns of {}", table.title), &|it| {
            sheet.offered.is_some_and(|own| own.id == it.id)
        }),
        _ => return None,
    };

    let choice = |text: String, table: &str| {
        Choice::new(text, Answer::Layout(Box::new(Layout::of_table(table).for_sheet(Some(name)))))
    };
    let mut tables: Vec<&Table> = TABLES.iter().filter(|it| is_offered(it)).collect();
    tables.sort_by_key(|it| it.id == TableId::Airplanes);
    let loading =
        tables.iter().map(|it| choice(format!("Load the sheet as {}", it.title), it.name));
    let consequence = if options.is_complete && flight.is_some() {
        "cancel the flights that no other sheet has"
    } else {
        "store none of its rows"
    };
    let skipping = choice(format!("Skip the sheet, and {consequence}"), IGNORED);
    let text = format!("the sheet seems to have {content}, but {reason}");
    Some(Question::new(Some(name), text, loading.chain([skipping]).collect()))
}
