//! The Violations page, with filters by kind, time, airport, airplane and rotation. Each row links to its leg on the
//! board.

use axum::extract::Query;
use axum::http::HeaderMap;
use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;

use super::findings::{self, Details, Filter, Group, KINDS, Leg, TIMES, ViolationKey, count};
use super::{Reader, array, counted, grouped, layout, read, time, values};
use crate::error::Result;
use crate::logins::AuthenticatedRequest;

/// The number of rows per page.
const ROWS: usize = 100;

/// The number of facet values shown while collapsed. `VALUES_MAX` applies when expanded.
const VALUES: usize = 8;
const VALUES_MAX: usize = 500;

pub(super) async fn page(Reader(visit): Reader, Query(filter): Query<Filter>) -> Response {
    let body = body(&visit, &filter).await;
    layout::answer(&visit, "/violations", "Violations", html! {}, body).await
}

async fn body(visit: &AuthenticatedRequest, filter: &Filter) -> Result<Markup> {
    let all = findings::all(visit).await?;
    let wanted = findings::wanted(&all, filter);
    let first = filter.page * ROWS;
    let shown: Vec<&ViolationKey> = wanted.iter().skip(first).take(ROWS).copied().collect();
    let details = findings::details(visit, &shown).await?;
    let groups = findings::groups(&all, filter);
    Ok(html! {
        main.page.split {
            h1.unseen { "Violations" }
            (kinds(&all, filter))
            @if all.is_empty() {
                p.empty { @if super::is_empty(visit).await? { (super::no_legs()) } @else { "The schedule has no violations." } }
            } @else {
                aside { (times(&all, filter)) @for group in &groups { (self::group(group, filter)) } }
                section.main {
                    @if shown.is_empty() { p.empty { "No violations match the filter." } } @else { (rows(&shown, &details)) }
                    (pages(wanted.len(), first, filter))
                }
            }
        }
    })
}

/// Renders the filter bar: a tab per kind, the active filters and the search field.
fn kinds(all: &[ViolationKey], filter: &Filter) -> Markup {
    let picked = [
        ("airport", filter.airport.clone()),
        ("airplane", filter.airplane.clone()),
        (
            "rotation",
            all.iter()
                .find(|it| it.rotation == filter.rotation)
                .map_or(filter.rotation.clone(), |it| it.rotation_name.clone()),
        ),
        ("find", filter.find.clone()),
    ];
    html! {
        div.bar {
            nav.tabs aria-label="Kinds" {
                a href=(filter.address().with("kind", "")) aria-current=[filter.kind.is_empty().then_some("true")] {
                    "All " b { (grouped_count(count(all, filter, "kind", ""))) }
                }
                @for (kind, sign, name) in KINDS {
                    a href=(filter.address().with("kind", kind)) aria-current=[(filter.kind == kind).then_some("true")] {
                        (self::sign(kind, sign)) " " (name) " " b { (grouped_count(count(all, filter, "kind", kind))) }
                    }
                }
            }
            @for (name, value) in picked.iter().filter(|(_, value)| !value.is_empty()) {
                a.chip href=(filter.address().with(name, "")) title="Remove this filter" { (name) " " b { (value) } " ×" }
            }
            form.find method="get" action="/violations" {
                @if !filter.kind.is_empty() { input type="hidden" name="kind" value=(filter.kind); }
                @if !filter.time.is_empty() { input type="hidden" name="time" value=(filter.time); }
                input type="search" name="find" value=(filter.find) placeholder="airport, aircraft, rotation" aria-label="Find";
            }
        }
    }
}

fn grouped_count(count: usize) -> String {
    grouped(u64::try_from(count).unwrap_or(u64::MAX))
}

fn sign(kind: &str, sign: &str) -> Markup {
    html! { span class={ "sign " (kind) } aria-hidden="true" { (sign) } }
}

