//! The page that previews and confirms the deletion of a row of the Data page.

use axum::Form;
use axum::extract::{Path, Query};
use axum::response::{IntoResponse, Redirect, Response};
use maud::html;
use serde::Deserialize;

use super::action::{self, Action, Confirmation, Decision, Outcome};
use super::address::Address;
use super::data::{find_row, named, no_table};
use super::tables::Table;
use super::{Reader, counted, layout, values};
use crate::error::Result;
use crate::logins::AuthenticatedRequest;
use crate::sessions::ask_optional;

/// A count that a deletion changes: its query, whose parameter is the row's key, the counted noun, and the predicate.
type Consequence = (&'static str, &'static str, &'static str);

/// The tables whose deletions are previewed, each with its noun and consequences.
const DELETIONS: [(&str, &str, &[Consequence]); 4] = [
    (
        "airports",
        "airport",
        &[
            (
                "SELECT legs FROM unregistered_airports WHERE code = $1",
                "leg",
                "would use an unregistered airport, which has no minimum ground time or time zone",
            ),
            (
                "SELECT count(*) FROM ground_time_rules WHERE airport = $1",
                "ground time rule",
                "would be deleted",
            ),
        ],
    ),
    ("ground_time_rules", "rule", &[]),
    (
        "airplanes",
        "aircraft",
        &[
            (
                "SELECT count(*) FROM airplane_rotations WHERE registration = $1",
                "rotation",
                "would lose this aircraft",
            ),
            (
                "SELECT sum(legs) FROM airplane_rotations JOIN rotations ON id = rotation_id WHERE registration = $1",
                "leg",
                "would lose this aircraft",
            ),
            (
                "SELECT count(*) FROM maintenance_periods WHERE registration = $1",
                "maintenance period",
                "would be deleted",
            ),
        ],
    ),
    (
        "rotations",
        "rotation",
        &[
            (
                "SELECT count(*) FROM legs WHERE rotation_id = $1::uuid",
                "leg",
                "would become unassigned",
            ),
            (
                "SELECT count(*) FROM airplane_rotations WHERE rotation_id = $1::uuid",
                "aircraft",
                "would lose this rotation",
            ),
        ],
    ),
];

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageParams {
    /// The key of the row.
    key: String,
}

pub(super) async fn page(
    Reader(visit): Reader,
    Path(table): Path<String>,
    Query(asked): Query<PageParams>,
) -> Response {
    let response = respond(&visit, &table, &asked.key, Decision::Preview).await;
    layout::or_error(&visit, "/data", "Delete", response).await
}

pub(super) async fn save(
    Reader(visit): Reader,
    Path(table): Path<String>,
    Query(asked): Query<PageParams>,
    Form(confirmation): Form<Confirmation>,
) -> Response {
    let response = respond(&visit, &table, &asked.key, confirmation.into()).await;
    layout::or_error(&visit, "/data", "Delete", response).await
}

/// Returns the consequences whose tables the role may read.
async fn readable(
    visit: &AuthenticatedRequest,
    all: &'static [Consequence],
    key: &str,
) -> Result<Vec<Consequence>> {
    let parameters = [Some(key.to_owned())];
    let found = visit.work(super::settings(), move |session| {
        Box::pin(async move {
            let mut found = Vec::new();
            for consequence in all {
                let reply = ask_optional(session, consequence.0, &parameters).await?;
                found.extend(reply.map(|_| *consequence));
            }
            Ok(found)
        })
    });
    Ok(found.await?.value)
}

async fn respond(
    visit: &AuthenticatedRequest,
    name: &str,
    key: &str,
    decision: Decision,
) -> Result<Response> {
    let found = Table::find(name).zip(DELETIONS.iter().find(|it| it.0 == name));
    let (table, (_, noun, consequences)) = found.ok_or_else(|| no_table(name))?;
    let [key, revision, label] = values(find_row(visit, table, key).await?);
    let consequences = readable(visit, consequences, &key).await?;
    let action = Action {
        statements: vec![(table.delete.to_owned(), vec![Some(key.clone()), Some(revision)])],
        probes: consequences
            .iter()
            .map(|(sql, _, _)| ((*sql).to_owned(), vec![Some(key.clone())]))
            .collect(),
    };
    let (note, list) = (decision.note(), Address::new("/data/", []).below(table.name));
    let preview = match action.run(visit, decision).await? {
        Outcome::Saved(change) => {
            return Ok(Redirect::to(&list.with("saved", change).to_string()).into_response());
        }
        Outcome::Previewed(preview) if preview.rows == 0 => return Err(action::stale_row().into()),
        Outcome::Previewed(preview) => preview,
    };
    let label = if table.name == "ground_time_rules" { &key } else { named(&label) };
    let title = format!("Delete {noun} {label}?");
    let body = html! {
        main.page {
            (layout::title(&title, "Nothing has been deleted yet", &html! {}))
            form.box.preview method="post" {
                @if note.is_some() { (action::outdated()) }
                @for (probe, (_, noun, predicate)) in consequences.iter().enumerate() {
                    @let [before, after] = preview.counts(probe);
                    @if before != after { p { b { (counted(before.abs_diff(after), noun)) } " " (predicate) "." } }
                }
                (preview.effects.render())
                (preview.controls(&format!("Delete {noun}"), true, note.as_deref(), &list.to_string()))
            }
        }
    };
    Ok(layout::page(visit, "/data", &title, html! {}, body).await)
}
