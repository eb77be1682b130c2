//! A simulated host: a disk, a clock and a restartable process. The process runs cluster membership, a node and its
//! projections on production's storage code, driven step by step.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use rotabase_database::internal::open_simulated;
use rotabase_database::{Database, DatabaseConfig};
use rotabase_engine::db::{DbOptions, MemoryDisk};
use rotabase_engine::env::{Clock, Timestamp};
use rotabase_engine::log::{Identity, LogOptions};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, Positions, ShardId};
use rotabase_engine::schedule::Schedule;
use rotabase_engine::threshold::Threshold;
use rotabase_engine::writer::LogWriter;
use rotabase_queries::projection::{ProjectionOptions, Projections, Retention, Stepped};
use rotabase_raft::cluster::{
    BOOTSTRAP_NODE, CONTROL_SPACE, Cluster, ClusterNetwork, ClusterOptions, DATA_SPACE,
};
use rotabase_raft::config::Timing;
use rotabase_raft::net::Members;
use rotabase_raft::placement::first_replica_id;
use rotabase_raft::simulated::SimulatedNetwork;
use rotabase_raft::torn::{AffectedTransaction, TornRepair};
use rotabase_raft::type_config::{NodeAddress as Address, NodeId};
use rotabase_raft::{DirectoryStore, Environment, Node, NodeConfig, NodeType, schedule_node};
use tokio::sync::Notify;
use uuid::Uuid;

use crate::network_conditions::Conditions;
use crate::random::SeededRandom;
use crate::shape::Shape;
use crate::tasks::{Incarnation, Tasks};

/// The cluster ID.
pub(super) const CLUSTER: Uuid = Uuid::from_u128(1);

/// The tolerated clock offset. Clocks that jump by an hour each can be two hours apart.
const CLOCK_OFFSET_MAX: Duration = Duration::from_secs(2 * 3600 + 60);

/// The start of simulated time, in microseconds since 2000: spring 2026.
const BEGINNING: i64 = 827_000_000_000_000;

/// The log directory, relative to a host's home.
pub(crate) const LOG: &str = "log";

/// The size of the in-memory log tail. It is small so that older entries are read from disk.
const TAIL_BYTES: Threshold = Threshold::new(48 << 10, 1024);

/// The size of the feed's cache of recent entries.
const FEED_BYTES: Threshold = Threshold::new(24 << 10, 2048);

/// The size of the projections' write buffer. It is small so that reads meet active, frozen and stored rows.
const WRITE_BUFFER_BYTES: usize = 32 << 10;

/// The size of the aggregate cache.
const AGGREGATE_BYTES: Threshold = Threshold::new(16 << 10, 1024);

/// The memory limit of a database. The default would depend on the real host.
const MEMORY_BYTES: u64 = 1 << 30;

/// A host's clock: simulated time plus an error in microseconds.
#[derive(Debug)]
pub(crate) struct HostClock {
    tasks: Arc<Tasks>,
    wrong_by: AtomicI64,
    was_behind: AtomicBool,
}

impl HostClock {
    pub(crate) fn jump(&self, microseconds: i64) {
        self.wrong_by.store(microseconds, Ordering::Relaxed);
        self.was_behind.fetch_or(microseconds < 0, Ordering::Relaxed);
    }

    /// Whether the clock has ever been behind simulated time.
    pub(crate) fn was_behind(&self) -> bool {
        self.was_behind.load(Ordering::Relaxed)
    }

    /// Whether the clock is ahead of simulated time.
    pub(crate) fn is_ahead(&self) -> bool {
        self.wrong_by.load(Ordering::Relaxed) > 0
    }
}

impl Clock for HostClock {
    fn now_microseconds(&self) -> i64 {
        let elapsed = i64::try_from(self.tasks.elapsed().as_micros()).expect("not for ever");
        BEGINNING + elapsed + self.wrong_by.load(Ordering::Relaxed)
    }
}

