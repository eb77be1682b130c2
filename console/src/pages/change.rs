//! The pages of one change: its summary, its legs before and after, and its undo.

use std::collections::BTreeMap;

use axum::Form;
use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use rotabase_queries::error::{SqlError, SqlState};
use serde::Deserialize;
use serde_json::Value;

use super::action::{self, Action, Decision, Outcome};
use super::changes::{ChangeRow, columns, undo_links};
use super::summary::{self, Difference, LEGS_MAX, flight, text};
use super::{Reader, counted, grouped, layout, listing, read, settings, time, values};
use crate::error::{HttpError, Result};
use crate::logins::AuthenticatedRequest;
use crate::sessions::texts;

pub(super) async fn page(Reader(visit): Reader, Path(id): Path<String>) -> Response {
    let body = body(&visit, &id).await;
    layout::answer(&visit, "/changes", "Change", html! {}, body).await
}

async fn find(visit: &AuthenticatedRequest, id: &str) -> Result<ChangeRow> {
    const CHANGE: &str = concat!(columns!(), "WHERE id = $1::uuid");
    let is_id = id.len() == 36 && id.bytes().all(|it| it.is_ascii_hexdigit() || it == b'-');
    let [rows] = if is_id {
        read(visit, [(CHANGE, vec![Some(id.to_owned())])]).await?
    } else {
        [Vec::new()]
    };
    let change = rows.into_iter().next().map(ChangeRow::new);
    change.ok_or_else(|| {
        HttpError::new(StatusCode::NOT_FOUND, SqlState::NO_DATA_FOUND, "change not found")
    })
}

async fn body(visit: &AuthenticatedRequest, id: &str) -> Result<Markup> {
    const RIGHTS: &str = "SELECT has_table_privilege('legs', 'UPDATE') AND NOT pg_is_in_recovery()";
    let change = find(visit, id).await?;
    let [rights] = read(visit, [(RIGHTS, Vec::new())]).await?;
    let [may_undo] = values(rights.into_iter().next().unwrap_or_default());
    let undo = html! {
        @if change.undone_by.is_empty() && may_undo == "t" {
            a.button href={ "/changes/" (change.id) "/undo" } { "Undo this change…" }
        }
    };
    Ok(html! {
        main.page {
            (facts(visit, &change, &undo).await)
            section.box { h2 { "New and resolved violations" } p { (change.violations_link("Show violations")) } }
            @if change.extent.legs > 0 {
                section { h2 { "Legs" } div { a href={ "/changes/" (change.id) "/legs" } data-part="view" { "Show changed legs" } } }
            }
        }
    })
}

/// Renders the description of a change as the page's title, with its author, time and reason.
async fn facts(visit: &AuthenticatedRequest, change: &ChangeRow, buttons: &Markup) -> Markup {
    html! {
        (layout::title(&change.description(visit).await, "", buttons))
        p.facts {
            b { (change.by) } ", " (time::done(&change.at))
            @if !change.application.is_empty() { " via " (change.application) }
            @if !change.note.is_empty() { ": " q { (change.note) } }
            " " (undo_links(change))
        }
    }
}

/// Renders the success message for the change `id`, which the user has just saved. Renders nothing for an unknown id.
pub(super) async fn saved(visit: &AuthenticatedRequest, id: &str) -> Markup {
    if visit.scenario.is_some() {
        return super::scenarios::decide::saved(visit, id);
    }
    let change = find(visit, id).await.ok().filter(|change| change.undone_by.is_empty());
    html! {
        @if let Some(change) = change {
            p.success role="status" {
                b { "Saved: " } (change.description(visit).await) ". " a href={ "/changes/" (change.id) "/undo" } { "Undo…" }
            }
        }
    }
}

