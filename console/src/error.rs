//! What a request is told that cannot be answered: what psql would show, as JSON, with a status of HTTP beside it.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use rotabase_queries::error::{SqlError, SqlState};
use serde_json::json;

/// Why a request is not answered.
#[derive(Clone, Debug)]
pub(crate) struct Refusal {
    pub(crate) status: StatusCode,
    pub(crate) error: SqlError,
}

pub(crate) type Result<T> = std::result::Result<T, Refusal>;

impl Refusal {
    pub(crate) fn new(status: StatusCode, state: SqlState, message: impl Into<String>) -> Self {
        Self { status, error: SqlError::new(state, message) }
    }

    /// The request does not say what it should.
    pub(crate) fn malformed(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, SqlState::PROTOCOL_VIOLATION, message)
    }

    /// The request is not one that a page of this console makes.
    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, SqlState::INSUFFICIENT_PRIVILEGE, message)
    }

    /// Nobody is logged in there.
    pub(crate) fn logged_out() -> Self {
        let state = SqlState::INVALID_AUTHORIZATION_SPECIFICATION;
        Self::new(StatusCode::UNAUTHORIZED, state, "you are not logged in, or not any more")
    }

    /// Adds what to do about it.
    pub(crate) fn with_hint(mut self, hint: &str) -> Self {
        self.error = self.error.with_hint(hint);
        self
    }
}

impl From<SqlError> for Refusal {
    fn from(error: SqlError) -> Self {
        let status = match error.state {
            SqlState::INVALID_PASSWORD | SqlState::INVALID_AUTHORIZATION_SPECIFICATION => {
                StatusCode::UNAUTHORIZED
            }
            SqlState::INSUFFICIENT_PRIVILEGE | SqlState::READ_ONLY_SQL_TRANSACTION => {
                StatusCode::FORBIDDEN
            }
            SqlState::EXCLUSION_VIOLATION | SqlState::SERIALIZATION_FAILURE => StatusCode::CONFLICT,
            SqlState::CANNOT_CONNECT_NOW | SqlState::TOO_MANY_CONNECTIONS => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            SqlState::QUERY_CANCELED => StatusCode::GATEWAY_TIMEOUT,
            SqlState::INTERNAL_ERROR => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::BAD_REQUEST,
        };
        Self { status, error }
    }
}

/// An error as the browser gets it.
pub(crate) fn as_json(error: &SqlError) -> serde_json::Value {
    json!({
        "sqlstate": error.state.0,
        "message": error.message,
        "detail": error.detail,
        "hint": error.hint,
        "position": error.position,
    })
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        (self.status, Json(as_json(&self.error))).into_response()
    }
}
