//! The Violations page: one row per series, with filters by kind, time, airport, airplane and rotation. Each row links
//! to its leg on the board.

use axum::extract::Query;
use axum::http::HeaderMap;
use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;

use super::findings::{COLUMNS, Filter, Group, Series, TIMES, Tally, count};
use super::{findings, further, house_rules, series_fix, unchecked};
use crate::changes::given_name;
use crate::error::Result;
use crate::format::{Address, KINDS, ViolationKind, counted, grouped, or_blank, time};
use crate::pages::common::{
    Reader, Times, layout, listing, named, plan_season_button, saved, sign,
};
use crate::sessions::{AuthenticatedRequest, Rights, array};

/// The number of facet values shown while collapsed. `VALUES_MAX` applies when expanded.
const VALUES: usize = 8;
const VALUES_MAX: usize = 500;

pub(super) async fn page(
    Reader(request): Reader,
    times: Times,
    Query(filter): Query<Filter>,
) -> Response {
    let saved = saved::message(&request, &filter.saved).await;
    let body = Box::pin(body(&request, times, &filter, &saved)).await;
    layout::answer(&request, "/violations", "Violations", html! {}, body).await
}

async fn body(
    request: &AuthenticatedRequest,
    times: Times,
    filter: &Filter,
    saved: &Html,
) -> Result<Html> {
    let total: u64 = request.row("SELECT count(*) FROM schedule_violations", &[]).await?;
    let rules = Box::pin(house_rules::first(request)).await;
    if total == 0 {
        return Ok(html! {
            main.page {
                (layout::title("Violations", or_blank(&rules.headline), &html! {}))
                (saved)
                @if request.has_no_legs().await? { p.empty.box { (layout::empty_schedule(request).await) } }
                @else {
                    @let further = further::first(request).await;
                    (unchecked::status(request, further.has_violations, rules.warning.as_ref()).await)
                    (rules.section)
                    (further.section)
                }
            }
        });
    }
    let (tallies, series, status, further) = tokio::join!(
        findings::tallies(request, filter),
        findings::series(request, filter, times, !filter.series.is_empty()),
        unchecked::status(request, Some(true), rules.warning.as_ref()),
        further::first(request),
    );
    let (tallies, series) = (tallies?, series?);
    let rights = request.rights("legs").await?;
    let subtitle = match count(&tallies, filter, "kind", &filter.kind) {
        matching if matching < total => {
            format!("{} of {}", grouped(matching), counted(total, "violation"))
        }
        _ => counted(total, "violation"),
    };
    let subtitle = subtitle + &rules.headline.as_ref().map_or_default(|it| format!(", {it}"));
    let buttons =
        html! { (times.switch(&filter.address(request))) (plan_season_button(request).await) };
    Ok(html! {
        main.page.split {
            (layout::title("Violations", &subtitle, &buttons))
            (saved)
            (status)
            (kinds(request, &tallies, filter))
            aside aria-label="Filters" {
                (periods(request, &tallies, filter))
                @for group in &findings::groups(&tallies, filter) { (self::group(request, group, filter)) }
            }
            section.main {
                @if series.is_empty() { p.empty.box { "No violations match the filter." } }
                @else { (rows(request, &series, filter, rights)) }
                (listing::pages(&filter.address(request), filter.page, series.len()))
                (rules.section)
                (further.section)
            }
        }
    })
}

