//! Inserts of legs with client-chosen ids. Their commands are decided long before their commit, because they wait for
//! key locks in between. Other clients change the same rotations meanwhile.

use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::Metadata;
use rotabase_engine::schedule::{Command, Schedule};
use rotabase_queries::projection::{IdempotencyKey, NewLegIds, Snapshot};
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
    let write = KeyedWrite { statement, metadata: metadata(transaction), pause: Duration::ZERO };
    let answer = world.ask(process, write.store_with_locks(process.clone())).await;
    world.heard((transaction, Vec::new(), None), began, answer)
}

fn write_failed(error: WriteError<Schedule>) -> Answer {
    failed(&error)
}

fn refused(cause: impl ToString) -> Answer {
    Answer::Refused(cause.to_string())
}

/// A statement whose leg ids and idempotency key must be unused.
pub(crate) struct KeyedWrite {
    pub(crate) statement: Statement,
    pub(crate) metadata: Metadata,
    /// The time between the lookup under key locks and the commit.
    pub(crate) pause: Duration,
}

impl KeyedWrite {
    pub(crate) fn transaction(&self) -> Uuid {
        self.metadata.transaction.expect("the history identifies a write by its id")
    }

    fn leg_ids(&self) -> NewLegIds {
        let added = self.statement.iter().filter_map(|(_, command)| match command {
            Command::AddLeg(leg) => Some(leg.id),
            _ => None,
        });
        added.collect()
    }

    pub(crate) fn keys(&self) -> Vec<u128> {
        let hash = IdempotencyKey::of(&self.metadata).map(|key| key.lock_hash());
        self.leg_ids().keys().chain(hash).collect()
    }

    pub(crate) fn is_unused_in(&self, snapshot: &Snapshot) -> Result<bool, StoreError> {
        let uses = IdempotencyKey::of(&self.metadata).map(|key| snapshot.key_uses(&key, 1));
        Ok(uses.transpose()?.is_none_or(|it| it.is_empty())
            && self.leg_ids().first_taken(snapshot)?.is_none())
    }

    /// Stores the statement unless a key is used.
    pub(crate) async fn store_with_locks(self, process: Process) -> Answer {
        self.lock_and_commit(process).await.unwrap_or_else(|failure| failure)
    }

    /// Retries when a leader change interrupts the wait for the key locks.
    async fn lock_and_commit(self, process: Process) -> Result<Answer, Answer> {
        let (until, mut moves) = (tokio::time::Instant::now() + DEADLINE, RetryBudget::default());
        loop {
            let mut write = process.node.begin(self.metadata.clone());
            let deciding = write.decide(requests(self.statement.clone()), DEADLINE);
            let decided = deciding.await.map_err(write_failed)?;

            let locking = write.lock_keys(KeyLocks::for_keys(self.keys()));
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
            if !self.is_unused_in(&process.projections().snapshot()).map_err(refused)? {
                return Err(refused("a key is used"));
            }
            if !self.pause.is_zero() {
                tokio::time::sleep(self.pause).await;
            }

            let Outcome { versions, positions, .. } =
                write.commit(DEADLINE).await.map_err(write_failed)?;
            return Ok(Answer::Stored {
                versions,
                emitted: decided.emitted.iter().sum(),
                positions,
            });
        }
    }
}
