//! Inserts of legs with client-chosen ids. If several nodes insert the same id into different aggregates, at most one of
//! them may succeed.

use std::time::Duration;

use futures::future::join_all;
use rotabase_engine::schedule::{Carrier, Command, FlightNumber, Leg, LegId};
use rotabase_queries::projection::{LegIdChanges, Snapshot, key_lock_aggregate};
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{KeyLocks, Outcome};
use uuid::Uuid;

use super::{Contender, Written, catch_up, refused, write_failed};
use crate::clients::{DEADLINE, World, metadata, requests};
use crate::host::Process;
use crate::random::SeededRandom;
use crate::workload::Statement;

/// The carrier of the contested legs. No other workload uses it.
const CARRIER: &str = "KY";

/// The flights over which the legs are spread. Open legs of different flights belong to different aggregates.
const FLIGHTS: u64 = 24;

fn carrier() -> Carrier {
    CARRIER.parse().expect("a carrier")
}

pub(super) async fn race(contender: Contender<'_>) {
    let Contender { world, random } = contender;
    let id = LegId(random.uuid());
    let attempt = |_| {
        let mut leg = Leg { id, ..world.workload.leg(random) };
        let number = FlightNumber::new(1 + random.below(FLIGHTS).cast_signed());
        leg.designator.flight.carrier = carrier();
        leg.designator.flight.number = number.expect("a flight number");
        let statement = vec![(leg.flight(), Command::ScheduleOpenLeg(Box::new(leg)))];
        let pause = contender.pause();
        contender.write(move |process, transaction| insert(process, transaction, statement, pause))
    };
    let stored = join_all((0..2 + random.below(2)).map(attempt)).await;
    if stored.into_iter().filter(|stored| *stored).count() > 1 {
        world.history.wrong(format!("two inserts of leg {id} were acknowledged"));
    }
}

/// Inserts legs with new ids into several rotations, which the other clients change too.
pub(crate) async fn insert_keyed(world: &World, random: &SeededRandom) {
    let statement = (0..2 + random.below(2)).map(|_| world.workload.add_leg(random)).collect();
    let work = |process, transaction| insert(process, transaction, statement, Duration::ZERO);
    Contender { world, random }.write(work).await;
}

/// Inserts legs with client-chosen ids, and retries when a leader change interrupts the wait for the key locks.
async fn insert(
    process: Process,
    transaction: Uuid,
    statement: Statement,
    pause: Duration,
) -> Written {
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
        let locking = write.lock_keys(KeyLocks::new(ids.keys(), key_lock_aggregate));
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
        catch_up(&process, &positions).await?;
        if ids.first_taken(&process.projections().snapshot()).map_err(refused)?.is_some() {
            return Err(refused("the leg id is taken"));
        }
        tokio::time::sleep(pause).await;
        let outcome = write.commit(DEADLINE).await.map_err(write_failed)?;
        return Ok(Outcome { emitted: decided.emitted, ..outcome });
    }
}

/// Finds duplicates that the clients cannot detect, because the outcome of one insert was unknown.
pub(super) fn check(snapshot: &Snapshot) -> Result<(), String> {
    let hidden = snapshot.hidden_legs(usize::MAX).map_err(|error| error.to_string())?;
    let duplicate = hidden.iter().map(|it| it.hidden.leg).find(|leg| leg.carrier() == carrier());
    duplicate.map_or(Ok(()), |leg| Err(format!("two legs have the id {}", leg.id)))
}
