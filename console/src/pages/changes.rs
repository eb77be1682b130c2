//! The Changes page: one row per transaction, newest first.

use axum::extract::{Path, Query};
use axum::http::HeaderMap;
use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;

use super::address::Address;
use super::labels::{KINDS, sign};
use super::scenarios::review;
use super::summary::{self, Extent};
use super::{Reader, grouped, layout, listing, read, time, values};
use crate::error::Result;
use crate::logins::AuthenticatedRequest;

/// The number of rows per page.
const ROWS: usize = 50;

/// Two limits on the legs of a change. Up to the first, its details load automatically. Up to the second, they load on
/// a click.
const LEGS_REPORTED_MAX: [u64; 2] = [2000, 100_000];

/// The same two limits for airplanes and airports, each of which can affect a season's legs.
const OTHERS_REPORTED_MAX: [u64; 2] = [20, 200];

/// The count at which the number of new changes by other roles is capped.
const NEWS_MAX: usize = 999;

/// The query parameters that filter the list.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Filter {
    /// `others`, `me`, or empty for all roles.
    who: String,
    /// The role that made the change.
    by: String,
    /// A substring of the change's note.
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
        Address::new(
            "/changes",
            [("who", who.as_str()), ("by", by), ("find", find), ("since", since)],
        )
    }
}

/// A row of the `changes` table.
#[derive(Debug)]
pub(super) struct ChangeRow {
    pub(super) id: String,
    pub(super) at: String,
    pub(super) by: String,
    pub(super) application: String,
    pub(super) note: String,
    pub(super) extent: Extent,
    /// The ids of the changes that this one undoes.
    pub(super) undoes: Vec<String>,
    pub(super) undone_by: String,
}

/// The columns that [`ChangeRow::new`] reads.
macro_rules! columns {
    () => {
        "SELECT id, changed_at, changed_by, application, note, array_to_string(undoes, ' '), undone_by,
            legs, rotations, airplanes, airports FROM changes "
    };
}
pub(super) use columns;

impl ChangeRow {
    pub(super) fn new(row: crate::sessions::TextRow) -> Self {
        let [id, at, by, application, note, undoes, undone_by, legs, others @ ..]: [String; 11] =
            values(row);
        let number = |text: String| text.parse().unwrap_or(0);
        let undoes = undoes.split_whitespace().map(str::to_owned).collect();
        Self {
            id,
            at,
            by,
            application,
            note,
            extent: Extent { legs: number(legs), others: others.map(number) },
            undoes,
            undone_by,
        }
    }

    /// Renders a link to the change's violations, which a script loads automatically or on a click. Renders plain text
    /// if the change is too large to analyse.
    pub(super) fn violations_link(&self, text: &str) -> Markup {
        let Extent { legs, others: [_, airplanes, airports] } = self.extent;
        let fits = |at: usize| {
            legs <= LEGS_REPORTED_MAX[at] && airplanes + airports <= OTHERS_REPORTED_MAX[at]
        };
        html! {
            @if fits(1) { a href={ "/changes/" (self.id) "/violations" } data-part=(if fits(0) { "view" } else { "click" }) { (text) } }
            @else { span.quiet title="The Violations page lists all current violations." { "too many to list" } }
        }
    }

    /// Describes the change in one line.
    pub(super) async fn description(&self, visit: &AuthenticatedRequest) -> String {
        summary::describe(visit, std::slice::from_ref(self))
            .await
            .into_iter()
            .map(|it| it.0)
            .collect()
    }
}

pub(super) async fn page(
    Reader(visit): Reader,
    Query(filter): Query<Filter>,
    Query(view): Query<review::View>,
) -> Response {
    if visit.scenario.is_some() {
        return review::page(&visit, &view, None).await;
    }
    let script = visit.console.shared.files.address("pages/changes.js");
    let more = html! { script type="module" src=(script) {} };
    let body = body(&visit, &filter).await;
    layout::answer(&visit, "/changes", "Changes", more, body).await
}

async fn body(visit: &AuthenticatedRequest, filter: &Filter) -> Result<Markup> {
    const CHANGES: &str = concat!(
        columns!(),
        "WHERE changed_at < $1 AND changed_at > $2 AND ($3 = '' OR changed_by = $3)
            AND CASE $4 WHEN 'others' THEN changed_by <> current_user WHEN 'me' THEN changed_by = current_user ELSE true END
            AND ($5 = '' OR strpos(lower(note), lower($5)) > 0)
        ORDER BY changed_at DESC LIMIT $6"
    );
    let or = |text: &str, other: &str| Some(if text.is_empty() { other } else { text }.to_owned());
    let parameters = vec![
        or(&filter.before, "infinity"),
        or(&filter.since, "-infinity"),
        Some(filter.by.clone()),
        Some(filter.who.clone()),
        Some(filter.find.clone()),
        Some((ROWS + 1).to_string()),
    ];
    let [rows] = read(visit, [(CHANGES, parameters)]).await?;
    let has_more = rows.len() > ROWS;
    let changes: Vec<ChangeRow> = rows.into_iter().take(ROWS).map(ChangeRow::new).collect();
    let descriptions = summary::describe(visit, &changes).await;
    let table = html! {
        table.rows.sortable.changes {
            thead { tr { th { "When" } th { "User" } th { "Change" } th.number { "Legs" } th { "Reason" } th { "Violations" } } }
            tbody {
                @for (change, description) in changes.iter().zip(&descriptions) { (row(change, description, filter, &visit.login.role)) }
            }
        }
    };
    Ok(html! {
        main.page {
            (layout::title("Changes", "Every saved change, newest first", &html! {}))
            (bar(filter))
            p.note #news hidden { span {} " " a href=(Address::new("/changes", [("who", "others")])) { "Show only these" } }
            @if changes.is_empty() {
                p.empty.box { @if filter.is_any() { "No changes yet." } @else { "No changes match the filter." } }
            } @else {
                (listing::frame("Changes", &table))
            }
            @if let Some(last) = changes.last().filter(|_| has_more) {
                nav.pages aria-label="Rows" { a rel="next" href=(filter.address().with("before", &last.at)) { "Older ›" } }
            }
        }
    })
}

