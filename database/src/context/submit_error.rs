//! The error of submitting commands, either to the shards or to an open transaction, and its conversion to a SQL error.

use rotabase_engine::schedule::Schedule;
use rotabase_queries::error::{SqlError, error};
use rotabase_raft::WriteError;

use crate::node::{COMMAND_DEADLINE, running, sqlstate};

/// The reason why submitted commands were not accepted.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(crate) enum SubmitError {
    /// The write path returned an error.
    Write(#[from] WriteError<Schedule>),
    /// The statement was cancelled, or the session or its open transaction rejected the commands.
    Sql(#[from] SqlError),
}

impl SubmitError {
    /// Converts to the error for the client. A wait that a cancellation or `statement_timeout` has ended is reported as
    /// such.
    pub(crate) fn into_sql_error(self, statement: &running::StatementGuard) -> SqlError {
        let error = match self {
            Self::Write(error) => error,
            Self::Sql(error) => return error,
        };
        match error {
            WriteError::Deadline if statement.check().is_err() => statement.stopped(),
            // After a timeout, the missing leader is the more useful cause.
            error if error.is_retryable(false) && statement.is_cancelled() => statement.stopped(),
            WriteError::Deadline
                if statement.timeout().is_some_and(|it| it <= COMMAND_DEADLINE) =>
            {
                error!(QUERY_CANCELED, "canceling statement due to statement timeout")
            }
            error => sqlstate::write_error(error),
        }
    }
}
