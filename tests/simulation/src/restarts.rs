//! Restarts a member at a step of a leader change that random faults almost never hit.
//!
//! The cluster must be idle, because other writes would overwrite or displace the entries in question.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join3};
use rotabase_engine::position::ShardId;
use tokio::time::{sleep, timeout};

use crate::Simulation;
use crate::clients::{answer_of, encoded, metadata, requests};
use crate::host::{Host, Process};

/// A pause within which a leader proposes an entry, and a healthy network delivers it.
const PAUSE: Duration = Duration::from_millis(20);

/// The time limit of each step. It exceeds the five seconds for which a shutdown waits for a quorum.
const STEP_TIMEOUT: Duration = Duration::from_secs(8);

/// The time limit of a start. The node first applies the entries that its index has lost, which takes over ten seconds
/// with shrunk batches and slow syncs.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs one of the restarts on the leader of a random shard.
pub(crate) async fn run(simulation: &Simulation) {
    let Simulation { world, random, .. } = simulation;
    let shard = ShardId(u16::try_from(random.below(world.shape.shards.into())).expect("it fits"));
    let mut processes = world.hosts().into_iter().filter_map(|it| Some((it.process()?, it)));
    let Some((leader, host)) = processes.find(|it| leads(&it.0, shard)) else { return };

    // The other voters must form a quorum.
    if leader.node.status()[usize::from(shard.0)].voters.len() < 3 {
        return;
    }

    let restart = Restart { simulation, shard, leader, host };
    match random.below(3) {
        0 => restart.with_write_in_flight().await,
        1 => restart.after_truncation().await,
        _ => restart.with_torn_batch().await,
    }

    restart.host.boot();
    if !wait_within(START_TIMEOUT, || restart.host.process().is_some()).await {
        let (id, failure) = (restart.host.id, restart.host.take_failure());
        world.history.wrong(format!("node {id} does not start again: {failure:?}"));
    }
}

struct Restart<'a> {
    simulation: &'a Simulation,
    shard: ShardId,
    leader: Process,
    host: Arc<Host>,
}

impl Restart<'_> {
    /// Shuts the leader down with an entry that its followers have stored, but could not acknowledge.
    async fn with_write_in_flight(&self) {
        let Simulation { world, conditions, .. } = self.simulation;
        world.hosts().iter().for_each(|other| conditions.cut(other.id, self.host.id));

        let node = self.leader.node.clone();
        let shutdown = async move {
            sleep(PAUSE).await;
            node.shutdown().await;
        };
        join(self.write(), world.ask(&self.leader, shutdown)).await;

        self.host.kill(false, |unsynced| unsynced);
        conditions.heal();
    }

    /// Stops the leader once one entry of its successor has replaced two of its own.
    async fn after_truncation(&self) {
        let Simulation { world, conditions, .. } = self.simulation;
        let term = self.last_term();
        conditions.isolate(self.host.id, world);

        let second_write = async {
            sleep(PAUSE).await;
            self.write().await;
        };
        let replace = async {
            wait_until(|| self.successor().is_some()).await;
            conditions.heal();
            self.wait_for_entry_after(term).await;
            self.host.kill(false, |unsynced| unsynced);
        };
        join3(self.write(), second_write, replace).await;
    }

    /// Tears the batch with the successor's first entries, between those entries and the record of their leader.
    async fn with_torn_batch(&self) {
        let Simulation { world, conditions, random, .. } = self.simulation;
        let term = self.last_term();
        conditions.isolate(self.host.id, world);

        wait_until(|| self.successor().is_some()).await;
        if let Some(successor) = self.successor() {
            // A tear keeps the first half of a batch, which must reach beyond its vote and its commit index.
            for _ in 0..2 {
                world.execute(random, &successor, world.workload.probe(self.shard.0.into())).await;
            }
        }

        conditions.heal();
        self.wait_for_entry_after(term).await;
        self.host.kill(true, |unsynced| unsynced.saturating_sub(1));
    }

    /// Sends a write to the leader, and records its response.
    async fn write(&self) {
        let Simulation { world, random, tasks, .. } = self.simulation;
        let (transaction, began) = (random.uuid(), tasks.elapsed());
        let statement = world.workload.probe(self.shard.0.into());
        let aggregates = statement.iter().map(|(id, _)| encoded(id)).collect();

        let node = self.leader.node.clone();
        let writing = async move {
            answer_of(node.execute(requests(statement), metadata(transaction), STEP_TIMEOUT).await)
        };
        let answer = tokio::select! { biased;
            answer = world.ask(&self.leader, writing) => answer,
            true = wait_until(|| !tasks.is_alive(self.leader.life)) => None,
        };
        world.heard((transaction, aggregates, Some(1)), began, answer);
    }

    fn successor(&self) -> Option<Process> {
        let mut processes = self.simulation.world.member_processes().into_iter();
        processes.find(|it| it.life.node_id != self.host.id && leads(it, self.shard))
    }

    fn last_term(&self) -> Option<u64> {
        self.leader.store.log_store().last(self.shard).map(|(_, leader)| leader.term)
    }

    /// Waits until the former leader has written an entry of a later term, which need not be synced.
    async fn wait_for_entry_after(&self, term: Option<u64>) {
        let is_written = || {
            let marks = self.leader.store.log_store().marks(self.shard);
            self.last_term() > term && marks.written == marks.last
        };
        wait_until(is_written).await;
    }
}

fn leads(process: &Process, shard: ShardId) -> bool {
    process.node.status()[usize::from(shard.0)].leading
}

/// Returns whether the condition holds within [`STEP_TIMEOUT`].
async fn wait_until(condition: impl Fn() -> bool) -> bool {
    wait_within(STEP_TIMEOUT, condition).await
}

async fn wait_within(limit: Duration, condition: impl Fn() -> bool) -> bool {
    let polling = async {
        while !condition() {
            sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(limit, polling).await.is_ok()
}
