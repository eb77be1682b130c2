//! The alarm in every page's header, which reports nodes that this one cannot reach.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use rotabase_database::internal::health::{Connectivity, UpstreamState};

use crate::sessions::{AuthenticatedRequest, ConsoleState, peek_login};

/// The projection lag in seconds above which a problem is reported.
pub(crate) const LAG_MAX: f64 = 5.0;

/// Returns the text of the header's alarm, or `None` if this node reaches all nodes that it depends on.
fn alarm_text(Connectivity { unreachable, upstream }: &Connectivity) -> Option<String> {
    match (unreachable.as_slice(), upstream) {
        ([node], _) => Some(format!("Node {node} unreachable")),
        ([_, ..], _) => Some(format!("{} nodes unreachable", unreachable.len())),
        ([], Some(it)) if it.rejection.is_some() => Some("Replication stopped".to_owned()),
        ([], Some(it)) if !it.is_connected => Some("Upstream unreachable".to_owned()),
        ([], Some(it)) if is_lagging(it) => Some("Replica is behind".to_owned()),
        ([], _) => None,
    }
}

pub(crate) fn is_lagging(upstream: &UpstreamState) -> bool {
    upstream.lag.is_none_or(|lag| lag.as_secs_f64() > LAG_MAX)
}

/// Renders the header's alarm. It runs no statement, so it neither delays a page nor needs a quorum.
pub(crate) fn render(request: &AuthenticatedRequest) -> Html {
    let text = alarm_text(&request.console.database.connectivity());
    html! { @if let Some(text) = text { a.alarm href=(request.link("/cluster")) { (text) } } }
}

/// Returns the text of the alarm, and the number of failed saves in a header. Polling does not keep the login alive.
pub(crate) async fn poll(State(console): State<Arc<ConsoleState>>, request: Request) -> Response {
    let Some(login) = peek_login(&request.into_parts().0, &console) else {
        return StatusCode::UNAUTHORIZED.into_response();
    };
    let unsaved = [("rotabase-unsaved", login.failed_saves.lock().len().to_string())];
    (unsaved, alarm_text(&console.database.connectivity()).unwrap_or_default()).into_response()
}
