//! An open database, and what all of its sessions share.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::{Mutex, RwLock};
use rotabase_engine::db::Reserve;
use rotabase_engine::entry::Metadata;
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::LogStore;
use rotabase_engine::position::{Positions, SharedPositions};
use rotabase_engine::schedule::Schedule;
use rotabase_queries::catalog::{Catalog, Entry, ServerSettingRow, System};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::Resources;
use rotabase_queries::projection::Projections;
use rotabase_queries::relation::Relation;
use rotabase_raft::cluster::Cluster;
use rotabase_raft::net::{Claim, Traffic};
use rotabase_raft::{Node, Outcome, Request, ShardStatus, Subscription, WriteError};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;

use super::config::{COMMAND_DEADLINE, DatabaseConfig, SessionDefaults};
use super::watch::Watcher;
use crate::copy::Progress;
use crate::node::acknowledged::Acknowledged;
use crate::node::advisory_locks::AdvisoryLocks;
use crate::node::channels::Channels;
use crate::node::plan_cache::Plans;
use crate::node::session_registry::Registry;
use crate::replica::Replica;
use crate::roles::{ObjectStore, Objects};
use crate::sqlstate;
use crate::system::{Reload, RunningSystem, Terminate};
use crate::transaction::block::BlockMemory;
use rotabase_backup::Archive;

/// An open database. Cloning it is cheap; all clones are one database.
#[derive(Clone, Debug)]
pub struct Database {
    pub(super) shared: Arc<Shared>,
}

/// What all sessions share.
#[derive(Debug)]
pub(crate) struct Shared {
    /// Ended before anything else is closed.
    pub(super) _watcher: Watcher,
    pub(crate) config: DatabaseConfig,
    /// What sessions begin with.
    pub(super) defaults: RwLock<Arc<SessionDefaults>>,
    /// How often that has changed.
    pub(super) defaults_revision: AtomicU64,
    pub(crate) node: Node<Schedule>,
    pub(crate) projections: Arc<Projections>,
    pub(crate) objects: ObjectStore,
    pub(super) cluster: uuid::Uuid,
    /// When a backup was last saved that this node was asked for, in microseconds since 2000-01-01 UTC; 0 if none was
    /// since it was started.
    pub(crate) backed_up: AtomicI64,
    /// The databases that it was made of, the last one first.
    pub(super) origins: Vec<String>,
    /// The log itself.
    pub(super) log: Arc<LogStore>,
    /// Where the oldest part of it is.
    pub(crate) archive: Option<Arc<Archive>>,
    /// What there is of a read replica.
    pub(super) replica: Option<Arc<Replica>>,
    /// The node's part in a cluster.
    pub(super) membership: Option<Cluster>,
    /// The task that follows the upstream, or the cluster's roles and views.
    pub(super) following: Mutex<Option<JoinHandle<()>>>,
    /// What else goes on by itself.
    pub(super) tasks: Mutex<Vec<JoinHandle<()>>>,
    /// Ends these tasks.
    pub(super) stop: watch::Sender<bool>,
    pub(crate) queries: Arc<Semaphore>,
    /// Where sorts put what memory does not hold.
    pub(crate) spill_directory: Arc<Path>,
    /// The part of the disk that stays free; the same where temporary files lie on it, too.
    pub(crate) reserve: Arc<Reserve>,
    pub(crate) spill_reserve: Option<Arc<Reserve>>,
    pub(crate) copies: Progress,
    pub(crate) sessions: Arc<Registry>,
    pub(crate) channels: Arc<Channels>,
    pub(crate) advisory: Arc<AdvisoryLocks>,
    /// The memory of all transaction blocks.
    pub(crate) blocks: BlockMemory,
    /// What its sessions were told is stored.
    pub(crate) acknowledged: Acknowledged,
    /// Up to where time zones of airports have changed, as far as that matters to who inserts legs.
    pub(crate) time_zones: SharedPositions,
    /// The plans that sessions have in common.
    pub(crate) plans: Plans,
    /// The names and the running system, as statements see them.
    pub(crate) system: Arc<System>,
    /// The running system behind it.
    pub(crate) running: Arc<RunningSystem>,
    /// Whether somebody waits to end what sessions have left of changes of roles and views.
    pub(crate) settling: AtomicBool,
    /// The relations that need no view.
    pub(super) base: Catalog,
    pub(super) catalog: RwLock<Arc<Catalog>>,
    /// Grows when names change their meaning; statements bound before are bound again.
    pub(super) generation: AtomicU64,
    /// The next one for names that a transaction has changed: far above the others.
    pub(super) private_generation: AtomicU64,
}

