//! Bulk loading: writes sorted rows directly to SST files, which RocksDB ingests atomically.
//!
//! Ordinary writes are sorted in a memtable, flushed and compacted, which dominates the cost of loading millions of
//! rows. Rows that are already sorted can skip that work.

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use rocksdb::{DB, IngestExternalFileOptions, Options, SstFileWriter};

use crate::db::options::unfiltered_file_options;
use crate::db::{Backend, Db, Family, StoreError, perf_counters};

/// The number of level-0 files at which ingestion is refused. Files can be ingested faster than they are compacted, and
/// each one slows every read. Ordinary writes, in contrast, stall until compaction catches up.
const LEVEL0_FILES_MAX: u64 = 32;

/// The maximum number of files in one ingestion.
pub const INGESTED_FILES_MAX: usize = 2;

/// A bulk load into one column family. Dropping it before [`Ingestion::finish`] discards the rows. A database allows
/// only one at a time.
pub struct Ingestion<'d> {
    db: &'d Db,
    raw: &'d DB,
    family: Family,
    /// The options for files without a Bloom filter.
    unfiltered: OnceLock<Options>,
}

/// A writer for one SST file of an ingestion. Rows must be added in key order.
pub struct IngestionWriter<'d> {
    path: PathBuf,
    writer: SstFileWriter<'d>,
    is_empty: bool,
}

/// A fully written SST file that is ready for [`Ingestion::finish`].
#[derive(Debug)]
pub struct CompleteFile {
    // `None` if the file has no rows.
    path: Option<PathBuf>,
}

impl std::fmt::Debug for Ingestion<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ingestion").field("family", &self.family).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for IngestionWriter<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("IngestedFile").field("path", &self.path).finish_non_exhaustive()
    }
}

impl Db {
    /// Starts a bulk load that bypasses the memtable. Returns `None` if compaction is behind or the database is in
    /// memory; the caller must then use ordinary writes.
    pub fn ingestion(&self, family: Family) -> Result<Option<Ingestion<'_>>, StoreError> {
        let Backend::Directory(raw) = &self.backend else { return Ok(None) };
        let is_behind = self.level0_files(raw, family) >= LEVEL0_FILES_MAX;
        Ok((!is_behind).then_some(Ingestion { db: self, raw, family, unfiltered: OnceLock::new() }))
    }

    /// Removes the temporary files of an ingestion that a crash interrupted.
    pub(crate) fn clean_up_ingestion(path: &Path) -> Result<(), StoreError> {
        for number in 0..INGESTED_FILES_MAX {
            let path = file(path, number);
            match std::fs::remove_file(&path) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    return Err(StoreError::of_file(&path, &error));
                }
                Ok(()) | Err(_) => {}
            }
        }
        Ok(())
    }
}

/// Returns the path of a temporary SST file in the database's directory.
fn file(directory: &Path, number: usize) -> PathBuf {
    directory.join(format!("ingest.{number}.tmp"))
}

impl<'d> Ingestion<'d> {
    /// Creates file `number`, which must be below [`INGESTED_FILES_MAX`]. Files may be written concurrently, but their
    /// key ranges must not overlap.
    pub fn file(&self, number: usize) -> Result<IngestionWriter<'d>, StoreError> {
        self.file_with(number, self.db.tuned_options(self.family))
    }

    /// Like [`Self::file`], but omits the Bloom filter, which takes a third of the time to write short rows.
    pub fn unfiltered_file(&self, number: usize) -> Result<IngestionWriter<'_>, StoreError> {
        let options = || unfiltered_file_options(self.db.options_of(self.family));
        self.file_with(number, self.unfiltered.get_or_init(options))
    }

    fn file_with<'o>(
        &self,
        number: usize,
        options: &'o Options,
    ) -> Result<IngestionWriter<'o>, StoreError> {
        assert!(number < INGESTED_FILES_MAX, "files left by a crash must be found at startup");
        let path = file(self.raw.path(), number);
        let writer = SstFileWriter::create(options);
        writer.open(&path)?;
        Ok(IngestionWriter { path, writer, is_empty: true })
    }

    /// Ingests the files atomically. On return, their rows and all earlier writes to the column family are durable.
    pub fn finish(self, files: Vec<CompleteFile>) -> Result<(), StoreError> {
        let paths: Vec<PathBuf> = files.into_iter().filter_map(|file| file.path).collect();
        if paths.is_empty() {
            return Ok(());
        }
        // Flush first, so that a crash cannot keep the ingested rows but lose earlier writes.
        self.db.flush(&[self.family])?;

        let _ingesting = self.db.mark_ingesting();
        let mut options = IngestExternalFileOptions::default();
        options.set_move_files(true);
        let family = self.db.handle(self.raw, self.family);
        // Under universal compaction, RocksDB before 9.0 can give the files an old sequence number, so that reads return
        // overwritten values. An open snapshot forces a new one.
        let _snapshot = self
            .db
            .options_of(self.family)
            .uses_universal_compaction()
            .then(|| self.raw.snapshot());
        let ingested = self.raw.ingest_external_file_cf_opts(family, &options, paths);
        ingested.map_err(|error| self.db.record_corruption(error))
    }
}

impl CompleteFile {
    /// Reads the file, so that lookups find it in the operating system's page cache. RocksDB evicts it from there when
    /// it finishes the file.
    pub fn read_into_page_cache(&self) -> Result<(), StoreError> {
        const READ_BYTES: usize = 1 << 20;
        let Some(path) = &self.path else { return Ok(()) };
        let read = File::open(path).and_then(|file| {
            std::io::copy(&mut BufReader::with_capacity(READ_BYTES, file), &mut std::io::sink())
        });
        read.map(drop).map_err(|error| StoreError::of_file(path, &error))
    }
}

impl IngestionWriter<'_> {
    /// Writes a row. `key` must be greater than all earlier keys of the file.
    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        perf_counters::disable();
        self.is_empty = false;
        Ok(self.writer.put(key, value)?)
    }

    /// Deletes a row. `key` must be greater than all earlier keys of the file.
    pub fn delete(&mut self, key: &[u8]) -> Result<(), StoreError> {
        self.is_empty = false;
        Ok(self.writer.delete(key)?)
    }

    /// Finishes the file and syncs it to disk.
    pub fn complete(mut self) -> Result<CompleteFile, StoreError> {
        if self.is_empty {
            return Ok(CompleteFile { path: None });
        }
        self.writer.finish()?;
        Ok(CompleteFile { path: Some(self.path) })
    }
}
