//! The idle timeouts of a connection.

use rotabase_queries::error::{SqlError, SqlState};

use crate::context::api::SessionApi as _;
use crate::context::settings::parse_timeout;
use crate::session::client::Session;

/// Returns a future that ends with the server's error when the session has been idle for too long.
pub(super) fn idle_timeout(session: &Session) -> impl Future<Output = SqlError> + use<> {
    let (setting, state, kind) = if session.transaction_status() == b'I' {
        ("idle_session_timeout", SqlState::IDLE_SESSION_TIMEOUT, "idle-session")
    } else {
        let state = SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT;
        ("idle_in_transaction_session_timeout", state, "idle-in-transaction")
    };
    let timeout = session.context.settings.get(setting).ok().and_then(parse_timeout);

    async move {
        let Some(timeout) = timeout else { return std::future::pending().await };
        tokio::time::sleep(timeout).await;
        SqlError::new(state, format!("terminating connection due to {kind} timeout"))
            .with_detail(format!("The connection was idle for longer than {setting}."))
            .with_hint("Create a new connection.")
    }
}
