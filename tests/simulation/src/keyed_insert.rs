//! Inserts of legs with client-chosen ids. Their commands are decided long before their commit, because they wait for
//! key locks in between. Other clients change the same rotations meanwhile.

use rotabase_engine::schedule::Schedule;
use rotabase_queries::projection::LegIdChanges;
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{KeyLocks, Outcome, WriteError};
use uuid::Uuid;

use crate::clients::{DEADLINE, World, failed, metadata, requests};
use crate::history::Answer;
use crate::host::{Process, wait_for};
use crate::random::SeededRandom;
use crate::workload::Statement;

/// Inserts legs with new ids into several rotations, and records the result.
pub(crate) async fn insert_keyed(
    world: &World,
    random: &SeededRandom,
    process: &Process,
) -> Answer {
    let statement = (0..2 + random.below(2)).map(|_| world.workload.add_leg(random)).collect();
    let (transaction, began) = (random.uuid(), world.tasks.elapsed());
    let answer = world.ask(process, insert(process.clone(), transaction, statement)).await;
    let answer = answer.map(|result| result.unwrap_or_else(|failure| failure));
    world.heard((transaction, Vec::new(), None), began, answer)
}

fn write_failed(error: WriteError<Schedule>) -> Answer {
    failed(&error)
}

fn refused(cause: impl ToString) -> Answer {
    Answer::Refused(cause.to_string())
}

/// Stores the legs, and retries when a leader change interrupts the wait for the key locks.
async fn insert(
    process: Process,
    transaction: Uuid,
    statement: Statement,
) -> Result<Answer, Answer> {
    let mut changes = LegIdChanges::default();
    for (_, command) in &statement {
        changes.note_command(command);
    }
    let ids = changes.into_new_ids().map_err(refused)?;
    let (until, mut moves) = (tokio::time::Instant::now() + DEADLINE, RetryBudget::default());
    loop {
        let mut write = process.node.begin(metadata(transaction));
        let decided =
            write.decide(requests(statement.clone()), DEADLINE).await.map_err(write_failed)?;
        let locking = write.lock_keys(KeyLocks::for_keys(ids.keys()));
        let positions = match tokio::time::timeout_at(until, locking).await.map_err(refused)? {
            Ok(positions) => positions,
            Err(error) => {
                drop(write);
                if moves.explain(&error) && moves.wait(&process.node).await {
                    continue;
                }
                return Err(write_failed(error));
            }
        };
        if !wait_for(&process, &positions, DEADLINE).await {
            return Err(refused("the projections are behind"));
        }

        let Outcome { versions, positions, .. } =
            write.commit(DEADLINE).await.map_err(write_failed)?;
        return Ok(Answer::Stored { versions, emitted: decided.emitted.iter().sum(), positions });
    }
}
