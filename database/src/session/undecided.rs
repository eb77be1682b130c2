//! Why commands were not decided, by the shards or within a transaction block, and what the client is told of it.

use rotabase_engine::schedule::Schedule;
use rotabase_queries::error::{SqlError, SqlState};
use rotabase_raft::WriteError;

use super::running;
use crate::database::COMMAND_DEADLINE;
use crate::sqlstate;

/// Why commands were not decided.
#[derive(Debug)]
pub(crate) enum Undecided {
    /// The write path's answer.
    Write(WriteError<Schedule>),
    /// The block cannot take them.
    Block(SqlError),
}

impl From<WriteError<Schedule>> for Undecided {
    fn from(error: WriteError<Schedule>) -> Self {
        Self::Write(error)
    }
}

impl From<SqlError> for Undecided {
    fn from(error: SqlError) -> Self {
        Self::Block(error)
    }
}

impl Undecided {
    /// What the client is told; a deadline that was `statement_timeout` is called by its name.
    pub(crate) fn into_sql_error(self, statement: &running::Statement) -> SqlError {
        let error = match self {
            Self::Write(error) => error,
            Self::Block(error) => return error,
        };
        match error {
            WriteError::Deadline
                if statement.timeout().is_some_and(|it| it <= COMMAND_DEADLINE) =>
            {
                SqlError::new(
                    SqlState::QUERY_CANCELED,
                    "canceling statement due to statement timeout",
                )
            }
            error => sqlstate::write_error(error),
        }
    }
}
