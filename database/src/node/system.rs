//! Provides the runtime state that the system catalogs show, such as roles, sessions, shards and projections. Rows are
//! built on demand.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::RwLock;
use rotabase_engine::position::{LogIndex, Position, ShardId};
use rotabase_queries::catalog::{
    ActivityRow, AdvisoryLock, AdvisoryRow, Catalog, CopyRow, CursorRow, GrantRow, NodeRow,
    PreparedRow, ProjectionRow, ReceiverRow, ReplayRow, ReplicaRow, ReplicationRow, RoleRow,
    ServerSettingRow, SessionRow, SettingRow, ShardRow, StatementRow, Stop, StorageRow, System,
    SystemState,
};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::{Cancel, Settings};
use rotabase_queries::sql::RequiredPrivileges;
use rotabase_queries::types::Interval;
use rotabase_raft::ShardStatus;
use rotabase_raft::cluster::voter_placement::Placement;
use rotabase_raft::cluster::{ClusterStatus, MemberStatus};
use rotabase_raft::type_config::NodeId;

use super::handle::OpaqueState;
use super::storage::signed;
use super::{Consistency, Database, DatabaseState, channels, storage};
use crate::node::replica::{ReplicationStreams, progress};
use crate::node::roles::{Attribute, Objects, PUBLIC_ROLE, Role};

/// A callback that terminates the session with a process id, and returns whether it existed.
pub(crate) type Terminate = Box<dyn Fn(i32) -> bool + Send + Sync>;

/// A callback that reloads the server's configuration, and returns whether it succeeded.
pub(crate) type Reload = Box<dyn Fn() -> bool + Send + Sync>;

/// The settings that the server has registered.
#[derive(Debug, Default)]
struct Configuration {
    /// The names and values that `SHOW` reports.
    shown: Arc<[(&'static str, String)]>,
    /// The server's own configuration settings.
    own: Vec<ServerSettingRow>,
    /// The time at which the configuration was last loaded.
    read_at: Option<i64>,
}

/// The implementation of [`SystemState`]. It is created before the database is assembled, and attached to it
/// afterwards.
#[derive(Clone, Default)]
pub(crate) struct RunningSystem {
    shared: Arc<OnceLock<Weak<dyn OpaqueState>>>,
    /// The listen address and the session terminator that a server registers. An embedded database has neither.
    served: Arc<OnceLock<(SocketAddr, Terminate)>>,
    configuration: Arc<RwLock<Configuration>>,
    reload: Arc<OnceLock<Reload>>,
    pub(crate) streams: Arc<ReplicationStreams>,
    started_at: i64,
    /// A transaction's uncommitted roles and grants, which override the committed ones.
    objects: Option<Arc<Objects>>,
}

impl std::fmt::Debug for RunningSystem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RunningSystem").finish_non_exhaustive()
    }
}

impl Database {
    /// Registers the address that clients connect to, and a callback that terminates a session by its process id.
    #[doc(hidden)]
    pub fn serve(&self, address: SocketAddr, terminate: Terminate) {
        let _ = self.shared.running.served.set((address, terminate));
    }

    /// Registers the names and values of server settings for `SHOW`. New sessions see them.
    #[doc(hidden)]
    pub fn set_shown_settings(&self, settings: Vec<(&'static str, String)>) {
        self.shared.running.configuration.write().shown = settings.into();
    }

    /// Registers the server's configuration for display in the system catalog.
    #[doc(hidden)]
    pub fn set_server_settings(&self, settings: Vec<ServerSettingRow>) {
        let now = self.shared.config.clock.now_microseconds();
        let mut configuration = self.shared.running.configuration.write();
        (configuration.own, configuration.read_at) = (settings, Some(now));
    }

    /// Registers the callback that makes the server reload its configuration.
    #[doc(hidden)]
    pub fn set_reload_handler(&self, reload: Reload) {
        let _ = self.shared.running.reload.set(reload);
    }
}

impl RunningSystem {
    /// Creates the state for a database that started at `started_at`.
    pub(crate) fn new(started_at: i64) -> Arc<Self> {
        Arc::new(Self { started_at, ..Self::default() })
    }

    /// Returns a system catalog that shows uncommitted roles, grants and views. `catalog` has the views of `objects`.
    pub(crate) fn uncommitted(&self, objects: Arc<Objects>, catalog: Arc<Catalog>) -> Arc<System> {
        let system = System::new(Arc::new(Self { objects: Some(objects), ..self.clone() }));
        system.publish(catalog);
        Arc::new(system)
    }

    fn objects(&self) -> Arc<Objects> {
        let shared = || self.with(|shared| shared.objects.current());
        self.objects.clone().unwrap_or_else(shared)
    }

