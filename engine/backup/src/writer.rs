//! Adds rows to a copy: what is new becomes files, and the note names them once they are whole.
//!
//! Small files are merged with those before them, so that one that is written every few seconds for years is still a few
//! files, and each row is written a few times at most.

use std::fs::File;

use rotabase_engine::log::LogRow;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};

use crate::chain::{Newest, NoteVersion, hash_of, path};
use crate::error::CopyError;
use crate::file::{Catalog, Contents, FileBuilder, FileName};
use crate::location::Location;

/// The bytes at which a file is closed.
pub(crate) const FILE_BYTES: usize = 64 << 20;

/// A copy that rows are added to.
#[derive(Debug)]
pub struct CopyWriter {
    location: Location,
    newest: Newest,
    version: Option<NoteVersion>,
    /// What is not in a file yet.
    pending: FileBuilder,
    /// How far it goes with that.
    ahead: Newest,
    /// The roles and views that are there.
    catalog: Option<String>,
    written_bytes: u64,
    /// Held for as long as it is written to.
    _lock: Option<File>,
}

/// What a copy has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Saved {
    /// The events in it that have happened.
    pub events: u64,
    /// The moment up to which nothing is missing, in microseconds since 2000-01-01 UTC.
    pub at: Option<i64>,
    /// The bytes that were written since it was opened.
    pub new_bytes: u64,
}

impl CopyWriter {
    /// Resumes or starts the backup of a database. Rejects a location with other backups, unless the database descends
    /// from one of them (`origins`). After an error, discard the writer and open a new one.
    pub async fn open(
        location: Location,
        database: &str,
        shards: u16,
        origins: &[String],
    ) -> Result<Self, CopyError> {
        let lock = location.lock()?;
        let found = location.read_newest(database).await?;
        let (newest, version) = match found {
            Some((newest, version)) => (newest, Some(version)),
            None => {
                let others = location.all_newest().await?;
                let is_related = others.iter().any(|other| origins.contains(&other.database));
                if let Some(other) = others.iter().find(|other| !is_related && !other.is_deleted())
                {
                    let (place, database) = (location.name().to_owned(), other.database.clone());
                    return Err(CopyError::Foreign { place, database });
                }
                (Newest::of_new(database, shards), None)
            }
        };
        if newest.shards != shards {
            let stored = newest.shards;
            return Err(CopyError::OtherHistory(format!(
                "the backup has {stored} shards, not {shards}"
            )));
        }
        let catalog = match &newest.file {
            Some(file) => newest_catalog(&location, database, file.clone()).await?,
            None => None,
        };
        let (pending, ahead) = (FileBuilder::default(), newest.clone());
        let written_bytes = 0;
        Ok(Self { location, newest, version, pending, ahead, catalog, written_bytes, _lock: lock })
    }

    /// What has to come next is behind these positions.
    pub fn positions(&self) -> Positions {
        self.ahead.positions()
    }

    /// The index of the row of a shard that comes next.
    pub fn next(&self, shard: ShardId) -> LogIndex {
        LogIndex(self.ahead.progress.get(usize::from(shard.0)).map_or(0, |progress| progress.next))
    }

    /// Where to go on reading: the newest row of each shard comes again, so that it is seen whether it is the same.
    pub fn resume(&self) -> Positions {
        let mut positions = Positions::default();
        for (shard, progress) in (0..).map(ShardId).zip(&self.ahead.progress) {
            if let Some(before) = progress.next.checked_sub(2) {
                positions.advance(shard, Position::end_of(LogIndex(before)));
            }
        }
        positions
    }

