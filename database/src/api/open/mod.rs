//! Opens and closes a database: assembles its components, and starts and stops its background tasks.

mod checks;
mod peer_messages;
pub(crate) mod repair;
pub(crate) mod simulated;
mod upgrade_notices;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::{Mutex, RwLock};
use rotabase_backup::Archive;
use rotabase_engine::db::{Db, DiskReserve, StoreError};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{Identity, LogStore};
use rotabase_engine::position::{Positions, SharedPositions};
use rotabase_engine::schedule::Schedule;
use rotabase_engine::supervision::Supervisor;
use rotabase_queries::catalog::{System, with_system_relations};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::projection::{
    Folded, ProjectionOptions, Projections, Retention, delete_projections,
};
use rotabase_raft::cluster::Cluster;
use rotabase_raft::router::Router;
use rotabase_raft::{DirectoryStore, Environment, Node, NodeConfig, NodeType, schedule_node};
use tempfile::TempDir;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot, watch};
use tokio::task::JoinHandle;
use uuid::Uuid;

use super::open::checks::{CheckedDirectory, check_beside_log};
use super::open::repair::{Corruption, repair, wait_until_released};
use crate::api::backup::LogState;
use crate::api::backup::promotion::{convert_to_single_node, is_left_torn};
use crate::node::acknowledged::Acknowledged;
use crate::node::channels::Channels;
use crate::node::config::{DatabaseConfig, QUERIES_MAX};
use crate::node::copy_progress::Progress;
use crate::node::creation::{self, NewStore};
use crate::node::env::are_on_one_disk;
use crate::node::files::{
    DIRECTORY_MODE, LOG_DIRECTORY, PROJECTIONS_DIRECTORY, db_options, make_directory, open_log,
};
use crate::node::freshness::{self, Freshness};
use crate::node::handle::{Database, DatabaseState};
use crate::node::lease::Lease;
use crate::node::leg_ids::unapplied::UnappliedLegIds;
use crate::node::memory_guard::MemoryGuard;
use crate::node::monitoring::Monitoring;
use crate::node::owner::Owner;
use crate::node::panic_handler::new_supervisor;
use crate::node::panics::{catch_async_panic, panic_error};
use crate::node::replica::Replica;
use crate::node::roles::ObjectStore;
use crate::node::scenario_views::ScenarioViews;
use crate::node::sqlstate::{node_error, utc};
use crate::node::storage_failure::FailurePolicy;
use crate::node::system::RunningSystem;
use crate::node::template_cache::Templates;
use crate::node::watch::Watcher;
use crate::node::write_node::time_zones;
use crate::node::write_node::time_zones::TimeZoneCopies;
use crate::node::{files, schedule_resolve_pending};
use crate::statement::flight_series::all_relations;
use crate::statement::table_functions::READERS;
use crate::transaction::pending_catalog::{keep_resolving, resolve_pending};

/// How often an offline check looks at the progress of the projections.
const PROGRESS_POLL: Duration = Duration::from_millis(20);

/// How long an offline check waits for projections that lack part of a transaction.
const STALLED_MAX: Duration = Duration::from_secs(3);

/// How often an open is retried after it has found corruption: once each for the log, the index and the projections.
const REPAIRS_MAX: usize = 3;

/// The opened components from which a [`Database`] is assembled.
struct Parts {
    reserve: Arc<DiskReserve>,
    failures: FailurePolicy,
    replica: Option<Arc<Replica>>,
    membership: Option<Cluster>,
    log: Arc<LogStore>,
    archive: Option<Arc<Archive>>,
    objects: ObjectStore,
    node: Node<Schedule>,
}

