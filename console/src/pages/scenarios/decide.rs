//! Drops changes of a scenario, decides its conflicts, and undoes the steps that pages have saved.

use axum::Form;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use rotabase_queries::error::{SqlError, SqlState};
use rotabase_queries::planning::scenario::replay::Replay;
use serde::Deserialize;

use super::groups;
use super::review::{self, View};
use crate::error::Result;
use crate::logins::AuthenticatedRequest;
use crate::pages::action::Sql;
use crate::pages::address::Address;
use crate::pages::summary::{Difference, phrases};
use crate::pages::{Reader, settings};

/// The pressed button, whose value identifies a group of entries or a step.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(in crate::pages) struct Choice {
    drop: String,
    keep: String,
    undo: String,
}

pub(in crate::pages) async fn decide(
    Reader(visit): Reader,
    Query(view): Query<View>,
    Form(choice): Form<Choice>,
) -> Response {
    match store(&visit, choice).await {
        Ok(step) => {
            let page = Address::new("/changes", [("saved", step.as_str())]);
            let page = if view.page > 0 { page.with("page", view.page) } else { page };
            Redirect::to(&page.to_string()).into_response()
        }
        Err(refusal) => review::page(&visit, &view, Some(&refusal)).await,
    }
}

/// Carries out the choice. Returns the id of its step, or an empty string.
async fn store(visit: &AuthenticatedRequest, choice: Choice) -> Result<String> {
    if !choice.undo.is_empty() {
        return edit(visit, Vec::new(), Some(visit.revert(&choice.undo)?)).await;
    }
    let is_chosen = |id: String| id == choice.drop || id == choice.keep;
    let chosen = groups::read(visit)
        .await?
        .groups
        .into_iter()
        .find(|(heading, group)| is_chosen(group.id(heading)));
    let (_, group) = chosen.ok_or_else(|| {
        SqlError::new(SqlState::SERIALIZATION_FAILURE, "another user has changed these rows")
            .with_hint("Check the current list and try again.")
    })?;
    if choice.drop.is_empty() {
        return edit(visit, Vec::new(), Some(Replay::Prevail(group.keys))).await;
    }
    if !group.restoring.is_empty() {
        return edit(visit, group.restoring, None).await;
    }
    let (name, plan) = (super::name(visit)?.to_owned(), visit.within(None));
    let dropped = plan.work(settings(), move |session| {
        Box::pin(async move {
            session.run_text("BEGIN", &[], 0).await?;
            for (relation, key) in group.keys {
                let arguments = [name.clone(), relation, key].map(Some);
                session.run_text("CALL drop_scenario_change($1, $2, $3)", &arguments, 0).await?;
            }
            session.run_text("COMMIT", &[], 0).await.map(|_| String::new())
        })
    });
    Ok(dropped.await?.value)
}

/// Saves statements and a replay as one step.
async fn edit(
    visit: &AuthenticatedRequest,
    statements: Vec<Sql>,
    replay: Option<Replay>,
) -> Result<String> {
    let (own, step) = (visit.clone(), crate::token(visit.console.shared.random.as_ref()));
    let saved = visit.work(settings(), move |session| {
        Box::pin(async move {
            session.run_text("BEGIN", &[], 0).await?;
            for (sql, parameters) in statements {
                session.run_text(&sql, &parameters, 0).await?;
            }
            if let Some(replay) = replay {
                session.replay(replay).await?;
            }
            own.commit(session, &step).await
        })
    });
    Ok(saved.await?.value.unwrap_or_default())
}

/// Renders the success message for the step `id`, which the user has just saved. Renders nothing for an unknown id.
pub(in crate::pages) fn saved(visit: &AuthenticatedRequest, id: &str) -> Markup {
    let Some(step) = visit.step(id) else { return html! {} };
    let rows: Vec<Difference> = step.rows.iter().map(Difference::of_entry).collect();
    let phrases = Some(phrases(&rows, true).join("; ")).filter(|it| !it.is_empty());
    html! {
        form.success role="status" method="post" action="/scenario/decide" {
            b { "Saved in the scenario: " } (phrases.as_deref().unwrap_or("the imported schedule")) ". "
            button type="submit" name="undo" value=(id) { "Undo" }
        }
    }
}
