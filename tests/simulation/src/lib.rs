//! Deterministic simulation of the stack below the wire protocol, with simulated time, network and disks.
//!
//! ```text
//! clients, subscribers ──▶ nodes ──▶ aggregates, shards, Raft, transactions ──▶ feed ──▶ projections
//!        │                   │ simulated network            │ disk in memory            │ the same disk
//!     history ◀── oracles ───┴──────────────────────────────┴───────────────────────────┘
//! ```
//!
//! The simulation runs production code: [`rotabase_raft::cluster::Cluster`] with its system shard and placement,
//! [`rotabase_raft::Node`] with its leader tasks and openraft, the engine's log, writer and index, and the projections.
//! [`rotabase_engine::db::MemoryDisk`] replaces RocksDB. Everything runs on one thread with tokio's paused clock, in
//! the order that [`tasks`] dictates, so a seed always reproduces the same run.
//!
//! 1. A cluster is bootstrapped, grows to three members and loads a schedule. One seed in four uses a single node
//!    instead ([`Options::is_single_node`]), which has its own commit protocol, and its clients pipeline statements.
//!    With [`Options::write_nodes`], four write nodes join the first member, which usually becomes a query node.
//! 2. Clients run the workload that the seed has chosen ([`Shape`]). Most seeds also inject a few kinds of faults
//!    ([`faults`]), which may include membership changes and shard moves ([`operator`]).
//! 3. The faults stop. A random majority must serve without the other members ([`majority`]). Then all hosts must
//!    restart, converge, resolve their transactions and serve.
//! 4. The clients' responses are checked against the log ([`history`], [`unlogged`]), and the hosts against each other
//!    ([`oracles`]).
//!
//! With [`Options::sql`], each node also runs a database, and its sessions replace the clients ([`sql`]).

mod clients;
mod copies;
mod deadlock;
mod deposed_leader;
mod faults;
mod following;
mod history;
mod host;
mod key_races;
mod keyed_insert;
mod late_requests;
mod majority;
mod network_conditions;
mod operator;
mod oracles;
mod pace;
mod panics;
mod planning;
mod random;
mod restarts;
mod shape;
mod sql;
mod survivor;
mod tasks;
mod transactions;
mod unlogged;
mod workload;
mod write_nodes;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rotabase_engine::db::DiskFaults;
use rotabase_engine::{planted, threshold};
use rotabase_raft::cluster::BOOTSTRAP_NODE;
use rotabase_raft::net::Members;
use rotabase_raft::simulated::SimulatedNetwork;
use rotabase_raft::type_config::NodeId;
use rotabase_tests::model::concurrent::Workload as Concurrent;
use rotabase_tests::model::simulated::Rounds;

pub use faults::Fault;
pub use random::SeededRandom;
pub use rotabase_engine::planted::Bug;
pub use rotabase_tests::model::simulated::Workload as SqlWorkload;
pub use shape::Shape;

use clients::{World, client};
use copies::Backups;
use faults::{FaultInjector, restart_failed};
use following::{ReceivedEvents, feed_replica, subscriber};
use history::Answer;
use host::{Host, Role, Site};
use key_races::Winners;
use majority::MajorityCheck;
use network_conditions::Conditions;
use operator::Operator;
use pace::Pace;
use planning::Undoable;
use sql::SqlRun;
use survivor::Survivor;
use tasks::Tasks;
use transactions::Transactions;
use workload::{Statement, Workload};

