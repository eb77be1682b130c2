//! Writes frozen runs to RocksDB, and appends a checksum to each value.
//!
//! The write buffer is ingested as one or two SST files. They are staged as `ingest.0.tmp` and `ingest.1.tmp`, which
//! are deleted at startup.

use std::sync::Arc;

use rotabase_engine::db::{CompleteFile, Db, Durability, Family, IngestionWriter};
use rotabase_engine::parallel::Parallelism;
use rotabase_engine::record;
use rotabase_engine::threshold::Threshold;

use super::runs::{Runs, Scan};
use crate::layout::key::{Key, table};
use crate::layout::rows::{Direction, Range, Result};
use crate::store::sorted_changes::Change;

/// The size of the runs from which the history tables get their own file, in bytes. Smaller flushes write one file,
/// because every file brings the next compaction closer.
const TWO_FILES_BYTES_MIN: Threshold =
    Threshold::new(if cfg!(test) { 1 << 10 } else { 48 << 20 }, 1024);

/// Makes the runs durable, atomically. They are ingested as SST files unless compaction is behind.
pub(super) fn write_to_disk(db: &Arc<Db>, family: Family, runs: &Runs) -> Result<()> {
    let layers = [runs];
    let all = Range { from: Key::default(), to: None };
    let Some(ingestion) = db.ingestion(family)? else {
        write_to_memtable(db, family, Scan::new(&layers, &all, Direction::Forward))?;
        return db.flush(&[family]);
    };
    let mut files = Vec::new();
    if runs.bytes() < TWO_FILES_BYTES_MIN.get() {
        files.push((ingestion.file(0)?, all, true));
    } else {
        let histories = Key::table(table::LEG_HISTORY);
        files.push((ingestion.file(0)?, Range { to: Some(histories.clone()), ..all }, true));
        // Histories are scanned by range, which a Bloom filter does not help.
        files.push((ingestion.unfiltered_file(1)?, Range { from: histories, to: None }, false));
    }
    let files = Parallelism::all_cores().each(files, |(file, range, is_read_soon)| {
        let file = write_file(file, Scan::new(&layers, &range, Direction::Forward))?;
        if is_read_soon {
            file.read_into_page_cache()?;
        }
        Ok(file)
    });
    ingestion.finish(files.into_iter().collect::<Result<_>>()?)
}

fn write_file(mut file: IngestionWriter<'_>, changes: Scan<'_>) -> Result<CompleteFile> {
    let mut sealed = Vec::new();
    for (key, value) in changes {
        match value {
            Some(value) => file.put(key, seal(key, value, &mut sealed))?,
            None => file.delete(key)?,
        }
    }
    file.complete()
}

/// Writes changes atomically as an ordinary batch. They are durable only after the column family is flushed.
fn write_to_memtable<'c>(
    db: &Arc<Db>,
    family: Family,
    changes: impl Iterator<Item = Change<'c>>,
) -> Result<()> {
    let mut batch = db.batch();
    let mut sealed = Vec::new();
    for (key, value) in changes {
        match value {
            Some(value) => batch.put(family, key, seal(key, value, &mut sealed)),
            None => batch.delete(family, key),
        }
    }
    db.write(batch, Durability::NoWal)
}

fn seal<'s>(key: &[u8], value: &[u8], sealed: &'s mut Vec<u8>) -> &'s [u8] {
    sealed.clear();
    sealed.extend_from_slice(value);
    record::seal(key, sealed);
    sealed
}
