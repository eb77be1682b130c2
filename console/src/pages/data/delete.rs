//! The page that previews and confirms the deletion of a row of the Data page.

use axum::extract::{Path, Query};
use axum::response::Response;
use maud::html;
use rotabase_queries::tables::Target;
use serde::Deserialize;

use super::rows::{find_row, no_table};
use super::tables::Table;
use crate::changes::{Action, Confirmation, Outcome};
use crate::error::Result;
use crate::format::{counted, description, or_blank, time};
use crate::pages::common::{Reader, Submitted, layout, named};
use crate::sessions::{AuthenticatedRequest, ask_optional, bound, settings};

/// A count that a deletion changes: its query, whose parameter is the row's key, the counted noun, and the predicate.
type Consequence = (&'static str, &'static str, &'static str);

/// Returns the consequences of deleting a row, or `None` if the table's deletions are not previewed.
fn consequences(table: Target) -> Option<&'static [Consequence]> {
    Some(match table {
        Target::Airports => &[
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
        Target::Airplanes => &[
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
        Target::Rotations => &[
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
        Target::GroundTimeRules | Target::MaintenancePeriods => &[],
        Target::Legs | Target::AirplaneRotations => return None,
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageParams {
    /// The key of the row.
    key: String,
}

pub(super) async fn page(
    Reader(request): Reader,
    Path(table): Path<String>,
    Query(asked): Query<PageParams>,
    Submitted(confirmation): Submitted,
) -> Response {
    let response = respond(&request, &table, &asked.key, confirmation).await;
    layout::or_error(&request, "/data", "Delete", response).await
}

/// Returns the consequences whose tables the role may read.
async fn readable(
    request: &AuthenticatedRequest,
    all: &'static [Consequence],
    key: &str,
) -> Result<Vec<Consequence>> {
    let parameters = [Some(key.to_owned())];
    let found = request.work(settings(), move |session| {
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
    request: &AuthenticatedRequest,
    name: &str,
    key: &str,
    confirmation: Option<Confirmation>,
) -> Result<Response> {
    let found = Table::find(name).zip(Target::of_table(name));
    let (table, target) = found.ok_or_else(|| no_table(name))?;
    let consequences = consequences(target).ok_or_else(|| no_table(name))?;
    let (key, revision, label, start): (String, String, Option<String>, Option<String>) =
        find_row(request, table, key).await?;
    let (label, start) = (or_blank(&label), or_blank(&start));
    let consequences = readable(request, consequences, &key).await?;
    let counts = consequences.iter().map(|it| (it.0.to_owned(), bound(&[&key]))).collect();
    let action =
        Action { counts, needs_row: true, ..Action::of(table.delete, bound(&[&key, &revision])) };
    let list = request.link(&format!("/data/{}", table.name));
    let preview = match action.run(request, confirmation).await? {
        Outcome::Saved(change) => return Ok(list.with("saved", change).redirect()),
        Outcome::Previewed(preview) => preview,
    };
    let (noun, label) = match target {
        Target::GroundTimeRules => ("rule", key),
        Target::MaintenancePeriods => {
            ("maintenance period", format!("of {label} on {}", time::day(start)))
        }
        _ => (description(target).noun, named(label).to_owned()),
    };
    let title = format!("Delete {noun} {label}?");
    let body = html! {
        main.page {
            (layout::title(&title, "Nothing has been deleted yet", &html! {}))
            (preview.form(request, &html! {
                @for ((_, noun, predicate), [before, after]) in consequences.iter().zip(&preview.counts) {
                    @if before != after { p.warned { b { (counted(before.abs_diff(*after), noun)) } " " (predicate) "." } }
                }
                (preview.controls(&format!("Delete {noun}"), true, "", &list))
            }))
        }
    };
    Ok(layout::page(request, "/data", &title, html! {}, body).await)
}