/// The server's allocator. The system allocator took a fifth of a simulation's time.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The planted bugs that need sessions, each with the workload that finds it.
const SQL_BUGS: [(Bug, SqlWorkload); 31] = [
    (Bug::StaleTaken, SqlWorkload::Concurrent(Concurrent::RowLocks)),
    (Bug::RowLocksIgnored, SqlWorkload::Concurrent(Concurrent::RowLocks)),
    (Bug::CascadeSkipped, SqlWorkload::Concurrent(Concurrent::References)),
    (Bug::KeyLocksSkipped, SqlWorkload::Retries),
    (Bug::KeyFencesSkipped, SqlWorkload::Retries),
    (Bug::ReferenceFencesSkipped, SqlWorkload::DeletedRotations),
    (Bug::AbsenceAssumedLocked, SqlWorkload::GetOrCreate),
    (Bug::ExpectedLegOmitted, SqlWorkload::OneRotation),
    (Bug::ShardsAwaitedAtOnce, SqlWorkload::Updates),
    (Bug::ReadersIgnored, SqlWorkload::WriteSkew),
    (Bug::WritesTrustLocalRows, SqlWorkload::StaleRows),
    (Bug::InstantIgnoresPreparedParts, SqlWorkload::LargeWrites),
    (Bug::AbsentIdsUnlocked, SqlWorkload::AbsentIds),
    (Bug::SerializableWritersUnordered, SqlWorkload::SnapshotOrder),
    (Bug::PipelineIgnoresIsolation, SqlWorkload::Pipelines),
    (Bug::ReadGuardSkipped, SqlWorkload::OverflowedReads),
    (Bug::WrittenRowsUnlocked, SqlWorkload::Increments),
    (Bug::LockedWriteNotRepeated, SqlWorkload::Increments),
    (Bug::NewKeysUnlocked, SqlWorkload::NewKeys),
    (Bug::StrongQueriesLag, SqlWorkload::StaleWrites),
    (Bug::ConstraintReportedAsConflict, SqlWorkload::Overlaps),
    (Bug::ReadValuesIgnored, SqlWorkload::ReadLegs),
    (Bug::LostLockTrusted, SqlWorkload::StaleWrites),
    (Bug::WritesInFlightSkipped, SqlWorkload::WritesInFlight),
    (Bug::GrantPositionIgnored, SqlWorkload::Increments),
    (Bug::MissedKeyTrusted, SqlWorkload::StaleWrites),
    (Bug::ConditionWithoutBarrier, SqlWorkload::StaleWrites),
    (Bug::EmptyCommitUnproven, SqlWorkload::StaleWrites),
    (Bug::LostUpdateUnchecked, SqlWorkload::DerivedReads),
    (Bug::ExemptionTooWide, SqlWorkload::LostUpdates),
    (Bug::VersionUnbound, SqlWorkload::Versions),
];

/// The planted bugs that the races after the rounds of the SQL mode find, so that their runs need no round.
const SQL_RACE_BUGS: [Bug; 2] = [Bug::GeneratedIdUnchecked, Bug::CatalogChangeUnannounced];

/// The planted bugs that only a cluster with write nodes can have.
const WRITE_NODE_BUGS: [Bug; 2] = [Bug::ReplicaIdReused, Bug::OutcomeAssumed];

/// The planted bugs that need races for keys, each with the thresholds that reach it.
const KEY_BUGS: [(Bug, Thresholds); 6] = [
    (Bug::FallbackKeysForgotten, Thresholds::Full),
    (Bug::OpenEntryKeysIgnored, Thresholds::Full),
    (Bug::EarlierLeadersKeysIgnored, Thresholds::Full),
    (Bug::PreparedKeysIgnored, Thresholds::Shrunk),
    (Bug::EvictedKeysIgnored, Thresholds::Shrunk),
    (Bug::KeyFenceIgnored, Thresholds::Full),
];

/// The default number of faults per run.
pub const STEPS_DEFAULT: u32 = 20;

/// The initial number of cluster members.
const MEMBERS: usize = 3;

/// The initial number of members in a cluster with write nodes, of which one is a full node.
const MEMBERS_WITH_WRITE_NODES: usize = 5;

/// The number of additional clients that write through the write nodes.
const WRITE_NODE_CLIENTS: usize = 3;

