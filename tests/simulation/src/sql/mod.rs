//! The SQL mode: real sessions run rounds of competing transactions, which the SQL model plans and checks.
//!
//! A round has at most one fault. The cluster then heals and converges, so that every outcome is final, and the model
//! compares the responses with the stored rows. Only a [lagging](lag) node stays behind, until the next round has begun.

mod commit_fault;
mod generated_ids;
mod lag;
mod privileges;
mod rehearsals;
mod round_trips;
mod session;
mod strong_reads;

use std::time::Duration;

use futures::future::{join_all, join3};
use rotabase_database::internal::record_rehearsals;
use rotabase_raft::type_config::NodeId;
use rotabase_tests::model::simulated::{
    Incident, Incidents, Round, Rounds, SessionKind, SessionResult, TextRows, Workload,
};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::faults::{Fault, FaultInjector};
use crate::host::{Process, Role};
use crate::{CONVERGENCE, Options, SeededRandom, Simulation, Thresholds, oracles};
use lag::Lag;
use session::Client;

/// One round in this many has one of [`FAULTS`]. Elections and restarts cost more than the round itself.
const ROUNDS_PER_FAULT: u32 = 7;

/// The share of a cluster's other rounds that have the fault at which their workload aims, per thousand.
const AIMED_FAULTS: u64 = 700;

/// The longest pause of a client that must meet a step of another client's commit.
const SHORT_PAUSE_MILLISECONDS: u64 = 3;

/// The number of failed setups that counts as a lack of progress.
const SETUPS_MAX: usize = 5;

/// The faults from which a round draws. Corruption is missing, because a corrupt node never converges.
const FAULTS: [Fault; 18] = [
    Fault::Loss,
    Fault::Duplication,
    Fault::Delay,
    Fault::OneWayPartition,
    Fault::Partition,
    Fault::Pause,
    Fault::ClockJump,
    Fault::Crash,
    Fault::TornWrite,
    Fault::PowerCut,
    Fault::SlowDisk,
    Fault::SyncError,
    Fault::WriteError,
    Fault::Flush,
    Fault::MoveShard,
    Fault::DiskLoss,
    Fault::LeaderCrash,
    Fault::LateRequests,
];

/// Returns the fault that opens the race at which a workload aims.
fn aimed_fault(workload: Workload, random: &SeededRandom) -> Option<Fault> {
    match workload {
        // A computed write waits for the entries that its node has, so lagging projections only delay it.
        Workload::StaleRows => Some(Fault::LaggingLog),
        Workload::KnownLegs => Some(Fault::LaggingProjections),
        Workload::StaleWrites => {
            Some(*random.pick(&[Fault::LaggingProjections, Fault::DeposedLeader]))
        }
        Workload::LostLocks => Some(Fault::TransferAtCommit),
        Workload::LargeWrites => Some(Fault::StallAfterDecision),
        Workload::AbsentIds
        | Workload::DeletedRotations
        | Workload::SnapshotOrder
        | Workload::OverflowedReads => Some(Fault::TransferBeforeDecision),
        _ => None,
    }
}

/// Whether the other sessions start only once the fault has stalled the first one.
fn stalls_decision(fault: Fault) -> bool {
    matches!(fault, Fault::TransferBeforeDecision | Fault::StallAfterDecision)
}

/// Waits until a flag is true.
async fn wait_for(flag: &watch::Sender<bool>) {
    flag.subscribe().wait_for(|is_set| *is_set).await.expect("the sender is borrowed");
}

/// One run of the SQL mode.
pub(crate) struct SqlRun<'a> {
    simulation: &'a Simulation,
    injector: &'a mut FaultInjector,
    rounds: Rounds,
    lag: Option<Lag>,
}

impl<'a> SqlRun<'a> {
    pub(crate) fn new(simulation: &'a Simulation, injector: &'a mut FaultInjector) -> Self {
        let Options { seed, sql_workload, .. } = simulation.options;
        Self { simulation, injector, rounds: Rounds::new(seed, sql_workload), lag: None }
    }

    /// Runs all rounds and the final checks. Returns the model with its counters.
    pub(crate) async fn run(mut self) -> Rounds {
        let world = &self.simulation.world;
        match self.run_rounds().await {
            Ok(()) => oracles::check_replicas(world),
            Err(failure) => world.history.wrong(failure),
        }
        self.rounds
    }

