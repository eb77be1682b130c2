//! Temporary tables, which are lists of row batches in the memory of one session.
//!
//! A plan refers to a [`TemporaryTable`], which has no rows. A scan finds them in the [`TemporaryRows`] of its execution
//! context. Batches are immutable, so cursors and savepoints share them with later versions of the table.
//!
//! Writes invalidate no prepared statement. Joins hash the rows, so there are no indexes. The session binds in a
//! private catalog, and uses no templates. Only `Target::of_relation` turns a table into a source of commands, and it
//! accepts only schema `public`. Replicas, scenarios and idempotency keys treat a temporary write as a query.

mod rows;
mod shared_map;
mod table;
mod writer;

pub use rows::{TableRows, TemporaryRows};
pub use shared_map::SharedMap;
pub use table::TemporaryTable;
pub use writer::TableWriter;