/// The maximum number of restarts that a report prints.
const RESTARTS_SHOWN: usize = 5;

/// The number of read replicas.
const REPLICAS: u32 = 2;

/// The time limit for the nodes to converge after the faults stop.
const CONVERGENCE: Duration = Duration::from_secs(60);

/// The parameters of a simulation run.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent flags of the command line")]
pub struct Options {
    /// The seed of all randomness.
    pub seed: u64,
    /// The number of faults to inject, or of rounds in the SQL mode.
    pub steps: u32,
    /// A deliberate bug to enable, which the oracles should detect.
    pub planted: Option<Bug>,
    /// Whether sessions run SQL. Otherwise, clients send commands directly to the shards.
    pub sql: bool,
    /// The only workload of the SQL mode. By default, the seed chooses them.
    pub sql_workload: Option<SqlWorkload>,
    /// Whether the cluster has write nodes.
    pub write_nodes: bool,
    /// Whether the database has one shard, and the clients of the command mode compete for keys.
    pub key_races: bool,
    /// Whether the SQL mode counts the round trips of requests in a cluster, instead of running rounds.
    pub round_trips: bool,
    /// The sizes of batches, queues and caches.
    pub thresholds: Thresholds,
    /// Whether to record a timeline in [`Report::notes`].
    pub notes: bool,
}

/// The values that a run gives to each [`threshold::Threshold`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Thresholds {
    /// The values of production.
    Full,
    /// The seed shrinks most thresholds. Blocking work also takes time, as it does with much data.
    Shrunk,
}

impl Options {
    /// Whether this seed simulates a single node instead of a cluster. One seed in four does, in runs of seven.
    pub fn is_single_node(&self) -> bool {
        !self.write_nodes && !self.round_trips && self.seed / 7 % 4 == 1
    }

    /// Enables a planted bug, together with the nodes and the workload that it needs.
    #[must_use]
    pub fn with_bug(self, bug: Bug) -> Self {
        let workload = SQL_BUGS.iter().find(|it| it.0 == bug).map(|it| it.1);
        let with_keys = KEY_BUGS.iter().find(|it| it.0 == bug).map(|it| it.1);
        let needs_races = SQL_RACE_BUGS.contains(&bug);
        Self {
            planted: Some(bug),
            steps: if needs_races { 0 } else { self.steps },
            key_races: self.key_races || with_keys.is_some(),
            thresholds: with_keys.unwrap_or(self.thresholds),
            sql: self.sql || workload.is_some() || needs_races,
            sql_workload: self.sql_workload.or(workload),
            write_nodes: self.write_nodes || WRITE_NODE_BUGS.contains(&bug),
            ..self
        }
    }

    /// Returns the workload that the seed chooses.
    pub fn shape(&self) -> Shape {
        let random = SeededRandom::new(!self.seed);
        let mut shape = Shape::draw(&random);
        if self.sql {
            shape.fit_to_sql(&random);
        }
        if self.round_trips {
            shape.fit_to_round_trips();
        }
        if self.key_races {
            shape.add_key_races();
        }
        if self.planted == Some(Bug::ReservationsIgnored) {
            shape.remove_reserved_reads();
        }
        shape
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            seed: 0,
            steps: STEPS_DEFAULT,
            planted: None,
            sql: false,
            sql_workload: None,
            write_nodes: false,
            key_races: false,
            round_trips: false,
            thresholds: Thresholds::Full,
            notes: false,
        }
    }
}