    /// Attaches the opened database. Panics if called twice.
    pub(crate) fn attach(&self, shared: &Arc<dyn OpaqueState>) {
        assert!(
            self.shared.set(Arc::downgrade(shared)).is_ok(),
            "system state is already attached to a database"
        );
    }

    /// Returns the server settings that `SHOW` reports.
    pub(crate) fn shown_settings(&self) -> Arc<[(&'static str, String)]> {
        Arc::clone(&self.configuration.read().shown)
    }

    /// Returns the table in which sessions acquire advisory locks. Only a single node has one.
    fn advisory(&self) -> Result<Arc<crate::node::advisory_locks::AdvisoryLocks>> {
        let shared = self.state()?;
        if !shared.is_standalone() {
            let message = "advisory locks are not supported on cluster members and replicas";
            return Err(SqlError::unsupported(message)
                .with_detail("A session on another node could hold the same lock.")
                .with_hint(
                    "Lock a row with SELECT ... FOR UPDATE, or use an idempotency key \
                     (rotabase.idempotency_key) to store a change only once.",
                ));
        }
        Ok(Arc::clone(&shared.advisory))
    }

    fn state(&self) -> Result<Arc<dyn OpaqueState>> {
        let shared = self.shared.get().and_then(Weak::upgrade);
        shared.ok_or_else(|| SqlError::internal("the database is closed"))
    }

    fn with<T: Default>(&self, look: impl FnOnce(&DatabaseState) -> T) -> T {
        self.shared.get().and_then(Weak::upgrade).map_or_default(|shared| look(&shared))
    }
}

/// The assumed minimum size of a row in bytes.
const ROW_BYTES: u64 = 64;

fn interval(time: std::time::Duration) -> Interval {
    Interval { microseconds: signed(time.as_micros()), ..Interval::default() }
}

impl SystemState for RunningSystem {
    fn roles(&self) -> Vec<RoleRow> {
        let row = |(name, role): (&String, &Role)| RoleRow {
            name: name.clone(),
            superuser: role.superuser,
            login: role.login,
            attributes: role.attributes.iter().map(|it| attribute_name(*it)).collect(),
            connection_limit: role.connection_limit,
            valid_until: role.valid_until,
            verifier: role.verifier.clone(),
            member_of: role.member_of.iter().map(|(of, it)| (of.clone(), it.admin)).collect(),
            settings: settings_of(role),
        };
        self.objects().roles.iter().filter(|(name, _)| *name != "public").map(row).collect()
    }

    fn session_defaults(&self) -> Vec<String> {
        self.objects().roles.get(PUBLIC_ROLE).map_or_default(settings_of)
    }

    fn grants(&self) -> Vec<GrantRow> {
        self.objects().grant_rows()
    }

    fn check_privileges(&self, role: &str, required: &RequiredPrivileges) -> Result<()> {
        self.objects().check_statement(role, required, false)
    }

    fn sessions(&self) -> Vec<SessionRow> {
        self.with(|shared| shared.sessions.rows(&self.objects()))
    }

    fn prepared_statements(&self, pid: i32) -> Vec<PreparedRow> {
        self.with(|shared| shared.sessions.open(pid, |open| open.prepared.clone()))
    }

    fn cursors(&self, pid: i32) -> Vec<CursorRow> {
        self.with(|shared| shared.sessions.open(pid, |open| open.cursors.clone()))
    }

    fn settings(&self) -> Vec<SettingRow> {
        let is_member = self.with(|shared| shared.membership().is_some());
        super::settings::described::catalog_rows(Consistency::built_in(is_member))
    }

    fn server_settings(&self) -> Vec<ServerSettingRow> {
        self.configuration.read().own.clone()
    }

    fn statement_statistics(&self) -> Vec<StatementRow> {
        self.with(|shared| shared.monitoring.statements.rows())
    }

    fn reset_statement_statistics(&self, role: Option<u32>, query_id: Option<i64>) {
        self.with(|shared| shared.monitoring.statements.reset(role, query_id));
    }

    fn reload(&self) -> bool {
        self.reload.get().is_none_or(|reload| reload())
    }

    fn configured_at(&self) -> i64 {
        self.configuration.read().read_at.unwrap_or(self.started_at)
    }

    fn storage(&self) -> Vec<StorageRow> {
        self.with(storage::parts)
    }

    fn normalised_setting(&self, name: &str, value: &str, settings: &Settings) -> Result<String> {
        super::settings::normalised(name, value, settings)
    }

    fn copies(&self) -> Vec<CopyRow> {
        self.with(|shared| {
            let row = |entry: Arc<crate::node::copy_progress::Entry>| {
                let (bytes, rows) = entry.so_far();
                let relation =
                    shared.relation(entry.name).map_or(0, |relation| relation.schema().oid);
                CopyRow {
                    pid: entry.pid,
                    database: "rotabase".to_owned(),
                    relation,
                    command: entry.command,
                    bytes_processed: signed(bytes),
                    bytes_total: 0,
                    tuples_processed: signed(rows),
                    tuples_excluded: 0,
                }
            };
            shared.copies.running().into_iter().map(row).collect()
        })
    }

