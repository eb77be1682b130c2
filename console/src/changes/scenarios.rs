//! Creates and drops scenarios. Neither changes a schedule, so neither has a preview or an undo.

use crate::error::Result;
use crate::sessions::AuthenticatedRequest;

/// Creates an empty scenario.
pub(crate) async fn start(request: &AuthenticatedRequest, name: &str, comment: &str) -> Result<()> {
    request
        .within(None)
        .rows("CALL create_scenario($1, nullif($2, ''))", &[name, comment])
        .await
        .map(drop)
}

/// Drops a scenario with all its changes.
pub(crate) async fn discard(request: &AuthenticatedRequest, name: &str) -> Result<()> {
    request.within(None).rows("CALL drop_scenario($1)", &[name]).await?;
    request.console.steps.forget(name);
    Ok(())
}
