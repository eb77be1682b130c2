//! `/api/me` and the logout of API clients.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use axum::response::Response;
use serde_json::{Value, json};

use crate::error::Result;
use crate::sessions::{AuthenticatedRequest, SessionResult, Settings, authentication, may_write};

/// Logs an API client out.
pub(crate) async fn log_out(request: AuthenticatedRequest) -> Response {
    authentication::end(&request, StatusCode::NO_CONTENT)
}

/// Handles `/api/me`: returns the current role, its privileges and the server version.
pub(crate) async fn me(request: AuthenticatedRequest) -> Result<SessionResult<Value>> {
    const SQL: &str = concat!(
        "SELECT current_user, (SELECT rolsuper FROM pg_roles WHERE rolname = current_user), ",
        "current_setting('server_version'), ",
        "current_setting('default_transaction_read_only') = 'on', ",
        "has_table_privilege('legs', 'SELECT'), ",
        may_write!("'legs'", "INSERT"),
        ", ",
        may_write!("'legs'", "UPDATE"),
        ", ",
        may_write!("'legs'", "DELETE"),
        ", ",
        may_write!("'airplane_rotations'", "INSERT"),
        ", ",
        may_write!("'maintenance_periods'", "INSERT"),
        ", has_table_privilege('scenarios', 'UPDATE')",
        ", has_table_privilege('leg_history', 'SELECT')",
        ", has_table_privilege('rotations', 'SELECT')"
    );
    /// The names of the last columns.
    const GRANTS: [&str; 9] = [
        "select",
        "insert",
        "update",
        "delete",
        "assign",
        "maintain",
        "scenarios",
        "history",
        "select_rotations",
    ];
    let role = |(user, superuser, version, read_only, held): Role| {
        let superuser = superuser == Some(true);
        let grants: BTreeMap<_, _> = GRANTS.into_iter().zip(held).collect();
        json!({ "user": user, "superuser": superuser, "version": version, "read_only": read_only, "grants": grants })
    };

    let read = request.query_with(Settings::new(), SQL.to_owned(), Vec::new());
    Ok(read.await?.map(|mut rows: Vec<Role>| json!(rows.pop().map(role))))
}

/// The row of the query in [`me`].
type Role = (String, Option<bool>, String, bool, [bool; 9]);
