//! A list-append workload across all shards, checked for serializability.
//!
//! A list is stored as the name of a rotation. Writers commit only if the versions that they read are still current.
//! Read-only transactions read as of a timestamp that is closed in all shards, as a session's transactions do.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};

use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{AggregateId, Command, RotationId, Schedule};
use rotabase_queries::projection::Snapshot;
use rotabase_raft::{Request, WriteError};
use uuid::Uuid;

use crate::clients::{DEADLINE, failed, metadata};
use crate::history::Answer;
use crate::host::{Process, wait_for};
use crate::random::SeededRandom;
use rotabase_tests::isolation::{End, ForbiddenCycles, History, Operation, Transaction, Value};

/// The distance between two timestamps that only a clock which is off by years can cause: a day.
const WRONG_CLOCK_MICROSECONDS: i64 = 86_400_000_000;

/// The recorded operations and outcomes of all list transactions.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    transactions: Mutex<Vec<Transaction>>,
    last: AtomicU32,
}

/// The planned reads and appends of a transaction.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    /// The lists that it reads.
    pub(crate) lists: Vec<(usize, RotationId)>,
    /// The values to append, one each to the first lists.
    pub(crate) values: Vec<Value>,
    /// Whether it reserves the lists before reading, which rules out version conflicts.
    holds: bool,
}

impl Transactions {
    /// Generates a random transaction.
    pub(crate) fn plan(&self, random: &SeededRandom, lists: &[RotationId]) -> Plan {
        let mut chosen: Vec<(usize, RotationId)> = lists.iter().copied().enumerate().collect();
        while chosen.len() > 3 {
            chosen.swap_remove(random.index(chosen.len()));
        }
        let first = random.index(chosen.len());
        chosen.swap(0, first);
        let value = |_| self.last.fetch_add(1, Ordering::Relaxed) + 1;
        let values = (0..=random.index(2)).map(value).collect();
        Plan { lists: chosen, values, holds: random.chance(300) }
    }

    /// Records a writing transaction and its outcome.
    pub(crate) fn record(&self, operations: Vec<Operation>, answer: &Answer) {
        let end = match answer {
            Answer::Stored { .. } => End::Committed,
            Answer::Refused(_) | Answer::RuleBroken(..) | Answer::Mismatch(_) => End::Refused,
            Answer::Unknown => End::Unknown,
        };
        self.push(Transaction { operations, end });
    }

    /// Records a read-only transaction.
    pub(crate) fn record_reader(&self, operations: Vec<Operation>) {
        self.push(Transaction { operations, end: End::Committed });
    }

    fn push(&self, transaction: Transaction) {
        self.transactions.lock().expect("nothing panics while it holds them").push(transaction);
    }

    /// Checks that the recorded transactions are serializable. `seen` is the final state.
    pub(crate) fn check(&self, lists: &[RotationId], seen: &Snapshot) -> Result<(), String> {
        let transactions = self.transactions.lock().expect("nothing panics while it holds them");
        let history = History {
            transactions: transactions.clone(),
            lists: lists.iter().map(|list| read(seen, *list)).collect::<Result<_, _>>()?,
            sets: Vec::new(),
        };
        history.check(ForbiddenCycles::All)
    }
}

impl Plan {
    /// Returns only the appends. They identify the writer of each value when the reads are unknown.
    pub(crate) fn appends(&self) -> Vec<Operation> {
        let lists = self.lists.iter().zip(&self.values);
        lists.map(|((list, _), value)| Operation::Append(*list, *value)).collect()
    }

