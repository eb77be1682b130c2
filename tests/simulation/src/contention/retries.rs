//! Several nodes submit changes with one idempotency key, concurrently and as later retries. At most one may commit.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use rotabase_engine::entry::Metadata;
use rotabase_engine::schedule::{Carrier, Command, FlightNumber, Leg, LegId};
use rotabase_queries::projection::{IdempotencyKey, Snapshot, key_lock_aggregate};
use rotabase_raft::{KeyLocks, Outcome, Request};
use uuid::Uuid;

use super::{Contender, Written, catch_up, refused, write_failed};
use crate::clients::{DEADLINE, metadata};
use crate::host::Process;

/// The carrier of the inserted legs. No other workload uses it.
const CARRIER: &str = "ID";

/// The flights over which the legs are spread. Attempts with one key usually write to different shards.
const FLIGHTS: u64 = 24;

/// The number of attempts that follow the concurrent ones if none was acknowledged.
const RETRIES_MAX: usize = 3;

fn carrier() -> Carrier {
    CARRIER.parse().expect("a carrier")
}

/// Returns the key of the attempt that inserted a leg. The upper half of the leg's id determines it.
fn key_of(leg: LegId) -> IdempotencyKey {
    IdempotencyKey { role: String::new(), key: format!("{:x}", leg.0.as_u64_pair().0) }
}

pub(super) async fn race(contender: Contender<'_>) {
    let Contender { world, random } = contender;
    let key = random.uuid().as_u64_pair().0;
    let leg = |_| {
        let id = LegId(Uuid::from_u64_pair(key, random.uuid().as_u64_pair().1));
        let mut leg = Leg { id, ..world.workload.leg(random) };
        let number = FlightNumber::new(1 + random.below(FLIGHTS).cast_signed());
        leg.designator.flight.carrier = carrier();
        leg.designator.flight.number = number.expect("a flight number");
        leg
    };
    let attempt = || {
        // An attempt with several legs usually needs two-phase commit.
        let legs: Vec<Leg> = (0..=random.below(3)).map(leg).collect();
        let pause = contender.pause();
        contender.write(move |process, transaction| insert(process, transaction, legs, pause))
    };
    let concurrent = join_all((0..=random.below(3)).map(|_| attempt())).await;
    let mut acknowledged = concurrent.into_iter().filter(|stored| *stored).count();
    // The client cannot distinguish a lost response from a failure, so it retries at least once.
    for _ in 0..RETRIES_MAX {
        acknowledged += usize::from(attempt().await);
        if acknowledged > 0 {
            break;
        }
    }
    if acknowledged > 1 {
        world
            .history
            .wrong(format!("{acknowledged} changes with the key {key:x} were acknowledged"));
    }
}

/// Inserts legs unless their key is used.
async fn insert(process: Process, transaction: Uuid, legs: Vec<Leg>, pause: Duration) -> Written {
    let key = key_of(legs[0].id);
    let keyed = Metadata { idempotency_key: Some(key.key.clone()), ..metadata(transaction) };
    let mut write = process.node.begin(keyed);
    let request = |leg: Leg| Request::new(leg.flight(), Command::ScheduleOpenLeg(Box::new(leg)));
    let requests = legs.into_iter().map(request).collect();
    let decided = write.decide(requests, DEADLINE).await.map_err(write_failed)?;
    let locking = write.lock_keys(KeyLocks::new([key.lock_hash()], key_lock_aggregate));
    let locked = tokio::time::timeout(DEADLINE, locking).await.map_err(refused)?;
    catch_up(&process, &locked.map_err(write_failed)?).await?;
    if !process.projections().snapshot().key_uses(&key, 1).map_err(refused)?.is_empty() {
        return Err(refused("the idempotency key is used"));
    }
    tokio::time::sleep(pause).await;
    let outcome = write.commit(DEADLINE).await.map_err(write_failed)?;
    Ok(Outcome { emitted: decided.emitted, ..outcome })
}

/// Checks that each stored leg belongs to the only use of its key. This covers attempts whose outcome was unknown.
pub(super) fn check(snapshot: &Snapshot) -> Result<(), String> {
    let mut keys = BTreeSet::new();
    for flight in snapshot.flights_of_carrier(carrier()).map_err(|error| error.to_string())? {
        for row in snapshot.legs_of_flight(flight).map_err(|error| error.to_string())? {
            let key = key_of(row.leg.id);
            if !keys.insert(key.key.clone()) {
                continue;
            }
            let uses = snapshot.key_uses(&key, usize::MAX).map_err(|error| error.to_string())?;
            if uses.len() != 1 {
                return Err(format!("the idempotency key {} has these uses: {uses:?}", key.key));
            }
        }
    }
    Ok(())
}
