//! The setting `rotabase.idempotency_key`. Unlike other settings, it applies to one transaction and outlasts a failure.

use std::sync::Arc;

use super::SessionSettings;
use super::table::IDEMPOTENCY_KEY;

impl SessionSettings {
    /// Returns the key, if it is set. A value that the running statement has set with `set_config` already counts.
    pub(crate) fn idempotency_key(&self) -> Option<String> {
        match self.shared.requested.value(IDEMPOTENCY_KEY) {
            Some(requested) => Some(requested).filter(|key| !key.is_empty()),
            None => self.idempotency_key.clone(),
        }
    }

    /// Clears the key after its transaction has ended. RESET no longer restores a key from the connection options.
    pub(crate) fn clear_idempotency_key(&mut self) {
        self.idempotency_key = None;
        self.store(IDEMPOTENCY_KEY, String::new());
        if self.defaults.get(IDEMPOTENCY_KEY).is_some_and(|key| !key.is_empty()) {
            Arc::make_mut(&mut self.defaults).insert(IDEMPOTENCY_KEY.to_owned(), String::new());
        }
    }

    /// Exempts a key that a failing transaction has SET from the rollback, so that a retry still has the key. A value
    /// from SET LOCAL ends with the transaction.
    pub(crate) fn keep_idempotency_key(&mut self) {
        let key = self.replaced.get(IDEMPOTENCY_KEY).or(self.idempotency_key.as_ref());
        if let (Some(key), Some(saved)) = (key.filter(|key| !key.is_empty()), &mut self.saved) {
            let all = Arc::make_mut(&mut Arc::make_mut(saved).all);
            all.insert(IDEMPOTENCY_KEY.to_owned(), key.clone());
        }
    }
}