fn times(all: &[ViolationKey], filter: &Filter) -> Markup {
    html! {
        section.group {
            h2 { "Period" }
            ul {
                @for (name, title, _) in TIMES {
                    @let is_picked = filter.time == name;
                    li {
                        a href=(filter.address().with("time", if is_picked { "" } else { name })) aria-current=[is_picked.then_some("true")] {
                            (title) " " b { (grouped_count(count(all, filter, "time", name))) }
                        }
                    }
                }
            }
        }
    }
}

fn group(group: &Group, filter: &Filter) -> Markup {
    let picked = match group.name {
        "airport" => &filter.airport,
        "airplane" => &filter.airplane,
        _ => &filter.rotation,
    };
    let value = |(value, shown, count): &(String, String, usize)| {
        let is_picked = value == picked;
        html! {
            li {
                a href=(filter.address().with(group.name, if is_picked { "" } else { value })) aria-current=[is_picked.then_some("true")] {
                    (shown) " " b { (grouped_count(*count)) }
                }
            }
        }
    };
    html! {
        @if !group.values.is_empty() {
            section.group {
                h2 { (group.title) }
                ul { @for it in group.values.iter().take(VALUES) { (value(it)) } }
                @if group.values.len() > VALUES {
                    details {
                        summary { (grouped_count(group.values.len() - VALUES)) " more" }
                        ul { @for it in group.values.iter().take(VALUES_MAX).skip(VALUES) { (value(it)) } }
                    }
                }
            }
        }
    }
}

fn rows(findings: &[&ViolationKey], details: &[Details]) -> Markup {
    html! {
        table.rows.violations {
            thead { tr { th {} th { "Violation" } th { "Legs" } th { "STD (UTC)" } th { "Aircraft" } th { "Rotation" } th { "Since" } } }
            tbody {
                @for (finding, details) in findings.iter().zip(details) { (row(finding, details)) }
            }
        }
    }
}

fn row(finding: &ViolationKey, details: &Details) -> Markup {
    let Details { leg, other, .. } = details;
    let (_, sign, name) =
        KINDS.into_iter().find(|(kind, _, _)| *kind == finding.kind).unwrap_or(("", "", ""));
    let cause = super::address::Address::new(
        "/violations/cause",
        [
            ("kind", finding.kind.as_str()),
            ("rotation", &finding.rotation),
            ("leg", &finding.leg),
            ("other", &finding.other),
        ],
    );
    html! {
        tr {
            td title=(name) { (self::sign(&finding.kind, sign)) }
            td { a.whole href={ "/?leg=" (finding.leg) } { (what(finding, details)) } }
            td { (legs(leg, (finding.kind != "designator").then_some(other))) }
            td.number title=(time::day(&finding.departure)) { (time::weekday(&finding.departure)) " " (time::clock(&finding.departure)) }
            td { (finding.registration) }
            td { (finding.rotation_name) }
            td.quiet { a href=(cause) data-part="view" { "Show cause" } }
        }
    }
}

/// Renders both legs. Legs that connect at the same airport are merged, as in `RB144 FRA–DEL–BKK`.
fn legs(leg: &Leg, other: Option<&Leg>) -> Markup {
    let other = other.filter(|it| !it.designator.is_empty());
    html! {
        b { (leg.designator) }
        @match other {
            None => { " " (leg.from) "–" (leg.to) }
            Some(other) if leg.to == other.from => {
                @if leg.designator != other.designator { "·" b { (other.designator) } }
                " " (leg.from) "–" (leg.to) "–" (other.to)
            }
            Some(other) => { " " (leg.from) "–" (leg.to) " · " b { (other.designator) } " " (other.from) "–" (other.to) }
        }
    }
}

/// Formats a number of minutes as `1:45`.
fn hours_and_minutes(minutes: &str) -> String {
    match minutes.parse::<u64>() {
        Ok(minutes) => format!("{}:{:02}", minutes / 60, minutes % 60),
        Err(_) => format!("{minutes} min"),
    }
}

