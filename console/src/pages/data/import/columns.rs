//! Shows how an import has understood the sheets and headings of a file, and lets the user choose otherwise.

use maud::{Html, html};
use rotabase_sheets::tables::{TABLES, Table};
use rotabase_sheets::{HeadingReport, Report, SheetReport};
use serde_json::json;

/// The maximum number of headings of one sheet that the form offers, and of its suspect ones.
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
                @if report.questions.iter().any(|it| !it.suspects.is_empty()) {
                    p { "The marked columns are not used, but their values may matter. Choose the meaning of each, or load every row as if the file lacked them. " button #ignore type="button" { "Ignore the marked columns" } }
                }
                @for sheet in sheets {
                    @if let Some(name) = &sheet.name { (table_choice(sheet, name)) }
                    @if let Ok(table) = sheet.table { (column_choices(report, sheet, table)) }
                }
            }
        }
    }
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

/// Renders the lists of a sheet's headings, starting with the suspect ones.
fn column_choices(report: &Report, sheet: &SheetReport, table: &Table) -> Html {
    let mut questions = report.questions.iter().filter(|it| it.sheet == sheet.name);
    let suspects =
        questions.find(|it| !it.suspects.is_empty()).map_or_default(|it| it.suspects.as_slice());
    let (asked, others): (Vec<_>, Vec<_>) =
        sheet.headings.iter().partition(|it| suspects.contains(&it.at));
    html! {
        div.fields {
            @for heading in asked.into_iter().take(HEADINGS_MAX) { (column_choice(sheet, table, heading, true)) }
            @for heading in others.into_iter().take(HEADINGS_MAX) { (column_choice(sheet, table, heading, false)) }
        }
    }
}

fn column_choice(
    sheet: &SheetReport,
    table: &Table,
    heading: &HeadingReport,
    is_asked: bool,
) -> Html {
    let shown = |text: &str| text.chars().take(SHOWN_MAX).collect::<String>();
    html! {
        label.asked[is_asked] {
            span { b { (shown(&heading.text)) } " " (shown(&heading.sample)) }
            select data-maps={ (sheet.index) "." (heading.at) } data-sheet=[&sheet.name] data-heading=(heading.key) {
                @if is_asked { option value="" selected disabled { "Choose…" } }
                option value="" { "Ignore" }
                @for column in table.columns.iter().filter(|it| it.is_imported()) {
                    option value=(column.name) selected[heading.column.is_some_and(|it| it.name == column.name)] { (column.title()) }
                }
            }
        }
    }
}
