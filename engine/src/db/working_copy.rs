//! Lets a check open a closed database without changing it. RocksDB writes to every directory that it opens.

use std::path::Path;
use std::{fs, io};

use crate::db::StoreError;
use crate::db::lock::DirectoryLock;

/// A copy of a database directory that shares the immutable table files with the original. No process can open the
/// original until this value is dropped. The caller deletes the copy.
#[derive(Debug)]
pub struct WorkingCopy {
    _original: DirectoryLock,
}

impl WorkingCopy {
    /// Copies the closed database in `original` to the new directory `copy`.
    pub fn create(original: &Path, copy: &Path) -> Result<Self, StoreError> {
        let lock = DirectoryLock::new(original)?;
        fs::create_dir_all(copy).map_err(|error| StoreError::of_file(copy, &error))?;

        let failed = |error: io::Error| StoreError::of_file(original, &error);
        for entry in original.canonicalize().and_then(fs::read_dir).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let from = entry.path();
            let to = copy.join(entry.file_name());
            let copied = if from.extension().is_some_and(|it| it == "sst") {
                std::os::unix::fs::symlink(&from, &to)
            } else if from.is_file() {
                fs::copy(&from, &to).map(drop)
            } else {
                Ok(())
            };
            copied.map_err(|error| StoreError::of_file(&to, &error))?;
        }
        Ok(Self { _original: lock })
    }
}