    /// Reads the lists from a snapshot, and returns the resulting requests and operations.
    fn on(&self, seen: &Snapshot) -> Result<(Vec<Request<Schedule>>, Vec<Operation>), String> {
        let (mut requests, mut operations) = (Vec::new(), Vec::new());
        for (place, (list, id)) in self.lists.iter().enumerate() {
            let mut values = read(seen, *id)?;
            operations.push(Operation::List(*list, values.clone()));
            let aggregate = AggregateId::Rotation(*id);
            let version = seen.version(&aggregate).map_err(|error| error.to_string())?;
            requests.push(match self.values.get(place) {
                None => Request::check(aggregate, version),
                Some(value) => {
                    values.push(*value);
                    let name = values.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
                    let rename = Command::RenameRotation(Some(name));
                    Request::new(aggregate, rename).expecting(Some(version))
                }
            });
        }
        operations.extend(self.appends());
        Ok((requests, operations))
    }
}

/// The values of a list.
fn read(seen: &Snapshot, list: RotationId) -> Result<Vec<Value>, String> {
    let row = seen.rotation(list).map_err(|error| error.to_string())?;
    let name = row.and_then(|row| row.name).unwrap_or_default();
    let values = name.split(',').filter(|value| !value.is_empty());
    values.map(|value| value.parse().map_err(|_| format!("a list is called {name}"))).collect()
}

/// Carries out a transaction that writes.
pub(crate) async fn write(
    process: Process,
    plan: Plan,
    transaction: Uuid,
) -> (Vec<Operation>, Answer) {
    match try_write(&process, &plan, transaction).await {
        Ok(done) => done,
        Err(answer) => (plan.appends(), answer),
    }
}

async fn try_write(
    process: &Process,
    plan: &Plan,
    transaction: Uuid,
) -> Result<(Vec<Operation>, Answer), Answer> {
    let ended = |error: WriteError<Schedule>| failed(&error);
    let on = |seen: &Snapshot| plan.on(seen).map_err(Answer::Refused);
    let metadata = metadata(transaction);
    if !plan.holds {
        let (requests, operations) = on(&process.projections().snapshot())?;
        let outcome = process.node.execute(requests, metadata, DEADLINE).await.map_err(ended)?;
        let emitted = outcome.emitted.iter().sum();
        let (versions, positions) = (outcome.versions, outcome.positions);
        return Ok((operations, Answer::Stored { versions, emitted, positions }));
    }
    let mut write = process.node.begin(metadata);
    let held = plan.lists.iter().map(|(_, id)| (AggregateId::Rotation(*id), None)).collect();
    let memory = tokio::time::timeout(DEADLINE, write.hold(&held)).await;
    let late = || Answer::Refused("it took too long".to_owned());
    let after: Positions = memory.map_err(|_| late())?.map_err(ended)?;
    if !wait_for(process, &after, DEADLINE).await {
        return Err(late());
    }
    let (requests, operations) = on(&process.projections().snapshot())?;
    let decided = write.decide(requests, DEADLINE).await.map_err(ended)?;
    let positions = write.commit(DEADLINE).await.map_err(ended)?.positions;
    let emitted = decided.emitted.iter().sum();
    Ok((operations, Answer::Stored { versions: decided.versions, emitted, positions }))
}

/// Reads all lists as of one timestamp. Returns `None` if that timestamp cannot be closed in time.
pub(crate) async fn look(process: Process, lists: Vec<RotationId>) -> Option<Vec<Operation>> {
    let at = process.projections().snapshot().newest();
    if process.node.is_in_future(at) {
        // The timestamp came from a clock that was ahead.
        return None;
    }
    let closed = process.node.timestamp_barrier(at, DEADLINE).await.ok()?;
    if !wait_for(&process, &closed, DEADLINE).await {
        return None;
    }
    if process.projections().snapshot().newest().microseconds() - at.microseconds()
        > WRONG_CLOCK_MICROSECONDS
    {
        // Such a timestamp has arrived meanwhile. Reading as of `at` would hide its change, but show later ones.
        return None;
    }
    let seen = process.projections().as_of_lately(at, &|| false).ok()??;
    let list = |(number, id)| Some(Operation::List(number, read(&seen, id).ok()?));
    lists.into_iter().enumerate().map(list).collect()
}
