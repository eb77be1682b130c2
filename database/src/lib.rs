//! Rotabase as an embeddable library: a database stored in a directory, and sessions that run SQL on it.
//!
//! Start with [`Database::open`]. The package `rotabase` adds the PostgreSQL protocol, HTTP and the command line, and
//! re-exports this crate.
//!
//! # Public modules
//!
//! | Module | Purpose |
//! | --- | --- |
//! | [`database`] | Opens a data directory and owns the state that sessions share |
//! | [`session`] | Holds the state of one connection, and parses, binds and dispatches its statements |
//! | [`ssim`] | Reads and writes IATA SSIM Chapter 7 files (a re-export of the crate in `engine/ssim`) |
//! | [`roles`], [`definitions`], [`scram`] | Roles, grants and views, changes to them, and password verifiers |
//! | [`cluster`], [`replica`] | The data directory of a cluster member, and read replicas |
//! | [`backup`] | Backup, archiving and restore |
//! | [`health`], [`metrics`] | Health checks and Prometheus metrics |
//! | [`mod@env`] | The system clock and random number generator |
//!
//! # Private modules
//!
//! A session passes each bound statement to the module for its kind.
//!
//! | Module | Purpose |
//! | --- | --- |
//! | `read` | Queries, cursors, snapshots and row locks |
//! | `write` | INSERT, UPDATE, DELETE and TRUNCATE |
//! | `transaction` | Open transactions, conflict detection and COMMIT |
//! | `copy` | COPY FROM and COPY TO in all formats |
//! | `ssim_merge` | The three-way merge of an SSIM file into the schedule |
//! | `procedures` | CALL of the planning procedures and of undo |
//! | `utility` | SET, SHOW, role management and other utility statements |
//! | `subscriptions` | The event stream and the replication stream |
//! | `node` | Node-wide state: advisory locks, notification channels, the session registry and the plan cache |
//!
//! # Boundaries
//!
//! Client sockets, protocol messages, configuration files and the command line belong to the server. The engine's
//! aggregates validate commands, and the queries crate plans and executes SQL. This crate connects the two, and decides
//! which commands a statement or an SSIM import produces.

// A statement's future nests the futures of everything that it awaits, which exceeds the default limit.
#![recursion_limit = "256"]

pub mod backup;
pub mod cluster;
mod copy;
pub mod database;
pub mod definitions;
pub mod env;
pub mod health;
mod leg_ids;
pub mod metrics;
mod node;
mod procedures;
mod read;
pub mod replica;
pub mod roles;
pub mod scram;
pub mod session;
mod sqlstate;
mod ssim_merge;
mod storage;
mod subscriptions;
mod system;
mod transaction;
mod utility;
mod write;

pub use database::{Consistency, Database, DatabaseConfig};
#[doc(inline)]
pub use rotabase_ssim as ssim;
pub use session::{SERVER_VERSION, SERVER_VERSION_NUM};
pub use storage::Contents;
