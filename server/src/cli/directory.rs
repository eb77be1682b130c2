//! Prepares a data directory before its database is opened: checks its contents, restricts its permissions and writes
//! the configuration template.

use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rotabase_database::Contents;
use rotabase_database::internal::cluster::{is_marked_for_repair, is_member, missing_database};
use rotabase_database::internal::database::{
    DIRECTORY_MODE, Database, LOG_DIRECTORY, make_directory,
};
use rotabase_database::internal::env::SystemRandom;
use rotabase_database::internal::{CREATION_MARKER, UNFINISHED_DIRECTORY};
use rotabase_engine::db::Db;
use rotabase_engine::env::Random as _;

use super::error::CliError;
use crate::config::{self, Config};

/// The extensions of files that an operator may put in a new data directory: certificates, keys and configuration.
const FILES_OF_OPERATORS: [&str; 6] = ["crt", "key", "pem", "csr", "srl", "toml"];

/// The directory that exists at the root of a freshly formatted file system.
const LOST_AND_FOUND: &str = "lost+found";

/// The permission bits for group and others.
const OTHERS: u32 = 0o077;

/// A data directory whose contents are deleted on drop, unless it is kept.
pub(super) struct TemporaryDirectory {
    path: PathBuf,
    /// Whether the directory existed before, so that only its contents are deleted.
    existed: bool,
    is_kept: bool,
}

impl TemporaryDirectory {
    /// Creates a directory for the subcommand `command` in the system's temporary directory.
    pub(super) fn new(command: &str) -> Result<Self, CliError> {
        let suffix = SystemRandom::default().next_u64();
        let path = std::env::temp_dir().join(format!("rotabase-{command}-{suffix:016x}"));
        std::fs::DirBuilder::new()
            .mode(DIRECTORY_MODE)
            .create(&path)
            .map_err(CliError::of_path("create directory", &path))?;
        Ok(Self { path, existed: false, is_kept: false })
    }

    /// Claims the directory `path`, which must be absent or empty.
    pub(super) fn at(path: &Path) -> Result<Self, CliError> {
        let (existed, shown) = (path.exists(), path.display());
        make_directory(path)?;
        let failed = |error| CliError::io(format!("use directory \"{shown}\""), error);
        if std::fs::read_dir(path).map_err(failed)?.next().is_some() {
            return Err(CliError::Directory(format!(
                "directory \"{shown}\" is not empty\nhint: Specify a new or empty directory with --data."
            )));
        }
        // Of two processes that found the directory empty, only one may use it and delete its contents.
        let mut file = std::fs::File::create_new(path.join(config::FILE_NAME)).map_err(failed)?;
        let directory = Self { path: path.to_owned(), existed, is_kept: false };
        std::io::Write::write_all(&mut file, config::template().as_bytes()).map_err(failed)?;
        Ok(directory)
    }

    /// Uses a directory that the parent process has claimed, and leaves its deletion to that process.
    pub(super) fn of_parent(path: &Path) -> Result<Self, CliError> {
        if is_database(path) {
            let message = format!("directory \"{}\" already contains a database", path.display());
            return Err(CliError::Directory(message));
        }
        Ok(Self { path: path.to_owned(), existed: true, is_kept: true })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Prevents the deletion.
    pub(super) fn keep(&mut self) {
        self.is_kept = true;
    }
}

impl Drop for TemporaryDirectory {
    fn drop(&mut self) {
        if self.is_kept {
            return;
        }
        if !self.existed {
            let _ = std::fs::remove_dir_all(&self.path);
            return;
        }
        for entry in std::fs::read_dir(&self.path).into_iter().flatten().flatten() {
            let _ = std::fs::remove_dir_all(entry.path())
                .or_else(|_| std::fs::remove_file(entry.path()));
        }
    }
}

/// Creates the data directory and its configuration file if they are missing, and restricts access to the owner.
pub(crate) fn prepare(data: &Path, config: Option<&Config>) -> Result<(), CliError> {
    refuse_other_files(data)?;
    make_directory(data)?;
    restrict_permissions(data, config)?;
    let file = data.join(config::FILE_NAME);
    if file.exists() {
        return Ok(());
    }
    std::fs::write(&file, config::template()).map_err(CliError::of_path("write", &file))
}

/// Returns whether the directory contains a database, or the beginning of one that its next start completes.
pub(crate) fn is_database(data: &Path) -> bool {
    // A crash can leave the marker empty, and no step has followed it then.
    let has_marker = data.join(CREATION_MARKER).metadata().is_ok_and(|it| it.len() > 0);
    Db::exists(&data.join(LOG_DIRECTORY)) || has_marker
}

/// Fails if a node that neither joins a cluster nor has a database would have to create one.
pub(super) fn check_has_database(data: &Path) -> Result<(), CliError> {
    // The log is missing between the two renames of a repair.
    if is_database(data) || is_marked_for_repair(data) {
        return Ok(());
    }
    refuse_other_files(data)?;
    Err(missing_database(data).into())
}

/// Fails if the directory contains an unfinished restore or unrelated files, and no database.
fn refuse_other_files(data: &Path) -> Result<(), CliError> {
    if data.join(UNFINISHED_DIRECTORY).exists() && !is_database(data) {
        return Err(CliError::Directory(format!(
            "a restore into \"{}\" has not finished\nhint: Run `rotabase restore` again.",
            data.display()
        )));
    }
    if !data.exists() || is_database(data) || data.join(config::FILE_NAME).exists() {
        return Ok(());
    }
    let failed = CliError::of_path("read directory", data);
    let mut others = Vec::new();
    for entry in std::fs::read_dir(data).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
        let is_expected = name.starts_with('.')
            || name == LOST_AND_FOUND
            || FILES_OF_OPERATORS.contains(&extension);
        if !is_expected {
            others.push(name);
        }
    }
    others.sort();
    let Some(first) = others.first() else { return Ok(()) };
    Err(CliError::Directory(format!(
        "directory \"{}\" exists but is not empty: it contains \"{first}\"{}, and no database. Specify an empty or \
         new directory with --data",
        data.display(),
        if others.len() > 1 { " and other files" } else { "" }
    )))
}

