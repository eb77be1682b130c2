//! The course of one round.
//!
//! 1. Clients create a time zone, a role and a view, and use each at once on another server.
//! 2. One server, the victim, fails while it has writes in flight.
//! 3. The other nodes change a leg. The victim's clients then read it, or write the former value again.
//! 4. The same happens to an airport, and to one of the three objects.
//! 5. The fault ends while some of the victim's clients still wait.
//!
//! Random operations on all servers accompany these steps.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::definition::{Object, Verb};
use super::operation::{Action, CLOCK_ERROR, Level, MAX_LAG, Operation, Plan};
use super::servers::{Fault, REPLICA, SHARDS};
use super::snapshot::{RECOVERY_TIMEOUT, RETRY_PAUSE, leader};
use super::{Run, workload};
use crate::model::Failure;
use crate::model::database::Database;
use crate::model::generator::Generator;
use crate::model::schema::Table;
use crate::random::SplitMix;

/// The time that the victim has for its requests before the next step. They keep running afterwards.
const VICTIM_TIME: Duration = Duration::from_millis(100);

/// The record of a round.
pub(super) struct History {
    pub(super) began: Instant,
    pub(super) operations: Vec<Operation>,
    pub(super) fault: Range<Instant>,
    /// The server that failed or joined.
    pub(super) victim: usize,
    /// The servers whose connections may break.
    pub(super) disturbed: Vec<usize>,
}

pub(super) struct Round<'a> {
    run: &'a mut Run,
    random: &'a SplitMix,
    number: u32,
    began: Instant,
    running: JoinSet<Vec<Operation>>,
    finished: Vec<Operation>,
}

impl<'a> Round<'a> {
    pub(super) fn new(run: &'a mut Run, random: &'a SplitMix, number: u32) -> Self {
        let (began, running, finished) = (Instant::now(), JoinSet::new(), Vec::new());
        Self { run, random, number, began, running, finished }
    }

    pub(super) async fn run(mut self, fault: Fault) -> Result<History, Failure> {
        let (random, model) = (self.random, &Database::new(self.run.checker.rows.clone()));
        let generator = &Generator { random, model, step: self.number };
        self.set_up(generator).await;
        let failing = self.choose_victim(fault).await?;
        let stages = stages(generator, fault);
        let mut connected = [Vec::new(), Vec::new()];
        if matches!(fault, Fault::Pause | Fault::Partition) {
            for (stage, connected) in stages.iter().zip(&mut connected) {
                *connected = self.connect(failing, &stage.probes).await;
            }
        } else if fault == Fault::Join && random.chance(500) {
            let drop_role = workload::define(random, Object::Role, Verb::Drop);
            self.complete(vec![drop_role], failing).await?;
        }
        // A disk fills up while its node is current.
        if fault != Fault::FullDisk {
            self.start_in_flight(generator, fault, failing).await;
        }

        let victim = self.run.servers.inject(fault, failing);
        let injected = Instant::now();
        if fault == Fault::Join {
            self.start_on(victim, &Object::ALL.map(|it| workload::define(random, it, Verb::Use)));
        } else if fault == Fault::FullDisk {
            self.await_readiness(victim).await;
        }
        self.start_random(generator);
        for (stage, connected) in stages.iter().zip(connected) {
            self.complete(stage.changes.clone(), victim).await?;
            sleep(stage.delay).await;
            for operation in connected {
                self.start(vec![operation]);
            }
            if matches!(fault, Fault::FullDisk | Fault::Join) {
                self.start_on(victim, &stage.probes);
            }
        }
        if victim != REPLICA {
            let levels = [Level::Ready, *random.pick(&workload::levels(random))];
            self.start_on(REPLICA, &levels.map(|level| workload::read(random, level)));
        }
        let _ = timeout(VICTIM_TIME, self.finish()).await;

        let healed = Instant::now();
        self.run.servers.heal(fault, failing);
        if fault == Fault::Kill {
            self.start_on(victim, &stages.map(|it| it.probes).concat());
        }
        self.start_random(generator);
        self.finish().await;
        let disturbed =
            if fault == Fault::Join { vec![failing, victim, REPLICA] } else { vec![victim] };
        let (began, operations) = (self.began, self.finished);
        Ok(History { began, operations, fault: injected..healed, victim, disturbed })
    }

