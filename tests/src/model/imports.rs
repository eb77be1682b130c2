//! Several clients load the same SSIM file at once, before and after a planner changes the designators of its legs.

use std::collections::BTreeSet;

use futures::future::join_all;

use super::Failure;
use super::client::Client;
use super::deployment::{Deployment, Topology};
use super::harness::ssim_file;
use crate::random::SplitMix;

const CLIENTS: usize = 3;

/// The legs in each file.
const FILE_LEGS: usize = 2;

/// Runs `rounds` rounds of a seed against a new database. Each round loads a flight of its own.
pub async fn run(topology: Topology, seed: u64, rounds: u32) -> Result<(), Failure> {
    let (random, deployment) = (SplitMix::new(seed), Deployment::start(topology));
    let clients = deployment.connect(CLIENTS).await?;
    for flight in 1..=rounds {
        let result = run_round(&clients, &random, flight).await;
        result.map_err(|failure| format!("FAILURE: {topology:?}, flight {flight}: {failure}"))?;
    }
    drop(clients);
    deployment.verify()
}

async fn run_round(clients: &[Client], random: &SplitMix, flight: u32) -> Result<(), Failure> {
    let planner = random.pick(clients);
    let in_file = format!("carrier = 'RB' AND flight_number = {flight}");
    let mut first_ids = None;
    // All rounds use the same slots.
    let mut option = "(PARTIAL, KEEP 'all')";
    for generation in 1..=3 {
        load(&clients[..=random.index(CLIENTS)], flight, option).await?;
        let legs = check(planner, &in_file).await?;
        let first = first_ids.get_or_insert_with(|| legs.clone());
        if *first != legs {
            return Err(format!("OVERWRITE has replaced the legs {first:?} with {legs:?}"));
        }
        let set = match random.below(3) {
            0 => "carrier = 'XR'".to_owned(),
            _ => format!("flight_number = {}", 1000 * generation + flight),
        };
        let leg = random.pick(&legs);
        if random.chance(500) {
            let rotation = random.uuid();
            planner.query(&format!("INSERT INTO rotations (id) VALUES ('{rotation}')")).await?;
            let assign = format!("UPDATE legs SET rotation_id = '{rotation}' WHERE id = '{leg}'");
            planner.query(&assign).await?;
        }
        planner.query(&format!("UPDATE legs SET {set} WHERE id = '{leg}'")).await?;
        option = "(PARTIAL, OVERWRITE)";
    }
    Ok(())
}

/// Loads a file on all given connections at once. Every load must succeed.
async fn load(clients: &[Client], flight: u32, option: &str) -> Result<(), Failure> {
    let sql = format!("COPY ssim FROM STDIN {option}");
    for result in join_all(clients.iter().map(|it| it.copy(&sql, ssim_file(flight)))).await {
        result.map_err(|error| format!("{sql} on {} clients failed: {error:?}", clients.len()))?;
    }
    Ok(())
}

/// Checks that the file's legs exist, and that all legs have different ids. Returns the file's leg ids.
async fn check(client: &Client, in_file: &str) -> Result<Vec<String>, Failure> {
    let column = async |sql: &str| -> Result<Vec<String>, Failure> {
        Ok(client.query(sql).await?.into_iter().flatten().flatten().collect())
    };
    let loaded =
        column(&format!("SELECT id FROM legs WHERE {in_file} ORDER BY leg_sequence")).await?;
    if loaded.len() != FILE_LEGS {
        return Err(format!("the load stored the legs {loaded:?}"));
    }
    let all: BTreeSet<String> = column("SELECT id FROM legs").await?.into_iter().collect();
    let counted = column("SELECT count(*) FROM legs").await?;
    if counted != [all.len().to_string()] {
        return Err(format!("count(*) is {counted:?}, but the ids are {all:?}"));
    }
    Ok(loaded)
}