/// The result of a simulation run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The invariant violations. Empty if the run passed.
    pub wrong: Vec<String>,
    /// A hash of the whole execution, for checking determinism.
    pub trace: u64,
    /// The number of task polls.
    pub steps: u64,
    /// The simulated duration.
    pub simulated: Duration,
    /// The numbers of committed, rejected and unknown statements.
    pub statements: [usize; 3],
    /// The numbers of held appends and of waits for a wave, on the members that run after the last fault.
    pub batched: [u64; 2],
    /// The number of writes that the reservations admitted beside an undecided one. It is also one of the violations.
    pub claim_conflicts: u64,
    /// The numbers of races for a key that a write has won in one step, and with key locks.
    pub key_winners: [usize; 2],
    /// The number of injected faults of each kind.
    pub faults: BTreeMap<Fault, u32>,
    /// The number of replicas that write nodes deleted.
    pub deleted_replicas: usize,
    /// The number of transactions that the recovery of a lagging node dropped.
    pub dropped: usize,
    /// The thresholds that the run used with a shrunk value.
    pub shrunk: Vec<String>,
    /// The errors that caused processes to restart.
    pub restarts: Vec<String>,
    /// The timeline, if [`Options::notes`] is set.
    pub notes: Vec<String>,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [stored, refused, unknown] = self.statements;
        let [held, waves] = self.batched;
        write!(
            f,
            "trace {:016x}, {} steps, {:.1} s, {stored} stored, {refused} refused, {unknown} unknown, {held} held appends, {waves} wave waits, {:?}",
            self.trace,
            self.steps,
            self.simulated.as_secs_f64(),
            self.faults
        )?;
        if self.deleted_replicas > 0 {
            write!(f, ", {} replicas deleted", self.deleted_replicas)?;
        }
        let [in_one_step, with_locks] = self.key_winners;
        if in_one_step + with_locks > 0 {
            write!(f, ", {in_one_step} keys stored in one step and {with_locks} with locks")?;
        }
        if !self.shrunk.is_empty() {
            write!(f, ", {} thresholds shrunk", self.shrunk.len())?;
        }
        if !self.notes.is_empty() {
            for threshold in &self.shrunk {
                write!(f, "\n  {threshold}")?;
            }
        }
        for note in &self.notes {
            write!(f, "\n  {note}")?;
        }
        for restart in self.restarts.iter().take(RESTARTS_SHOWN) {
            write!(f, "\n  restarted: {restart}")?;
        }
        for wrong in &self.wrong {
            write!(f, "\n  WRONG: {wrong}")?;
        }
        Ok(())
    }
}

/// Runs one simulation on a new thread.
pub fn run(options: Options) -> Report {
    let thread = std::thread::Builder::new()
        .name(format!("seed {}", options.seed))
        .stack_size(64 << 20)
        .spawn(move || run_here(options));
    thread.expect("there are threads").join().expect("panics are caught")
}

fn run_here(options: Options) -> Report {
    panics::listen();
    planted::plant(options.planted);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime");
    let home = tempfile::tempdir().expect("a directory");
    let report = runtime.block_on(async {
        let tasks = Tasks::new();
        if options.notes {
            tasks.keep_notes();
        }
        tasks.open();
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let (on, path) = (Arc::clone(&tasks), home.path().to_owned());
        let simulation = async move {
            let simulation = Simulation::new(options, on, path);
            // The receiver waits until this is sent.
            let _ = sender.send(simulation.run().await);
        };
        tasks.start(None, Box::pin(simulation));
        receiver.await.ok()
    });
    rotabase_raft::runtime::control_tasks(None);
    let mut report = report.unwrap_or_else(|| Report {
        wrong: vec!["the simulation itself has failed".to_owned()],
        trace: 0,
        steps: 0,
        simulated: Duration::ZERO,
        statements: [0; 3],
        batched: [0; 2],
        claim_conflicts: 0,
        key_winners: [0; 2],
        faults: BTreeMap::new(),
        deleted_replicas: 0,
        dropped: 0,
        shrunk: Vec::new(),
        restarts: Vec::new(),
        notes: Vec::new(),
    });
    report.wrong.extend(panics::heard());
    report
}

