//! Rival writes of one leg id or idempotency key, in a database with one shard.
//!
//! Some take key locks, and the others have the leader complete their lookup. A lookup can be seconds old by then, so that
//! it also predates failovers, two-phase commits and evictions. At most one rival may be in the log.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::join_all;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::{CommittedEntry, Metadata};
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{AggregateId, Command, Event, LegId, RotationId, Schedule};
use rotabase_raft::{ReadValues, UnusedKeys};
use uuid::Uuid;

use crate::clients::{DEADLINE, World, answer_of, metadata, requests};
use crate::history::Answer;
use crate::host::{Process, Role};
use crate::keyed_insert::KeyedWrite;
use crate::random::SeededRandom;

/// The upper half of the ids for which writes compete. No other client moves or restores those legs.
const CONTESTED: u64 = 0xc0_47e5_7ed0;

/// The numbers of rivals that were stored in one step, and with key locks.
#[derive(Debug, Default)]
pub(crate) struct Winners([AtomicUsize; 2]);

impl Winners {
    pub(crate) fn counts(&self) -> [usize; 2] {
        self.0.each_ref().map(|count| count.load(Ordering::Relaxed))
    }
}

/// One of the writes that compete for a key.
struct Rival {
    write: KeyedWrite,
    /// Whether it takes key locks without trying the single step.
    always_locks: bool,
    /// The time between its first lookup and its first request.
    delay: Duration,
}

/// Sends rivals for a new key to random nodes. Returns positions that cover the acknowledged one.
pub(crate) async fn race(world: &World, random: &SeededRandom) -> Positions {
    let (key, is_leg_id) = (Uuid::from_u64_pair(CONTESTED, random.roll()), random.chance(500));
    let processes = world.processes(Role::Member);
    let rivals = (0..2 + random.below(2)).map(|_| {
        let process = random.pick(&processes).clone();
        send(world, process, Rival::new(world, random, key, is_leg_id))
    });

    let mut written = Positions::default();
    for answer in join_all(rivals).await {
        if let Answer::Stored { positions, .. } = answer {
            written.merge(&positions);
        }
    }
    written
}

async fn send(world: &World, process: Process, rival: Rival) -> Answer {
    let (transaction, began) = (rival.write.transaction(), world.tasks.elapsed());
    let events = Some(rival.write.statement.len());
    let result = world.ask(&process, rival.store(process.clone())).await;

    if let Some((Answer::Stored { .. }, has_locked)) = &result {
        world.key_winners.0[usize::from(*has_locked)].fetch_add(1, Ordering::Relaxed);
    }
    world.heard((transaction, Vec::new(), events), began, result.map(|(answer, _)| answer))
}

impl Rival {
    /// Each rival has its own rotations, so that only the key is in conflict. With shrunk thresholds, several rotations
    /// need a two-phase commit.
    fn new(world: &World, random: &SeededRandom, key: Uuid, is_leg_id: bool) -> Self {
        let mut statement = Vec::new();
        for number in 0..*random.pick(&[1, 1, 1, 4]) {
            let mut leg = world.workload.leg(random);
            if is_leg_id && number == 0 {
                leg.id = LegId(key);
            }
            let rotation = AggregateId::Rotation(RotationId(random.uuid()));
            statement.push((rotation, Command::CreateRotation(None)));
            statement.push((rotation, Command::AddLeg(Box::new(leg))));
        }

        let idempotency_key = (!is_leg_id).then(|| key.to_string());
        let metadata = Metadata { idempotency_key, ..metadata(random.uuid()) };
        let pause = random.milliseconds(0, 20);
        Self {
            write: KeyedWrite { statement, metadata, pause },
            always_locks: random.chance(300),
            delay: random.milliseconds(0, *random.pick(&[0, 0, 30, 200, 2000])),
        }
    }

    /// Returns the result, and whether the write has needed key locks.
    async fn store(self, process: Process) -> (Answer, bool) {
        let Self { write, always_locks, delay } = self;
        let snapshot = process.projections().snapshot();
        let is_unused = write.is_unused_in(&snapshot).unwrap_or(false);
        let keys = UnusedKeys::at(write.keys(), snapshot.positions());
        drop(snapshot);
        tokio::time::sleep(delay).await;

        if is_unused && !always_locks {
            let statement = (requests(write.statement.clone()), ReadValues::default());
            let (metadata, limits) = (write.metadata.clone(), DEADLINE.into());
            let executing =
                process.node.execute_if_unused(statement, metadata, keys, limits, false);
            if let Some(result) = executing.await.transpose() {
                let has_key = write.metadata.idempotency_key.is_some();
                assert!(result.iter().all(|outcome| outcome.stored_key == has_key));
                return (answer_of(result), false);
            }
        }
        (write.store_with_locks(process).await, true)
    }
}

/// Returns a violation for each contested key that two transactions have stored.
pub(crate) fn duplicates(entries: &[CommittedEntry]) -> Vec<String> {
    let mut owners = BTreeMap::new();
    let mut wrong = Vec::new();
    for CommittedEntry { entry, .. } in entries {
        for stored in entry.events.iter() {
            let metadata = &entry.metadata[usize::from(stored.metadata)];
            let leg = match Schedule::decode_event(stored.kind, stored.payload) {
                Ok(Event::LegAdded(leg)) if leg.id.0.as_u64_pair().0 == CONTESTED => Some(leg.id),
                _ => None,
            };

            let key = metadata.idempotency_key.clone().or_else(|| Some(leg?.to_string()));
            let Some(key) = key else { continue };
            if *owners.entry(key.clone()).or_insert(metadata.transaction) != metadata.transaction {
                wrong.push(format!("two transactions have stored the key {key}"));
            }
        }
    }
    wrong.dedup();
    wrong
}
