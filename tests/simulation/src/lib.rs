//! The whole stack below the wire protocol in one process, on simulated time, network and disks, under a seed.
//!
//! ```text
//! clients, subscribers ──▶ nodes ──▶ aggregates, shards, Raft, transactions ──▶ feed ──▶ projections
//!        │                   │ simulated network            │ disk in memory            │ the same disk
//!     history ◀── oracles ───┴──────────────────────────────┴───────────────────────────┘
//! ```
//!
//! Production's own are [`rotabase_raft::cluster::Cluster`] with its system shard and its placement,
//! [`rotabase_raft::Node`] with its leader tasks and openraft, the engine's log, writer and index, and the projections.
//! Network, clocks and disks are simulated ([`rotabase_engine::db::MemoryDisk`] in place of RocksDB). All of it runs on one
//! thread with tokio's paused clock; [`tasks`] says in which order, so that a seed is a history: run again, it is the same
//! to the last step.
//!
//! 1. A cluster is founded, grows to three members and gets its schedule. One seed in four has a lone node instead
//!    ([`Options::is_lone`]), which follows a protocol of its own, and clients that send statements without waiting for
//!    the answers between them.
//! 2. Clients ask while a few kinds of faults come and go, which the seed has chosen of all ([`faults`]), and while members
//!    come and go and shards move, if those are among them ([`operator`]).
//!    With [`Options::contention`], most clients compete for keys, references and row locks ([`contention`]).
//! 3. The faults end. All machines come back, agree, have ended all transactions, and serve.
//! 4. What clients heard is compared with what happened ([`history`]), and machines with each other ([`oracles`]).

mod clients;
mod contention;
mod copies;
mod counting;
mod faults;
mod following;
mod history;
mod machine;
mod network_conditions;
mod operator;
mod oracles;
mod panics;
mod planning;
mod random;
mod tasks;
mod transactions;
mod workload;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rotabase_engine::db::DiskFaults;
use rotabase_engine::planted;
use rotabase_raft::cluster::FOUNDER;
use rotabase_raft::net::Members;
use rotabase_raft::simulated::SimulatedNetwork;
use rotabase_raft::type_config::MachineId;

pub use contention::CONTENTION_BUGS;
pub use faults::Fault;
pub use random::SeededRandom;
pub use rotabase_engine::planted::Bug;

use clients::{World, client};
use copies::Copies;
use faults::{FaultInjector, restart_failed};
use following::{Shown, feed_replica, subscriber};
use history::Answer;
use machine::{Machine, Role, Site};
use network_conditions::Conditions;
use operator::Operator;
use planning::Undoable;
use tasks::Tasks;
use transactions::Transactions;
use workload::{Statement, Workload};

/// The faults that a seed brings if nothing else is asked for.
pub const STEPS_DEFAULT: u32 = 20;

/// The members that the cluster begins with.
const MEMBERS: usize = 3;

/// The restarts that a report shows.
const RESTARTS_SHOWN: usize = 5;

/// The read replicas.
const REPLICAS: u32 = 2;

/// The clients.
const CLIENTS: usize = 5;

/// How many of the clients run the contention workloads, if [`Options::contention`] is set.
const CONTENDERS: usize = 4;

/// How long it may take until everybody agrees once nothing goes wrong any more.
const CONVERGENCE: Duration = Duration::from_secs(60);

/// What is simulated.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Where all chance comes from.
    pub seed: u64,
    /// How many faults it brings.
    pub steps: u32,
    /// A bug that is to be found.
    pub planted: Option<Bug>,
    /// Whether clients compete for unique keys, references and row locks.
    pub contention: bool,
    /// Whether to say what has happened.
    pub notes: bool,
}

impl Options {
    /// Whether there is a lone node in place of a cluster: one seed in four, in blocks of seven.
    pub fn is_lone(&self) -> bool {
        self.seed / 7 % 4 == 1
    }
}

impl Default for Options {
    fn default() -> Self {
        Self { seed: 0, steps: STEPS_DEFAULT, planted: None, contention: false, notes: false }
    }
}

