//! Runs the model against three nodes and a read replica, while one of them fails.
//!
//! ```text
//! workload, definition ──▶ round ──▶ operation ──▶ servers
//!                            └──▶ history ──▶ check (orders) ──▶ wrong answers
//! ```
//!
//! Each round has one fault, and ends with a snapshot from which the next one starts. The checks use only the measured
//! times of requests and responses, so a slow host causes more errors but no wrong answer.
//!
//! A fault is a kill, a pause, a partition, a full disk (`disk_reserve`), or a new node that replaces an old one. The
//! other nodes then change rows, and a time zone, a role or a view, while the failed server's clients read and write
//! them. The test omits write nodes, subscriptions, position tokens, passwords, grants and simultaneous faults.
//!
//! # Checks
//!
//! A serial order that respects real time must explain the stored writes. Every other response must be a retryable
//! error, or match a state of such an order:
//!
//! | Response | The state includes |
//! | --- | --- |
//! | Refusal, write without an effect, `strong` read, default read on a member | Every write acknowledged before the request |
//! | Derived UTC offset | Every such write that changed the zone |
//! | `session` read | Every write that this server has acknowledged in the round |
//! | Login, a member's `pg_roles` | The same, and every write acknowledged before the server joined |
//! | `eventual` read | Any writes that began before the response |
//! | `eventual` read after `/readyz?max_lag=1` returned 200 | Every write acknowledged a second earlier |
//! | `AS OF` | Every write acknowledged before the timestamp, and none that began after it |
//!
//! Reads outside a transaction are checked row by row. If their bound lies before the round, any earlier version of a
//! row passes. A wrong response is printed with the writes of its round, and the run continues.
//!
//! READ COMMITTED transactions add to one row while the fault begins. Any round can lose locks, so such a transaction
//! may get 40001, but only if one of its own rows has changed. The count of one of its writes is final only at COMMIT,
//! unless it is zero.
//!
//! The other nodes must respond to writes during every fault, and the failed server to a `strong` read afterwards. A
//! run also fails if it stored no write during some kind of fault, or if 30 faults leave a kind of request without any
//! response.

mod check;
mod definition;
mod operation;
mod orders;
mod round;
mod servers;
mod snapshot;
mod workload;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Instant, SystemTime};

use super::generator::{LEG_IDS, ROTATION_IDS};
use super::sql::Ids;
use super::statement::Label;
use super::{Failure, selected_seeds, with_replay};
use crate::net::Net;
use crate::random::SplitMix;
use check::Checker;
use operation::KINDS;
use round::Round;
use servers::{Fault, Servers};
use snapshot::Snapshot;

/// The faults of ten consecutive rounds, which draw them in a random order.
const FAULTS: [Fault; 10] = {
    use Fault::*;
    [Kill, Kill, Kill, Pause, Pause, Partition, Partition, Partition, FullDisk, Join]
};

/// The number of faults from which a run must have checked every kind of answer.
const FAULTS_FOR_ALL_KINDS: u32 = 30;

/// The number of seeds that run at once. A cluster mostly waits for timeouts, so four fit on two cores.
const CLUSTERS_MAX: usize = 4;

struct Run {
    seed: u64,
    servers: Servers,
    ids: Arc<Ids>,
    checker: Checker,
    last_label: Label,
    /// The number of writes that both began and were stored during each kind of fault.
    progress: BTreeMap<Fault, usize>,
    /// The number of checked answers of each of the [`KINDS`].
    answers: BTreeMap<&'static str, usize>,
    wrong_answers: Vec<Failure>,
}

/// Runs `faults` rounds of each selected seed, each against a new cluster.
///
/// # Panics
///
/// If a seed fails, once the seeds that run beside it have ended.
pub fn run_seeds(faults: u32) {
    let seeds: Vec<u64> = selected_seeds(0..1).collect();
    for seeds in seeds.chunks(CLUSTERS_MAX) {
        let threads: Vec<_> = seeds.iter().map(|seed| (*seed, spawn(*seed, faults))).collect();
        let mut failures = Vec::new();
        for (seed, thread) in threads {
            let result = thread.join().unwrap_or_else(|_| Err("the seed panicked".to_owned()));
            failures.extend(result.err().map(|failure| with_replay(&failure, seed)));
        }
        assert!(failures.is_empty(), "{}", failures.join("\n\n"));
    }
}

/// A seed blocks its thread, so its runtime needs a worker thread for the clients.
fn spawn(seed: u64, faults: u32) -> JoinHandle<Result<(), Failure>> {
    let thread = std::thread::Builder::new().name(format!("seed {seed}"));
    let spawned = thread.spawn(move || {
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).enable_all().build().expect("a runtime");
        runtime.block_on(run(seed, faults))
    });
    spawned.expect("a thread")
}

