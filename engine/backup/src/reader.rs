//! Opens, lists, reads and verifies backups.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::StreamExt as _;
use rotabase_engine::log::LogRow;
use rotabase_engine::position::{LogIndex, Positions, ShardId};
use rotabase_engine::threshold::Threshold;

use crate::catalog::Catalog;
use crate::chain::{Manifest, READ_ATTEMPTS_MAX};
use crate::error::{BackupError, unless_damaged};
use crate::file::{FILE_BYTES, FileName, slice};
use crate::folder::{Chain, Folder, ends};
use crate::location::Location;
use crate::progress::ShardProgress;
use crate::repair::Reread;
use crate::selection::RecoveryTarget;

/// The number of files that are downloaded concurrently.
const READ_AHEAD: Threshold = Threshold::new(2, 1);

/// A backup of a database's logs, opened for reading.
#[derive(Debug)]
pub struct Backup {
    location: Location,
    newest: Manifest,
    /// The data files, oldest first.
    files: Chain,
    /// The number of files that a restore reads. The later ones are from a run that has not finished.
    restored_files: usize,
    /// The recovery target that restores the newest consistent state.
    pub(crate) end: RecoveryTarget,
    /// The newest files, kept in memory because a writer may merge and delete them during the read.
    held: BTreeMap<String, Bytes>,
}

/// The result of verifying a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerifySummary {
    /// The number of log entries.
    pub rows: u64,
    /// The number of committed events.
    pub events: u64,
    /// The number of data files.
    pub files: usize,
    /// The total size of the data files.
    pub bytes: u64,
    /// The time up to which the backup is complete, in microseconds since 2000-01-01 UTC.
    pub at: Option<i64>,
}

/// One backup in a location, as its manifest describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSummary {
    /// The cluster ID.
    pub database: String,
    /// The number of committed events.
    pub events: u64,
    /// The time up to which the backup is complete, in microseconds since 2000-01-01 UTC.
    pub at: Option<i64>,
}

impl Location {
    /// Lists the backups, ordered by their end. One without a readable manifest has no end and no events.
    pub async fn backups(&self) -> Result<Vec<BackupSummary>, BackupError> {
        let mut backups = Vec::new();
        for database in self.folders().await? {
            let (events, at) = match unless_damaged(self.read_manifest(&database).await)? {
                Some(Some((manifest, _))) if manifest.is_deleted() => continue,
                Some(Some((manifest, _))) => (manifest.events(), manifest.at),
                Some(None) if self.list_files(&database).await?.0.is_empty() => continue,
                _ => (0, None),
            };
            backups.push(BackupSummary { database, events, at });
        }

        backups.sort_by_key(|backup| backup.at);
        Ok(backups)
    }

    /// Inspects the folder of `database`, or that of the only backup.
    async fn select_folder(&self, database: Option<&str>) -> Result<Folder, BackupError> {
        let mut all = self.backups().await?;
        all.retain(|it| database.is_none_or(|name| it.database == name));
        match all.as_slice() {
            [] => Err(BackupError::Empty(self.name().to_owned())),
            [only] => Folder::inspect(self, &only.database).await,
            _ => Err(BackupError::Ambiguous(self.name().to_owned())),
        }
    }
}

impl Backup {
    /// Opens the backup of a database. `database` may be omitted if the location holds only one.
    pub async fn open(location: Location, database: Option<&str>) -> Result<Self, BackupError> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let mut folder = location.select_folder(database).await?;
            folder.roll_forward().await?;
            if let Some(damage) = folder.damage {
                return Err(damage);
            }