/// The state of one run: nodes, clients and fault conditions.
struct Simulation {
    options: Options,
    tasks: Arc<Tasks>,
    conditions: Arc<Conditions>,
    world: Arc<World>,
    operator: Arc<Operator>,
    shown: Vec<Arc<ReceivedEvents>>,
    /// The backup location.
    copies: Arc<Backups>,
    survivor: Arc<Survivor>,
    site: Site,
    random: SeededRandom,
}

impl Simulation {
    fn new(options: Options, tasks: Arc<Tasks>, home: std::path::PathBuf) -> Self {
        let random = SeededRandom::new(options.seed);
        if options.thresholds == Thresholds::Shrunk {
            threshold::shrink(Box::new(random.split()));
            tasks.delay_blocking_work(random.split());
        }
        let shape = options.shape();
        let conditions = Conditions::new(Arc::clone(&tasks), &shape, random.split());
        let network = SimulatedNetwork::new(Arc::<Conditions>::clone(&conditions));
        let is_single_node = options.is_single_node();
        let site = Site {
            tasks: Arc::clone(&tasks),
            network,
            conditions: Arc::clone(&conditions),
            home,
            shape: shape.clone(),
            is_single_node,
            runs_sql: options.sql,
        };
        let host = |id, role| Host::new((id, role), Members::new(), &site, random.split());
        let mut hosts = vec![host(BOOTSTRAP_NODE, Role::Member)];
        if !options.sql {
            hosts.extend((100..100 + REPLICAS).map(|id| host(NodeId(id), Role::Replica)));
        }
        let world = Arc::new(World {
            tasks: Arc::clone(&tasks),
            is_single_node,
            has_write_nodes: options.write_nodes,
            deleted_replicas: AtomicUsize::new(0),
            hosts: Mutex::new(hosts),
            workload: Workload::new(&shape),
            pace: Pace::new(&shape),
            shape,
            history: Arc::default(),
            undoable: Undoable::default(),
            transactions: Transactions::default(),
            key_winners: Winners::default(),
            stop: AtomicBool::new(false),
            clients: AtomicUsize::new(0),
        });
        let operator = Operator::new(Arc::clone(&world), site.clone(), random.split());
        let shown = vec![Arc::default()];
        let (copies, survivor) = (Backups::new(), Arc::default());
        Self { options, tasks, conditions, world, operator, shown, copies, survivor, site, random }
    }

    async fn run(mut self) -> Report {
        let (mut faults, mut batched, mut dropped) = (BTreeMap::new(), [0; 2], 0);
        let (is_up, mut rounds) = (self.boot().await, None);
        if is_up && self.options.sql {
            let mut injector = self.injector();
            rounds = Some(Box::pin(SqlRun::new(&self, &mut injector).run()).await);
            faults.clone_from(injector.counts());
        } else if is_up && self.load().await {
            self.begin();
            let mut injector = self.injector();
            injector.make(self.options.steps).await;
            faults.clone_from(injector.counts());
            batched = self.batched();
            dropped = self.end(injector.corrupt()).await.unwrap_or(0);
        }
        let (trace, steps) = self.tasks.trace();
        let history = &self.world.history;

        // The claims keep the log correct, so no other check would reveal this failure of the reservations.
        let claim_conflicts = self.world.all_hosts().iter().map(|it| it.claim_conflicts()).sum();
        if claim_conflicts > 0 {
            history
                .wrong(format!("the reservations admitted {claim_conflicts} conflicting writes"));
        }

        // A process and its host refer to each other, and would keep their memory and open directories.
        let notes = self.tasks.take_notes();
        self.world.all_hosts().iter().for_each(|host| host.retire());

        let restarts = self.world.all_hosts().into_iter().flat_map(|host| {
            let id = host.id;
            host.failures().into_iter().map(move |why| format!("node {id}: {why}"))
        });
        Report {
            wrong: history.take_wrong(),
            trace,
            steps,
            simulated: self.tasks.elapsed(),
            statements: rounds.as_ref().map_or_else(|| history.counts(), Rounds::counts),
            batched,
            claim_conflicts,
            key_winners: self.world.key_winners.counts(),
            faults,
            deleted_replicas: self.world.deleted_replicas.load(Ordering::Relaxed),
            dropped,
            shrunk: threshold::shrunk(),
            restarts: restarts.collect(),
            notes,
        }
    }

