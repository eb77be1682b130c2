//! Rotabase as a library: a database that is opened from its directory, and sessions that run SQL on it.
//!
//! [`Database::open`] is the way in. A program that links this crate gets what a server has, short of the server: the
//! package `rotabase` adds the PostgreSQL protocol, HTTP and the command line, and re-exports all of this.
//!
//! # What is here
//!
//! | module | what it does |
//! | --- | --- |
//! | [`database`] | opens a directory and owns what its sessions share |
//! | [`session`] | parses, binds and runs one client's statements |
//! | [`ssim`] | reads and writes schedules in the format of IATA's SSIM, chapter 7 |
//! | [`roles`], [`definitions`], [`scram`] | roles, grants and views, how they change, and what is stored of a password |
//! | [`cluster`], [`replica`] | the directory of a cluster's member, and a copy of another node's logs that serves reads |
//! | [`backup`] | copies of a database beside it, and what brings one back |
//! | [`health`], [`metrics`] | whether the database can serve, and its numbers in Prometheus' format |
//! | [`mod@env`] | the system's clock and randomness |
//!
//! # What this crate must never know
//!
//! How clients connect: it has no socket for them, no message of theirs, no configuration file and no command line. Nor
//! does it decide anything about a schedule: rules are the engine's, reading is the queries crate's.

// A statement's future holds those of everything that it may have to wait for.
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
