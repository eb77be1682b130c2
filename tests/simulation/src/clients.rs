//! Simulated clients. They send statements to random nodes, record the responses and check their reads.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt as _;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{AggregateId, Schedule};
use rotabase_raft::type_config::NodeId;
use rotabase_raft::{Outcome, Request, WriteError};
use tokio::sync::oneshot;
use uuid::Uuid;

use crate::history::{Answer, History, RecordedStatement};
use crate::host::{Host, HostClock, Process, Role, wait_for};
use crate::key_races::{Winners, race};
use crate::keyed_insert::insert_keyed;
use crate::pace::Pace;
use crate::planning::{Undoable, aggregates};
use crate::random::SeededRandom;
use crate::shape::{RequestKind, Shape};
use crate::tasks::Tasks;
use crate::transactions::{self, Transactions};
use crate::workload::{self, Statement, Workload};

/// The timeout of a statement.
pub(crate) const DEADLINE: Duration = Duration::from_secs(3);

/// The time after which a client stops waiting for a response.
const TIMEOUT: Duration = Duration::from_secs(9);

/// The number of its latest versions that a client checks in each read.
const VERSIONS_CHECKED: usize = 8;

/// The state shared by all clients, the fault injector and the oracles.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) tasks: Arc<Tasks>,
    /// Whether the database is single-node.
    pub(crate) is_single_node: bool,
    /// Whether the cluster has write nodes.
    pub(crate) has_write_nodes: bool,
    /// The number of replicas that write nodes have deleted.
    pub(crate) deleted_replicas: AtomicUsize,
    pub(crate) hosts: Mutex<Vec<Arc<Host>>>,
    pub(crate) shape: Shape,
    pub(crate) pace: Pace,
    pub(crate) workload: Workload,
    pub(crate) history: Arc<History>,
    /// The recent changes that clients may undo.
    pub(crate) undoable: Undoable,
    /// The reads and writes of the list transactions.
    pub(crate) transactions: Transactions,
    pub(crate) key_winners: Winners,
    pub(crate) stop: AtomicBool,
    /// The number of clients that are still running.
    pub(crate) clients: AtomicUsize,
}

impl World {
    /// Returns the hosts that have not been retired.
    pub(crate) fn hosts(&self) -> Vec<Arc<Host>> {
        let hosts = self.hosts.lock().expect("nothing panics while it holds them");
        hosts.iter().filter(|host| !host.is_gone()).cloned().collect()
    }

    pub(crate) fn clock_of(&self, id: NodeId) -> Arc<HostClock> {
        let hosts = self.all_hosts();
        let host = hosts.iter().find(|host| host.id == id);
        Arc::clone(&host.expect("one of the world").clock)
    }

    /// Returns all hosts, including retired ones.
    pub(crate) fn all_hosts(&self) -> Vec<Arc<Host>> {
        self.hosts.lock().expect("nothing panics while it holds them").clone()
    }

    pub(crate) fn add(&self, host: Arc<Host>) {
        self.hosts.lock().expect("nothing panics while it holds them").push(host);
    }

    /// Returns the serving processes with the given role.
    pub(crate) fn processes(&self, role: Role) -> Vec<Process> {
        let hosts = self.hosts();
        let hosts = hosts.iter().filter(|host| host.role == role);
        hosts.filter_map(|host| host.process()).collect()
    }

    /// Returns the serving processes of the full nodes and the write nodes.
    pub(crate) fn member_processes(&self) -> Vec<Process> {
        [self.processes(Role::Member), self.processes(Role::WriteNode)].concat()
    }

    /// Records a failure if a process exceeds a memory limit.
    pub(crate) fn check_limits(&self, process: &Process) {
        for memory in process.node.memory_report() {
            if memory.is_over_limit() {
                let node_id = process.life.node_id;
                self.history.wrong(format!("node {node_id} holds too much: {memory:?}"));
            }
        }
    }