    fn replication_streams(&self) -> Vec<ReplicationRow> {
        self.streams.rows()
    }

    fn replay(&self) -> Option<ReplayRow> {
        self.with(progress::replay)
    }

    fn receiver(&self) -> Option<ReceiverRow> {
        self.with(progress::receiver)
    }

    fn shards(&self) -> Vec<ShardRow> {
        self.with(|shared| {
            let status = shared.node.status();
            let sizes = shard_sizes(shared, &status);
            let row = |it: rotabase_raft::ShardStatus| ShardRow {
                stored: it.stored,
                shard: i32::from(it.shard.0),
                leader: it.leader.as_ref().map(|node_address| i64::from(node_address.id.0)),
                leading: it.leading,
                term: signed(it.term),
                last_index: signed(it.last_index.0),
                committed: signed(it.applied.0),
                applied: signed(it.applied.0),
                size_bytes: signed(sizes.get(usize::from(it.shard.0)).copied().unwrap_or(0)),
            };
            status.into_iter().map(row).collect()
        })
    }

    fn nodes(&self) -> Vec<NodeRow> {
        self.with(|shared| {
            if let Some(membership) = shared.membership() {
                return members(&membership.status());
            }
            let led = shared.node.status().iter().filter(|shard| shard.leading).count();
            vec![NodeRow {
                node: 1,
                address: self.served.get().map_or(String::new(), |(at, _)| at.to_string()),
                role: if shared.replica.is_some() { "replica" } else { "voter" }.to_owned(),
                connected: true,
                this_node: true,
                shards_led: signed(led),
                version: Some(env!("CARGO_PKG_VERSION").to_owned()),
                shards_voted: signed(led),
                draining: false,
                node_type: shared.node.node_type().as_str(),
            }]
        })
    }

    fn replicas(&self) -> Vec<ReplicaRow> {
        self.with(|shared| {
            let placement = shared.membership().map_or_default(|it| it.status().placement);
            shared.node.status().iter().flat_map(|shard| copies(shard, &placement)).collect()
        })
    }

    fn projections(&self) -> Vec<ProjectionRow> {
        self.with(|shared| {
            let status = shared.projection_status();
            let lag = shared.lag().map(interval);
            let row = |(shard, folded, committed): &(ShardId, LogIndex, LogIndex)| {
                let awaited = status.awaited.iter().find(|(of, _)| of == shard);
                ProjectionRow {
                    projection: "schedule".to_owned(),
                    shard: i32::from(shard.0),
                    position: Position::end_of(*folded).to_i64(),
                    committed: Position::end_of(*committed).to_i64(),
                    lag_events: signed(committed.0.saturating_sub(folded.0)),
                    lag,
                    awaited: awaited.map_or(0, |(_, it)| i32::try_from(*it).unwrap_or(i32::MAX)),
                }
            };
            status.shards.iter().map(row).collect()
        })
    }

    fn database_bytes(&self) -> Option<i64> {
        self.with(|shared| {
            Some(signed(shared.node.log_bytes() + shared.projections.status().bytes))
        })
    }

    fn is_replica(&self) -> bool {
        self.with(|shared| shared.replica.is_some())
    }

    fn started_at(&self) -> i64 {
        self.started_at
    }

    fn listening(&self) -> Option<(String, i32)> {
        let (address, _) = self.served.get()?;
        Some((address.ip().to_string(), i32::from(address.port())))
    }

    fn relation_bytes(&self, relation: &str) -> Option<(i64, i64)> {
        self.with(|shared| {
            if relation == "events" {
                return Some((signed(shared.node.log_bytes()), 0));
            }
            let (rows, indexes) = shared.projections.relation_bytes(relation)?;
            // Unflushed rows take no disk space yet, so estimate a lower bound from the row count.
            let least = shared.relation(relation).map_or(0, |it| it.estimate()) * ROW_BYTES;
            Some((signed(rows.max(least)), signed(indexes)))
        })
    }

    fn activity(&self) -> ActivityRow {
        self.with(|shared| {
            let [sessions, committed, rolled_back] =
                shared.sessions.counts.each_ref().map(|it| signed(it.load(Ordering::Relaxed)));
            ActivityRow { committed, rolled_back, sessions }
        })
    }

    fn check_channel(&self, channel: &str) -> Result<()> {
        self.with(|shared| channels::check_channel(shared, channel).err()).map_or(Ok(()), Err)
    }

    fn oldest_uncovered(&self, token: &str, cancel: &Cancel) -> Result<Option<i64>> {
        Database { shared: self.state()?, owner: None }.oldest_uncovered(token, cancel)
    }

