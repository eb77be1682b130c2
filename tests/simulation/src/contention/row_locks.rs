//! Transactions lock counters in any order and increment them, while single statements increment them without locking.
//!
//! The oracles check that no increment is lost, that no other write changes a locked row, and that a deadlock is detected
//! across a leader transfer.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use rotabase_engine::position::ShardId;
use rotabase_engine::schedule::{AggregateId, AirportCode, Command, MinimumGroundTime, Schedule};
use rotabase_queries::projection::Snapshot;
use rotabase_raft::{LockError, RowLock, WriteError};
use uuid::Uuid;

use super::references::airplanes;
use super::{Contender, Written, catch_up, refused, write_failed};
use crate::clients::{DEADLINE, World, metadata};
use crate::counting::{increment, lost};
use crate::history::History;
use crate::host::{Process, Role};
use crate::random::SeededRandom;
use crate::workload::{Statement, airport_in};

/// The time for which each transaction of the planned deadlock holds its first row before it asks for the second.
const FIRST_LOCK_TIME: Duration = Duration::from_millis(200);

/// Two airports in the first and the last shard, whose ground times are the counters.
fn counters(shards: u16) -> [AirportCode; 2] {
    [airport_in('K', ShardId(0), shards), airport_in('L', ShardId(shards - 1), shards)]
}

fn row(counter: AirportCode) -> Vec<RowLock<Schedule>> {
    vec![RowLock { row: (AggregateId::Airport(counter), 0), shared: false }]
}

/// The statement that creates the airports and airplanes of the contention workloads.
pub(crate) fn foundation(shards: u16) -> Statement {
    let zero = MinimumGroundTime::new(0, 0, 0).expect("not negative");
    let airport = |code| (AggregateId::Airport(code), Command::RegisterAirport(zero));
    let register = Command::RegisterAirplane { aircraft_type: None, minimum_ground_time: zero };
    let airplane = |registration| (AggregateId::Airplane(registration), register.clone());
    counters(shards).map(airport).into_iter().chain(airplanes().map(airplane)).collect()
}

pub(super) async fn race(contender: Contender<'_>) {
    let Contender { world, random } = contender;
    let mut order = counters(world.shape.shards).to_vec();
    order.rotate_left(random.index(2));
    order.truncate(if random.chance(250) { 2 } else { 1 });
    let counter = order[0];
    let locker = Locker { order, pause: contender.pause(), history: Arc::clone(&world.history) };
    let unlocked = async {
        tokio::time::sleep(random.milliseconds(0, 40)).await;
        let processes = world.processes(Role::Member);
        if !processes.is_empty() {
            world.count(random, random.pick(&processes), counter).await;
        }
    };
    join(contender.write(|process, transaction| locker.run(process, transaction)), unlocked).await;
}

/// A transaction that runs `SELECT … FOR UPDATE` on each counter and then increments the first.
struct Locker {
    order: Vec<AirportCode>,
    pause: Duration,
    history: Arc<History>,
}

impl Locker {
    async fn run(self, process: Process, transaction: Uuid) -> Written {
        let (node, counter) = (&process.node, self.order[0]);
        let shard = node.shard_of(&AggregateId::Airport(counter));
        let leadership = || {
            let status = node.status().into_iter().find(|status| status.shard == shard);
            status.filter(|status| status.leading).map(|status| status.term)
        };
        let term = leadership();
        let mut held = node.lock_rows_for(transaction);
        let locking = async {
            for counter in &self.order {
                held.lock(row(*counter), true).await.map_err(|it| refused(format!("{it:?}")))?;
            }
            node.wait_for_writers(vec![AggregateId::Airport(counter)]).await.map_err(refused)
        };
        tokio::time::timeout(DEADLINE, locking).await.map_err(refused)??;
        let settled = node.settled_barrier_in(&[shard].into(), DEADLINE).await;
        catch_up(&process, &settled.map_err(refused)?).await?;
        let request = increment(&process.projections().snapshot(), counter)?;
        tokio::time::sleep(self.pause).await;
        let stored = node.execute(vec![request], metadata(transaction), DEADLINE).await;
        // A lock may be lost with its leader or with the connection to it. Neither happened if this node led throughout.
        let kept_lock = term.is_some() && term == leadership();
        if kept_lock && matches!(stored, Err(WriteError::VersionMismatch { .. })) {
            self.history.wrong(format!("airport {counter} changed while {transaction} locked it"));
        }
        stored.map_err(write_failed)
    }
}

pub(super) fn check(snapshot: &Snapshot, shards: u16) -> Result<(), String> {
    counters(shards).into_iter().find_map(|counter| lost(snapshot, counter)).map_or(Ok(()), Err)
}

/// Builds a deadlock in a cluster without faults, and transfers a leadership while both transactions wait.
///
/// Exactly one transaction must fail, and the other must get its row. That also requires that no earlier transaction has
/// left a lock behind, that holders lock their rows again at the new leader, and that waiters keep waiting.
pub(crate) async fn check_deadlock_detection(world: &World, random: &SeededRandom) {
    let processes = world.member_processes();
    let [first, second] = counters(world.shape.shards);
    let lock_both = |[own, other]: [AirportCode; 2]| {
        let process = random.pick(&processes);
        let mut held = process.node.lock_rows_for(random.uuid());
        world.ask(process, async move {
            held.lock(row(own), true).await?;
            tokio::time::sleep(FIRST_LOCK_TIME).await;
            held.lock(row(other), true).await
        })
    };
    let transfer = async {
        tokio::time::sleep(2 * FIRST_LOCK_TIME).await;
        transfer_leadership(world, &processes, ShardId(0)).await;
    };
    let locking = join_all([[first, second], [second, first]].map(lock_both));
    let (results, ()) = join(locking, transfer).await;
    match results.as_slice() {
        [Some(Ok(())), Some(Err(LockError::Deadlock))]
        | [Some(Err(LockError::Deadlock)), Some(Ok(()))] => {}
        _ => world.history.wrong(format!("a deadlock of two transactions ended with {results:?}")),
    }
}

/// Moves the leadership of a shard to another voter, if there is one.
async fn transfer_leadership(world: &World, processes: &[Process], shard: ShardId) {
    for process in processes {
        let status = process.node.status().into_iter().find(|it| it.shard == shard && it.leading);
        let voters = status.into_iter().flat_map(|status| status.voters);
        if let Some(target) = voters.into_iter().find(|voter| *voter != process.life.node_id) {
            let node = process.node.clone();
            world
                .ask(process, async move { node.transfer_leader(shard, target).await.is_ok() })
                .await;
            return;
        }
    }
}
