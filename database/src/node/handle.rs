//! The handle of an open database, and the state that its sessions share.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock, RwLockUpgradableReadGuard};
use rotabase_backup::Archive;
use rotabase_engine::db::{DiskReserve, OpenDirectory};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::LogStore;
use rotabase_engine::position::{Positions, SharedPositions};
use rotabase_engine::schedule::Schedule;
use rotabase_engine::supervision::Supervisor;
use rotabase_planning::undo;
use rotabase_queries::catalog::{Catalog, Entry, System};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::Resources;
use rotabase_queries::memory_pool::MemoryPool;
use rotabase_queries::projection::{ProjectionStatus, Projections};
use rotabase_queries::relation::Relation;
use rotabase_queries::types::context::Cancel;
use rotabase_raft::cluster::Cluster;
use rotabase_raft::net::Traffic;
use rotabase_raft::trust::Exclusion;
use rotabase_raft::{Node, ShardStatus, Subscription, WriteError, offload};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;

use super::acknowledged::Acknowledged;
use super::advisory_locks::AdvisoryLocks;
use super::channels::Channels;
use super::config::{COMMAND_DEADLINE, Consistency, DatabaseConfig, SessionDefaults};
use super::copy_progress::Progress;
use super::freshness::Freshness;
use super::lease::Lease;
use super::leg_ids::unapplied::UnappliedLegIds;
use super::owner::Owner;
use super::scenario_views::{Lookup, ScenarioViews};
use super::session_registry::Registry;
use super::storage_failure::FailurePolicy;
use super::system::RunningSystem;
use super::template_cache::Templates;
use super::watch::Watcher;
use crate::node::blocking::blocking;
use crate::node::replica::Replica;
use crate::node::roles::{ObjectStore, Objects};
use crate::node::settings::support::log_ignored_defaults;
use crate::node::sqlstate;
use crate::node::write_node::time_zones::TimeZoneCopies;

/// A handle to an open database. Clones are cheap and refer to the same database.
///
/// The database runs on its own threads. It closes when [`Database::close`] is called, or when its last handle,
/// connection and event stream are dropped. That drop blocks until the files are closed.
#[derive(Clone, Debug)]
pub struct Database {
    pub(crate) shared: Arc<dyn OpaqueState>,
    /// `None` in the server and in the database's own tasks. Declared last, so that `shared` is released before the
    /// database closes.
    pub(crate) owner: Option<Arc<Owner>>,
}

/// Hides the fields of [`DatabaseState`] from the compiler's proofs of `Send` and `Sync`.
///
/// The compiler caches no such proof for a type that contains a lifetime, even `'static`. It would visit thousands of types
/// again for every future that holds a database or a session, also in the console and in embedding programs. A trait
/// object declares both traits instead, at the price of an indirect call per access.
pub(crate) trait OpaqueState: std::fmt::Debug + Send + Sync {
    fn fields(&self) -> &DatabaseState;
}

impl OpaqueState for DatabaseState {
    fn fields(&self) -> &DatabaseState {
        self
    }
}

impl std::ops::Deref for dyn OpaqueState {
    type Target = DatabaseState;

    fn deref(&self) -> &DatabaseState {
        self.fields()
    }
}

