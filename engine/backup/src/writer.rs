//! Appends log entries to a backup. New entries are written as files, and the manifest references a file only once it
//! is complete.
//!
//! Small files are merged with their predecessors. A backup that is written every few seconds for years therefore has
//! few files, and each entry is rewritten only a few times.

use std::fs::File;

use rotabase_engine::log::LogRow;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_engine::threshold::Threshold;

use crate::chain::{Manifest, ManifestVersion, hash_of, path};
use crate::error::BackupError;
use crate::file::{Catalog, FileBuilder, FileName, TableOfContents};
use crate::location::Location;
use crate::tail::Tail;

/// The size at which a new file is started.
pub(crate) const FILE_BYTES: Threshold = Threshold::new(64 << 20, 2048);

/// Appends log entries to a backup.
#[derive(Debug)]
pub struct BackupWriter {
    location: Location,
    newest: Manifest,
    version: Option<ManifestVersion>,
    /// The entries and catalog versions that have not been written yet.
    pending: FileBuilder,
    /// The manifest as it will be once `pending` is written.
    ahead: Manifest,
    /// The newest pushed entries of each shard.
    tails: Vec<Tail>,
    /// The latest version of the roles and views.
    catalog: Option<String>,
    written_bytes: u64,
    /// The directory lock, held for the lifetime of the writer.
    _lock: Option<File>,
}

/// The stored state of a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackupState {
    /// The number of committed events.
    pub events: u64,
    /// The time up to which the backup is complete, in microseconds since 2000-01-01 UTC.
    pub at: Option<i64>,
    /// The number of bytes written since the writer was opened.
    pub new_bytes: u64,
}

impl BackupWriter {
    /// Resumes or starts the backup of a database. Rejects a location with other backups, unless the database descends
    /// from one of them (`origins`). After an error, discard the writer and open a new one.
    pub async fn open(
        location: Location,
        database: &str,
        shards: u16,
        origins: &[String],
    ) -> Result<Self, BackupError> {
        let lock = location.lock()?;
        let found = location.read_manifest(database).await?;
        let (newest, version) = match found {
            Some((newest, version)) => (newest, Some(version)),
            None => {
                let others = location.all_manifests().await?;
                let is_related = others.iter().any(|other| origins.contains(&other.database));
                if let Some(other) = others.iter().find(|other| !is_related && !other.is_deleted())
                {
                    let (place, database) = (location.name().to_owned(), other.database.clone());
                    return Err(BackupError::Foreign { place, database });
                }
                (Manifest::of_new(database, shards), None)
            }
        };
        if newest.shards != shards {
            let stored = newest.shards;
            return Err(BackupError::OtherHistory(format!(
                "the backup has {stored} shards, not {shards}"
            )));
        }
        let catalog = match &newest.file {
            Some(file) => newest_catalog(&location, database, file.clone()).await?,
            None => None,
        };
        let tails = Tail::read_all(&location, &newest).await?;
        let (pending, ahead) = (FileBuilder::default(), newest.clone());
        let written_bytes = 0;
        Ok(Self {
            location,
            newest,
            version,
            pending,
            ahead,
            tails,
            catalog,
            written_bytes,
            _lock: lock,
        })
    }

    /// Returns the position after the last pushed entry of each shard.
    pub fn positions(&self) -> Positions {
        self.ahead.positions()
    }

    /// Returns the index of the next entry to push for a shard.
    pub fn next(&self, shard: ShardId) -> LogIndex {
        LogIndex(self.ahead.progress.get(usize::from(shard.0)).map_or(0, |progress| progress.next))
    }

    /// Returns the positions from which to resume streaming, which precede [`Self::overlap_start`] of each shard.
    pub fn resume(&self) -> Positions {
        let mut positions = Positions::default();
        for (shard, tail) in (0..).map(ShardId).zip(&self.tails) {
            if let Some(before) = tail.start().0.checked_sub(1) {
                positions.advance(shard, Position::end_of(LogIndex(before)));
            }
        }
        positions
    }

    /// Returns the index from which to push a shard's entries. The entries that the backup already has are compared with
    /// it, so that a log with another history is rejected.
    pub fn overlap_start(&self, shard: ShardId) -> LogIndex {
        self.tails.get(usize::from(shard.0)).map_or(LogIndex(0), Tail::start)
    }

    /// Fails unless the pushed entries of every shard have reached [`Self::overlap_start`].
    pub fn check_overlap(&self) -> Result<(), BackupError> {
        let Some(shard) = self.tails.iter().position(Tail::is_unconfirmed) else { return Ok(()) };
        let index = self.tails[shard].start().0;
        Err(BackupError::OtherHistory(format!(
            "the backup has log entry {index} of shard {shard}, an entry that the database lacks"
        )))
    }

