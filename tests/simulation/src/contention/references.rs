//! One node assigns a rotation to an airplane while another deletes the rotation. No assignment may outlive it.
//!
//! Each race has a new rotation, and only the deletion removes its assignments. A dangling assignment therefore stays until
//! the final check.

use std::time::Duration;

use rotabase_engine::schedule::{AggregateId, Command, Registration, RotationId, Schedule};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::references::References;
use rotabase_raft::{Outcome, Request};
use uuid::Uuid;

use super::{Contender, Written, read_newest, refused, write_failed};
use crate::clients::{DEADLINE, World, metadata};
use crate::host::Process;

/// The airplanes that get the rotations. No other workload uses them.
const AIRPLANES: [&str; 3] = ["D-REFA", "D-REFB", "D-REFC"];

pub(super) fn airplanes() -> [Registration; 3] {
    AIRPLANES.map(|registration| registration.parse().expect("a registration"))
}

pub(super) async fn race(contender: Contender<'_>) {
    let rotation = RotationId(contender.random.uuid());
    let id = AggregateId::Rotation(rotation);
    let store = |requests: Vec<Request<Schedule>>| {
        contender.write_on(World::member_processes, |process, transaction| async move {
            let stored = process.node.execute(requests, metadata(transaction), DEADLINE).await;
            stored.map_err(write_failed)
        })
    };
    if !store(vec![Request::new(id, Command::CreateRotation(None))]).await {
        return;
    }
    let assign = || {
        let airplane = AggregateId::Airplane(*contender.random.pick(&airplanes()));
        let add = Request::new(airplane, Command::AddRotation(rotation));
        store(vec![add, Request::new(id, Command::RequireRotation)])
    };
    let pause = contender.pause();
    let delete = contender.write(|process, transaction| delete(process, transaction, id, pause));
    futures::future::join3(assign(), delete, assign()).await;
}

/// Deletes a rotation from a snapshot that shows no assignment, so the cascade has to find all of them.
async fn delete(process: Process, transaction: Uuid, id: AggregateId, pause: Duration) -> Written {
    let mut write = process.node.begin(metadata(transaction));
    let references = References::of_commands([(id, &Command::RemoveRotation)].into_iter());
    let remove = vec![Request::new(id, Command::RemoveRotation)];
    let mut emitted = write.decide(remove, DEADLINE).await.map_err(write_failed)?.emitted;
    read_newest(&process).await?;
    let cascade = references.cascade(&process.projections().snapshot()).map_err(refused)?;
    let cascade = cascade.into_iter().map(|it| Request::new(it.id, it.command)).collect();
    emitted.extend(write.decide(cascade, DEADLINE).await.map_err(write_failed)?.emitted);
    tokio::time::sleep(pause).await;
    Ok(Outcome { emitted, ..write.commit(DEADLINE).await.map_err(write_failed)? })
}

pub(super) fn check(snapshot: &Snapshot) -> Result<(), String> {
    for airplane in airplanes() {
        for assigned in snapshot.rotations_of_airplane(airplane).map_err(|it| it.to_string())? {
            let rotation = assigned.rotation;
            if snapshot.rotation(rotation).map_err(|it| it.to_string())?.is_none() {
                return Err(format!("airplane {airplane} flies the deleted rotation {rotation}"));
            }
        }
    }
    Ok(())
}
