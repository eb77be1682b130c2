//! Sets the initial superuser password, like `initdb --pwfile`, so that a database is protected before other hosts can
//! reach it.

use std::fs::File;
use std::path::Path;

use rotabase_database::internal::database::Database;
use rotabase_database::internal::roles::BOOTSTRAP_ROLE;
use rotabase_engine::db::sync_directory;

use super::error::CliError;

/// The file that exists from the start of `rotabase init --password-file` until the password is stored.
const PENDING_MARKER: &str = "INITIALIZING";

/// Reads a password from the first line of a file. Fails if that line is empty.
pub(super) fn read(file: &Path) -> Result<String, CliError> {
    let text = std::fs::read_to_string(file).map_err(CliError::of_path("read", file))?;
    match text.lines().next() {
        Some(password) if !password.is_empty() => Ok(password.to_owned()),
        _ => Err(CliError::Directory(format!("password file \"{}\" is empty", file.display()))),
    }
}

/// Sets the password of the bootstrap role.
pub(super) async fn set(database: &Database, password: &str) -> Result<(), CliError> {
    let quoted = password.replace('\'', "''");
    let statement = format!("ALTER ROLE {BOOTSTRAP_ROLE} PASSWORD '{quoted}'");
    database.session(BOOTSTRAP_ROLE)?.run_text(&statement, &[], usize::MAX).await?;
    Ok(())
}

/// Durably records that the database in `data` must not be served before it has its password.
pub(super) fn mark_pending(data: &Path) -> Result<(), CliError> {
    let created = File::create(data.join(PENDING_MARKER)).and_then(|_| sync_directory(data));
    created.map_err(CliError::of_path("write to", data))
}

pub(super) fn is_pending(data: &Path) -> bool {
    data.join(PENDING_MARKER).exists()
}

pub(super) fn clear_pending(data: &Path) -> Result<(), CliError> {
    if !is_pending(data) {
        return Ok(());
    }
    let marker = data.join(PENDING_MARKER);
    let removed = std::fs::remove_file(&marker).and_then(|()| sync_directory(data));
    removed.map_err(CliError::of_path("remove", &marker))
}

/// Fails if `rotabase init` was interrupted before it had set the password.
pub(super) fn check_not_pending(data: &Path) -> Result<(), CliError> {
    if !is_pending(data) {
        return Ok(());
    }
    Err(CliError::Directory(format!(
        "`rotabase init` was interrupted in \"{}\", and may not have set the password\n\
         hint: Run the same `rotabase init` command again.",
        data.display()
    )))
}
