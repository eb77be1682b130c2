//! The parts of a paged table that the server sorts: its frame, column headings and page links.

use maud::{Html, html};

use crate::format::{Address, grouped};

/// The number of rows per page.
pub(crate) const ROWS: usize = 100;

/// A sortable column: its name in URLs, its title, and the SQL expressions that order it, separated by `, `.
pub(crate) type SortColumn<'c> = (&'c str, &'c str, &'c str);

/// Returns the ORDER BY list for the URL parameter `sort`, which is a column's name with `-` in front for descending
/// order. `default` breaks ties, and applies alone if no column has that name.
pub(crate) fn order(columns: &[SortColumn], sort: &str, default: &str) -> String {
    let (name, direction) = sort.strip_prefix('-').map_or((sort, ""), |name| (name, " DESC"));
    let column = columns.iter().find(|(other, _, _)| *other == name);
    let terms = column.into_iter().flat_map(|(_, _, terms)| terms.split(", "));
    let terms = terms.map(|term| format!("{term}{direction}"));
    terms.chain([default.to_owned()]).collect::<Vec<_>>().join(", ")
}

/// Returns the LIMIT clause for a page. It reads one additional row, which shows whether another page follows.
pub(crate) fn limit(page: usize) -> String {
    format!("LIMIT {} OFFSET {}", ROWS + 1, page.saturating_mul(ROWS))
}

/// Renders a column heading that links to the first page sorted by that column, or to the reverse order.
pub(crate) fn heading(address: &Address, sort: &str, column: SortColumn, is_number: bool) -> Html {
    let (name, title, _) = column;
    let is_descending = sort.strip_prefix('-') == Some(name);
    let state = (sort == name).then_some("ascending").or(is_descending.then_some("descending"));
    let next = if sort == name { format!("-{name}") } else { name.to_owned() };
    html! {
        th.number[is_number] aria-sort=[state] { a href=(address.with("page", "").with("sort", next)) { (title) } }
    }
}

/// Renders the heading of a column that has no visible title.
pub(crate) fn unseen_heading(title: &str) -> Html {
    html! { th { span.unseen { (title) } } }
}

/// Renders a table inside a frame that the keyboard can scroll sideways.
pub(crate) fn frame(label: &str, table: &Html) -> Html {
    html! { div.frame tabindex="0" role="region" aria-label=(label) { (table) } }
}

/// Renders a table in a [`frame`]. `headings` are the cells of its head, and `body` has its rows.
pub(crate) fn table(label: &str, classes: &str, headings: &Html, body: &Html) -> Html {
    frame(label, &html! { table class=(classes) { thead { tr { (headings) } } tbody { (body) } } })
}

/// Renders the links to the adjacent pages. `read` is the number of rows that a query with [`limit`] returned.
pub(crate) fn pages(address: &Address, page: usize, read: usize) -> Html {
    let number = |row: usize| grouped(page.saturating_mul(ROWS).saturating_add(row));
    html! {
        @if page > 0 || read > ROWS {
            nav.pages aria-label="Rows" {
                @if page > 0 { a rel="prev" href=(address.with("page", page - 1)) { "‹ Previous" } }
                @if read > 0 { span { "Rows " (number(1)) "–" (number(read.min(ROWS))) } }
                @if read > ROWS { a rel="next" href=(address.with("page", page + 1)) { "Next ›" } }
            }
        }
    }
}
