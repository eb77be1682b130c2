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
//! | Keep your own store current | [`ReadModel`], [`Database::project`] |
//! | Handle errors and notices | [`Error`], [`Database::is_poisoned`], [`Connection::take_notices`] |
//! | Change the schedule without SQL | [`Database::execute_commands`], [`commands`] |
//! | Restore a backup, or archive the log | [`backup`] |
//! | Work without `async` | [`blocking`] |
//!
//! The database runs on its own threads. Its futures work on any executor, and are safe to drop.
//!
//! # Cargo features
//!
//! `cloud` (off by default) enables S3, Google Cloud Storage and Azure as locations of archives and backups.
//!
//! # Stability
//!
//! The API consists of the items that this documentation and the manual's guide to embedding show. A release changes
//! them incompatibly only where users gain, and the changelog then lists the upgrade step.
//!
//! Structs gain fields and enums gain variants. Start from a constructor, such as [`DatabaseConfig::new`] or
//! [`Leg::new`](commands::Leg::new), instead of a struct literal, and give each `match` a wildcard arm.
//!
//! Everything else is internal, and can change in any release: the hidden items, the other `rotabase-*` crates and the
//! package `rotabase`. So is each method, field or trait implementation that names an internal type.

// # Layers
//
// Each layer imports only from those below it, which `tidy.rs` enforces.
//
// | Module | Purpose |
// | --- | --- |
// | `api` | The interfaces for embedding programs and for the server, and opening a database |
// | `session` | Receives a client's statements and dispatches them |
// | `statement` | Queries, writes, COPY, procedures, subscriptions and utility statements |
// | `transaction` | The write path: the open transaction, submitting commands, and COMMIT |
// | `context` | The state of one session: its settings, role, portals and notices |
// | `node` | The state that all sessions of a node share: storage, roles, certificates, membership and replication |
//
// The module `internal` serves the console and the package `rotabase`, which adds the PostgreSQL protocol, HTTP and the
// command line.
//
// # Boundaries
//
// Client sockets, protocol messages, configuration files and the command line belong to the server. The engine's
// aggregates validate commands, and the queries crate plans and executes SQL. This crate connects the two, and decides
// which commands a statement produces.

// A statement's future nests the futures of everything that it awaits, which exceeds the default limit.
#![recursion_limit = "256"]

mod api;
mod context;
mod node;
mod session;
mod statement;
mod transaction;

#[doc(inline)]
pub use api::database::{Consistency, Database, DatabaseConfig, SessionDefaults};
pub use api::embedded::{
    Column, Connection, CopyInput, CopyOutStream, Event, EventStream, Params, ReadModel, Row,
    RowIndex, RowStream, Statement, ToStatement, Transaction,
};
pub use api::{blocking, commands, types};
pub use node::storage::Contents;
#[doc(inline)]
pub use rotabase_queries::error::{Result, SqlError as Error, SqlState};
#[doc(inline)]
pub use rotabase_ssim as ssim;
#[doc(inline)]
pub use session::{Notice, Notification, Severity};
#[doc(no_inline)]
pub use uuid::Uuid;

/// Restores backups, and configures the [log archive](DatabaseConfig::archive).
///
/// This program restores the backup in the directory `backups` as a database with four shards:
///
/// ```no_run
/// use rotabase_database::backup::{Backup, Location, RestoreOptions, restore_with_shards};
///
/// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let backup = Backup::open(Location::open("backups", [])?, None).await?;
/// restore_with_shards(&backup, &RestoreOptions::new("plan"), 4, |step| println!("{step:?}")).await?;
/// # Ok(()) }
/// ```
pub mod backup {
    #[doc(inline)]
    pub use rotabase_backup::{
        Backup, BackupError, Location, LocationError, RecoveryTarget, RestoreSummary, RestoreTarget,
    };

    #[doc(inline)]
    pub use crate::api::backup::{
        ArchiveOptions, ReshardProgress, RestoreOptions, RestoredDatabase, restore,
        restore_with_shards,
    };
}

/// The items that only the server, the console and the tests need. Any release may change or remove them.
#[doc(hidden)]
pub mod internal {
    /// The session, on which the server and the console run statements.
    pub mod session {
        pub use crate::session::*;
    }

    pub use rotabase_backup::Reread;
    pub use rotabase_queries::projection::{TURN_RULES, TurnRule};

    pub use crate::api::backup::archive::check_whole_archive;
    pub use crate::api::backup::client::{ClientStatement, conninfo_at};
    pub use crate::api::backup::error::backup_error;
    pub use crate::api::backup::restore::UNFINISHED_DIRECTORY;
    pub use crate::api::open::simulated::open_simulated;
    pub use crate::api::{backup, database, health, metrics};
    pub use crate::context::notice_cause::{ExportProblem, NoticeCause};
    pub use crate::node::cluster::security::peer_security;
    pub use crate::node::creation::CREATION_MARKER;
    pub use crate::node::files::unopened_log;
    pub use crate::node::monitoring::{CertificateReport, publish_certificates};
    pub use crate::node::tls::{CertificateFiles, CertificateLoader, Credentials, HandshakeLog};
    pub use crate::node::{cluster, definitions, env, replica, roles, scram};
    pub use crate::session::connect::login_revision;
    pub use crate::session::house_rules::HouseRule;
    pub use crate::session::log::{log_missing_password, log_refused_login, logged_reason};
    pub use crate::session::script::{ScriptResult, run_script};
    pub use crate::session::transaction_control::pin_read_only;
    #[cfg(any(fuzzing, clippy))]
    pub use crate::statement::copy::formats::fuzzing::check_copy_input;
    pub use crate::transaction::rehearsals::{record_rehearsals, take_rehearsals};
}

/// Runs the README's Rust example as a documentation test.
#[cfg(doctest)]
#[doc = include_str!("../../README.md")]
struct ReadmeExample;
