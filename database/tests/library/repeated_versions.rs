//! Restores logs in which two lines of writes continue from the same versions, each unaware of the other.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use proptest::prelude::*;
use rotabase_database::internal::backup::{
    Backup, Location, RestoreOptions, RestoreTarget, restore, restore_with_shards, take_offline,
};
use rotabase_database::{Database, DatabaseConfig};
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::{Attempt, CommitStep, EntryBuilder, EntryCounts, Metadata};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{LogOptions, LogRow, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::schedule::{AggregateId, Event, Schedule};
use rotabase_engine::writer::WriteTask;
use rotabase_model::{Happened, damaged_history, transaction_of};
use rotabase_queries::projection;
use rotabase_raft::placement::shard_of;
use rotabase_raft::{DirectoryStore, Request, WriteError};
use rotabase_test_size::sized;
use uuid::Uuid;

const SHARDS: u16 = 3;

type Statement = Vec<Happened>;

/// Appends statements to the log of a stopped database, as its leaders would.
struct LogAuthor {
    store: Arc<DirectoryStore>,
    sequences: BTreeMap<ShardId, u64>,
    timestamp: Timestamp,
}

impl LogAuthor {
    fn write(&mut self, statement: &Statement, has_outcomes: bool) {
        self.timestamp.0 += 1 << 20;
        let metadata =
            Metadata { transaction: Some(transaction_of(self.timestamp)), ..Metadata::default() };

        let mut entries: BTreeMap<ShardId, EntryBuilder> = BTreeMap::new();
        for Happened { aggregate, version, event, .. } in statement {
            let entry = entries.entry(shard_of::<Schedule>(aggregate, SHARDS)).or_default();
            let mut id = Vec::new();
            Schedule::encode_id(aggregate, &mut id);
            let metadata = entry.metadata(&metadata).unwrap();
            entry.push_event::<Schedule>(&id, *version, event, metadata).unwrap();
        }

        let parts = EntryCounts(entries.keys().map(|shard| (*shard, 1)).collect());
        let (deciding, own) = entries.pop_first().unwrap();
        if entries.is_empty() {
            self.append(deciding, own, &CommitStep::Events);
            return;
        }

        let attempt = Attempt::new(self.timestamp, 1);
        for (shard, entry) in entries {
            let prepared = self.append(shard, entry, &CommitStep::Prepare { attempt, deciding });
            if has_outcomes {
                let outcome =
                    CommitStep::Outcome { attempt, commit: true, prepared, parts: parts.clone() };
                self.append(shard, EntryBuilder::new(), &outcome);
            }
        }
        self.append(deciding, own, &CommitStep::Decision { attempt, commit: true, parts });
    }

    fn append(&mut self, shard: ShardId, entry: EntryBuilder, step: &CommitStep) -> LogIndex {
        let sequence = self.sequences.entry(shard).or_default();
        let payload = entry.finish_step(self.timestamp, *sequence, step);
        *sequence += 1;

        let (last, leader) = self.store.log_store().last(shard).unwrap();
        let index = LogIndex(last.0 + 1);
        let rows = vec![LogRow { index, leader, kind: RowKind::Events, payload }];
        self.store
            .writer()
            .submit(WriteTask::Append { shard, rows, done: Box::new(|_| ()) })
            .unwrap();
        index
    }
}

/// Creates a database with `history`. Unless it `is_concluded`, the last statement lacks its outcomes.
async fn create(data: &Path, history: &[Statement], is_concluded: bool) {
    let config = DatabaseConfig { shards: Some(SHARDS), ..DatabaseConfig::new(data) };
    let timestamp = Timestamp::from_microseconds(config.clock.now_microseconds() - 60_000_000);
    Database::open_with(config).await.unwrap().close().await;

    let on_fatal = Box::new(|error: &StoreError| panic!("{error}"));
    let store = DirectoryStore::open(&data.join("log"), &LogOptions::default(), on_fatal).unwrap();
    let mut author = LogAuthor { store, sequences: BTreeMap::new(), timestamp };
    for (number, statement) in (1..).zip(history) {
        author.write(statement, is_concluded || number < history.len());
    }
    author.store.close();
}

/// Returns the aggregates of `history` that the database's leaders refuse to load.
async fn refused_aggregates(database: &Database, history: &[Statement]) -> BTreeSet<AggregateId> {
    let mut refused = BTreeSet::new();
    let all: BTreeMap<_, _> =
        history.iter().flatten().map(|it| (it.aggregate, it.version)).collect();
    for (id, version) in all {
        match database
            .execute_commands(vec![Request::check(id, version)], Metadata::default())
            .await
        {
            Ok(_) | Err(WriteError::VersionMismatch { .. }) => {}
            Err(WriteError::Store(StoreError::Corrupted(_))) => refused.extend([id]),
            Err(error) => panic!("{error}"),
        }
    }
    refused
}

/// Returns the legs that some aggregate has added and not removed since.
fn surviving_legs(history: &[Statement]) -> BTreeSet<Uuid> {
    let mut owners = BTreeSet::new();
    for Happened { aggregate, event, .. } in history.iter().flatten() {
        match event {
            Event::LegAdded(leg) | Event::OpenLegScheduled(leg) => {
                owners.insert((leg.id, aggregate))
            }
            Event::LegRemoved { id } | Event::OpenLegRemoved { id } => {
                owners.remove(&(*id, aggregate))
            }
            _ => continue,
        };
    }
    owners.into_iter().map(|(leg, _)| leg.0).collect()
}

/// Returns the aggregates that have a repeated version.
fn damaged_aggregates(history: &[Statement]) -> BTreeSet<AggregateId> {
    let mut seen = BTreeSet::new();
    let repeats = history.iter().flatten().filter(|it| !seen.insert((it.aggregate, it.version)));
    repeats.map(|it| it.aggregate).collect()
}

async fn check_damaged(history: &[Statement]) {
    let directory = tempfile::tempdir().unwrap();
    create(directory.path(), history, true).await;
    let database =
        Database::open_for_inspection(DatabaseConfig::new(directory.path())).await.unwrap();

    let damaged = damaged_aggregates(history);
    assert_eq!(database.node().damaged_aggregates(), damaged.len());
    assert_eq!(refused_aggregates(&database, history).await, damaged);
    let failure = database.projections().status().failure;
    assert!(failure.is_none(), "{failure:?}");
    database.close().await;
}

async fn check_repair(history: &[Statement], shards: u16) {
    let directory = tempfile::tempdir().unwrap();
    let [damaged, backup, data] = ["damaged", "backup", "data"].map(|it| directory.path().join(it));
    create(&damaged, history, false).await;

    let location = Location::open(backup.to_str().unwrap(), Vec::new()).unwrap();
    take_offline(&damaged, None, &location).await.unwrap();
    let DatabaseConfig { clock, random, .. } = DatabaseConfig::new(&data);
    let options = RestoreOptions { wanted: RestoreTarget::default(), data, clock, random };
    let backup = Backup::open(location, None).await.unwrap();
    if shards == SHARDS {
        restore(&backup, &options).await.unwrap();
    } else {
        restore_with_shards(&backup, &options, shards, |_| ()).await.unwrap();
    }

    let database = Database::open(&options.data).await.unwrap();
    assert_eq!(refused_aggregates(&database, history).await, BTreeSet::new());

    let connection = database.connect().unwrap();
    let legs = connection.query("SELECT id FROM legs", &[]).await.unwrap();
    assert_eq!(
        legs.iter().map(|row| row.get(0)).collect::<BTreeSet<Uuid>>(),
        surviving_legs(history)
    );
    let overlapping = "SELECT 1 FROM legs a JOIN legs b USING (rotation_id) \
        WHERE a.id < b.id AND a.departure_time < b.arrival_time AND b.departure_time < a.arrival_time";
    assert!(connection.query(overlapping, &[]).await.unwrap().is_empty());

    let report = projection::verify(&database.projections().snapshot()).unwrap();
    assert!(report.is_clean(), "{:?}", report.findings);
    database.close().await;
}

proptest! {
    // Each case opens several databases.
    #![proptest_config(ProptestConfig { cases: sized(4, 64), max_shrink_iters: 0, ..ProptestConfig::default() })]

    #[test]
    fn damaged_log_refuses_exactly_the_aggregates_with_repeated_versions(history in damaged_history()) {
        tokio::runtime::Runtime::new().unwrap().block_on(check_damaged(&history));
    }

    #[test]
    #[ignore = "slow"]
    fn restore_of_a_damaged_log_keeps_every_leg_and_all_rules(history in damaged_history()) {
        // If the two lines share no aggregate, the log is intact. Two legs with one id then both stay, one under a new id.
        prop_assume!(!damaged_aggregates(&history).is_empty());
        for shards in [SHARDS, 2] {
            tokio::runtime::Runtime::new().unwrap().block_on(check_repair(&history, shards));
        }
    }
}