/// How a simulation went.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// What is wrong; nothing, if all is well.
    pub wrong: Vec<String>,
    /// All that happened, as a number.
    pub trace: u64,
    /// In how many steps of tasks.
    pub steps: u64,
    /// In how much simulated time.
    pub simulated: Duration,
    /// The statements that were stored, refused, and left unknown.
    pub statements: [usize; 3],
    /// How often each kind of fault came.
    pub faults: BTreeMap<Fault, u32>,
    /// Why processes had to be restarted.
    pub restarts: Vec<String>,
    /// What has happened, if that is to be said.
    pub notes: Vec<String>,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [stored, refused, unknown] = self.statements;
        write!(
            f,
            "trace {:016x}, {} steps, {:.1} s, {stored} stored, {refused} refused, {unknown} unknown, {:?}",
            self.trace,
            self.steps,
            self.simulated.as_secs_f64(),
            self.faults
        )?;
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

/// Runs a seed, on a thread of its own.
pub fn run(options: Options) -> Report {
    let thread = std::thread::Builder::new()
        .name(format!("seed {}", options.seed))
        .stack_size(64 << 20)
        .spawn(move || run_here(options));
    thread.expect("there are threads").join().expect("what panics is caught")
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
            // Whoever waits for it has nothing else to do.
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
        faults: BTreeMap::new(),
        restarts: Vec::new(),
        notes: Vec::new(),
    });
    report.wrong.extend(panics::heard());
    report
}

/// A cluster or a lone node, its clients, and what goes wrong.
struct Simulation {
    options: Options,
    tasks: Arc<Tasks>,
    conditions: Arc<Conditions>,
    world: Arc<World>,
    operator: Arc<Operator>,
    shown: Vec<Arc<Shown>>,
    /// Where the logs are copied to.
    copies: Arc<Copies>,
    site: Site,
    random: SeededRandom,
}

impl Simulation {
    fn new(options: Options, tasks: Arc<Tasks>, home: std::path::PathBuf) -> Self {
        let random = SeededRandom::new(options.seed);
        let conditions = Conditions::new(Arc::clone(&tasks), random.split());
        let network = SimulatedNetwork::new(Arc::<Conditions>::clone(&conditions));
        let is_lone = options.is_lone();
        let site = Site {
            tasks: Arc::clone(&tasks),
            network,
            conditions: Arc::clone(&conditions),
            home,
            is_lone,
        };
        let machine = |id, role| Machine::new((id, role), Members::new(), &site, random.split());
        let mut machines = vec![machine(FOUNDER, Role::Member)];
        machines.extend((100..100 + REPLICAS).map(|id| machine(MachineId(id), Role::Replica)));
        let world = Arc::new(World {
            tasks: Arc::clone(&tasks),
            is_lone,
            machines: Mutex::new(machines),
            workload: Workload::new(),
            history: Arc::default(),
            undoable: Undoable::default(),
            transactions: Transactions::default(),
            stop: AtomicBool::new(false),
            clients: AtomicUsize::new(0),
        });
        let operator = Operator::new(Arc::clone(&world), site.clone(), random.split());
        let shown = vec![Arc::default()];
        let copies = Copies::new();
        Self { options, tasks, conditions, world, operator, shown, copies, site, random }
    }

    async fn run(mut self) -> Report {
        let mut faults = BTreeMap::new();
        if self.found().await {
            let (world, operator) = (Arc::clone(&self.world), Arc::clone(&self.operator));
            self.begin();
            let random = self.random.split();
            let mut injector =
                FaultInjector::new(world, Arc::clone(&self.conditions), operator, random);
            injector.make(self.options.steps).await;
            faults.clone_from(injector.counts());
            self.end(injector.damaged()).await;
        }
        let (trace, steps) = self.tasks.trace();
        let history = &self.world.history;
        let restarts = self.world.all_machines().into_iter().flat_map(|machine| {
            let id = machine.id;
            machine.failures().into_iter().map(move |why| format!("machine {id}: {why}"))
        });
        Report {
            wrong: history.take_wrong(),
            trace,
            steps,
            simulated: self.tasks.elapsed(),
            statements: history.counts(),
            faults,
            restarts: restarts.collect(),
            notes: self.tasks.take_notes(),
        }
    }

    /// Starts all machines and gives them something to work on; whether that worked.
    async fn found(&self) -> bool {
        for machine in self.world.machines() {
            machine.boot();
            if machine.role == Role::Replica {
                let (world, conditions) = (Arc::clone(&self.world), Arc::clone(&self.conditions));
                let task = feed_replica(world, conditions, machine, self.random.split());
                self.tasks.start(None, Box::pin(task));
            }
        }
        if !self.world.is_lone
            && tokio::time::timeout(CONVERGENCE, self.operator.grow(MEMBERS)).await.is_err()
        {
            self.world.history.wrong("the cluster does not start".to_owned());
            return false;
        }
        let until = self.tasks.elapsed() + CONVERGENCE;
        let contested = self.options.contention.then(contention::foundation);
        for statement in self.world.workload.foundation().into_iter().chain(contested) {
            self.serve(statement, until).await;
        }
        !self.world.history.has_wrong()
    }

