//! Columnar execution, for relations that have a packed copy.
//!
//! The entry point is [`columnar_operator`]. It receives each plan node with its row-based operator, and wraps that operator
//! if the node can run on columns. The subplan then becomes a pipeline, called a [`flow`], whose stages pass chunks of
//! columns to each other. The thread that reads a chunk also processes it. The stages are:
//!
//! - [`scan`]: table scans.
//! - [`filter`]: predicates, which shrink a chunk's selection vector.
//! - [`join`]: hash joins with a small right side.
//! - [`window`]: window functions that depend on neighbouring rows.
//! - [`computed`]: expressions evaluated over a chunk.
//! - [`aggregate`]: grouping and aggregates.
//!
//! [`rows`] converts the output to rows.
//!
//! Both paths return the same rows. The choice is made when execution starts, because the table may have no packed
//! copy for the snapshot, or the scan may find too few rows to gain from them.

mod aggregate;
mod compile;
mod computed;
mod filter;
mod flow;
mod groups;
mod join;
mod keys;
mod partitions;
mod rows;
mod scan;
mod window;

pub(crate) use rows::columnar_operator;