fn bar(filter: &Filter) -> Markup {
    html! {
        div.bar {
            nav.tabs aria-label="Filter by user" {
                @for (who, name) in [("", "All"), ("others", "By others"), ("me", "Mine")] {
                    a href=(filter.address().with("who", who)) aria-current=[(filter.who == who).then_some("true")] { (name) }
                }
            }
            @for (name, title, value) in [("by", "User", &filter.by), ("find", "Reason", &filter.find)] {
                @if !value.is_empty() { a.chip href=(filter.address().with(name, "")) { (title) " " b { (value) } " ×" } }
            }
            @if !filter.since.is_empty() {
                a.chip href=(filter.address().with("since", "")) { "Since " time.done datetime=(filter.since) { (filter.since) } " ×" }
            }
            form.find method="get" action="/changes" {
                @for (name, value) in [("who", &filter.who), ("by", &filter.by), ("since", &filter.since)] {
                    @if !value.is_empty() { input type="hidden" name=(name) value=(value); }
                }
                input type="search" name="find" value=(filter.find) placeholder="Search reasons" aria-label="Search reasons";
            }
        }
    }
}

fn row(
    change: &ChangeRow,
    (description, legs): &(String, u64),
    filter: &Filter,
    role: &str,
) -> Markup {
    let is_undone = !change.undone_by.is_empty();
    html! {
        tr.ended[is_undone] data-other[change.by != role] {
            td data-sort=(time::sort_key(&change.at)) { (time::done(&change.at)) }
            td { a href=(filter.address().with("by", &change.by)) { (change.by) } div.quiet { (change.application) } }
            td { a.whole href={ "/changes/" (change.id) } { (description) } " " (undo_links(change)) }
            td.number { @if *legs > 0 { (grouped(*legs)) } }
            td { (change.note) }
            td.quiet { (change.violations_link("Show")) }
        }
    }
}

/// Renders links to the change that undid this one, and to the changes that it undoes.
pub(super) fn undo_links(change: &ChangeRow) -> Markup {
    html! {
        @if !change.undone_by.is_empty() { a.badge href={ "/changes/" (change.undone_by) } { "undone" } " " }
        @for other in &change.undoes { a.badge href={ "/changes/" (other) } { "undo of an earlier change" } " " }
    }
}

/// Shows how many violations a change added and resolved.
pub(super) async fn violations(
    Reader(visit): Reader,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Response {
    let body = effects(&visit, &id).await.map(|effects| html! { main.page { p { (effects) } p { a href={ "/changes/" (id) } { "View change" } } } });
    layout::part(&visit, &headers, "/changes", "Violations of a change", body).await
}

async fn effects(visit: &AuthenticatedRequest, id: &str) -> Result<Markup> {
    const EFFECTS: &str = "SELECT kind, count(*) FILTER (WHERE effect = 'appeared'), count(*) FILTER (WHERE effect = 'ended')
        FROM violations_of_change($1::uuid) GROUP BY kind ORDER BY kind";
    let [rows] = read(visit, [(EFFECTS, vec![Some(id.to_owned())])]).await?;
    let rows: Vec<[String; 3]> = rows.into_iter().map(values).collect();
    Ok(html! {
        span.effects data-part {
            @if rows.is_empty() { span.quiet { "none" } }
            @for [kind, appeared, ended] in &rows {
                @let name = KINDS.iter().find(|it| it.0 == kind).map_or("", |it| it.2);
                @let number = |count: &str| grouped(count.parse().unwrap_or(0));
                span.effect {
                    (sign(kind)) " " (name) " "
                    @if appeared != "0" { span.badge.bad { (number(appeared)) " new" } " " }
                    @if ended != "0" { span.badge.good { (number(ended)) " resolved" } }
                }
            }
        }
    })
}

#[derive(Debug, Deserialize)]
pub(super) struct Since {
    since: String,
}

/// Returns the number of changes that other roles have made since a timestamp.
pub(super) async fn news(
    Reader(visit): Reader,
    Query(Since { since }): Query<Since>,
) -> Result<String> {
    const NEWS: &str = "SELECT count(*) FROM (SELECT 1 FROM changes WHERE changed_at > $1 AND changed_by <> current_user LIMIT $2) news";
    let [rows] = read(&visit, [(NEWS, vec![Some(since), Some(NEWS_MAX.to_string())])]).await?;
    let [count] = values(rows.into_iter().next().unwrap_or_default());
    Ok(count)
}
