//! Checks at startup that RocksDB's MANIFEST has lost no durable record.
//!
//! RocksDB takes a shortened MANIFEST for a torn write. It then opens an older state, and deletes the newer table files.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use crate::db::StoreError;
use crate::record;

/// The file with the synced length and the name of the current MANIFEST. Without it, the check is skipped.
const LENGTH_FILE: &str = "DURABLE-MANIFEST";

/// Syncs the current MANIFEST and records its length, if that has changed.
pub(super) fn record_length(directory: &Path) {
    let write = || {
        let name = current_name(directory)?;
        let manifest = File::open(directory.join(&name))?;
        let length = manifest.metadata()?.len();
        if recorded_length(directory, &name) == Some(length) {
            return Ok(());
        }

        manifest.sync_data()?;
        let mut content = [&length.to_be_bytes(), name.as_bytes()].concat();
        record::seal(LENGTH_FILE.as_bytes(), &mut content);
        fs::write(directory.join(LENGTH_FILE), content)
    };

    // RocksDB may just have replaced the MANIFEST. The next call records the new one.
    if let Err(error) = write() {
        tracing::debug!(%error, "could not record the length of the MANIFEST");
    }
}

/// Fails if the current MANIFEST is shorter than its recorded length. RocksDB reports a missing one.
pub(super) fn check_length(directory: &Path) -> Result<(), StoreError> {
    let Ok(name) = current_name(directory) else { return Ok(()) };
    let path = directory.join(&name);
    match (path.metadata().map(|it| it.len()), recorded_length(directory, &name)) {
        (Ok(length), Some(durable)) if length < durable => Err(StoreError::Corrupted(format!(
            "\"{}\" is truncated: {durable} bytes were durable, but the file has {length}",
            path.display()
        ))),
        _ => Ok(()),
    }
}

fn current_name(directory: &Path) -> io::Result<String> {
    Ok(fs::read_to_string(directory.join("CURRENT"))?.trim_end().to_owned())
}

fn recorded_length(directory: &Path, name: &str) -> Option<u64> {
    let sealed = fs::read(directory.join(LENGTH_FILE)).ok()?;
    let (length, of) = record::unseal(LENGTH_FILE.as_bytes(), &sealed)?.split_first_chunk()?;
    (of == name.as_bytes()).then(|| u64::from_be_bytes(*length))
}