/// Describes a violation in a planner's terms.
fn what(finding: &ViolationKey, details: &Details) -> Markup {
    let Details { leg, other, ground } = details;
    html! {
        @match (finding.kind.as_str(), ground) {
            ("ground_time", Some([stands, needs, by])) => {
                "Ground time at " b { (finding.airport) " " (hours_and_minutes(stands)) } ", minimum "
                span title={ "Required by the " (by.replace("airplane", "aircraft")) } { (hours_and_minutes(needs)) }
            }
            ("continuity", _) => { "Station mismatch: arrives " b { (leg.to) } ", next leg departs " b { (other.from) } }
            ("designator", _) => { "Duplicate flight number: " b { (leg.designator) " ex " (leg.from) } }
            ("airplane", _) => { b { "Overlapping rotations" } }
            // The violation was resolved between the two queries.
            _ => { "Below minimum ground time at " b { (finding.airport) } }
        }
    }
}

fn pages(count: usize, first: usize, filter: &Filter) -> Markup {
    let last = (first + ROWS).min(count);
    html! {
        @if count > ROWS {
            nav.pages aria-label="Rows" {
                @if filter.page > 0 { a rel="prev" href=(filter.address().with("page", filter.page - 1)) { "‹ Previous" } }
                span { (grouped_count(first + 1)) "–" (grouped_count(last)) " of " (grouped_count(count)) }
                @if last < count { a rel="next" href=(filter.address().with("page", filter.page + 1)) { "Next ›" } }
            }
        } @else if count > 0 {
            p.pages { (counted(u64::try_from(count).unwrap_or(u64::MAX), "violation")) }
        }
    }
}

/// The query parameters that identify a violation.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageParams {
    kind: String,
    rotation: String,
    leg: String,
    other: String,
}

/// Shows the change that caused a violation: its time, role and note. Each row fetches this separately, because
/// scanning the history of all the rotation's legs is too slow for the initial page load.
pub(super) async fn cause(
    Reader(visit): Reader,
    headers: HeaderMap,
    Query(asked): Query<PageParams>,
) -> Response {
    let body = cause_of(&visit, &asked).await;
    let body = body.map(|cause| html! { main.page { p { span data-part { (cause) } } p { a href={ "/?leg=" (asked.leg) } { "Show on the board" } } } });
    layout::part(&visit, &headers, "/violations", "Show cause", body).await
}

async fn cause_of(visit: &AuthenticatedRequest, asked: &PageParams) -> Result<Markup> {
    const OF_ROTATION: &str =
        "SELECT change_id, changed_at, changed_by, note FROM violation_causes($1::uuid)
        WHERE kind = $2 AND leg_id = $3 AND other_leg_id IS NOT DISTINCT FROM $4::uuid";
    // A duplicate designator dates from the latest change that gave either leg its designator.
    const OF_DESIGNATOR: &str = "SELECT transaction_id, changed_at, changed_by, null FROM leg_history
        WHERE leg_id = ANY ($1::uuid[]) AND after IS NOT NULL
            AND (change IS NULL OR change ?| ARRAY['carrier', 'flight_number', 'suffix', 'departure_airport', 'day_of_origin'])
        ORDER BY changed_at DESC LIMIT 1";
    let some = |text: &str| Some(text.to_owned()).filter(|it| !it.is_empty());
    let statement = if asked.rotation.is_empty() {
        (OF_DESIGNATOR, vec![array([asked.leg.as_str(), &asked.other])])
    } else {
        (
            OF_ROTATION,
            vec![some(&asked.rotation), some(&asked.kind), some(&asked.leg), some(&asked.other)],
        )
    };
    let [rows] = read(visit, [statement]).await?;
    let [change, at, by, note] = values(rows.into_iter().next().unwrap_or_default());
    Ok(html! {
        @if change.is_empty() { "unknown" } @else {
            a href={ "/changes/" (change) } { (time::done(&at)) } " " (by)
            @if !note.is_empty() { ", " q title=(note) { (note) } }
        }
    })
}