/// The state that all sessions of a database share.
#[derive(Debug)]
pub(crate) struct DatabaseState {
    /// Declared first so that its thread stops before the other fields are dropped. The simulation has none.
    pub(crate) _watcher: Option<Watcher>,
    pub(crate) config: DatabaseConfig,
    /// The data directory. Write files through it, because `config.path` can lead to another database after a move.
    pub(crate) directory: Arc<OpenDirectory>,
    /// The runtime of the background tasks and of embedded connections.
    pub(crate) runtime: Handle,
    pub(crate) failures: FailurePolicy,
    pub(crate) supervisor: Supervisor,
    /// The current session defaults.
    pub(crate) defaults: RwLock<Arc<SessionDefaults>>,
    /// Incremented whenever `defaults` changes.
    pub(crate) defaults_revision: AtomicU64,
    pub(crate) node: Node<Schedule>,
    pub(crate) projections: Arc<Projections>,
    pub(crate) objects: ObjectStore,
    /// Orders the changes to `objects`. Each session has at most one in the queue.
    pub(crate) catalog_queue: tokio::sync::Mutex<()>,
    pub(crate) member_catalog: crate::node::cluster::MemberCatalog,
    /// The revision of the objects from which `catalog` was built.
    pub(crate) catalog_revision: watch::Sender<u64>,
    pub(crate) cluster: uuid::Uuid,
    /// The time at which the last backup taken from this node completed, in microseconds since 2000-01-01 UTC. 0 if
    /// there has been none since startup.
    pub(crate) backed_up: AtomicI64,
    pub(crate) monitoring: super::monitoring::Monitoring,
    /// The source of this node's report. An embedded database has none.
    pub(crate) reporter: std::sync::OnceLock<crate::node::report::Reporter>,
    /// The cluster IDs of the databases that this one was derived from, as far as this node's log records them.
    pub(crate) origins: Vec<String>,
    pub(crate) log: Arc<LogStore>,
    /// The archive of old log entries, if one is configured.
    pub(crate) archive: Option<Arc<Archive>>,
    /// The replication state, if this node is a read replica.
    pub(crate) replica: Option<Arc<Replica>>,
    /// The cluster membership, if this node is a member.
    pub(crate) membership: Option<Cluster>,
    /// The background tasks.
    pub(crate) tasks: Mutex<Vec<JoinHandle<()>>>,
    /// Signals the background tasks to stop.
    pub(crate) stop: watch::Sender<bool>,
    pub(crate) queries: Arc<Semaphore>,
    /// The directory for the temporary files of operators that exceed their memory limit.
    pub(crate) spill_directory: Arc<Path>,
    /// The free-space reserve of the data disk. `spill_reserve` is the same reserve if temporary files are on that
    /// disk.
    pub(crate) reserve: Arc<DiskReserve>,
    pub(crate) spill_reserve: Option<Arc<DiskReserve>>,
    pub(crate) copies: Progress,
    pub(crate) sessions: Arc<Registry>,
    pub(crate) channels: Arc<Channels>,
    pub(crate) advisory: Arc<AdvisoryLocks>,
    /// The memory of all statements, cursors and transactions.
    pub(crate) memory: Arc<MemoryPool>,
    pub(crate) scenarios: Arc<ScenarioViews>,
    /// The log positions acknowledged to this node's sessions.
    pub(crate) acknowledged: Acknowledged,
    pub(crate) freshness: Freshness,
    /// Positions that cover the known changes of airport time zones.
    pub(crate) time_zones: SharedPositions,
    pub(crate) lease: Lease,
    /// The time zones that full nodes have sent, if this node is a write node.
    pub(crate) time_zone_copies: TimeZoneCopies,
    /// The templates of unprepared statements that sessions share.
    pub(crate) templates: Templates,
    /// The ids of the committed legs that the projections lack.
    pub(crate) unapplied_leg_ids: UnappliedLegIds,
    /// The catalog and runtime state that system relations and functions read.
    pub(crate) system: Arc<System>,
    /// The provider of the runtime state in `system`.
    pub(crate) running: Arc<RunningSystem>,
    /// Wakes the task that resolves abandoned changes to roles and views.
    pub(crate) resolution_wanted: tokio::sync::Notify,
    /// The catalog of built-in relations, without user-defined views.
    pub(crate) base: Arc<Catalog>,
    pub(crate) catalog: RwLock<Arc<Catalog>>,
    /// Incremented on every catalog change, so that statements bound earlier are bound again.
    pub(crate) generation: AtomicU64,
    /// The next generation for a transaction's uncommitted catalog. Starts at 2^63 to avoid colliding with
    /// `generation`.
    pub(crate) private_generation: AtomicU64,
}

