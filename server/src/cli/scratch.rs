//! A working copy of a data directory, for commands that must open a database without changing its files.

use std::path::{Path, PathBuf};

use rotabase_database::internal::cluster::CLUSTER_DIRECTORY;
use rotabase_database::internal::database::{LOG_DIRECTORY, PROJECTIONS_DIRECTORY};
use rotabase_engine::db::WorkingCopy;
use rotabase_queries::projection::past_directory;

use super::directory::TemporaryDirectory;
use super::error::CliError;
use super::print;

/// The files beside the stores that decide whether a database opens.
const STATE_FILES: [&str; 3] = ["catalog.json", "PROMOTING", "RECOVERING"];

/// A temporary copy of a data directory. The original stays locked while it exists.
pub(super) struct Scratch<'d> {
    pub(super) original: &'d Path,
    pub(super) path: PathBuf,
    _directory: TemporaryDirectory,
    _stores: Vec<WorkingCopy>,
}

impl<'d> Scratch<'d> {
    /// Copies `original` for the subcommand `command`.
    pub(super) fn of(original: &'d Path, command: &str) -> Result<Self, CliError> {
        let failed = CliError::of_path("read directory", original);
        let directory = TemporaryDirectory::new(command)?;
        let path = directory.path().canonicalize().map_err(failed)?;

        let projections = Path::new(PROJECTIONS_DIRECTORY);
        let mut names = vec![PathBuf::from(LOG_DIRECTORY), PathBuf::from(CLUSTER_DIRECTORY)];
        if original.join(projections).exists() {
            for entry in original.join(projections).read_dir().map_err(failed)? {
                names.push(projections.join(entry.map_err(failed)?.file_name()));
            }
        }
        names.retain(|name| {
            original.join(name).is_dir()
                && *name != past_directory(projections)
                && !name.ends_with("lost+found")
        });

        let copy = |name| WorkingCopy::create(&original.join(name), &path.join(name));
        let stores = names.iter().map(copy).collect::<Result<_, _>>()?;
        for name in STATE_FILES.iter().filter(|name| original.join(name).exists()) {
            std::fs::copy(original.join(name), path.join(name)).map_err(failed)?;
        }
        Ok(Self { original, path, _directory: directory, _stores: stores })
    }

    /// Makes a message name the operator's files instead of their copies.
    pub(super) fn with_original_paths(&self, message: &str) -> String {
        message.replace(&*self.path.to_string_lossy(), &self.original.to_string_lossy())
    }

    pub(super) fn print(&self, line: &str) -> Result<(), CliError> {
        print(&self.with_original_paths(line))
    }
}
