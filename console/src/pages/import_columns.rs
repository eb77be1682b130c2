//! Shows how an import has understood the sheets and headings of a file, and lets the user choose otherwise.

use maud::{Markup, html};

use crate::exchange::layout::{Heading, Layout};
use crate::exchange::tables::{TABLES, Table};

/// The maximum number of headings of one sheet that the form offers.
const HEADINGS_MAX: usize = 100;

/// The maximum number of characters shown of a heading or a sample.
const SHOWN_MAX: usize = 40;

/// Renders the choices. The script sends each changed one under the key in `data-maps`.
pub(super) fn render(layouts: &[Layout], is_refused: bool) -> Markup {
    let has_unknown = layouts.iter().flat_map(|it| &it.headings).any(|it| it.column.is_none());
    html! {
        @if !layouts.is_empty() {
            details.mapping open[is_refused || has_unknown] {
                summary { @if layouts[0].sheet.is_some() { "Sheets and columns" } @else { "Columns" } }
                @for layout in layouts {
                    @if let Some(sheet) = &layout.sheet { (table_choice(layout, sheet)) }
                    @if let Ok(table) = layout.table {
                        div.fields { @for heading in layout.headings.iter().take(HEADINGS_MAX) { (column_choice(layout, table, heading)) } }
                    }
                }
            }
        }
    }
}

fn table_choice(layout: &Layout, sheet: &str) -> Markup {
    html! {
        p { label {
            b { "Sheet \"" (sheet) "\" " }
            select data-maps=(layout.index) {
                option value="" { "Skip" }
                @for table in &TABLES {
                    option value=(table.name) selected[layout.table.is_ok_and(|it| it.name == table.name)] { (table.title) }
                }
            }
        } }
    }
}

fn column_choice(layout: &Layout, table: &Table, heading: &Heading) -> Markup {
    let shown = |text: &str| text.chars().take(SHOWN_MAX).collect::<String>();
    html! {
        label {
            span { b { (shown(&heading.text)) } " " (shown(&heading.sample)) }
            select data-maps={ (layout.index) "." (heading.at) } {
                option value="" { "Ignore" }
                @for column in table.columns.iter().filter(|it| it.is_imported()) {
                    option value=(column.name) selected[heading.column.is_some_and(|it| it.name == column.name)] { (column.title()) }
                }
            }
        }
    }
}