impl Database {
    /// Returns the data directory.
    pub fn path(&self) -> &Path {
        &self.shared.config.path
    }

    /// Returns whether a storage failure or a panic in background work has poisoned the database. Every statement then
    /// fails with SQLSTATE 58030, until the database is closed and opened again. Acknowledged changes are preserved.
    pub fn is_poisoned(&self) -> bool {
        self.shared.failures.check().is_err()
    }

    pub(crate) fn is_closed(&self) -> bool {
        *self.shared.stop.borrow()
    }

    /// Returns a handle that does not prevent the database from closing, for its own tasks.
    pub(crate) fn without_owner(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), owner: None }
    }

    /// Replaces the session defaults. Existing sessions adopt them between transactions.
    pub fn set_session_defaults(&self, defaults: SessionDefaults) {
        log_ignored_defaults(&defaults.settings);
        let mut current = self.shared.defaults.write();
        *current = Arc::new(defaults);
        self.shared.defaults_revision.fetch_add(1, Ordering::Release);
    }

    /// Subscribes to the events after `positions`: first the stored ones, then new ones as they commit.
    #[doc(hidden)]
    pub fn subscribe(&self, positions: &Positions) -> Subscription {
        self.shared.node.subscribe(positions)
    }

    /// Returns the number of shards.
    pub fn shards_count(&self) -> u16 {
        self.shared.node.shards()
    }

    /// Returns the status of each shard.
    #[doc(hidden)]
    pub fn shards(&self) -> Vec<ShardStatus> {
        self.shared.node.status()
    }

    /// Returns the projections. On a write node, every read of their snapshots fails.
    #[doc(hidden)]
    pub fn projections(&self) -> &Arc<Projections> {
        &self.shared.projections
    }

    /// Returns a number of events in the log, after which the plan's changes have applied to a scenario as they are.
    #[doc(hidden)]
    pub async fn scenario_unchanged_since(&self, name: &str) -> Result<u64> {
        let view = match self.shared.scenarios.look_up(name).await? {
            Lookup::Current(view) => view,
            Lookup::Outdated(update) => {
                let limits = undo::limits(&Cancel::default(), &self.shared.memory);
                blocking(move || update.run(&limits)).await?
            }
        };
        Ok(view.unchanged_since)
    }

    /// Returns the Raft node that manages the shards' logs.
    #[doc(hidden)]
    pub fn node(&self) -> &Node<Schedule> {
        &self.shared.node
    }

    /// Returns the counters of traffic sent to peers, or `None` if this node is not a cluster member.
    #[doc(hidden)]
    pub fn traffic(&self) -> Option<Arc<Traffic>> {
        self.shared.membership().map(Cluster::traffic)
    }

    /// Returns the seconds by which this node's clock is ahead of its peers', if this node is the one with the wrong
    /// clock.
    pub(crate) fn excessive_clock_offset(&self) -> Option<i64> {
        let standing = self.shared.membership()?.fitness();
        let seconds = standing.offset_microseconds() / 1_000_000;
        (standing.yields() && seconds != 0).then_some(seconds)
    }

    /// Returns the microseconds by which this node's clock is ahead of its peers'. Outside a cluster, compares the
    /// clock with the newest log timestamp instead: the result is negative if the clock is behind it, and 0 otherwise.
    pub(crate) fn clock_offset(&self) -> i64 {
        match self.shared.membership() {
            Some(membership) => membership.fitness().offset_microseconds(),
            None => {
                let now = self.shared.config.clock.now_microseconds();
                now.saturating_sub(self.shared.node.newest_time().microseconds()).min(0)
            }
        }
    }

    /// Returns whether this node has been removed from its cluster.
    #[doc(hidden)]
    pub fn is_removed(&self) -> bool {
        self.shared.membership().is_some_and(Cluster::is_removed)
    }

    /// Returns the reason why this member takes no part in its cluster, if there is one.
    pub(crate) fn exclusion(&self) -> Option<Exclusion> {
        self.shared.membership()?.exclusion()
    }

    /// Replaces a 57P03 of an excluded member, which would advise a retry, by the error that names the cause.
    pub(crate) fn explain_exclusion(&self, error: &mut SqlError) {
        if error.state == SqlState::CANNOT_CONNECT_NOW
            && let Some(exclusion) = self.exclusion()
        {
            *error = sqlstate::excluded(&exclusion);
        }
    }

    /// Fails if this node must not accept statements: it is poisoned, or its data directory was rolled back or is
    /// outdated.
    pub(crate) fn check_data_directory(&self) -> Result<()> {
        self.shared.failures.check()?;
        let exclusion = self.shared.membership().and_then(Cluster::final_exclusion);
        if let Some(exclusion) = exclusion.filter(Exclusion::rejects_statements) {
            return Err(sqlstate::excluded(&exclusion));
        }
        Ok(())
    }

    /// Marks the log for repair at the next open. Returns `false`, without marking it, if no other node can supply the
    /// lost entries.
    pub(crate) fn note_corrupt_log(&self, what: &str) -> std::io::Result<bool> {
        let config = &self.shared.config;
        let others = self.shared.membership().is_none_or(|it| it.state().members.len() > 1);
        let is_repaired = others && crate::node::cluster::has_repair_source(config);
        if is_repaired {
            crate::node::cluster::mark_for_repair(self.shared.directory.stable_path(), what)?;
        }
        Ok(is_repaired)
    }

    /// Waits until the node can serve reads. A read replica can once it has caught up, or once all its upstreams have
    /// failed if it has data from an earlier run. A node that is joining a cluster can once it has the current roles.
    #[doc(hidden)]
    pub async fn wait_until_readable(&self) {
        if let Some(membership) = self.shared.membership().cloned() {
            // The caller's executor may have no timers.
            let database = self.without_owner();
            let waiting = async move {
                crate::node::cluster::wait_for_roles(&database, &membership).await;
            };
            let _ = self.spawn_supervised(waiting).await;
        }
        if let Some(replica) = self.replica() {
            tokio::select! { biased;
                () = replica.wait_until_readable() => {}
                _ = self.shared.failures.panicked() => {}
            }
        }
    }

    /// Returns the replication state, or `None` on a writable node.
    pub(crate) fn replica(&self) -> Option<&Arc<Replica>> {
        self.shared.replica.as_ref()
    }

    /// Returns the cluster ID.
    pub(crate) fn cluster(&self) -> uuid::Uuid {
        self.shared.cluster
    }

    /// Returns the cluster IDs of the databases that this one was derived from, most recent first. Empty for a database
    /// that was created from scratch.
    pub(crate) fn origins(&self) -> Vec<String> {
        let mut origins = self.shared.origins.clone();
        let objects = self.shared.objects.current();
        let from_catalog = objects.origins.iter().filter(|it| !self.shared.origins.contains(it));
        origins.extend(from_catalog.cloned());
        origins
    }

    /// Returns the time since the last backup taken from this node, if there has been one since startup.
    pub(crate) fn backup_age(&self) -> Option<Duration> {
        let saved = self.shared.backed_up.load(Ordering::Relaxed);
        let age = self.shared.config.clock.now_microseconds().saturating_sub(saved);
        (saved > 0).then(|| Duration::from_micros(u64::try_from(age).unwrap_or(0)))
    }

    /// Returns whether this node writes the log archive: the connected full node with the lowest number does.
    pub(crate) fn writes_archive(&self) -> bool {
        let node = &self.shared.node;
        match self.shared.membership() {
            Some(membership) => {
                let (state, this_node) = (membership.state(), membership.node_address().id);
                let mut full_nodes = state.full_nodes().map(|(id, _)| id);
                // A partitioned node cannot know whether a node with a lower number is running.
                node.reaches_leaders()
                    && full_nodes.find(|id| *id == this_node || membership.reaches(*id))
                        == Some(this_node)
            }
            None => node.status().first().is_some_and(|shard| shard.leading),
        }
    }

    /// Returns positions that cover every write that any node acknowledged before the call.
    pub(crate) async fn read_barrier(&self) -> Result<Positions> {
        match self.replica() {
            Some(replica) => replica.barrier(&self.node().applied(), COMMAND_DEADLINE).await,
            None => {
                let barrier = async {
                    let barrier = self.shared.node.read_barrier(COMMAND_DEADLINE).await;
                    barrier.map_err(sqlstate::write_error)
                };
                self.shared.acknowledged.learn_from(barrier).await
            }
        }
    }

    /// Returns positions that cover every command that was decided before the call.
    pub(crate) async fn settled_barrier(&self) -> Result<Positions> {
        let barrier = self.shared.node.settled_barrier(COMMAND_DEADLINE).await;
        barrier.map_err(|error| self.barrier_error(error))
    }

    /// Returns positions that cover every change with a timestamp up to `instant`, acknowledged or not. Commands
    /// decided after the call get later timestamps. A future `instant` is treated as now.
    pub(crate) async fn instant_barrier(&self, instant: Timestamp) -> Result<Positions> {
        match self.replica() {
            // The upstream's barrier covers its current time, and therefore any past timestamp.
            Some(replica) => replica.instant_barrier(COMMAND_DEADLINE).await,
            None => {
                if let Some(seconds) = self.excessive_clock_offset() {
                    return Err(crate::node::sqlstate::wrong_clock(seconds));
                }
                let barrier = self.shared.node.timestamp_barrier(instant, COMMAND_DEADLINE).await;
                barrier.map_err(|error| self.barrier_error(error))
            }
        }
    }

    /// Returns the client error for a barrier that waits for writes in flight. Raft reports its timeout as an unavailable
    /// shard, because another node may lead by then. A single node that still leads was only slow.
    pub(crate) fn barrier_error(&self, error: WriteError<Schedule>) -> SqlError {
        let is_single = self.shared.membership().is_none_or(|it| it.state().members.len() == 1);
        let leads = is_single && self.node().leaderless().next().is_none();
        match error {
            WriteError::Unavailable { .. } if leads => sqlstate::slow_writes(),
            error => sqlstate::write_error(error),
        }
    }

    pub(crate) fn shared(&self) -> &Arc<dyn OpaqueState> {
        &self.shared
    }

    /// Returns a number that changes whenever a view, a role or a grant does.
    #[doc(hidden)]
    pub fn catalog_generation(&self) -> u64 {
        self.shared.generation.load(Ordering::Acquire)
    }

    /// Rebuilds the catalog after a view, a role or a grant has changed.
    pub(crate) fn refresh_catalog(&self) {
        offload::run(|| {
            // This lock admits readers but no second rebuild, which could otherwise finish first with newer objects.
            let current = self.shared.catalog.upgradable_read();
            let objects = self.shared.objects.current();
            let catalog = self.shared.catalog_of(&objects);
            self.shared.system.publish(Arc::clone(&catalog));
            *RwLockUpgradableReadGuard::upgrade(current) = catalog;
            self.shared.generation.fetch_add(1, Ordering::Release);
            self.shared.catalog_revision.send_replace(objects.revision);
        });
    }
}

