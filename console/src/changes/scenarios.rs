//! Creates and drops scenarios. Neither changes a schedule, so neither has a preview or an undo.

use super::action::{Action, Precondition};
use crate::error::Result;
use crate::sessions::{AuthenticatedRequest, bound};

pub(crate) const CREATE: &str = "CALL create_scenario($1, nullif($2, ''))";
pub(crate) const DROP: &str = "CALL drop_scenario($1)";

/// Returns the precondition that a scenario still has a version.
pub(crate) fn at_version(name: &str, version: &str) -> Precondition {
    const SQL: &str = "SELECT 1 FROM scenarios WHERE name = $1 AND version = $2::int8";
    Precondition { query: (SQL.to_owned(), bound(&[name, version])), subject: "the scenario" }
}

/// Creates an empty scenario.
pub(crate) async fn start(request: &AuthenticatedRequest, name: &str, comment: &str) -> Result<()> {
    Action::of(CREATE, bound(&[name, comment])).save(&request.within(None), "").await.map(drop)
}

/// Drops a scenario with all its changes. Fails if it no longer has the version `seen`.
pub(crate) async fn discard(
    request: &AuthenticatedRequest,
    name: &str,
    seen: Option<&str>,
) -> Result<()> {
    let precondition = seen.map(|version| at_version(name, version));
    let action = Action { precondition, ..Action::of(DROP, bound(&[name])) };
    action.save(&request.within(None), "").await?;
    request.console.steps.forget(name);
    Ok(())
}
