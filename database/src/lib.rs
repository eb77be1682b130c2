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
//! Later releases keep the documented items of this crate, including [`ssim`], and the types in their signatures, such
//! as `Session` and `Command`. A renamed item stays as a deprecated alias. Exhaustive structs and enums gain no fields
//! or variants, and new types are `#[non_exhaustive]`. Start from [`DatabaseConfig::new`] instead of a struct literal.
//!
//! Items that are hidden from this documentation serve the server. They keep their names and signatures, but their
//! types can gain fields and variants.
//!
//! These promises cover every item that the manual's guide to embedding has named in any release. `.ci/api` and
//! `.ci/dependent` check them.
//!
//! The module [`unstable`] is exempt from these promises.
//!
//! The other `rotabase-*` crates are internal, apart from the types that this crate exposes. So are the modules `cli`,
//! `cluster`, `config`, `http` and `protocol` of the package `rotabase`.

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
// | `state` | The state of a session and of a node |
//
// The modules that are hidden from the documentation serve the package `rotabase`, which adds the PostgreSQL protocol,
// HTTP and the command line.
//
// # Boundaries
//
// Client sockets, protocol messages, configuration files and the command line belong to the server. The engine's
// aggregates validate commands, and the queries crate plans and executes SQL. This crate connects the two, and decides
// which commands a statement produces.

// A statement's future nests the futures of everything that it awaits, which exceeds the default limit.
#![recursion_limit = "256"]

mod api;
#[doc(hidden)]
pub mod session;
mod state;
mod statement;
mod transaction;

pub use api::embedded::{
    Column, Connection, CopyInput, CopyOutStream, Event, EventStream, Params, ReadModel, Row,
    RowIndex, RowStream, Statement, ToStatement, Transaction,
};
#[doc(hidden)]
pub use api::{backup, database, health, metrics};
pub use api::{blocking, commands, types};
#[doc(inline)]
pub use database::{Consistency, Database, DatabaseConfig};
#[doc(inline)]
pub use rotabase_queries::error::{Result, SqlError as Error, SqlState};
#[doc(inline)]
pub use rotabase_ssim as ssim;
#[doc(inline)]
pub use session::{Notice, Notification, Severity};
#[doc(hidden)]
pub use session::{SERVER_VERSION, SERVER_VERSION_NUM};
pub use state::node::storage::Contents;
#[doc(hidden)]
pub use state::{cluster, definitions, env, replica, roles, scram};
#[cfg(any(fuzzing, clippy))]
pub use statement::copy::formats::fuzzing::check_copy_input;
#[doc(no_inline)]
pub use uuid::Uuid;

/// Items that only the server and the simulation need. Any release may change or remove them, so other programs must not use them.
///
/// Export each new item of this kind here, and from no other public module.
pub mod unstable {
    pub use rotabase_backup::Reread;
    pub use rotabase_queries::projection::{TURN_RULES, TurnRule};

    pub use crate::api::backup::archive::check_whole_archive;
    pub use crate::api::backup::client::{ClientStatement, conninfo_at};
    pub use crate::api::backup::error::backup_error;
    pub use crate::api::backup::restore::{UNFINISHED_DIRECTORY, restore_with_revision};
    pub use crate::api::backup::run::take_and_reread;
    pub use crate::api::open::simulated::open_simulated;
    pub use crate::session::connect::login_revision;
    pub use crate::session::house_rules::HouseRule;
    pub use crate::session::log::{log_refused_login, logged_reason};
    pub use crate::session::script::{ScriptResult, run_script};
    pub use crate::session::transaction_control::pin_read_only;
    pub use crate::state::cluster::security::peer_security;
    pub use crate::state::node::creation::CREATION_MARKER;
    pub use crate::state::node::files::unopened_log;
    pub use crate::state::node::monitoring::{CertificateReport, publish_certificates};
    pub use crate::state::session::notice_cause::{ExportProblem, NoticeCause};
    pub use crate::state::tls::{CertificateFiles, CertificateLoader, Credentials, HandshakeLog};
    pub use crate::transaction::rehearsals::{record_rehearsals, take_rehearsals};
}

/// Runs the README's Rust example as a documentation test.
#[cfg(doctest)]
#[doc = include_str!("../../README.md")]
struct ReadmeExample;