/// Renders the filter bar: a tab per kind, the active filters and the search field.
fn kinds(request: &AuthenticatedRequest, all: &[Tally], filter: &Filter) -> Html {
    let rotation = all.iter().find(|it| it.rotation.as_ref() == Some(&filter.rotation));
    let rotation =
        rotation.map_or(filter.rotation.as_str(), |it| named(or_blank(&it.rotation_name)));
    let active = [
        ("airport", &filter.airport, "Airport", filter.airport.as_str()),
        ("airplane", &filter.airplane, "Aircraft", &filter.airplane),
        ("rotation", &filter.rotation, "Rotation", rotation),
        ("find", &filter.find, "Search", &filter.find),
        ("series", &filter.series, "Series", filter.series.split('-').nth(1).unwrap_or_default()),
    ];
    html! {
        div.bar {
            nav.tabs aria-label="Kinds" {
                a href=(filter.address(request).with("kind", "")) aria-current=[filter.kind.is_empty().then_some("true")] {
                    "All " b { (grouped(count(all, filter, "kind", ""))) }
                }
                // Many schedules have no maintenance periods.
                @let has_tab = |kind: &str| kind != "maintenance" || filter.kind == kind || count(all, filter, "kind", kind) > 0;
                @for (kind, name) in KINDS.iter().map(|it| (it.kind, it.label)).filter(|it| has_tab(it.0)) {
                    a href=(filter.address(request).with("kind", kind)) aria-current=[(filter.kind == kind).then_some("true")] {
                        (sign(kind)) " " (name) " " b { (grouped(count(all, filter, "kind", kind))) }
                    }
                }
            }
            @for (name, _, title, shown) in active.iter().filter(|it| !it.1.is_empty()) {
                a.chip href=(filter.address(request).with(name, "")) title="Remove this filter" { (title) " " b { (shown) } " ×" }
            }
            form.find method="get" action=(request.link("/violations")) {
                @if !filter.kind.is_empty() { input type="hidden" name="kind" value=(filter.kind); }
                @if !filter.time.is_empty() { input type="hidden" name="time" value=(filter.time); }
                input type="search" name="find" value=(filter.find) placeholder="Flight, airport, aircraft, rotation" aria-label="Find";
            }
        }
    }
}

fn periods(request: &AuthenticatedRequest, all: &[Tally], filter: &Filter) -> Html {
    html! {
        section.group {
            h2 { "Period" }
            ul {
                @for (name, title, _) in TIMES {
                    @let is_selected = filter.time == name;
                    li {
                        a href=(filter.address(request).with("time", if is_selected { "" } else { name })) aria-current=[is_selected.then_some("true")] {
                            (title) " " b { (grouped(count(all, filter, "time", name))) }
                        }
                    }
                }
            }
        }
    }
}

fn group(request: &AuthenticatedRequest, group: &Group, filter: &Filter) -> Html {
    let selected = match group.name {
        "airport" => &filter.airport,
        "airplane" => &filter.airplane,
        _ => &filter.rotation,
    };
    let value = |(value, shown, count): &(String, String, u64)| {
        let is_selected = value == selected;
        html! {
            li {
                a href=(filter.address(request).with(group.name, if is_selected { "" } else { value })) aria-current=[is_selected.then_some("true")] {
                    span { (shown) } " " b { (grouped(*count)) }
                }
            }
        }
    };
    let more = group.values.len().saturating_sub(VALUES);
    html! {
        @if !group.values.is_empty() {
            section.group {
                h2 { (group.title) }
                ul { @for it in group.values.iter().take(VALUES) { (value(it)) } }
                @if more > 0 {
                    details {
                        summary { (grouped(more)) " more" }
                        ul { @for it in group.values.iter().take(VALUES_MAX).skip(VALUES) { (value(it)) } }
                        @if group.values.len() > VALUES_MAX { p.quiet { "Use the search field for the others." } }
                    }
                }
            }
        }
    }
}

fn rows(
    request: &AuthenticatedRequest,
    series: &[Series],
    filter: &Filter,
    rights: Rights,
) -> Html {
    let headings = html! {
        @for column in COLUMNS { (listing::heading(&filter.address(request), &filter.sort, column, column.0 == "count")) }
        th { "Cause" }
    };
    let body = html! {
        @for series in series.iter().take(listing::ROWS) { (row(request, series, filter, rights)) }
    };
    listing::table("Violations by series", "rows violations", &headings, &body)
}