impl Database {
    /// Opens the database in a directory, creating it if it does not exist.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # use rotabase_database::Database;
    /// # let parent = tempfile::tempdir()?;
    /// # let path = parent.path().join("plan");
    /// let db = Database::open(&path).await?;
    /// db.connect()?.batch_execute("INSERT INTO airports (code) VALUES ('FRA')").await?;
    /// db.close().await;
    ///
    /// let db = Database::open(&path).await?;
    /// assert_eq!(db.connect()?.query("SELECT code FROM airports", &[]).await?.len(), 1);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// | SQLSTATE | Cause |
    /// | --- | --- |
    /// | 58030 | The directory is already open, has an incompatible format, or cannot be read or written. |
    /// | 53100 | The disk has no space for a new database. A full disk can also cause 58030. |
    /// | 55000 | A restore, promotion or recovery of the directory has not finished. |
    /// | XX001 | The log is missing or corrupt. |
    pub async fn open(path: impl AsRef<Path>) -> Result<Self> {
        Self::open_with(DatabaseConfig::new(path.as_ref())).await
    }

    /// Opens a database with a configuration.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// use rotabase_database::{Database, DatabaseConfig};
    ///
    /// # let parent = tempfile::tempdir()?;
    /// # let path = parent.path().join("plan");
    /// let mut config = DatabaseConfig::new(path);
    /// config.session_defaults.push(("statement_timeout".into(), "30s".into()));
    /// let db = Database::open_with(config).await?;
    /// let row = db.connect()?.query_one("SHOW statement_timeout", &[]).await?;
    /// assert_eq!(row.get::<_, &str>(0), "30s");
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails like [`Database::open`], and with 58030 if the shard count of a new database is out of range.
    pub async fn open_with(config: DatabaseConfig) -> Result<Self> {
        Self::opening_embedded(config, None).await
    }

    /// Creates an empty database in the system's temporary directory, for example for a test. It is deleted when it
    /// closes.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # use rotabase_database::Database;
    /// let db = Database::temporary().await?;
    /// let path = db.path().to_owned();
    /// db.close().await;
    /// assert!(!path.exists());
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails with 58030 if the directory cannot be created or written. A full disk can also cause 53100.
    pub async fn temporary() -> Result<Self> {
        let directory = tempfile::Builder::new()
            .prefix("rotabase-")
            .permissions(Permissions::from_mode(DIRECTORY_MODE))
            .tempdir()
            .map_err(|error| SqlError::from_file_error("could not create a directory", &error))?;
        Self::opening_embedded(DatabaseConfig::new(directory.path()), Some(directory)).await
    }

    /// Opens a database on the current runtime, which must come from [`crate::node::new_runtime`]. A failed write to the log
    /// or a panic in background work aborts the process, and dropping the handle does not close the database.
    #[doc(hidden)]
    pub async fn open_for_server(config: DatabaseConfig) -> Result<Self> {
        Self::open_for_statements(config, FailurePolicy::Abort).await
    }

    async fn open_for_statements(config: DatabaseConfig, failures: FailurePolicy) -> Result<Self> {
        let database = Self::opening(config, failures).await?;
        crate::transaction::leg_id_repair::start(&database).await;
        Ok(database)
    }

