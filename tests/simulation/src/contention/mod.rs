//! Clients that compete for unique keys, references and row locks.
//!
//! Sessions are not part of the simulation. Each workload therefore makes the calls that a session makes to the `raft` and
//! `queries` crates, in the same order, and pauses between them so that faults can hit every step.

mod keys;
mod references;
mod retries;
mod row_locks;

use std::time::Duration;

use rotabase_engine::planted::Bug;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::Schedule;
use rotabase_raft::{Outcome, WriteError};
use uuid::Uuid;

use crate::clients::{DEADLINE, World, failed};
use crate::history::Answer;
use crate::host::{Process, Role, wait_for};
use crate::random::SeededRandom;
use crate::shape::RaceKind;

pub(crate) use keys::insert_keyed;
pub(crate) use row_locks::{check_deadlock_detection, foundation};

/// The planted bugs that only these workloads can find.
pub const CONTENTION_BUGS: [Bug; 6] = [
    Bug::RowLocksIgnored,
    Bug::RowLocksNotRetaken,
    Bug::DeadlockUndetected,
    Bug::CascadeSkipped,
    Bug::KeyLocksSkipped,
    Bug::KeyFencesSkipped,
];

/// Runs one race.
pub(crate) async fn race(world: &World, random: &SeededRandom, kind: RaceKind) {
    let contender = Contender { world, random };
    match kind {
        RaceKind::LegId => keys::race(contender).await,
        RaceKind::IdempotencyKey => retries::race(contender).await,
        RaceKind::Reference => references::race(contender).await,
        RaceKind::RowLock => row_locks::race(contender).await,
    }
}

/// Checks the final rows of one node.
pub(crate) fn check(world: &World, process: &Process) {
    let snapshot = process.projections().snapshot();
    let results = [
        keys::check(&snapshot),
        references::check(&snapshot),
        retries::check(&snapshot),
        row_locks::check(&snapshot, world.shape.shards),
    ];
    for failure in results.into_iter().filter_map(Result::err) {
        world.history.wrong(format!("node {}: {failure}", process.life.node_id));
    }
}

/// A client's access to the cluster.
#[derive(Clone, Copy)]
struct Contender<'a> {
    world: &'a World,
    random: &'a SeededRandom,
}

/// The result of a write. The error is the answer for the history.
type Written = Result<Outcome, Answer>;

impl Contender<'_> {
    /// Runs one write that reads the projections, on a random full node. See [`Self::write_on`].
    async fn write<F>(self, work: impl FnOnce(Process, Uuid) -> F) -> bool
    where
        F: Future<Output = Written> + Send + 'static,
    {
        self.write_on(|world| world.processes(Role::Member), work).await
    }

    /// Runs one write on one of the `candidates` after a short delay, and records it in the history. Returns whether it was
    /// acknowledged.
    async fn write_on<F>(
        self,
        candidates: fn(&World) -> Vec<Process>,
        work: impl FnOnce(Process, Uuid) -> F,
    ) -> bool
    where
        F: Future<Output = Written> + Send + 'static,
    {
        tokio::time::sleep(self.random.milliseconds(0, 15)).await;
        let processes = candidates(self.world);
        if processes.is_empty() {
            return false;
        }
        let (process, transaction) = (self.random.pick(&processes), self.random.uuid());
        let began = self.world.tasks.elapsed();
        let written = self.world.ask(process, work(process.clone(), transaction)).await;
        let stored = |Outcome { versions, emitted, positions, .. }| Answer::Stored {
            versions,
            emitted: emitted.iter().sum(),
            positions,
        };
        let answer = written.map(|written| written.map_or_else(|answer| answer, stored));
        let answer = self.world.heard((transaction, Vec::new(), None), began, answer);
        matches!(answer, Answer::Stored { .. })
    }

    /// The time that a write waits before its commit. A long pause lets a leader change happen in between.
    fn pause(self) -> Duration {
        self.random.milliseconds(0, if self.random.chance(250) { 600 } else { 20 })
    }
}

fn write_failed(error: WriteError<Schedule>) -> Answer {
    failed(&error)
}

fn refused(cause: impl ToString) -> Answer {
    Answer::Refused(cause.to_string())
}

/// Waits until the node's projections cover `positions`.
async fn catch_up(process: &Process, positions: &Positions) -> Result<(), Answer> {
    let reached = wait_for(process, positions, DEADLINE).await;
    reached.then_some(()).ok_or_else(|| refused("the projections are behind"))
}

/// Waits until the node's projections cover all commands that any leader has decided.
async fn read_newest(process: &Process) -> Result<(), Answer> {
    catch_up(process, &process.node.settled_barrier(DEADLINE).await.map_err(refused)?).await
}
