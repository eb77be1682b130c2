//! Drops changes of a scenario, decides its conflicts, and undoes the steps that pages have saved.

use axum::Form;
use axum::extract::Query;
use axum::response::Response;
use rotabase_queries::error::error;
use rotabase_queries::planning::scenario::replay::Replay;
use serde::Deserialize;

use super::review::View;
use super::{groups, review};
use crate::changes::Action;
use crate::error::Result;
use crate::pages::common::Reader;
use crate::sessions::{AuthenticatedRequest, bound};

/// The pressed button, whose value identifies a group of entries or a step.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Choice {
    drop: String,
    keep: String,
    undo: String,
}

pub(super) async fn decide(
    Reader(visit): Reader,
    Query(view): Query<View>,
    Form(choice): Form<Choice>,
) -> Response {
    match store(&visit, choice).await {
        Ok(step) => {
            let page = visit.link("/changes").with("saved", step);
            if view.page > 0 { page.with("page", view.page) } else { page }.redirect()
        }
        Err(refusal) => review::page(&visit, &view, Some(&refusal)).await,
    }
}

/// Carries out the choice. Returns the id of its step, or an empty string.
async fn store(visit: &AuthenticatedRequest, choice: Choice) -> Result<String> {
    let replaying = |edit| Action { replay: Some(edit), ..Action::default() };
    if !choice.undo.is_empty() {
        return Ok(replaying(visit.revert(&choice.undo)?).save(visit, "").await?.1);
    }
    let is_chosen = |id: String| id == choice.drop || id == choice.keep;
    let chosen = groups::read(visit)
        .await?
        .groups
        .into_iter()
        .find(|(heading, group)| is_chosen(group.id(heading)));
    let (_, group) = chosen.ok_or_else(|| {
        error!(SERIALIZATION_FAILURE, "another user has changed these rows")
            .with_hint("Check the current list and try again.")
    })?;
    let action = if choice.drop.is_empty() {
        replaying(Replay::Prevail(group.keys))
    } else if group.restoring.is_empty() {
        // Dropping entries is no step in the scenario.
        let name = visit.scenario_name()?;
        let drop = |(relation, key): &(String, String)| {
            ("CALL drop_scenario_change($1, $2, $3)".to_owned(), bound(&[name, relation, key]))
        };
        let action =
            Action { statements: group.keys.iter().map(drop).collect(), ..Action::default() };
        return action.save(&visit.within(None), "").await.map(|_| String::new());
    } else {
        Action { statements: group.restoring, ..Action::default() }
    };
    Ok(action.save(visit, "").await?.1)
}
