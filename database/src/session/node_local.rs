//! Warns a session, once each, that advisory locks and notifications do not reach the other members of its cluster.

use rotabase_queries::error::{SqlError, error};

use super::client::Session;
use crate::state::session::api::Severity;

impl Session {
    /// Warns if the session has requested its first advisory lock since the last call. A query can do that while its rows are
    /// being streamed.
    pub(super) fn warn_of_local_advisory_locks(&mut self) {
        if !self.context.transaction.take_first_advisory_lock() {
            return;
        }

        let warning = error!(WARNING, "advisory locks are local to this node")
            .with_detail("A session on another member of the cluster can hold the same lock.")
            .with_hint(
                "Lock a row with SELECT ... FOR UPDATE, or use an idempotency key \
                 (rotabase.idempotency_key) to store a change only once.",
            );
        self.warn_in_cluster(warning);
    }

    /// Warns at the session's first LISTEN on a channel that clients notify.
    pub(super) fn warn_of_local_notifications(&mut self) {
        if std::mem::replace(&mut self.has_listened, true) {
            return;
        }

        let warning = error!(WARNING, "notifications are local to this node")
            .with_detail("A NOTIFY on another member of the cluster does not reach this session.")
            .with_hint("Connect all listeners and senders to one node, or use SUBSCRIBE.");
        self.warn_in_cluster(warning);
    }

    fn warn_in_cluster(&mut self, warning: SqlError) {
        let cluster = self.context.database.shared().membership();
        if cluster.is_some_and(|it| it.status().members.len() > 1) {
            self.context.notices.add(Severity::Warning, warning);
        }
    }
}