    /// Opens a database on its own runtime.
    #[inline(never)]
    fn opening_embedded(
        config: DatabaseConfig,
        directory: Option<TempDir>,
    ) -> BoxFuture<'static, Result<Self>> {
        Box::pin(async move {
            let (sender, opened) = oneshot::channel();
            let owner = Owner::start(directory, |close| Self::run_embedded(config, sender, close))?;
            let database = opened.await.map_err(|_| panic_error())??;
            Ok(Self { owner: Some(Arc::new(owner)), ..database })
        })
    }

    /// Opens a database, sends it to `opened`, and closes it when `close` is set.
    async fn run_embedded(
        config: DatabaseConfig,
        opened: oneshot::Sender<Result<Self>>,
        mut close: watch::Receiver<bool>,
    ) {
        // Only an open that waits for other nodes is interrupted. Any other one completes, and then closes cleanly.
        let may_wait = config.replica.is_some() || config.peer.is_some();
        let result = tokio::select! {
            result = Self::open_for_statements(config, FailurePolicy::poison()) => result,
            _ = close.wait_for(|close| *close), if may_wait => return,
        };
        let _ = opened.send(result.clone());
        if let Ok(database) = result {
            database.run_until_closed(close).await;
        }
    }

    /// Closes an embedded database when `close` is set. After a panic it stops the node at once, so that waiting
    /// statements fail and a cluster elects other leaders.
    async fn run_until_closed(self, mut close: watch::Receiver<bool>) {
        let failures = self.shared.failures.clone();
        tokio::select! {
            _ = close.wait_for(|close| *close) => {}
            _ = failures.panicked() => {
                self.shared.sessions.cancel_all();
                let _ = failures.limit_after_panic(self.stop_components()).await;
            }
        }
        let _ = close.wait_for(|close| *close).await;
        if failures.limit_after_panic(self.closing()).await.is_err() {
            tracing::warn!("the poisoned database did not close in time; dropping its tasks");
        }
    }

    /// Opens a database for an offline check, and waits until its projections have caught up with its log. Duplicate leg ids
    /// of older releases are not repaired, so that they can be reported.
    #[doc(hidden)]
    pub async fn open_for_inspection(config: DatabaseConfig) -> Result<Self> {
        let database = Self::opening(config.for_inspection(), FailurePolicy::Abort).await?;
        let (projections, applied) = (database.projections(), database.node().applied());
        let (mut folded, mut stalled) = (Folded::default(), Duration::ZERO);
        // Stop waiting if the projections stall. The log of a stopped member or replica may lack part of a transaction,
        // and the projections can then never catch up.
        while !projections.reached(&applied) && stalled < STALLED_MAX {
            tokio::time::sleep(PROGRESS_POLL).await;
            let status = projections.status();
            if status.failure.is_some() {
                break;
            }
            let is_stalled = status.open_transactions > 0 && status.folded == folded;
            stalled = if is_stalled { stalled + PROGRESS_POLL } else { Duration::ZERO };
            folded = status.folded;
        }
        Ok(database)
    }

    /// Boxes the future, like all futures that other crates await, so that those crates do not compile its body again.
    #[inline(never)]
    fn opening(
        config: DatabaseConfig,
        failures: FailurePolicy,
    ) -> BoxFuture<'static, Result<Self>> {
        Box::pin(Self::open_with_repair(config, failures))
    }

    /// Opens the database. Repairs corruption that is already recorded, or that the open itself finds.
    async fn open_with_repair(mut config: DatabaseConfig, failures: FailurePolicy) -> Result<Self> {
        config.fit_to_memory(failures.may_abort());
        creation::complete_interrupted(&config.path).await?;
        crate::node::write_node::startup::check_config(&config)?;
        make_directory(&config.path)?;
        files::check_not_converting(&config.path)?;
        crate::api::backup::restore::check_not_restoring(&config.path)?;

        let mut repairs = 0;
        repair(&config).await?;
        files::check_log_exists(&config)?;

        // A corrupt catalog must not cause a repair of the log.
        ObjectStore::open(&config.path)?;

        loop {
            let known = Corruption::of(&config.path);
            let error =
                match Self::open_supervised(config.clone(), failures.for_new_attempt()).await {
                    Err(error) if repairs < REPAIRS_MAX => error,
                    opened => return opened,
                };

            if Corruption::of(&config.path) == known {
                if repairs > 0 || !is_of_corrupt_log(&config, &error) {
                    return Err(error);
                }
                crate::node::cluster::mark_for_repair(&config.path, &error.message)
                    .map_err(|_| error.clone())?;
            }

            if !wait_until_released(&config.path).await {
                tracing::warn!(
                    "the stores are still in use; the next start handles the corruption"
                );
                return Err(error);
            }

            repairs += 1;
            repair(&config).await?;
        }
    }

    /// Opens the database under a new supervisor, which all of its components, tasks and threads inherit.
    async fn open_supervised(config: DatabaseConfig, failures: FailurePolicy) -> Result<Self> {
        let supervisor = new_supervisor(&config, &failures);
        let opening =
            catch_async_panic(supervisor.task(Self::open_directory(config, failures.clone())));
        let opened = failures.limit_after_panic(opening).await?.flatten();
        // A panic is the cause of any other error.
        opened.map_err(|error| failures.panicked().now_or_never().unwrap_or(error))
    }

    async fn open_directory(config: DatabaseConfig, failures: FailurePolicy) -> Result<Self> {
        super::open::upgrade_notices::announce(&config);
        let reserve = files::reserve(&config)?;

        let (store, member) = match &config.peer {
            Some(peer) => {
                let member = crate::node::cluster::open(&config, &reserve, &failures, peer).await?;
                (Arc::clone(&member.store), Some(member))
            }
            None => (open_store(&config, &reserve, &failures).await?, None),
        };

        let log = Arc::clone(store.log_store());
        let replica = config
            .replica
            .clone()
            .map(|options| Replica::new(options, log.identity(), config.random.next_u64()));

        // The checks precede every write to the logs, so that a refused start keeps the directory's format.
        let options = db_options(&config, &reserve, &failures);
        let CheckedDirectory { archive, objects, applied, is_only_copy } =
            match check_beside_log(&config, &store, &options, member.as_ref()) {
                Ok(checked) => checked,
                Err(error) => {
                    store.close();
                    if let Some(member) = member {
                        member.close();
                    }
                    return Err(error);
                }
            };

        let membership = match member {
            Some(member) => Some(member.start(&config, &reserve, &failures, &applied).await?),
            None => None,
        };

        if is_only_copy && is_left_torn(&store).await? {
            tracing::warn!(
                "an earlier recovery left torn transactions in the log; repeating the recovery"
            );

            if let Some(membership) = membership {
                membership.close().await;
            }
            store.close();
            drop((store, log, archive));
            wait_until_released(&config.path).await;

            let archive = config.archive.as_ref();
            let clock = Arc::clone(&config.clock);
            convert_to_single_node(&config.path, archive, LogState::Intact, clock, &*config.random)
                .await?;
            return Self::opening(config, failures).await;
        }

        // Each failure stops the running parts, because the next attempt needs the stores and the peer port.
        let node = open_node(&config, store, membership.as_ref()).await;

        let assembled = node.clone().and_then(|node| {
            let membership = membership.clone();
            log.raise_format()?;
            let objects = objects.recorded_in(&log);
            Self::assemble(
                config,
                Parts { reserve, failures, replica, membership, log, archive, objects, node },
                None,
            )
        });

        if assembled.is_err() {
            if let Ok(node) = node {
                node.shutdown().await;
            }
            if let Some(membership) = membership {
                membership.close().await;
            }
        }

        let database = assembled?;
        if let Err(error) = database.begin().await {
            database.closing().await;
            return Err(error);
        }
        Ok(database)
    }

    /// Opens the projections and builds the state that sessions share. With the `stepped` projections of a simulated
    /// node, it starts no thread.
    fn assemble(
        config: DatabaseConfig,
        parts: Parts,
        stepped: Option<Arc<Projections>>,
    ) -> Result<Self> {
        let Parts { reserve, failures, replica, membership, log, archive, objects, node } = parts;
        let channels = Arc::<Channels>::default();
        let sessions = Arc::default();
        let options = || projection_options(&config, &reserve, &failures, &channels);
        let path = config.path.join(PROJECTIONS_DIRECTORY);
        let has_threads = stepped.is_none();
        let projections = stepped.map_or_else(|| open_projections(&path, &node, options), Ok)?;

        let base =
            Arc::new(with_system_relations(all_relations(&projections)).with_readers(READERS));
        let running = RunningSystem::new(config.clock.now_microseconds());
        let acknowledged = acknowledged_before(&node, replica.is_some(), membership.is_some());
        let (guard, memory) = MemoryGuard::with_pool(&config, &failures, &sessions, &projections);
        let scenarios = ScenarioViews::new(&projections, &memory);
        let origins: Vec<_> = rotabase_raft::origins(&log)?.iter().map(Uuid::to_string).collect();
        let watcher = || {
            Watcher::start(
                &reserve,
                &config,
                guard,
                Arc::clone(&scenarios),
                Arc::clone(&projections),
            )
        };

        let shared = DatabaseState {
            _watcher: has_threads.then(watcher).transpose()?,
            runtime: Handle::current(),
            failures,
            supervisor: Supervisor::current(),
            freshness: Freshness::default(),
            time_zones: time_zones_before(&acknowledged, &node),
            lease: Lease::default(),
            time_zone_copies: TimeZoneCopies::default(),
            acknowledged,
            node,
            cluster: log.identity().cluster,
            backed_up: AtomicI64::new(0),
            monitoring: Monitoring::default(),
            reporter: std::sync::OnceLock::new(),
            objects: objects.with_revision(replica.is_some()).with_origins(&origins),
            directory: files::open_directory(&config.path)?,
            catalog_queue: tokio::sync::Mutex::default(),
            member_catalog: crate::node::cluster::MemberCatalog::default(),
            catalog_revision: watch::Sender::new(0),
            origins,
            log,
            archive,
            replica,
            membership,
            tasks: Mutex::default(),
            stop: watch::Sender::new(false),
            projections,
            queries: Arc::new(Semaphore::new(QUERIES_MAX)),
            spill_reserve: are_on_one_disk(&std::env::temp_dir(), &config.path)
                .then(|| Arc::clone(&reserve)),
            reserve,
            spill_directory: Arc::from(std::env::temp_dir()),
            copies: Progress::default(),
            sessions,
            channels,
            advisory: Arc::default(),
            memory,
            scenarios,
            templates: Templates::new(config.memory_scale()),
            unapplied_leg_ids: UnappliedLegIds::default(),
            system: Arc::new(System::new(Arc::<RunningSystem>::clone(&running))),
            running: Arc::clone(&running),
            resolution_wanted: tokio::sync::Notify::new(),
            catalog: RwLock::new(Arc::clone(&base)),
            base,
            generation: AtomicU64::new(0),
            private_generation: AtomicU64::new(1 << 63),
            defaults: RwLock::new(Arc::new(config.session_defaults())),
            defaults_revision: AtomicU64::new(0),
            config,
        };

        let database = Self { shared: Arc::new(shared), owner: None };
        running.attach(&database.shared);
        Ok(database)
    }

    /// Publishes the catalog and starts the background tasks. A single node also resolves the catalog changes that a crash left pending.
    async fn begin(&self) -> Result<()> {
        self.refresh_catalog();
        self.start_backup_tasks();
        self.spawn_until_closed(keep_resolving);
        if self.has_replicated_catalog() {
            self.spawn_task(crate::node::catalog_barrier::keep_saved);
        }
        match (self.shared.membership.clone(), self.shared.replica.clone()) {
            (Some(membership), _) => self.start_cluster_tasks(membership).await,
            (None, Some(replica)) => {
                self.spawn_task(|database, stop| {
                    crate::node::replica::follow(database, replica, stop)
                });
                Ok(())
            }
            // A member that is opened without its peers cannot learn the outcomes.
            (None, None) if crate::node::cluster::is_member(self.path()) => Ok(()),
            (None, None) => resolve_pending(self, true).await,
        }
    }

    /// Starts the tasks that record how current the local data is and that archive the log. They stop when the database
    /// closes.
    fn start_backup_tasks(&self) {
        if self.is_write_node() {
            return;
        }
        if !self.shared.is_standalone() {
            self.spawn_until_closed(crate::node::completeness::note);
        }
        let archive = self.shared.archive.clone();
        if let (Some(archive), Some(options)) = (archive, self.shared.config.archive.clone()) {
            let log = Arc::clone(&self.shared.log);
            self.spawn_task(|database, stop| {
                crate::api::backup::archive::run(database, log, archive, options, stop)
            });
        }
    }

    /// Starts managing the shards together with the other members, and replicating roles and views.
    async fn start_cluster_tasks(&self, membership: Cluster) -> Result<()> {
        // A founder admits other nodes from the second call on, and must have logged its catalog by then.
        crate::node::cluster::open_catalog(self, &membership).await?;
        crate::node::cluster::guard_changes(self, &membership);
        schedule_node::reconcile(&membership, &self.shared.node);
        self.spawn_until_closed(crate::node::cluster::exchange_catalog);
        self.spawn_until_closed(time_zones::keep_sending);
        self.spawn_until_closed(crate::node::time_zones::store_baseline);
        peer_messages::serve(self);
        self.spawn_until_closed(freshness::member::keep_proving);
        self.spawn_until_closed(|database| crate::node::cluster::follow(database, membership));
        if !self.shared.objects.current().pending.is_empty() {
            schedule_resolve_pending(self);
        }
        Ok(())
    }

    /// Spawns a background task. [`Database::close`] signals the task through its argument and waits for it.
    pub(crate) fn spawn_task<F>(&self, task: impl FnOnce(Self, watch::Receiver<bool>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let task = task(self.without_owner(), self.shared.stop.subscribe());
        self.await_on_close(self.spawn_supervised(task));
    }

    /// Makes [`Database::close`] wait for a task.
    pub(crate) fn await_on_close(&self, task: JoinHandle<()>) {
        let mut tasks = self.shared.tasks.lock();
        tasks.retain(|task| !task.is_finished());
        tasks.push(task);
    }

    /// Cancels the statements of all connections, finishes in-flight writes, flushes cached data and closes the files.
    ///
    /// Connections then fail with SQLSTATE 57P01. The directory can be opened again as soon as no clone of this handle
    /// and no session remains.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # use rotabase_database::SqlState;
    /// let conn = db.connect()?;
    /// db.close().await;
    /// assert_eq!(conn.batch_execute("SELECT 1").await.unwrap_err().state, SqlState::ADMIN_SHUTDOWN);
    /// # Ok(()) }
    /// ```
    pub async fn close(self) {
        match self.owner.clone() {
            Some(owner) => {
                drop(self);
                owner.close().await;
            }
            None => self.closing().await,
        }
    }

    #[inline(never)]
    fn closing(self) -> BoxFuture<'static, ()> {
        Box::pin(self.close_directory())
    }

    async fn close_directory(self) {
        if let Some(membership) = &self.shared.membership {
            membership.transfer_leadership().await;
        }
        self.shared.stop.send_replace(true);
        let tasks = std::mem::take(&mut *self.shared.tasks.lock());
        for task in tasks {
            let _ = task.await;
        }
        self.stop_components().await;
    }

    /// Stops the shards, the cluster membership and the projections. It may be called again.
    async fn stop_components(&self) {
        self.shared.node.shutdown().await;
        if let Some(membership) = &self.shared.membership {
            membership.close().await;
        }
        let projections = Arc::clone(&self.shared.projections);
        // The final flush blocks.
        let _ = tokio::task::spawn_blocking(move || projections.shutdown()).await;
    }
}

