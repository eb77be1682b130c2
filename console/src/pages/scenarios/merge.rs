//! Previews the merge of a scenario, and merges exactly the previewed version.

use axum::Form;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use maud::html;
use serde::Deserialize;

use super::review;
use crate::error::Result;
use crate::logins::AuthenticatedRequest;
use crate::pages::action::{self, Action, Confirmation, Decision, Outcome};
use crate::pages::{Reader, counted, layout};
use crate::scope::in_plan;

const TITLE: &str = "Merge into the plan";

/// The query parameter with the version of the scenario that the user has reviewed.
#[derive(Debug, Deserialize)]
pub(in crate::pages) struct Reviewed {
    version: i64,
}

pub(in crate::pages) async fn page(
    Reader(visit): Reader,
    Query(reviewed): Query<Reviewed>,
) -> Response {
    respond(&visit, &reviewed, Decision::Preview).await
}

pub(in crate::pages) async fn save(
    Reader(visit): Reader,
    Query(reviewed): Query<Reviewed>,
    Form(form): Form<Confirmation>,
) -> Response {
    respond(&visit, &reviewed, form.into()).await
}

async fn respond(
    visit: &AuthenticatedRequest,
    reviewed: &Reviewed,
    decision: Decision,
) -> Response {
    match merge(visit, reviewed, decision).await {
        Ok(response) => response,
        Err(refusal) => review::page(visit, &review::View::default(), Some(&refusal)).await,
    }
}

async fn merge(
    visit: &AuthenticatedRequest,
    reviewed: &Reviewed,
    decision: Decision,
) -> Result<Response> {
    let (name, note) = (super::name(visit)?, decision.note());
    let arguments = vec![Some(name.to_owned()), Some(reviewed.version.to_string())];
    let entries =
        ("SELECT changes FROM scenarios WHERE name = $1".to_owned(), arguments[..1].to_vec());
    let action = Action {
        statements: vec![("CALL merge_scenario($1, $2::int8)".to_owned(), arguments)],
        probes: vec![entries],
    };
    let preview = match action.run_described(&visit.within(None), decision).await? {
        Outcome::Previewed(preview) => preview,
        Outcome::Saved(change) => {
            visit.console.shared.steps.forget(name);
            let path = if change.is_empty() {
                "/changes".to_owned()
            } else {
                format!("/changes/{change}")
            };
            return Ok(Redirect::to(&in_plan(&path)).into_response());
        }
    };
    let (reason, [rows, _]) =
        (note.clone().unwrap_or_else(|| format!("Scenario {name}")), preview.counts(0));
    let body = html! {
        main.page {
            (layout::title(TITLE, &counted(rows, "changed row"), &html! {}))
            (review::comparison(visit).await?)
            form.box.preview method="post" {
                @if note.is_some() { (action::outdated()) }
                h2 { "Preview" @if let Some(summary) = &preview.summary { ": " (summary) } }
                p { "The merge is one change to the plan, which you can undo. It empties the scenario." }
                (preview.effects.render())
                (preview.controls("Merge", false, Some(&reason), "/changes"))
            }
        }
    };
    Ok(layout::page(visit, "/changes", TITLE, html! {}, body).await)
}
