//! Setting values that the server supplies, and the rows of `SHOW ALL`.

use std::sync::Arc;

use super::SessionSettings;
use crate::node::settings::described::description;
use crate::node::settings::find;
use crate::node::settings::table::{SETTINGS, Setting, display_name};

impl SessionSettings {
    /// Adds the settings that describe the server, such as its port, as values and defaults.
    pub(crate) fn add_server_settings(&mut self, settings: &[(&'static str, String)]) {
        if settings.is_empty() {
            return;
        }
        let all = Arc::make_mut(&mut Arc::make_mut(&mut self.shared).all);
        all.extend(settings.iter().map(|(name, value)| ((*name).to_owned(), value.clone())));
        self.defaults = Arc::clone(&self.shared.all);
    }

    /// Sets the values by which clients recognise a read replica.
    pub(crate) fn add_replica_settings(&mut self) {
        let all = Arc::make_mut(&mut Arc::make_mut(&mut self.shared).all);
        for name in ["in_hot_standby", "default_transaction_read_only", "transaction_read_only"] {
            all.insert(name.to_owned(), "on".to_owned());
        }
        self.read_only = true;
        self.defaults = Arc::clone(&self.shared.all);
    }

    /// Sets the values by which a client with several hosts recognises that this node accepts no writes.
    pub(crate) fn report_read_only(&mut self) {
        for name in ["default_transaction_read_only", "transaction_read_only"] {
            self.store(name, "on".to_owned());
        }
        self.defaults = Arc::clone(&self.shared.all);
    }

    /// Changes a setting's default; `None` selects the built-in one. The current value changes too, unless the session
    /// has set it. An invalid default is ignored.
    pub(crate) fn follow_default(&mut self, name: &str, default: Option<&str>) {
        let Some(default) = default.or_else(|| find(name).ok().map(|setting| setting.default))
        else {
            return;
        };
        let before = self.defaults.get(name).cloned();
        let current = self.shared.all.get(name).cloned();
        if self.assign(name, default).is_err() {
            return;
        }
        if let Some(value) = self.shared.all.get(name).cloned() {
            Arc::make_mut(&mut self.defaults).insert(name.to_owned(), value);
        }
        if let Some(own) = current.filter(|current| Some(current) != before.as_ref()) {
            // The value was valid when it was set.
            let _ = self.assign(name, &own);
        }
    }

    /// Returns the name, value and description of every setting, for `SHOW ALL`.
    pub(crate) fn rows(&self) -> Vec<[String; 3]> {
        let row = |it: &Setting| {
            let value = self.shared.all.get(it.name).cloned().unwrap_or_default();
            [display_name(it.name).to_owned(), value, description(it)]
        };
        SETTINGS.iter().map(row).collect()
    }

    /// Returns the name of the result column of `SHOW name`.
    pub(crate) fn column_name(name: &str) -> String {
        let name = name.to_ascii_lowercase();
        find(&name).map_or(name, |it| display_name(it.name).to_owned())
    }
}
