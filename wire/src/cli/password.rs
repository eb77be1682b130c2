//! Sets the initial superuser password, like `initdb --pwfile`, so that a database is protected before other hosts can
//! reach it.

use std::path::Path;

use super::error::CliError;
use super::runtime;
use crate::database::{Database, DatabaseConfig};
use crate::roles::BOOTSTRAP_ROLE;

/// Reads a password from the first line of a file. Fails if that line is empty.
pub(super) fn read(file: &Path) -> Result<String, CliError> {
    let text = std::fs::read_to_string(file)
        .map_err(|error| CliError::io(format!("read \"{}\"", file.display()), error))?;
    match text.lines().next() {
        Some(password) if !password.is_empty() => Ok(password.to_owned()),
        _ => Err(CliError::Directory(format!("password file \"{}\" is empty", file.display()))),
    }
}

/// Sets the password of the bootstrap role.
pub(super) fn set(data: &Path, password: &str) -> Result<(), CliError> {
    runtime::new()?.block_on(async {
        let database = Database::open_for_server(DatabaseConfig::new(data)).await?;
        let mut session = database.session(BOOTSTRAP_ROLE)?;
        let quoted = password.replace('\'', "''");
        let changed = session
            .run_sql(&format!("ALTER ROLE {BOOTSTRAP_ROLE} PASSWORD '{quoted}'"), Vec::new())
            .await;
        drop(session);
        database.close().await;
        changed?;
        Ok(())
    })
}
