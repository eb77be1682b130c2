//! The pages of one change: its summary, its violations, and its legs before and after.

use axum::extract::Path;
use axum::http::HeaderMap;
use axum::response::Response;
use maud::{Html, html};

use crate::changes::{ChangeRow, Difference, Extent, LEGS_MAX, flight, history, text};
use crate::error::Result;
use crate::format::{Address, ViolationKind, counted, grouped, or_blank, time};
use crate::pages::common::fields::{FIELDS, RotationLabels, RowFormat, zone};
use crate::pages::common::{Reader, Times, layout, listing, sign};
use crate::sessions::{AuthenticatedRequest, array};

/// Two limits on the legs of a change. Up to the first, its details load automatically. Up to the second, they load on
/// a click.
const LEGS_REPORTED_MAX: [u64; 2] = [2000, 100_000];

/// The same two limits for airplanes and airports, each of which can affect a season's legs.
const OTHERS_REPORTED_MAX: [u64; 2] = [20, 200];

pub(super) async fn page(
    Reader(request): Reader,
    times: Times,
    Path(id): Path<String>,
) -> Response {
    let body = body(&request, times, &id).await;
    layout::answer(&request, "/changes", "Change", html! {}, body).await
}

async fn body(request: &AuthenticatedRequest, times: Times, id: &str) -> Result<Html> {
    let change = ChangeRow::find(request, id).await?;
    let may_undo = request.within(None).rights("legs").await?.update;
    let buttons = html! {
        @if change.extent.legs > 0 { (times.switch(&Address::of_change(&change.id, ""))) }
        @if change.undone_by.is_none() && may_undo {
            a.button href=(Address::of_change(&change.id, "/undo")) { "Undo this change…" }
        }
    };
    Ok(html! {
        main.page {
            (facts(request, &change, &buttons).await)
            section.box { h2 { "New and resolved violations" } p { (violations_link(&change, "Show violations")) } }
            @if change.extent.legs > 0 {
                section { h2 { "Legs" } div { a href=(Address::of_change(&change.id, "/legs")) data-part="view" { "Show changed legs" } } }
            }
        }
    })
}

/// Renders the description of a change as the page's title, with its author, time and reason.
pub(super) async fn facts(
    request: &AuthenticatedRequest,
    change: &ChangeRow,
    buttons: &Html,
) -> Html {
    html! {
        (layout::title(&change.description(request).await, "", buttons))
        p.facts {
            b { (change.by) } ", " (time::done(&change.at))
            @if !change.application.is_empty() { " via " (change.application) }
            @if let (_, Some(reason)) = change.title_and_reason() { ": " q { (reason) } }
            " " (undo_links(change))
        }
    }
}

