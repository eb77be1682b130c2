//! The interface through which the server supplies its runtime state to the catalog, as plain rows.

use std::fmt::Debug;
use std::time::Duration;

use rotabase_executor::exec::{Cancel, Settings};
use rotabase_values::error::{Result, SqlError};
use rotabase_values::{Interval, PgType};

use super::advisory::{AdvisoryLock, AdvisoryRow};
use super::setting_unit::SettingUnit;
use crate::RequiredPrivileges;

/// The name and OID of the superuser role that every database has.
pub const BOOTSTRAP_ROLE: (&str, u32) = ("rotabase", 10);

/// The statistics of one role's executions of one statement.
#[derive(Clone, Debug, Default)]
pub struct StatementRow {
    /// The OID of the role.
    pub role: u32,
    /// The hash of the statement's normal form.
    pub query_id: i64,
    /// The statement without its literals.
    pub query: String,
    /// The number of executions.
    pub calls: i64,
    /// The number of returned or changed rows.
    pub rows: i64,
    /// The sum of the durations.
    pub total_ms: f64,
    /// The shortest duration.
    pub min_ms: f64,
    /// The longest duration.
    pub max_ms: f64,
    /// The mean duration.
    pub mean_ms: f64,
    /// The population standard deviation of the durations.
    pub stddev_ms: f64,
}

/// A role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoleRow {
    /// The role's name.
    pub name: String,
    /// Whether the role is a superuser.
    pub superuser: bool,
    /// Whether the role may log in.
    pub login: bool,
    /// The role's other attributes, as `CREATE ROLE` names them: `CREATEROLE`, `CREATEDB`, `REPLICATION`, `BYPASSRLS`
    /// or `NOINHERIT`.
    pub attributes: Vec<&'static str>,
    /// The maximum number of concurrent sessions, or `None` for no limit.
    pub connection_limit: Option<u32>,
    /// The password's expiry time, in microseconds since 2000-01-01 UTC.
    pub valid_until: Option<i64>,
    /// The stored password verifier.
    pub verifier: Option<String>,
    /// The roles that this role is a member of, each with its admin option.
    pub member_of: Vec<(String, bool)>,
    /// The role's session defaults, as `name=value`.
    pub settings: Vec<String>,
}

/// A privilege granted to a role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GrantRow {
    /// The grantee. `public` means every role.
    pub role: String,
    /// The object of the privilege.
    pub target: GrantTarget,
    /// The privilege's keyword, such as `SELECT`.
    pub privilege: &'static str,
    /// The grantor, or `None` for the object's owner.
    pub grantor: Option<String>,
    /// Whether the grantee has the grant option.
    pub is_grantable: bool,
}

/// The object of a granted privilege.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum GrantTarget {
    /// The server's only database.
    #[default]
    Database,
    /// Schema `public`.
    Schema,
    /// A table or view of schema `public`.
    Relation(String),
}

/// Counters over all sessions since the server started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ActivityRow {
    /// The number of committed transactions, including implicit ones.
    pub committed: i64,
    /// The number of transactions that were rolled back.
    pub rolled_back: i64,
    /// The number of sessions opened.
    pub sessions: i64,
}

/// A session. Times are microseconds since 2000-01-01 UTC.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SessionRow {
    /// The process id that clients see.
    pub pid: i32,
    /// The role that logged in. Empty if it was dropped.
    pub user: String,
    /// The database name that the client connected to.
    pub database: String,
    /// The session's `application_name` setting.
    pub application_name: String,
    /// The client's address, without its port.
    pub client_address: Option<String>,
    /// The client's port.
    pub client_port: Option<i32>,
    /// Whether the connection uses TLS.
    pub tls: bool,
    /// The session's state: `active`, `idle`, `idle in transaction` or `idle in transaction (aborted)`.
    pub state: String,
    /// The time at which the client connected.
    pub connected_at: i64,
    /// The start of the current transaction.
    pub transaction_start: Option<i64>,
    /// The start of the current or last statement.
    pub query_start: Option<i64>,
    /// The time at which `state` last changed.
    pub state_change: Option<i64>,
    /// The text of the current or last statement.
    pub query: String,
}

/// A replication stream to a read replica or a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicationRow {
    /// The process id of the session that sends the stream.
    pub pid: i32,
    /// Whether the stream has sent all entries that were already committed when the stream started.
    pub has_caught_up: bool,
    /// The sum, over all shards, of the last log index that was sent.
    pub sent_entries: i64,
    /// The receiver's latest report. Backups send none.
    pub reply: Option<ReplyRow>,
}