/// Opens the Raft node as a single node, a cluster member or a read replica.
async fn open_node(
    config: &DatabaseConfig,
    store: Arc<DirectoryStore>,
    membership: Option<&Cluster>,
) -> Result<Node<Schedule>> {
    let (node_config, transport) = match membership {
        Some(membership) => (membership.node_config(), membership.transport()),
        None => {
            let node_config = crate::node::cluster::single_node_config(&store, &config.path)?;
            let transport = Router::new().attach(node_config.node_address.id);
            (node_config, transport)
        }
    };
    let (clock, random) = (Arc::clone(&config.clock), Arc::clone(&config.random));
    let environment = Environment { store, transport, clock, random };
    let feed_bytes = config.memory_scale().of(node_config.feed_bytes);
    let node_config =
        NodeConfig { clock_offset_max: config.clock_offset_max, feed_bytes, ..node_config };
    let node = schedule_node::open(node_config, environment, config.replica.is_some()).await;
    let node = node.map_err(node_error)?;
    warn_of_times_ahead(config, &node);
    Ok(node)
}

/// Logs a warning if the log contains future timestamps, which means that the clock was or is wrong.
fn warn_of_times_ahead(config: &DatabaseConfig, node: &Node<Schedule>) {
    let (now, newest) = (config.clock.now_microseconds(), node.newest_time().microseconds());
    if u128::try_from(newest.saturating_sub(now)).unwrap_or(0) > config.clock_offset_max.as_micros()
    {
        tracing::warn!(
            clock = %utc(now),
            newest = %utc(newest),
            "the log contains changes with future timestamps: the system clock is wrong or was wrong earlier"
        );
    }
}

