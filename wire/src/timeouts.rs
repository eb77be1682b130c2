//! A session's idle timeouts. They are parsed again only when the settings change.

use std::sync::Arc;
use std::time::Duration;

use rotabase_database::internal::session::{SessionApi, parse_timeout};
use rotabase_queries::error::SqlState;
use rotabase_queries::exec::Settings;
use tokio::time::Instant;

use crate::link::IdleLimit;

/// The idle timeouts, and the settings from which they were parsed.
#[derive(Debug, Default)]
pub(crate) struct Timeouts {
    seen: Option<Arc<Settings>>,
    idle: Option<Duration>,
    idle_in_transaction: Option<Duration>,
    /// The start of the current idle period, if a timeout applies to it.
    idle_since: Option<Instant>,
}

impl Timeouts {
    /// Returns the idle timeout for a session with this transaction status, if one is set.
    pub(crate) fn limit<S: SessionApi>(&mut self, status: u8, session: &S) -> Option<IdleLimit> {
        let settings = session.settings();
        if !self.seen.as_ref().is_some_and(|seen| Arc::ptr_eq(seen, &settings)) {
            let read = |name: &str| settings.all.get(name).and_then(|text| parse_timeout(text));
            self.idle = read("idle_session_timeout");
            self.idle_in_transaction = read("idle_in_transaction_session_timeout");
            self.seen = Some(settings);
        }

        let is_in_transaction = status != b'I';
        let allowed = if is_in_transaction { self.idle_in_transaction? } else { self.idle? };
        let deadline = *self.idle_since.get_or_insert_with(Instant::now) + allowed;

        Some(if is_in_transaction {
            let message = "terminating connection due to idle-in-transaction timeout";
            IdleLimit { deadline, state: SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT, message }
        } else {
            let message = "terminating connection due to idle-session timeout";
            IdleLimit { deadline, state: SqlState::IDLE_SESSION_TIMEOUT, message }
        })
    }

    /// Ends the idle period. Only the client's input does so, and not a notification or a cancel request.
    pub(crate) fn note_input(&mut self) {
        self.idle_since = None;
    }
}