/// Shows the legs of a change with their values before and after it.
pub(super) async fn legs(
    Reader(request): Reader,
    times: Times,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Response {
    let body = read_legs(&request, times, &id).await.map(|legs| html! { main.page { (legs) } });
    layout::part(&request, &headers, "/changes", "Legs of a change", body).await
}

async fn read_legs(request: &AuthenticatedRequest, times: Times, id: &str) -> Result<Html> {
    const ROTATIONS: &str = "SELECT id, name FROM rotations WHERE id = ANY ($1::uuid[])";
    let change = ChangeRow::find(request, id).await?;
    let samples = history::sample(request, vec![(change.id, LEGS_MAX)], |_, rows| rows).await?;
    let (mut legs, others): (Vec<Difference>, Vec<Difference>) = samples
        .into_iter()
        .flatten()
        .filter(|it| it.before != it.after)
        .partition(|it| it.table == "legs");
    legs.sort_by_cached_key(|leg| text(leg.latest(), "departure_time").to_owned());
    let rotations = legs.iter().flat_map(|leg| [&leg.before, &leg.after]);
    let rotations = array(rotations.filter_map(|leg| leg["rotation_id"].as_str()));
    let names: Vec<(String, Option<String>)> =
        request.query(ROTATIONS.to_owned(), vec![rotations]).await?;
    // The sample supplies the names of the rotations that the change deleted.
    let deleted =
        others.iter().map(|it| (it.key.clone(), it.latest()["name"].as_str().map(str::to_owned)));
    let label = |(id, name): (String, Option<String>)| {
        (id, format!("rotation {}", layout::named(or_blank(&name))))
    };
    let names: RotationLabels = deleted.chain(names).map(label).collect();
    let headings = html! {
        th { "Leg" } th { "Date (" (zone(times)) ")" } th { "Route" } th { "Change (" (zone(times)) " times)" }
    };
    let body = html! { @for leg in &legs { (row(request, times, leg, &names)) } };
    Ok(html! {
        div data-part {
            (listing::table("Changed legs", "rows sortable", &headings, &body))
            @if change.extent.legs > LEGS_MAX {
                p.pages { "A sample of " (grouped(legs.len())) " out of " (counted(change.extent.legs, "leg")) }
            }
        }
    })
}

fn row(
    request: &AuthenticatedRequest,
    times: Times,
    changed: &Difference,
    names: &RotationLabels,
) -> Html {
    let (Difference { key, before, after, .. }, leg) = (changed, changed.latest());
    let (day, format) = (text(leg, "day_of_origin"), RowFormat::new(times, changed.earliest()));
    html! {
        tr {
            td { a.whole href=(request.link_to_leg(key)) { b { (flight(leg)) "/" (time::airline_day(day)) } } }
            td.tight data-sort=(format.date) { (time::day(format.date)) }
            td.tight { (text(leg, "departure_airport")) "–" (text(leg, "arrival_airport")) }
            td {
                @match (before.is_null(), after.is_null()) {
                    (true, _) => { "added" @if leg["rotation_id"].is_string() { " to " (format.value(leg, "rotation_id", names)) } }
                    (_, true) => { @if changed.is_removed_ferry() { "ferry flight removed" } @else { "cancelled" } }
                    _ => {
                        @for (field, name) in FIELDS.into_iter().filter(|(field, _)| before[field] != after[field]) {
                            @let [was, is] = [before, after].map(|it| format.value(it, field, names));
                            span.difference { (name) " " (was) " → " b { (is) } } " "
                        }
                    }
                }
            }
        }
    }
}

/// Renders a link to the change's violations, which a script loads automatically or on a click. Renders plain text
/// if the change is too large to analyse.
pub(super) fn violations_link(change: &ChangeRow, text: &str) -> Html {
    let Extent { legs, others: [_, airplanes, airports] } = change.extent;
    let fits = |at: usize| {
        legs <= LEGS_REPORTED_MAX[at] && airplanes + airports <= OTHERS_REPORTED_MAX[at]
    };
    html! {
        @if fits(1) { a href=(Address::of_change(&change.id, "/violations")) data-part=(if fits(0) { "view" } else { "click" }) { (text) } }
        @else { span.quiet title="The Violations page lists all current violations." { "too many to list" } }
    }
}

/// Renders links to the change that undid this one, and to the changes that it undoes.
pub(super) fn undo_links(change: &ChangeRow) -> Html {
    html! {
        @if let Some(undo) = &change.undone_by { a.badge href=(Address::of_change(undo, "")) { "undone" } " " }
        @for other in or_blank(&change.undoes).split_whitespace() { a.badge href=(Address::of_change(other, "")) { "undo of an earlier change" } " " }
    }
}

/// Shows how many violations a change added and resolved.
pub(super) async fn violations(
    Reader(request): Reader,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Response {
    let body = effects(&request, &id).await.map(|effects| html! { main.page { p { (effects) } p { a href=(Address::of_change(&id, "")) { "View change" } } } });
    layout::part(&request, &headers, "/changes", "Violations of a change", body).await
}

async fn effects(request: &AuthenticatedRequest, id: &str) -> Result<Html> {
    const EFFECTS: &str = "SELECT kind, count(*) FILTER (WHERE effect = 'appeared'), count(*) FILTER (WHERE effect = 'ended')
        FROM violations_of_change($1::uuid) GROUP BY kind ORDER BY kind";
    let rows: Vec<(String, u64, u64)> = request.rows(EFFECTS, &[id]).await?;
    Ok(html! {
        span.effects data-part {
            @if rows.is_empty() { span.quiet { "none" } }
            @for (kind, appeared, ended) in &rows {
                @let name = ViolationKind::find(kind).map_or(kind.as_str(), |it| it.label);
                span.effect {
                    (sign(kind)) " " (name) " "
                    @if *appeared > 0 { span.badge.bad { (grouped(appeared)) " new" } " " }
                    @if *ended > 0 { span.badge.good { (grouped(ended)) " resolved" } }
                }
            }
        }
    })
}