    /// Lets clients ask, and copies be taken.
    fn begin(&self) {
        let (world, conditions) = (Arc::clone(&self.world), Arc::clone(&self.conditions));
        let task = copies::copier(world, conditions, Arc::clone(&self.copies), self.random.split());
        self.tasks.start(None, Box::pin(task));
        for number in 0..CLIENTS {
            let (world, random) = (Arc::clone(&self.world), self.random.split());
            if self.options.contention && number < CONTENDERS {
                self.tasks.start(None, Box::pin(contention::client(world, random)));
            } else {
                self.tasks.start(None, Box::pin(client(world, random)));
            }
        }
        for shown in &self.shown {
            let (world, conditions) = (Arc::clone(&self.world), Arc::clone(&self.conditions));
            let task = subscriber(world, conditions, Arc::clone(shown), self.random.split());
            self.tasks.start(None, Box::pin(task));
        }
    }

    /// Nothing goes wrong any more: everybody comes back, agrees and serves.
    async fn end(&mut self, damaged: Option<MachineId>) {
        self.conditions.clear();
        for machine in &self.world.machines() {
            self.tasks.resume(machine.id);
            machine.slow_down(0);
            machine.flush_often(0);
            machine.disk.fail(DiskFaults::default());
            machine.boot();
        }
        if self.world.history.has_wrong() {
            return;
        }
        // Who was asked has time to answer.
        tokio::time::sleep(Duration::from_secs(1)).await;
        self.world.stop.store(true, Ordering::Relaxed);
        let until = self.tasks.elapsed() + CONVERGENCE;
        for statement in self.world.workload.everything() {
            self.serve(statement, until).await;
        }
        if !self.converge(damaged, until).await {
            return;
        }
        if self.options.contention && damaged.is_none() {
            contention::check_deadlock_detection(&self.world, &self.random).await;
            if !self.converge(damaged, self.tasks.elapsed() + CONVERGENCE).await {
                return;
            }
        }
        if let Some(damaged) = damaged {
            self.start_anew(damaged).await;
        }
        oracles::check(&self.world, &self.shown, damaged);
        if damaged.is_none() && !self.world.history.has_wrong() {
            copies::check(&self.world, &self.copies, &self.site, &self.random).await;
        }
    }

    /// Waits until all nodes agree. Returns false, and reports the difference, if they still disagree at `until`.
    async fn converge(&self, damaged: Option<MachineId>, until: Duration) -> bool {
        while let Some(apart) = self.apart(damaged) {
            if self.tasks.elapsed() > until {
                self.world.history.wrong(format!("the nodes do not agree: {apart}"));
                return false;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        true
    }

    /// What keeps everybody from agreeing, if anything does.
    fn apart(&self, damaged: Option<MachineId>) -> Option<String> {
        restart_failed(&self.world);
        self.operator.retire_removed();
        let clients = self.world.clients.load(Ordering::Relaxed);
        if clients > 0 {
            return Some(format!("{clients} clients wait"));
        }
        if self.operator.is_busy() {
            return Some("the operator waits".to_owned());
        }
        oracles::apart(&self.world, damaged)
    }

    /// Has a machine forget what it need not read from its disk.
    async fn start_anew(&self, machine: MachineId) {
        for machine in self.world.machines().iter().filter(|it| it.id == machine) {
            machine.kill(false, |unsynced| unsynced);
            machine.boot();
        }
        tokio::time::sleep(Duration::from_secs(2)).await;
    }

    /// Has a statement stored.
    async fn serve(&self, statement: Statement, until: Duration) {
        let mut last = None;
        loop {
            restart_failed(&self.world);
            let processes = self.world.processes(Role::Member);
            if let Some(process) = processes.get(self.random.index(processes.len().max(1))) {
                let asked = self.world.execute(&self.random, process, statement.clone());
                match asked.await {
                    Answer::Stored { .. } => return,
                    answer => last = Some((process.life.machine, answer)),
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
