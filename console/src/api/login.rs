//! `/api/me` and the logout of API clients.

use axum::http::StatusCode;
use axum::response::Response;
use serde_json::{Value, json};

use crate::error::Result;
use crate::sessions::{
    AuthenticatedRequest, SessionResult, Settings, authentication, may_write, texts,
};

/// Logs an API client out.
pub(crate) async fn log_out(request: AuthenticatedRequest) -> Response {
    authentication::end(&request, StatusCode::NO_CONTENT)
}

/// Handles `/api/me`: returns the current role, its privileges and the server version.
pub(crate) async fn me(request: AuthenticatedRequest) -> Result<SessionResult<Value>> {
    const SQL: &str = concat!(
        "SELECT current_user, (SELECT rolsuper FROM pg_roles WHERE rolname = current_user), \
            current_setting('server_version'),
        current_setting('default_transaction_read_only'), has_table_privilege('legs', 'SELECT'),
        ",
        may_write!("'legs'", "INSERT"),
        ", ",
        may_write!("'legs'", "UPDATE"),
        ", ",
        may_write!("'legs'", "DELETE"),
        ",
        ",
        may_write!("'airplane_rotations'", "INSERT"),
        ", ",
        may_write!("'maintenance_periods'", "INSERT"),
        ", has_table_privilege('scenarios', 'UPDATE'), \
            has_table_privilege('leg_history', 'SELECT'),
        has_table_privilege('rotations', 'SELECT')"
    );
    let outcome = request
        .work(Settings::new(), |session| Box::pin(async move { texts(session, SQL, &[]).await }))
        .await?;
    Ok(outcome.map(|rows| {
        let row = rows.into_iter().next().unwrap_or_default();
        let text = |at: usize| row.get(at).cloned().flatten();
        let holds = |at: usize| matches!(text(at).as_deref(), Some("t" | "on"));
        json!({
            "user": text(0),
            "superuser": holds(1),
            "version": text(2),
            "read_only": holds(3),
            "grants": {
                "select": holds(4),
                "insert": holds(5),
                "update": holds(6),
                "delete": holds(7),
                "assign": holds(8),
                "maintain": holds(9),
                "scenarios": holds(10),
                "history": holds(11),
                "select_rotations": holds(12),
            },
        })
    }))
}
