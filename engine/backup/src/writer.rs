//! Appends log entries to a backup. New entries are written as files, and the manifest references a file only once it
//! is complete.
//!
//! Small files are merged with their predecessors. A backup that is written every few seconds for years therefore has
//! few files, and each entry is rewritten only a few times.

use std::fs::File;

use object_store::UpdateVersion;
use rotabase_engine::log::LogRow;
use rotabase_engine::position::{LogIndex, Positions, ShardId};

use crate::catalog::Catalog;
use crate::chain::{Manifest, path};
use crate::conditional::has_conditional_writes;
use crate::error::BackupError;
use crate::file::{FILE_BYTES, FileBuilder, FileEnd, FileName, TableOfContents};
use crate::folder::Folder;
use crate::location::Location;
use crate::repair::{Repair, Reread};
use crate::tail::Tail;

/// Appends log entries to a backup.
#[derive(Debug)]
pub struct BackupWriter {
    location: Location,
    newest: Manifest,
    version: Option<UpdateVersion>,
    /// The entries and catalog versions that have not been written yet.
    pending: FileBuilder,
    /// The manifest as it will be once `pending` is written.
    ahead: Manifest,
    /// The files that `ahead` references, oldest first.
    files: Vec<FileName>,
    /// Whether the newest file was written in the middle of a run.
    is_partial: bool,
    /// The names of the files to delete once `ahead` is stored.
    replaced: Vec<String>,
    /// The repair that the next save completes.
    repair: Option<Repair>,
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
        Self::open_and_reread(location, database, shards, origins, Reread::Nothing).await
    }

    /// Like [`Self::open`], and also verifies the content of files. If a file is missing or corrupt, the writer
    /// resumes before it.
    pub async fn open_and_reread(
        location: Location,
        database: &str,
        shards: u16,
        origins: &[String],
        reread: Reread,
    ) -> Result<Self, BackupError> {
        let lock = location.lock()?;
        let mut folder = Folder::inspect_and_reread(&location, database, reread).await?;
        if folder.manifest.is_none() && folder.damage.is_none() {
            reject_foreign(&location, database, origins).await?;
        }
        let newest = folder.manifest.clone().unwrap_or_else(|| Manifest::of_new(database, shards));
        if newest.shards != shards {
            let stored = newest.shards;
            return Err(BackupError::OtherHistory(format!(
                "the backup has {stored} shards, not {shards}"
            )));
        }
        location.prepare_folder(database)?;

        let mut replaced: Vec<_> = folder.chain.iter().map(|(file, _)| file.name.clone()).collect();
        folder.roll_forward().await?;
        let (repair, rescued) = folder.begin_repair(shards).await?.unzip();
        if let Some(repair) = &repair {
            tracing::warn!(
                "{}; repairing \"{}\" from the database",
                repair.damage,
                location.name()
            );
            replaced = folder.listing.0.keys().cloned().collect();
        }
        replaced.retain(|name| !folder.references(name));

        let stored = folder.chain.iter().rev().find_map(|(_, contents)| contents.catalogs.last());
        let (mut catalog, mut pending) = (stored.map(|it| it.text.clone()), FileBuilder::default());
        for version in rescued.unwrap_or_default() {
            catalog = Some(version.text.clone());
            pending.push_catalog(version);
        }

        let mut ahead = folder.manifest.unwrap_or_else(|| newest.clone());
        ahead.is_unconditional = !has_conditional_writes(&location).await?;
        let tails = Tail::read_all(&location, &ahead).await?;
        Ok(Self {
            location,
            newest,
            version: folder.version,
            pending,
            ahead,
            is_partial: folder.chain.last().is_some_and(|(_, contents)| contents.is_partial()),
            files: folder.chain.into_iter().map(|(file, _)| file).collect(),
            replaced,
            repair,
            tails,
            catalog,
            written_bytes: 0,
            _lock: lock,
        })
    }

    /// Returns whether the location holds no file of this backup yet.
    pub fn is_new(&self) -> bool {
        self.files.is_empty() && self.repair.is_none()
    }

    /// Returns whether the store lacks conditional writes. The writer then neither merges nor deletes files.
    pub fn is_unconditional(&self) -> bool {
        self.ahead.is_unconditional
    }

    /// Returns whether the backup ends with the files of an unfinished run. The next save makes a restore include them.
    pub fn is_unfinished(&self) -> bool {
        self.is_partial
    }

    /// Returns the missing or corrupt file that the writer has yet to replace.
    pub fn damage(&self) -> Option<&BackupError> {
        self.repair.as_ref().map(|repair| &repair.damage)
    }

    /// Returns the index before which a repair needs all entries of a shard, or 0 without a repair.
    pub fn repair_end(&self, shard: ShardId) -> LogIndex {
        LogIndex(self.repair.as_ref().map_or(0, |repair| repair.ends[usize::from(shard.0)]))
    }

    /// Checks the names and sizes of all files again.
    pub async fn check_files(&self) -> Result<(), BackupError> {
        let database = &self.ahead.database;
        let listing = self.location.list_files(database).await?;
        self.files.iter().try_for_each(|file| listing.check(database, file))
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
        Positions::before(self.tails.iter().map(Tail::start))
    }

    /// Returns the index from which to push a shard's entries. The entries that the backup already has are compared with
    /// it, so that a log with another history is rejected.
    pub fn overlap_start(&self, shard: ShardId) -> LogIndex {
        self.tails.get(usize::from(shard.0)).map_or(LogIndex(0), Tail::start)
    }

    /// Fails unless the pushed entries of every shard have reached [`Self::overlap_start`] and [`Self::repair_end`].
    pub fn check_overlap(&self) -> Result<(), BackupError> {
        match self.tails.iter().position(|tail| tail.is_unconfirmed) {
            Some(shard) => Err(lacks_entry(shard, self.tails[shard].start().0)),
            None => self.check_repaired(),
        }
    }

    /// Fails unless the pushed entries can replace all those of a damaged backup.
    fn check_repaired(&self) -> Result<(), BackupError> {
        let ends = self.repair.iter().flat_map(|repair| &repair.ends);
        match ends.zip(&self.ahead.progress).position(|(end, progress)| progress.next < *end) {
            Some(shard) => Err(lacks_entry(shard, self.ahead.progress[shard].next)),
            None => Ok(()),
        }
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
                return Err(differs(shard, row.index));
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
            if self.repair.as_ref().is_some_and(|it| !it.agrees_with(shard, row, progress)) {
                self.discard_repair().await;
                return Err(differs(shard, row.index));
            }

            tail.push(row);
            self.pending.push(shard, row)?;
        }

        if self.pending.bytes() >= FILE_BYTES.get() {
            // The backup's end time stays unchanged, because other shards may lag behind.
            self.write_pending(true).await?;
            if self.repair.is_none() {
                self.publish().await?;
            }
        }

        Ok(())
    }

    /// Deletes the files that a repair from another history has uploaded, because a salvage could restore them.
    async fn discard_repair(&self) {
        let Some(repair) = self.repair.as_ref().filter(|_| !self.is_unconditional()) else {
            return;
        };
        let uploaded = self.files.iter().filter(|file| file.number() >= repair.first_number);
        let names: Vec<_> = uploaded.map(|file| file.name.clone()).collect();
        self.location.remove_replaced(&self.ahead.database, &names).await;
    }

    /// Returns the latest version of the roles and views.
    pub fn catalog(&self) -> Option<&str> {
        self.catalog.as_deref()
    }

    /// Records the roles and views that are valid at `at`, if they have changed since the end of the backup.
    pub fn push_catalog(&mut self, at: i64, text: &str) {
        self.push_version(self.ahead.at.unwrap_or(0).min(at), at, text);
    }

    /// Like [`Self::push_catalog`], for a change that is known to have happened at `at`.
    pub fn push_catalog_change(&mut self, at: i64, text: &str) {
        self.push_version(at, at, text);
    }

    fn push_version(&mut self, after: i64, at: i64, text: &str) {
        if self.catalog() != Some(text) {
            self.catalog = Some(text.to_owned());
            self.pending.push_catalog(Catalog::new(after, at, text));
        }
    }

    /// Returns whether a save would change more than the backup's end time.
    pub fn has_changes(&self) -> bool {
        !self.pending.is_empty()
            || self.is_partial
            || self.repair.is_some()
            || self.newest != self.ahead
    }

    /// Writes all pending data and marks the backup as complete up to `at`.
    pub async fn save(&mut self, at: i64) -> Result<BackupState, BackupError> {
        self.check_repaired()?;

        // Overwrite the backup's end time instead of taking the maximum, because the stored time may come from a clock
        // that was ahead.
        self.ahead.at = Some(at);
        if !self.pending.is_empty() || self.is_partial {
            self.write_pending(false).await?;
        }
        if self.newest != self.ahead {
            self.publish().await?;
        }
        self.repair = None;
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

    /// Uploads the pending data as a file, and verifies it by reading it back.
    async fn write_pending(&mut self, is_partial: bool) -> Result<(), BackupError> {
        let (database, shards) = (self.ahead.database.clone(), self.ahead.shards);
        let end = FileEnd { at: self.ahead.at, is_partial };
        let pending = std::mem::take(&mut self.pending);
        let (contents, mut bytes) =
            pending.finish(&database, shards, self.files.last().cloned(), end)?;

        // A restore ignores the partial files at the end, so they must not absorb the files of a finished run.
        let may_merge = !is_partial && !self.is_unconditional();
        let kept = if may_merge { self.files_to_keep(bytes.len()) } else { self.files.len() };
        if kept < self.files.len() {
            let merged = self.merge(kept, &contents, &bytes).await?;
            self.replaced.extend(self.files.drain(kept..).map(|file| file.name));
            (_, bytes) = merged.finish(&database, shards, self.files.last().cloned(), end)?;
        }

        let file = FileName::of(self.ahead.next_number, &bytes);
        self.ahead.next_number += 1;
        self.location.upload(&path(&database, &file.name), bytes.into()).await?;
        self.location.read_file(&database, &file).await?;

        self.written_bytes += file.bytes;
        self.is_partial = is_partial;
        self.ahead.file = Some(file.clone());
        self.files.push(file);
        Ok(())
    }

    /// Returns the number of files that are not merged with a new file of `bytes`.
    fn files_to_keep(&self, mut bytes: usize) -> usize {
        let is_too_large = |file: &FileName| {
            let length = usize::try_from(file.bytes).unwrap_or(usize::MAX);
            let is_much_larger = length > bytes.saturating_mul(2);
            bytes = bytes.saturating_add(length);
            is_much_larger || bytes > FILE_BYTES.get()
        };
        self.files.iter().rposition(is_too_large).map_or(0, |last| last + 1)
    }

    /// Combines the files after the first `kept` ones with a new file.
    async fn merge(
        &self,
        kept: usize,
        contents: &TableOfContents,
        bytes: &[u8],
    ) -> Result<FileBuilder, BackupError> {
        let mut builder = FileBuilder::default();
        for file in &self.files[kept..] {
            let (contents, bytes) = self.location.read_file(&self.ahead.database, file).await?;
            builder.append(&contents, &bytes)?;
        }
        builder.append(contents, bytes)?;
        Ok(builder)
    }

    /// Writes the manifest and deletes the files that it no longer references.
    async fn publish(&mut self) -> Result<(), BackupError> {
        self.version =
            Some(self.location.write_manifest(&self.ahead, self.version.as_ref()).await?);
        self.newest = self.ahead.clone();

        let replaced = std::mem::take(&mut self.replaced);
        if !self.is_unconditional() {
            self.location.remove_replaced(&self.newest.database, &replaced).await;
        }
        Ok(())
    }
}

/// Fails if a location holds backups, but none of `database` or of its `origins`.
async fn reject_foreign(
    location: &Location,
    database: &str,
    origins: &[String],
) -> Result<(), BackupError> {
    if location.folders().await?.iter().any(|folder| origins.contains(folder)) {
        return Ok(());
    }
    match location.backups().await?.into_iter().find(|other| other.database != database) {
        Some(other) => Err(BackupError::Foreign {
            place: location.name().to_owned(),
            database: other.database,
        }),
        None => Ok(()),
    }
}

fn lacks_entry(shard: usize, index: u64) -> BackupError {
    BackupError::OtherHistory(format!(
        "the backup has log entry {index} of shard {shard}, an entry that the database lacks"
    ))
}

fn differs(shard: ShardId, index: LogIndex) -> BackupError {
    BackupError::OtherHistory(format!(
        "log entry {} of shard {shard} differs between the database and the backup",
        index.0
    ))
}