/// The progress that a read replica has reported to its upstream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplyRow {
    /// The host and port at which the replica accepts clients, once it does.
    pub address: Option<String>,
    /// The LSN up to which the replica has received the log.
    pub received_entries: i64,
    /// The LSN up to which its queries see the log.
    pub readable_entries: i64,
    /// The age of its readable data, if known.
    pub lag: Option<std::time::Duration>,
    /// The report's arrival, in microseconds since 2000-01-01 UTC.
    pub at: i64,
}

/// The part of the log that the queries of a read replica see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplayRow {
    /// The LSN of its end.
    pub entries: i64,
    /// The timestamp of its newest event, in microseconds since 2000-01-01 UTC.
    pub newest: Option<i64>,
}

/// The stream that a read replica receives. Times are in microseconds since 2000-01-01 UTC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceiverRow {
    /// The upstream's host.
    pub host: String,
    /// The upstream's port.
    pub port: u16,
    /// The role as which the replica has connected.
    pub user: String,
    /// The LSN at the start of the stream.
    pub start_entries: i64,
    /// The LSN up to which the log has arrived.
    pub received_entries: i64,
    /// The arrival of the latest message.
    pub received_at: i64,
    /// The writable node's LSN and time in the latest heartbeat.
    pub heartbeat: Option<(i64, i64)>,
}

/// A prepared statement of a session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreparedRow {
    /// The statement's name.
    pub name: String,
    /// The statement's text.
    pub statement: String,
    /// The time of preparation, in microseconds since 2000-01-01 UTC.
    pub prepared_at: i64,
    /// The parameter types.
    pub parameters: Vec<PgType>,
    /// Whether the SQL command `PREPARE` created it, rather than a protocol message.
    pub from_sql: bool,
}

/// A cursor of a session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CursorRow {
    /// The cursor's name.
    pub name: String,
    /// The statement that declared the cursor.
    pub statement: String,
    /// Whether the cursor outlives its transaction (`WITH HOLD`).
    pub hold: bool,
    /// Whether the cursor returns rows in binary format.
    pub binary: bool,
    /// Whether the cursor can move backward (`SCROLL`).
    pub scroll: bool,
    /// The time of declaration, in microseconds since 2000-01-01 UTC.
    pub created_at: i64,
}

/// The metadata of a session setting, without its current value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SettingRow {
    /// The name in its display capitalisation, such as `TimeZone`.
    pub name: String,
    /// The description for users.
    pub description: String,
    /// The value type: `bool`, `integer`, `real`, `enum` or `string`.
    pub kind: &'static str,
    /// The base unit of a numeric setting.
    pub unit: Option<SettingUnit>,
    /// The allowed values of an `enum` setting.
    pub words: Vec<String>,
    /// The minimum and maximum of a numeric setting.
    pub range: Option<(i64, i64)>,
    /// The default value.
    pub default: String,
    /// Whether a session may change the setting.
    pub changeable: bool,
    /// Whether only a superuser may change the setting.
    pub for_superusers: bool,
}

/// A setting of the server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerSettingRow {
    /// The setting's name.
    pub name: String,
    /// The current value. It never contains a password or a key.
    pub value: String,
    /// The description for users.
    pub description: String,
    /// The unit of a numeric setting.
    pub unit: Option<&'static str>,
    /// The default value, if any.
    pub default: Option<String>,
    /// Whether a change takes effect only after a restart.
    pub needs_restart: bool,
}

/// The disk usage of one component of the database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StorageRow {
    /// The component: `log`, `index`, `snapshots`, `projections`, `past`, `cluster` or `archive`.
    pub part: &'static str,
    /// The size in bytes.
    pub bytes: i64,
    /// The approximate number of rows, if the component has rows.
    pub rows: Option<i64>,
    /// The number of files, if the component has its own files.
    pub files: Option<i64>,
}

/// The progress of a running COPY.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyRow {
    /// The session's process id.
    pub pid: i32,
    /// The database name that the client connected to.
    pub database: String,
    /// The relation's OID, or 0 for a query or a file format such as SSIM.
    pub relation: u32,
    /// `COPY FROM` or `COPY TO`.
    pub command: &'static str,
    /// The bytes processed so far.
    pub bytes_processed: i64,
    /// The total number of bytes, or 0 if unknown.
    pub bytes_total: i64,
    /// The rows processed so far.
    pub tuples_processed: i64,
    /// Rows left out by a WHERE clause.
    pub tuples_excluded: i64,
}

