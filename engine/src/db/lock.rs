//! Checks that a database directory is not in use, before its files are inspected or repaired.
//!
//! RocksDB takes its own lock only when it opens the directory. That POSIX lock belongs to the process, and is released
//! when the process closes any descriptor of the lock file. This module therefore tracks the directories that this
//! process has open, and never touches their lock files.
//!
//! An embedding program can still release that lock, for example by copying its directory. A [`DirectoryLock`] therefore
//! also holds an `flock` on the directory, which belongs to one descriptor.

use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::{Error, ErrorKind};
use std::path::Path;

use parking_lot::Mutex;
use rustix::fs::{FlockOperation, fcntl_lock, flock};
use rustix::io::Errno;

use crate::db::directory::{FileId, OpenDirectory};
use crate::db::{Db, StoreError};

/// The file that RocksDB locks.
const LOCK_FILE: &str = "LOCK";

/// The directories that this process has open.
static LOCKED: Mutex<BTreeSet<FileId>> = Mutex::new(BTreeSet::new());

impl Db {
    /// Returns whether this process has the database in `path` open.
    pub fn is_open_in_this_process(path: &Path) -> bool {
        matches!(FileId::at(path), Ok(Some(id)) if LOCKED.lock().contains(&id))
    }

    /// Locks a directory and releases it again.
    pub(crate) fn check_can_lock(path: &Path) -> Result<(), StoreError> {
        DirectoryLock::new(path).map(drop)
    }
}

/// This process's exclusive lock on a directory, released on drop.
#[derive(Debug)]
pub(crate) struct DirectoryLock {
    directory: OpenDirectory,
    lock_file: Option<FileId>,
}

impl DirectoryLock {
    /// Locks the directory, creating it if it is missing. Fails if any process, including this one, has it open.
    pub(crate) fn new(path: &Path) -> Result<Self, StoreError> {
        let failed = |error: Error| StoreError::of_file(path, &error);
        match std::fs::create_dir(path) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(failed(error)),
            Ok(()) | Err(_) => {}
        }
        let directory = OpenDirectory::open(path).map_err(failed)?;
        let locked = || StoreError::Locked(path.display().to_string());
        if !LOCKED.lock().insert(directory.id()) {
            return Err(locked());
        }
        let mut lock = Self { directory, lock_file: None };

        // Some network file systems cannot lock a directory. They still have the POSIX lock.
        let taken = flock(lock.directory.descriptor(), FlockOperation::NonBlockingLockExclusive);
        if taken == Err(Errno::WOULDBLOCK) {
            return Err(locked());
        }

        let lock_path = lock.stable_path().join(LOCK_FILE);
        let file = OpenOptions::new().append(true).create(true).open(&lock_path);
        let file = file.map_err(|error| StoreError::of_file(&path.join(LOCK_FILE), &error))?;
        fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive).map_err(|_| locked())?;
        lock.lock_file = FileId::at(&lock_path).map_err(failed)?;
        Ok(lock)
    }

    /// Returns the path with which RocksDB must open the directory.
    pub(crate) fn stable_path(&self) -> &Path {
        self.directory.stable_path()
    }

    /// Fails if the lock file is no longer at its original path. This one lookup detects a moved directory, a deleted
    /// or emptied one, and one that a second process could now open.
    pub(crate) fn check_in_place(&self) -> Result<(), StoreError> {
        let path = self.directory.opened_at();
        // A parent directory that is no longer searchable is not a reason to stop.
        let found = FileId::at(&path.join(LOCK_FILE))
            .or_else(|_| FileId::at(&self.stable_path().join(LOCK_FILE)));
        if found.map_err(|error| StoreError::of_file(path, &error))? == self.lock_file {
            return Ok(());
        }
        Err(StoreError::Io(format!(
            "directory \"{}\" or its file {LOCK_FILE} was moved or deleted while the database was open",
            path.display()
        )))
    }
}

impl Drop for DirectoryLock {
    fn drop(&mut self) {
        // Closing is not enough while a forked child process shares the descriptor.
        let _ = flock(self.directory.descriptor(), FlockOperation::Unlock);
        LOCKED.lock().remove(&self.directory.id());
    }
}
