//! The effects of a statement on its session, which only its last run may have.

use rotabase_queries::error::Result;
use rotabase_queries::exec::RequestedSetting;
use rotabase_queries::exec::notifications::Requested;

use super::StatementContext;

/// The pending notices, calls of `set_config` and notifications before a run.
pub(crate) struct SideEffects {
    pub(super) notices: usize,
    has_written_seconds: bool,
    settings: Vec<RequestedSetting>,
    notifications: Vec<Requested>,
}

impl SideEffects {
    pub(crate) fn save(context: &StatementContext) -> Result<Self> {
        let shared = context.settings.shared();
        let saved = Self {
            notices: context.notices.count(),
            has_written_seconds: context.has_written_seconds,
            settings: shared.requested.take(),
            notifications: shared.notifications.take(),
        };
        saved.request_again(context)?;
        Ok(saved)
    }

    /// Discards the effects since [`Self::save`].
    pub(crate) fn restore(&self, context: &mut StatementContext) -> Result<()> {
        context.notices.discard_since(self.notices);
        context.has_written_seconds = self.has_written_seconds;

        let shared = context.settings.shared();
        shared.requested.take();
        shared.notifications.take();
        self.request_again(context)
    }

    fn request_again(&self, context: &StatementContext) -> Result<()> {
        let shared = context.settings.shared();
        for RequestedSetting { name, value, local } in self.settings.iter().cloned() {
            shared.requested.request(name, value, local)?;
        }
        for (channel, payload) in &self.notifications {
            // The first request has checked the role.
            shared.notifications.request(channel, payload, || true)?;
        }
        Ok(())
    }
}
