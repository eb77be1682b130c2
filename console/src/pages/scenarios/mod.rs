//! The pages of scenarios. [`crate::scope`] makes all other pages work in one.

pub(super) mod decide;
mod groups;
pub(super) mod list;
pub(super) mod merge;
pub(super) mod review;
pub(super) mod selector;

use axum::http::StatusCode;
use rotabase_queries::error::SqlState;

use crate::error::{HttpError, Result};
use crate::logins::AuthenticatedRequest;

/// Returns the name of the request's scenario. Fails if the address has none.
fn name(visit: &AuthenticatedRequest) -> Result<&str> {
    visit.scenario.as_deref().ok_or_else(|| {
        HttpError::new(
            StatusCode::NOT_FOUND,
            SqlState::NO_DATA_FOUND,
            "the address names no scenario",
        )
    })
}
