//! `/api/me` and the logout of API clients.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use axum::response::Response;
use serde::Serialize;
use serde_json::{Value, json};

use crate::error::{Result, SqlResult};
use crate::sessions::{
    AuthenticatedRequest, FromRow, Row, SessionResult, Settings, authentication, fetch, may_write,
};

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
    let read = request.work(Settings::new(), |session| Box::pin(fetch(session, SQL, &[])));
    Ok(read.await?.map(|mut rows: Vec<Role>| json!(rows.pop())))
}

/// The response of [`me`].
#[derive(Serialize)]
struct Role {
    user: String,
    superuser: bool,
    version: String,
    read_only: bool,
    grants: BTreeMap<&'static str, bool>,
}

impl FromRow for Role {
    fn from_row(row: &Row<'_>) -> SqlResult<Self> {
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
        let (user, superuser, version, read_only): (_, Option<bool>, _, _) =
            FromRow::from_row(row)?;
        let grants =
            GRANTS.into_iter().zip(4..).map(|(name, position)| Ok((name, row.at(position)?)));
        let grants = grants.collect::<SqlResult<_>>()?;
        Ok(Self { user, superuser: superuser == Some(true), version, read_only, grants })
    }
}