impl Database {
    /// Makes known where clients connect to, and how a session of theirs is ended, by its process id.
    pub fn serve(&self, address: SocketAddr, terminate: Terminate) {
        self.shared.running.serve(address, terminate);
    }

    /// Makes known what `SHOW` says of the server, by the names of settings; new sessions show it.
    pub fn tell_settings(&self, settings: Vec<(&'static str, String)>) {
        self.shared.running.tell_settings(settings);
    }

    /// Makes known the server's own settings.
    pub fn tell_configuration(&self, settings: Vec<ServerSettingRow>) {
        self.shared
            .running
            .tell_configuration(settings, self.shared.config.clock.now_microseconds());
    }

    /// Makes known how the server is had to read its configuration again.
    pub fn reload_with(&self, reload: Reload) {
        self.shared.running.reload_with(reload);
    }

    /// Has sessions begin with something else. Those that there are follow between two transactions.
    pub fn set_session_defaults(&self, defaults: SessionDefaults) {
        let mut current = self.shared.defaults.write();
        *current = Arc::new(defaults);
        self.shared.defaults_revision.fetch_add(1, Ordering::Release);
    }

    /// Sends commands of the domain past SQL: all are carried out or none.
    pub async fn execute_commands(
        &self,
        requests: Vec<Request<Schedule>>,
        metadata: Metadata,
    ) -> std::result::Result<Outcome, WriteError<Schedule>> {
        self.executing_commands(requests, metadata).await
    }

    #[inline(never)]
    fn executing_commands(
        &self,
        requests: Vec<Request<Schedule>>,
        metadata: Metadata,
    ) -> BoxFuture<'_, std::result::Result<Outcome, WriteError<Schedule>>> {
        Box::pin(self.store_commands(requests, metadata))
    }

    async fn store_commands(
        &self,
        requests: Vec<Request<Schedule>>,
        metadata: Metadata,
    ) -> std::result::Result<Outcome, WriteError<Schedule>> {
        let (store, patience) = ((self.node(), &**self.projections()), COMMAND_DEADLINE.into());
        let outcome = crate::leg_ids::execute(store, requests, metadata, patience, false).await?;
        self.shared.acknowledged.note(&outcome.positions);
        Ok(outcome)
    }

    /// Follows the events after `positions`: first what is stored, then what comes.
    pub fn subscribe(&self, positions: &Positions) -> Subscription {
        self.shared.node.subscribe(positions)
    }

    /// The number of shards.
    pub fn shards_count(&self) -> u16 {
        self.shared.node.shards()
    }

    /// How the shards are doing.
    pub fn shards(&self) -> Vec<ShardStatus> {
        self.shared.node.status()
    }

    /// The projections.
    pub fn projections(&self) -> &Arc<Projections> {
        &self.shared.projections
    }

    /// The log's node.
    pub fn node(&self) -> &Node<Schedule> {
        &self.shared.node
    }

    /// What this node has sent to other nodes; none on one that is alone.
    pub fn traffic(&self) -> Option<Arc<Traffic>> {
        self.shared.membership().map(Cluster::traffic)
    }

    /// By how many seconds the clock is ahead of those of the other members, if that is too much, and most of these agree.
    pub(crate) fn clock_is_wrong_by(&self) -> Option<i64> {
        let standing = self.shared.membership()?.standing();
        let seconds = standing.offset_microseconds() / 1_000_000;
        (standing.yields() && seconds != 0).then_some(seconds)
    }

    /// How far the clock is ahead, in microseconds: of those of the other members, or on a node alone of the newest time in
    /// its log, where that is still to come.
    pub(crate) fn clock_offset(&self) -> i64 {
        match self.shared.membership() {
            Some(membership) => membership.standing().offset_microseconds(),
            None => {
                let now = self.shared.config.clock.now_microseconds();
                now.saturating_sub(self.shared.node.newest_time().microseconds()).min(0)
            }
        }
    }

    /// Whether this node was a member of a cluster and is none any more.
    pub fn is_removed(&self) -> bool {
        self.shared.membership().is_some_and(Cluster::is_removed)
    }

    /// The rollback of this member's data directory, if one was detected.
    pub(crate) fn rollback(&self) -> Option<&rotabase_raft::net::Rollback> {
        self.shared.membership()?.rollback()
    }

