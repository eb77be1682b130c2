//! The Changes page: one row per transaction, newest first.

use axum::extract::Query;
use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;

use super::change::{undo_links, violations_link};
use crate::changes::{CHANGES, ChangeRow, history, search};
use crate::error::Result;
use crate::format::{Address, grouped, time};
use crate::pages::common::{Reader, Times, layout, listing};
use crate::pages::scenarios::review;
use crate::sessions::{AuthenticatedRequest, array};

/// The number of rows per page.
const ROWS: usize = 50;

/// The count at which the number of new changes by other roles is capped.
const NEWS_MAX: usize = 999;

/// The changes in which a note is searched. The newest ones fill a page for a common text. For a rare one, the index of
/// notes skips the changes without a note.
const NOTE_SOURCES: [&str; 2] = [
    "WITH changes AS (SELECT * FROM changes WHERE changed_at < $1
        ORDER BY changed_at DESC LIMIT 1000)",
    "WITH changes AS MATERIALIZED (SELECT * FROM changes
        WHERE note > '' AND strpos(lower(note), lower($5)) > 0
        UNION SELECT * FROM changes WHERE id = ANY ($7::uuid[]))",
];

/// The query parameters that filter the list.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Filter {
    /// `others`, `me`, or empty for all roles.
    who: String,
    /// The role that made the change.
    by: String,
    /// A flight, a registration, or a substring of the change's note.
    find: String,
    /// `since` and `before` are exclusive bounds on the change's timestamp.
    since: String,
    before: String,
}

impl Filter {
    /// Returns whether no filter is set.
    fn is_any(&self) -> bool {
        [&self.who, &self.by, &self.find, &self.since, &self.before]
            .into_iter()
            .all(String::is_empty)
    }

    fn address(&self) -> Address {
        let Self { who, by, find, since, before: _ } = self;
        Address::in_plan("/changes").and([
            ("who", who.as_str()),
            ("by", by),
            ("find", find),
            ("since", since),
        ])
    }
}

pub(super) async fn page(
    Reader(request): Reader,
    times: Times,
    Query(filter): Query<Filter>,
    Query(view): Query<review::View>,
) -> Response {
    if request.scenario.is_some() {
        return review::page(&request, times, &view, None).await;
    }
    let more = layout::script(&request, "pages/changes.js");
    let body = body(&request, &filter).await;
    layout::answer(&request, "/changes", "Changes", more, body).await
}

async fn body(request: &AuthenticatedRequest, filter: &Filter) -> Result<Html> {
    const WANTED: &str = "WHERE changed_at < $1 AND changed_at > $2 AND ($3 = '' OR changed_by = $3)
            AND CASE $4 WHEN 'others' THEN changed_by <> current_user WHEN 'me' THEN changed_by = current_user ELSE true END
            AND ($5 = '' OR strpos(lower(note), lower($5)) > 0 OR id = ANY ($7::uuid[]))
        ORDER BY changed_at DESC LIMIT $6";
    let is_search = !filter.find.is_empty();
    let named = if is_search { search::changes_of(request, &filter.find).await? } else { None };

    let or = |text: &str, other: &str| Some(if text.is_empty() { other } else { text }.to_owned());
    let parameters = vec![
        or(&filter.before, "infinity"),
        or(&filter.since, "-infinity"),
        Some(filter.by.clone()),
        Some(filter.who.clone()),
        Some(filter.find.clone()),
        Some((ROWS + 1).to_string()),
        array(named.iter().flatten().map(String::as_str)),
    ];

    let searches_all_notes = is_search && filter.since.is_empty();
    let sources: &[&str] = if searches_all_notes { &NOTE_SOURCES } else { &[""] };
    let mut changes: Vec<ChangeRow> = Vec::new();
    for source in sources {
        changes = request.query(format!("{source} {CHANGES} {WANTED}"), parameters.clone()).await?;
        if changes.len() > ROWS {
            break;
        }
    }

    let has_more = changes.len() > ROWS;
    changes.truncate(ROWS);
    let descriptions = history::describe(request, &changes).await;
    let headings = html! {
        th { "When" } th { "User" } th { "Change" } th.number { "Legs" } th { "Reason" } th { "Violations" }
    };
    let body = html! {
        @for (change, description) in changes.iter().zip(&descriptions) { (row(change, description, filter, &request.login.role)) }
    };
    Ok(html! {
        main.page {
            (layout::title("Changes", "Every saved change, newest first", &html! {}))
            (bar(filter))
            @if is_search && named.is_none() { p.note { "Only reasons were searched. Flights and aircraft need access to the fleet and the histories." } }
            p.note #news hidden { span {} " " a href=(Address::in_plan("/changes").with("who", "others")) { "Show only these" } }
            @if changes.is_empty() {
                p.empty.box { @if filter.is_any() { "No changes yet." } @else { "No changes match the filter." } }
            } @else {
                (listing::table("Changes", "rows sortable changes", &headings, &body))
            }
            @if let Some(last) = changes.last().filter(|_| has_more) {
                nav.pages aria-label="Rows" { a rel="next" href=(filter.address().with("before", &last.at)) { "Older ›" } }
            }
        }
    })
}

fn bar(filter: &Filter) -> Html {
    html! {
        div.bar {
            nav.tabs aria-label="Filter by user" {
                @for (who, name) in [("", "All"), ("others", "By others"), ("me", "Mine")] {
                    a href=(filter.address().with("who", who)) aria-current=[(filter.who == who).then_some("true")] { (name) }
                }
            }
            @for (name, title, value) in [("by", "User", &filter.by), ("find", "Search", &filter.find)] {
                @if !value.is_empty() { a.chip href=(filter.address().with(name, "")) { (title) " " b { (value) } " ×" } }
            }
            @if !filter.since.is_empty() {
                a.chip href=(filter.address().with("since", "")) { "Since " time.done datetime=(filter.since) { (filter.since) } " ×" }
            }
            form.find method="get" action=(Address::in_plan("/changes")) {
                @for (name, value) in [("who", &filter.who), ("by", &filter.by), ("since", &filter.since)] {
                    @if !value.is_empty() { input type="hidden" name=(name) value=(value); }
                }
                input type="search" name="find" value=(filter.find) placeholder="Flight, aircraft or reason" aria-label="Search for a flight, an aircraft or a reason";
            }
        }
    }
}

fn row(
    change: &ChangeRow,
    (description, legs): &(String, u64),
    filter: &Filter,
    role: &str,
) -> Html {
    let is_undone = change.undone_by.is_some();
    html! {
        tr.ended[is_undone] data-other[change.by != role] {
            td data-sort=(time::sort_key(&change.at)) { (time::done(&change.at)) }
            td { a href=(filter.address().with("by", &change.by)) { (change.by) } div.quiet { (change.application) } }
            td { a.whole href=(Address::of_change(&change.id, "")) { (description) } " " (undo_links(change)) }
            td.number { @if *legs > 0 { (grouped(*legs)) } }
            td { (change.title_and_reason().1.unwrap_or_default()) }
            td.quiet { (violations_link(change, "Show")) }
        }
    }
}

#[derive(Debug, Deserialize)]
pub(super) struct Since {
    since: String,
}

/// Returns the number of changes that other roles have made since a timestamp.
pub(super) async fn news(
    Reader(request): Reader,
    Query(Since { since }): Query<Since>,
) -> Result<String> {
    const NEWS: &str = "SELECT count(*) FROM (SELECT 1 FROM changes WHERE changed_at > $1 AND changed_by <> current_user LIMIT $2) news";
    request.row(NEWS, &[&since, &NEWS_MAX.to_string()]).await
}
