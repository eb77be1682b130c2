//! Remembers the outcomes of the latest submitted forms, by their role and key.
//!
//! The key is also the idempotency key of the form's transaction, which holds on all nodes and after a restart. This
//! registry adds the changes that the log does not key, such as those of roles. It keeps neither fields nor responses,
//! because they can contain passwords.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_queries::error::{SqlError, SqlState, bail};

use crate::error::{SqlResult, is_key_without_change};

/// The maximum length of a key, as for `rotabase.idempotency_key`.
const KEY_BYTES_MAX: usize = 200;

/// The maximum number of remembered submissions. Another one evicts the oldest.
const SUBMISSIONS_MAX: usize = 4096;

/// The latest submissions of all roles, oldest first.
#[derive(Default)]
pub(crate) struct Submissions(Mutex<VecDeque<Arc<Submission>>>);

impl Submissions {
    /// Returns the role's submission with this key, and registers it if it is new.
    pub(crate) fn find_or_add(&self, role: &str, key: &str) -> SqlResult<Arc<Submission>> {
        if key.len() > KEY_BYTES_MAX {
            bail!(INVALID_PARAMETER_VALUE, "a key must not exceed {KEY_BYTES_MAX} bytes");
        }

        let mut all = self.0.lock();
        if let Some(known) = all.iter().find(|it| it.key == key && it.role == role) {
            return Ok(Arc::clone(known));
        }

        if all.len() >= SUBMISSIONS_MAX {
            all.pop_front();
        }
        let new = Arc::new(Submission {
            role: role.to_owned(),
            key: key.to_owned(),
            ..Submission::default()
        });
        all.push_back(Arc::clone(&new));
        Ok(new)
    }
}

/// The known outcome of a submission. It only advances, in this order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SubmissionState {
    #[default]
    Unsaved,
    /// A commit may have succeeded.
    Unknown,
    /// An earlier request has used the key and changed nothing.
    Unchanged,
    Saved,
    /// The database has rejected the key as used.
    SavedEarlier,
}

/// One confirmation by a user, which can arrive in several requests.
#[derive(Default)]
pub(crate) struct Submission {
    role: String,
    pub(crate) key: String,
    /// The address to which the save has redirected. Each request holds the lock, so a repeat waits for the outcome.
    pub(crate) destination: tokio::sync::Mutex<Option<String>>,
    state: Mutex<SubmissionState>,
}

impl Submission {
    pub(crate) fn state(&self) -> SubmissionState {
        *self.state.lock()
    }

    pub(crate) fn advance(&self, next: SubmissionState) {
        let mut state = self.state.lock();
        *state = next.max(*state);
    }

    /// Records the outcome that the error of a statement implies.
    pub(super) fn record_error(&self, error: &SqlError) {
        if is_used_key(error) {
            self.advance(SubmissionState::SavedEarlier);
        } else if is_key_without_change(error) {
            self.advance(SubmissionState::Unchanged);
        } else if error.state == SqlState::TRANSACTION_RESOLUTION_UNKNOWN {
            self.advance(SubmissionState::Unknown);
        }
    }
}

/// Returns whether a transaction has failed because an earlier one has stored a change under its idempotency key.
pub(crate) fn is_used_key(error: &SqlError) -> bool {
    error.constraint.as_deref() == Some("changes_idempotency_key")
}