    /// Returns the value of [`Report::batched`].
    fn batched(&self) -> [u64; 2] {
        self.world.processes(Role::Member).iter().fold([0; 2], |[held, waves], process| {
            let metrics = process.node.metrics();
            let held = held + metrics.appends_held.load(Ordering::Relaxed);
            [held, waves + metrics.wave_waits.load(Ordering::Relaxed)]
        })
    }

    /// Boots all hosts and forms the cluster. Returns whether that succeeded.
    async fn boot(&self) -> bool {
        for host in self.world.hosts() {
            host.boot();
            if host.role == Role::Replica {
                let (world, conditions) = (Arc::clone(&self.world), Arc::clone(&self.conditions));
                let task = feed_replica(world, conditions, host, self.random.split());
                self.tasks.start(None, Box::pin(task));
            }
        }
        let members = if self.options.write_nodes { MEMBERS_WITH_WRITE_NODES } else { MEMBERS };
        if !self.world.is_single_node
            && tokio::time::timeout(CONVERGENCE, self.operator.grow(members)).await.is_err()
        {
            self.world.history.wrong("the cluster does not start".to_owned());
            return false;
        }
        true
    }

    /// Loads the initial schedule. Returns whether that succeeded.
    async fn load(&self) -> bool {
        let until = self.tasks.elapsed() + CONVERGENCE;
        let locked = deadlock::foundation(self.world.shape.shards);
        for statement in self.world.workload.foundation().into_iter().chain([locked]) {
            self.serve(statement, until).await;
        }
        !self.world.history.has_wrong()
    }

    /// Starts the clients, the subscribers and the backup task.
    fn begin(&self) {
        let (world, conditions) = (Arc::clone(&self.world), Arc::clone(&self.conditions));
        let task =
            copies::run_backups(world, conditions, Arc::clone(&self.copies), self.random.split());
        self.tasks.start(None, Box::pin(task));
        let survivor = Arc::clone(&self.survivor);
        let task = survivor.watch(Arc::clone(&self.world), self.site.clone(), self.random.split());
        self.tasks.start(None, Box::pin(task));
        for _ in 0..self.world.shape.clients {
            self.tasks.start(None, Box::pin(client(Arc::clone(&self.world), self.random.split())));
        }
        if self.options.write_nodes {
            self.tasks.start(None, Box::pin(write_nodes::watch_replicas(Arc::clone(&self.world))));
            for _ in 0..WRITE_NODE_CLIENTS {
                let client = write_nodes::client(Arc::clone(&self.world), self.random.split());
                self.tasks.start(None, Box::pin(client));
            }
        }
        for shown in &self.shown {
            let (world, conditions) = (Arc::clone(&self.world), Arc::clone(&self.conditions));
            let task = subscriber(world, conditions, Arc::clone(shown), self.random.split());
            self.tasks.start(None, Box::pin(task));
        }
    }

    fn injector(&self) -> FaultInjector {
        let (world, operator) = (Arc::clone(&self.world), Arc::clone(&self.operator));
        FaultInjector::new(world, Arc::clone(&self.conditions), operator, self.random.split())
    }

    /// Heals the network and the disks, and starts all hosts. Disks stay slow, and clocks stay wrong.
    fn stop_faults(&self) {
        self.conditions.clear();
        for host in &self.world.hosts() {
            self.tasks.resume(host.id);
            host.flush_often(0);
            host.disk.fail(DiskFaults::default());
            host.boot();
        }
    }

