//! Previews the merge of a scenario, and merges exactly the previewed version.

use axum::extract::Query;
use axum::response::Response;
use maud::html;
use rotabase_queries::error::SqlState;
use serde::Deserialize;

use super::review;
use crate::changes::{Action, Confirmation, Outcome};
use crate::error::Result;
use crate::format::{Address, counted};
use crate::pages::common::{Reader, Submitted, Times, layout};
use crate::sessions::{AuthenticatedRequest, bound};

const TITLE: &str = "Merge into the plan";

/// The query parameter with the version of the scenario that the user has reviewed.
#[derive(Debug, Deserialize)]
pub(super) struct Reviewed {
    version: i64,
}

pub(super) async fn page(
    Reader(request): Reader,
    times: Times,
    Query(reviewed): Query<Reviewed>,
    Submitted(confirmation): Submitted,
) -> Response {
    match merge(&request, &reviewed, confirmation).await {
        Ok(response) => response,
        Err(mut refusal) => {
            if refusal.error.state == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE
                && is_outdated(&request, &reviewed).await.unwrap_or(false)
            {
                refusal.error =
                    refusal.error.with_detail("The scenario has changed since you reviewed it.");
            }
            review::page(&request, times, &review::View::default(), Some(&refusal)).await
        }
    }
}

/// Returns whether the scenario has changed since the review.
async fn is_outdated(request: &AuthenticatedRequest, reviewed: &Reviewed) -> Result<bool> {
    const VERSION: &str = "SELECT version FROM scenarios WHERE name = $1";
    let version: Option<i64> =
        request.within(None).first(VERSION, &[request.scenario_name()?]).await?;
    Ok(version != Some(reviewed.version))
}

async fn merge(
    request: &AuthenticatedRequest,
    reviewed: &Reviewed,
    confirmation: Option<Confirmation>,
) -> Result<Response> {
    let name = request.scenario_name()?;
    let arguments = bound(&[name, &reviewed.version.to_string()]);
    let action = Action {
        counts: vec![("SELECT changes FROM scenarios WHERE name = $1".to_owned(), bound(&[name]))],
        is_summarised: true,
        ..Action::of("CALL merge_scenario($1, $2::int8)", arguments)
    };
    let preview = match action.run(&request.within(None), confirmation).await? {
        Outcome::Previewed(preview) => preview,
        Outcome::Saved(change) => {
            request.console.steps.forget(name);
            let page = if change.is_empty() {
                Address::in_plan("/changes")
            } else {
                Address::of_change(&change, "")
            };
            return Ok(page.redirect());
        }
    };
    let [rows, _] = preview.counts[0];
    let body = html! {
        main.page {
            (layout::title(TITLE, &counted(rows, "changed row"), &html! {}))
            (review::comparison(request).await?)
            (preview.form(request, &html! {
                h2 { "Preview" }
                p { "The merge is one change to the plan, which you can undo. It empties the scenario." }
                @for it in &preview.warnings { (layout::notice(it)) }
                (preview.controls("Merge", false, &format!("Scenario {name}"), &request.link("/changes")))
            }))
        }
    };
    Ok(layout::page(request, "/changes", TITLE, html! {}, body).await)
}