    async fn run_rounds(&mut self) -> Result<(), String> {
        record_rehearsals();
        self.settle().await?;
        if self.simulation.options.round_trips {
            round_trips::check(self.simulation).await?;
            return self.settle().await;
        }

        for step in 0..self.simulation.options.steps {
            let round = self.set_up().await?;
            self.simulation.tasks.note(format!("round {step}"));
            self.run_round(&round, self.draw_fault(step, round.workload)).await?;
        }
        if let Some(lag) = self.lag.take() {
            lag.end(self.simulation);
            self.settle().await?;
        }

        // These races do not depend on the workload.
        if self.simulation.options.sql_workload.is_none() {
            generated_ids::check(self.simulation).await?;
            self.settle().await?;
            privileges::check(self.simulation).await?;
            self.settle().await?;
            strong_reads::check(self.simulation).await?;
            self.settle().await?;
        }
        let entries = oracles::entries(&*self.serving_processes()[0].node.feed())?;
        rehearsals::check(&entries, self.rounds.counts()[0])
    }

    /// Restores the rows for the next round, and returns that round.
    async fn set_up(&mut self) -> Result<Round, String> {
        for _ in 0..SETUPS_MAX {
            let round = self.rounds.plan();
            if !round.is_setup {
                return Ok(round);
            }
            self.run_round(&round, None).await?;
        }
        Err("a healthy database rejects the transactions of a single client".to_owned())
    }

    fn draw_fault(&self, step: u32, workload: Workload) -> Option<Fault> {
        let Simulation { world, random, .. } = self.simulation;
        if step % ROUNDS_PER_FAULT == ROUNDS_PER_FAULT / 2 {
            let mut faults = FAULTS.to_vec();
            faults.retain(|it| !world.is_single_node || it.spares_lone_nodes());
            return Some(*random.pick(&faults));
        }
        if world.is_single_node || self.lag.is_some() {
            return None;
        }

        let aimed = aimed_fault(workload, random).filter(|_| random.chance(AIMED_FAULTS));
        aimed.or_else(|| match random.below(25) {
            0..5 => Some(Fault::TransferAtCommit),
            5..10 => Some(Fault::TransferBeforeDecision),
            10 => Some(Fault::StallAfterDecision),
            11..13 => Some(Fault::LaggingProjections),
            13..15 => Some(Fault::LaggingLog),
            15..17 => Some(Fault::DeposedLeader),
            _ => None,
        })
    }

    async fn run_round(&mut self, round: &Round, mut fault: Option<Fault>) -> Result<(), String> {
        let Simulation { world, conditions, tasks, options, .. } = self.simulation;
        let (terms, processes) = (self.terms(), world.member_processes());
        let ending_lag = self.lag.take_if(|_| !round.is_setup);
        if let Some(fault) = fault.take_if(|it| lag::FAULTS.contains(it)) {
            self.lag = Lag::begin(self.simulation, fault);
            self.injector.record(fault, self.lag.is_some());
        }

        let sessions = self.run_sessions(round, fault, ending_lag).await?;
        let has_losses =
            conditions.has_losses() || processes.into_iter().any(|it| !tasks.is_alive(it.life));
        self.settle().await?;

        let incidents = [
            (Incident::LeaderChange, terms != self.terms()),
            (Incident::BrokenConnection, has_losses),
            (Incident::DiskError, matches!(fault, Some(Fault::SyncError | Fault::WriteError))),
            (Incident::WrongClock, self.injector.counts().contains_key(&Fault::ClockJump)),
            (Incident::Lag, self.lag.is_some()),
            (Incident::SmallLimits, options.thresholds == Thresholds::Shrunk),
        ];
        let incidents: Incidents = incidents.into_iter().filter(|it| it.1).map(|it| it.0).collect();
        let stored = self.read_state(round).await?;
        self.rounds.check(round, &sessions, &stored, &incidents)
    }

    /// Returns the full nodes that do not lag behind the current round.
    fn serving_processes(&self) -> Vec<Process> {
        let mut processes = self.simulation.world.processes(Role::Member);
        processes.retain(|it| Some(it.life.node_id) != self.lag.as_ref().map(Lag::node_id));
        processes
    }

