//! Runs openraft's storage test suite against this crate's log and state machine. It omits the cases that purge,
//! install snapshots or apply entries absent from the log, because a shard never does these.

use std::sync::Arc;

use openraft::StorageError;
use openraft::storage::RaftLogStorageExt as _;
use openraft::testing::blank_ent;
use openraft::testing::log::{StoreBuilder, Suite};
use rotabase_engine::log::{Identity, LogOptions};
use rotabase_engine::position::ShardId;

use crate::feed::NodeFeed;
use crate::replica::log::ReplicaLog;
use crate::replica::state_machine::StateMachine;
use crate::replica::type_config::{ReplicaId, TypeConfig};
use crate::steady_clock::tests::stopped_clock;
use crate::storage::directory::DirectoryStore;
use crate::storage::memory::MemoryLog;
use crate::storage::shard_log::ShardLog;

fn replica(log: Arc<ShardLog>) -> (ReplicaLog, StateMachine) {
    let feed = NodeFeed::open(Arc::clone(&log), 1 << 20).unwrap();
    let state_machine =
        StateMachine::open(ShardId(0), Arc::clone(&log), feed, stopped_clock()).unwrap();
    (ReplicaLog::open(ShardId(0), log).unwrap(), state_machine)
}

struct Memory;

impl StoreBuilder<TypeConfig, ReplicaLog, StateMachine, ()> for Memory {
    async fn build(&self) -> Result<((), ReplicaLog, StateMachine), StorageError<TypeConfig>> {
        let (log, node_id) = replica(MemoryLog::new(1).shard_log());
        Ok(((), log, node_id))
    }
}

struct Directory;

type Guard = (tempfile::TempDir, Arc<ShardLog>);

impl StoreBuilder<TypeConfig, ReplicaLog, StateMachine, Guard> for Directory {
    async fn build(&self) -> Result<(Guard, ReplicaLog, StateMachine), StorageError<TypeConfig>> {
        let directory = tempfile::tempdir().unwrap();
        let create = Some(Identity { cluster: uuid::Uuid::nil(), shards: 1 });
        let options = LogOptions { create, ..LogOptions::default() };
        let log =
            DirectoryStore::open(directory.path(), &options, Box::new(|_| {})).unwrap().shard_log();
        let (replica_log, node_id) = replica(Arc::clone(&log));
        Ok(((directory, log), replica_log, node_id))
    }
}

macro_rules! cases {
    ($builder:ident, $guard:ty, $($case:ident),+ $(,)?) => {$(
        #[test]
        fn $case() {
            // The cases take ownership of the log and state machine, and some need their own runtime.
            let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
            runtime.block_on(async {
                let (_guard, log, node_id) = $builder.build().await.unwrap();
                Suite::<TypeConfig, ReplicaLog, StateMachine, $builder, $guard>::$case(log, node_id).await.unwrap();
            });
        }
    )+};
}

macro_rules! suite {
    ($name:ident, $builder:ident, $guard:ty) => {
        mod $name {
            use super::*;

            cases!(
                $builder,
                $guard,
                last_membership_in_log_initial,
                get_membership_initial,
                get_initial_state_without_init,
                get_initial_state_with_state,
                get_initial_state_inverted_log_order,
                save_vote,
                get_log_entries,
                limited_get_log_entries,
                leader_bounded_stream,
                entries_stream,
                log_reader_reads_new_entries,
                initial_logs,
                delete_logs_after_11,
                delete_logs_after_5,
                delete_logs_after_0,
                delete_logs_after_none,
                apply_single,
                apply_multiple,
            );
        }
    };
}

/// A log that already has its first entry.
struct Started;

impl StoreBuilder<TypeConfig, ReplicaLog, StateMachine, ()> for Started {
    async fn build(&self) -> Result<((), ReplicaLog, StateMachine), StorageError<TypeConfig>> {
        let ((), mut log, state_machine) = Memory.build().await?;
        log.blocking_append([blank_ent::<TypeConfig>(0, ReplicaId::default(), 0)]).await.unwrap();
        Ok(((), log, state_machine))
    }
}

// These cases append from index 1, and a log without entry 0 is corrupt.
mod logs_from_one {
    use super::*;

    cases!(
        Started,
        (),
        last_membership_in_log,
        last_membership_in_log_multi_step,
        get_membership_from_log_and_empty_sm
    );
}

suite!(memory, Memory, ());
suite!(directory, Directory, Guard);
