//! Deletes unreferenced files and retired backups, while other processes may be writing.
//!
//! A writer numbers its files from the manifest's `next_number`, and its manifest is accepted only if the stored one is
//! unchanged. So an unreferenced file with a lower number can never be referenced again. Pruning deletes no other file.
//!
//! A backup is deleted by replacing its manifest with an empty one that keeps `next_number`. A node writes the archive
//! marker before it reads the manifest, and pruning reads the marker after it reads the empty manifest. Therefore either
//! the node sees the empty manifest and keeps its entries, or pruning sees the marker and keeps the files.
//!
//! A lock would be simpler, but a store without conditional writes cannot provide one.

use object_store::ObjectStoreExt as _;

use crate::chain::{Manifest, path};
use crate::conditional::has_conditional_writes;
use crate::error::BackupError;
use crate::folder::Folder;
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
    /// Deletes the files that a merge or a repair has replaced. After a failure, [`Location::prune`] deletes the
    /// rest.
    pub(crate) async fn remove_replaced(&self, database: &str, files: &[String]) {
        for file in files {
            if let Err(error) = self.store().delete(&path(database, file)).await {
                tracing::info!(file, %error, "could not delete a replaced backup file");
                return;
            }
        }
    }

    /// Protects the files of a database from deletion. A node must call this before it reads the manifest to decide
    /// which local log entries to drop.
    pub async fn mark_as_archive(&self, database: &str) -> Result<(), BackupError> {
        if self.is_archive(database).await? {
            return Ok(());
        }
        self.prepare_folder(database)?;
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

    /// Deletes the files that no backup references or can come to reference. The age of a backup does not show that
    /// its database is retired, so only [`Location::delete_backup`] deletes entire backups.
    pub async fn prune(&self) -> Result<Removed, BackupError> {
        let mut removed = Removed::default();
        if !has_conditional_writes(self).await? {
            tracing::warn!("\"{}\" lacks conditional writes, so no file is deleted", self.name());
            return Ok(removed);
        }

        for database in self.folders().await? {
            match self.remove_unreferenced(&database, &mut removed).await {
                // No run repairs the backup of a predecessor, so it would fail every later run.
                Err(error) if error.is_damage() && !self.is_most_recent(&database).await? => {
                    tracing::warn!(database, %error, "an older backup is damaged; keeping its files");
                }
                pruned => pruned?,
            }
        }
        Ok(removed)
    }

    async fn is_most_recent(&self, database: &str) -> Result<bool, BackupError> {
        Ok(self.backups().await?.last().is_some_and(|it| it.database == database))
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
        Ok(if !has_conditional_writes(self).await? {
            Some("the store lacks conditional writes")
        } else if self.is_archive(&manifest.database).await? {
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
        let mut folder = Folder::inspect(self, database).await?;
        // A first run uploads a file before it writes a manifest.
        if let Some(damage) = folder.damage.take().filter(|_| folder.version.is_some()) {
            return Err(damage);
        }
        // After an unconditional write, an unreferenced file can hold the latest run.
        let Some(manifest) = folder.manifest.as_ref().filter(|it| !it.is_unconditional) else {
            return Ok(());
        };
        if manifest.is_deleted() && self.is_archive(database).await? {
            return Ok(());
        }

        for file in folder.listing.files() {
            if file.number() >= manifest.next_number || folder.references(&file.name) {
                continue;
            }
            match self.store().delete(&path(database, &file.name)).await {
                Ok(()) => {
                    removed.files += 1;
                    removed.bytes += file.bytes;
                }
                // The writer that merged the file has deleted it.
                Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(self.failed(&error)),
            }
        }
        Ok(())
    }
}