/// Returns whether an open failed because of corruption that other nodes may be able to repair.
fn is_of_corrupt_log(config: &DatabaseConfig, error: &SqlError) -> bool {
    error.state == SqlState::DATA_CORRUPTED && crate::node::cluster::has_repair_source(config)
}

fn projection_options(
    config: &DatabaseConfig,
    reserve: &Arc<DiskReserve>,
    failures: &FailurePolicy,
    channels: &Arc<Channels>,
) -> ProjectionOptions {
    ProjectionOptions {
        db: db_options(config, reserve, failures),
        retention: retention(config),
        past_bytes_max: config.past_bytes_max,
        packed_bytes_max: config.packed_bytes_max(),
        on_failure: failures.on_projection_failure(),
        violations: Some(Arc::<Channels>::clone(channels)),
        clock: Some(Arc::clone(&config.clock)),
    }
}

/// Opens the projections. Corrupt ones are deleted and rebuilt from the log.
fn open_projections(
    path: &Path,
    node: &Node<Schedule>,
    options: impl Fn() -> ProjectionOptions,
) -> Result<Arc<Projections>> {
    if node.node_type() == NodeType::Write {
        return Ok(Projections::absent(path, node.shards())?);
    }
    let feed = node.feed();
    match Projections::open(path, Arc::clone(&feed), options()) {
        Err(StoreError::Corrupted(what)) => {
            tracing::warn!(
                what,
                "could not open the corrupt projections; rebuilding them from the log"
            );
            delete_projections(path)?;
            Ok(Projections::open(path, feed, options())?)
        }
        opened => Ok(opened?),
    }
}

