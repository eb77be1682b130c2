//! The pages of one change: its summary, its legs before and after, and its undo.

use std::collections::BTreeMap;

use axum::Form;
use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use rotabase_queries::error::SqlState;
use serde::Deserialize;
use serde_json::Value;

use super::changes::{ChangeRow, columns, undo_links};
use super::effects::{self, Effects};
use super::{Reader, counted, layout, read, read_with, settings, time, values};
use crate::error::{HttpError, Result};
use crate::logins::AuthenticatedRequest;
use crate::sessions::texts;

/// The maximum number of legs shown.
const LEGS_MAX: usize = 500;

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
    Ok(html! {
        main.page {
            (facts(&change))
            @if change.undone_by.is_empty() && may_undo == "t" {
                p.actions { a.button href={ "/changes/" (change.id) "/undo" } { "Undo this change…" } }
            }
            section { h2 { "New and resolved violations" } p { (change.more("violations", "Show violations")) } }
            @if change.legs > 0 {
                section { h2 { "Legs" } p { (change.more("legs", "Show changed legs")) } }
            }
        }
    })
}

fn facts(change: &ChangeRow) -> Markup {
    html! {
        h1 { (change.extent()) }
        p.facts {
            b { (change.by) } ", " (time::done(&change.at))
            @if !change.application.is_empty() { " via " (change.application) }
            @if !change.note.is_empty() { ": " q { (change.note) } }
            " " (undo_links(change))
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
    // Read as of the change's timestamp, the preceding microsecond contains only this change.
    const LEGS: &str = "SELECT leg_id, effect, before, after FROM changes_since($1::timestamptz - interval '1 microsecond')
        ORDER BY coalesce(before, after) ->> 'departure_time', leg_id LIMIT $2";
    const ROTATIONS: &str = "SELECT id, name FROM rotations WHERE id = ANY ($1::uuid[])";
    let change = find(visit, id).await?;
    let mut then = settings();
    then.insert("rotabase.as_of".to_owned(), change.at.clone());
    let parameters = vec![Some(change.at.clone()), Some((LEGS_MAX + 1).to_string())];
    let [rows] = read_with(visit, then, [(LEGS, parameters)]).await?;
    let parsed = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
    let rows: Vec<(String, String, Value, Value)> = rows
        .into_iter()
        .map(values)
        .map(|[id, effect, before, after]: [String; 4]| {
            (id, effect, parsed(&before), parsed(&after))
        })
        .collect();
    let rotations = rows.iter().flat_map(|(_, _, before, after)| [before, after]);
    let rotations = super::array(rotations.filter_map(|leg| leg["rotation_id"].as_str()));
    let [names] = read(visit, [(ROTATIONS, vec![rotations])]).await?;
    let names: BTreeMap<String, String> =
        names.into_iter().map(values).map(|[id, name]| (id, name)).collect();
    Ok(html! {
        div data-part {
            table.rows {
                thead { tr { th { "Leg" } th { "Day" } th { "From–to" } th { "Changes (times in UTC)" } } }
                tbody {
                    @for (id, effect, before, after) in rows.iter().take(LEGS_MAX) { (row(id, effect, before, after, &names)) }
                }
            }
            @if rows.len() > LEGS_MAX {
                p.pages { "The first " (LEGS_MAX) " of " (counted(change.legs, "leg")) }
            }
        }
    })
}

fn row(
    id: &str,
    effect: &str,
    before: &Value,
    after: &Value,
    names: &BTreeMap<String, String>,
) -> Markup {
    let leg = if after.is_null() { before } else { after };
    let text = |field: &str| leg[field].as_str().unwrap_or_default().to_owned();
    let number = leg["flight_number"].to_string();
    html! {
        tr {
            td { a.whole href={ "/?leg=" (id) } { b { (text("carrier")) (number) (text("suffix")) } } }
            td { (time::day(&text("day_of_origin"))) }
            td { (text("departure_airport")) "–" (text("arrival_airport")) }
            td {
                @match effect {
                    "added" => { "new" @if leg["rotation_id"].is_string() { " in " (shown("rotation_id", &leg["rotation_id"], names)) } }
                    "removed" => "deleted",
                    _ => {
                        @for (field, name) in FIELDS.into_iter().filter(|(field, _)| before[field] != after[field]) {
                            @let [was, is] = difference(field, [&before[field], &after[field]], names);
                            span.difference { (name) " " (was) " → " b { (is) } }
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
    let body = preview(&visit, &id).await;
    layout::answer(&visit, "/changes", "Undo", html! {}, body).await
}

async fn preview(visit: &AuthenticatedRequest, id: &str) -> Result<Markup> {
    let change = find(visit, id).await?;
    let wanted = change.id.clone();
    let told = visit
        .work(settings(), move |session| {
            Box::pin(async move {
                let before = effects::violations(session).await?;
                session.run_text("BEGIN", &[], 0).await?;
                session.run_text("CALL undo($1::uuid)", &[Some(wanted)], 0).await?;
                let after = effects::violations(session).await?;
                session.run_text("ROLLBACK", &[], 0).await?;
                Ok(Effects::between(&before, &after))
            })
        })
        .await;
    let effects = match told {
        Ok(told) => told.value,
        Err(refusal) => {
            return Ok(
                html! { main.page { (facts(&change)) h2 { "This change cannot be undone now" } (layout::error(&refusal.error)) } },
            );
        }
    };
    Ok(html! {
        main.page {
            (facts(&change))
            section {
                h2 { "The undo reverts " (change.extent()) }
                p { "Later changes to other legs or fields are kept. The undo is itself a change and can be undone." }
                (effects.render())
            }
            form.actions method="post" {
                label { "Reason " input name="note" maxlength="200" placeholder="optional"; }
                " " button.main type="submit" { "Undo this change" }
                " " a.button href={ "/changes/" (change.id) } { "Cancel" }
            }
        }
    })
}

#[derive(Debug, Deserialize)]
pub(super) struct Reason {
    #[serde(default)]
    note: String,
}

/// Undoes a change and redirects to the page of the new change.
pub(super) async fn undo(
    Reader(visit): Reader,
    Path(id): Path<String>,
    Form(reason): Form<Reason>,
) -> Response {
    match run_undo(&visit, &id, reason.note).await {
        Ok(undo) => Redirect::to(&format!("/changes/{undo}")).into_response(),
        Err(refusal) => {
            let back = html! {
                main.page {
                    h1 { "The change was not undone" }
                    (layout::error(&refusal.error))
                    p.actions { a.button href={ "/changes/" (id) } { "View change" } }
                }
            };
            let mut response = layout::page(&visit, "/changes", "Undo", html! {}, back).await;
            *response.status_mut() = refusal.status;
            response
        }
    }
}

async fn run_undo(visit: &AuthenticatedRequest, id: &str, note: String) -> Result<String> {
    const UNDONE_BY: &str = "SELECT undone_by FROM changes WHERE id = $1::uuid";
    let mut settings = settings();
    if !note.trim().is_empty() {
        settings.insert("rotabase.note".to_owned(), note.trim().to_owned());
    }
    let id = Some(id.to_owned());
    let told = visit
        .work(settings, move |session| {
            Box::pin(async move {
                session.run_text("CALL undo($1::uuid)", std::slice::from_ref(&id), 0).await?;
                texts(session, UNDONE_BY, &[id]).await
            })
        })
        .await?;
    let [undo] = values(told.value.into_iter().next().unwrap_or_default());
    Ok(undo)
}