impl DatabaseState {
    /// Returns the status of the projections. Its commit indexes include the committed entries that this
    /// node has not received. A write node reports no shards.
    pub(crate) fn projection_status(&self) -> ProjectionStatus {
        let mut status = self.projections.status();
        if self.projections.is_absent() {
            status.shards.clear();
        } else {
            let proven = self.freshness.committed();
            for (shard, _, committed) in &mut status.shards {
                *committed = proven.get(*shard).index().max(*committed);
            }
        }
        status
    }

    /// Returns the revision of the session defaults, and the defaults.
    pub(crate) fn defaults(&self) -> (u64, Arc<SessionDefaults>) {
        let defaults = self.defaults.read();
        (self.defaults_revision(), Arc::clone(&defaults))
    }

    /// Returns the consistency of sessions for which no setting names one.
    pub(crate) fn built_in_consistency(&self) -> Consistency {
        Consistency::built_in(self.membership.is_some())
    }

    /// Returns whether this node is neither a cluster member nor a replica.
    pub(crate) fn is_standalone(&self) -> bool {
        self.membership.is_none() && self.replica.is_none()
    }

    /// Returns a counter that changes whenever the session defaults change.
    pub(crate) fn defaults_revision(&self) -> u64 {
        self.defaults_revision.load(Ordering::Acquire)
    }

