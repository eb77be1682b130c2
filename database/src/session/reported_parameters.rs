//! The settings that a session reports to its client.
//!
//! A member with a fault of its own reports itself as read-only, so that clients with a list of hosts skip it. The
//! session's settings do not change, because the fault can end while a pool keeps the connection.
//!
//! Clients select a host only when they connect, so an open session does not report the start of a fault. A pooler could
//! mistake that for a `SET`, and repeat it on other connections.

use super::client::Session;

const READ_ONLY: &str = "default_transaction_read_only";

impl Session {
    /// Returns the settings that are reported at start-up.
    pub(super) fn initial_parameters(&self) -> Vec<(String, String)> {
        let mut parameters = self.context.settings.reportable();
        if self.reports_fault
            && let Some((_, value)) = parameters.iter_mut().find(|(name, _)| name == READ_ONLY)
        {
            "on".clone_into(value);
        }
        parameters
    }

    /// Takes the reported settings that have changed, including the correction after a fault.
    pub(super) fn changed_parameters(&mut self) -> Vec<(String, String)> {
        let mut changes = self.context.settings.take_changes();
        if self.reports_fault && !self.context.database.has_own_fault() {
            self.reports_fault = false;
            let actual = self.context.settings.get(READ_ONLY).unwrap_or_default();
            changes.push((READ_ONLY.to_owned(), actual.to_owned()));
        }
        changes
    }
}
