//! A copy as it is read: all of its rows in order, or a few.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::StreamExt as _;
use rotabase_engine::log::LogRow;
use rotabase_engine::position::{Positions, ShardId};

use crate::chain::{Newest, READ_ATTEMPTS_MAX};
use crate::error::CopyError;
use crate::file::{Catalog, Contents, FileName, slice};
use crate::location::Location;
use crate::progress::Progress;
use crate::writer::FILE_BYTES;

/// The files that are read ahead.
const READ_AHEAD: usize = 2;

/// A copy of a database's logs.
#[derive(Debug)]
pub struct Copy {
    location: Location,
    newest: Newest,
    /// The oldest first.
    files: Vec<(FileName, Contents)>,
    /// Those that may be merged while it is read.
    held: BTreeMap<String, Bytes>,
}

/// What a copy was found to hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The rows of the logs.
    pub rows: u64,
    /// The events that have happened.
    pub events: u64,
    /// The files.
    pub files: usize,
    /// Their bytes.
    pub bytes: u64,
    /// The moment up to which nothing is missing, in microseconds since 2000-01-01 UTC.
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
    pub async fn backups(&self) -> Result<Vec<BackupSummary>, CopyError> {
        let manifests = self.all_newest().await?.into_iter().filter(|it| !it.is_deleted());
        let summary =
            |it: Newest| BackupSummary { events: it.events(), at: it.at, database: it.database };
        Ok(manifests.map(summary).collect())
    }
}

impl Copy {
    /// Opens the backup of a database. `database` may be omitted if the location holds only one.
    pub async fn open(location: Location, database: Option<&str>) -> Result<Self, CopyError> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            match Self::look(&location, database).await {
                Err(CopyError::Missing(_)) if attempts < READ_ATTEMPTS_MAX => {}
                found => return found,
            }
        }
    }

    async fn look(location: &Location, database: Option<&str>) -> Result<Self, CopyError> {
        let mut all = location.all_newest().await?;
        all.retain(|it| !it.is_deleted() && database.is_none_or(|name| it.database == name));
        if all.len() > 1 {
            return Err(CopyError::Ambiguous(location.name().to_owned()));
        }
        let newest = all.pop().ok_or_else(|| CopyError::Empty(location.name().to_owned()))?;
        let files = location.exact_chain(&newest).await?;
        let (mut held, mut bytes) = (BTreeMap::new(), 0);
        for (file, _) in files.iter().rev() {
            bytes += file.bytes;
            if bytes > u64::try_from(FILE_BYTES).expect("fits 64 bits") {
                break;
            }
            let (_, read) = location.read_file(&newest.database, file).await?;
            held.insert(file.name.clone(), read);
        }
        Ok(Self { location: location.clone(), newest, files, held })
    }

    /// The database whose copy it is.
    pub fn database(&self) -> &str {
        &self.newest.database
    }

    /// The number of its shards.
    pub fn shards(&self) -> u16 {
        self.newest.shards
    }

    /// The moment up to which nothing is missing, in microseconds since 2000-01-01 UTC.
    pub fn at(&self) -> Option<i64> {
        self.newest.at
    }

    /// How far it goes.
    pub fn positions(&self) -> Positions {
        self.newest.positions()
    }

    /// The index after the last row of each shard.
    pub(crate) fn ends(&self) -> Vec<u64> {
        self.newest.progress.iter().map(|shard| shard.next).collect()
    }

    /// Roles and views, the oldest first.
    pub(crate) fn catalogs(&self) -> impl DoubleEndedIterator<Item = &Catalog> {
        self.files.iter().flat_map(|(_, contents)| &contents.catalogs)
    }

    /// Gives all rows, those of a shard in order, and checks every file and frame.
    pub async fn each(
        &self,
        mut take: impl FnMut(ShardId, Vec<LogRow>) -> Result<(), CopyError>,
    ) -> Result<(), CopyError> {
        let read = |(file, _): &'_ (FileName, Contents)| {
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
        let mut files = futures::stream::iter(reading).buffered(READ_AHEAD);
        let mut contents = self.files.iter().map(|(_, contents)| contents);
        while let Some((file, bytes)) = files.next().await {
            let bytes = bytes?;
            let contents = contents.next().expect("as many as there are files");
            for frame in &contents.frames {
                let rows = slice(&bytes, frame.place()).and_then(|bytes| frame.read(bytes));
                take(ShardId(frame.shard), rows.map_err(|error| error.in_file(&file.name))?)?;
            }
        }
        Ok(())
    }

    /// Reads all of it: every file's hash, every frame's checksum, and that each shard's rows follow each other to where the
    /// copy says that it ends.
    pub async fn verify(&self) -> Result<Verified, CopyError> {
        let mut found = vec![Progress::default(); usize::from(self.shards())];
        self.each(|shard, rows| {
            let shard = found.get_mut(usize::from(shard.0));
            let shard = shard.ok_or_else(|| CopyError::Damaged("a shard too many".to_owned()))?;
            for row in rows {
                if row.index.0 != shard.next {
                    return Err(CopyError::Damaged(format!("row {} is missing", shard.next)));
                }
                shard.take(&row)?;
            }
            Ok(())
        })
        .await?;
        if found != self.newest.progress {
            return Err(CopyError::Damaged("its files do not hold what its note says".to_owned()));
        }
        Ok(Verified {
            rows: found.iter().map(|shard| shard.next).sum(),
            events: found.iter().map(|shard| shard.events).sum(),
            files: self.files.len(),
            bytes: self.files.iter().map(|(file, _)| file.bytes).sum(),
            at: self.newest.at,
        })
    }
}