    /// Stops all faults, waits for the nodes to recover and converge, and runs the oracles. Returns the value of
    /// [`Report::dropped`] if it gets that far.
    async fn end(&mut self, corrupt: Option<NodeId>) -> Option<usize> {
        self.stop_faults();

        // A corrupt member already counts as failed.
        let Self { world, operator, random, .. } = &*self;
        if world.shape.has_faults
            && !world.is_single_node
            && corrupt.is_none()
            && !world.history.has_wrong()
        {
            let thresholds = self.options.thresholds;
            Box::pin(MajorityCheck { world, operator, random, thresholds }.run()).await;
        }
        for host in &self.world.hosts() {
            host.slow_down(0);
            host.delay_syncs(Duration::ZERO);
            host.boot();
        }
        if self.world.history.has_wrong() {
            return None;
        }

        // Let requests in flight finish.
        tokio::time::sleep(Duration::from_secs(1)).await;
        self.world.stop.store(true, Ordering::Relaxed);
        let until = self.tasks.elapsed() + CONVERGENCE;
        for statement in self.world.workload.everything() {
            self.serve(statement, until).await;
        }
        if !self.converge(corrupt, until).await {
            return None;
        }
        if corrupt.is_none() {
            deadlock::check_deadlock_detection(&self.world, &self.random).await;
            if !self.converge(corrupt, self.tasks.elapsed() + CONVERGENCE).await {
                return None;
            }

            Box::pin(restarts::run(self)).await;
            let until = self.tasks.elapsed() + CONVERGENCE;
            if self.world.history.has_wrong() || !self.converge(corrupt, until).await {
                return None;
            }
        }
        if let Some(corrupt) = corrupt {
            self.restart_node(corrupt).await;
        }
        oracles::check(&self.world, &self.shown, corrupt);
        if corrupt.is_some() || self.world.history.has_wrong() {
            return None;
        }
        let copies = (&*self.copies, &*self.survivor);
        Some(copies::check(&self.world, copies, &self.site, &self.random).await)
    }

    /// Waits until all nodes agree. Returns false, and reports the difference, if they still disagree at `until`.
    async fn converge(&self, corrupt: Option<NodeId>, until: Duration) -> bool {
        while let Some(apart) = self.apart(corrupt) {
            if self.tasks.elapsed() > until {
                self.world.history.wrong(format!("the nodes do not agree: {apart}"));
                return false;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        true
    }

    /// Returns the reason why the nodes have not converged yet, if any.
    fn apart(&self, exempt: Option<NodeId>) -> Option<String> {
        restart_failed(&self.world);
        self.operator.retire_removed();
        let clients = self.world.clients.load(Ordering::Relaxed);
        if clients > 0 {
            return Some(format!("{clients} clients wait"));
        }
        if self.operator.is_busy() {
            return Some("the operator waits".to_owned());
        }
        oracles::apart(&self.world, exempt)
    }

    /// Restarts a host to empty its caches, so that it must read from disk.
    async fn restart_node(&self, node_id: NodeId) {
        for host in self.world.hosts().iter().filter(|it| it.id == node_id) {
            host.kill(false, |unsynced| unsynced);
            host.boot();
        }
        tokio::time::sleep(Duration::from_secs(2)).await;
    }

    /// Retries a statement until it commits. Records a violation if it has not by `until`.
    async fn serve(&self, statement: Statement, until: Duration) {
        let mut last = None;
        loop {
            restart_failed(&self.world);
            let processes = self.world.processes(Role::Member);
            if let Some(process) = processes.get(self.random.index(processes.len().max(1))) {
                let asked = self.world.execute(&self.random, process, statement.clone());
                match asked.await {
                    Answer::Stored { .. } => return,
                    answer => last = Some((process.life.node_id, answer)),
                }
            }
            if self.tasks.elapsed() > until {
                let wrong = format!("{statement:?} is not taken any more: {last:?}");
                return self.world.history.wrong(wrong);
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}
