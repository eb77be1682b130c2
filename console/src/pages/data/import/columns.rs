//! Shows how an import has understood the sheets and headings of a file, and lets the user choose otherwise.

use maud::{Html, html};
use rotabase_sheets::tables::{TABLES, Table};
use rotabase_sheets::{
    Answer, Choice, ColumnLayout, HeadingReport, Layout, Question, Report, SheetReport,
};
use serde_json::json;

use crate::pages::common::wording::capitalised;

/// The maximum number of headings of one sheet that the form offers.
const HEADINGS_MAX: usize = 100;

/// The maximum number of characters shown of a heading or a sample.
const SHOWN_MAX: usize = 40;

/// Renders the choices. The script adds each changed one to the layout, under `data-sheet` and `data-heading`. The value
/// of `data-maps` is its key in the parameter `mapping`.
pub(super) fn render(report: &Report, is_unreadable: bool) -> Html {
    let sheets = &report.sheets;
    let has_unknown = sheets
        .iter()
        .filter(|it| it.table.is_ok())
        .flat_map(|it| &it.headings)
        .any(|it| it.column.is_none());
    html! {
        @if let Some(first) = sheets.first() {
            details.mapping open[is_unreadable || has_unknown] data-headings=(headings(sheets)) {
                summary { @if first.name.is_some() { "Sheets and columns" } @else { "Columns" } }
                @if report.questions.iter().any(|it| asks(report, it)) {
                    p { "Choose the meaning of each marked column. " button #ignore type="button" { "Ignore the marked columns" } }
                }
                @for sheet in sheets {
                    @if let Some(name) = &sheet.name { (table_choice(sheet, name)) }
                    @if let Ok(table) = sheet.table { (column_choices(report, sheet, table)) }
                }
                details.psql {
                    summary { "Layout for psql" }
                    p.quiet { "With this option, " code { "\\copy schedule" } " reads the same columns in the same way." }
                    pre.plan.layout { (Answer::Layout(Box::new(report.layout.clone()))) }
                }
            }
        }
    }
}

/// Returns whether the grid asks a question, so that it needs no other place in the form.
pub(super) fn asks(report: &Report, question: &Question) -> bool {
    report.sheets.iter().any(|sheet| {
        let mut headings = sheet.headings.iter().take(HEADINGS_MAX);
        headings.any(|heading| is_choice_of_column(question, sheet, heading))
    })
}

/// Returns whether a question is open, and each of its answers only selects a column for an unused heading or ignores it.
fn is_choice_of_column(question: &Question, sheet: &SheetReport, heading: &HeadingReport) -> bool {
    let selecting = |column: &str| {
        let layout = Layout::of_column(&heading.key, ColumnLayout::named(column));
        Answer::Layout(Box::new(layout.for_sheet(sheet.name.as_deref())))
    };
    let is_in_list = |choice: &Choice| {
        let Answer::Layout(layout) = &choice.answer else { return false };
        let own = layout.sheets.values().next().unwrap_or(layout);
        let column = own.columns.get(&heading.key).and_then(|it| it.column.as_deref());
        column.is_some_and(|column| choice.answer == selecting(column))
    };
    !question.is_assumed && heading.column.is_none() && question.choices.iter().all(is_in_list)
}

/// Returns the name and the headings of each sheet as JSON. The script finds remembered choices by them.
fn headings(sheets: &[SheetReport]) -> serde_json::Value {
    let described = |sheet: &SheetReport| {
        let keys: Vec<&str> = sheet.headings.iter().map(|it| it.key.as_str()).collect();
        json!({ "name": sheet.name, "headings": keys })
    };
    sheets.iter().map(described).collect()
}

fn table_choice(sheet: &SheetReport, name: &str) -> Html {
    html! {
        p { label {
            b { "Sheet \"" (name) "\" " }
            select data-maps=(sheet.index) data-sheet=(name) {
                option value="" { "Skip" }
                @for table in &TABLES {
                    option value=(table.name) selected[sheet.table.is_ok_and(|it| it.name == table.name)] { (table.title) }
                }
            }
        } }
    }
}

/// Renders the lists of a sheet's headings, starting with those that have a question.
fn column_choices(report: &Report, sheet: &SheetReport, table: &Table) -> Html {
    let headings = sheet.headings.iter().take(HEADINGS_MAX).map(|heading| {
        (heading, report.questions.iter().find(|it| is_choice_of_column(it, sheet, heading)))
    });
    let (asked, others): (Vec<_>, Vec<_>) = headings.partition(|(_, question)| question.is_some());
    html! {
        div.fields { @for (heading, question) in asked.into_iter().chain(others) { (column_choice(sheet, table, heading, question)) } }
    }
}

fn column_choice(
    sheet: &SheetReport,
    table: &Table,
    heading: &HeadingReport,
    question: Option<&Question>,
) -> Html {
    let shown = |text: &str| text.chars().take(SHOWN_MAX).collect::<String>();
    html! {
        label.asked[question.is_some()] {
            @if let Some(question) = question { span { (capitalised(&question.text)) } }
            @else { span { b { (shown(&heading.text)) } " " (shown(&heading.sample)) } }
            select data-maps={ (sheet.index) "." (heading.at) } data-sheet=[&sheet.name] data-heading=(heading.key) {
                @if question.is_some() { option value="" selected disabled { "Choose…" } }
                option value="" { "Ignore" }
                @for column in table.columns.iter().filter(|it| it.is_imported()) {
                    option value=(column.name) selected[heading.column.is_some_and(|it| it.name == column.name)] { (column.title()) }
                }
            }
        }
    }
}
