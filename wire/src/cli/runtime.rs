//! Builds the Tokio runtime for the server and the other subcommands.

use tokio::runtime::Runtime;

use super::error::CliError;

/// Creates a runtime that can run statements.
pub(crate) fn new() -> Result<Runtime, CliError> {
    crate::database::new_runtime().map_err(|error| CliError::io("start threads", error))
}
