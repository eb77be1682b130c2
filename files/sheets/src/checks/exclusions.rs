//! Asks about the rows that may not apply: hidden or struck-through ones, and those with a status.

use rotabase_values::wording::counted_plain;

use crate::cells::{folded, has_word, mentions_date, names_days};
use crate::columns::{OFFERED_MAX, Sheet, is_cancelled, words};
use crate::headings::{Distinct, Field, Role};
use crate::options::layout::{ColumnLayout, IGNORED, Layout, VALUES_MAX};
use crate::report::{Choice, listed, quoted};
use crate::tables::ColumnId;

fn is_false(text: &str) -> bool {
    matches!(folded(text).trim_start_matches('0'), "" | "n" | "no" | "false")
}

pub(crate) fn check_hidden_rows(sheet: &Sheet<'_>) {
    let mut hidden = sheet
        .rows
        .iter()
        .map(|row| sheet.grid.lines[*row])
        .filter(|line| sheet.grid.is_hidden(*line));
    let Some(first) = hidden.next().filter(|_| sheet.layout.hidden_rows.is_none()) else {
        return;
    };
    let text = format!(
        "{} hidden or filtered out",
        counted_plain(hidden.count() + 1, "row is", "rows are")
    );
    let choice = |verb: &str, loads| {
        sheet.choice(
            format!("{verb} the hidden rows, such as line {first}"),
            Layout { hidden_rows: Some(loads), ..Layout::default() },
        )
    };
    let mut choices = vec![choice("Load", true)];
    choices.extend((!sheet.is_whole_schedule()).then(|| choice("Skip", false)));
    sheet.ask(text, choices);
}

/// Asks about struck-through rows, which planners use for cancelled flights and for finished work alike.
pub(crate) fn check_struck_rows(sheet: &Sheet<'_>) {
    if sheet.layout.struck_rows.is_some() {
        return;
    }
    let mut struck = sheet.rows.iter().filter(|row| sheet.is_struck(**row));
    let Some(first) = struck.next().map(|row| sheet.grid.lines[*row]) else { return };
    let rows = counted_plain(struck.count() + 1, "row has", "rows have");
    let choice = |verb: &str, loads| {
        let layout = Layout { struck_rows: Some(loads), ..Layout::default() };
        sheet.choice(format!("{verb} these rows, such as line {first}"), layout)
    };
    let choices = vec![choice("Load", true), choice("Skip", false)];
    let text = format!("{rows} struck-through values");
    sheet.ask(text, choices);
}

/// Asks whether to load a sheet whose name marks its rows as not operating.
pub(crate) fn check_name(sheet: &Sheet<'_>) {
    let is_suspect =
        |name: &&str| is_cancelled(name) || words(name).any(|it| it.eq_ignore_ascii_case("old"));
    if sheet.layout.table.is_none() && sheet.name.as_ref().is_some_and(is_suspect) {
        ask_to_load(sheet, "the name of the sheet suggests that its rows do not apply".to_owned());
    }
}

/// Asks whether the sheet is loaded or skipped.
pub(crate) fn ask_to_load(sheet: &Sheet<'_>, text: String) {
    let layout = Layout { table: Some(sheet.table.name.to_owned()), ..Layout::default() };
    let choices =
        [sheet.choice("Load the sheet", layout)].into_iter().chain(sheet.choice_to_skip());
    sheet.ask(text, choices.collect());
}

/// Asks which rows apply, if an unused column has statuses that matter. Returns whether it has asked.
///
/// A layout can stem from a file without cancellations, so ignoring a column does not settle these. Their answer
/// therefore replaces each such value.
pub(crate) fn check_status(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    let is_ignored = matches!(field.role, Role::Ignored);
    let (meaning, is_open) = (&field.meaning, field.choices.skip.is_empty() && !is_ignored);
    let is_suspect = |value: &&Distinct<'_>| match () {
        () if is_open && meaning.has_any(&["cancelled", "stops"]) => !is_false(value.text()),
        () if is_open && meaning.has("active") => is_false(value.text()),
        () if cancels_row(sheet, value.text()) => true,
        () => !is_ignored && is_code_share(sheet, value.text()),
    };
    let suspects: Vec<_> = field.texts().filter(is_suspect).take(VALUES_MAX).collect();
    let groups: Vec<Vec<&Distinct<'_>>> = match suspects.len() {
        0 if is_open && meaning.has("status") && field.texts().nth(1).is_some() => {
            field.texts().take(OFFERED_MAX).map(|it| vec![it]).collect()
        }
        0 => return false,
        _ => vec![suspects],
    };

    let cancelling = field.texts().filter(|it| cancels_row(sheet, it.text())).take(VALUES_MAX);
    let values = cancelling.map(|it| (it.text().to_owned(), String::new())).collect();
    let ignoring = ColumnLayout { values, ..ColumnLayout::named(IGNORED) };
    let text = format!("Ignore {}, and load all rows", field.name());
    let mut choices = vec![sheet.choice_for(text, &[field], &ignoring)];
    choices.extend(groups.iter().map(|it| choice_to_skip_rows(sheet, field, it)));
    let (name, example) = (field.name(), sheet.example(field, groups[0][0].row));
    sheet.ask(format!("{name} may exclude rows, such as that with {example}"), choices);
    true
}

/// Returns whether a value marks its row as not operating. In a timetable, "no ops 5 May" concerns only some days.
fn cancels_row(sheet: &Sheet<'_>, text: &str) -> bool {
    let words: Vec<String> = words(text).map(folded).collect();
    let is_negation = |word: &String| matches!(&**word, "no" | "not" | "non" | "t" | "nicht");
    let denies = (1..words.len()).any(|at| {
        (has_word(&words[at], "operat flown fly") || matches!(&*words[at], "op" | "ops"))
            && words[at.saturating_sub(2)..at].iter().any(is_negation)
    });
    let has_days = || sheet.is_periodic() && (mentions_date(text) || names_days(text));
    is_cancelled(text) || denies && sheet.table.has_legs() && !has_days()
}

/// Returns whether a value marks a flight as another airline's, which would otherwise need an airplane.
fn is_code_share(sheet: &Sheet<'_>, text: &str) -> bool {
    let is_mark = |it: String| it.starts_with("codeshare") || it.starts_with("operatedby");
    sheet.table.has_legs() && !sheet.has(ColumnId::OperatingCarrier) && is_mark(folded(text))
}

/// Returns the choice to skip the rows that have one of the `values` of a field.
pub(crate) fn choice_to_skip_rows(
    sheet: &Sheet<'_>,
    field: &Field<'_>,
    values: &[&Distinct<'_>],
) -> Choice {
    let rows = counted_plain(values.iter().map(|it| it.count).sum::<usize>(), "row", "rows");
    let texts = listed(values.iter().map(|it| quoted(it.text())));
    let skip = values.iter().map(|it| it.text().to_owned()).collect();
    let choices = ColumnLayout { skip, ..ColumnLayout::default() };
    sheet.choice_for(format!("Skip {rows} with {texts} in {}", field.name()), &[field], &choices)
}