/// The Raft state of one shard, as this node sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShardRow {
    /// The shard's number.
    pub shard: i32,
    /// The leader's node id, if known.
    pub leader: Option<i64>,
    /// Whether this node is the leader.
    pub leading: bool,
    /// The current Raft term.
    pub term: i64,
    /// The index of the last log entry.
    pub last_index: i64,
    /// The index of the last entry that a quorum has stored.
    pub committed: i64,
    /// The index of the last entry whose events are visible to aggregates and projections.
    pub applied: i64,
    /// The size of the shard's log in bytes.
    pub size_bytes: i64,
    /// Whether this node stores the shard. If not, its indexes and its size are shown as null.
    pub stored: bool,
}

/// A node of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeRow {
    /// The node id.
    pub node: i64,
    /// The address at which other nodes reach the node.
    pub address: String,
    /// `voter`, `learner` or `replica`.
    pub role: String,
    /// Whether the node has been in contact recently.
    pub connected: bool,
    /// Whether the row describes the local node.
    pub this_node: bool,
    /// The number of shards that the node leads.
    pub shards_led: i64,
    /// The node's software version, if known.
    pub version: Option<String>,
    /// The number of shards in which the node votes.
    pub shards_voted: i64,
    /// Whether the node is being drained, which removes it as a voter from all shards.
    pub draining: bool,
    /// `full` or `write`.
    pub node_type: &'static str,
}

/// One node's replica of one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaRow {
    /// The shard's number.
    pub shard: i32,
    /// The node id.
    pub node: i64,
    /// `leader`, `voter` or `learner`.
    pub role: &'static str,
    /// Whether the target placement makes this replica a voter.
    pub placed: bool,
}

/// A projection's progress through one shard's log.
#[derive(Clone, Debug, Default)]
pub struct ProjectionRow {
    /// The projection's name.
    pub projection: String,
    /// The shard's number.
    pub shard: i32,
    /// The last position that the projection has applied.
    pub position: i64,
    /// The last committed position.
    pub committed: i64,
    /// The number of committed events that are not yet applied.
    pub lag_events: i64,
    /// The age of the oldest unapplied event.
    pub lag: Option<Interval>,
    /// The number of partly applied transactions that wait for entries from this shard.
    pub awaited: i32,
}