    /// Runs `work` as a task of `process`. Returns `None` if the process dies or does not respond in time.
    pub(crate) async fn ask<T: Send + 'static>(
        &self,
        process: &Process,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let (reply, answer) = oneshot::channel();
        let task = async move {
            // The caller may have timed out.
            let _ = reply.send(work.await);
        };
        self.tasks.start(Some(process.life), task.boxed());
        tokio::time::timeout(TIMEOUT, answer).await.ok()?.ok()
    }

    /// Executes a statement on a process and records the result.
    pub(crate) async fn execute(
        &self,
        random: &SeededRandom,
        process: &Process,
        statement: Statement,
    ) -> Answer {
        let transaction = random.uuid();
        let aggregates = statement.iter().map(|(id, _)| encoded(id)).collect();
        let events = self.workload.events(&statement);
        // The initial airports, airplanes and rotations must never be undone.
        let is_undoable = !workload::founds(&statement);
        let began = self.tasks.elapsed();
        self.history.record_requests(transaction, requests(statement.clone()));
        let in_pieces = if self.workload.repeats_values(&statement) {
            random.chance(400)
        } else {
            statement.len() > 1 && random.chance(200)
        };
        let answer = if in_pieces {
            let dropped = random.chance(150);
            self.ask(process, in_pieces_of(process.clone(), statement, transaction, dropped)).await
        } else {
            self.ask(process, at_once(process.clone(), statement, transaction)).await
        };
        let answer = self.heard((transaction, aggregates, events), began, answer);
        if is_undoable && matches!(answer, Answer::Stored { .. }) {
            self.undoable.note(transaction);
        }
        answer
    }

    /// Undoes a random recent change on a process and records the result.
    async fn undo(&self, random: &SeededRandom, process: &Process) -> Option<Answer> {
        let (change, requests) = self.undoable.undo(random, &process.projections().snapshot())?;
        let transaction = random.uuid();
        let aggregates = aggregates(&requests).iter().map(encoded).collect();
        self.history.record_requests(transaction, requests.clone());
        let metadata = Metadata { undoes: [change].into(), ..metadata(transaction) };
        let (began, node) = (self.tasks.elapsed(), process.node.clone());
        let undoing = async move { answer_of(node.execute(requests, metadata, DEADLINE).await) };
        let answer = self.ask(process, undoing).await;
        let answer = self.heard((transaction, aggregates, None), began, answer);
        if matches!(answer, Answer::Stored { .. }) {
            self.undoable.note(transaction);
        }
        Some(answer)
    }

    /// Sends pipelined statements and records their results.
    async fn send_series(&self, random: &SeededRandom, process: &Process) -> Positions {
        let series: Vec<(Uuid, Statement)> =
            self.workload.series(random).into_iter().map(|it| (random.uuid(), it)).collect();
        let asked: Vec<(Uuid, Vec<u8>)> =
            series.iter().map(|(transaction, it)| (*transaction, encoded(&it[0].0))).collect();
        let began = self.tasks.elapsed();
        let overloads = || process.node.metrics().overloads.load(Ordering::Relaxed);
        let overloads_before = overloads();
        let answers = self.ask(process, in_series(process.clone(), series)).await;

        // The successors of a statement that a full queue rejects still run. Once a crash has taken the responses, the
        // client cannot distinguish such a statement from a lost one.
        if answers.is_some() || overloads() == overloads_before {
            self.history.record_series(asked.iter().map(|(id, _)| *id).collect());
        }

        let mut answers = answers.unwrap_or_default().into_iter();
        let mut written = Positions::default();
        for (transaction, aggregate) in asked {
            let asked = (transaction, vec![aggregate], Some(1));
            if let Answer::Stored { positions, .. } = self.heard(asked, began, answers.next()) {
                written.merge(&positions);
            }
        }
        written
    }

    /// Runs a transaction that reads several lists and appends to some of them.
    async fn transact(&self, random: &SeededRandom, process: &Process) -> Answer {
        let (transaction, lists) = (random.uuid(), &self.workload.lists);
        let plan = self.transactions.plan(random, lists);
        let ids = plan.lists.iter().map(|(_, id)| encoded(&AggregateId::Rotation(*id))).collect();
        let (events, began) = (Some(plan.values.len()), self.tasks.elapsed());
        let done = transactions::write(process.clone(), plan.clone(), transaction);
        let done = self.ask(process, done).await;
        let (operations, answer) = done.unwrap_or_else(|| (plan.appends(), Answer::Unknown));
        self.transactions.record(operations, &answer);
        self.heard((transaction, ids, events), began, Some(answer))
    }

    /// Runs a read-only transaction over all lists.
    async fn look(&self, process: &Process) {
        let lists = self.workload.lists.clone();
        if let Some(Some(seen)) =
            self.ask(process, transactions::look(process.clone(), lists)).await
        {
            self.transactions.record_reader(seen);
        }
    }

    /// Records a statement in the history. A missing response counts as an unknown outcome.
    pub(crate) fn heard(
        &self,
        (transaction, aggregates, events): (Uuid, Vec<Vec<u8>>, Option<usize>),
        began: Duration,
        answer: Option<Answer>,
    ) -> Answer {
        let answer = answer.unwrap_or(Answer::Unknown);
        let ended = self.tasks.elapsed();
        self.tasks.note(format!("{transaction} {answer:?}"));
        let heard = answer.clone();
        self.history.record(RecordedStatement {
            transaction,
            aggregates,
            events,
            began,
            ended,
            answer,
        });
        heard
    }
}