/// Returns the initial record of acknowledged writes. A single node has all earlier ones in its log. A member may have
/// acknowledged writes that have not reached its own disk. A replica acknowledges none.
fn acknowledged_before(node: &Node<Schedule>, is_replica: bool, is_member: bool) -> Acknowledged {
    let before = if is_replica { Positions::default() } else { node.applied() };
    Acknowledged::new(node.shards(), &before, !is_member)
}

/// Returns the time zone changes that a node knows at its start. A write node's first copy covers them.
fn time_zones_before(acknowledged: &Acknowledged, node: &Node<Schedule>) -> SharedPositions {
    // Any earlier write may have changed a time zone.
    let positions = SharedPositions::start(node.shards());
    if node.node_type() == NodeType::Full {
        positions.merge(&acknowledged.positions());
    }
    positions
}

/// Converts `history_retention` into the projections' retention policy.
fn retention(config: &DatabaseConfig) -> Retention {
    let microseconds = u64::try_from(config.history_retention.as_micros()).unwrap_or(u64::MAX);
    let now = config.clock.now_microseconds();
    let after = now.saturating_sub(i64::try_from(microseconds).unwrap_or(i64::MAX));
    Retention { microseconds: Some(microseconds), after: Timestamp::from_microseconds(after) }
}

/// Opens the log of a single node or a replica, creating it if it does not exist.
async fn open_store(
    config: &DatabaseConfig,
    reserve: &Arc<DiskReserve>,
    failures: &FailurePolicy,
) -> Result<Arc<DirectoryStore>> {
    let open = |create| open_log(config, reserve, failures, create);
    if Db::exists(&config.path.join(LOG_DIRECTORY)) {
        return open(None);
    }

    let Some(options) = &config.replica else {
        return NewStore::Database.create(&config.path, config.identity_of_new(), open).await;
    };

    // A replica's log takes the cluster ID and shard count of its upstream.
    let hello = crate::node::replica::fetch_hello(options).await?;
    crate::node::replica::seeding::begin(&config.path)?;
    let cluster = hello
        .cluster
        .parse()
        .map_err(|_| error!(DATA_CORRUPTED, "invalid cluster ID \"{}\"", hello.cluster))?;
    NewStore::Replica.create(&config.path, Identity { cluster, shards: hello.shards }, open).await
}