/// Shows the legs of a change with their values before and after it.
pub(super) async fn legs(
    Reader(visit): Reader,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Response {
    let body = read_legs(&visit, &id).await.map(|legs| html! { main.page { (legs) } });
    layout::part(&visit, &headers, "/changes", "Legs of a change", body).await
}

async fn read_legs(visit: &AuthenticatedRequest, id: &str) -> Result<Markup> {
    const ROTATIONS: &str = "SELECT id, name FROM rotations WHERE id = ANY ($1::uuid[])";
    let change = find(visit, id).await?;
    let samples =
        summary::sample(visit, vec![(change.id.clone(), LEGS_MAX)], |_, rows| rows).await?;
    let (mut legs, others): (Vec<Difference>, Vec<Difference>) = samples
        .into_iter()
        .flatten()
        .filter(|it| it.before != it.after)
        .partition(|it| it.table == "legs");
    legs.sort_by_cached_key(|leg| text(leg.latest(), "departure_time").to_owned());
    let rotations = legs.iter().flat_map(|leg| [&leg.before, &leg.after]);
    let rotations = super::array(rotations.filter_map(|leg| leg["rotation_id"].as_str()));
    let [names] = read(visit, [(ROTATIONS, vec![rotations])]).await?;
    // The sample supplies the names of the rotations that the change deleted.
    let deleted = others.iter().map(|it| [it.key.clone(), text(it.latest(), "name").to_owned()]);
    let names: BTreeMap<String, String> =
        deleted.chain(names.into_iter().map(values)).map(|[id, name]| (id, name)).collect();
    let table = html! {
        table.rows.sortable {
            thead { tr { th { "Leg" } th { "Day of origin" } th { "Route" } th { "Change (times in UTC)" } } }
            tbody { @for leg in &legs { (row(leg, &names)) } }
        }
    };
    Ok(html! {
        div data-part {
            (listing::frame("Changed legs", &table))
            @if change.extent.legs > LEGS_MAX {
                p.pages { "A sample of " (grouped(u64::try_from(legs.len()).unwrap_or(0))) " out of " (counted(change.extent.legs, "leg")) }
            }
        }
    })
}

fn row(changed: &Difference, names: &BTreeMap<String, String>) -> Markup {
    let (Difference { key, before, after, .. }, leg) = (changed, changed.latest());
    let day = text(leg, "day_of_origin");
    html! {
        tr {
            td { a.whole href={ "/?leg=" (key) } { b { (flight(leg)) "/" (time::airline_day(day)) } } }
            td.tight data-sort=(day) { (time::day(day)) }
            td.tight { (text(leg, "departure_airport")) "–" (text(leg, "arrival_airport")) }
            td {
                @match (before.is_null(), after.is_null()) {
                    (true, _) => { "added" @if leg["rotation_id"].is_string() { " to " (shown("rotation_id", &leg["rotation_id"], names)) } }
                    (_, true) => "cancelled",
                    _ => {
                        @for (field, name) in FIELDS.into_iter().filter(|(field, _)| before[field] != after[field]) {
                            @let [was, is] = difference(field, [&before[field], &after[field]], names);
                            span.difference { (name) " " (was) " → " b { (is) } } " "
                        }
                    }
                }
            }
        }
    }
}

/// The editable columns of a leg, with their display names.
const FIELDS: [(&str, &str); 15] = [
    ("rotation_id", "rotation"),
    ("departure_time", "STD"),
    ("arrival_time", "STA"),
    ("day_of_origin", "day"),
    ("departure_airport", "from"),
    ("arrival_airport", "to"),
    ("carrier", "carrier"),
    ("flight_number", "number"),
    ("suffix", "suffix"),
    ("aircraft_type", "type"),
    ("service_type", "service"),
    ("operating_carrier", "operated by"),
    ("leg_sequence", "sequence"),
    ("departure_utc_offset", "UTC offset at departure"),
    ("arrival_utc_offset", "UTC offset at arrival"),
];

/// Formats a field's old and new values. Omits the date if both are times on the same day.
fn difference(field: &str, values: [&Value; 2], names: &BTreeMap<String, String>) -> [String; 2] {
    let days = values.map(|it| it.as_str().and_then(|at| at.get(..10)));
    if field.ends_with("_time") && days[0].is_some() && days[0] == days[1] {
        return values.map(|it| time::clock(it.as_str().unwrap_or_default()).to_owned());
    }
    values.map(|it| shown(field, it, names))
}

fn shown(field: &str, value: &Value, names: &BTreeMap<String, String>) -> String {
    match (field, value) {
        ("rotation_id", Value::Null) => "unassigned".to_owned(),
        ("rotation_id", Value::String(id)) => names
            .get(id)
            .filter(|name| !name.is_empty())
            .cloned()
            .unwrap_or_else(|| "unnamed rotation".to_owned()),
        ("departure_time" | "arrival_time", Value::String(at)) => {
            format!("{} {}", time::day(at), time::clock(at))
        }
        ("day_of_origin", Value::String(day)) => time::day(day),
        (_, Value::Null) => "none".to_owned(),
        (_, Value::String(text)) if text.is_empty() => "none".to_owned(),
        (_, Value::String(text)) => text.clone(),
        (_, other) => other.to_string(),
    }
}

/// Previews an undo by running it in a transaction that is rolled back.
pub(super) async fn ask_undo(Reader(visit): Reader, Path(id): Path<String>) -> Response {
    respond(&visit, &id, Decision::Preview).await
}

#[derive(Debug, Deserialize)]
pub(super) struct UndoForm {
    #[serde(default)]
    note: String,
    /// The checksum of the preview. Without one, the change is undone unconditionally.
    seen: Option<String>,
}

/// Undoes a change and redirects to the page of the new change.
pub(super) async fn undo(
    Reader(visit): Reader,
    Path(id): Path<String>,
    Form(UndoForm { note, seen }): Form<UndoForm>,
) -> Response {
    if let Some(seen) = seen {
        return respond(&visit, &id, Decision::Save { seen, note }).await;
    }
    match run_undo(&visit, &id, note).await {
        Ok(undo) => Redirect::to(&format!("/changes/{undo}")).into_response(),
        Err(refusal) => not_undone(&visit, &id, &refusal).await,
    }
}

async fn respond(visit: &AuthenticatedRequest, id: &str, decision: Decision) -> Response {
    let change = match find(visit, id).await {
        Ok(change) => change,
        Err(refusal) => {
            return layout::answer(visit, "/changes", "Undo", html! {}, Err(refusal)).await;
        }
    };
    let note = decision.note();
    let statement = ("CALL undo($1::uuid)".to_owned(), vec![Some(change.id.clone())]);
    let action = Action { statements: vec![statement], probes: Vec::new() };
    let content = match action.run_described(visit, decision).await {
        Ok(Outcome::Saved(undo)) => {
            let shown = if undo.is_empty() { &change.id } else { &undo };
            return Redirect::to(&format!("/changes/{shown}")).into_response();
        }
        Ok(Outcome::Previewed(preview)) => html! {
            @if note.is_some() { (action::outdated()) }
            h2 { "Preview: " (preview.summary.clone().unwrap_or_else(|| format!("the undo reverts {}", change.extent))) }
            p { "Later changes to other legs or fields are kept. The undo is itself a change and can be undone." }
            (preview.effects.render())
            (preview.controls("Undo this change", false, note.as_deref(), &format!("/changes/{}", change.id)))
        },
        Err(refusal) if note.is_some() => return not_undone(visit, id, &refusal).await,
        Err(refusal) => {
            html! { h2 { "Preview" } (undo_error(id, refusal.error)) }
        }
    };
    let body = html! { main.page { (facts(visit, &change, &html! {}).await) form.box.preview method="post" { (content) } } };
    layout::page(visit, "/changes", "Undo", html! {}, body).await
}

/// Renders the error of an undo. Its heading omits the change's id, because the page identifies the change.
fn undo_error(id: &str, mut error: SqlError) -> Markup {
    error.message = error.message.replace(&format!("change {}", id.to_lowercase()), "this change");
    layout::error(&error)
}

async fn not_undone(visit: &AuthenticatedRequest, id: &str, refusal: &HttpError) -> Response {
    let body = html! {
        main.page {
            (layout::title("The change was not undone", "", &html! {}))
            (undo_error(id, refusal.error.clone()))
            p.actions { a.button href={ "/changes/" (id) } { "View change" } }
        }
    };
    layout::rejection(visit, "/changes", "Undo", refusal, Ok(body)).await
}

async fn run_undo(visit: &AuthenticatedRequest, id: &str, note: String) -> Result<String> {
    const UNDONE_BY: &str = "SELECT undone_by FROM changes WHERE id = $1::uuid";
    let mut settings = settings();
    if !note.trim().is_empty() {
        settings.insert("rotabase.note".to_owned(), note.trim().to_owned());
    }
    let id = Some(id.to_owned());
    let outcome = visit
        .work(settings, move |session| {
            Box::pin(async move {
                session.run_text("CALL undo($1::uuid)", std::slice::from_ref(&id), 0).await?;
                texts(session, UNDONE_BY, &[id]).await
            })
        })
        .await?;
    let [undo] = values(outcome.value.into_iter().next().unwrap_or_default());
    Ok(undo)
}
