//! Applies changes of the server's session defaults to sessions that are already open.
//!
//! A new default applies unless the client or its role overrides that setting. Pooled connections are long-lived, so a
//! change such as enabling the slow statement log must reach them too.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::client::Session;
use crate::node::SessionDefaults;
use crate::transaction::follow_defaults;

/// The server defaults that a session last adopted.
#[derive(Debug)]
pub(crate) struct AdoptedDefaults {
    revision: u64,
    defaults: Arc<SessionDefaults>,
    /// The settings for which the client or its role overrides the default.
    own: BTreeSet<String>,
}

impl AdoptedDefaults {
    /// Records the session's initial defaults. `own` names the settings that the client or its role overrides.
    pub(crate) fn new<'a>(
        (revision, defaults): (u64, Arc<SessionDefaults>),
        own: impl Iterator<Item = &'a String>,
    ) -> Self {
        // A change of the server's defaults must never change a session's identity.
        let identity = ["role", "session_authorization"].map(str::to_owned);
        let own = own.map(|name| name.to_ascii_lowercase()).chain(identity).collect();
        Self { revision, defaults, own }
    }
}

impl Session {
    /// Adopts changed server defaults, unless a transaction is open.
    #[inline]
    pub(crate) fn follow(&mut self) {
        let has_changed =
            self.context.database.shared().defaults_revision() != self.followed.revision;
        if has_changed && self.context.transaction.is_idle() && !self.context.in_transaction() {
            self.take_over();
        }
    }

    #[cold]
    fn take_over(&mut self) {
        let shared = Arc::clone(self.context.database.shared());
        let (revision, now) = shared.defaults();
        let before = std::mem::replace(&mut self.followed.defaults, Arc::clone(&now));
        self.followed.revision = revision;
        let before = before.by_name(shared.built_in_consistency());
        let now = now.by_name(shared.built_in_consistency());
        let names: BTreeSet<&String> = before.keys().chain(now.keys()).collect();
        for name in names.into_iter().filter(|name| before.get(*name) != now.get(*name)) {
            if !self.followed.own.contains(name) {
                self.context.settings.follow_default(name, now.get(name).map(String::as_str));
            }
        }
        for (name, value) in &*shared.running.shown_settings() {
            self.context.settings.store(name, value.clone());
        }
        self.context.resources = Arc::new(shared.resources());
        follow_defaults(&mut self.context);
    }
}
