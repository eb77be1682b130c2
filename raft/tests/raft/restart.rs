//! Tests of restarting a single node after a clean shutdown or a crash.

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::Metadata;
use rotabase_engine::log::{Identity, LogOptions};
use rotabase_engine::position::Version;
use rotabase_raft::router::Router;
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::{DirectoryStore, WriteError};

use crate::history::{check, current_entries, happened};
use crate::world::{DEADLINE, deposit, execute, open_as, open_single_node};

#[tokio::test]
async fn acknowledged_writes_survive_a_power_cut() {
    let mut log = MemoryLog::new(3);
    for round in 0..4_u64 {
        let node = open_single_node(log.store()).await;
        let outcome =
            execute(&node, (0..9).map(|id| deposit(id, 1, round)).collect()).await.unwrap();
        assert_eq!(outcome.versions, vec![Version(round + 1); 9]);
        log = log.crash();
        node.shutdown().await;
    }
    let node = open_single_node(log.store()).await;
    let entries = current_entries(&node).await;
    check(&entries);
    assert_eq!(happened(&entries).len(), 36);
    node.shutdown().await;
}

/// A single node writes its log without openraft. Each implementation must be able to continue the other's log.
#[tokio::test(flavor = "multi_thread")]
async fn log_can_switch_between_sole_voter_and_openraft() {
    let mut log = MemoryLog::new(3);
    let mut terms = Vec::new();
    for (round, networked) in (0_u64..).zip([false, true, true, false, false, true]) {
        let store = log.store();
        let node = open_as(1, 1, networked, store, &Router::new()).await;
        for _ in 0..3 {
            execute(&node, (0..9).map(|id| deposit(id, 1, round)).collect()).await.unwrap();
        }
        let entries = current_entries(&node).await;
        check(&entries);
        assert_eq!(happened(&entries).len(), 27 * usize::try_from(round + 1).unwrap());
        let status = node.status();
        assert!(status.iter().all(|shard| shard.leading && shard.voters.len() == 1));
        terms.push(status[0].term);
        // Alternate between a crash and a clean shutdown.
        if round % 2 == 0 {
            log = log.crash();
        }
        node.shutdown().await;
        log = log.crash();
    }
    assert!(terms.is_sorted_by(|before, after| before < after), "{terms:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn reopened_directory_keeps_its_events() {
    let directory = tempfile::tempdir().unwrap();
    let create = Some(Identity { cluster: uuid::Uuid::nil(), shards: 4 });
    let options = LogOptions { create, ..LogOptions::default() };
    for round in 0..3_u64 {
        let store =
            DirectoryStore::open(directory.path(), &options, Box::new(|error| panic!("{error}")))
                .unwrap();
        let node = open_single_node(store).await;
        for id in 0..50 {
            let outcome = execute(&node, vec![deposit(id, 1, round)]).await.unwrap();
            assert_eq!(outcome.versions, [Version(round + 1)]);
        }
        let entries = current_entries(&node).await;
        check(&entries);
        assert_eq!(happened(&entries).len(), 50 * usize::try_from(round + 1).unwrap());
        node.shutdown().await;
        let error = execute(&node, vec![deposit(1, 1, 9)]).await.unwrap_err();
        assert!(
            matches!(error, WriteError::Unavailable { .. } | WriteError::Store(_)),
            "{error:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_in_pieces_reads_each_aggregate_once() {
    let directory = tempfile::tempdir().unwrap();
    let create = Some(Identity { cluster: uuid::Uuid::nil(), shards: 4 });
    let options = LogOptions { create, ..LogOptions::default() };
    let open = || {
        DirectoryStore::open(directory.path(), &options, Box::new(|error| panic!("{error}")))
            .unwrap()
    };
    let deposits = || (0..20).map(|id| deposit(id, 1, 1)).collect::<Vec<_>>();
    let node = open_single_node(open()).await;
    execute(&node, deposits()).await.unwrap();
    node.shutdown().await;
    drop(node);
    let node = open_single_node(open()).await;
    let mut write = node.begin(Metadata::default());
    for piece in 2..5 {
        let decided = write.decide(deposits(), DEADLINE).await.unwrap();
        assert_eq!(decided.versions, vec![Version(piece); 20]);
    }
    assert_eq!(node.aggregate_stats().misses, 20);
    write.commit(DEADLINE).await.unwrap();
    node.shutdown().await;
}

#[tokio::test]
async fn disk_failure_stops_all_writes() {
    let log = MemoryLog::new(1);
    let node = open_single_node(log.store()).await;
    execute(&node, vec![deposit(1, 1, 1)]).await.unwrap();
    assert!(node.status()[0].error.is_none());
    log.hold();
    let writing = execute(&node, vec![deposit(1, 1, 2)]);
    let failing = async { log.fail(&StoreError::Io("no disk".to_owned())) };
    let (answer, ()) = futures::join!(writing, failing);
    assert!(
        matches!(
            answer,
            Err(WriteError::OutcomeUnknown | WriteError::Store(_) | WriteError::Unavailable { .. })
        ),
        "{answer:?}"
    );
    let error = execute(&node, vec![deposit(1, 1, 3)]).await.unwrap_err();
    assert!(matches!(error, WriteError::Store(_) | WriteError::OutcomeUnknown), "{error:?}");
    let error = execute(&node, vec![deposit(1, 1, 3)]).await.unwrap_err();
    assert!(matches!(error, WriteError::Store(_)), "{error:?}");
    assert!(node.status()[0].error.is_some());
    node.shutdown().await;
}