    /// Refuses statements on a node that stands in the place of a member of another cluster, whose data it does not have.
    /// Also rejects statements on a node whose data directory was rolled back.
    pub(crate) fn check_place(&self) -> Result<()> {
        if let Some(rollback) = self.rollback() {
            return Err(sqlstate::rolled_back(rollback));
        }
        match self.claimed() {
            Some(claim) => Err(sqlstate::misplaced(&claim)),
            None => Ok(()),
        }
    }

    /// Notes that the log is damaged, so that it is mended when the database is opened next; false if no other node has
    /// what it lacks.
    pub(crate) fn note_damaged_log(&self, what: &str) -> std::io::Result<bool> {
        let config = &self.shared.config;
        let others = self.shared.membership().is_none_or(|it| it.state().members.len() > 1);
        let is_mended = others && crate::cluster::has_source(config);
        if is_mended {
            crate::cluster::note_damage(&config.path, what)?;
        }
        Ok(is_mended)
    }

    /// What another cluster takes this node for, if it takes no statements for that reason.
    pub(crate) fn claimed(&self) -> Option<Claim> {
        self.shared.membership().and_then(Cluster::claimed)
    }

    /// Waits until a read replica has the data that its upstream had at the first connection. Any other node has caught up
    /// when it is open.
    pub async fn wait_until_caught_up(&self) {
        if let Some(replica) = self.replica() {
            replica.wait_until_caught_up().await;
        }
    }

    /// Waits until the node can serve reads. A read replica can once it has caught up, or once all its upstreams have
    /// failed if it has data from an earlier run.
    pub async fn wait_until_readable(&self) {
        if let Some(replica) = self.replica() {
            replica.wait_until_readable().await;
        }
    }

    /// Whether what others have stored does not come here at the moment.
    pub(crate) fn is_cut_off(&self) -> bool {
        match self.replica() {
            Some(replica) => !replica.is_connected(),
            None => self.shared.membership.is_some() && !self.shared.node.reaches_leaders(),
        }
    }

    /// What there is of a read replica; none on a node that takes writes.
    pub(crate) fn replica(&self) -> Option<&Arc<Replica>> {
        self.shared.replica()
    }

    /// The cluster that the database belongs to.
    pub(crate) fn cluster(&self) -> uuid::Uuid {
        self.shared.cluster
    }

    /// The databases that it was made of, the last one first; none if it was founded as it is.
    pub(crate) fn origins(&self) -> Vec<String> {
        self.shared.origins.clone()
    }

    /// How long ago a backup was saved that this node was asked for.
    pub(crate) fn backup_age(&self) -> Option<Duration> {
        let saved = self.shared.backed_up.load(Ordering::Relaxed);
        let age = self.shared.config.clock.now_microseconds().saturating_sub(saved);
        (saved > 0).then(|| Duration::from_micros(u64::try_from(age).unwrap_or(0)))
    }

    /// Whether this node leads the first shard: what one node does for all, it does.
    pub(crate) fn leads_first_shard(&self) -> bool {
        self.shared.node.status().first().is_some_and(|shard| shard.leading)
    }

    /// What the node that takes writes has, and at which moment: this node if it is the one, or as a replica has
    /// heard.
    pub(crate) fn heartbeat(&self) -> Option<(i64, Positions)> {
        match self.replica() {
            Some(replica) => replica.heard(),
            // The moment before the positions: what is committed between the two does no harm.
            // A node that is cut off does not know what there is.
            None if self.shared.membership.is_some() && !self.shared.node.reaches_leaders() => None,
            None => {
                let now = self.shared.config.clock.now_microseconds();
                Some((now, self.shared.node.applied()))
            }
        }
    }

    /// The positions that cover everything that was acknowledged anywhere before the call.
    pub(crate) async fn read_barrier(&self) -> Result<Positions> {
        match self.replica() {
            Some(replica) => replica.barrier(COMMAND_DEADLINE).await,
            None => {
                let barrier = self.shared.node.read_barrier(COMMAND_DEADLINE).await;
                barrier.map_err(sqlstate::write_error)
            }
        }
    }

    /// The positions that cover everything that was decided before the call.
    pub(crate) async fn settled_barrier(&self) -> Result<Positions> {
        let barrier = self.shared.node.settled_barrier(COMMAND_DEADLINE).await;
        barrier.map_err(crate::sqlstate::write_error)
    }

