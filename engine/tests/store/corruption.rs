//! Tests that torn writes are truncated, and that any other corruption is detected and never returned as data.

use std::path::{Path, PathBuf};

use rotabase_engine::db::{Durability, StoreError};
use rotabase_engine::log::{LogRow, LogStore};
use rotabase_engine::position::LogIndex;

use crate::support::{SHARD, append, open, open_raw, options, row, step, stepped};

const ROWS: u64 = 40;

fn rows() -> Vec<LogRow> {
    (0..ROWS)
        .map(|index| row(index, 1 + index / 10, vec![u8::try_from(index).unwrap(); 200]))
        .collect()
}

/// Creates a directory as a killed process leaves it: each entry is written and synced, but nothing is flushed.
fn killed(to: &Path) {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let writer = stepped(&store);
    for row in rows() {
        append(&writer, SHARD, vec![row]);
        step(&writer);
    }
    copy(directory.path(), to);
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        std::fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
    }
}

fn newest_file(path: &Path, extension: &str) -> PathBuf {
    let files = std::fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
    files
        .filter(|path| path.extension().is_some_and(|it| it == extension))
        .max()
        .expect("there is such a file")
}

fn written_length(bytes: &[u8]) -> usize {
    bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

/// Opens the store and returns its number of entries. Asserts that they are a prefix of those written.
fn rows_left(path: &Path) -> Result<usize, StoreError> {
    let store = LogStore::open(path, &options())?;
    let read = store.read(SHARD, LogIndex(0)..LogIndex(ROWS), usize::MAX)?;
    assert_eq!(read, rows()[..read.len()]);
    Ok(read.len())
}

#[test]
fn recovery_drops_only_the_torn_tail() {
    let directory = tempfile::tempdir().unwrap();
    killed(&directory.path().join("killed"));
    let mut lefts = Vec::new();
    for torn in [0, 1, 7, 150, 300, 700] {
        let path = directory.path().join(torn.to_string());
        copy(&directory.path().join("killed"), &path);
        let wal = newest_file(&path, "log");
        let mut bytes = std::fs::read(&wal).unwrap();
        bytes.truncate(written_length(&bytes) - torn);
        std::fs::write(&wal, bytes).unwrap();
        lefts.push(rows_left(&path).unwrap());
    }
    let all = usize::try_from(ROWS).unwrap();
    assert_eq!(lefts[0], all);
    assert_eq!(lefts[1], all - 1);
    assert!(lefts.is_sorted_by(|left, right| left >= right) && lefts[5] >= all - 5, "{lefts:?}");
}

/// The first releases wrote no `DURABLE` file.
#[test]
fn wal_corruption_before_the_last_record_is_detected_without_a_durable_file() {
    let directory = tempfile::tempdir().unwrap();
    killed(&directory.path().join("killed"));
    std::fs::remove_file(directory.path().join("killed/DURABLE")).unwrap();
    let wal = newest_file(&directory.path().join("killed"), "log");
    let length = written_length(&std::fs::read(wal).unwrap());
    for at in (0..length).step_by(length / 37) {
        let path = directory.path().join(at.to_string());
        copy(&directory.path().join("killed"), &path);
        flip(&newest_file(&path, "log"), at);
        match rows_left(&path) {
            Err(StoreError::Corrupted(_)) => {}
            Ok(left) => assert!(
                left + 1 >= usize::try_from(ROWS).unwrap(),
                "byte {at}: only {left} rows are left"
            ),
            Err(other) => panic!("byte {at}: {other}"),
        }
    }
}

/// Like `killed`, but records the durable WAL length after `noted` entries.
fn killed_after_a_note(to: &Path, noted: usize) {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let writer = stepped(&store);
    for (done, row) in rows().into_iter().enumerate() {
        if done == noted {
            store.record_durable_lengths().unwrap();
        }
        append(&writer, SHARD, vec![row]);
        step(&writer);
    }
    copy(directory.path(), to);
}

fn corruption(path: &Path) -> String {
    match LogStore::open(path, &options()) {
        Err(StoreError::Corrupted(text)) => text,
        other => panic!("{other:?}"),
    }
}

#[test]
fn open_fails_if_the_wal_lost_durable_data() {
    let directory = tempfile::tempdir().unwrap();
    let noted = directory.path().join("noted");
    killed_after_a_note(&noted, 30);
    let wal = newest_file(&noted, "log");
    let bytes = std::fs::read(&wal).unwrap();
    let length_of_30 = bytes.len() * 30 / 40;

    // Three faults: the WAL loses half of its durable part, has a flipped byte in it, or is missing.
    std::fs::write(&wal, &bytes[..length_of_30 / 2]).unwrap();
    assert!(corruption(&noted).contains("is truncated"));
    assert!(corruption(&noted).contains("is truncated"), "a second start returns the same error");
    std::fs::write(&wal, &bytes).unwrap();
    flip(&wal, length_of_30 / 2);
    assert!(corruption(&noted).contains("is unreadable from byte"));
    std::fs::remove_file(&wal).unwrap();
    assert!(corruption(&noted).contains("the file is missing"));
    // The failed opens changed nothing, so the store opens once the file is restored.
    std::fs::write(&wal, &bytes).unwrap();
    assert_eq!(rows_left(&noted).unwrap(), 40);
}

#[test]
fn torn_last_write_is_truncated_and_reported() {
    let directory = tempfile::tempdir().unwrap();
    for has_note in [true, false] {
        let path = directory.path().join(has_note.to_string());
        killed_after_a_note(&path, 30);
        if !has_note {
            std::fs::remove_file(path.join("DURABLE")).unwrap();
        }
        let wal = newest_file(&path, "log");
        let whole = std::fs::read(&wal).unwrap();
        // Simulate a file that was extended but whose new data never reached the disk.
        std::fs::write(&wal, [whole.as_slice(), &[0xA5; 5_000]].concat()).unwrap();
        let store = LogStore::open(&path, &options()).unwrap();
        let torn = store.torn_tail().expect("the corruption is reported").clone();
        assert_eq!((torn.kept_bytes, torn.cut_bytes), (u64::try_from(whole.len()).unwrap(), 5_000));
        drop(store);
        assert_eq!(rows_left(&path).unwrap(), 40);
        assert_eq!(LogStore::open(&path, &options()).unwrap().torn_tail(), None);
    }
}

/// RocksDB deletes flushed WAL files, and a crash may occur before the `DURABLE` file is updated.
#[test]
fn durable_file_may_list_deleted_wal_files() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let writer = stepped(&store);
    append(&writer, SHARD, rows()[..30].to_vec());
    step(&writer);
    store.record_durable_lengths().unwrap();
    let note = std::fs::read(directory.path().join("DURABLE")).unwrap();
    let noted = newest_file(directory.path(), "log");
    store.flush().unwrap();
    append(&writer, SHARD, rows()[30..].to_vec());
    step(&writer);
    assert!(!noted.exists(), "the storage engine has begun another file");
    let killed = tempfile::tempdir().unwrap();
    copy(directory.path(), killed.path());
    std::fs::write(killed.path().join("DURABLE"), note).unwrap();
    assert_eq!(rows_left(killed.path()).unwrap(), 40);
}

