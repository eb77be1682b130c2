//! Many rows at once: written in the order of their keys as files of their own, past memory, and taken in as a whole.
//!
//! A row that goes through memory is put in its place there, written out, and merged; of a load of millions that is
//! most of the work. Rows that are in order already need none of it.

use std::path::{Path, PathBuf};

use rocksdb::{DB, IngestExternalFileOptions, SstFileWriter};

use crate::db::{Backend, Db, Family, StoreError};

/// Files that are not merged yet, from which on no more are added: they are merged more slowly than they can be
/// written, and each costs every read. What is written otherwise waits for the merging.
const UNMERGED_FILES_MAX: u64 = 32;

/// The files that an ingestion may have.
pub const INGESTED_FILES_MAX: usize = 2;

/// Rows on their way into a family. Dropped before [`Ingestion::finish`], they are gone. There may be one at a time.
pub struct Ingestion<'d> {
    db: &'d Db,
    raw: &'d DB,
    family: Family,
}

/// Some of the rows, in the order of their keys.
pub struct IngestedFile<'d> {
    path: PathBuf,
    writer: SstFileWriter<'d>,
    is_empty: bool,
}

/// A file that has all its rows.
#[derive(Debug)]
pub struct CompleteFile {
    // None if it has no rows.
    path: Option<PathBuf>,
}

impl std::fmt::Debug for Ingestion<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ingestion").field("family", &self.family).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for IngestedFile<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("IngestedFile").field("path", &self.path).finish_non_exhaustive()
    }
}

impl Db {
    /// Begins to write rows of a family past memory; none if the storage engine is behind with merging, so that they
    /// have to go the usual way.
    pub fn ingestion(&self, family: Family) -> Result<Option<Ingestion<'_>>, StoreError> {
        let Backend::Directory(raw) = &self.backend else { return Ok(None) };
        let is_behind = self.unmerged_files(raw, family) >= UNMERGED_FILES_MAX;
        Ok((!is_behind).then_some(Ingestion { db: self, raw, family }))
    }

    /// Removes what a crash left of an ingestion.
    pub(crate) fn clean_up_ingestion(path: &Path) -> Result<(), StoreError> {
        for number in 0..INGESTED_FILES_MAX {
            let path = file(path, number);
            match std::fs::remove_file(&path) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    return Err(StoreError::Io(format!("\"{}\": {error}", path.display())));
                }
                Ok(()) | Err(_) => {}
            }
        }
        Ok(())
    }
}

/// The name of a file beside those of the database.
fn file(directory: &Path, number: usize) -> PathBuf {
    directory.join(format!("ingest.{number}.tmp"))
}

impl<'d> Ingestion<'d> {
    /// Begins the file of a number below [`INGESTED_FILES_MAX`]. Several may be written at the same time, each with all rows
    /// of a range of keys.
    pub fn file(&self, number: usize) -> Result<IngestedFile<'d>, StoreError> {
        assert!(number < INGESTED_FILES_MAX, "what a crash leaves of it has to be found");
        let path = file(self.raw.path(), number);
        let writer = SstFileWriter::create(self.db.tuned_options(self.family));
        writer.open(&path)?;
        Ok(IngestedFile { path, writer, is_empty: true })
    }

    /// Takes the rows of files in, as a whole or not at all. They survive a crash when this returns, and so does everything
    /// that was written to the family before.
    pub fn finish(self, files: Vec<CompleteFile>) -> Result<(), StoreError> {
        let paths: Vec<PathBuf> = files.into_iter().filter_map(|file| file.path).collect();
        if paths.is_empty() {
            return Ok(());
        }
        // A crash may not leave these rows without those that were written before them.
        self.db.flush(&[self.family])?;
        let mut options = IngestExternalFileOptions::default();
        options.set_move_files(true);
        let family = self.db.handle(self.raw, self.family);
        // Under universal compaction, RocksDB before 9.0 can give the files an old sequence number, so that reads return
        // overwritten values. An open snapshot forces a new one.
        let _snapshot =
            self.db.options_of(self.family).is_merged_late().then(|| self.raw.snapshot());
        let ingested = self.raw.ingest_external_file_cf_opts(family, &options, paths);
        ingested.map_err(|error| self.db.note_damage(error))
    }
}

impl IngestedFile<'_> {
    /// Writes a row, whose key comes after all before.
    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        self.is_empty = false;
        Ok(self.writer.put(key, value)?)
    }

    /// Deletes a row, whose key comes after all before.
    pub fn delete(&mut self, key: &[u8]) -> Result<(), StoreError> {
        self.is_empty = false;
        Ok(self.writer.delete(key)?)
    }

    /// Writes what is left of it, and waits for the disk.
    pub fn complete(mut self) -> Result<CompleteFile, StoreError> {
        if self.is_empty {
            return Ok(CompleteFile { path: None });
        }
        self.writer.finish()?;
        Ok(CompleteFile { path: Some(self.path) })
    }
}