    async fn set_up(&mut self, generator: &Generator<'_>) {
        let inserts =
            workload::setup(generator).into_iter().map(|it| self.anywhere(it, None)).collect();
        self.start(inserts);
        for object in Object::ALL {
            let create =
                self.anywhere(workload::define(self.random, object, Verb::Create(true)), None);
            let plan = workload::define(self.random, object, Verb::Use);
            let using = self.anywhere(plan, Some(create.server.number)).connected().await;
            self.start(vec![create, using]);
        }
        self.finish().await;
    }

    /// Prefers the leader of a shard.
    async fn choose_victim(&self, fault: Fault) -> Result<usize, Failure> {
        let servers = &self.run.servers;
        // A replica accepts clients only once it has caught up, so it cannot start with a full disk.
        let needs_member = matches!(fault, Fault::Join | Fault::FullDisk);
        let candidates = if needs_member { servers.members.clone() } else { servers.all() };
        // The restart of a leader adds a log entry, which a full disk rejects. That node would never appear current.
        let prefers_leader = fault != Fault::FullDisk && self.random.chance(600);
        let any = *self.random.pick(&candidates);
        let leader = leader(&servers.any_member(), self.random.below(SHARDS.into())).await?;
        Ok(leader.filter(|it| prefers_leader && candidates.contains(it)).unwrap_or(any))
    }

    /// Starts the operations that the fault interrupts.
    async fn start_in_flight(&mut self, generator: &Generator<'_>, fault: Fault, victim: usize) {
        // An INSERT of a leg without an id needs only its own shard, so it reaches the log of a leader without peers.
        let mut insert = workload::define(self.random, Object::Zone, Verb::Use);
        insert.level = Level::Session;
        let plans = [insert.clone(), insert, workload::script(generator)];
        let operations = self.connect(victim, &plans).await;
        for _ in 0..2 {
            let increments =
                [(); 2].map(|()| self.anywhere(workload::increment(self.random), None));
            self.start(increments.into());
        }
        self.start_random(generator);
        let mut delay = self.random.milliseconds(0, 30);
        if fault == Fault::Partition && self.random.chance(700) {
            self.run.servers.drop_incoming(victim);
            delay = VICTIM_TIME;
        }
        for operation in operations {
            self.start(vec![operation]);
        }
        sleep(delay).await;
    }