/// The role of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// A full node of a cluster, or the node of a single-node database.
    Member,
    /// A write node of a cluster.
    WriteNode,
    /// A read replica.
    Replica,
}

impl Role {
    /// Whether the host has Raft replicas, unlike a read replica.
    pub(crate) fn is_member(self) -> bool {
        self != Self::Replica
    }
}

/// A simulated host, whose disk and clock outlive its process.
#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) id: NodeId,
    pub(crate) role: Role,
    pub(crate) disk: Arc<MemoryDisk>,
    pub(crate) clock: Arc<HostClock>,
    site: Site,
    random: Arc<SeededRandom>,
    home: PathBuf,
    state: Mutex<HostState>,
}

#[derive(Debug, Default)]
struct HostState {
    life: Option<Incarnation>,
    process: Option<Process>,
    /// The error with which the process failed, until it is collected.
    failure: Option<String>,
    /// The errors that caused earlier restarts.
    failures: Vec<String>,
    /// The maximum extra latency of a sync.
    sync_milliseconds: u64,
    /// The extra latency that every sync has.
    sync_delay: Duration,
    /// The probability of a memtable flush after a sync, per thousand.
    flushes: u64,
    /// Whether the projections apply no entries.
    are_projections_stalled: bool,
    /// The member list received on admission. It is used only for the first start.
    told: Members,
    /// The peer address.
    address: String,
    /// The address that `--join` names.
    seed: Option<String>,
    /// Whether the host is retired and never restarts.
    gone: bool,
    /// The log's end positions when the process ended, or `None` if it was still starting.
    had: Option<Positions>,
    /// The keys and corrupt values of log entries with a flipped bit.
    damages: Vec<(Vec<u8>, Bytes)>,
    /// The writes that only a claim stopped, in the processes that were killed.
    claim_conflicts: u64,
    /// The invariant violations found on this host.
    wrong: Vec<String>,
}

/// A running process that serves requests.
#[derive(Clone, Debug)]
pub(crate) struct Process {
    pub(crate) life: Incarnation,
    pub(crate) node: Node<Schedule>,
    /// The projections, unless this is a write node.
    projections: Option<Arc<Projections>>,
    pub(crate) store: Arc<DirectoryStore>,
    /// Its cluster membership, if it is a member.
    pub(crate) cluster: Option<Cluster>,
    /// The database that serves sessions, in the SQL mode.
    pub(crate) database: Option<Database>,
}

impl Process {
    /// Returns the projections. Panics on a write node.
    pub(crate) fn projections(&self) -> &Arc<Projections> {
        self.projections.as_ref().expect("clients do not read on a write node")
    }

    /// Whether it is a cluster member that has not been removed.
    pub(crate) fn is_member(&self) -> bool {
        self.cluster.as_ref().is_some_and(|cluster| !cluster.is_removed())
    }

    /// Returns the error of a failed shard, if any.
    fn error(&self) -> Option<String> {
        let system = self.cluster.as_ref().map(|cluster| cluster.status().system);
        let shards = system.into_iter().flatten().chain(self.node.status());
        shards.into_iter().find_map(|status| status.error)
    }
}

/// The environment shared by all hosts.
#[derive(Clone, Debug)]
pub(crate) struct Site {
    pub(crate) tasks: Arc<Tasks>,
    pub(crate) network: Arc<SimulatedNetwork>,
    pub(crate) conditions: Arc<Conditions>,
    pub(crate) home: PathBuf,
    /// Whether the database is single-node.
    pub(crate) is_single_node: bool,
    /// Whether each process has a [`Database`].
    pub(crate) runs_sql: bool,
    pub(crate) shape: Shape,
}

