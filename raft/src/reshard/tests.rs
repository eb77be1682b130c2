//! Tests the logs that a server cannot be made to write on demand.

use std::sync::Arc;

use rotabase_engine::domain::EventKind;
use rotabase_engine::entry::{Attempt, CommitStep, EntryBuilder, EntryCounts, Metadata};
use rotabase_engine::log::{Identity, Leader, LogOptions, RowKind};
use rotabase_engine::position::Version;
use rotabase_engine::writer::{LogWriter, WriteTask};
use uuid::Uuid;

use super::*;

/// An entry's shard, timestamp and step, and the aggregate and version of its event.
type OldEntry = (u16, u64, CommitStep, Option<(u8, u64)>);

/// Merges two shards into one. Returns the timestamp, aggregate and version of each event.
fn merge(entries: &[OldEntry]) -> Option<Vec<(u64, u8, u64)>> {
    let directory = tempfile::tempdir().unwrap();
    let create = Some(Identity { cluster: Uuid::nil(), shards: 2 });
    let options = LogOptions { create, ..LogOptions::default() };
    let log = LogStore::open(directory.path(), &options).unwrap();
    let writer = LogWriter::stepped(Arc::clone(&log), Box::new(|_| ()));

    for (shard, timestamp, step, event) in entries {
        let mut builder = EntryBuilder::new();
        if let Some((aggregate, version)) = *event {
            let transaction = step.attempt().map(|it| it.0);
            let metadata = builder.metadata(&Metadata { transaction, ..Metadata::default() });
            let kind = EventKind { event_type: 1, schema_version: 1 };
            builder.push(&[aggregate], Version(version), kind, b"", metadata.unwrap()).unwrap();
        }

        let shard = ShardId(*shard);
        let index = LogIndex(log.last(shard).map_or(0, |(last, _)| last.0 + 1));
        let payload = builder.finish_step(Timestamp(*timestamp), index.0, step);
        let row = LogRow { index, leader: Leader::default(), kind: RowKind::Events, payload };
        let task = WriteTask::Append { shard, rows: vec![row], done: Box::new(|_| ()) };
        writer.submit(task).unwrap();
    }

    let mut events = Vec::new();
    let mut append = |_, rows: Vec<LogRow>| {
        for row in rows.into_iter().skip(1) {
            let entry = Entry::decode(row.payload).unwrap();
            let time = entry.timestamp.0;
            events.extend(entry.events.iter().map(|it| (time, it.aggregate[0], it.version.0)));
        }
        Ok(())
    };
    Resharding::plan(&log, 1).unwrap()?.write(&log, 0, &mut append, &mut |_| ()).unwrap();
    Some(events)
}

fn prepare(number: u64) -> CommitStep {
    CommitStep::Prepare { attempt: Attempt::new(Timestamp(1), number), deciding: ShardId(0) }
}

fn decision(number: u64) -> CommitStep {
    let parts = EntryCounts(vec![(ShardId(0), 1), (ShardId(1), 1)]);
    CommitStep::Decision { attempt: Attempt::new(Timestamp(1), number), commit: true, parts }
}

#[test]
fn open_prepare_commits_with_its_decision_and_is_otherwise_omitted() {
    let merged = merge(&[
        (1, 10, prepare(1), Some((b'b', 1))),
        (1, 11, prepare(2), Some((b'c', 1))),
        (1, 30, CommitStep::Events, Some((b'd', 1))),
        (0, 20, decision(1), Some((b'a', 1))),
    ]);
    assert_eq!(merged.unwrap(), [(20, b'a', 1), (20, b'b', 1), (30, b'd', 1)]);
}

#[test]
fn versions_stay_in_order_if_timestamps_are_equal_or_decrease() {
    let merged = merge(&[
        (0, 20, decision(2), Some((b'a', 1))),
        (0, 20, decision(1), Some((b'a', 2))),
        (0, 20, CommitStep::Events, Some((b'a', 3))),
        (0, 10, CommitStep::Events, Some((b'a', 4))),
    ]);
    assert_eq!(merged.unwrap(), [(20, b'a', 1), (21, b'a', 2), (22, b'a', 3), (10, b'a', 4)]);
}

#[test]
fn transactions_that_precede_each_other_have_no_plan() {
    let merged = merge(&[
        (1, 10, prepare(2), Some((b'b', 1))),
        (1, 11, prepare(1), Some((b'b', 2))),
        (0, 20, decision(1), Some((b'a', 1))),
        (0, 21, decision(2), Some((b'a', 2))),
    ]);
    assert_eq!(merged, None);
}

fn transactions_at(timestamps: impl IntoIterator<Item = u64>) -> Vec<Transaction> {
    let at = |time| Transaction { timestamp: Timestamp(time), ..Transaction::default() };
    timestamps.into_iter().map(at).collect()
}

/// Returns the new timestamps, and the number of shared ones.
fn separated(mut transactions: Vec<Transaction>) -> (Vec<u64>, usize) {
    let order: Vec<_> = (0..transactions.len()).collect();
    let shared = timestamps::separate(&mut transactions, &order);
    (transactions.iter().map(|it| it.timestamp.0).collect(), shared)
}

#[test]
fn counter_never_carries_into_the_next_microsecond() {
    let transactions = transactions_at([5, 5, 6, 9, 2046, 2047, 2047, 2048]);
    assert_eq!(separated(transactions), (vec![5, 6, 7, 9, 2045, 2046, 2047, 2048], 0));
}

#[test]
fn full_microsecond_separates_dependent_transactions_first() {
    let mut transactions = transactions_at((0..2048).flat_map(|time| [time, time]));
    transactions[4094].spans_shards = true;
    transactions[4095].predecessors.push(4094);

    let (timestamps, shared) = separated(transactions);
    assert!(timestamps.is_sorted());
    assert_eq!(timestamps[..4], [0, 0, 1, 1]);
    assert_eq!(timestamps[4094..], [2046, 2047]);
    assert_eq!(shared, 2048);
}