pub(crate) fn encoded(id: &AggregateId) -> Vec<u8> {
    let mut out = Vec::new();
    Schedule::encode_id(id, &mut out);
    out
}

pub(crate) fn metadata(transaction: Uuid) -> Metadata {
    Metadata { transaction: Some(transaction), ..Metadata::default() }
}

pub(crate) fn requests(statement: Statement) -> Vec<Request<Schedule>> {
    statement.into_iter().map(|(id, command)| Request::new(id, command)).collect()
}

pub(crate) fn failed(error: &WriteError<Schedule>) -> Answer {
    match error {
        WriteError::OutcomeUnknown => Answer::Unknown,
        WriteError::Refused { request, refusal } => {
            Answer::RuleBroken(*request, Box::new(refusal.clone()))
        }
        WriteError::VersionMismatch { requests } => Answer::Mismatch(requests.clone()),
        error => Answer::Refused(error.to_string()),
    }
}

async fn at_once(process: Process, statement: Statement, transaction: Uuid) -> Answer {
    answer_of(process.node.execute(requests(statement), metadata(transaction), DEADLINE).await)
}

async fn in_series(process: Process, series: Vec<(Uuid, Statement)>) -> Vec<Answer> {
    let series = series.into_iter().map(|(id, statement)| (requests(statement), metadata(id)));
    let executed = process.node.execute_pipelined(series.collect(), DEADLINE).await;
    executed.into_iter().map(answer_of).collect()
}

pub(crate) fn answer_of(executed: Result<Outcome, WriteError<Schedule>>) -> Answer {
    match executed {
        Ok(outcome) => Answer::Stored {
            versions: outcome.versions,
            emitted: outcome.emitted.iter().sum(),
            positions: outcome.positions,
        },
        Err(error) => failed(&error),
    }
}

/// Decides the commands one at a time within one write. If `dropped` is set, abandons the write instead of committing.
async fn in_pieces_of(
    process: Process,
    statement: Statement,
    transaction: Uuid,
    dropped: bool,
) -> Answer {
    let mut write = process.node.begin(metadata(transaction));
    let (mut versions, mut emitted) = (Vec::new(), 0);
    // Shards are reserved in arbitrary order here, so deadlock prevention rejects some of these writes.
    for (number, request) in requests(statement).into_iter().enumerate() {
        match write.decide(vec![request], DEADLINE).await {
            Ok(decided) => {
                versions.extend(decided.versions);
                emitted += decided.emitted.iter().sum::<u32>();
            }
            Err(WriteError::Refused { refusal, .. }) => {
                return Answer::RuleBroken(number, Box::new(refusal));
            }
            Err(error) => return failed(&error),
        }
    }
    if dropped {
        return Answer::Refused("given up".to_owned());
    }
    match write.commit(DEADLINE).await {
        Ok(outcome) => Answer::Stored { versions, emitted, positions: outcome.positions },
        Err(error) => failed(&error),
    }
}

/// Runs one client until the simulation stops.
pub(crate) async fn client(world: Arc<World>, random: SeededRandom) {
    world.clients.fetch_add(1, Ordering::Relaxed);
    let mut client = Client {
        world: &world,
        random: &random,
        speciality: world.shape.has_specialists.then(|| *random.pick(&world.shape.kinds)),
        written: Positions::default(),
        versions: Vec::new(),
    };
    while !world.stop.load(Ordering::Relaxed) {
        world.pace.wait(&random).await;
        if random.chance(world.shape.reads) {
            client.read().await;
        } else {
            client.write().await;
        }
    }
    world.clients.fetch_sub(1, Ordering::Relaxed);
}