impl Host {
    /// Creates a host with an empty disk. `members` is the member list received on admission.
    pub(crate) fn new(
        (id, role): (NodeId, Role),
        members: Members,
        site: &Site,
        random: SeededRandom,
    ) -> Arc<Self> {
        let clock = HostClock {
            tasks: Arc::clone(&site.tasks),
            wrong_by: AtomicI64::new(0),
            was_behind: AtomicBool::new(false),
        };
        let address = members.get(&id).cloned().unwrap_or_else(|| format!("host{id}"));
        Arc::new(Self {
            id,
            role,
            disk: MemoryDisk::new(),
            clock: Arc::new(clock),
            site: site.clone(),
            random: Arc::new(random),
            home: site.home.join(id.to_string()),
            state: Mutex::new(HostState { told: members, address, ..HostState::default() }),
        })
    }

    /// Creates a single-node host with a copy of the log of `source`, or with an empty disk.
    pub(crate) fn alone(source: Option<&Self>, site: &Site, random: SeededRandom) -> Arc<Self> {
        let network = SimulatedNetwork::new(Arc::<Conditions>::clone(&site.conditions));
        let home = site.home.join(format!("alone-{}", random.below(u64::MAX)));
        let site = Site { network, home, is_single_node: true, ..site.clone() };
        let host = Self::new((BOOTSTRAP_NODE, Role::Member), Members::new(), &site, random);
        if let Some(source) = source {
            source.disk.copy_to(&source.home.join(LOG), &host.disk, &host.home.join(LOG));
        }
        host
    }

    /// Lets `fill` write to the log, then converts it into a single-node database with a new cluster ID. Returns the
    /// dropped transactions.
    pub(crate) async fn convert_to_single_node(
        self: &Arc<Self>,
        fill: impl FnOnce(Arc<DirectoryStore>) -> BoxFuture<'static, Result<(), String>>,
    ) -> Result<Vec<AffectedTransaction>, String> {
        let repair = self.offline(async |store| {
            fill(Arc::clone(store)).await?;
            store.close();
            let repair = TornRepair::plan(store.log_store()).map_err(|error| error.to_string())?;
            if !repair.transactions().is_empty() && !planted::has(Bug::TornKept) {
                repair.apply(store.log_store(), 3).map_err(|error| error.to_string())?;
            }
            Ok(repair)
        });
        let dropped = repair.await?.transactions().to_vec();
        let converted = self.offline(async |store| {
            let clock = Arc::<HostClock>::clone(&self.clock);
            let converted = rotabase_raft::rebootstrap(store, Uuid::from_u128(2), clock).await;
            converted.map_err(|error| error.to_string())
        });
        converted.await.map(|()| dropped)
    }

    /// Runs a process that works on the log without serving it.
    async fn offline<T>(
        self: &Arc<Self>,
        work: impl AsyncFnOnce(&Arc<DirectoryStore>) -> Result<T, String>,
    ) -> Result<T, String> {
        let life = self.site.tasks.begin_life(self.id);
        let store = self.open_store(life, LOG, self.site.shape.shards)?;
        let result = work(&store).await;
        store.close();
        drop(store);
        self.site.tasks.end_life(life);
        // Simulate a process exit, which releases the disk.
        self.disk.crash(false, |unsynced| unsynced);
        result
    }

