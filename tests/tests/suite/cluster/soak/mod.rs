//! The soak test, which runs every kind of statement at once on a cluster and a replica. `tests/soak/README.md` describes
//! its checks and scripts.

mod client;
mod connection;
mod coverage;
mod deployment;
mod operations;
mod script;
mod state;
mod workload;

use std::sync::Arc;
use std::time::{Duration, Instant};

use rotabase_test_size::sized;
use rotabase_tests::command;
use rotabase_tests::server::DEADLINE;

use deployment::Deployment;
use state::{FOUNDERS, JOINED, Phase, REPLICA, RESTORED, State};
use workload::Workload;

/// The minimum duration of the load without `SOAK_SECONDS`.
const SECONDS_DEFAULT: u64 = 3;

/// The number of seeds that choose a workload.
const SEEDS: u32 = 3;

#[test]
#[ignore = "slow"]
fn survives_with_one_worker() {
    coverage::assert_complete(&soak(Workload::complete(1), duration()).covered());
}

#[test]
#[ignore = "slow"]
fn survives_with_two_workers() {
    coverage::assert_complete(&soak(Workload::complete(2), duration()).covered());
}

/// `SOAK_SEED` selects a single seed. Otherwise, the seeds share the duration.
#[test]
#[ignore = "slow"]
fn survives_the_workloads_that_seeds_choose() {
    let (seeds, duration) = match std::env::var("SOAK_SEED") {
        Ok(seed) => (vec![seed.parse().expect("SOAK_SEED is a whole number")], duration()),
        Err(_) => ((0..sized(1, SEEDS).into()).collect(), duration() / SEEDS),
    };
    for seed in seeds {
        let workload = Workload::draw(seed);
        println!("SOAK_SEED={seed}: {:?}", workload.shape);
        soak(workload, duration);
    }
}

fn duration() -> Duration {
    let seconds = std::env::var("SOAK_SECONDS")
        .map_or(SECONDS_DEFAULT, |it| it.parse().expect("SOAK_SECONDS is a whole number"));
    Duration::from_secs(seconds)
}

/// Runs all stages, and returns their statistics.
fn soak(workload: Workload, duration: Duration) -> Arc<State> {
    let mut deployment = Deployment::start(workload);
    let state = Arc::clone(&deployment.state);
    deployment.complete("the setup is stored", DEADLINE, client::set_up(Arc::clone(&state)));
    run_load(&mut deployment, duration);

    // The log grows with the duration, and so does the time that it takes to read all of it.
    let timeout = 2 * DEADLINE + duration / 2;
    deployment.restore(timeout);
    deployment.complete("the servers are equal", timeout, operations::compare(Arc::clone(&state)));
    deployment.terminate(&[RESTORED]);

    // The first servers stop under load, and the last ones without a quorum.
    state.enter(Phase::Shutdown);
    let before = state.successes();
    client::spawn_all(&mut deployment);
    deployment.wait_until("the load resumes", DEADLINE, |_| state.successes() > before + 50);
    deployment.terminate(&[FOUNDERS[0], REPLICA]);
    state.enter(Phase::Idle);
    deployment.terminate(&[FOUNDERS[1], FOUNDERS[2], JOINED]);
    let data = deployment.data(JOINED);
    deployment.complete("the new node's data is verified", timeout, async move {
        operations::rotabase(&["verify", "--data", command::text(&data)], timeout).await;
    });
    deployment.assert_workers();
    state
}

/// Runs the clients, the backups and the join. Lasts beyond `duration` until each client has completed its script.
fn run_load(deployment: &mut Deployment, duration: Duration) {
    let (state, began) = (Arc::clone(&deployment.state), Instant::now());
    let clients = client::spawn_all(deployment);
    let backups =
        operations::back_up_repeatedly(Arc::clone(&state), deployment.backup(), duration / 20);
    deployment.spawn(backups);
    // The tasks have their own deadlines.
    deployment.wait_until("half time", Duration::MAX, |_| began.elapsed() >= duration / 2);
    deployment.join(2 * DEADLINE + duration / 2);
    deployment.wait_until("all scripts complete", Duration::MAX, |_| {
        began.elapsed() >= duration && state.clients_with_a_round() == clients
    });
    state.enter(Phase::Idle);
    deployment.wait_for_tasks("the load ends");
    let ending = operations::wait_for_sessions_to_end(Arc::clone(&state));
    deployment.complete("the sessions end", 2 * DEADLINE, ending);
}
