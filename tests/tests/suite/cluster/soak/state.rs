//! The state that the tasks of a soak test share: the phase, the servers' addresses and the statistics.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tokio::sync::watch;

/// The numbers of the nodes that run from the start.
pub(super) const FOUNDERS: [usize; 3] = [1, 2, 3];
/// The number of the node that joins under load.
pub(super) const JOINED: usize = 4;
/// The number of the read replica.
pub(super) const REPLICA: usize = 5;
/// The number of the server that is restored from the backup.
pub(super) const RESTORED: usize = 6;

pub(super) fn server_name(number: usize) -> String {
    match number {
        REPLICA => "replica".to_owned(),
        RESTORED => "restored".to_owned(),
        _ => format!("node{number}"),
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    /// The clients run, and no server may fail.
    #[default]
    Load,
    /// The clients disconnect.
    Idle,
    /// The clients run while servers stop, so only internal errors count.
    Shutdown,
}

/// The statistics of one client.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The number of times that the client has completed its script.
    pub(super) rounds: u64,
    pub(super) successes: u64,
    /// The labels of the statements that have succeeded in a complete round.
    pub(super) covered: BTreeSet<String>,
    /// The number of failed statements for each SQLSTATE.
    pub(super) errors: BTreeMap<String, u64>,
    pub(super) last_error: String,
    /// The location and the start of the statement in flight.
    pub(super) running: Option<(String, Instant)>,
    /// The duration and the line of the slowest statement.
    pub(super) slowest: (Duration, usize),
}

#[derive(Debug, Default)]
pub(super) struct State {
    /// The number of rotations for which the crowd competes.
    pub(super) rotations: u16,
    phase: watch::Sender<Phase>,
    /// The connection string of each server that has become ready.
    servers: Mutex<BTreeMap<usize, String>>,
    clients: Mutex<BTreeMap<String, Progress>>,
}

impl State {
    pub(super) fn new(rotations: u16) -> Self {
        Self { rotations, ..Self::default() }
    }

    pub(super) fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    pub(super) fn enter(&self, phase: Phase) {
        self.phase.send_replace(phase);
    }

    /// Waits for [`Phase::Idle`].
    pub(super) async fn idle(&self) {
        self.phase.subscribe().wait_for(|it| *it == Phase::Idle).await.unwrap();
    }

    /// Sleeps for `duration`, or until [`Phase::Idle`].
    pub(super) async fn pause(&self, duration: Duration) {
        let _ = tokio::time::timeout(duration, self.idle()).await;
    }

    pub(super) fn add_server(&self, number: usize, conninfo: String) {
        self.servers.lock().unwrap().insert(number, conninfo);
    }

    pub(super) fn servers(&self) -> BTreeMap<usize, String> {
        self.servers.lock().unwrap().clone()
    }

    pub(super) fn record(&self, client: &str, change: impl FnOnce(&mut Progress)) {
        change(self.clients.lock().unwrap().entry(client.to_owned()).or_default());
    }

    pub(super) fn successes(&self) -> u64 {
        self.clients.lock().unwrap().values().map(|it| it.successes).sum()
    }

    pub(super) fn clients_with_a_round(&self) -> usize {
        self.clients.lock().unwrap().values().filter(|it| it.rounds > 0).count()
    }

    pub(super) fn covered(&self) -> BTreeSet<String> {
        self.clients.lock().unwrap().values().flat_map(|it| it.covered.clone()).collect()
    }

    /// Describes the progress of each client. `in_detail` adds its last error and its statement in flight.
    pub(super) fn report(&self, in_detail: bool) -> String {
        let mut text = String::new();
        for (name, progress) in &*self.clients.lock().unwrap() {
            let Progress { rounds, successes, errors, slowest: (time, line), .. } = progress;
            let _ = writeln!(
                text,
                "{name}: {rounds} rounds, {successes} statements, slowest {time:.1?} in line {line}, errors {errors:?}"
            );
            if in_detail && let Some((location, began)) = &progress.running {
                let _ = writeln!(text, "    running for {:.1?}: {location}", began.elapsed());
            }
            if in_detail && !errors.is_empty() {
                let _ = writeln!(text, "    last error: {}", progress.last_error);
            }
        }
        text
    }
}
