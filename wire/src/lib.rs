//! Rotabase: a flight schedule database that speaks the PostgreSQL protocol.
//!
//! This crate is the server around [`rotabase_database`]. It owns the sockets, the configuration file and the command
//! line, and delegates statements and storage to that library. It also re-exports the library's API.
//!
//! # The life of a connection
//!
//! 1. [`protocol`] accepts the connection, negotiates TLS and the protocol version, and authenticates the role.
//! 2. It requests a session from the [`session::Backend`], translates client messages into calls of
//!    [`session::SessionApi`], and encodes the results as messages.
//! 3. The session parses, binds and runs statements, independently of messages and sockets.
//!
//! # Stability
//!
//! The modules [`cli`], [`cluster`], [`config`], [`http`] and [`protocol`] are internal, and can change in any release.
//! The compatibility promise of [`rotabase_database`] covers the re-exported items.

mod address;
pub mod cli;
pub mod cluster;
pub mod config;
mod descriptors;
mod environment;
pub mod http;
mod http_connections;
mod log_filter;
mod node_type;
pub mod protocol;
mod setting_table;
mod units;

pub use rotabase_database::{
    Database, DatabaseConfig, SERVER_VERSION, SERVER_VERSION_NUM, backup, database, definitions,
    env, health, metrics, replica, roles, scram, session, ssim,
};
