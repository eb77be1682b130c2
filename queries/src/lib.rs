//! The read side of Rotabase: tables projected from the event log, and the SQL engine that queries them.
//!
//! # Stages of a query
//!
//! 1. [`sql`] parses the text and binds it into a typed [`plan`], with PostgreSQL's names, types, coercions and errors.
//! 2. [`optimize`] orders joins and chooses access paths: a key lookup, an index range, a maintained count or a scan.
//! 3. [`exec`] runs the plan in batches of rows against one consistent snapshot.
//!
//! A relation is either a [`projection`] or a virtual table of the [`catalog`]. Both implement the same trait.
//! [`types`], a separate crate, provides PostgreSQL's data types, functions, operators and casts.
//!
//! This crate also binds statements that write and converts their rows into commands ([`tables::command`]). The
//! database crate submits those commands.
//!
//! # Boundaries
//!
//! This crate does not depend on sockets or Raft. It receives committed log entries through the engine's feed trait.

pub mod as_of;
pub mod budget;
pub mod catalog;
pub mod column;
mod ctid;
pub mod exec;
mod instant;
mod memory;
pub mod memory_pool;
mod names;
pub mod optimize;
pub mod plan;
pub mod planning;
pub mod projection;
mod readers;
pub mod relation;
pub mod sql;
pub mod statistics;
pub mod subscription;
pub mod tables;
pub mod undo;

pub use rotabase_values as types;
pub use rotabase_values::error;
