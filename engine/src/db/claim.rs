//! Checks that a database directory is not in use, before its files are inspected or repaired.
//!
//! RocksDB takes its own lock only when it opens the directory. That POSIX lock belongs to the process, and is released
//! when the process closes any descriptor of the lock file. This module therefore tracks the directories that this
//! process has open, and never touches their lock files.

use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::{Error, ErrorKind};
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use rustix::fs::{FlockOperation, fcntl_lock};

use crate::db::StoreError;

/// The directories that this process has open.
static CLAIMED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// This process's exclusive claim on a directory, released on drop.
#[derive(Debug)]
pub(crate) struct DirectoryClaim(PathBuf);

impl DirectoryClaim {
    /// Claims the directory, creating it if it is missing. Fails if any process, including this one, has it open.
    pub(crate) fn new(directory: &Path) -> Result<Self, StoreError> {
        let failed =
            |error: &Error| StoreError::Io(format!("\"{}\": {error}", directory.display()));
        match std::fs::create_dir(directory) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(failed(&error)),
            Ok(()) | Err(_) => {}
        }
        let canonical = directory.canonicalize().map_err(|error| failed(&error))?;
        let locked = || StoreError::Locked(directory.display().to_string());
        if !CLAIMED.lock().insert(canonical.clone()) {
            return Err(locked());
        }
        let claim = Self(canonical);
        match OpenOptions::new().write(true).open(claim.0.join("LOCK")) {
            Ok(file) => {
                fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive)
                    .map_err(|_| locked())?;
            }
            // Without a lock file, the directory has never been opened.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(failed(&error)),
        }
        Ok(claim)
    }
}

impl Drop for DirectoryClaim {
    fn drop(&mut self) {
        CLAIMED.lock().remove(&self.0);
    }
}