    /// Assigns each session to a node, and most of them to the `stale` one.
    fn clients(&self, round: &Round, fault: Option<Fault>, stale: Option<NodeId>) -> Vec<Client> {
        let random = &self.simulation.random;
        let processes = self.serving_processes();
        let is_stale = |process: &Process| Some(process.life.node_id) == stale;
        let pause = if round.is_setup { 0 } else { *random.pick(&[2, 15, 50]) };
        // Once a stale node has acknowledged a write, its other sessions wait for that write.
        let is_race = fault.is_some_and(stalls_decision) || (stale.is_some() && random.chance(700));

        let mut clients = Vec::new();
        for plan in &round.sessions {
            let process = processes.iter().find(|it| is_stale(it) && random.chance(600));
            let process = process.unwrap_or_else(|| random.pick(&processes)).clone();
            let is_quick = is_race || plan.kind != SessionKind::Transaction;
            clients.push(Client {
                is_stale: is_stale(&process),
                process,
                plan: plan.clone(),
                pause_milliseconds: if is_quick { SHORT_PAUSE_MILLISECONDS } else { pause },
                random: random.split(),
                committing: watch::Sender::new(false),
            });
        }
        clients
    }

    async fn run_sessions(
        &mut self,
        round: &Round,
        fault: Option<Fault>,
        ending_lag: Option<Lag>,
    ) -> Result<Vec<SessionResult>, String> {
        let Simulation { world, conditions, random, .. } = self.simulation;
        let mut others = self.clients(round, fault, ending_lag.as_ref().map(Lag::node_id));
        let first = others.remove(0);

        let (coordinator, committing) = (first.process.life.node_id, &first.committing.clone());
        let injected = &watch::Sender::new(false);
        let injecting = async {
            if let Some(lag) = ending_lag {
                sleep(random.milliseconds(20, 200)).await;
                lag.end(self.simulation);
            }
            if let Some(fault) = fault {
                self.inject(fault, coordinator, committing).await;
                conditions.heal();
            }
            injected.send_replace(true);
        };
        // A new leader serves the former holder before its waiters, so only a later write can pass a lost lock.
        let passes_lost_lock =
            round.workload == Workload::LostLocks && fault == Some(Fault::TransferAtCommit);
        let running = join_all(others.into_iter().map(|client| async move {
            if passes_lost_lock || fault.is_some_and(stalls_decision) {
                wait_for(injected).await;
            } else if client.plan.kind != SessionKind::Transaction {
                wait_for(committing).await;
            }
            client.run(world).await
        }));

        let (first, others, ()) = join3(first.run(world), running, injecting).await;
        [first].into_iter().chain(others).collect()
    }

    /// Injects a fault, usually once the session on `coordinator` is `committing`.
    async fn inject(
        &mut self,
        fault: Fault,
        coordinator: NodeId,
        committing: &watch::Sender<bool>,
    ) {
        let Simulation { world, conditions, random, .. } = self.simulation;
        if fault == Fault::TransferAtCommit || stalls_decision(fault) || random.chance(500) {
            wait_for(committing).await;
        }
        if !stalls_decision(fault) {
            sleep(random.milliseconds(0, 20)).await;
        }

        let is_injected = match fault {
            Fault::TransferAtCommit => {
                commit_fault::transfer_at_any_step(world, conditions, coordinator, random).await
            }
            Fault::TransferBeforeDecision => {
                commit_fault::transfer_before_decision(world, conditions, coordinator, random).await
            }
            Fault::StallAfterDecision => {
                commit_fault::stall_after_decision(conditions, coordinator, random).await
            }
            _ => return self.injector.inject(fault).await,
        };
        self.injector.record(fault, is_injected);
    }

    /// Ends all faults except a lag, and waits until every other node has applied every write that can still commit.
    async fn settle(&self) -> Result<(), String> {
        let Simulation { world, conditions, tasks, .. } = self.simulation;
        let in_flight = conditions.last_arrival();
        self.simulation.stop_faults();
        if let Some(lag) = &self.lag {
            lag.impose(self.simulation);
        }
        world.hosts().iter().for_each(|host| host.slow_down(0));
        sleep(in_flight.saturating_sub(tasks.elapsed())).await;

        let until = tasks.elapsed() + CONVERGENCE;
        while let Some(apart) = self.simulation.apart(self.lag.as_ref().map(Lag::node_id)) {
            if tasks.elapsed() > until {
                return Err(format!("the nodes do not agree: {apart}"));
            }
            sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    }

    /// Returns each member's term of each shard.
    fn terms(&self) -> Vec<u64> {
        let processes = self.simulation.world.member_processes();
        processes.iter().flat_map(|it| it.node.status()).map(|status| status.term).collect()
    }

    async fn read_state(&self, round: &Round) -> Result<Vec<TextRows>, String> {
        let world = &self.simulation.world;
        let process = &self.serving_processes()[0];
        let reading = session::query_all(process.clone(), round.state_queries());
        let rows = world.ask(process, reading).await.ok_or("a healthy node does not respond")?;
        rows.map_err(|error| format!("a healthy node cannot read its rows: {error}"))
    }
}