/// Removes access for group and others, because the directory contains password verifiers. Only warns if the Unix
/// socket is inside it or another user owns it.
fn restrict_permissions(data: &Path, config: Option<&Config>) -> Result<(), CliError> {
    let failed = CliError::of_path("set permissions of directory", data);
    let found = std::fs::metadata(data).map_err(failed)?;
    let mode = found.mode() & 0o7777;
    if mode & OTHERS == 0 {
        return Ok(());
    }
    let data_shown = data.display();
    let socket = config.and_then(|config| config.unix_socket_directory.as_deref());
    if socket.is_some_and(|socket| is_within(socket, data)) {
        tracing::warn!(
            "other users can access \"{data_shown}\" (mode {mode:o}), which contains password verifiers: set \
             unix_socket_directory to another directory and change the mode to {DIRECTORY_MODE:o}"
        );
        return Ok(());
    }
    if found.uid() != rustix::process::geteuid().as_raw() {
        tracing::warn!(
            "other users can access \"{data_shown}\" (mode {mode:o}), which contains password verifiers and belongs \
             to another user: ask its owner to change the mode to {DIRECTORY_MODE:o}"
        );
        return Ok(());
    }
    let permissions = std::fs::Permissions::from_mode(mode & !OTHERS);
    std::fs::set_permissions(data, permissions).map_err(failed)?;
    tracing::info!(
        "restricted \"{data_shown}\" to its owner (its mode was {mode:o}) because it contains password verifiers"
    );
    Ok(())
}

fn is_within(path: &Path, directory: &Path) -> bool {
    let resolved = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    resolved(path).starts_with(resolved(directory))
}

/// Logs a summary of the opened database, so that an operator notices a wrong directory immediately.
pub(crate) fn log_contents(data: &Path, was_there: bool, join: Option<&str>, database: &Database) {
    let is_member = is_member(data);
    let data = std::path::absolute(data).unwrap_or_else(|_| data.to_owned());
    let data = data.display();

    // The counts are partial during a rebuild, which may end while they are read.
    let is_built = database.projections().is_built();
    let contents = database.contents();
    let cluster = contents.cluster;

    if database.node_type() == rotabase_database::internal::cluster::NodeType::Write {
        tracing::info!("opened the write node in \"{data}\", cluster {cluster}");
    } else if was_there {
        let Contents { events, legs, founded: since, .. } = contents;
        let counts = if !is_built {
            "rows not counted during the rebuild".to_owned()
        } else if is_member {
            // After a crash, a member applies its last entries only once a leader has confirmed them.
            format!("{events} events, {legs} legs before catching up with the cluster's log")
        } else {
            format!("{events} events, {legs} legs")
        };

        tracing::info!(
            "opened the database in \"{data}\": {counts}, since {since}, cluster {cluster}"
        );
    } else if let Some(member) = join {
        tracing::info!(
            "joined cluster {cluster} through {member}, with the new data directory \"{data}\""
        );
    } else {
        tracing::info!("created a new database in \"{data}\", cluster {cluster}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        std::fs::metadata(path).unwrap().mode() & 0o777
    }

    #[test]
    fn data_directory_is_restricted_to_its_owner() {
        let root = tempfile::tempdir().unwrap();
        let data = root.path().join("deep/data");
        prepare(&data, None).unwrap();
        assert_eq!(mode(&data), DIRECTORY_MODE);
        std::fs::set_permissions(&data, std::fs::Permissions::from_mode(0o755)).unwrap();
        prepare(&data, None).unwrap();
        assert_eq!(mode(&data), DIRECTORY_MODE);
        // The mode is kept if other users' clients need to reach the socket inside.
        std::fs::set_permissions(&data, std::fs::Permissions::from_mode(0o755)).unwrap();
        let config = Config { unix_socket_directory: Some(data.clone()), ..Config::default() };
        prepare(&data, Some(&config)).unwrap();
        assert_eq!(mode(&data), 0o755);
    }

    #[test]
    fn directory_with_unrelated_files_is_rejected_unchanged() {
        let root = tempfile::tempdir().unwrap();
        std::fs::write(root.path().join("server.key"), "").unwrap();
        std::fs::write(root.path().join("letter.txt"), "").unwrap();
        let refused = prepare(root.path(), None).unwrap_err().to_string();
        assert!(refused.contains("letter.txt"), "{refused}");
        assert_eq!(std::fs::read_dir(root.path()).unwrap().count(), 2);
        std::fs::remove_file(root.path().join("letter.txt")).unwrap();
        prepare(root.path(), None).unwrap();
    }
}