    /// Returns the clock, random source and resource limits for executing a statement.
    pub(crate) fn resources(&self) -> Resources {
        let (_, defaults) = self.defaults();
        Resources {
            clock: Arc::clone(&self.config.clock),
            random: Arc::clone(&self.config.random),
            memory_bytes_max: defaults.work_bytes,
            memory_pool: Arc::clone(&self.memory),
            threads: Some(&crate::node::env::TokioThreads),
            spill_directory: Some(Arc::clone(&self.spill_directory)),
            spill_bytes_max: defaults.spill_bytes,
            spill_reserve: self.spill_reserve.clone(),
        }
    }

    /// Returns the cluster membership, or `None` if this node is not a member.
    pub(crate) fn membership(&self) -> Option<&Cluster> {
        self.membership.as_ref()
    }

    /// Builds a catalog of the built-in relations and the views in `objects`.
    pub(crate) fn catalog_of(&self, objects: &Objects) -> Arc<Catalog> {
        let views = objects.views.values().map(|view| Arc::new(view.to_view(objects)));
        Arc::new(Catalog::clone(&self.base).with_views(views))
    }

    /// Allocates a unique generation for one transaction's uncommitted catalog.
    pub(crate) fn private_generation(&self) -> u64 {
        self.private_generation.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns the current catalog and its generation.
    pub(crate) fn catalog(&self) -> (Arc<Catalog>, u64) {
        let generation = self.generation();
        (Arc::clone(&self.catalog.read()), generation)
    }

    /// Looks up a built-in table in schema `public`.
    pub(crate) fn relation(&self, name: &str) -> Result<Arc<dyn Relation>> {
        match self.base.find(Some(rotabase_queries::catalog::PUBLIC), name, &[]) {
            Some(Entry::Relation(relation)) => Ok(Arc::clone(relation)),
            _ => Err(SqlError::internal(format!("table {name} is built in"))),
        }
    }

    /// Returns whether this node is not a cluster member.
    pub(crate) fn is_single_node(&self) -> bool {
        self.membership.is_none()
    }

    /// Records that a session is about to receive the feed up to `positions`, so that later reads see at least as much.
    pub(crate) fn record_feed_positions(&self, positions: &Positions) {
        // Skip this on a replica. It may hold only part of a transaction, so without an upstream, reads would wait for
        // these positions indefinitely.
        if self.replica.is_none() {
            self.acknowledged.note(positions);
        }
    }

    /// Returns positions that cover every write acknowledged through this node.
    ///
    /// Writes acknowledged before a restart are covered by including the applied positions. A replica omits those: it
    /// acknowledges no writes, and without an upstream it may never complete a partly applied transaction, so readers
    /// must not wait for it. Reads on a replica are still monotonic across restarts, because its projections are served
    /// only after they have processed every applied entry.
    pub(crate) fn acknowledged_positions(&self) -> Positions {
        if self.replica.is_some() {
            return self.acknowledged.positions();
        }
        let mut positions = self.node.applied();
        positions.merge(&self.acknowledged.positions());
        positions
    }

    /// Returns the catalog's generation.
    pub(crate) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }
}