    /// The positions that cover everything that happens up to an instant, acknowledged or not; whatever is decided
    /// after the call happens later. An instant to come is now.
    pub(crate) async fn instant_barrier(&self, instant: Timestamp) -> Result<Positions> {
        match self.replica() {
            // Up to the writing node's now, which is no earlier than an instant that has been.
            Some(replica) => replica.instant_barrier(COMMAND_DEADLINE).await,
            None => {
                if let Some(seconds) = self.clock_is_wrong_by() {
                    return Err(crate::sqlstate::wrong_clock(seconds));
                }
                let barrier = self.shared.node.instant_barrier(instant, COMMAND_DEADLINE).await;
                barrier.map_err(sqlstate::write_error)
            }
        }
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// Builds the catalog anew after a view, a role or a grant has changed.
    pub(crate) fn refresh_catalog(&self) {
        let catalog = self.shared.catalog_of(&self.shared.objects.current());
        self.shared.system.publish(Arc::clone(&catalog));
        *self.shared.catalog.write() = catalog;
        self.shared.generation.fetch_add(1, Ordering::Release);
    }
}

impl Shared {
    /// What there is of a read replica.
    pub(crate) fn replica(&self) -> Option<&Arc<Replica>> {
        self.replica.as_ref()
    }

    /// What sessions begin with, and its revision.
    pub(crate) fn defaults(&self) -> (u64, Arc<SessionDefaults>) {
        let defaults = self.defaults.read();
        (self.defaults_revision(), Arc::clone(&defaults))
    }

    /// A number that is another one once sessions begin with something else.
    pub(crate) fn defaults_revision(&self) -> u64 {
        self.defaults_revision.load(Ordering::Acquire)
    }

    /// What a session's statements may use of the machine.
    pub(crate) fn resources(&self) -> Resources {
        let (_, defaults) = self.defaults();
        Resources {
            clock: Arc::clone(&self.config.clock),
            random: Arc::clone(&self.config.random),
            memory_bytes_max: defaults.work_bytes,
            spill_directory: Some(Arc::clone(&self.spill_directory)),
            spill_bytes_max: defaults.spill_bytes,
            spill_reserve: self.spill_reserve.clone(),
        }
    }

    /// The node's part in a cluster; none for one that is alone.
    pub(crate) fn membership(&self) -> Option<&Cluster> {
        self.membership.as_ref()
    }

    /// The names with these views.
    pub(crate) fn catalog_of(&self, objects: &Objects) -> Arc<Catalog> {
        let views = objects.views.values().map(|view| Arc::new(view.to_view()));
        Arc::new(self.base.clone().with_views(views))
    }

    /// A generation that only one transaction's names have.
    pub(crate) fn private_generation(&self) -> u64 {
        self.private_generation.fetch_add(1, Ordering::Relaxed)
    }

    /// The names as they are now, and their generation.
    pub(crate) fn catalog(&self) -> (Arc<Catalog>, u64) {
        let generation = self.generation();
        (Arc::clone(&self.catalog.read()), generation)
    }

    /// A built-in table of schema `public`.
    pub(crate) fn relation(&self, name: &str) -> Result<Arc<dyn Relation>> {
        match self.base.find(Some(rotabase_queries::catalog::PUBLIC), name, &[]) {
            Some(Entry::Relation(relation)) => Ok(Arc::clone(relation)),
            _ => Err(SqlError::internal(format!("table {name} is built in"))),
        }
    }

    /// Whether no other node takes writes.
    pub(crate) fn is_alone(&self) -> bool {
        self.membership.is_none()
    }

    /// A session is about to be given what the feed has up to there.
    pub(crate) fn note_fed(&self, positions: &Positions) {
        // A replica may have a part of a transaction whose rest does not come as long as nobody is followed.
        if self.replica.is_none() {
            self.acknowledged.note(positions);
        }
    }

    /// Everything that was acknowledged through this node so far.
    ///
    /// After a restart that is somewhere in what is applied. A replica acknowledges nothing, and may have applied a
    /// part of a transaction whose rest does not come as long as there is no upstream: nobody may wait for that
    /// who was not told of it. What a replica shows only grows, a restart included, as its projections are served
    /// once they have looked at everything that is applied.
    pub(crate) fn acknowledged_positions(&self) -> Positions {
        if self.replica.is_some() {
            return self.acknowledged.positions();
        }
        let mut positions = self.node.applied();
        positions.merge(&self.acknowledged.positions());
        positions
    }

    /// The generation of the names.
    pub(crate) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }
}