            let empty = || BackupError::Empty(location.name().to_owned());
            match Self::of(&location, folder.manifest.ok_or_else(empty)?, folder.chain).await {
                Err(BackupError::Missing(_)) if attempts < READ_ATTEMPTS_MAX => {}
                found => return found,
            }
        }
    }

    /// Like [`Self::open`], but opens only the part of a backup that precedes its first missing or corrupt file. This
    /// also works for a backup whose first run did not finish. [`Self::at`] returns the end of that part.
    pub async fn salvage(location: Location, database: Option<&str>) -> Result<Self, BackupError> {
        let mut folder = location.select_folder(database).await?;
        let prefix = folder.intact_prefix(&folder.surviving_files().await?).await?;
        let Some((at, prefix)) = prefix.and_then(|prefix| Some((prefix.end.at?, prefix))) else {
            folder.reread(Reread::All).await?;
            let cause = folder
                .damage
                .map_or("its first run did not finish".to_owned(), |it| it.to_string());
            return Err(BackupError::Corrupt(format!(
                "the backup has no intact restore point: {cause}"
            )));
        };

        let mut newest = Manifest::of_new(&folder.database, prefix.chain[0].1.shards);
        (newest.at, newest.progress) = (Some(at), prefix.progress);
        let mut backup = Self::of(&location, newest, prefix.chain).await?;
        if prefix.end.is_partial {
            (backup.restored_files, backup.end) = (backup.files.len(), RecoveryTarget::Instant(at));
        }
        Ok(backup)
    }

    async fn of(location: &Location, newest: Manifest, files: Chain) -> Result<Self, BackupError> {
        let (mut held, mut bytes) = (BTreeMap::new(), 0);
        for (file, _) in files.iter().rev() {
            bytes += file.bytes;
            if bytes > u64::try_from(FILE_BYTES.get()).expect("the value fits 64 bits") {
                break;
            }
            let (_, read) = location.read_file(&newest.database, file).await?;
            held.insert(file.name.clone(), read);
        }

        let finished = files.iter().rposition(|(_, contents)| !contents.is_partial());
        let (restored_files, end) =
            (finished.map_or(files.len(), |last| last + 1), RecoveryTarget::End);
        Ok(Self { location: location.clone(), newest, files, restored_files, end, held })
    }

    /// Returns the cluster ID of the backed-up database.
    pub fn database(&self) -> &str {
        &self.newest.database
    }

    /// Returns the number of shards.
    pub fn shards(&self) -> u16 {
        self.newest.shards
    }

    /// Returns the time up to which the backup is complete, in microseconds since 2000-01-01 UTC.
    pub fn at(&self) -> Option<i64> {
        self.newest.at
    }

    /// Returns the position after the last entry of each shard.
    pub fn positions(&self) -> Positions {
        let ends = ends(&self.files[..self.restored_files], self.shards());
        Positions::before(ends.into_iter().map(LogIndex))
    }

    /// Returns the stored versions of the roles and views, oldest first.
    pub(crate) fn catalogs(&self) -> Vec<&Catalog> {
        self.files[..self.restored_files]
            .iter()
            .flat_map(|(_, contents)| &contents.catalogs)
            .collect()
    }

    /// Passes the log entries of the finished runs to `take`, in order within each shard. Verifies their files and
    /// frames.
    pub async fn each(
        &self,
        take: impl FnMut(ShardId, Vec<LogRow>) -> Result<(), BackupError>,
    ) -> Result<(), BackupError> {
        self.read_files(self.restored_files, take).await
    }

    async fn read_files(
        &self,
        count: usize,
        mut take: impl FnMut(ShardId, Vec<LogRow>) -> Result<(), BackupError>,
    ) -> Result<(), BackupError> {
        let files = &self.files[..count];
        let reading: Vec<_> = files.iter().map(|(file, _)| self.file_bytes(file)).collect();
        let mut downloads = futures::stream::iter(reading).buffered(READ_AHEAD.get());

        for (file, contents) in files {
            let bytes = downloads.next().await.expect("there is one result per file")?;
            for frame in &contents.frames {
                let rows = slice(&bytes, frame.place()).and_then(|bytes| frame.read(bytes));
                take(ShardId(frame.shard), rows.map_err(|error| error.in_file(&file.name))?)?;
            }
        }
        Ok(())
    }

    async fn file_bytes(&self, file: &FileName) -> Result<Bytes, BackupError> {
        match self.held.get(&file.name) {
            Some(bytes) => Ok(bytes.clone()),
            None => Ok(self.location.read_file(&self.newest.database, file).await?.1),
        }
    }

    /// Reads the whole backup. Verifies file hashes and frame checksums, and that each shard's entries are contiguous
    /// and end where the manifest specifies.
    pub async fn verify(&self) -> Result<VerifySummary, BackupError> {
        let mut found = vec![ShardProgress::default(); usize::from(self.shards())];
        self.read_files(self.files.len(), |shard, rows| {
            let shard = found.get_mut(usize::from(shard.0));
            let shard =
                shard.ok_or_else(|| BackupError::Corrupt("unexpected extra shard".to_owned()))?;

            for row in rows {
                if row.index.0 != shard.next {
                    return Err(BackupError::Corrupt(format!(
                        "log entry {} is missing",
                        shard.next
                    )));
                }
                shard.take(&row)?;
            }
            Ok(())
        })
        .await?;

        if found != self.newest.progress {
            return Err(BackupError::Corrupt(
                "the backup files do not match the manifest".to_owned(),
            ));
        }

        Ok(VerifySummary {
            rows: found.iter().map(|shard| shard.next).sum(),
            events: found.iter().map(|shard| shard.events).sum(),
            files: self.files.len(),
            bytes: self.files.iter().map(|(file, _)| file.bytes).sum(),
            at: self.newest.at,
        })
    }
}