/// A client, with the acknowledged writes that its reads must show.
struct Client<'a> {
    world: &'a World,
    random: &'a SeededRandom,
    /// The only kind of write that the client sends, if it keeps to one.
    speciality: Option<RequestKind>,
    written: Positions,
    /// The versions of the aggregates that the client has changed last.
    versions: Vec<(AggregateId, u64)>,
}

impl Client<'_> {
    fn pick_process(&self, role: Role) -> Option<Process> {
        let processes = self.world.processes(role);
        let process = processes.get(self.random.index(processes.len()))?;
        self.world.check_limits(process);
        Some(process.clone())
    }

    async fn read(&self) {
        let Self { world, random, .. } = *self;
        let role = if random.chance(450) { Role::Replica } else { Role::Member };
        let Some(process) = self.pick_process(role) else { return };

        read_own(world, random, &process, (&self.written, &self.versions)).await;
        if role == Role::Member && random.chance(500) {
            read_strongly(world, &process).await;
        } else if role == Role::Member {
            world.look(&process).await;
        }
    }

    async fn write(&mut self) {
        let Self { world, random, .. } = *self;
        let Some(process) = self.pick_process(Role::Member) else { return };

        // Only a single node runs pipelined statements together.
        if world.is_single_node && random.chance(500) {
            if random.chance(600) {
                self.written.merge(&world.send_series(random, &process).await);
            } else {
                self.execute(&process, world.workload.rename_most(random)).await;
            }
            return;
        }

        let answer = match self.speciality.unwrap_or_else(|| *random.pick(&world.shape.kinds)) {
            RequestKind::Statement(kind) => {
                let statement =
                    world.workload.statement(kind, random, &process.projections().snapshot());
                return self.execute(&process, statement).await;
            }
            RequestKind::KeyedInsert => Some(insert_keyed(world, random, &process).await),
            RequestKind::KeyRace => return self.written.merge(&race(world, random).await),
            RequestKind::ListTransaction => Some(world.transact(random, &process).await),
            RequestKind::Undo => world.undo(random, &process).await,
        };
        if let Some(Answer::Stored { positions, .. }) = answer {
            self.written.merge(&positions);
        }
    }

    async fn execute(&mut self, process: &Process, statement: Statement) {
        let aggregates: Vec<_> = statement.iter().map(|(id, _)| *id).collect();
        let answer = self.world.execute(self.random, process, statement).await;
        let Answer::Stored { versions, positions, .. } = answer else { return };

        self.written.merge(&positions);
        self.versions.extend(aggregates.into_iter().zip(versions.iter().map(|it| it.0)));
        let outdated = self.versions.len().saturating_sub(VERSIONS_CHECKED);
        self.versions.drain(..outdated);
    }
}

/// Checks read-your-writes on any node, and that the snapshot shows no partial statement.
async fn read_own(
    world: &World,
    random: &SeededRandom,
    process: &Process,
    (written, versions): (&Positions, &[(AggregateId, u64)]),
) {
    if random.chance(700) {
        let (waiting, positions) = (process.clone(), written.clone());
        let wait = async move { wait_for(&waiting, &positions, DEADLINE).await };
        if world.ask(process, wait).await != Some(true) {
            return;
        }
        let snapshot = process.projections().snapshot();
        for (aggregate, version) in versions {
            match snapshot.version(aggregate) {
                Ok(seen) if seen.0 >= *version => {}
                seen => world.history.wrong(format!(
                    "version {version} of {aggregate} was stored, and {seen:?} is read on host {}",
                    process.life.node_id
                )),
            }
        }
    }
    if let Some(half) = world.workload.half(&process.projections().snapshot()) {
        world.history.wrong(format!("node {}: {half}", process.life.node_id));
    }
}

/// Checks that a read barrier covers every write acknowledged before it.
pub(crate) async fn read_strongly(world: &World, process: &Process) {
    let acknowledged = world.history.acknowledged();
    let node = process.node.clone();
    let barrier = world.ask(process, async move { node.read_barrier(DEADLINE).await }).await;
    if let Some(Ok(barrier)) = barrier
        && !barrier.covers(&acknowledged)
    {
        world.history.wrong(format!(
            "a strong read on host {} sees up to {barrier:?}, but {acknowledged:?} was acknowledged",
            process.life.node_id
        ));
    }
}