    /// Takes rows of a shard in their order. Those that are there already are passed over.
    pub async fn push(&mut self, shard: ShardId, rows: &[LogRow]) -> Result<(), CopyError> {
        for row in rows {
            let progress = self.ahead.progress.get_mut(usize::from(shard.0));
            let progress = progress.ok_or_else(|| {
                CopyError::OtherHistory(format!("there is no shard {shard} in the backup"))
            })?;
            if row.index.0 + 1 == progress.next && !progress.is_last(row) {
                return Err(CopyError::OtherHistory(format!(
                    "shard {shard} has another row {} there than in the backup",
                    row.index.0
                )));
            }
            if row.index.0 < progress.next {
                continue;
            }
            if row.index.0 > progress.next {
                let next = progress.next;
                return Err(CopyError::OtherHistory(format!(
                    "row {next} of shard {shard} is missing between the backup and what comes"
                )));
            }
            progress.take(row)?;
            self.pending.push(shard, row)?;
        }
        if self.pending.bytes() >= FILE_BYTES {
            // Nothing says yet that all shards have come as far.
            self.write_pending().await?;
        }
        Ok(())
    }

    /// Takes roles and views as they are from `at` on.
    pub fn push_catalog(&mut self, at: i64, text: &str) {
        if self.catalog.as_deref() != Some(text) {
            self.catalog = Some(text.to_owned());
            self.pending.push_catalog(Catalog { at, text: text.to_owned() });
        }
    }

    /// The bytes that wait to be written, roughly.
    pub fn pending_bytes(&self) -> usize {
        self.pending.bytes()
    }

    /// Makes everything that was taken part of the copy; nothing is missing up to `at`.
    pub async fn save(&mut self, at: i64) -> Result<Saved, CopyError> {
        // Not the latest that was ever said: a clock may have been ahead.
        self.ahead.at = Some(at);
        if !self.pending.is_empty() {
            self.write_pending().await?;
        } else if self.newest.at != self.ahead.at {
            self.note().await?;
        }
        Ok(self.saved())
    }

    /// What the copy has now.
    pub fn saved(&self) -> Saved {
        Saved { events: self.newest.events(), at: self.newest.at, new_bytes: self.written_bytes }
    }

    async fn write_pending(&mut self) -> Result<(), CopyError> {
        let pending = std::mem::take(&mut self.pending);
        let (database, shards) = (self.newest.database.clone(), self.newest.shards);
        let (previous, merged) = self.absorbed(pending.bytes()).await?;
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

    /// The newest files as far as they are to be merged with what is new, the newest first, and the one before them.
    async fn absorbed(
        &self,
        mut bytes: usize,
    ) -> Result<(Option<FileName>, Vec<(Contents, bytes::Bytes)>), CopyError> {
        let (mut previous, mut merged) = (self.newest.file.clone(), Vec::new());
        while let Some(file) = &previous {
            let length = usize::try_from(file.bytes).unwrap_or(usize::MAX);
            if length > bytes.saturating_mul(2) || length.saturating_add(bytes) > FILE_BYTES {
                break;
            }
            let (contents, read) = self.location.read_file(&self.newest.database, file).await?;
            bytes += length;
            previous.clone_from(&contents.previous);
            merged.push((contents, read));
        }
        Ok((previous, merged))
    }

    /// Writes a file, and reads it again: what a copy names is there.
    async fn put(&mut self, bytes: Vec<u8>) -> Result<FileName, CopyError> {
        let hash = hash_of(&bytes);
        let number = self.ahead.next_number;
        self.ahead.next_number += 1;
        let length = u64::try_from(bytes.len()).expect("fits 64 bits");
        let file =
            FileName { name: format!("{number:010}-{}.rows", &hash[..16]), bytes: length, hash };
        let database = &self.newest.database;
        self.location.upload(&path(database, &file.name), bytes.into()).await?;
        self.location.read_file(database, &file).await?;
        self.written_bytes += length;
        Ok(file)
    }

    /// Has the note name what is there, and removes files that it names no more.
    async fn note(&mut self) -> Result<(), CopyError> {
        self.version = Some(self.location.write_newest(&self.ahead, self.version.as_ref()).await?);
        let before = std::mem::replace(&mut self.newest, self.ahead.clone());
        if before.file != self.newest.file {
            self.location.remove_merged(&self.newest, before.file).await;
        }
        Ok(())
    }
}

/// The roles and views of the newest file that has some.
async fn newest_catalog(
    location: &Location,
    database: &str,
    newest: FileName,
) -> Result<Option<String>, CopyError> {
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
