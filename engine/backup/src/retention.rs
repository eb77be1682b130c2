//! Deletes unreferenced files and retired backups, while other processes may be writing.
//!
//! A writer numbers its files from the manifest's `next_number`, and its manifest is accepted only if the stored one is
//! unchanged. So an unreferenced file with a lower number can never be referenced again. Pruning deletes no other file.
//!
//! A backup is deleted by replacing its manifest with an empty one that keeps `next_number`. A node writes the archive
//! marker before it reads the manifest, and pruning reads the marker after it reads the empty manifest. Therefore either
//! the node sees the empty manifest and keeps its entries, or pruning sees the marker and keeps the files.

use std::collections::BTreeSet;

use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectStore as _, ObjectStoreExt as _};

use crate::chain::{Manifest, READ_ATTEMPTS_MAX, path};
use crate::error::BackupError;
use crate::file::FileName;
use crate::location::Location;

/// The name of the marker in the folder of a database that uses the location as its log archive.
const ARCHIVE_MARKER: &str = "archive";

/// The totals of one pruning run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Removed {
    /// The databases whose entire backup was deleted.
    pub databases: Vec<String>,
    /// The number of deleted files, including those of deleted backups.
    pub files: u64,
    /// The total size of the deleted files, in bytes.
    pub bytes: u64,
}

impl Location {
    /// Deletes the files that were merged into the newest file: `before` and its predecessors, up to but excluding the
    /// first file that is still referenced. After a failure, [`Location::keep_since`] deletes the rest.
    pub(crate) async fn remove_merged(&self, newest: &Manifest, before: Option<FileName>) {
        let Some(file) = &newest.file else { return };
        let Ok(contents) = self.read_contents(&newest.database, file).await else { return };
        let mut next = before;
        while let Some(old) = next.filter(|old| Some(old) != contents.previous.as_ref()) {
            let Ok(of_old) = self.read_contents(&newest.database, &old).await else { return };
            if let Err(error) = self.store().delete(&path(&newest.database, &old.name)).await {
                tracing::info!(file = old.name, %error, "could not delete a backup file after merging it");
                return;
            }
            next = of_old.previous;
        }
    }

    /// Protects the files of a database from deletion. A node must call this before it reads the manifest to decide
    /// which local log entries to drop.
    pub async fn mark_as_archive(&self, database: &str) -> Result<(), BackupError> {
        if self.is_archive(database).await? {
            return Ok(());
        }
        let text = "The database needs this folder: it holds archived log entries.\n";
        self.upload(&path(database, ARCHIVE_MARKER), text.into()).await
    }

    async fn is_archive(&self, database: &str) -> Result<bool, BackupError> {
        match self.store().head(&path(database, ARCHIVE_MARKER)).await {
            Ok(_) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(self.failed(&error)),
        }
    }

    /// Deletes the files that no backup references or can come to reference. `_since` is ignored: the age of a backup
    /// does not show that its database is retired, so only [`Location::delete_backup`] deletes entire backups.
    pub async fn keep_since(&self, _since: i64) -> Result<Removed, BackupError> {
        let mut removed = Removed::default();
        for manifest in self.all_manifests().await? {
            self.remove_unreferenced(&manifest.database, &mut removed).await?;
        }
        Ok(removed)
    }

    /// Deletes the backup of a retired database. Fails unless the backup ends before `since`, another backup ends later,
    /// and no node uses it as a log archive.
    pub async fn delete_backup(&self, database: &str, since: i64) -> Result<Removed, BackupError> {
        let _lock = self.lock()?;
        let found = self.read_manifest(database).await?;
        let (manifest, version) =
            found.ok_or_else(|| BackupError::Empty(self.name().to_owned()))?;
        if !manifest.is_deleted() {
            let needed = |reason| BackupError::Needed { database: database.to_owned(), reason };
            if let Some(reason) = self.reason_to_keep(&manifest, since).await? {
                return Err(needed(reason));
            }
            let mut empty = Manifest::of_new(database, manifest.shards);
            empty.next_number = manifest.next_number;
            let version = self.write_manifest(&empty, Some(&version)).await?;
            if self.is_archive(database).await? {
                self.write_manifest(&manifest, Some(&version)).await?;
                return Err(needed("it has just become a log archive"));
            }
        }
        let mut removed = Removed { databases: vec![database.to_owned()], ..Removed::default() };
        self.remove_unreferenced(database, &mut removed).await?;
        Ok(removed)
    }

    async fn reason_to_keep(
        &self,
        manifest: &Manifest,
        since: i64,
    ) -> Result<Option<&'static str>, BackupError> {
        Ok(if self.is_archive(&manifest.database).await? {
            Some("it is a log archive")
        } else if !manifest.marks_archives {
            Some("an earlier release wrote it, so it may be a log archive")
        } else if manifest.at.is_none_or(|end| end >= since) {
            Some("it does not end before the retention period")
        } else if !self.backups().await?.iter().any(|other| other.at > manifest.at) {
            Some("it is the most recent backup in this location")
        } else {
            None
        })
    }

    async fn remove_unreferenced(
        &self,
        database: &str,
        removed: &mut Removed,
    ) -> Result<(), BackupError> {
        let Some((manifest, referenced)) = self.referenced_files(database).await? else {
            return Ok(());
        };
        if manifest.is_deleted() && self.is_archive(database).await? {
            return Ok(());
        }
        let listed = self.store().list(Some(&Path::from(database))).try_collect::<Vec<_>>().await;
        for file in listed.map_err(|error| self.failed(&error))? {
            let is_final = file_number(&file.location).is_some_and(|it| it < manifest.next_number);
            if !is_final || referenced.contains(&file.location) {
                continue;
            }
            match self.store().delete(&file.location).await {
                Ok(()) => {
                    removed.files += 1;
                    removed.bytes += file.size;
                }
                // The writer that merged the file has deleted it.
                Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(self.failed(&error)),
            }
        }
        Ok(())
    }

    /// The current manifest of a database, and the files that it references.
    async fn referenced_files(
        &self,
        database: &str,
    ) -> Result<Option<(Manifest, BTreeSet<Path>)>, BackupError> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let Some((manifest, _)) = self.read_manifest(database).await? else { return Ok(None) };
            match self.exact_chain(&manifest).await {
                Err(BackupError::Missing(_)) if attempts < READ_ATTEMPTS_MAX => {}
                chain => {
                    let files = chain?.into_iter().map(|(file, _)| path(database, &file.name));
                    return Ok(Some((manifest, files.collect())));
                }
            }
        }
    }
}

/// The number in the name of a file with log entries, or `None` for any other file.
fn file_number(file: &Path) -> Option<u64> {
    file.filename()?.strip_suffix(".rows")?.split_once('-')?.0.parse().ok()
}
