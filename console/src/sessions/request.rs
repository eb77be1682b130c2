//! Identifies the login and the scenario of a request.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderName, header};
use rotabase_database::internal::session::Backend as _;
use rotabase_queries::error::SqlError;

use super::logins::Login;
use super::network::Peer;
use super::scope::Scenario;
use super::state::ConsoleState;
use super::statements::Settings;
use super::submissions::{Submission, SubmissionState};
use crate::error::{HttpError, Result};
use crate::format::Address;

/// The header that carries a position token. In a response, it is the position that the data covers. In a request, it
/// is the position that the response must cover.
pub(crate) const POSITION: HeaderName = HeaderName::from_static("rotabase-position");

/// An authenticated request.
#[derive(Clone)]
pub(crate) struct AuthenticatedRequest {
    pub(crate) console: Arc<ConsoleState>,
    pub(crate) login: Arc<Login>,
    pub(crate) token: String,
    pub(crate) peer: Peer,
    /// The position token that the browser has seen. Reads must cover at least this position.
    pub(crate) position: Option<String>,
    /// The scenario in which the request's statements run, or `None` for the plan.
    pub(crate) scenario: Option<String>,
    /// The confirmation that the request carries, if it has a key.
    pub(crate) submission: Option<Arc<Submission>>,
}

impl AuthenticatedRequest {
    /// Returns the same request for a scenario, or for the plan.
    pub(crate) fn within(&self, scenario: Option<&str>) -> Self {
        Self { scenario: scenario.map(str::to_owned), ..self.clone() }
    }

    /// Returns the key of the request's submission.
    pub(crate) fn key(&self) -> Option<&str> {
        self.submission.as_ref().map(|it| it.key.as_str())
    }

    /// Adds the request's key to the settings of a write.
    pub(crate) fn keyed(&self, mut settings: Settings) -> Settings {
        settings
            .extend(self.key().map(|key| ("rotabase.idempotency_key".to_owned(), key.to_owned())));
        settings
    }

    /// Records that the request's submission has taken effect, so that a repeat does not run.
    pub(crate) fn mark_saved(&self) {
        if let Some(submission) = &self.submission {
            submission.advance(SubmissionState::Saved);
        }
    }

    /// Records the outcome that an error implies for the request's submission. [`Self::work`] does so for the errors
    /// that it returns.
    pub(crate) fn record_error(&self, error: &SqlError) {
        if let Some(submission) = &self.submission {
            submission.record_error(error);
        }
    }

    /// Returns whether the role is a superuser. The setting `is_superuser` of a pooled session can be out of date.
    pub(crate) fn is_administrator(&self) -> bool {
        self.console.database.login(&self.login.role).is_some_and(|role| role.superuser)
    }

    /// Returns the name of the request's scenario. Fails if the address has none.
    pub(crate) fn scenario_name(&self) -> Result<&str> {
        self.scenario
            .as_deref()
            .ok_or_else(|| HttpError::not_found("the address names no scenario"))
    }

    /// Returns the address of `path` in the request's schedule.
    pub(crate) fn link(&self, path: &str) -> Address {
        Address::new(self.scenario.as_deref(), path)
    }

    /// Returns the address of the board with the leg `id` selected.
    pub(crate) fn link_to_leg(&self, id: &str) -> Address {
        self.link("/").with("leg", id)
    }
}

impl FromRequestParts<Arc<ConsoleState>> for AuthenticatedRequest {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, console: &Arc<ConsoleState>) -> Result<Self> {
        let peer = parts.extensions.get::<Peer>().cloned().ok_or_else(HttpError::logged_out)?;
        let token = cookie(&parts.headers, &console.cookie).ok_or_else(HttpError::logged_out)?;
        let login =
            console.logins.find(token, &console.database).ok_or_else(HttpError::logged_out)?;
        peer.stay();
        let position = parts.headers.get(POSITION);
        let position = position.and_then(|value| value.to_str().ok()).map(str::to_owned);
        let scenario = parts.extensions.get::<Scenario>().map(|it| it.0.clone());
        Ok(Self {
            console: Arc::clone(console),
            token: token.to_owned(),
            login,
            peer,
            position,
            scenario,
            submission: parts.extensions.get().cloned(),
        })
    }
}

/// Returns the valid login of a request, without resetting the login's idle timer.
pub(crate) fn peek_login(parts: &Parts, console: &ConsoleState) -> Option<Arc<Login>> {
    let token = cookie(&parts.headers, &console.cookie);
    token.and_then(|token| console.logins.peek(token, &console.database))
}

/// Returns the value of the cookie called `name`.
pub(crate) fn cookie<'h>(headers: &'h header::HeaderMap, name: &str) -> Option<&'h str> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|it| it.to_str().ok());
    let mut pairs = cookies.flat_map(|it| it.split(';')).filter_map(|it| it.trim().split_once('='));
    pairs.find_map(|(other, value)| (other == name).then_some(value))
}