    fn advisory_lock(
        &self,
        pid: i32,
        lock: AdvisoryLock,
        cancel: &Cancel,
        timeout: Option<Duration>,
    ) -> Result<()> {
        self.advisory()?.lock(pid, lock, cancel, timeout, || self.row_lock_waits())
    }

    fn advisory_try_lock(&self, pid: i32, lock: AdvisoryLock) -> Result<bool> {
        self.advisory()?.try_lock(pid, lock)
    }

    fn advisory_unlock(&self, pid: i32, lock: AdvisoryLock) -> bool {
        self.with(|shared| shared.advisory.unlock(pid, lock))
    }

    fn advisory_unlock_all(&self, pid: i32) {
        self.with(|shared| shared.advisory.unlock_all(pid));
    }

    fn advisory_locks(&self) -> Vec<AdvisoryRow> {
        self.with(|shared| shared.advisory.rows())
    }

    fn row_lock_waits(&self) -> Vec<(i32, i32)> {
        self.with(|shared| shared.sessions.waiting_sessions(&shared.node.row_lock_waits()))
    }

    fn stop_session(&self, pid: i32, how: Stop) -> bool {
        match how {
            Stop::Statement => self.with(|shared| shared.sessions.cancel(pid)),
            // Only the protocol server can close a connection.
            Stop::Session => self.served.get().is_some_and(|(_, terminate)| terminate(pid)),
        }
    }
}

/// Estimates each shard's log size in bytes: its size on disk, plus a share of the unflushed data in proportion to its
/// entry count.
fn shard_sizes(shared: &DatabaseState, status: &[rotabase_raft::ShardStatus]) -> Vec<u64> {
    let on_disk: Vec<u64> = status.iter().map(|it| shared.node.shard_log_bytes(it.shard)).collect();
    let in_memory = shared.node.log_bytes().saturating_sub(on_disk.iter().sum());
    let entries: u64 = status.iter().filter(|it| it.stored).map(|it| it.last_index.0).sum();
    let part = |entry: &rotabase_raft::ShardStatus| {
        let part =
            u128::from(in_memory) * u128::from(entry.last_index.0) / u128::from(entries.max(1));
        u64::try_from(part).unwrap_or(u64::MAX)
    };
    status.iter().zip(on_disk).map(|(it, bytes)| bytes + part(it)).collect()
}

/// Returns one row per cluster member, as seen from this node.
fn members(status: &ClusterStatus) -> Vec<NodeRow> {
    let row = |member: &MemberStatus| {
        let id = member.node_id;
        let led = |shard: &&ShardStatus| shard.leader.as_ref().is_some_and(|it| it.id == id);
        let voted = status.shards.iter().filter(|shard| shard.voters.contains(&id)).count();
        let this_node = id == status.node_id;
        NodeRow {
            node: i64::from(id.0),
            address: member.address.clone(),
            role: if voted > 0 { "voter" } else { "learner" }.to_owned(),
            connected: member.connected,
            this_node,
            shards_led: signed(status.shards.iter().filter(led).count()),
            version: this_node.then(|| env!("CARGO_PKG_VERSION").to_owned()),
            shards_voted: signed(voted),
            draining: member.draining,
            node_type: member.node_type.as_str(),
        }
    };
    status.members.iter().map(row).collect()
}

/// Returns one row for each voter and learner of a shard.
fn copies(shard: &ShardStatus, placement: &Placement) -> Vec<ReplicaRow> {
    let leads = |id: &NodeId| shard.leader.as_ref().is_some_and(|leader| leader.id == *id);
    let role = |id: &NodeId, otherwise| if leads(id) { "leader" } else { otherwise };
    let placed = placement.of(shard.shard);
    let row = |(id, role): (&NodeId, &'static str)| ReplicaRow {
        shard: i32::from(shard.shard.0),
        node: i64::from(id.0),
        role,
        // Without an explicit placement, the current voters count as placed.
        placed: placed.map_or(role != "learner", |it| it.contains(id)),
    };
    let voters = shard.voters.iter().map(|id| (id, role(id, "voter")));
    let learners = shard.learners.iter().map(|id| (id, role(id, "learner")));
    voters.chain(learners).map(row).collect()
}

/// Formats a role's setting defaults as `name=value` strings.
fn settings_of(role: &Role) -> Vec<String> {
    role.settings.iter().map(|(name, value)| format!("{name}={value}")).collect()
}

fn attribute_name(attribute: Attribute) -> &'static str {
    match attribute {
        Attribute::CreateRole => "CREATEROLE",
        Attribute::CreateDb => "CREATEDB",
        Attribute::Replication => "REPLICATION",
        Attribute::BypassRls => "BYPASSRLS",
        Attribute::NoInherit => "NOINHERIT",
    }
}