#[test]
fn table_file_corruption_is_detected() {
    let directory = tempfile::tempdir().unwrap();
    let flushed = directory.path().join("flushed");
    {
        let store = open(&flushed);
        let writer = stepped(&store);
        append(&writer, SHARD, rows());
        step(&writer);
        store.flush().unwrap();
    }
    // The largest table file holds the log.
    let tables = || std::fs::read_dir(&flushed).unwrap().map(|entry| entry.unwrap().path());
    let tables = tables().filter(|path| path.extension().is_some_and(|it| it == "sst"));
    let log = tables.max_by_key(|path| path.metadata().unwrap().len()).unwrap();
    let length = usize::try_from(log.metadata().unwrap().len()).unwrap();
    let mut found = 0;
    for at in (0..length).step_by(length / 37) {
        let path = directory.path().join(at.to_string());
        copy(&flushed, &path);
        flip(&path.join(log.file_name().unwrap()), at);
        match rows_left(&path) {
            Err(_) => found += 1,
            // No read needs the flipped byte, which may be in the file's statistics. All entries must then be intact.
            Ok(left) => assert_eq!(left, usize::try_from(ROWS).unwrap()),
        }
    }
    assert!(found > 20, "found {found} of 37");
}

fn flip(path: &Path, at: usize) {
    let mut bytes = std::fs::read(path).unwrap();
    bytes[at] ^= 0x10;
    std::fs::write(path, bytes).unwrap();
}

#[test]
fn entry_checksum_detects_corruption_that_rocksdb_misses() {
    let directory = tempfile::tempdir().unwrap();
    {
        let store = open(directory.path());
        let writer = stepped(&store);
        append(&writer, SHARD, rows());
        writer.shutdown();
    }
    let raw = open_raw(directory.path());
    let key = [[0, 1].as_slice(), &7_u64.to_be_bytes()].concat();
    let mut value = raw.get(raw.family("log"), &key).unwrap().unwrap().to_vec();
    value[30] ^= 1;
    let mut batch = raw.batch();
    batch.put(raw.family("log"), &key, &value);
    raw.write(batch, Durability::Wal).unwrap();
    drop(raw);
    let store = open(directory.path());
    let error = store.get(SHARD, LogIndex(7)).unwrap_err().to_string();
    assert!(error.contains("entry 7 in the log of shard 1"), "{error}");
    assert!(store.read(SHARD, LogIndex(5)..LogIndex(9), usize::MAX).is_err());
    assert_eq!(store.read(SHARD, LogIndex(8)..LogIndex(9), usize::MAX).unwrap(), rows()[8..9]);
}
