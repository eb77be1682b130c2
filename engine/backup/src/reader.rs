//! Opens, lists, reads and verifies backups.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::StreamExt as _;
use rotabase_engine::log::LogRow;
use rotabase_engine::position::{Positions, ShardId};
use rotabase_engine::threshold::Threshold;

use crate::chain::{Manifest, READ_ATTEMPTS_MAX};
use crate::error::BackupError;
use crate::file::{Catalog, FileName, TableOfContents, slice};
use crate::location::Location;
use crate::progress::ShardProgress;
use crate::writer::FILE_BYTES;

/// The number of files that are downloaded concurrently.
const READ_AHEAD: Threshold = Threshold::new(2, 1);

/// A backup of a database's logs, opened for reading.
#[derive(Debug)]
pub struct Backup {
    location: Location,
    newest: Manifest,
    /// The data files, oldest first.
    files: Vec<(FileName, TableOfContents)>,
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
    /// Lists the backups, ordered by their end.
    pub async fn backups(&self) -> Result<Vec<BackupSummary>, BackupError> {
        let manifests = self.all_manifests().await?.into_iter().filter(|it| !it.is_deleted());
        let summary =
            |it: Manifest| BackupSummary { events: it.events(), at: it.at, database: it.database };
        Ok(manifests.map(summary).collect())
    }
}

impl Backup {
    /// Opens the backup of a database. `database` may be omitted if the location holds only one.
    pub async fn open(location: Location, database: Option<&str>) -> Result<Self, BackupError> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            match Self::look(&location, database).await {
                Err(BackupError::Missing(_)) if attempts < READ_ATTEMPTS_MAX => {}
                found => return found,
            }
        }
    }

    async fn look(location: &Location, database: Option<&str>) -> Result<Self, BackupError> {
        let mut all = location.all_manifests().await?;
        all.retain(|it| !it.is_deleted() && database.is_none_or(|name| it.database == name));
        if all.len() > 1 {
            return Err(BackupError::Ambiguous(location.name().to_owned()));
        }
        let newest = all.pop().ok_or_else(|| BackupError::Empty(location.name().to_owned()))?;
        let files = location.exact_chain(&newest).await?;
        let (mut held, mut bytes) = (BTreeMap::new(), 0);
        for (file, _) in files.iter().rev() {
            bytes += file.bytes;
            if bytes > u64::try_from(FILE_BYTES.get()).expect("the value fits 64 bits") {
                break;
            }
            let (_, read) = location.read_file(&newest.database, file).await?;
            held.insert(file.name.clone(), read);
        }
        Ok(Self { location: location.clone(), newest, files, held })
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
        self.newest.positions()
    }

    /// Returns the stored versions of the roles and views, oldest first.
    pub(crate) fn catalogs(&self) -> impl DoubleEndedIterator<Item = &Catalog> {
        self.files.iter().flat_map(|(_, contents)| &contents.catalogs)
    }

    /// Passes all log entries to `take`, in order within each shard. Verifies every file and frame.
    pub async fn each(
        &self,
        mut take: impl FnMut(ShardId, Vec<LogRow>) -> Result<(), BackupError>,
    ) -> Result<(), BackupError> {
        let read = |(file, _): &'_ (FileName, TableOfContents)| {
            let file = file.clone();
            async move {
                let held = self.held.get(&file.name).cloned();
                let bytes = match held {
                    Some(bytes) => Ok(bytes),
                    None => {
                        let read = self.location.read_file(&self.newest.database, &file).await;
                        read.map(|(_, bytes)| bytes)
                    }
                };
                (file, bytes)
            }
        };
        let reading: Vec<_> = self.files.iter().map(read).collect();
        let mut files = futures::stream::iter(reading).buffered(READ_AHEAD.get());
        let mut contents = self.files.iter().map(|(_, contents)| contents);
        while let Some((file, bytes)) = files.next().await {
            let bytes = bytes?;
            let contents = contents.next().expect("there is one result per file");
            for frame in &contents.frames {
                let rows = slice(&bytes, frame.place()).and_then(|bytes| frame.read(bytes));
                take(ShardId(frame.shard), rows.map_err(|error| error.in_file(&file.name))?)?;
            }
        }
        Ok(())
    }

    /// Reads the whole backup. Verifies file hashes and frame checksums, and that each shard's entries are contiguous
    /// and end where the manifest specifies.
    pub async fn verify(&self) -> Result<VerifySummary, BackupError> {
        let mut found = vec![ShardProgress::default(); usize::from(self.shards())];
        self.each(|shard, rows| {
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
