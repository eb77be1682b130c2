//! Tests the repair of corrupt logs with entries from another node.

use std::path::Path;

use rotabase_engine::db::StoreError;
use rotabase_engine::log::{Committed, LogRow, LogStore, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::repair::{EntrySource, Gap, GapEnd, repair_log};
use rotabase_engine::writer::WriteTask;

use crate::support::{append, entry, open, options, row, step, stepped};

const ROWS: u64 = 600;

fn rows(shard: ShardId) -> Vec<LogRow> {
    let payload = |index: u64| {
        // Use poorly compressible payloads, so that the log spans several blocks.
        let mix = |at: u64| (at + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15 ^ index).to_be_bytes();
        (0..30 + u64::from(shard.0)).flat_map(mix).collect::<Vec<u8>>()
    };
    (0..ROWS).map(|index| row(index, 1 + index / 100, payload(index))).collect()
}

const SHARDS: [ShardId; 3] = [ShardId(0), ShardId(1), ShardId(2)];

/// Returns the entries of a gap if the source's log has the entry after it.
fn matching_rows(
    source: &mut dyn EntrySource,
    gap: &Gap<'_>,
    from: LogIndex,
) -> Result<Vec<LogRow>, StoreError> {
    match gap.compare_end(&source.rows(gap.shard(), gap.end().index)?) {
        GapEnd::Same => source.rows(gap.shard(), from),
        GapEnd::Absent | GapEnd::Diverged => Ok(Vec::new()),
    }
}

/// Simulates another node whose logs have this many entries. It returns at most 50 per request.
struct PeerLog(u64);

impl EntrySource for PeerLog {
    fn rows(&mut self, shard: ShardId, from: LogIndex) -> Result<Vec<LogRow>, StoreError> {
        Ok(rows(shard)
            .into_iter()
            .filter(|row| row.index >= from && row.index.0 < self.0)
            .take(50)
            .collect())
    }

    fn gap_rows(&mut self, gap: &Gap<'_>, from: LogIndex) -> Result<Vec<LogRow>, StoreError> {
        matching_rows(self, gap, from)
    }
}

fn written(path: &Path) {
    let store = open(path);
    let writer = stepped(&store);
    for shard in SHARDS {
        for some in rows(shard).chunks(100) {
            append(&writer, shard, some.to_vec());
            step(&writer);
        }
    }
    writer.shutdown();
    store.flush().unwrap();
}

/// Saves the commit index of shard 1.
fn commit(path: &Path, index: u64) {
    let (shard, index, store) = (SHARDS[1], LogIndex(index), open(path));
    let committed = Committed { index, leader: store.leader_at(shard, index).unwrap() };
    let writer = stepped(&store);
    writer.submit(WriteTask::Committed(shard, committed)).unwrap();
    writer.shutdown();
}

/// Flips a bit in an entry of shard 1.
fn corrupt_entry(path: &Path, index: u64) {
    let raw = crate::support::open_raw(path);
    let key = [[0, 1].as_slice(), &index.to_be_bytes()].concat();
    let mut value = raw.get(raw.family("log"), &key).unwrap().unwrap().to_vec();
    value[30] ^= 1;
    let mut batch = raw.batch();
    batch.put(raw.family("log"), &key, &value);
    raw.write(batch, rotabase_engine::db::Durability::Wal).unwrap();
}

fn all(path: &Path, shard: ShardId) -> Vec<LogRow> {
    let store = LogStore::open(path, &options()).unwrap();
    store.read(shard, LogIndex(0)..LogIndex(ROWS), usize::MAX).unwrap()
}

#[test]
fn repair_restores_a_log_with_a_corrupt_table_file() {
    let directory = tempfile::tempdir().unwrap();
    let sound = directory.path().join("sound");
    written(&sound);
    let tables = || std::fs::read_dir(&sound).unwrap().map(|entry| entry.unwrap().path());
    let tables = tables().filter(|path| path.extension().is_some_and(|it| it == "sst"));
    let log = tables.max_by_key(|path| path.metadata().unwrap().len()).unwrap();
    let length = usize::try_from(log.metadata().unwrap().len()).unwrap();
    let mut fetched = Vec::new();
    for at in (0..length).step_by(length / 13) {
        let (corrupt, repaired) =
            (directory.path().join(format!("{at}")), directory.path().join(format!("{at}m")));
        std::fs::create_dir(&corrupt).unwrap();
        for entry in std::fs::read_dir(&sound).unwrap() {
            let entry = entry.unwrap();
            std::fs::copy(entry.path(), corrupt.join(entry.file_name())).unwrap();
        }
        let file = corrupt.join(log.file_name().unwrap());
        let mut bytes = std::fs::read(&file).unwrap();
        bytes[at] ^= 0x10;
        std::fs::write(&file, bytes).unwrap();
        let report = match repair_log(&corrupt, &repaired, &options().db, &mut PeerLog(ROWS)) {
            Ok(report) => report,
            // RocksDB cannot open a table file with a corrupt footer.
            Err(StoreError::Corrupted(_)) if at + 100 > length => continue,
            Err(error) => panic!("damaged at {at} of {length}: {error}"),
        };
        assert_eq!(report.copied + report.fetched, 3 * ROWS);
        for shard in SHARDS {
            assert!(all(&repaired, shard) == rows(shard), "shard {shard}, damaged at {at}");
        }
        fetched.push(report.fetched);
    }
    assert!(fetched.iter().filter(|rows| **rows > 0).count() > 8, "{fetched:?}");
    assert!(fetched.iter().any(|rows| (1..ROWS).contains(rows)), "a part is enough: {fetched:?}");
    // If the source has no entries, the repaired log ends at the corruption. A follower receives the rest through
    // replication.
    let corrupt = directory.path().join("0");
    let ended = directory.path().join("ended");
    let report = repair_log(&corrupt, &ended, &options().db, &mut PeerLog(0)).unwrap();
    assert!(report.fetched == 0 && report.copied < 3 * ROWS, "{report:?}");
}

#[test]
fn repair_rejects_entries_of_a_diverged_log() {
    struct DivergedLog;
    impl EntrySource for DivergedLog {
        fn rows(&mut self, _: ShardId, from: LogIndex) -> Result<Vec<LogRow>, StoreError> {
            Ok(vec![row(from.0, 99, vec![0; 10])])
        }

        fn gap_rows(&mut self, gap: &Gap<'_>, from: LogIndex) -> Result<Vec<LogRow>, StoreError> {
            self.rows(gap.shard(), from)
        }
    }
    let directory = tempfile::tempdir().unwrap();
    let (corrupt, repaired) = (directory.path().join("damaged"), directory.path().join("mended"));
    written(&corrupt);
    commit(&corrupt, ROWS - 1);
    corrupt_entry(&corrupt, 7);
    let refused = repair_log(&corrupt, &repaired, &options().db, &mut DivergedLog);
    assert!(matches!(refused, Err(StoreError::Incompatible(_))), "{refused:?}");
    std::fs::remove_dir_all(&repaired).unwrap();
    let report = repair_log(&corrupt, &repaired, &options().db, &mut PeerLog(ROWS)).unwrap();
    assert_eq!((report.copied, report.fetched), (3 * ROWS - 1, 1));
}

/// Another node, on which a later leader has replaced the last five entries. It returns this many per request.
struct ReplacedEnd(usize);

const REPLACED: u64 = ROWS - 5;

fn replaced_rows(shard: ShardId) -> Vec<LogRow> {
    let kept = rows(shard).into_iter().filter(|row| row.index.0 < REPLACED);
    kept.chain((REPLACED..ROWS).map(|index| row(index, 9, vec![1; 10]))).collect()
}

impl EntrySource for ReplacedEnd {
    fn rows(&mut self, shard: ShardId, from: LogIndex) -> Result<Vec<LogRow>, StoreError> {
        Ok(replaced_rows(shard).into_iter().filter(|row| row.index >= from).take(self.0).collect())
    }

    fn gap_rows(&mut self, gap: &Gap<'_>, from: LogIndex) -> Result<Vec<LogRow>, StoreError> {
        matching_rows(self, gap, from)
    }
}

#[test]
fn repair_drops_uncommitted_entries_that_a_leader_has_replaced() {
    // The first of these entries ends the log, and intact ones follow the second.
    for (index, batch) in [(ROWS - 1, 1), (ROWS - 1, 50), (ROWS - 3, 50)] {
        let directory = tempfile::tempdir().unwrap();
        let (corrupt, repaired) =
            (directory.path().join("corrupt"), directory.path().join("repaired"));
        written(&corrupt);
        commit(&corrupt, REPLACED - 1);
        corrupt_entry(&corrupt, index);

        let report =
            repair_log(&corrupt, &repaired, &options().db, &mut ReplacedEnd(batch)).unwrap();
        assert!(all(&repaired, SHARDS[1]) == replaced_rows(SHARDS[1]), "{index}, {batch}");
        assert_eq!((report.copied, report.fetched), (3 * ROWS - 5, 5));
    }
}

#[test]
fn repair_loses_no_committed_entry() {
    let cases: [(u64, &mut dyn EntrySource, &str); 3] = [
        (ROWS - 1, &mut ReplacedEnd(50), "differs from another node's entry"),
        (REPLACED, &mut ReplacedEnd(50), "no other node has supplied"),
        (7, &mut PeerLog(5), "no other node has supplied"),
    ];
    for (index, source, expected) in cases {
        let directory = tempfile::tempdir().unwrap();
        let (corrupt, repaired) =
            (directory.path().join("corrupt"), directory.path().join("repaired"));
        written(&corrupt);
        commit(&corrupt, REPLACED);
        corrupt_entry(&corrupt, index);

        let refused = repair_log(&corrupt, &repaired, &options().db, source).unwrap_err();
        assert!(refused.to_string().contains(expected), "{index}: {refused}");
    }
}

#[test]
fn a_gap_ends_differently_in_a_log_that_reuses_a_log_id() {
    /// Checks how logs whose entries have these terms and timestamps compare at the end of the gap.
    struct Comparison;
    impl EntrySource for Comparison {
        fn rows(&mut self, _: ShardId, _: LogIndex) -> Result<Vec<LogRow>, StoreError> {
            unreachable!("only a gap is corrupt")
        }

        fn gap_rows(&mut self, gap: &Gap<'_>, _: LogIndex) -> Result<Vec<LogRow>, StoreError> {
            for (others, expected) in [
                (vec![timed(2, 1, 2)], GapEnd::Same),
                (vec![timed(2, 1, 2), timed(3, 2, 9)], GapEnd::Same),
                (vec![], GapEnd::Absent),
                (vec![timed(2, 2, 2)], GapEnd::Absent),
                (vec![timed(2, 1, 9)], GapEnd::Diverged),
                (vec![timed(2, 1, 2), timed(3, 1, 9)], GapEnd::Diverged),
            ] {
                assert_eq!(gap.compare_end(&others), expected, "{others:?}");
            }
            Err(StoreError::Io("compared".to_owned()))
        }
    }
    fn timed(index: u64, term: u64, time: u64) -> LogRow {
        let payload = entry(time, &[("a", index + 1, 1)]).encode().unwrap();
        LogRow { kind: RowKind::Events, ..row(index, term, payload) }
    }

    let directory = tempfile::tempdir().unwrap();
    let corrupt = directory.path().join("corrupt");
    let writer = stepped(&open(&corrupt));
    append(&writer, SHARDS[1], (0..4).map(|index| timed(index, 1, index)).collect());
    step(&writer);
    writer.shutdown();
    drop(writer);
    corrupt_entry(&corrupt, 1);

    let repaired = directory.path().join("repaired");
    let error = repair_log(&corrupt, &repaired, &options().db, &mut Comparison).unwrap_err();
    assert!(error.to_string().contains("compared"), "{error}");
}
