//! The clients and oracles of a cluster with write nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::log::LogRow;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_raft::stores_shard;
use rotabase_raft::type_config::{NodeId, ReplicaId};

use crate::clients::{World, read_strongly};
use crate::host::{Host, LOG, Process, Role};
use crate::random::SeededRandom;

/// The interval at which the replicas of the write nodes are observed.
const WATCH_INTERVAL: Duration = Duration::from_millis(10);

/// Sends statements and read barriers to random write nodes until the simulation stops.
pub(crate) async fn client(world: Arc<World>, random: SeededRandom) {
    world.clients.fetch_add(1, Ordering::Relaxed);
    while !world.stop.load(Ordering::Relaxed) {
        tokio::time::sleep(random.milliseconds(1, 80)).await;
        let processes = world.processes(Role::WriteNode);
        if processes.is_empty() {
            continue;
        }
        let process = random.pick(&processes);
        world.check_limits(process);
        if random.chance(150) {
            read_strongly(&world, process).await;
            continue;
        }
        // A write node has no projections, so the client picks existing legs on a full node.
        let statement = match world.processes(Role::Member).first() {
            Some(full) => {
                let kind = world.shape.statement_kind(&random);
                world.workload.statement(kind, &random, &full.projections().snapshot())
            }
            None => world.workload.rename_group(&random),
        };
        world.execute(&random, process, statement).await;
    }
    world.clients.fetch_sub(1, Ordering::Relaxed);
}

/// Checks until the simulation stops that no write node opens a replica again after it has deleted it.
pub(crate) async fn watch_replicas(world: Arc<World>) {
    let mut last_open: BTreeMap<(NodeId, ShardId), ReplicaId> = BTreeMap::new();
    let mut deleted: BTreeSet<(ShardId, ReplicaId)> = BTreeSet::new();
    while !world.stop.load(Ordering::Relaxed) {
        tokio::time::sleep(WATCH_INTERVAL).await;
        for process in world.processes(Role::WriteNode) {
            let node_id = process.life.node_id;
            for shard in (0..world.shape.shards).map(ShardId) {
                if let Some(replica) = process.node.replica_id(shard) {
                    if deleted.remove(&(shard, replica)) {
                        world.history.wrong(format!("node {node_id} opened the deleted replica {replica} of shard {shard} again"));
                    }
                    last_open.insert((node_id, shard), replica);
                } else if last_open.contains_key(&(node_id, shard))
                    && stores_shard(process.store.log_store(), shard).is_ok_and(|stores| !stores)
                {
                    deleted.extend(
                        last_open.remove(&(node_id, shard)).map(|replica| (shard, replica)),
                    );
                    world.deleted_replicas.fetch_add(1, Ordering::Relaxed);
                }
            }
        }
    }
}

/// Returns a shard that a write node stores without a vote, or lacks despite one.
pub(crate) fn misplaced(process: &Process) -> Option<ShardId> {
    let misplaced = process.node.status().into_iter().find(|status| {
        let votes = status.voters.contains(&process.life.node_id);
        let has_rows = process.store.log_store().last(status.shard).is_some();
        status.stored != votes || has_rows != votes
    });
    misplaced.map(|status| status.shard)
}

/// Checks that a write node has the same log as `full` in the shards that it stores, and no row of any other shard.
pub(crate) fn check(world: &World, host: &Host, process: &Process, full: &Process) {
    let id = host.id;
    for shard in (0..world.shape.shards).map(ShardId) {
        if process.node.stores(shard) {
            match (log_of(process, shard), log_of(full, shard)) {
                (Ok(rows), Ok(expected)) if rows == expected => {}
                _ => world.history.wrong(format!(
                    "node {id} has another log of shard {shard} than host {}",
                    full.life.node_id
                )),
            }
            continue;
        }
        for family in ["log", "index", "snapshots"] {
            let rows = host.disk.rows(LOG, family);
            if rows.iter().any(|(key, _)| key.starts_with(&shard.0.to_be_bytes())) {
                world.history.wrong(format!(
                    "node {id} keeps {family} rows of shard {shard}, which it does not store"
                ));
            }
        }
    }
}

fn log_of(process: &Process, shard: ShardId) -> Result<Vec<LogRow>, StoreError> {
    process.store.log_store().read(shard, LogIndex(0)..LogIndex(u64::MAX), usize::MAX)
}
