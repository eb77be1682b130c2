//! Packed tables: compressed in-memory copies of a table that can be searched and ordered by any column.
//!
//! A [`View`] holds the rows of one snapshot as a few immutable segments: a large one, and smaller ones with the rows
//! that changed since. Each column of a segment is dictionary-encoded in sort order, so conditions become ranges of
//! small integers, and indexes are built by counting sort. A search counts the matches of each condition, and builds an
//! index once its absence has cost enough.
//!
//! The result of a search and its order never depend on the segments or indexes that exist. This module is independent
//! of both storage and the operators.
//!
//! Indexes span many chunks, because a nested loop makes thousands of probes. Updates in place would make writers pay
//! for readers, and need versioned entries. Too many changes without a reader discard the copy, and a load briefly
//! needs memory for two. A larger table needs more memory for this copy, since a second cache would need its own
//! invalidation and operators.

mod column;
mod cursor;
mod filter;
mod indexes;
mod order;
mod path;
mod search;
mod segment;
#[cfg(test)]
mod tests;
mod view;

pub use column::{Scalar, gallop};
pub use filter::{Predicate, Test};
pub use order::{Order, OrderKey};
pub use search::{Matches, Query, Sweep};
pub use segment::{KEY, SEGMENT_ROWS, Segment};
pub use view::View;