    fn state(&self) -> MutexGuard<'_, HostState> {
        self.state.lock().expect("nothing panics while it holds a host")
    }

    /// Returns the process, once it is serving.
    pub(crate) fn process(&self) -> Option<Process> {
        self.state().process.clone()
    }

    /// Whether a process is running or starting.
    pub(crate) fn is_up(&self) -> bool {
        self.state().life.is_some()
    }

    /// Takes the error with which the process failed, or returns the error of a failed shard.
    pub(crate) fn take_failure(&self) -> Option<String> {
        let failure = self.state().failure.take();
        failure.or_else(|| self.process()?.error())
    }

    /// Takes the invariant violations found since the last call.
    pub(crate) fn take_wrong(&self) -> Vec<String> {
        std::mem::take(&mut self.state().wrong)
    }

    /// Records the reason for a restart.
    pub(crate) fn note_failure(&self, why: String) {
        self.state().failures.push(why);
    }

    /// Returns the reasons for all restarts.
    pub(crate) fn failures(&self) -> Vec<String> {
        self.state().failures.clone()
    }

    /// Returns the number of writes that the reservations admitted and a leader's claims then rejected.
    pub(crate) fn claim_conflicts(&self) -> u64 {
        let state = self.state();
        let metrics = state.process.as_ref().map(|process| process.node.metrics());
        state.claim_conflicts + metrics.map_or(0, |it| it.claim_conflicts.load(Ordering::Relaxed))
    }

    /// Sets the maximum extra latency of a sync.
    pub(crate) fn slow_down(&self, sync_milliseconds: u64) {
        self.state().sync_milliseconds = sync_milliseconds;
    }

    /// Adds a fixed latency to every sync.
    pub(crate) fn delay_syncs(&self, delay: Duration) {
        self.state().sync_delay = delay;
    }

    /// Sets the probability of a memtable flush after a sync, per thousand.
    pub(crate) fn flush_often(&self, of_thousand: u64) {
        self.state().flushes = of_thousand;
    }

    /// Stops or resumes the projections. The log is still replicated.
    pub(crate) fn stall_projections(&self, are_stalled: bool) {
        self.state().are_projections_stalled = are_stalled;
    }

    /// Whether a crash now would hit an open prepare (with `within_transaction`) or unsynced writes (without).
    pub(crate) fn is_vulnerable(&self, within_transaction: bool) -> bool {
        if within_transaction {
            self.process().is_some_and(|process| process.node.open_prepares() > 0)
        } else {
            self.disk.unsynced() > 0
        }
    }

    /// Flips a bit in a log entry. Returns false if the log has no entry.
    pub(crate) fn flip_bit(&self, pick: usize) -> bool {
        let Some(key) = self.disk.flip_bit(LOG, "log", pick) else { return false };
        let rows = self.disk.rows(LOG, "log");
        let corrupt = rows.into_iter().find(|(at, _)| *at == key).expect("it was flipped there");
        self.state().damages.push(corrupt);
        true
    }

    /// Whether an entry with a flipped bit is still on disk.
    pub(crate) fn is_corrupt(&self) -> bool {
        let rows = self.disk.rows(LOG, "log");
        self.state().damages.iter().any(|corrupt| rows.contains(corrupt))
    }

    /// Kills the process permanently.
    pub(crate) fn retire(&self) {
        self.kill(false, |_| 0);
        self.state().gone = true;
    }

    /// Whether the host has been retired.
    pub(crate) fn is_gone(&self) -> bool {
        self.state().gone
    }

    /// Starts the process, unless it is running or the host is retired.
    pub(crate) fn boot(self: &Arc<Self>) {
        if self.is_up() || self.is_gone() {
            return;
        }
        let life = self.site.tasks.begin_life(self.id);
        self.site.tasks.note(format!("node {} starts", self.id));
        self.state().life = Some(life);
        let host = Arc::clone(self);
        let boot = async move {
            if let Err(error) = Arc::clone(&host).open(life).await {
                host.fail(life, &error);
            }
        };
        self.site.tasks.start(Some(life), Box::pin(boot));
    }

    /// Starts a stopped host with another peer address, and with `seed` as its `--join` option.
    pub(crate) fn boot_at_new_address(self: &Arc<Self>, seed: &Self) {
        self.state().seed = Some(seed.address().address);
        self.state().address.push_str("-moved");
        self.boot();
    }

    pub(crate) fn address(&self) -> Address {
        Address { id: self.id, address: self.state().address.clone() }
    }

    /// Kills the process. `survivors` maps the number of unsynced writes to the number that the disk keeps. With
    /// `torn`, the next write is partly kept.
    pub(crate) fn kill(&self, torn: bool, survivors: impl FnMut(usize) -> usize) {
        let claim_conflicts = self.claim_conflicts();
        let (life, process) = {
            let mut state = self.state();
            state.claim_conflicts = claim_conflicts;
            if let Some(process) = &state.process {
                state.had = Some(process.node.newest());
            }
            (state.life.take(), state.process.take())
        };
        let Some(life) = life else { return };
        self.site.tasks.note(format!("node {} ends", self.id));
        self.site.tasks.end_life(life);
        self.site.network.remove(self.id);
        self.disk.crash(torn, survivors);
        // Drop the process only after the crash, so that its destructors have no effect.
        drop(process);
    }

    /// Ends the process, as production does after a storage failure.
    fn fail(&self, life: Incarnation, why: &str) {
        if self.site.tasks.is_alive(life) {
            self.site.tasks.end_life(life);
            self.site.network.remove(self.id);
            let mut state = self.state();
            state.failure = Some(why.to_owned());
            state.had = state.process.take().map(|process| process.node.newest());
        }
    }

    async fn open(self: Arc<Self>, life: Incarnation) -> Result<(), String> {
        let store = self.open_store(life, LOG, self.site.shape.shards)?;
        self.check_log(&store);
        let cluster_network = self.site.network.attach(self.id, (CLUSTER, self.site.shape.shards));
        let (node, cluster) = match self.role {
            Role::Member | Role::WriteNode if !self.site.is_single_node => {
                self.open_member(life, &store, cluster_network).await?
            }
            role => {
                let config = NodeConfig {
                    node_address: self.address(),
                    feed_bytes: FEED_BYTES.get(),
                    clock_offset_max: CLOCK_OFFSET_MAX,
                    ..NodeConfig::default()
                };
                let environment = self.environment(&store, &*cluster_network);
                let node = schedule_node::open(config, environment, role == Role::Replica).await;
                (node.map_err(|error| error.to_string())?, None)
            }
        };
        let has_projections = self.role != Role::WriteNode;
        let projections =
            has_projections.then(|| self.start_projections(life, &node)).transpose()?;
        let mut process = Process { life, node, projections, store, cluster, database: None };
        self.check_promises(&process);
        if self.site.runs_sql {
            let database = self.open_database(&process).await;
            process.database = Some(database.map_err(|error| error.to_string())?);
        }
        self.site.tasks.note(format!("node {} serves", self.id));
        self.state().process = Some(process);
        Ok(())
    }

    async fn open_database(&self, process: &Process) -> rotabase_database::Result<Database> {
        let config = DatabaseConfig {
            memory_limit_bytes: MEMORY_BYTES,
            disk_reserve: Some(0),
            clock_offset_max: CLOCK_OFFSET_MAX,
            clock: Arc::<HostClock>::clone(&self.clock),
            random: Arc::new(self.random.split()),
            ..DatabaseConfig::new(&self.home)
        };
        let Process { node, cluster, store, projections, .. } = process.clone();
        let absent = || Projections::absent(&self.home.join("projections"), node.shards());
        let projections = projections.map_or_else(absent, Ok)?;
        open_simulated(config, node, cluster, Arc::clone(store.log_store()), projections).await
    }

    fn start_projections(
        self: &Arc<Self>,
        life: Incarnation,
        node: &Node<Schedule>,
    ) -> Result<Arc<Projections>, String> {
        let retention = Retention { microseconds: None, after: Timestamp(0) };
        let db = DbOptions { write_buffer_bytes: WRITE_BUFFER_BYTES, ..self.db() };
        let options = ProjectionOptions { db, retention, ..ProjectionOptions::default() };
        let stepped = Projections::stepped(&self.home.join("projections"), node.feed(), options)
            .map_err(|error| error.to_string())?;
        let projections = Arc::clone(&stepped.projections);
        let folding = fold(Arc::clone(self), life, node.clone(), stepped);
        self.site.tasks.start(Some(life), Box::pin(folding));
        Ok(projections)
    }

    async fn open_member(
        self: &Arc<Self>,
        life: Incarnation,
        store: &Arc<DirectoryStore>,
        cluster_network: Arc<dyn ClusterNetwork>,
    ) -> Result<(Node<Schedule>, Option<Cluster>), String> {
        if self.role == Role::WriteNode && store.is_new().map_err(|error| error.to_string())? {
            store.claim_as(self.id, NodeType::Write).await.map_err(|error| error.to_string())?;
        }
        let control = self.open_store(life, "cluster", 1)?;
        let members = std::mem::take(&mut self.state().told);
        let options = ClusterOptions {
            node_address: self.address(),
            members,
            timing: Timing::default(),
            clock_offset_max: CLOCK_OFFSET_MAX,
        };
        let environment = self.environment(store, &*cluster_network);
        let (clock, random) = (Arc::clone(&environment.clock), Arc::clone(&environment.random));
        let cluster = Cluster::open(options, cluster_network, control, clock, random).await;
        let cluster = cluster.map_err(|error| error.to_string())?;
        if let Some(seed) = self.state().seed.clone() {
            cluster.set_seed(seed);
        }
        let config =
            NodeConfig { feed_bytes: FEED_BYTES.get(), pacing: PACING, ..cluster.node_config() };
        let environment = Environment { transport: cluster.transport(), ..environment };
        let node = schedule_node::open(config, environment, false).await;
        let node = node.map_err(|error| error.to_string())?;
        // A database starts this task itself.
        if !self.site.runs_sql {
            schedule_node::reconcile(&cluster, &node);
        }
        Ok((node, Some(cluster)))
    }

    fn environment(
        &self,
        store: &Arc<DirectoryStore>,
        cluster_network: &dyn ClusterNetwork,
    ) -> Environment {
        let (store, transport) = (Arc::clone(store), cluster_network.space(DATA_SPACE));
        let (clock, random) = (Arc::clone(&self.clock), Arc::new(self.random.split()));
        Environment { store, transport, clock, random }
    }

    /// Checks that the reopened log has no entries beyond those that the previous process knew.
    fn check_log(&self, store: &DirectoryStore) {
        let Some(had) = self.state().had.take() else { return };
        for shard in (0..self.site.shape.shards).map(ShardId) {
            let has = store.log_store().last(shard).map_or(LogIndex(0), |(index, _)| index);
            // A write node keeps a shard whose deletion failed.
            let was_deleting =
                self.role == Role::WriteNode && had.get(shard).index() == LogIndex(0);
            if has > had.get(shard).index() && !was_deleting {
                let wrong = format!(
                    "node {} had {had:?}, and has {has:?} of shard {shard} when it starts again",
                    self.id
                );
                self.state().wrong.push(wrong);
            }
        }
    }

    /// Checks that a restarted process has not forgotten a vote or a prepare.
    fn check_promises(&self, process: &Process) {
        let mut wrong = Vec::new();
        let system = process.cluster.as_ref().map(|cluster| cluster.status().system);
        let system = system.into_iter().flatten().map(|status| (CONTROL_SPACE, status));
        for (space, status) in
            process.node.status().into_iter().map(|status| (DATA_SPACE, status)).chain(system)
        {
            let replica = match space {
                DATA_SPACE => process.node.replica_id(status.shard),
                _ => Some(first_replica_id(self.id, status.shard)),
            };
            let Some(replica) = replica else { continue };
            let promised = self.site.conditions.promised_term(replica, (space, status.shard));
            if promised > status.term {
                wrong.push(format!(
                    "node {} voted in term {promised} of shard {space}/{} and knows of term {}",
                    self.id, status.shard, status.term
                ));
            }
        }
        match process.node.forgotten_prepares() {
            // A read error is reported elsewhere.
            Ok(0) | Err(_) => {}
            Ok(forgotten) => {
                wrong.push(format!("node {} has forgotten {forgotten} prepares", self.id));
            }
        }
        self.state().wrong.extend(wrong);
    }

    fn db(&self) -> DbOptions {
        DbOptions { memory: Some(Arc::clone(&self.disk)), ..DbOptions::default() }
    }

    fn open_store(
        self: &Arc<Self>,
        life: Incarnation,
        name: &str,
        shards: u16,
    ) -> Result<Arc<DirectoryStore>, String> {
        let options = LogOptions {
            create: Some(Identity { cluster: CLUSTER, shards }),
            tail_bytes_max: TAIL_BYTES.get(),
            db: self.db(),
            ..LogOptions::default()
        };
        let due = Arc::new(Notify::new());
        let (host, told) = (Arc::clone(self), Arc::clone(&due));
        let store = DirectoryStore::stepped(
            &self.home.join(name),
            &options,
            Box::new(move |error| host.fail(life, &error.to_string())),
            Box::new(move || told.notify_one()),
        );
        let store = store.map_err(|error| error.to_string())?;
        let writing = write(Arc::clone(self), Arc::clone(store.writer()), due);
        self.site.tasks.start(Some(life), Box::pin(writing));
        Ok(store.with_aggregate_bytes(AGGREGATE_BYTES.get()))
    }
}

