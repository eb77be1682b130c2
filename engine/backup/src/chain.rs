//! The file chain of one database's backup. Each file references its predecessor, and a manifest references the newest.
//!
//! ```text
//! DATABASE/0000000007-HASH.rows    data files ([`crate::file`]): an increasing number and a prefix of the SHA-256
//! DATABASE/newest.json             the manifest, and its SHA-256 on a separate line
//! DATABASE/archive                 present if a node relies on these files as its log archive
//! ```
//!
//! A backup consists of the files reachable from its manifest, so an interrupted write leaves the last good state.
//! Hashes detect files that are missing, modified or from another backup.

use bytes::Bytes;
use object_store::path::Path;
use object_store::{ObjectStore as _, ObjectStoreExt as _, UpdateVersion};
use rotabase_engine::position::{LogIndex, Positions};
use rotabase_engine::threshold::Threshold;
use serde::{Deserialize, Serialize};

use crate::error::BackupError;
use crate::file::{END_BYTES, FORMAT, FileName, Frame, TableOfContents, check_format, hash_of};
use crate::location::Location;
use crate::progress::ShardProgress;
use crate::retry::{Retries, is_transient};

pub(crate) const MANIFEST_FILE: &str = "newest.json";

/// The maximum number of read attempts when a writer concurrently merges the files being read.
pub(crate) const READ_ATTEMPTS_MAX: u32 = 10;

/// The size of the first read from the end of a file. Most tables of contents fit in it.
const TAIL_BYTES: Threshold<u64> = Threshold::new(64 << 10, 32);

/// The manifest of a backup: its newest file and its progress in each shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Manifest {
    /// Always [`FORMAT`] in memory, so that every write of an older manifest raises its format.
    format: u32,
    pub(crate) database: String,
    pub(crate) shards: u16,
    pub(crate) file: Option<FileName>,
    /// The number that the next file gets.
    pub(crate) next_number: u64,
    /// The time up to which the backup is complete, in microseconds since 2000-01-01 UTC.
    pub(crate) at: Option<i64>,
    /// The progress of each shard, indexed by shard.
    pub(crate) progress: Vec<ShardProgress>,
    /// Whether every writer of this backup so far belongs to a release that creates the `archive` marker file for a log
    /// archive. Earlier releases wrote neither the marker nor this field.
    #[serde(default)]
    pub(crate) marks_archives: bool,
    /// The number of the file that was last reread.
    #[serde(default)]
    pub(crate) last_reread: u64,
    /// Whether the store lacks conditional writes, so that this manifest may have replaced a later one.
    #[serde(default)]
    pub(crate) is_unconditional: bool,
}

impl Manifest {
    /// Creates the manifest of an empty backup.
    pub(crate) fn of_new(database: &str, shards: u16) -> Self {
        let progress = vec![ShardProgress::default(); usize::from(shards)];
        let database = database.to_owned();
        Self {
            format: FORMAT,
            database,
            shards,
            next_number: 1,
            progress,
            marks_archives: true,
            ..Self::default()
        }
    }

    /// Whether this is the empty manifest that remains after a backup is deleted.
    pub(crate) fn is_deleted(&self) -> bool {
        self.file.is_none() && self.next_number > 1
    }

    /// Returns the number of committed events.
    pub(crate) fn events(&self) -> u64 {
        self.progress.iter().map(|shard| shard.events).sum()
    }

    /// Returns the position after the last entry of each shard.
    pub(crate) fn positions(&self) -> Positions {
        Positions::before(self.progress.iter().map(|shard| LogIndex(shard.next)))
    }

    fn encode(&self) -> Result<Vec<u8>, BackupError> {
        let text =
            serde_json::to_string(self).map_err(|error| BackupError::Corrupt(error.to_string()))?;
        let hash = hash_of(text.as_bytes());
        Ok(format!("{text}\n{hash}\n").into_bytes())
    }

    pub(crate) fn decode(database: &str, bytes: &[u8]) -> Result<Self, BackupError> {
        let corrupt = |what: &str| {
            BackupError::Corrupt(what.to_owned()).in_file(&format!("{database}/{MANIFEST_FILE}"))
        };
        let text = std::str::from_utf8(bytes).map_err(|error| corrupt(&error.to_string()))?;
        let (text, hash) =
            text.trim_end().rsplit_once('\n').ok_or_else(|| corrupt("file is too short"))?;
        if hash_of(text.as_bytes()) != hash {
            return Err(corrupt("hash mismatch"));
        }
        check_format(text.as_bytes())?;
        let newest: Self =
            serde_json::from_str(text).map_err(|error| corrupt(&error.to_string()))?;
        if newest.database != database {
            return Err(corrupt("it belongs to another backup"));
        }
        Ok(Self { format: FORMAT, ..newest })
    }
}

impl Location {
    /// Converts an object store error into a [`BackupError`].
    pub(crate) fn failed(&self, error: &object_store::Error) -> BackupError {
        #[cfg(feature = "cloud")]
        if let Some(reason) = crate::cloud::explain(self.name(), error) {
            return self.storage_error(&reason);
        }
        match error {
            object_store::Error::NotFound { path, .. } => BackupError::Missing(path.clone()),
            error => self.storage_error(error),
        }
    }

