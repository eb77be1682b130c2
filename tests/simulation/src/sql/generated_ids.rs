//! Checks that a generated leg id is stored once, if a client passes it on before its transaction has committed.
//!
//! The two legs are in different rotations, so only the check of their id connects the transactions.

use futures::future::join;
use tokio::time::sleep;

use super::session::{OpenSession, SUPERUSER};
use super::{commit_fault, lag};
use crate::host::Role;
use crate::{Simulation, Thresholds};

/// The number of ids for which two transactions compete.
const RACES: usize = 3;

/// Runs the races. The first has no fault, and a cluster changes a leader during the others.
pub(super) async fn check(simulation: &Simulation) -> Result<(), String> {
    for number in 0..RACES {
        race(simulation, number).await?;
        simulation.conditions.clear();
    }
    Ok(())
}

fn insert_leg(id: &str, rotation: &str, flight: usize) -> String {
    format!(
        "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, \
         departure_airport, arrival_airport, departure_time, arrival_time) \
         VALUES ({id}, '{rotation}', 'RB', {flight}, '2027-06-01', 'FRA', 'MUC', \
         '2027-06-01 08:00Z', '2027-06-01 09:00Z') RETURNING id"
    )
}

async fn race(simulation: &Simulation, number: usize) -> Result<(), String> {
    let Simulation { world, conditions, random, .. } = simulation;
    let members = world.processes(Role::Member);
    let [owner, rival] =
        [(); 2].map(|()| OpenSession::new(world, random.pick(&members), SUPERUSER));
    let [own, other] = [(); 2].map(|()| random.uuid().to_string());

    let shown = async {
        owner.run(format!("INSERT INTO rotations (id) VALUES ('{own}'), ('{other}')")).await?;
        owner.run("BEGIN").await?;
        owner.run(insert_leg("DEFAULT", &own, 9000 + 2 * number)).await
    };
    let id = match shown.await {
        Ok(rows) => rows[0][0].clone().ok_or("a generated id is null")?,
        // The fault of the previous race can outlast it.
        Err(error) if number > 0 && error.is_outage() => return Ok(()),
        Err(error) => return Err(format!("a healthy node generates no leg id: {error:?}")),
    };

    let has_fault = number > 0 && members.len() > 1;
    let injecting = async {
        if has_fault && random.chance(500) {
            commit_fault::transfer_at_any_step(world, conditions, owner.node_id, random).await;
        } else if has_fault {
            lag::isolate_briefly(simulation, owner.node_id).await;
        }
    };
    let committing = async {
        sleep(random.milliseconds(0, 40)).await;
        owner.run("COMMIT").await
    };
    let inserting = rival.run(insert_leg(&format!("'{id}'"), &other, 9001 + 2 * number));
    let (results, ()) = join(join(committing, inserting), injecting).await;

    let errors: Vec<_> =
        [&results.0, &results.1].into_iter().filter_map(|it| it.as_ref().err()).collect();
    // Two writes can fill a shrunk queue.
    let has_small_queues = simulation.options.thresholds == Thresholds::Shrunk;
    match errors[..] {
        [error] if error.sqlstate == "23505" => Ok(()),
        _ if has_small_queues && errors.iter().any(|it| it.sqlstate == "53300") => Ok(()),
        _ if has_fault && errors.iter().any(|it| it.is_outage()) => Ok(()),
        _ => Err(format!("two inserts of the generated leg id {id} got {results:?}")),
    }
}