    /// Gives a restarted server some time to become ready. With a full disk, it may never be.
    async fn await_readiness(&mut self, server: usize) {
        for _ in 0..10 {
            let read = self.operation(workload::read(self.random, Level::Ready), server);
            self.finished.push(read.run(Arc::clone(&self.run.ids)).await);
            if self.finished.last().is_some_and(Operation::is_answered) {
                return;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Repeats writes on the nodes other than `victim` until each has an answer. One node's fault must not stop them.
    async fn complete(&mut self, mut plans: Vec<Plan>, victim: usize) -> Result<(), Failure> {
        let (began, ids) = (Instant::now(), Arc::clone(&self.run.ids));
        loop {
            let attempts =
                plans.drain(..).map(|it| self.anywhere(it, Some(victim)).run(Arc::clone(&ids)));
            for attempt in join_all(attempts).await {
                if attempt.is_answered() {
                    // The node that has acknowledged a write must show it to every session.
                    self.start_on(attempt.server.number, &[workload::read_back(&attempt.plan)]);
                } else if began.elapsed() < RECOVERY_TIMEOUT {
                    plans.push(attempt.plan.clone());
                } else {
                    let attempt = attempt.describe(self.began, &ids);
                    return Err(format!("no progress without server {victim}: {attempt}"));
                }
                self.finished.push(attempt);
            }
            if plans.is_empty() {
                return Ok(());
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    fn operation(&mut self, plan: Plan, server: usize) -> Operation {
        self.run.last_label += 1;
        Operation::new(plan, self.run.servers.address(server), self.number, self.run.last_label)
    }

    /// Assigns a plan to a random server that accepts it.
    fn anywhere(&mut self, plan: Plan, except: Option<usize>) -> Operation {
        let mut servers = self.run.servers.all();
        servers.retain(|it| Some(*it) != except && accepts(*it, &plan));
        self.operation(plan, *self.random.pick(&servers))
    }

    /// Opens a connection for each plan that a server accepts.
    async fn connect(&mut self, server: usize, plans: &[Plan]) -> Vec<Operation> {
        let plans = plans.iter().filter(|plan| accepts(server, plan));
        join_all(plans.map(|plan| self.operation(plan.clone(), server).connected())).await
    }

    /// Starts each plan that a server accepts.
    fn start_on(&mut self, server: usize, plans: &[Plan]) {
        for plan in plans.iter().filter(|plan| accepts(server, plan)) {
            let operation = self.operation(plan.clone(), server);
            self.start(vec![operation]);
        }
    }

    fn start_random(&mut self, generator: &Generator<'_>) {
        for _ in 0..2 {
            let operation = self.anywhere(workload::any(generator), None);
            self.start(vec![operation]);
        }
    }

    /// Starts a task that runs operations one after the other.
    fn start(&mut self, operations: Vec<Operation>) {
        let ids = Arc::clone(&self.run.ids);
        self.running.spawn(async move {
            let mut finished = Vec::new();
            for operation in operations {
                finished.push(operation.run(Arc::clone(&ids)).await);
            }
            finished
        });
    }

    async fn finish(&mut self) {
        while let Some(operations) = self.running.join_next().await {
            self.finished.extend(operations.expect("no operation panics"));
        }
    }
}

fn accepts(server: usize, plan: &Plan) -> bool {
    server != REPLICA || !plan.is_write()
}

/// Writes that the victim misses, and the operations whose answers would reveal that.
struct Stage {
    changes: Vec<Plan>,
    /// The time between the changes and the probes.
    delay: Duration,
    probes: Vec<Plan>,
}

/// Returns a stage for a leg, and one for an airport and an object. The changes of the second can wait seconds for
/// the victim, whereas the first ends while the victim may still believe that it leads.
fn stages(generator: &Generator<'_>, fault: Fault) -> [Stage; 2] {
    let random = generator.random;
    // Only a fault that outlasts the permitted lag tests readiness.
    let is_long = fault == Fault::FullDisk || (fault != Fault::Kill && random.chance(100));
    let [first, mut second] = [Table::Legs, Table::Airports].map(|table| {
        let (change, revert) = workload::change_and_revert(generator, table);
        // A concurrent revert could explain a read of an old value, so some rounds have a read instead.
        let read = Plan { action: Action::Read(table), level: Level::Strong };
        let probe = if random.chance(if is_long { 750 } else { 250 }) { read } else { revert };
        Stage { changes: vec![change], delay: Duration::ZERO, probes: vec![probe] }
    });
    if is_long {
        second.delay = MAX_LAG + 2 * CLOCK_ERROR;
    }
    let object = *random.pick(&Object::ALL);
    let define = |verb| workload::define(random, object, verb);
    let (change, revert) =
        *random.pick(&[(Verb::Set(false), Verb::Set(true)), (Verb::Drop, Verb::Create(true))]);
    let verbs = if random.chance(400) { vec![revert] } else { vec![Verb::Select, Verb::Use] };
    second.changes.push(define(change));
    second.probes.extend(verbs.into_iter().map(define));
    second.probes.extend(workload::levels(random).map(|level| workload::read(random, level)));
    [first, second]
}
