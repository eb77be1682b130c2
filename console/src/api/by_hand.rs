//! `/api/by-hand`: returns the legs that were assigned by hand, which the board's forms pass to planning as `keep`.

use axum::extract::Query;
use serde::Deserialize;

use crate::changes::AssignedByHand;
use crate::error::Result;
use crate::sessions::{AuthenticatedRequest, SessionResult, group_reads, settings};

/// The query parameters: two timestamps.
#[derive(Debug, Deserialize)]
pub(crate) struct Window {
    from: String,
    to: String,
}

pub(crate) async fn answer(
    request: AuthenticatedRequest,
    Query(Window { from, to }): Query<Window>,
) -> Result<SessionResult<AssignedByHand>> {
    let steps = &request.console.steps;
    let in_steps = request.scenario.as_deref().map_or_default(|it| steps.by_hand(it));
    let read = request.work(settings(), move |session| {
        Box::pin(async move {
            group_reads(session).await?;
            AssignedByHand::read(session, [&from, &to], in_steps).await
        })
    });
    read.await
}
