//! Error responses: an SQL error as JSON, with a matching HTTP status.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use rotabase_database::internal::session::Cause;
use rotabase_queries::error::{SqlError, SqlState};
use serde_json::json;

/// The error of a failed request.
#[derive(Clone, Debug)]
pub(crate) struct HttpError {
    pub(crate) status: StatusCode,
    pub(crate) error: SqlError,
    /// The values that the error's text names.
    pub(crate) cause: Option<Box<Cause>>,
}

pub(crate) type Result<T> = std::result::Result<T, HttpError>;

pub(crate) type SqlResult<T> = std::result::Result<T, SqlError>;

impl HttpError {
    pub(crate) fn new(status: StatusCode, state: SqlState, message: impl Into<String>) -> Self {
        Self { status, error: SqlError::new(state, message), cause: None }
    }

    /// Returns a 400 error for a malformed request.
    pub(crate) fn malformed(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, SqlState::PROTOCOL_VIOLATION, message)
    }

    /// Returns a 403 error for a request that is not allowed.
    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, SqlState::INSUFFICIENT_PRIVILEGE, message)
    }

    /// Returns a 404 error for an object that does not exist.
    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, SqlState::NO_DATA_FOUND, message)
    }

    /// Returns a 401 error for a request without a valid login.
    pub(crate) fn logged_out() -> Self {
        let state = SqlState::INVALID_AUTHORIZATION_SPECIFICATION;
        Self::new(
            StatusCode::UNAUTHORIZED,
            state,
            "you are not logged in, or your login has expired",
        )
    }

    /// Returns the JSON object that the browser receives.
    pub(crate) fn as_json(&self) -> serde_json::Value {
        let mut fields = as_json(&self.error);
        fields["cause"] = json!(self.cause);
        fields
    }

    /// Adds a hint to the error.
    pub(crate) fn with_hint(mut self, hint: &str) -> Self {
        self.error = self.error.with_hint(hint);
        self
    }
}

impl From<SqlError> for HttpError {
    fn from(error: SqlError) -> Self {
        let status = match error.state {
            SqlState::INVALID_PASSWORD | SqlState::INVALID_AUTHORIZATION_SPECIFICATION => {
                StatusCode::UNAUTHORIZED
            }
            SqlState::INSUFFICIENT_PRIVILEGE | SqlState::READ_ONLY_SQL_TRANSACTION => {
                StatusCode::FORBIDDEN
            }
            SqlState::EXCLUSION_VIOLATION | SqlState::SERIALIZATION_FAILURE => StatusCode::CONFLICT,
            _ if is_key_without_change(&error) => StatusCode::CONFLICT,
            SqlState::CANNOT_CONNECT_NOW | SqlState::TOO_MANY_CONNECTIONS => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            SqlState::QUERY_CANCELED => StatusCode::GATEWAY_TIMEOUT,
            SqlState::INTERNAL_ERROR => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::BAD_REQUEST,
        };
        Self { status, error, cause: None }
    }
}

/// Returns whether a transaction has failed because an earlier one with its idempotency key changed nothing.
pub(crate) fn is_key_without_change(error: &SqlError) -> bool {
    error.constraint.as_deref() == Some("idempotency_key_without_change")
}

/// Converts the fields of an error or a notice to JSON.
pub(crate) fn as_json(error: &SqlError) -> serde_json::Value {
    json!({
        "sqlstate": error.state.0,
        "message": error.message,
        "detail": error.detail,
        "hint": error.hint,
        "position": error.position,
    })
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        (self.status, Json(self.as_json())).into_response()
    }
}