/// The server's runtime state and operations, for virtual relations and catalog functions. Every method has a default.
pub trait SystemState: Debug + Send + Sync {
    /// All roles.
    fn roles(&self) -> Vec<RoleRow> {
        vec![RoleRow {
            name: BOOTSTRAP_ROLE.0.to_owned(),
            superuser: true,
            login: true,
            ..RoleRow::default()
        }]
    }
    /// Returns the session defaults that apply to all roles, as `name=value`.
    fn session_defaults(&self) -> Vec<String> {
        Vec::new()
    }
    /// Returns all granted privileges, including the default ones of PUBLIC.
    fn grants(&self) -> Vec<GrantRow> {
        Vec::new()
    }
    /// Returns 42501 unless a role may run a query with these requirements.
    fn check_privileges(&self, _role: &str, _required: &RequiredPrivileges) -> Result<()> {
        Ok(())
    }
    /// All sessions.
    fn sessions(&self) -> Vec<SessionRow> {
        Vec::new()
    }
    /// Returns the prepared statements that a session has published for `pg_prepared_statements`.
    fn prepared_statements(&self, _pid: i32) -> Vec<PreparedRow> {
        Vec::new()
    }
    /// Returns the cursors that a session has published for `pg_cursors`.
    fn cursors(&self, _pid: i32) -> Vec<CursorRow> {
        Vec::new()
    }
    /// Returns the metadata of all session settings.
    fn settings(&self) -> Vec<SettingRow> {
        Vec::new()
    }
    /// Returns the server's settings, sorted by name.
    fn server_settings(&self) -> Vec<ServerSettingRow> {
        Vec::new()
    }
    /// Returns the rows of `pg_stat_statements`.
    fn statement_statistics(&self) -> Vec<StatementRow> {
        Vec::new()
    }
    /// Discards the statistics of a role and a query id. `None` selects all.
    fn reset_statement_statistics(&self, _role: Option<u32>, _query_id: Option<i64>) {}
    /// Makes the server reload its configuration. Returns whether that succeeded.
    fn reload(&self) -> bool {
        true
    }
    /// Returns when the configuration was last loaded, in microseconds since 2000-01-01 UTC.
    fn configured_at(&self) -> i64 {
        self.started_at()
    }
    /// Returns the disk usage of each component.
    fn storage(&self) -> Vec<StorageRow> {
        Vec::new()
    }
    /// Validates a setting's value and returns it in the canonical form that a session stores.
    fn normalised_setting(&self, _name: &str, value: &str, _settings: &Settings) -> Result<String> {
        Ok(value.to_owned())
    }
    /// Every COPY that is running.
    fn copies(&self) -> Vec<CopyRow> {
        Vec::new()
    }
    /// The replication streams that this node sends.
    fn replication_streams(&self) -> Vec<ReplicationRow> {
        Vec::new()
    }
    /// The readable part of the log, if this node is a read replica.
    fn replay(&self) -> Option<ReplayRow> {
        None
    }
    /// The replication stream that this node receives.
    fn receiver(&self) -> Option<ReceiverRow> {
        None
    }
    /// All shards.
    fn shards(&self) -> Vec<ShardRow> {
        Vec::new()
    }
    /// Returns all replicas of all shards.
    fn replicas(&self) -> Vec<ReplicaRow> {
        Vec::new()
    }
    /// All nodes.
    fn nodes(&self) -> Vec<NodeRow> {
        Vec::new()
    }
    /// Returns the progress of each projection in each shard.
    fn projections(&self) -> Vec<ProjectionRow> {
        Vec::new()
    }
    /// Returns the sizes in bytes of the named `public` relation and of its indexes, if known.
    fn relation_bytes(&self, _relation: &str) -> Option<(i64, i64)> {
        None
    }
    /// Returns the total size of the database's files in bytes, if known.
    fn database_bytes(&self) -> Option<i64> {
        None
    }
    /// Whether this node is a read replica, which accepts no writes.
    fn is_replica(&self) -> bool {
        false
    }
    /// When the server started: microseconds since 2000-01-01 UTC.
    fn started_at(&self) -> i64 {
        0
    }
    /// Returns the address and port on which the server accepts clients, if any.
    fn listening(&self) -> Option<(String, i32)> {
        None
    }
    /// Fails if this server cannot deliver notifications on a channel.
    fn check_channel(&self, _channel: &str) -> Result<()> {
        Ok(())
    }
    /// Returns the time of the oldest event that a subscriber's token does not cover. It waits for a read barrier.
    fn oldest_uncovered(&self, _token: &str, _cancel: &Cancel) -> Result<Option<i64>> {
        Ok(None)
    }
    /// Acquires an advisory lock for a session. Waits until the lock is granted, the statement is cancelled or the
    /// timeout expires.
    fn advisory_lock(
        &self,
        _pid: i32,
        _lock: AdvisoryLock,
        _cancel: &Cancel,
        _timeout: Option<Duration>,
    ) -> Result<()> {
        Err(no_locks())
    }
    /// Tries to acquire an advisory lock without waiting. Returns whether it succeeded.
    fn advisory_try_lock(&self, _pid: i32, _lock: AdvisoryLock) -> Result<bool> {
        Err(no_locks())
    }
    /// Releases a session's advisory lock. Returns whether the session held it.
    fn advisory_unlock(&self, _pid: i32, _lock: AdvisoryLock) -> bool {
        false
    }
    /// Releases all session-level advisory locks of a session.
    fn advisory_unlock_all(&self, _pid: i32) {}
    /// Returns all held and awaited advisory locks.
    fn advisory_locks(&self) -> Vec<AdvisoryRow> {
        Vec::new()
    }
    /// Returns the process id of each session that waits for a row lock, paired with that of each blocker.
    fn row_lock_waits(&self) -> Vec<(i32, i32)> {
        Vec::new()
    }
    /// Returns the transaction and session counters.
    fn activity(&self) -> ActivityRow {
        ActivityRow::default()
    }
    /// Cancels a session's statement or terminates the session. Returns whether the session exists.
    fn stop_session(&self, _pid: i32, _how: Stop) -> bool {
        false
    }
}

fn no_locks() -> SqlError {
    SqlError::unsupported("advisory locks require a database")
}

/// The way in which `SystemState::stop_session` interrupts a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// Cancel the running statement.
    Statement,
    /// Terminate the session.
    Session,
}

/// The state without a server: only the bootstrap role, and no sessions.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoState;

impl SystemState for NoState {}

/// Returns a role's OID. It is derived from the name, so that it is the same on every node.
pub fn role_oid(name: &str) -> u32 {
    if name == BOOTSTRAP_ROLE.0 {
        return BOOTSTRAP_ROLE.1;
    }
    derived_oid("role", name)
}

/// Derives an OID from a name with FNV-1a. The top bit is set, so that it cannot collide with a built-in OID.
pub(crate) fn derived_oid(kind: &str, name: &str) -> u32 {
    let mut hash: u32 = 0x811c_9dc5;
    for byte in kind.bytes().chain([0]).chain(name.bytes()) {
        hash = (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    }
    hash | 0x8000_0000
}
