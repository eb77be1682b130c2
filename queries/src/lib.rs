//! What can be read: projections folded from the feed of events, and SQL over them.
//!
//! # The life of a query
//!
//! 1. [`sql`] parses the text (our pre-parser, then `sqlparser` with our dialect) and binds it with PostgreSQL's
//!    names, types, coercions and errors into a typed [`plan`].
//! 2. [`optimize`] orders joins and picks access paths: a key, an index range, a maintained count, or a scan.
//! 3. [`exec`] runs the plan, a batch of rows at a time, against one consistent snapshot of the relations.
//! 4. Relations are [`projection`]s of the feed and the virtual tables of [`catalog`]; to SQL they are alike.
//! 5. [`types`], a crate of its own, knows PostgreSQL's values: their forms, functions, operators and casts.
//!
//! Statements that write are bound here too, into plain commands ([`tables::command`]); sending them to their
//! aggregates is not this crate's business.
//!
//! # What this crate must never know
//!
//! No sockets, no Raft, no clock and no random source. It knows the feed as a trait of the engine.

pub mod as_of;
pub mod budget;
pub mod catalog;
pub mod column;
pub mod exec;
mod instant;
pub mod optimize;
pub mod plan;
pub mod planning;
pub mod projection;
mod readers;
pub mod relation;
pub mod sql;
pub mod subscription;
pub mod tables;
pub mod undo;

pub use rotabase_values as types;
pub use rotabase_values::error;
