//! Replaces a corrupt log directory with its repaired copy, in steps that a later start can finish.
//!
//! If `log` is a symbolic link, the link stays, and its target is replaced. The log thus remains on its disk.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rotabase_engine::db::{Db, sync_directory};
use rotabase_queries::error::{Result, SqlError, error};

use crate::node::LOG_DIRECTORY;
use crate::node::files::failed;

/// The maximum length of a chain of symbolic links, as in Linux.
const LINKS_MAX: usize = 40;

/// The paths that a repair uses: the log, its repaired copy, and the temporary name of the corrupt log.
pub(super) struct Directories {
    parent: PathBuf,
    pub(super) log: PathBuf,
    pub(super) repaired: PathBuf,
    corrupt: PathBuf,
}

impl Directories {
    /// Returns the paths for the log of a data directory. Fails if that log cannot be replaced.
    pub(super) fn of(data: &Path) -> Result<Self> {
        let named = data.join(LOG_DIRECTORY);
        let log = resolve(&named).map_err(failed(format!("resolve \"{}\"", named.display())))?;

        let parent = match log.parent() {
            Some(parent) if !is_mount_point(&log, parent) => parent.to_owned(),
            _ => {
                return Err(irreplaceable(&log, "is a mount point").with_hint(
                    "Replace the node with one that has an empty directory, if the other nodes \
                     have a quorum without it. Keep this node's files until they serve all data.",
                ));
            }
        };

        // Other files can be in a link's target or beside it, such as the archive or an operator's copy of the log.
        let is_link = named.is_symlink();
        if is_link && let Some(inner) = subdirectory(&log) {
            let error = irreplaceable(&log, &format!("contains \"{}\"", inner.display()));
            return Err(error.with_hint("Move that directory elsewhere, and start the node again."));
        }
        let prefix = if is_link { "rotabase-" } else { "" };

        let [repaired, corrupt] =
            ["mended", "damaged"].map(|it| log.with_added_extension(format!("{prefix}{it}")));
        Ok(Self { parent, log, repaired, corrupt })
    }

    /// Completes a directory swap that a crash interrupted, and removes leftover directories. Returns whether the
    /// repaired log is already in place.
    pub(super) fn finish_exchange(&self) -> Result<bool> {
        let is_cut_short = !Db::exists(&self.log) && self.corrupt.exists();
        if is_cut_short {
            self.rename(&self.repaired, &self.log)?;
        }
        let is_repaired = self.corrupt.exists();
        if is_repaired {
            self.remove_corrupt()?;
        }
        remove(&self.repaired)?;
        Ok(is_repaired)
    }

    /// Creates the directory of the repaired copy. It gets the log's permissions, because those of the data directory do
    /// not protect a link's target.
    pub(super) fn create_repaired(&self) -> Result<()> {
        let create = || {
            let permissions = fs::metadata(&self.log)?.permissions();
            fs::create_dir(&self.repaired)?;
            fs::set_permissions(&self.repaired, permissions)
        };
        create().map_err(|error| {
            failed(format!("create directory \"{}\"", self.repaired.display()))(error).with_hint(
                "The repair copies the log into this directory. Allow the node to create it, or \
                 replace the node if the other nodes have a quorum without it.",
            )
        })
    }

    /// Replaces the log with its repaired copy.
    pub(super) fn exchange(&self) -> Result<()> {
        self.rename(&self.log, &self.corrupt)?;
        self.rename(&self.repaired, &self.log)?;
        self.remove_corrupt()
    }

    /// Deletes the corrupt log. Any other files in its directory move back to their paths first.
    fn remove_corrupt(&self) -> Result<()> {
        let move_back = || {
            for entry in fs::read_dir(&self.corrupt)? {
                let name = entry?.file_name();
                if !name.to_str().is_some_and(Db::is_own_file) {
                    fs::rename(self.corrupt.join(&name), self.log.join(&name))?;
                }
            }
            sync_directory(&self.log)
        };
        let what = format!("move other files out of \"{}\"", self.corrupt.display());
        move_back().map_err(failed(what))?;
        remove(&self.corrupt)
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<()> {
        let renamed = fs::rename(from, to).and_then(|()| sync_directory(&self.parent));
        renamed.map_err(failed(format!("rename \"{}\"", from.display())))
    }
}

/// Returns the absolute path that `path` leads to. That directory is missing between the two renames of an exchange.
fn resolve(path: &Path) -> io::Result<PathBuf> {
    let mut path = path.to_owned();
    for _ in 0..LINKS_MAX {
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            return path.canonicalize();
        };
        let parent = parent.canonicalize()?;
        let absolute = parent.join(name);

        if !absolute.is_symlink() {
            return Ok(absolute);
        }
        path = parent.join(absolute.read_link()?);
    }
    Err(io::Error::other("too many levels of symbolic links"))
}

fn is_mount_point(directory: &Path, parent: &Path) -> bool {
    // A bind mount can have the device number of its parent, so only the kernel's flag shows it.
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};
        if let Ok(status) = statx(CWD, directory, AtFlags::empty(), StatxFlags::empty())
            && status.stx_attributes_mask.contains(StatxAttributes::MOUNT_ROOT)
        {
            return status.stx_attributes.contains(StatxAttributes::MOUNT_ROOT);
        }
    }

    match (fs::metadata(directory), fs::metadata(parent)) {
        (Ok(own), Ok(parent)) => own.dev() != parent.dev(),
        _ => false,
    }
}

fn subdirectory(directory: &Path) -> Option<PathBuf> {
    fs::read_dir(directory).ok()?.flatten().map(|entry| entry.path()).find(|path| path.is_dir())
}

fn irreplaceable(log: &Path, why: &str) -> SqlError {
    let log = log.display();
    error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "could not repair the log: \"{log}\" {why}")
        .with_detail("A repair would rename and then delete that directory. The log is unchanged.")
}

fn remove(directory: &Path) -> Result<()> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(failed(format!("remove \"{}\"", directory.display()))),
    }
}