/// Drives the log writer: writes the queued batches, waits for the simulated latency, and syncs.
async fn write(host: Arc<Host>, writer: Arc<LogWriter>, due: Arc<Notify>) {
    loop {
        due.notified().await;
        while writer.step_write() {
            // A real sync covers all written batches. One sync per shrunk batch would limit a slow disk to fewer bytes
            // per second than the clients write.
            while writer.step_write() {}

            let slowest = host.site.shape.sync_milliseconds + host.state().sync_milliseconds;
            let delay = host.state().sync_delay;
            tokio::time::sleep(delay + host.random.milliseconds(1, slowest + 1)).await;
            writer.step_sync();
            let flushes = host.state().flushes;
            if flushes > 0 && host.random.chance(flushes) {
                host.disk.flush_some(host.random.index(1 << 10));
            }
        }
    }
}

/// Thresholds at which the simulation's few clients cause leases and waves.
const PACING: rotabase_raft::PacingConfig =
    rotabase_raft::PacingConfig { busy_entries: 0, wave_statements: 1 };

/// The polling pause from which a waiting client counts as a reader. It is reached after about 50 ms.
const READER_PAUSE: Duration = Duration::from_millis(5);

/// Applies newly committed entries to the projections.
async fn fold(host: Arc<Host>, life: Incarnation, node: Node<Schedule>, mut stepped: Stepped) {
    let mut changes = node.subscribe(&node.applied()).passive();
    loop {
        loop {
            match stepped.step() {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) => return host.fail(life, &error.to_string()),
            }
        }
        if changes.changed().await.is_err() {
            return;
        }
        tokio::time::sleep(host.random.milliseconds(0, 6)).await;
        while host.state().are_projections_stalled {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

/// Waits until the projections reach `positions`. Returns false on timeout.
pub(crate) async fn wait_for(process: &Process, positions: &Positions, timeout: Duration) -> bool {
    let until = tokio::time::Instant::now() + timeout;
    let mut pause = Duration::from_millis(1);
    while !process.projections().reached(positions) {
        if tokio::time::Instant::now() >= until {
            return false;
        }
        // A server revokes its leases at once. The delay lets short waits cover paced streams too.
        if pause >= READER_PAUSE {
            process.node.feed().note_reader();
        }
        tokio::time::sleep(pause).await;
        // Back off, to keep long waits cheap.
        pause = (pause + Duration::from_micros(250)).min(Duration::from_millis(20));
    }
    true
}