    /// Appends consecutive entries of a shard. Skips entries that the backup already has.
    pub async fn push(&mut self, shard: ShardId, rows: &[LogRow]) -> Result<(), BackupError> {
        for row in rows {
            let progress = self.ahead.progress.get_mut(usize::from(shard.0));
            let progress = progress.ok_or_else(|| {
                BackupError::OtherHistory(format!("shard {shard} does not exist in the backup"))
            })?;
            let tail = &mut self.tails[usize::from(shard.0)];
            if !tail.agrees_with(row) {
                return Err(BackupError::OtherHistory(format!(
                    "log entry {} of shard {shard} differs between the database and the backup",
                    row.index.0
                )));
            }
            if row.index.0 < progress.next {
                continue;
            }
            if row.index.0 > progress.next {
                let next = progress.next;
                return Err(BackupError::OtherHistory(format!(
                    "log entry {next} of shard {shard} is missing between the backup and the new entries"
                )));
            }
            progress.take(row)?;
            tail.push(row);
            self.pending.push(shard, row)?;
        }
        if self.pending.bytes() >= FILE_BYTES.get() {
            // The backup's end time stays unchanged, because other shards may lag behind.
            self.write_pending().await?;
        }
        Ok(())
    }

    /// Records the roles and views that are valid from `at`, if they have changed.
    pub fn push_catalog(&mut self, at: i64, text: &str) {
        if self.catalog.as_deref() != Some(text) {
            self.catalog = Some(text.to_owned());
            self.pending.push_catalog(Catalog { at, text: text.to_owned() });
        }
    }

    /// Writes all pending data and marks the backup as complete up to `at`.
    pub async fn save(&mut self, at: i64) -> Result<BackupState, BackupError> {
        // Overwrite the backup's end time instead of taking the maximum, because the stored time may come from a clock
        // that was ahead.
        self.ahead.at = Some(at);
        if !self.pending.is_empty() {
            self.write_pending().await?;
        } else if self.newest.at != self.ahead.at {
            self.note().await?;
        }
        Ok(self.saved())
    }

    /// Returns the stored state of the backup.
    pub fn saved(&self) -> BackupState {
        BackupState {
            events: self.newest.events(),
            at: self.newest.at,
            new_bytes: self.written_bytes,
        }
    }

    async fn write_pending(&mut self) -> Result<(), BackupError> {
        let pending = std::mem::take(&mut self.pending);
        let (database, shards) = (self.newest.database.clone(), self.newest.shards);
        let (previous, merged) = self.files_to_merge(pending.bytes()).await?;
        let builder = if merged.is_empty() {
            pending
        } else {
            let (contents, bytes) = pending.finish(&database, shards, None)?;
            let mut builder = FileBuilder::default();
            for (older, file) in merged.iter().rev() {
                builder.append(older, file)?;
            }
            builder.append(&contents, &bytes)?;
            builder
        };
        let (_, bytes) = builder.finish(&database, shards, previous)?;
        let file = self.put(bytes).await?;
        self.ahead.file = Some(file);
        self.note().await
    }

    /// Selects the files to merge with `bytes` of new data. Returns the newest file that is kept, and the files to
    /// merge, newest first.
    async fn files_to_merge(
        &self,
        mut bytes: usize,
    ) -> Result<(Option<FileName>, Vec<(TableOfContents, bytes::Bytes)>), BackupError> {
        let (mut previous, mut merged) = (self.newest.file.clone(), Vec::new());
        while let Some(file) = &previous {
            let length = usize::try_from(file.bytes).unwrap_or(usize::MAX);
            if length > bytes.saturating_mul(2) || length.saturating_add(bytes) > FILE_BYTES.get() {
                break;
            }
            let (contents, read) = self.location.read_file(&self.newest.database, file).await?;
            bytes += length;
            previous.clone_from(&contents.previous);
            merged.push((contents, read));
        }
        Ok((previous, merged))
    }

    /// Uploads a file and verifies it by reading it back, before a manifest references it.
    async fn put(&mut self, bytes: Vec<u8>) -> Result<FileName, BackupError> {
        let hash = hash_of(&bytes);
        let number = self.ahead.next_number;
        self.ahead.next_number += 1;
        let length = u64::try_from(bytes.len()).expect("the value fits 64 bits");
        let file =
            FileName { name: format!("{number:010}-{}.rows", &hash[..16]), bytes: length, hash };
        let database = &self.newest.database;
        self.location.upload(&path(database, &file.name), bytes.into()).await?;
        self.location.read_file(database, &file).await?;
        self.written_bytes += length;
        Ok(file)
    }

    /// Writes the manifest and removes the files that it no longer references.
    async fn note(&mut self) -> Result<(), BackupError> {
        self.version =
            Some(self.location.write_manifest(&self.ahead, self.version.as_ref()).await?);
        let before = std::mem::replace(&mut self.newest, self.ahead.clone());
        if before.file != self.newest.file {
            self.location.remove_merged(&self.newest, before.file).await;
        }
        Ok(())
    }
}

/// Returns the latest stored version of the roles and views.
async fn newest_catalog(
    location: &Location,
    database: &str,
    newest: FileName,
) -> Result<Option<String>, BackupError> {
    let mut next = Some(newest);
    while let Some(file) = next {
        let contents = location.read_contents(database, &file).await?;
        if let Some(catalog) = contents.catalogs.last() {
            return Ok(Some(catalog.text.clone()));
        }
        next = contents.previous;
    }
    Ok(None)
}