    /// Reads the manifest of a database's backup, if one exists.
    pub(crate) async fn read_manifest(
        &self,
        database: &str,
    ) -> Result<Option<(Manifest, UpdateVersion)>, BackupError> {
        let Some((text, version)) = self.download_manifest(database).await? else {
            return Ok(None);
        };
        Ok(Some((Manifest::decode(database, &text)?, version)))
    }

    /// Like [`Self::read_manifest`], but without decoding it.
    pub(crate) async fn download_manifest(
        &self,
        database: &str,
    ) -> Result<Option<(Bytes, UpdateVersion)>, BackupError> {
        let got = match self.store().get(&path(database, MANIFEST_FILE)).await {
            Ok(got) => got,
            Err(object_store::Error::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(self.failed(&error)),
        };
        let (e_tag, version) = (got.meta.e_tag.clone(), got.meta.version.clone());
        let bytes = got.bytes().await.map_err(|error| self.failed(&error))?;
        Ok(Some((bytes, UpdateVersion { e_tag, version })))
    }

    /// Replaces the manifest, unless another writer has replaced it since `before` was read.
    pub(crate) async fn write_manifest(
        &self,
        newest: &Manifest,
        before: Option<&UpdateVersion>,
    ) -> Result<UpdateVersion, BackupError> {
        use object_store::{Error, PutMode};
        let payload = Bytes::from(newest.encode()?);
        let note = path(&newest.database, MANIFEST_FILE);
        // A directory is protected by a lock file instead of conditional writes.
        let mode = match before {
            _ if self.is_directory() || newest.is_unconditional => PutMode::Overwrite,
            Some(version) => PutMode::Update(version.clone()),
            None => PutMode::Create,
        };

        let mut retries = Retries::default();
        loop {
            let put = self.store().put_opts(&note, payload.clone().into(), mode.clone().into());
            let error = match put.await {
                Ok(put) => return Ok(put.into()),
                Err(error) => error,
            };

            // The write may have succeeded and lost its response. A retry by the client then conflicts with it.
            let is_conflict =
                matches!(error, Error::Precondition { .. } | Error::AlreadyExists { .. });
            if (is_conflict || is_transient(&error))
                && let Some((stored, version)) = self.download_manifest(&newest.database).await?
                && stored == payload
            {
                return Ok(version);
            }

            if is_conflict {
                return Err(BackupError::Busy(self.name().to_owned()));
            }
            retries.wait(error).await.map_err(|error| self.failed(&error))?;
        }
    }

    /// Reads a whole file and verifies its hash.
    pub(crate) async fn read_file(
        &self,
        database: &str,
        file: &FileName,
    ) -> Result<(TableOfContents, Bytes), BackupError> {
        let bytes = self.download(&path(database, &file.name), file.bytes).await?;
        if !hash_of(&bytes).starts_with(&file.hash) {
            let name = &file.name;
            return Err(BackupError::Corrupt(format!("file \"{name}\" is corrupt: hash mismatch")));
        }
        let contents = TableOfContents::read(&bytes).map_err(|error| error.in_file(&file.name))?;
        Ok((contents, bytes))
    }

    /// Reads a file's table of contents, without its log entries.
    pub(crate) async fn read_contents(
        &self,
        database: &str,
        file: &FileName,
    ) -> Result<TableOfContents, BackupError> {
        let corrupt = |reason: &str| BackupError::Corrupt(reason.to_owned()).in_file(&file.name);
        if file.bytes == 0 {
            return Err(corrupt("it is empty"));
        }

        let mut tail = self.read_tail(database, file, TAIL_BYTES.get()).await?;
        let end = tail.len().saturating_sub(END_BYTES);
        let wanted =
            TableOfContents::length(&tail[end..]).map_err(|error| error.in_file(&file.name))?;
        let wanted = u64::try_from(wanted + END_BYTES).expect("the value fits 64 bits");
        if wanted > TAIL_BYTES.get() {
            tail = self.read_tail(database, file, wanted).await?;
        }

        let contents = TableOfContents::read(&tail).map_err(|error| error.in_file(&file.name))?;
        let is_later = |previous: &FileName| previous.number() >= file.number();
        if contents.database != database || contents.previous.as_ref().is_some_and(is_later) {
            return Err(corrupt("it has the content of another file"));
        }
        Ok(contents)
    }

    async fn read_tail(
        &self,
        database: &str,
        file: &FileName,
        bytes: u64,
    ) -> Result<Bytes, BackupError> {
        let range = file.bytes.saturating_sub(bytes)..file.bytes;
        let read = self.store().get_range(&path(database, &file.name), range).await;
        read.map_err(|error| self.failed(&error))
    }

    /// Reads one frame of a file.
    pub(crate) async fn read_frame(
        &self,
        database: &str,
        file: &FileName,
        frame: &Frame,
    ) -> Result<Bytes, BackupError> {
        let read = self.store().get_range(&path(database, &file.name), frame.place()).await;
        read.map_err(|error| self.failed(&error))
    }
}

/// Returns the path of a file in a database's backup.
pub(crate) fn path(database: &str, file: &str) -> Path {
    Path::from(format!("{database}/{file}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manifest_of_a_later_format_is_not_corrupt_even_with_other_members() {
        let text = format!(r#"{{"format":{},"database":7}}"#, FORMAT + 1);
        let stored = format!("{text}\n{}\n", hash_of(text.as_bytes()));
        let decoded = Manifest::decode("plan", stored.as_bytes());
        assert!(matches!(decoded, Err(BackupError::Newer(_))), "{decoded:?}");
    }
}
