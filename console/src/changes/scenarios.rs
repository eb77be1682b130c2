//! Creates and drops scenarios. Neither changes a schedule, so neither has a preview or an undo.

use crate::error::Result;
use crate::sessions::AuthenticatedRequest;

/// Creates an empty scenario.
pub(crate) async fn start(visit: &AuthenticatedRequest, name: &str, comment: &str) -> Result<()> {
    visit
        .within(None)
        .rows("CALL create_scenario($1, nullif($2, ''))", &[name, comment])
        .await
        .map(drop)
}

/// Drops a scenario with all its changes.
pub(crate) async fn discard(visit: &AuthenticatedRequest, name: &str) -> Result<()> {
    visit.within(None).rows("CALL drop_scenario($1)", &[name]).await?;
    visit.console.steps.forget(name);
    Ok(())
}
