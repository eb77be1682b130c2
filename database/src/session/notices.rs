//! What a client is told beside the results of its statements.

use rotabase_queries::error::{SqlError, SqlState};

use super::api::{Notice, Severity};

/// The notices that are kept until the client is told.
const NOTICES_MAX: usize = 100;

/// The notices that a client has not been sent yet.
#[derive(Debug, Default)]
pub(crate) struct Notices(Vec<Notice>);

impl Notices {
    /// Adds one, unless there are too many.
    pub(crate) fn add(&mut self, severity: Severity, error: SqlError) {
        if self.0.len() < NOTICES_MAX {
            self.0.push(Notice { severity, error });
        }
    }

    /// Adds what is as it should be, and told all the same.
    pub(crate) fn tell(&mut self, notices: &[SqlError]) {
        for notice in notices {
            self.add(Severity::Notice, notice.clone());
        }
    }

    /// Adds a warning with a code and a message.
    pub(crate) fn warn(&mut self, state: SqlState, message: &str) {
        self.add(Severity::Warning, SqlError::new(state, message));
    }

    /// All of them; none are left.
    pub(crate) fn take(&mut self) -> Vec<Notice> {
        std::mem::take(&mut self.0)
    }
}
