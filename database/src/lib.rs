//! Rotabase as a library: an event-sourced flight schedule database in a directory, with PostgreSQL's SQL and no
//! server.
//!
//! ```
//! use rotabase_database::{Database, SqlState, Uuid};
//!
//! # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
//! let db = Database::temporary().await?; // or Database::open("plan")
//! let mut conn = db.connect()?;
//!
//! let tx = conn.transaction().await?; // rolls back on drop
//! let insert = "INSERT INTO rotations (name) VALUES ($1) RETURNING id";
//! let id: Uuid = tx.query_one(insert, &[&"Asia 1"]).await?.get("id");
//! tx.commit().await?;
//!
//! for row in conn.query("SELECT name FROM rotations WHERE id = $1", &[&id]).await? {
//!     assert_eq!(row.get::<_, &str>("name"), "Asia 1");
//! }
//!
//! let error = conn.execute("INSERT INTO rotations (id) VALUES ($1)", &[&id]).await.unwrap_err();
//! assert_eq!(error.state, SqlState::UNIQUE_VIOLATION);
//! # Ok(()) }
//! ```
//!
//! | Task | Start with |
//! | --- | --- |
//! | Open a database | [`Database::open`], [`Database::temporary`] |
//! | Run SQL | [`Connection`], [`Transaction`], [`Statement`] |
//! | Convert values | [`Row::get`], [`types`] |
//! | Import and export SSIM or CSV | [`Connection::copy_in`], [`Connection::copy_out`] |
//! | Read a large result | [`Connection::stream`] |
//! | Follow changes | [`Database::events`], [`Connection::notification`] |
//! | Handle errors and notices | [`Error`], [`Database::is_poisoned`], [`Connection::take_notices`] |
//! | Work without `async` | [`blocking`] |
//!
//! The database runs on its own threads. Its futures work on any executor, and are safe to drop.
//!
//! # Cargo features
//!
//! `cloud` (off by default) enables S3, Google Cloud Storage and Azure as locations of archives and backups.

// # Modules for the server
//
// These are public, but hidden from the documentation. The package `rotabase` adds the PostgreSQL protocol, HTTP and the
// command line.
//
// | Module | Purpose |
// | --- | --- |
// | `database` | Opens a data directory and owns the state that sessions share |
// | `session` | Holds the state of one connection, and parses, binds and dispatches its statements |
// | `roles`, `definitions`, `scram` | Roles, grants and views, changes to them, and password verifiers |
// | `cluster`, `replica` | The data directory of a cluster member, and read replicas |
// | `backup` | Backup, archiving and restore |
// | `health`, `metrics` | Health checks and Prometheus metrics |
// | `env` | The system clock and random number generator |
//
// # Private modules
//
// A session passes each bound statement to the module for its kind.
//
// | Module | Purpose |
// | --- | --- |
// | `embedded` | Connections, transactions and streams for embedding programs |
// | `read` | Queries, cursors, snapshots and row locks |
// | `write` | INSERT, UPDATE, DELETE and TRUNCATE |
// | `transaction` | Open transactions, conflict detection and COMMIT |
// | `copy` | COPY FROM and COPY TO in all formats |
// | `ssim_merge` | The three-way merge of an SSIM file into the schedule |
// | `procedures` | CALL of the planning procedures and of undo |
// | `utility` | SET, SHOW, role management and other utility statements |
// | `subscriptions` | The event stream and the replication stream |
// | `write_node` | The refusals, INSERT checks and time zones of a node without projections |
// | `node` | Node-wide state: advisory locks, notification channels, the session registry and the plan cache |
//
// # Boundaries
//
// Client sockets, protocol messages, configuration files and the command line belong to the server. The engine's
// aggregates validate commands, and the queries crate plans and executes SQL. This crate connects the two, and decides
// which commands a statement or an SSIM import produces.

// A statement's future nests the futures of everything that it awaits, which exceeds the default limit.
#![recursion_limit = "256"]

#[doc(hidden)]
pub mod backup;
pub mod blocking;
#[doc(hidden)]
pub mod cluster;
mod copy;
#[doc(hidden)]
pub mod database;
#[doc(hidden)]
pub mod definitions;
mod embedded;
#[doc(hidden)]
pub mod env;
mod flight_series;
#[doc(hidden)]
pub mod health;
mod idempotency;
mod leg_ids;
#[doc(hidden)]
pub mod metrics;
mod node;
mod positions;
mod procedures;
mod read;
#[doc(hidden)]
pub mod replica;
#[doc(hidden)]
pub mod roles;
#[doc(hidden)]
pub mod scram;
#[doc(hidden)]
pub mod session;
mod sqlstate;
mod ssim_merge;
mod storage;
mod subscriptions;
mod system;
mod transaction;
pub mod types;
mod unique_keys;
mod utility;
mod write;
mod write_node;

#[doc(inline)]
pub use database::{Consistency, Database, DatabaseConfig};
pub use embedded::{
    Column, Connection, CopyInput, CopyOutStream, Event, EventStream, Params, Row, RowIndex,
    RowStream, Statement, ToStatement, Transaction,
};
#[doc(inline)]
pub use rotabase_queries::error::{Result, SqlError as Error, SqlState};
#[doc(inline)]
pub use rotabase_ssim as ssim;
#[doc(inline)]
pub use session::{Notice, Notification, Severity};
#[doc(hidden)]
pub use session::{SERVER_VERSION, SERVER_VERSION_NUM};
pub use storage::Contents;
#[doc(no_inline)]
pub use uuid::Uuid;