fn row(request: &AuthenticatedRequest, series: &Series, filter: &Filter, rights: Rights) -> Html {
    let Series { pattern, nearest, period: [first, last], .. } = series;
    let cause = request.link("/violations/cause").and([
        ("kind", pattern.kind.as_str()),
        ("rotation", &nearest.rotation),
        ("leg", &nearest.leg),
        ("other", &nearest.other),
    ]);
    let some = |(first, count): &(Option<String>, u64)| {
        html! { (or_blank(first)) @if *count > 1 { " +" (grouped(count - 1)) } }
    };
    html! {
        tr {
            td {
                (sign(&pattern.kind)) " " a.whole href=(request.link_to_leg(&nearest.leg)) { (series.description()) }
                @if pattern.kind == "continuity" && rights.insert {
                    div { a href=(request.link_to_leg(&nearest.leg).with("do", "ferry")) { "Insert ferry flight" } }
                }
                @if rights.update && ViolationKind::find(&pattern.kind).is_some_and(|it| it.has_fixes) {
                    @if series.count > 1 {
                        @let by = if pattern.kind == "ground_time" { "delay" } else { "aircraft" };
                        div { a href=(filter.on(request.link(series_fix::PATH)).with("series", &series.key).with("by", by)) { b { "Fix the series…" } } }
                    }
                    @let fixes = request.link("/violations/fixes").and([("kind", pattern.kind.as_str()), ("leg", &nearest.leg)]);
                    div { a href=(fixes) data-part="click" { "Show fixes" @if series.count > 1 { " for " (time::airline_day(&nearest.day)) } } }
                }
            }
            td { (pattern.legs(&nearest.day, &nearest.other_day)) @if !nearest.turn.is_empty() { div.quiet { "On the ground " (nearest.turn) } } }
            td.tight {
                (time::period(first, last))
                @if first != last { div.mono.quiet title="Days of operation" { (time::days_of_operation(series.weekdays)) } }
            }
            td.number {
                @if series.count > 1 { a href=(filter.address(request).with("series", &series.key)) title="List each day" { (grouped(series.count)) } }
                @else { "1" }
            }
            td {
                span.tight { (some(&series.aircraft)) }
                @if series.rotations.0.as_deref().and_then(given_name).is_some() { div.quiet title="Rotation" { (some(&series.rotations)) } }
            }
            td.quiet { a href=(cause) data-part="view" { "Show cause" } }
        }
    }
}

/// The query parameters that identify a violation.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageParams {
    pub(super) kind: String,
    rotation: String,
    pub(super) leg: String,
    other: String,
}

/// Shows the change that caused a violation: its time, role and note. Each row fetches this separately, because
/// scanning the history of all the rotation's legs is too slow for the initial page load.
pub(super) async fn cause(
    Reader(request): Reader,
    headers: HeaderMap,
    Query(asked): Query<PageParams>,
) -> Response {
    let body = cause_of(&request, &asked).await;
    let body = body.map(|cause| html! { main.page { p { span data-part { (cause) } } p { a href=(request.link_to_leg(&asked.leg)) { "Show on the board" } } } });
    layout::part(&request, &headers, "/violations", "Show cause", body).await
}

async fn cause_of(request: &AuthenticatedRequest, asked: &PageParams) -> Result<Html> {
    const OF_ROTATION: &str =
        "SELECT change_id, changed_at, changed_by, note FROM violation_causes($1::uuid)
        WHERE kind = $2 AND (leg_id = $3 AND other_leg_id IS NOT DISTINCT FROM $4::uuid
            OR kind = 'airplane' AND leg_id = $4::uuid AND other_leg_id = $3)";
    // A duplicate designator dates from the latest change that gave either leg its designator.
    const OF_DESIGNATOR: &str = "SELECT transaction_id, changed_at, changed_by, null FROM leg_history
        WHERE leg_id = ANY ($1::uuid[]) AND after IS NOT NULL
            AND (change IS NULL OR change ?| ARRAY['carrier', 'flight_number', 'suffix', 'departure_airport', 'day_of_origin'])
        ORDER BY changed_at DESC LIMIT 1";
    let some = |text: &str| Some(text.to_owned()).filter(|it| !it.is_empty());
    let (sql, parameters) = if asked.rotation.is_empty() {
        (OF_DESIGNATOR, vec![array([asked.leg.as_str(), &asked.other])])
    } else {
        (
            OF_ROTATION,
            vec![some(&asked.rotation), some(&asked.kind), some(&asked.leg), some(&asked.other)],
        )
    };
    let causes: Vec<[Option<String>; 4]> = request.query(sql.to_owned(), parameters).await?;
    Ok(html! {
        @if let Some([Some(change), Some(at), by, note]) = causes.first() {
            a href=(Address::of_change(change, "")) { (time::done(at)) } " " (or_blank(by))
            @if let Some(note) = note { ", " q title=(note) { (note) } }
        } @else if request.scenario.is_some() { "this scenario" } @else { "unknown" }
    })
}