async fn run(seed: u64, faults: u32) -> Result<(), Failure> {
    let net = Net::new().expect("root can create network namespaces");
    let random = SplitMix::new(seed);
    let [legs, rotations] = [LEG_IDS, ROTATION_IDS].map(|count| {
        let mut ids: Vec<String> = (0..count).map(|_| random.uuid().to_string()).collect();
        // Model ids must sort as the UUIDs do.
        ids.sort();
        (0..).zip(ids).collect()
    });
    let mut run = Run {
        seed,
        servers: Servers::start(net),
        ids: Arc::new(Ids { legs, rotations, ..Ids::default() }),
        checker: Checker::default(),
        last_label: 0,
        progress: BTreeMap::new(),
        answers: KINDS.map(|kind| (kind, 0)).into(),
        wrong_answers: Vec::new(),
    };
    let result = run.rounds(&random, faults).await;
    run.report(&format!("writes during faults: {:?}\nanswers: {:?}", run.progress, run.answers));
    let failures: Vec<Failure> = run.wrong_answers.into_iter().chain(result.err()).collect();
    if !failures.is_empty() {
        return Err(format!("{}\n\nMODEL_FAULTS={faults}", failures.join("\n")));
    }
    run.servers.verify();
    Ok(())
}

impl Run {
    async fn rounds(&mut self, random: &SplitMix, faults: u32) -> Result<(), Failure> {
        let (mut remaining, began) = (Vec::new(), SystemTime::now());
        let mut previous_start = began;
        for number in 0..faults {
            if remaining.is_empty() {
                remaining = FAULTS.to_vec();
                snapshot::remove_unmodelled(&self.servers.any_member(), number).await?;
            }
            let fault = remaining.swap_remove(random.index(remaining.len()));
            let since = std::mem::replace(&mut previous_start, SystemTime::now());
            // Each round has its own generator, so the winner of one race does not shift all later random choices.
            let result = self.round(&SplitMix::new(random.roll()), number, fault, since).await;
            result.map_err(|failure| format!("round {number}, {fault:?}: {failure}"))?;
        }
        for number in self.servers.all() {
            let end =
                Snapshot::read(&self.servers.address(number), &self.ids, faults, began).await?;
            self.checker.check_end(&end).map_err(|it| format!("server {number}: {it}"))?;
        }
        // A cluster that rejected every request would pass all other checks.
        if let Some((fault, _)) = self.progress.iter().find(|it| *it.1 == 0) {
            return Err(format!("no write was stored during a fault of the kind {fault:?}"));
        }
        match self.answers.iter().find(|it| *it.1 == 0 && faults >= FAULTS_FOR_ALL_KINDS) {
            Some((kind, _)) => Err(format!("no {kind} got an answer")),
            None => Ok(()),
        }
    }

    /// Runs and checks one round. Its snapshot lists the changes after `since`.
    async fn round(
        &mut self,
        random: &SplitMix,
        number: u32,
        fault: Fault,
        since: SystemTime,
    ) -> Result<(), Failure> {
        let began = Instant::now();
        let history = Round::new(self, random, number).run(fault).await?;
        // Reading from the failed server also shows that it has recovered.
        let victim = self.servers.address(history.victim);
        let end = Snapshot::read(&victim, &self.ids, number, since).await?;
        let stored = history.operations.iter().filter(|it| {
            end.labels.contains(&it.label)
                && history.fault.contains(&it.started)
                && history.fault.contains(&it.ended)
        });
        *self.progress.entry(fault).or_default() += stored.count();
        for operation in history.operations.iter().filter(|it| it.is_answered()) {
            *self.answers.entry(operation.plan.kind()).or_default() += 1;
        }
        let title = format!("round {number}, {fault:?} of server {}", history.victim);
        let [from, to] = [history.fault.start, history.fault.end].map(|it| it - began);
        self.report(&format!("{title} from {from:.2?} to {to:.2?} of {:.2?}", began.elapsed()));
        let lines = history.operations.iter().map(|it| it.describe(history.began, &self.ids));
        self.servers.save(&format!("round{number}.txt"), &lines.collect::<Vec<_>>().join("\n"));
        for finding in self.checker.check(history, end, &self.ids) {
            self.report(&format!("WRONG: {}\n{}", finding.summary, finding.evidence));
            self.wrong_answers.push(format!("{title}: {}", finding.summary));
        }
        self.servers.check_processes()
    }

    fn report(&self, text: &str) {
        println!("seed {}: {text}", self.seed);
    }
}
